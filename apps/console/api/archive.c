/* The archive. It is asked for with the user's handle, so the cluster leaves out the streams that the
 * user may not see. */
#include <weir/archive.h>

#include "apps/console/api/shared.h"
#include "apps/status/site.h"
#include "base/stream_name.h"

static void write_cluster(struct call *call, const struct weir_archive *archive)
{
    struct json *json = &call->json;
    size_t failing = 0;
    for (size_t i = 0; i < archive->worker_count; i++) {
        failing += archive->workers[i].error[0] != '\0';
    }
    bool knows_disks = archive->is_set && archive->disks_last_s <= UINT64_MAX / 1000;
    json_nonempty(json, "target", archive->target);
    json_figure(json, "loss_ms", archive->state_bytes > 0 ? (double)archive->lag_ms : UNKNOWN);
    char unprotected[SITE_TEXT_BYTES];
    site_unprotected_text(archive, unprotected);
    json_nonempty(json, "unprotected", unprotected);
    json_figure(json, "disks_last_ms",
                knows_disks ? (double)archive->disks_last_s * 1000 : UNKNOWN);
    json_nonempty(json, "fullest_broker",
                  knows_disks ? call_format(call, "broker-%u", archive->fullest_broker) : "");
    json_number(json, "workers", archive->worker_count);
    json_number(json, "failing_workers", failing);
}

static void write_stream(const struct weir_archive *archive,
                         const struct weir_archive_stream *stream, struct json *json)
{
    size_t problems = 0;
    for (size_t i = 0; i < archive->problem_count; i++) {
        problems += archive->problems[i].kind != WEIR_ARCHIVE_LOST &&
                    strcmp(archive->problems[i].stream, stream->name) == 0;
    }
    json_object_begin(json, "stream");
    json_number(json, "local_ms", (uint64_t)stream->local_s * 1000);
    json_number(json, "bytes", stream->bytes);
    json_number(json, "loss_ms", stream->lag_ms);
    json_number(json, "problems", problems);
    json_object_end(json);
}

void handle_archive(struct call *call)
{
    struct weir_archive *archive = NULL;
    if (!call_require_cluster(call) || !call_require_controller(call) ||
        !call_ok(call,
                 weir_archive_status(call->client, call_left_ms(call), &archive, &call->error))) {
        return;
    }
    const char *name = params_text(&call->params, "stream");
    uint64_t bytes = 0, streams = 0;
    write_cluster(call, archive);
    for (size_t i = 0; i < archive->stream_count; i++) {
        bytes += archive->streams[i].bytes;
        streams += !stream_is_internal(archive->streams[i].name);
        if (name != NULL && strcmp(archive->streams[i].name, name) == 0) {
            write_stream(archive, &archive->streams[i], &call->json);
        }
    }
    json_number(&call->json, "streams", streams);
    json_number(&call->json, "bytes", bytes);
    weir_archive_free(archive);
}
