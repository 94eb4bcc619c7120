/* The status of a SQL application, as every tool shows it. Pure. */
#pragma once

#include "apps/analytics/definition/definition.h"
#include "lib/flow/counts.h"

struct application_status {
    char name[132];
    const char *state; /* "STARTING", "RUNNING", "BLOCKED" or "STOPPED" */
    bool is_finishing; /* it is STOPPED, but several compute tasks still run to a common time */
    uint32_t version;
    uint32_t loss_version;                             /* as in its body; 0 if the row has none */
    struct partial_totals partial[PARTIAL_TOTALS_MAX]; /* likewise */
    bool has_old_rules;              /* by its body, if the row has one, or by its report */
    struct definition_report report; /* the sums, and the tasks */
    uint64_t behind_s;
    struct flow_counts counts; /* unknown, unless the caller fetches them */
    uint64_t task_behind_s[APPLICATION_TASKS_MAX];
};

/* `row` is one of `list`, which was fetched with reports. `now_ms`: Unix time. */
void application_status(const struct weir_definitions *list, const struct weir_definition *row,
                        uint64_t now_ms, struct application_status *out);

/* One object without a key. */
void application_status_write(const struct application_status *status, struct json *json);

/* "whole", "read" or "compute" */
const char *task_stage_name(enum task_stage stage);
