/* weirctl sql list and describe: what applications do. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/cli/common/print.h"
#include "apps/cli/common/text.h"
#include "apps/cli/sql/applications.h"
#include "apps/cli/sql/sql.h"
#include "base/clock.h"

int run_sql_list(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"NAME",      "STATE",   ">VERSION", ">RECORDS",
                                           ">ROWS PUT", ">ERRORS", ">BEHIND",  "PROBLEM"};
    struct applications list;
    struct weir_error error = {0};
    struct json json = {0};
    struct table table;
    (void)words;
    if (applications_take(program, program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    if (program->json) {
        json_object_begin(&json, NULL);
        applications_write(&list, &json);
        json_object_end(&json);
        applications_release(&list);
        return program_print_json(program, &json);
    }
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    for (size_t i = 0; i < list.count; i++) {
        const struct application_status *row = &list.rows[i];
        table_add(&table, TABLE_PLAIN, "%s", row->name);
        table_add(&table, strcmp(row->state, "BLOCKED") == 0 ? TABLE_BAD : TABLE_GOOD, "%s",
                  row->state);
        table_add(&table, TABLE_PLAIN, "%u", row->version);
        table_add(&table, TABLE_PLAIN, "%" PRIu64, row->report.records);
        table_add(&table, TABLE_PLAIN, "%" PRIu64, row->report.put);
        table_add(&table, TABLE_PLAIN, "%" PRIu64, row->report.errors);
        if (strcmp(row->state, "STOPPED") == 0) { /* nothing measures its lag */
            table_add(&table, TABLE_PLAIN, "-");
        } else {
            table_add(&table, TABLE_PLAIN, "%" PRIu64 " s", row->behind_s);
        }
        table_add(&table, TABLE_PLAIN, "%s", row->report.trouble);
    }
    applications_release(&list);
    return program_print_table(program, &table);
}

/* As comments, so that the whole output is SQL. */
static void print_tasks(const struct application_status *status, struct parallelism wanted)
{
    const struct definition_report *report = &status->report;
    char counts[FLOW_COUNTS_TEXT_BYTES];
    (void)printf("-- since its creation: %s\n", flow_counts_text(&status->counts, counts));
    if (status->counts.reason[0] != '\0') {
        (void)printf("-- last error: %s; see weirctl sql errors %s\n", status->counts.reason,
                     status->name);
    }
    if (report->gaps > 0) {
        (void)printf("-- gaps: %llu, where its input had expired or was lost\n",
                     (unsigned long long)report->gaps);
    }
    if (status->loss_version > 0) {
        (void)printf("-- version %u has lost state whose input had expired\n",
                     status->loss_version);
    }
    for (size_t i = 0; i < PARTIAL_TOTALS_MAX && status->partial[i].version != 0; i++) {
        char since[TEXT_TIME_BYTES];
        text_time((uint64_t)status->partial[i].since_ms, since);
        (void)printf("-- the totals that version %" PRId64
                     " has added count the records since %s\n",
                     status->partial[i].version, since);
    }
    if (status->has_old_rules) {
        (void)printf(
            "-- it has the SQL rules of an earlier release, under which some results may be wrong\n"
            "-- to correct that: weirctl sql upgrade %s\n",
            status->name);
    }
    if (wanted.tasks == 0) {
        (void)printf("-- tasks: %zu (automatic)", report->task_count);
    } else {
        (void)printf("-- tasks: %zu (%u requested)", report->task_count, wanted.tasks);
    }
    (void)printf(", cores wanted: %.1f\n", report->millicores_wanted / 1000.0);
    for (size_t i = 0; i < report->task_count; i++) {
        const struct task_report *task = &report->tasks[i];
        (void)printf("-- %3zu %-7s on %s: %u%% CPU, %" PRIu64 " records, %" PRIu64 " s behind",
                     i + 1, task_stage_name(task->stage),
                     task->worker[0] ? task->worker : "no worker yet", task->millicores / 10,
                     task->records, status->task_behind_s[i]);
        if (task->spilled_bytes > 0) {
            (void)printf(", %.1f MiB of state on disk", (double)task->spilled_bytes / (1 << 20));
        }
        (void)putchar('\n');
    }
}

int run_sql_describe(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    struct weir_definitions *list = NULL;
    struct definition_body body = {0};
    struct json json = {0};
    int exit_code = sql_get_body(program, words[0], &list, &arena, &body);
    if (exit_code == EXIT_CODE_OK) {
        struct application_status view;
        application_status(list, &list->definitions[0], clock_unix_ms(), &view);
        applications_add_counts(program, program->timeout_ms, list, &view);
        if (program->json) {
            application_status_write(&view, &json);
            exit_code = program_print_json(program, &json);
        } else {
            (void)printf("-- %s, version %u: %s%s%s\n-- %" PRIu64 " records read, %" PRIu64
                         " rows put, %" PRIu64 " errors",
                         words[0], list->definitions[0].version, view.state,
                         view.report.trouble[0] ? ", " : "", view.report.trouble,
                         view.report.records, view.report.put, view.report.errors);
            if (strcmp(view.state, "STOPPED") != 0) {
                (void)printf(", %" PRIu64 " s behind", view.behind_s);
            }
            (void)putchar('\n');
            print_tasks(&view, body.parallelism);
            (void)print_data(body.sql);
        }
    }
    weir_definitions_free(list);
    return exit_code;
}
