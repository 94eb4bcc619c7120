#include "lib/sql/task/errors.h"

#include "base/array.h"
#include "lib/sql/operator/archive.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "lib/sql/task/deferred.h"

enum { MESSAGE_BYTES = 512, DATA_BYTES = 24576 };

/* Columns of the stream, behind time and key. */
enum {
    ERROR_TIME = COLUMN_FIRST,
    ERROR_LEVEL,
    ERROR_NAME,
    MESSAGE,
    DATA_ROWTIME,
    DATA_ROW,
    PUMP_NAME,
    WIDTH
};

struct entry {
    struct entry *next;
    size_t number;
    struct error_row row;
};

struct errors {
    struct op *stream;
    struct batch *batch;
    struct arena texts;
    struct entry *first;
    size_t count;
    struct error_tally own, *tally;
    uint32_t place; /* as in error_row */
    error_judge *judge;
    void *context;
    error_watcher *watcher;
    void *watcher_context;
    struct deferred_errors deferred;
};

struct errors *errors_new(struct arena *arena, struct plan *plan)
{
    struct errors *errors = arena_take(arena, sizeof(*errors));
    struct batch *batch = batch_new(arena, WIDTH);
    for (size_t i = 0; errors && i < plan->stream_count; i++) {
        if (plan->streams[i].kind == STREAM_ERRORS) {
            errors->stream = plan->streams[i].op;
        }
    }
    if (errors) {
        errors->batch = batch;
        errors->tally = &errors->own;
    }
    return batch ? errors : NULL;
}

void errors_release(struct errors *errors)
{
    arena_release(&errors->texts);
    arena_release(&errors->deferred.arena);
}

void errors_use_tally(struct errors *errors, struct error_tally *tally)
{
    errors->tally = tally;
}

void errors_persist(struct errors *errors, struct archive *archive, struct arena *arena)
{
    struct error_kind *kinds = errors->tally->kinds;
    size_t count = 0;
    errors->first = NULL; /* those of reference tables were emitted before the snapshot */
    errors->count = 0;
    while (count < ERROR_KINDS && kinds[count].name) {
        count++;
    }
    count = archive_count(archive, count, ERROR_KINDS);
    for (struct error_kind *kind = kinds; kind < kinds + count; kind++) {
        struct bytes name = bytes_of_string(kind->name ? kind->name : "");
        archive_bytes(archive, &name);
        if (archive_restores(archive)) {
            kind->name = (const char *)arena_copy(arena, name).data;
        }
        archive_integer(archive, &kind->second);
        kind->count = archive_count(archive, kind->count, UINT64_MAX);
        archive_flag(archive, &kind->is_told);
    }
    if (archive->version >= 3) {
        deferred_persist(&errors->deferred, archive);
    }
}

static struct bytes hex(struct arena *arena, struct bytes data)
{
    size_t size = data.size > DATA_BYTES ? DATA_BYTES : data.size;
    uint8_t *out = arena_take_bytes(arena, size * 2 + 1);
    if (out) {
        hex_write_upper(data.data, size, (char *)out);
    }
    return bytes_of(out, out ? size * 2 : 0);
}

static void push(struct errors *errors, int64_t time, const char *name, struct bytes message,
                 struct bytes data, const char *pump)
{
    struct entry *entry = arena_take(&errors->texts, sizeof(*entry));
    if (entry) {
        const struct error_row row = {.time = time,
                                      .data_time = time,
                                      .place = errors->place,
                                      .name = name,
                                      .pump = pump,
                                      .message = message,
                                      .data = data};
        *entry = (struct entry){errors->first, errors->count++, row};
        errors->first = entry;
    }
}

/* When the number of those that were left out is to be told. */
static int64_t due_time(const struct error_kind *kind)
{
    return kind->count > ERRORS_A_SECOND && !kind->is_told ? (kind->second + 1) * MS_SECOND
                                                           : TIME_NEVER;
}

/* The second is over: its row with that number. */
static void close_second(struct errors *errors, struct error_kind *kind)
{
    if (due_time(kind) != TIME_NEVER) {
        kind->is_told = true;
        uint64_t more = kind->count - ERRORS_A_SECOND;
        struct bytes message =
            arena_format(&errors->texts, "%llu more within this second", (unsigned long long)more);
        push(errors, kind->second * MS_SECOND + MS_SECOND - 1, kind->name, message,
             bytes_of(NULL, 0), "");
    }
}

int64_t errors_next_time(const struct errors *errors)
{
    int64_t next = TIME_NEVER;
    for (size_t i = 0; i < ERROR_KINDS && errors->tally->kinds[i].name; i++) {
        int64_t due = due_time(&errors->tally->kinds[i]);
        next = due < next ? due : next;
    }
    return next;
}

void errors_time(struct errors *errors, int64_t now)
{
    for (size_t i = 0; i < ERROR_KINDS; i++) {
        if (due_time(&errors->tally->kinds[i]) <= now) {
            close_second(errors, &errors->tally->kinds[i]);
        }
    }
}

/* Whether one more of the name is shown. */
static bool is_shown(struct errors *errors, const char *name, int64_t time)
{
    struct error_kind *kind = errors->tally->kinds;
    int64_t second = floor_to(time, MS_SECOND) / MS_SECOND;
    while (kind < errors->tally->kinds + ERROR_KINDS - 1 && kind->name &&
           strcmp(kind->name, name) != 0) {
        kind++;
    }
    if (!kind->name || second > kind->second) {
        close_second(errors, kind);
        *kind = (struct error_kind){.name = name, .second = second};
    }
    return ++kind->count <= ERRORS_A_SECOND;
}

static void tell_watcher(const struct errors *errors, struct error_event error)
{
    if (errors->watcher && (error.fault || error.input)) {
        errors->watcher(errors->watcher_context, &error);
    }
}

void errors_add_record(struct errors *errors, const struct op *input,
                       const struct record_error *error, int64_t time, struct bytes record)
{
    tell_watcher(errors, (struct error_event){.time = time, .name = error->name, .input = input});
    if (!is_shown(errors, error->name, time)) {
        return;
    }
    push(errors, time, error->name, arena_copy(&errors->texts, bytes_of_string(error->text)),
         hex(&errors->texts, record), "");
    if (!errors->texts.failed) {
        errors->first->row.input = input;
    }
}

struct bytes errors_fault_row(const struct flow_fault *fault, struct arena *arena)
{
    struct buf text = {0};
    bool is_known = fault->at->types && fault->at->width == fault->batch->width;
    const char *comma = "";
    for (size_t i = COLUMN_FIRST; is_known && i < fault->batch->width && text.size < DATA_BYTES;
         i++) {
        if (fault->at->shown && !fault->at->shown[i]) {
            continue;
        }
        char room[CELL_TEXT_BYTES];
        const struct column *column = &fault->batch->columns[i];
        struct bytes value = column->nulls[fault->row]
                                 ? bytes_of(NULL, 0)
                                 : cell_text(fault->at->types[i], column->cells[fault->row], room);
        status_ignore(buf_append(&text, comma, strlen(comma)),
                      "the row is shown as far as memory allows");
        status_ignore(buf_append(&text, value.data, value.size), "the same");
        comma = ",";
    }
    struct bytes out = arena_copy(arena, buf_bytes(&text));
    buf_release(&text);
    return out;
}

void errors_next_row(struct errors *errors)
{
    errors->place++;
}

/* Times that a query has set would not rise together with those of other errors. */
int64_t errors_fault_time(const struct flow_fault *fault)
{
    return fault->at->own_time ? fault->at->flow->now : batch_time(fault->batch, fault->row);
}

static bool has_place(const struct flow_fault *fault)
{
    return fault->where && fault->where->line > 0;
}

static uint32_t line_of(const struct flow_fault *fault)
{
    return has_place(fault) ? fault->where->line : fault->at->line;
}

#define FUTURE_ADVICE \
    "; correct its producer's clock or zone, or allow it with FUTURE in a WATERMARK"

struct bytes errors_fault_message(const struct flow_fault *fault, bool with_values,
                                  struct arena *arena)
{
    static const char *const texts[] = {
        [FAULT_DIVIDE_BY_ZERO] = "division by zero",
        [FAULT_OVERFLOW] = "the result does not fit its type",
        [FAULT_INVALID_ARGUMENT] = "invalid argument",
        [FAULT_LATE_ROW] = "the row's time is earlier than that of the previous row",
        [FAULT_FUTURE] = ("the row's time is in the future" FUTURE_ADVICE),
        [FAULT_NO_KEY] = "a computed column of the PRIMARY KEY has no value",
        [FAULT_STEPS] = "the row exceeds",
        [FAULT_UNNEST] = "the rows that UNNEST makes of this row exceed",
        [FAULT_LIST] = "the result of ARRAY_AGG or LISTAGG exceeds the limit of 10 MiB",
        [FAULT_TEXT] =
            "the row exceeds the limit of 128 MiB of computed text, or 16 MiB in one value",
        [FAULT_BACKTRACKING] = "the pattern exceeds the limit on backtracking",
    };
    char values[FAULT_TEXT_BYTES] = "";
    const struct faults *faults = &fault->at->faults; /* not those of aggregates' results */
    if (with_values && fault->where && faults->kinds[fault->row] &&
        faults->where[fault->row] == fault->where) {
        fault_describe(fault->where, fault->batch, fault->row, values);
    }
    const char *text = fault->lacks_time ? "the row has no time" : texts[fault->fault];
    char late[160];
    if (fault->text) {
        text = fault->text;
    } else if (fault->fault == FAULT_STEPS || fault->fault == FAULT_UNNEST) {
        (void)snprintf(late, sizeof(late), "%s the limit of %u million steps", text,
                       (unsigned)(budget_row_steps(&faults->budget) / 1000000));
        text = late;
    } else if (fault->late_ms > 0) {
        (void)snprintf(late, sizeof(late), "the row is %.3f s later than %s allows",
                       (double)fault->late_ms / MS_SECOND,
                       strcmp(fault->at->kind->name, "watermark") == 0 ? "WATERMARK" : "WITHIN");
        text = late;
    } else if (fault->ahead_ms > 0) {
        (void)snprintf(late, sizeof(late), "the row's time is %.3f s in the future" FUTURE_ADVICE,
                       (double)fault->ahead_ms / MS_SECOND);
        text = late;
    }
    return arena_format(arena, "line %u, column %u: %s%s%s", line_of(fault),
                        has_place(fault) ? fault->where->column : 1, text, values[0] ? ": " : "",
                        values);
}

void errors_add_fault(struct errors *errors, const struct flow_fault *fault)
{
    const char *name = fault_name(fault->fault);
    int64_t data_time = batch_time(fault->batch, fault->row);
    int64_t time = errors_fault_time(fault);
    tell_watcher(errors, (struct error_event){
                             .time = time, .name = name, .fault = fault, .line = line_of(fault)});
    if (!is_shown(errors, name, time)) {
        return;
    }
    push(errors, time, name, errors_fault_message(fault, true, &errors->texts),
         hex(&errors->texts, errors_fault_row(fault, &errors->texts)), fault->at->pump);
    if (!errors->texts.failed) {
        struct error_row *row = &errors->first->row;
        row->data_time = data_time;
        row->at = fault->at;
        row->is_result = fault->is_result;
        row->is_overdue = fault->at->flow->is_overdue;
    }
}

/* ---- out ---- */

static int compare(const void *left, const void *right)
{
    const struct entry *a = *(struct entry *const *)left, *b = *(struct entry *const *)right;
    int order = (a->row.time > b->row.time) - (a->row.time < b->row.time);
    return order ? order : (a->number > b->number) - (a->number < b->number);
}

static void put_text(struct column *column, size_t row, struct bytes text)
{
    column->cells[row].text = text;
    column->nulls[row] = text.data == NULL;
}

static void push_batch(struct errors *errors)
{
    operator_push(errors->stream, 0, errors->batch);
    errors->batch->count = 0;
}

static void put(struct errors *errors, const struct error_row *entry)
{
    struct batch *batch = errors->batch;
    size_t row = batch->count++;
    batch->columns[COLUMN_TIME].cells[row].integer = entry->time;
    batch->columns[ERROR_TIME].cells[row].integer = entry->time;
    batch->columns[DATA_ROWTIME].cells[row].integer = entry->data_time;
    put_text(&batch->columns[COLUMN_KEY], row, bytes_of_string(entry->name));
    put_text(&batch->columns[ERROR_LEVEL], row, bytes_of_string("ERROR"));
    put_text(&batch->columns[ERROR_NAME], row, bytes_of_string(entry->name));
    put_text(&batch->columns[MESSAGE], row, entry->message);
    put_text(&batch->columns[DATA_ROW], row, entry->data);
    put_text(&batch->columns[PUMP_NAME], row, bytes_of_string(entry->pump));
    if (batch->count == BATCH_ROWS) {
        push_batch(errors);
    }
}

static void route(struct errors *errors, const struct error_row *row)
{
    struct flow *flow = errors->stream->flow;
    switch (errors->judge ? errors->judge(errors->context, row) : ERROR_USUAL) {
    case ERROR_USUAL:
        put(errors, row);
        break;
    case ERROR_OVERDUE:
        push_batch(errors);
        flow->is_overdue = true;
        put(errors, row);
        push_batch(errors);
        flow->is_overdue = false;
        break;
    case ERROR_DEFERRED:
        errors_defer(errors, row);
        break;
    case ERROR_DROPPED:
        break;
    }
}

bool errors_flush(struct errors *errors)
{
    size_t count = errors->count;
    errors->place = 0;
    if (count == 0) {
        return false;
    }
    /* What reads the stream may fail in turn: that comes with the next flush. */
    struct arena texts = errors->texts;
    struct entry *entry = errors->first;
    errors->texts = (struct arena){0};
    errors->first = NULL;
    errors->count = 0;
    struct entry **sorted = arena_take(&texts, count * sizeof(struct entry *));
    for (size_t i = 0; sorted && i < count; i++, entry = entry->next) {
        sorted[i] = entry;
    }
    if (sorted) {
        array_sort(sorted, count, sizeof(*sorted), compare);
        for (size_t i = 0; i < count; i++) {
            route(errors, &sorted[i]->row);
        }
        push_batch(errors);
    }
    arena_release(&texts);
    return true;
}

/* ---- updates ---- */

void errors_set_judge(struct errors *errors, error_judge *judge, void *context)
{
    errors->judge = judge;
    errors->context = context;
}

void errors_set_watcher(struct errors *errors, error_watcher *watcher, void *context)
{
    errors->watcher = watcher;
    errors->watcher_context = context;
}

void errors_defer(struct errors *errors, const struct error_row *row)
{
    deferred_add(&errors->deferred, row, 1);
}

bool errors_have_deferred(const struct errors *errors)
{
    return errors->deferred.count > 0 || errors->deferred.arena.failed;
}

void errors_copy_deferred(struct errors *errors, const struct errors *other)
{
    errors->deferred.arena.failed |= other->deferred.arena.failed;
    for (const struct deferred_error *e = other->deferred.first; e; e = e->next) {
        deferred_add(&errors->deferred, &e->row, e->copies);
    }
}

void errors_emit_deferred(struct errors *errors, int64_t time)
{
    for (struct deferred_error *e = errors->deferred.first; e; e = e->next) {
        e->row.time = time;
        for (uint64_t i = 0; i < e->copies && !errors->stream->flow->failed; i++) {
            put(errors, &e->row);
        }
    }
    push_batch(errors);
    arena_release(&errors->deferred.arena);
    errors->deferred = (struct deferred_errors){0};
}
