#include "lib/sql/task/scanner.h"

#include <stdlib.h>

#include "lib/record/unmatched.h"
#include "lib/sql/operator/needed.h"

enum { SCANNED_BYTES_MAX = 16 << 20, CONDITION_TRIAL_ROWS = 4096 };

/* The columns of an input that somebody reads. */
struct used_columns {
    size_t *places, count, total;
};

struct scanned_row {
    struct scanned_row *next;
    union cell cells[]; /* of the used columns, and then a byte for each: whether it is NULL */
};

struct scanned_record {
    const struct used_columns *used; /* NULL: it is left to the task */
    struct scanned_row *first, *last;
};

struct scanned {
    struct arena texts, rows;
    struct scanned_record records[];
};

struct scanner_input {
    struct record_reader *reader;
    struct used_columns used;
    struct batch *batch;
    struct expression *condition; /* NULL: all rows are kept */
    uint64_t tried, kept;         /* rows */
};

struct scanner {
    struct arena arena, condition_texts;
    struct time_units *time_units;
    struct scanner_input inputs[PLAN_INPUTS_MAX];
    struct unmatched unmatched;
    struct faults faults;
    uint16_t all_rows[BATCH_ROWS];
    /* Of the present run: */
    struct scanner_input *input;
    struct scanned *scanned;
    struct task_record record;
    struct scanned_record *current, *owners[BATCH_ROWS]; /* of that record; of the batch's rows */
};

bool scanner_reads(const struct plan *plan, size_t input)
{
    const struct record_format *format = &plan->inputs[input].format;
    return !plan_input_needs_parts(plan, input) && !format->has_gzip && !format->has_schema;
}

static bool open_scanner_input(struct scanner *scanner, const struct plan *plan, size_t index,
                               bool filters)
{
    const struct plan_stream *stream = &plan->streams[plan->inputs[index].stream];
    struct scanner_input *input = &scanner->inputs[index];
    struct arena *arena = &scanner->arena;
    struct record_column *columns = arena_take(arena, stream->count * sizeof(*columns));
    input->used = (struct used_columns){.places = arena_take(arena, stream->count * sizeof(size_t)),
                                        .total = stream->count};
    if (arena->failed) {
        return false;
    }
    for (size_t i = 0; i < stream->count; i++) {
        columns[i] = stream->columns[i];
        if (columns[i].time_units == plan->time_units) {
            columns[i].time_units = scanner->time_units;
        }
        if (!column_is_skipped(&columns[i])) {
            input->used.places[input->used.count++] = i;
        }
    }
    input->reader =
        record_reader_copy(arena, plan->inputs[index].reader, columns, &scanner->unmatched);
    input->batch = batch_new(arena, stream->width);
    input->condition = filters ? input_condition(stream->op, arena) : NULL;
    return input->reader && !arena->failed;
}

struct scanner *scanner_new(const struct plan *plan, const struct task *task)
{
    struct scanner *scanner = calloc(1, sizeof(*scanner));
    if (!scanner) {
        return NULL;
    }
    for (size_t i = 0; i < BATCH_ROWS; i++) {
        scanner->all_rows[i] = (uint16_t)i;
    }
    scanner->time_units = plan->time_units ? time_units_follow(plan->time_units) : NULL;
    bool is_good = scanner->time_units || !plan->time_units;
    bool filters = !task_wants_errors(task) && !plan->needs_sequence_numbers;
    for (size_t i = 0; is_good && i < plan->input_count; i++) {
        is_good = !scanner_reads(plan, i) || open_scanner_input(scanner, plan, i, filters);
    }
    if (!is_good) {
        scanner_free(scanner);
        return NULL;
    }
    return scanner;
}

void scanner_free(struct scanner *scanner)
{
    if (scanner) {
        time_units_drop(scanner->time_units);
        arena_release(&scanner->condition_texts);
        arena_release(&scanner->arena);
        free(scanner);
    }
}

/* ---- on the scanner's thread ---- */

static void keep_scanned_row(struct scanner *scanner, size_t row)
{
    const struct used_columns *used = &scanner->input->used;
    struct scanned_record *record = scanner->owners[row];
    struct scanned_row *to =
        arena_take(&scanner->scanned->rows, sizeof(*to) + used->count * (sizeof(union cell) + 1));
    if (!to) {
        record->used = NULL;
        return;
    }
    uint8_t *nulls = (uint8_t *)(to->cells + used->count);
    for (size_t i = 0; i < used->count; i++) {
        const struct column *from = &scanner->input->batch->columns[COLUMN_FIRST + used->places[i]];
        to->cells[i] = from->cells[row];
        nulls[i] = from->nulls[row];
    }
    *(record->last ? &record->last->next : &record->first) = to;
    record->last = to;
}

/* The task checks the condition again, and reports a row for which it fails. So one that most rows meet is
 * not worth checking here. */
static void keep_scanned_rows(struct scanner *scanner)
{
    struct scanner_input *input = scanner->input;
    const struct rows rows = {input->batch, scanner->all_rows, input->batch->count,
                              &scanner->condition_texts, &scanner->faults};
    const struct column *is = NULL;
    if (input->condition &&
        (input->tried < CONDITION_TRIAL_ROWS || input->kept < input->tried / 2)) {
        scanner->faults = (struct faults){.budget.trial_text = TRIAL_TEXT_MAX};
        is = expression_run(input->condition, &rows);
        is = budget_is_void(&scanner->faults.budget) || rows.arena->failed ? NULL : is;
    }
    for (size_t r = 0; r < rows.count; r++) {
        if (!is || scanner->faults.kinds[r] || (!is->nulls[r] && is->cells[r].integer)) {
            keep_scanned_row(scanner, r);
            input->kept++;
        }
    }
    input->tried += rows.count;
    input->batch->count = 0;
    arena_reuse(&scanner->condition_texts);
}

static void on_scanned_row(void *context)
{
    struct scanner *scanner = context;
    struct batch *batch = scanner->input->batch;
    if (scanner->scanned->texts.failed || scanner->scanned->rows.taken > SCANNED_BYTES_MAX) {
        scanner->current->used = NULL;
        return;
    }
    task_record_stamp(&scanner->record, batch);
    scanner->owners[batch->count] = scanner->current;
    if (++batch->count == BATCH_ROWS) {
        keep_scanned_rows(scanner);
    }
}

static void on_scanned_error(void *context, const struct record_error *error)
{
    struct scanner *scanner = context;
    (void)error;
    scanner->current->used = NULL;
}

struct scanned *scanner_run(struct scanner *scanner, size_t input, size_t count,
                            struct task_record (*get)(const void *context, size_t index),
                            const void *context)
{
    struct scanned *scanned = calloc(1, sizeof(*scanned) + count * sizeof(struct scanned_record));
    if (!scanned) {
        return NULL;
    }
    scanner->input = &scanner->inputs[input];
    scanner->scanned = scanned;
    struct record_sink sink = {.batch = scanner->input->batch,
                               .first = COLUMN_FIRST,
                               .arena = &scanned->texts,
                               .row = on_scanned_row,
                               .error = on_scanned_error,
                               .context = scanner};
    for (size_t i = 0; i < count && scanned->rows.taken <= SCANNED_BYTES_MAX; i++) {
        size_t unmatched = scanner->unmatched.count;
        scanner->record = get(context, i);
        scanner->current = &scanned->records[i];
        scanner->current->used = &scanner->input->used;
        sink.key = scanner->record.key;
        record_read(scanner->input->reader, scanner->record.data, &sink);
        if (scanned->texts.failed || scanner->unmatched.count != unmatched) {
            scanned->texts.failed = false; /* that is how time_units_follow() shows */
            scanner->current->used = NULL;
        }
    }
    keep_scanned_rows(scanner);
    return scanned;
}

/* ---- on the task's thread ---- */

static void give_scanned_rows(const void *context, struct bytes data,
                              const struct record_sink *sink)
{
    const struct scanned_record *record = context;
    const struct used_columns *used = record->used;
    const struct column *columns = sink->batch->columns + sink->first;
    (void)data;
    for (const struct scanned_row *from = record->first; from; from = from->next) {
        const uint8_t *nulls = (const uint8_t *)(from->cells + used->count);
        size_t row = sink->batch->count;
        for (size_t i = 0; i < used->total; i++) {
            columns[i].nulls[row] = 1;
        }
        for (size_t i = 0; i < used->count; i++) {
            columns[used->places[i]].cells[row] = from->cells[i];
            columns[used->places[i]].nulls[row] = nulls[i];
        }
        sink->row(sink->context);
    }
}

void scanned_attach(const struct scanned *scanned, size_t index, struct task_record *record)
{
    if (scanned && scanned->records[index].used) {
        record->read = give_scanned_rows;
        record->read_context = &scanned->records[index];
    }
}

void scanned_free(struct scanned *scanned)
{
    if (scanned) {
        arena_release(&scanned->texts);
        arena_release(&scanned->rows);
        free(scanned);
    }
}
