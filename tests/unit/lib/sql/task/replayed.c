#include "tests/unit/lib/sql/task/replayed.h"

#include <stdio.h>

#include "base/check.h"
#include "lib/sql/task/task.h"

enum { TEXT_BYTES = 4096, ERROR_NAME = COLUMN_FIRST + 2, MESSAGE };

static char rows_text[2 * TEXT_BYTES], errors_text[TEXT_BYTES];

static void add(char *to, const char *before, struct bytes text)
{
    size_t at = strlen(to);
    CHECK(at + text.size + 2 < TEXT_BYTES);
    (void)snprintf(to + at, TEXT_BYTES - at, "%s%.*s", before, (int)text.size,
                   text.size > 0 ? (const char *)text.data : "");
}

static void on_rows(void *context, size_t number, const struct batch *rows)
{
    const struct plan_stream *stream = &((const struct plan *)context)->streams[number];
    for (size_t r = 0; r < rows->count; r++) {
        if (stream->kind == STREAM_ERRORS) {
            add(errors_text, "\n", rows->columns[ERROR_NAME].cells[r].text);
            add(errors_text, ": ", rows->columns[MESSAGE].cells[r].text);
            continue;
        }
        for (size_t i = 0; i < stream->count; i++) {
            const struct column *column = &rows->columns[COLUMN_FIRST + i];
            char room[CELL_TEXT_BYTES];
            add(rows_text, i == 0 ? "\n" : ",",
                column->nulls[r] ? bytes_of_string("NULL")
                                 : cell_text(stream->columns[i].type, column->cells[r], room));
        }
    }
}

static const char *replay_records(const struct plan_given *given, const char *sql,
                                  const char *table, const struct task_record *records,
                                  size_t count)
{
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(bytes_of_string(sql), given, &errors);
    rows_text[0] = errors_text[0] = '\0';
    if (!plan) {
        (void)snprintf(rows_text, sizeof(rows_text), "%s (%s)", errors.list[0].text,
                       errors.list[0].hint);
        return rows_text;
    }
    struct task *task = task_new(plan, &(struct task_limits){0}, on_rows, plan);
    CHECK(task);
    if (table) {
        task_put_table(task, 0, bytes_of_string(table));
    }
    for (size_t i = 0; i < count; i++) {
        struct task_record record = records[i];
        record.time_ms = 1772359205250; /* 2026-03-01 10:00:05.250 */
        task_put(task, 0, &record);
    }
    task_finish(task);
    CHECK(!task_failure(task));
    task_free(task);
    plan_free(plan);
    memcpy(rows_text + strlen(rows_text), errors_text, strlen(errors_text) + 1);
    return rows_text + (rows_text[0] == '\n');
}

const char *replayed_with(const struct plan_given *given, const char *sql, const char *table,
                          struct bytes record)
{
    return replay_records(given, sql, table, &(struct task_record){.data = record}, 1);
}

const char *replayed_with_tombstone(const char *sql, const char *record, struct bytes key)
{
    const struct task_record records[] = {{.key = key, .data = bytes_of_string(record)},
                                          {.key = key}};
    return replay_records(NULL, sql, NULL, records, 2);
}
