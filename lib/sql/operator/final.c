#include "lib/sql/operator/final.h"

#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/reference.h"

const struct terms whole_input = {0};

/* ---- rows that wait for the end ---- */

struct hold {
    struct op op;
    struct spool rows; /* the time; the row */
    struct encoder entry;
    struct outlet outlet;
};

static void hold_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct hold *hold = CONTAINER_OF(op, struct hold, op);
    EACH_ROW(rows, r)
    {
        integer_encode(encoder_reset(&hold->entry), batch_time(rows->batch, r));
        row_encode(&hold->entry, hold->outlet.types, rows->batch, r);
        spool_append(&hold->rows, &hold->entry);
    }
}

static void hold_finish(struct op *op)
{
    struct hold *hold = CONTAINER_OF(op, struct hold, op);
    while (!op->flow->is_complete && spool_read(&hold->rows, hold->rows.first)) {
        int64_t time = integer_decode(&hold->rows.found);
        outlet_add(&hold->outlet, hold->rows.found.rest, time);
        spool_drop_found(&hold->rows);
    }
    outlet_flush(&hold->outlet);
}

static void hold_release(struct op *op)
{
    struct hold *hold = CONTAINER_OF(op, struct hold, op);
    buf_release(&hold->entry.buf);
    outlet_release(&hold->outlet);
}

struct op *hold_new(struct arena *arena, const struct type *types, size_t width)
{
    static const struct operator_kind kind = {.name = "wait for subqueries",
                                              .rows = hold_rows,
                                              .finish = hold_finish,
                                              .since = since_the_start,
                                              .release = hold_release};
    struct hold *hold = arena_take(arena, sizeof(*hold));
    if (!hold || !outlet_init(&hold->outlet, &hold->op, arena, types, width, 0)) {
        return NULL;
    }
    spool_init(&hold->rows, &hold->op);
    hold->op.kind = &kind;
    return &hold->op;
}

/* ---- the rows of a reference table ---- */

struct scan {
    struct op op;
    struct reference_index *index; /* without keys, so that a search finds all rows */
    struct batch *out;
};

static void scan_finish(struct op *op)
{
    struct scan *scan = CONTAINER_OF(op, struct scan, op);
    struct column *time = &scan->out->columns[COLUMN_TIME];
    struct reference_search search;
    if (!reference_search(scan->index, NULL, 0, &search)) {
        flow_fail(op->flow, "out of memory");
        return;
    }
    while (reference_next(scan->index, &search, scan->out, scan->out->count, 0)) {
        time->cells[scan->out->count].integer = op->flow->now;
        time->nulls[scan->out->count] = false;
        output_next(op, scan->out);
    }
    output_flush(op, scan->out);
}

static void scan_release(struct op *op)
{
    reference_index_release(CONTAINER_OF(op, struct scan, op)->index);
}

struct op *scan_new(struct arena *arena, const struct reference *table)
{
    static const struct operator_kind kind = {
        .name = "rows of a reference table", .finish = scan_finish, .release = scan_release};
    struct scan *scan = arena_take(arena, sizeof(*scan));
    if (!scan || !(scan->index = reference_index_new(arena, table, NULL, 0)) ||
        !(scan->out = batch_new(arena, reference_width(table)))) {
        return NULL;
    }
    scan->op.kind = &kind;
    return &scan->op;
}

/* ---- subqueries ---- */

struct subquery {
    struct op op;
    uint32_t line;
    struct expression *value; /* NULL: only whether there is a row matters */
    bool is_set;              /* its values are the keys of `members`, else it has only `first` */
    bool has_rows, has_null;
    struct map members;
    union cell first;
    struct arena texts; /* of `first` */
};

static void subquery_take(struct subquery *s, union cell cell, bool is_null)
{
    s->has_null |= is_null;
    if (s->is_set && !is_null) {
        key_encode(map_key(&s->members), s->value->type, cell, false);
        map_put(&s->members);
    } else if (!s->is_set && s->has_rows) {
        flow_fail(s->op.flow,
                  "the subquery of line %u stands for one value, but has several rows: use IN, an "
                  "aggregate or LIMIT 1",
                  s->line);
    } else if (!is_null) {
        s->first = cell;
        if (type_has_bytes(s->value->type)) {
            s->first.text = arena_copy(&s->texts, cell.text);
        }
    }
}

static void subquery_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct subquery *s = CONTAINER_OF(op, struct subquery, op);
    uint16_t selection[BATCH_ROWS];
    const struct column *values = s->value ? expression_run(s->value, given) : NULL;
    const struct rows rows = operator_good_rows(op, given, selection);
    EACH_ROW(&rows, r)
    {
        if (values) {
            subquery_take(s, values->cells[r], values->nulls[r]);
        }
        s->has_rows = true;
    }
    if (s->texts.failed) {
        flow_fail(op->flow, "out of memory");
    }
}

static void subquery_release(struct op *op)
{
    arena_release(&CONTAINER_OF(op, struct subquery, op)->texts);
}

struct op *subquery_new(struct arena *arena, uint32_t line)
{
    static const struct operator_kind kind = {.name = "subquery",
                                              .rows = subquery_rows,
                                              .since = since_the_start,
                                              .release = subquery_release};
    struct subquery *s = arena_take(arena, sizeof(*s));
    if (!s) {
        return NULL;
    }
    map_init_hashed(&s->members, &s->op);
    s->op.kind = &kind;
    s->line = line;
    return &s->op;
}

static void run_subquery(struct expression *e, const struct rows *rows)
{
    const struct subquery *s = e->memory;
    EACH_ROW(rows, r)
    {
        e->own.cells[r] = s->value ? s->first : (union cell){.integer = s->has_rows};
        e->own.nulls[r] = s->value && (s->has_null || !s->has_rows);
    }
}

/* 1 IN (2, NULL) is NULL, and so is NULL IN (2). But NULL is not in a result without rows. */
static void run_in_subquery(struct expression *e, const struct rows *rows)
{
    struct subquery *s = e->memory;
    const struct column *wanted = expression_run(e->arguments[0], rows);
    EACH_ROW(rows, r)
    {
        key_encode(map_key(&s->members), s->value->type, wanted->cells[r], wanted->nulls[r]);
        bool is_found = map_get(&s->members);
        e->own.cells[r].integer = is_found;
        e->own.nulls[r] = !is_found && s->has_rows && (s->has_null || wanted->nulls[r]);
    }
}

/* Without an argument, an expression would count as a constant. */
static struct expression *subquery_reader(struct arena *arena, struct op *op, struct type type,
                                          struct expression *wanted)
{
    struct expression *argument =
        wanted ? wanted : expression_constant(arena, type_of(TYPE_NULL), (union cell){0});
    struct expression *e =
        expression_call(arena, type, wanted ? run_in_subquery : run_subquery, &argument, 1);
    if (e) {
        e->memory = CONTAINER_OF(op, struct subquery, op);
    }
    return e;
}

struct expression *subquery_exists(struct arena *arena, struct op *op)
{
    return subquery_reader(arena, op, type_of(TYPE_BOOLEAN), NULL);
}

struct expression *subquery_value(struct arena *arena, struct op *op, struct expression *value)
{
    CONTAINER_OF(op, struct subquery, op)->value = value;
    return subquery_reader(arena, op, value->type, NULL);
}

struct expression *subquery_contains(struct arena *arena, struct op *op, struct expression *value,
                                     struct expression *wanted)
{
    struct subquery *s = CONTAINER_OF(op, struct subquery, op);
    s->value = value;
    s->is_set = true;
    return subquery_reader(arena, op, type_of(TYPE_BOOLEAN), wanted);
}
