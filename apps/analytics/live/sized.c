#include "apps/analytics/live/sized.h"

#include <stdio.h>
#include <string.h>
#include <weir/reader.h>

#include "base/minmax.h"

static enum weir_status read_oldest_arrival(struct weir_client *client, const char *name,
                                            uint32_t shard, uint32_t timeout_ms, uint64_t *out_ms,
                                            struct weir_error *error)
{
    const struct weir_reader_options options = {
        .from = WEIR_TRIM_HORIZON, .confirm_tip = true, .read_bytes = 65536, .uncounted = true};
    struct weir_reader *reader = NULL;
    struct weir_records *records = NULL;
    enum weir_status status =
        weir_reader_open(client, name, shard, &options, timeout_ms, &reader, error);
    status = status == WEIR_OK ? weir_reader_get(reader, timeout_ms, &records, error) : status;
    weir_reader_close(reader);
    if (status == WEIR_OK && records->count > 0) { /* otherwise they have expired by their age */
        *out_ms = records->records[0].position.arrival_ms;
    }
    weir_records_free(records);
    return status;
}

enum weir_status sized_stream_whole_since(struct weir_client *client, const char *name,
                                          uint32_t timeout_ms, int64_t *out_ms,
                                          struct weir_error *error)
{
    struct weir_stream *stream = NULL;
    uint64_t latest_ms = 0;
    enum weir_status status = weir_stream_describe(client, name, true, timeout_ms, &stream, error);
    for (uint32_t i = 0; status == WEIR_OK && i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        uint64_t since_ms = 0;
        if (strcmp(shard->state, "DELETED") == 0) {
            since_ms = shard->closed_ms;
        } else if (shard->status_known && shard->log_start > 0) {
            status = read_oldest_arrival(client, name, i, timeout_ms, &since_ms, error);
        } else if (!shard->status_known && strcmp(shard->state, "WAITING") != 0) {
            status = error->status = WEIR_UNAVAILABLE;
            (void)snprintf(error->text, sizeof(error->text), "shard %u of %.128s does not respond",
                           i, name);
        }
        latest_ms = max_u64(latest_ms, since_ms);
    }
    weir_stream_free(stream);
    *out_ms = (int64_t)latest_ms;
    return status;
}
