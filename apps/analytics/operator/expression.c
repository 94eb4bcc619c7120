#include "apps/analytics/operator/expression.h"

const struct column *expression_run(struct expression *e, const struct rows *rows)
{
    if (!e->run) {
        return &rows->batch->columns[e->index];
    }
    e->run(e, rows);
    return &e->own;
}

size_t expression_choose(struct expression *e, const struct rows *rows, uint16_t *selection)
{
    const struct column *is = expression_run(e, rows);
    size_t count = 0;
    EACH_ROW(rows, r)
    {
        selection[count] = (uint16_t)r;
        count += !is->nulls[r] && is->cells[r].integer && !rows->faults->kinds[r];
    }
    return count;
}

void fault_set(const struct rows *rows, size_t row, const struct expression *e, enum fault fault)
{
    if (rows->faults->kinds[row] == FAULT_NONE) {
        rows->faults->kinds[row] = (uint8_t)fault;
        rows->faults->where[row] = e;
        rows->faults->count++;
    }
}

const char *fault_name(enum fault fault)
{
    static const char *const names[] = {
        "", "DIVIDE_BY_ZERO", "OVERFLOW", "INVALID_ARGUMENT", "LATE_ROW", "OUT_OF_MEMORY"};
    return names[fault];
}

/* ---- making them ---- */

struct expression *expression_column(struct arena *arena, struct type type, size_t index)
{
    struct expression *e = arena_take(arena, sizeof(*e));
    if (e) {
        e->type = type;
        e->index = index;
    }
    return e;
}

static bool take_result(struct arena *arena, struct expression *e)
{
    e->own.cells = arena_take(arena, BATCH_ROWS * sizeof(union cell));
    e->own.nulls = arena_take(arena, BATCH_ROWS);
    return e->own.cells && e->own.nulls;
}

struct expression *expression_call(struct arena *arena, struct type type, expression_fn *run,
                                   struct expression *const *arguments, size_t count)
{
    struct expression *e = arena_take(arena, sizeof(*e));
    struct expression **copy = arena_take(arena, (count + 1) * sizeof(struct expression *));
    if (!e || !copy || !take_result(arena, e)) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        copy[i] = arguments[i];
        if (!copy[i]) {
            return NULL;
        }
    }
    e->type = type;
    e->run = run;
    e->arguments = copy;
    e->argument_count = count;
    e->lifetime = arena;
    return e;
}

/* Its cells were filled when it was made. */
static void run_constant(struct expression *e, const struct rows *rows)
{
    (void)e;
    (void)rows;
}

struct expression *expression_constant(struct arena *arena, struct type type, union cell value)
{
    struct expression *e = expression_call(arena, type, run_constant, NULL, 0);
    for (size_t i = 0; e && i < BATCH_ROWS; i++) {
        e->own.cells[i] = value;
        e->own.nulls[i] = type.kind == TYPE_NULL;
    }
    return e;
}

static void run_convert(struct expression *e, const struct rows *rows)
{
    static const enum fault faults[] = {
        [CONVERT_OK] = FAULT_NONE,
        [CONVERT_INVALID] = FAULT_INVALID_ARGUMENT,
        [CONVERT_OVERFLOW] = FAULT_OVERFLOW,
        [CONVERT_MEMORY] = FAULT_MEMORY,
    };
    struct type from = e->arguments[0]->type;
    const struct column *in = expression_run(e->arguments[0], rows);
    EACH_ROW(rows, r)
    {
        e->own.nulls[r] = in->nulls[r];
        if (!in->nulls[r]) {
            enum convert result =
                cell_convert(from, in->cells[r], e->type, rows->arena, &e->own.cells[r]);
            if (result != CONVERT_OK) {
                fault_set(rows, r, e, faults[result]);
            }
        }
    }
}

static void run_to_double(struct expression *e, const struct rows *rows)
{
    const struct column *in = expression_run(e->arguments[0], rows);
    double unit = (double)power_of_ten(e->arguments[0]->type.scale);
    EACH_ROW(rows, r)
    {
        e->own.nulls[r] = in->nulls[r];
        e->own.cells[r].number = (double)in->cells[r].integer / unit;
    }
}

/* The cells stay what they are: a smaller whole number in a larger type, or shorter text. */
static bool is_same_cell(struct type from, struct type to)
{
    if (type_is_integer(from) && type_is_integer(to)) {
        return from.kind <= to.kind;
    }
    if (type_is_text(from) && type_is_text(to)) {
        return from.length <= to.length;
    }
    if ((type_is_double(from) && type_is_double(to)) ||
        (from.kind == TYPE_INTERVAL && to.kind == TYPE_INTERVAL)) {
        return true;
    }
    return from.kind == to.kind && from.scale == to.scale && from.precision <= to.precision &&
           from.length <= to.length;
}

struct expression *expression_convert(struct arena *arena, struct expression *from, struct type to)
{
    if (!from) {
        return NULL;
    }
    if (from->type.kind == TYPE_NULL) {
        struct expression *null = expression_constant(arena, type_of(TYPE_NULL), (union cell){0});
        if (null) {
            null->type = to;
        }
        return null;
    }
    if (is_same_cell(from->type, to)) {
        if (from->run) {
            from->type = to;
            return from;
        }
        return expression_column(arena, to, from->index);
    }
    bool is_plain =
        type_is_double(to) && (type_is_integer(from->type) || from->type.kind == TYPE_DECIMAL);
    struct expression *e =
        expression_call(arena, to, is_plain ? run_to_double : run_convert, &from, 1);
    if (e) {
        e->line = from->line;
        e->column = from->column;
    }
    return e;
}

/* ---- one row after another ---- */

void run_scalar(struct expression *e, const struct rows *rows)
{
    const struct column *in[ARGUMENTS_MAX];
    const size_t count = e->argument_count;
    for (size_t i = 0; i < count; i++) {
        in[i] = expression_run(e->arguments[i], rows);
    }
    EACH_ROW(rows, r)
    {
        union cell arguments[ARGUMENTS_MAX];
        struct scalar scalar = {e, rows->arena, e->lifetime, false, &e->memory};
        for (size_t i = 0; i < count; i++) {
            arguments[i] = in[i]->cells[r];
            scalar.is_null |= in[i]->nulls[r];
        }
        if (!scalar.is_null) {
            enum fault fault = e->scalar(&scalar, arguments, &e->own.cells[r]);
            if (fault != FAULT_NONE) {
                fault_set(rows, r, e, fault);
            }
        }
        e->own.nulls[r] = scalar.is_null;
    }
}
