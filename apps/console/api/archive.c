/* The archive. It is asked for with the user's handle, so the cluster leaves out the streams that the
 * user may not see. */
#include <weir/archive.h>

#include "apps/console/api/shared.h"
#include "apps/status/site.h"
#include "base/stream_name.h"
#include "client/admin/whole.h"
#include "lib/archive/ready.h"
#include "proto/schema/site_rules.h"

static void write_cluster(struct call *call, const struct weir_archive *archive)
{
    struct json *json = &call->json;
    size_t failing = 0;
    const char *error = "";
    for (size_t i = 0; i < archive->worker_count; i++) {
        failing += archive->workers[i].error[0] != '\0';
        error = error[0] != '\0' ? error : archive->workers[i].error;
    }
    bool knows_disks = archive->is_set && archive->disks_last_s <= UINT64_MAX / 1000;
    json_nonempty(json, "target", archive->target);
    json_nonempty(json, "bucket", archive->bucket);
    json_nonempty(json, "prefix", archive->prefix);
    json_nonempty(json, "store_error", error);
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

static const char *standby_trouble(const Weir__ArchiveStatus *status,
                                   const Weir__SiteReport *report)
{
    const struct readiness readiness = standby_readiness(status, report);
    return report->role != WEIR__SITE_REPORT__ROLE__STANDBY ? ""
           : readiness.troubles == 0 && report->is_behind   ? "it is behind"
                                                            : readiness.why;
}

static void write_standby(const Weir__ArchiveStatus *status, const Weir__SiteReport *report,
                          struct json *json)
{
    static const char *const roles[] = {"standby", "drill", "taking over", "primary"};
    json_object_begin(json, NULL);
    json_string(json, "name", report->name);
    json_bool(json, "is_this_site", report == status->own_report);
    json_string(json, "role",
                roles[report->role <= WEIR__SITE_REPORT__ROLE__PRIMARY ? report->role : 0]);
    json_string(json, "release", report->release);
    json_figure(json, "seen_ms", report->time_ms != 0 ? (double)report->time_ms : UNKNOWN);
    const struct readiness readiness = standby_readiness(status, report);
    bool follows = report->line != 0 && report->role != WEIR__SITE_REPORT__ROLE__PRIMARY &&
                   !site_is_replaced(&(Weir__ClusterSettings){.site = status->site});
    json_figure(json, "behind_ms",
                follows && !readiness.lacks_upload ? (double)readiness.loss_ms : UNKNOWN);
    json_nonempty(json, "trouble", standby_trouble(status, report));
    if (report->drill != NULL && report->drill->took_ms != 0) {
        json_object_begin(json, "drill");
        json_number(json, "time_ms", report->drill->time_ms);
        json_number(json, "took_ms", report->drill->took_ms);
        json_nonempty(json, "failure", report->drill->failure);
        json_object_end(json);
    }
    json_object_end(json);
}

static void write_sites(const Weir__ArchiveStatus *status, struct json *json)
{
    json_string(json, "role", site_role_name(status));
    json_array_begin(json, "standbys");
    if (status->own_report != NULL) {
        write_standby(status, status->own_report, json);
    }
    for (size_t i = 0; i < status->n_reports; i++) {
        write_standby(status, status->reports[i], json);
    }
    json_array_end(json);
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
    uint64_t bytes = 0, pending_bytes = 0, streams = 0;
    write_cluster(call, archive);
    write_sites(whole_archive_status(archive), &call->json);
    for (size_t i = 0; i < archive->stream_count; i++) {
        bytes += archive->streams[i].bytes;
        pending_bytes += archive->streams[i].pending_bytes;
        streams += !stream_is_internal(archive->streams[i].name);
        if (name != NULL && strcmp(archive->streams[i].name, name) == 0) {
            write_stream(archive, &archive->streams[i], &call->json);
        }
    }
    json_number(&call->json, "streams", streams);
    json_number(&call->json, "bytes", bytes);
    json_number(&call->json, "pending_bytes", pending_bytes);
    weir_archive_free(archive);
}
