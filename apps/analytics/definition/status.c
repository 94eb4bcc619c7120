#include "apps/analytics/definition/status.h"

#include <stdio.h>

#include "lib/flow/flow.h"

enum { FRESH_MS = 3000 }; /* workers report more often */

/* A worker's last report outlives it for some seconds. Adds up the gaps of all. */
static const struct weir_report *newest_report(const struct weir_definitions *list, uint64_t id,
                                               struct arena *arena, uint64_t *gaps)
{
    const struct weir_report *newest = NULL;
    for (size_t i = 0; i < list->report_count; i++) {
        const struct weir_report *from = &list->reports[i];
        struct definition_report report;
        const struct bytes body = bytes_of(from->body, from->body_size);
        if (from->definition == id && definition_report_read(body, arena, &report) == STATUS_OK) {
            bool is_newer = !newest || from->age_ms < newest->age_ms;
            newest = is_newer && !report.is_for_gaps ? from : newest;
            *gaps += report.gaps;
        }
    }
    return newest;
}

static uint64_t seconds_behind(int64_t time_ms, uint64_t now_ms)
{
    return time_ms > 0 && (uint64_t)time_ms < now_ms ? now_ms / 1000 - (uint64_t)time_ms / 1000 : 0;
}

void application_status(const struct weir_definitions *list, const struct weir_definition *row,
                        uint64_t now_ms, struct application_status *out)
{
    struct arena arena = {0};
    struct definition_report *report = &out->report;
    uint64_t gaps = 0;
    const struct weir_report *newest = newest_report(list, row->id, &arena, &gaps);
    *out = (struct application_status){.version = row->version};
    (void)snprintf(out->name, sizeof(out->name), "%s", row->name);
    bool is_current = newest &&
                      definition_report_read(bytes_of(newest->body, newest->body_size), &arena,
                                             report) == STATUS_OK &&
                      (report->version == 0 || report->version == row->version);
    report->gaps = gaps;
    struct definition_body body;
    if (row->body_size > 0 &&
        definition_read(bytes_of(row->body, row->body_size), &arena, &body) == STATUS_OK) {
        out->loss_version = body.loss_version;
        memcpy(out->partial, body.handover.partial, sizeof(out->partial));
        out->has_old_rules = definition_has_old_rules(&body);
    }
    out->has_old_rules |= report->judged == row->version;
    arena_release(&arena);
    is_current &= strcmp(report->trouble, FLOW_SQL_ENDED_UNSAVED) != 0; /* left by a stop */
    if (row->paused) {
        out->is_finishing = newest && newest->age_ms < FRESH_MS && report->task_count > 2 &&
                            report->tasks[report->task_count - 2].stage == STAGE_COMPUTE &&
                            !strstr(report->trouble, FLOW_SQL_UNSAVED);
        report->task_count = 0;
        report->millicores_wanted = 0;
    }
    out->behind_s = seconds_behind(report->time_ms, now_ms);
    for (size_t i = 0; i < report->task_count; i++) {
        out->task_behind_s[i] = seconds_behind(report->tasks[i].time_ms, now_ms);
    }
    out->state = row->paused                 ? "STOPPED"
                 : !is_current               ? "STARTING"
                 : report_is_blocked(report) ? "BLOCKED"
                                             : "RUNNING";
}

const char *task_stage_name(enum task_stage stage)
{
    return stage == STAGE_READ ? "read" : stage == STAGE_COMPUTE ? "compute" : "whole";
}

void application_status_write(const struct application_status *status, struct json *json)
{
    const struct definition_report *report = &status->report;
    json_object_begin(json, NULL);
    json_string(json, "name", status->name);
    json_string(json, "state", status->state);
    json_number(json, "version", status->version);
    json_number(json, "records", report->records);
    json_number(json, "errors", report->errors);
    json_number(json, "gaps", report->gaps);
    flow_counts_write(&status->counts, json);
    if (status->loss_version > 0) {
        json_number(json, "state_lost_in_version", status->loss_version);
    }
    partial_totals_write(status->partial, json);
    if (status->has_old_rules) {
        json_bool(json, "old_rules", true);
    }
    json_number(json, "rows_put", report->put);
    json_number(json, "behind_s", status->behind_s);
    json_string(json, "trouble", report->trouble);
    json_number(json, "millicores_wanted", report->millicores_wanted);
    json_array_begin(json, "tasks");
    for (size_t i = 0; i < report->task_count; i++) {
        const struct task_report *task = &report->tasks[i];
        json_object_begin(json, NULL);
        json_string(json, "stage", task_stage_name(task->stage));
        json_string(json, "worker", task->worker);
        json_number(json, "records", task->records);
        json_number(json, "spilled_bytes", task->spilled_bytes);
        json_number(json, "millicores", task->millicores);
        json_number(json, "behind_s", status->task_behind_s[i]);
        json_object_end(json);
    }
    json_array_end(json);
    json_object_end(json);
}
