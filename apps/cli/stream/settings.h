/* The settings of a result of weir_stream_describe(), as `stream describe` shows them. */
#pragma once

#include <weir/admin.h>
#include <weir/monitor.h>

#include "apps/status/groups.h"
#include "base/json.h"

/* What has a permission of its own. */
struct settings_view {
    bool tags, consumers;
    struct weir_sizes *sizes; /* for the applications that the caller may see; NULL: unknown */
    const Weir__KafkaGroupReply *groups; /* the same for recent Kafka groups; in the arena */
    struct arena arena;
};
/* Asks the cluster. Without an answer, none of it is shown. */
struct settings_view settings_view_of(struct weir_client *client, const char *stream,
                                      uint32_t timeout_ms);
void settings_view_release(struct settings_view *view);

void stream_settings_print(const struct weir_stream *stream, struct settings_view view);
/* Adds the members that `stream list` does not have. */
void stream_settings_write(struct json *json, const struct weir_stream *stream,
                           struct settings_view view);

/* Adds a member for each limit, or without `json` prints a line. */
void stream_limits_show(const struct weir_stream *stream, struct json *json);

/* kafka.c: the part of both that is about the stream as a Kafka topic. */
void stream_kafka_print(const struct weir_stream *stream);
void stream_kafka_write(struct json *json, const struct weir_stream *stream);
