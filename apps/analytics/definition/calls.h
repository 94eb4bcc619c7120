/* For code that calls libweir, and has errors of its own. */
#pragma once

#include <stdio.h>
#include <weir/weir.h>

#include "base/bytes.h"

static inline enum weir_status call_fail(struct weir_error *error, enum weir_status status,
                                         const char *text)
{
    (void)snprintf(error->text, sizeof(error->text), "%.*s", (int)sizeof(error->text) - 1, text);
    return error->status = status;
}

static inline enum weir_status call_lacks_memory(struct weir_error *error)
{
    return call_fail(error, WEIR_NO_MEMORY, "out of memory");
}

/* As weir_stream_describe(), for the name of a stream in a plan. */
static inline enum weir_status call_describe(struct weir_client *client, struct bytes stream,
                                             bool with_status, uint32_t timeout_ms,
                                             struct weir_stream **out, struct weir_error *error)
{
    char name[WEIR_STREAM_NAME_BYTES];
    (void)snprintf(name, sizeof(name), "%.*s", (int)stream.size, (const char *)stream.data);
    return weir_stream_describe(client, name, with_status, timeout_ms, out, error);
}

/* Creates an internal stream, unless it exists. */
static inline enum weir_status call_create(struct weir_client *client, const char *name,
                                           uint32_t shards, uint32_t hours, uint32_t timeout_ms,
                                           struct weir_error *error)
{
    const struct weir_create_options options = {.shards = shards,
                                                .retention_hours = hours,
                                                .allow_fewer_zones = true,
                                                .timeout_ms = timeout_ms};
    enum weir_status status = weir_stream_create(client, name, &options, error);
    return status == WEIR_EXISTS ? WEIR_OK : status;
}

/* The first records of a shard from that time on, which the caller frees. They count as no consumer's. */
static inline enum weir_status call_read_first(struct weir_client *client, const char *name,
                                               uint32_t shard, int64_t from_ms, uint32_t timeout_ms,
                                               struct weir_records **out, struct weir_error *error)
{
    const struct weir_reader_options from = {.from = WEIR_AT_TIMESTAMP,
                                             .timestamp_ms = from_ms > 1 ? (uint64_t)from_ms : 1,
                                             .confirm_tip = true,
                                             .read_bytes = 65536,
                                             .uncounted = true};
    struct weir_reader *reader = NULL;
    enum weir_status status =
        weir_reader_open(client, name, shard, &from, timeout_ms, &reader, error);
    status = status == WEIR_OK ? weir_reader_get(reader, timeout_ms, out, error) : status;
    weir_reader_close(reader);
    return status;
}
