/* ORDER BY and DISTINCT. */
#include <stdlib.h>

#include "apps/analytics/operator/internal.h"
#include "base/array.h"
#include "base/check.h"

struct held {
    struct kept *row;
    const struct sort *sort;
    size_t number;
    uint8_t *nulls;
    union cell values[]; /* of the terms; text lies in the row's own memory behind */
};

struct sort {
    struct op op;
    const struct type *types;
    size_t width, count;
    struct edge edge;
    const struct sort_term *terms;
    int64_t within_ms, latest;
    int64_t last; /* time of the last row */
    struct held **rows;
    size_t held, capacity, bytes;
    struct batch *out;
};

/* ---- holding ---- */

static void held_free(struct held *held)
{
    if (held) {
        free(held->row);
        free(held);
    }
}

static bool hold(struct sort *sort, const struct batch *batch, size_t r,
                 const struct column *const *terms)
{
    size_t bytes = sizeof(struct held) + sort->count * (sizeof(union cell) + 1), fixed = bytes;
    for (size_t i = 0; i < sort->count; i++) {
        bool has_text = type_has_bytes(sort->terms[i].value->type) && !terms[i]->nulls[r];
        bytes += has_text ? terms[i]->cells[r].text.size : 0;
    }
    if (!ARRAY_ROOM(sort->rows, sort->held, sort->capacity)) {
        return false;
    }
    struct held *held = malloc(bytes);
    struct kept *row = kept_new(batch, r, sort->types);
    if (!held || !row) {
        free(held);
        free(row);
        return false;
    }
    *held = (struct held){row, sort, sort->held, (uint8_t *)(held->values + sort->count)};
    uint8_t *text = (uint8_t *)held + fixed;
    for (size_t i = 0; i < sort->count; i++) {
        held->values[i] = terms[i]->cells[r];
        held->nulls[i] = terms[i]->nulls[r];
        if (type_has_bytes(sort->terms[i].value->type) && !held->nulls[i]) {
            size_t size = held->values[i].text.size;
            if (size > 0) {
                memcpy(text, held->values[i].text.data, size);
            }
            held->values[i].text.data = text;
            text += size;
        }
    }
    sort->rows[sort->held++] = held;
    sort->bytes += bytes + row->bytes;
    return true;
}

/* NULL is larger than everything. */
static int compare(const void *left, const void *right)
{
    const struct held *a = *(struct held *const *)left, *b = *(struct held *const *)right;
    for (size_t i = 0; i < a->sort->count; i++) {
        const struct sort_term *term = &a->sort->terms[i];
        int order = a->nulls[i] - b->nulls[i];
        if (!a->nulls[i] && !b->nulls[i]) {
            order = cell_compare(term->value->type, a->values[i], b->values[i]);
        }
        if (order != 0) {
            return term->descending ? -order : order;
        }
    }
    return (a->number > b->number) - (a->number < b->number);
}

/* Gives the first `count` of the sorted rows; `time` TIME_NEVER: each its own. */
static void give(struct sort *sort, size_t count, int64_t time)
{
    for (size_t i = 0; i < count; i++) {
        struct held *held = sort->rows[i];
        kept_put(held->row, sort->width, sort->out, sort->out->count, 0);
        if (time != TIME_NEVER) {
            sort->out->columns[COLUMN_TIME].cells[sort->out->count].integer = time;
        }
        output_next(&sort->op, sort->out);
    }
    output_flush(&sort->op, sort->out);
    for (size_t i = 0; i < count; i++) {
        sort->bytes -= sort->rows[i]->row->bytes;
        held_free(sort->rows[i]);
    }
    sort->held -= count;
    if (sort->held == 0) {
        sort->bytes = 0;
    } else {
        memmove(sort->rows, sort->rows + count, sort->held * sizeof(*sort->rows));
    }
}

static void close_sort(struct sort *sort, int64_t time)
{
    sort->edge.is_open = false;
    array_sort(sort->rows, sort->held, sizeof(*sort->rows), compare);
    give(sort, sort->held, sort->edge.terms->keeps_time ? sort->last : time);
}

/* WITHIN: rows whose value is so far behind the highest one. They get that value as their time. */
static void give_ripe(struct sort *sort, int64_t until)
{
    size_t ripe = 0;
    array_sort(sort->rows, sort->held, sizeof(*sort->rows), compare);
    while (ripe < sort->held &&
           (sort->rows[ripe]->nulls[0] || sort->rows[ripe]->values[0].integer <= until)) {
        struct held *held = sort->rows[ripe++];
        held->row->cells[COLUMN_TIME] = held->values[0];
    }
    give(sort, ripe, TIME_NEVER);
}

/* ---- the operator ---- */

static void sort_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct sort *sort = CONTAINER_OF(op, struct sort, op);
    const struct column *terms[GROUP_TERMS_MAX];
    uint16_t selection[BATCH_ROWS];
    struct rows rows = *given;
    CHECK(sort->count > 0);
    for (size_t i = 0; i < sort->count; i++) {
        terms[i] = expression_run(sort->terms[i].value, given);
    }
    if (op->faults.count > 0) {
        rows.count = operator_settle(op, given, selection);
        rows.selection = selection;
    }
    EACH_ROW(&rows, r)
    {
        int64_t time = batch_time(rows.batch, r);
        if (sort->within_ms == 0) {
            if (sort->edge.is_open && edge_is_crossed(&sort->edge, terms, time, r)) {
                close_sort(sort, time < sort->edge.end ? time : sort->edge.end);
            }
            if (!sort->edge.is_open) {
                edge_open(&sort->edge, terms, time, r);
            }
        } else if (terms[0]->nulls[r]) {
            continue; /* there is no place for it */
        } else if (terms[0]->cells[r].integer > sort->latest) {
            sort->latest = terms[0]->cells[r].integer;
        }
        sort->last = time;
        if (!hold(sort, rows.batch, r, terms)) {
            flow_fail(op->flow, "out of memory");
            return;
        }
    }
    if (sort->within_ms != 0) {
        give_ripe(sort, sort->latest - sort->within_ms);
    }
    operator_count(op, sort->bytes + sort->capacity * sizeof(*sort->rows));
}

static void sort_time(struct op *op, int64_t now)
{
    struct sort *sort = CONTAINER_OF(op, struct sort, op);
    if (sort->edge.is_open && sort->edge.end <= now) {
        close_sort(sort, sort->edge.end);
    }
}

static int64_t sort_next(struct op *op)
{
    const struct sort *sort = CONTAINER_OF(op, struct sort, op);
    return sort->edge.is_open ? sort->edge.end : TIME_NEVER;
}

static void sort_finish(struct op *op)
{
    struct sort *sort = CONTAINER_OF(op, struct sort, op);
    if (sort->within_ms != 0) {
        give_ripe(sort, TIME_NEVER);
    } else if (sort->edge.is_open) {
        close_sort(sort, sort->edge.end == TIME_NEVER ? sort->last : sort->edge.end);
    }
}

static int64_t sort_reach(struct op *op, int64_t time)
{
    struct sort *sort = CONTAINER_OF(op, struct sort, op);
    return sort->within_ms != 0 ? sort->within_ms : edge_reach(&sort->edge, time);
}

static void sort_release(struct op *op)
{
    struct sort *sort = CONTAINER_OF(op, struct sort, op);
    for (size_t i = 0; i < sort->held; i++) {
        held_free(sort->rows[i]);
    }
    free(sort->rows);
    edge_release(&sort->edge);
}

struct op *sort_new(struct arena *arena, const struct type *types, size_t width,
                    const struct terms *first, const struct sort_term *terms, size_t count,
                    int64_t within_ms)
{
    static const struct operator_kind kind = {.name = "ORDER BY",
                                              .rows = sort_rows,
                                              .time = sort_time,
                                              .next_time = sort_next,
                                              .finish = sort_finish,
                                              .reach = sort_reach,
                                              .release = sort_release};
    struct sort *sort = arena_take(arena, sizeof(*sort));
    if (!sort || !edge_init(&sort->edge, arena, first) || !(sort->out = batch_new(arena, width))) {
        return NULL;
    }
    sort->op.kind = &kind;
    sort->types = types;
    sort->width = width;
    sort->terms = terms;
    sort->count = count;
    sort->within_ms = within_ms;
    sort->latest = INT64_MIN / 2;
    return &sort->op;
}

/* ---- DISTINCT ---- */

struct distinct {
    struct op op;
    size_t width;
    int64_t now;
    struct keyed seen;
    struct batch *out;
};

static void distinct_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct distinct *distinct = CONTAINER_OF(op, struct distinct, op);
    const struct column *columns[PROJECT_COLUMNS_MAX];
    for (size_t i = COLUMN_FIRST; i < distinct->width; i++) {
        columns[i - COLUMN_FIRST] = &rows->batch->columns[i];
    }
    EACH_ROW(rows, r)
    {
        bool is_new;
        if (batch_time(rows->batch, r) != distinct->now) {
            distinct->now = batch_time(rows->batch, r);
            keyed_clear(&distinct->seen);
        }
        if (keyed_add(&distinct->seen, columns, r, keyed_hash(&distinct->seen, columns, r),
                      &is_new) == SIZE_MAX) {
            flow_fail(op->flow, "out of memory");
            return;
        }
        if (is_new) {
            batch_copy_row(rows->batch, r, distinct->out, distinct->out->count++, 0);
        }
    }
    operator_count(op, keyed_bytes(&distinct->seen));
    output_flush(op, distinct->out);
}

static void distinct_release(struct op *op)
{
    keyed_release(&CONTAINER_OF(op, struct distinct, op)->seen);
}

struct op *distinct_new(struct arena *arena, const struct type *types, size_t width)
{
    static const struct operator_kind kind = {
        .name = "DISTINCT", .rows = distinct_rows, .release = distinct_release};
    struct distinct *distinct = arena_take(arena, sizeof(*distinct));
    if (!distinct || !(distinct->out = batch_new(arena, width)) ||
        !keyed_init(&distinct->seen, arena, types + COLUMN_FIRST, width - COLUMN_FIRST, 0)) {
        return NULL;
    }
    distinct->op.kind = &kind;
    distinct->width = width;
    distinct->now = INT64_MIN;
    return &distinct->op;
}
