#include "apps/analytics/live/sized.h"

#include "apps/analytics/definition/calls.h"
#include "base/minmax.h"
#include "client/admin/stream_details.h"

enum weir_status sized_stream_whole_since(struct weir_client *client, const char *name,
                                          uint32_t timeout_ms, int64_t *out_ms,
                                          struct weir_error *error)
{
    struct weir_stream *stream = NULL;
    uint64_t latest_ms = 0;
    enum weir_status status = weir_stream_describe(client, name, true, timeout_ms, &stream, error);
    const bool is_sized = status == WEIR_OK && weir_stream_retention_mib(stream) != 0;
    if (status == WEIR_OK) {
        latest_ms = admin_stream_deleted_ms(stream);
    }
    for (uint32_t i = 0; status == WEIR_OK && i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        uint64_t since_ms = 0;
        if (strcmp(shard->state, "DELETED") == 0) {
            since_ms = is_sized ? shard->closed_ms : 0;
        } else if (is_sized && shard->status_known && shard->log_start > 1) {
            struct weir_records *records = NULL; /* none: they have expired by their age */
            status = call_read_first(client, name, i, 0, timeout_ms, &records, error);
            since_ms = records && records->count > 0 ? records->records[0].position.arrival_ms : 0;
            weir_records_free(records);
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
