#include "lib/sql/operator/expression.h"

#include <stdio.h>

#include "base/minmax.h"
#include "base/text.h"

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

void expression_fail(struct expression *e, const struct rows *rows, size_t row, enum fault fault)
{
    if (e->null_faults >> fault & 1) {
        e->own.nulls[row] = true;
    } else {
        fault_set(rows, row, e, fault);
    }
}

const char *fault_name(enum fault fault)
{
    static const char *const names[] = {[FAULT_NONE] = "",
                                        [FAULT_DIVIDE_BY_ZERO] = "DIVIDE_BY_ZERO",
                                        [FAULT_OVERFLOW] = "OVERFLOW",
                                        [FAULT_INVALID_ARGUMENT] = "INVALID_ARGUMENT",
                                        [FAULT_LATE_ROW] = "LATE_ROW",
                                        [FAULT_FUTURE] = "INVALID_ARGUMENT",
                                        [FAULT_NO_KEY] = "INVALID_ARGUMENT",
                                        [FAULT_STEPS] = "INVALID_ARGUMENT",
                                        [FAULT_UNNEST] = "INVALID_ARGUMENT",
                                        [FAULT_TEXT] = "OVERFLOW",
                                        [FAULT_LIST] = "OVERFLOW",
                                        [FAULT_BACKTRACKING] = "INVALID_ARGUMENT",
                                        [FAULT_MEMORY] = "OUT_OF_MEMORY"};
    return names[fault];
}

/* ---- the budget ---- */

static bool handles_text(const struct expression *e)
{
    bool has_text = type_has_bytes(e->type);
    for (size_t i = 0; i < e->argument_count; i++) {
        has_text |= type_has_bytes(e->arguments[i]->type);
    }
    return has_text;
}

/* Calls a function that handles text, if the budget allows it. */
static enum fault call_metered(scalar_fn *run, struct scalar *s, const union cell *arguments,
                               size_t count, union cell *out)
{
    struct budget *budget = s->budget;
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        bytes += type_has_bytes(s->e->arguments[i]->type) ? arguments[i].text.size : 0;
    }
    if (!budget_spend(budget, 1 + bytes / STEP_BYTES)) {
        return budget->excess;
    }
    if (!s->arena->chunks) { /* a new arena must count as one that is reused */
        (void)arena_take_bytes(s->arena, 0);
    }
    enum fault fault = run(s, arguments, out);
    if (s->arena->taken > (budget->trial_text > 0 ? budget->trial_text : ROW_TEXT_MAX)) {
        budget->excess = FAULT_TEXT;
    }
    fault = budget->excess != FAULT_NONE ? budget->excess : fault;
    bool has_text = fault == FAULT_NONE && !s->is_null && type_has_bytes(s->e->type);
    return has_text && out->text.size > VALUE_TEXT_MAX ? FAULT_TEXT : fault;
}

/* Inline, so that conversions need no indirect call. */
static inline void run_each(struct expression *e, const struct rows *rows, scalar_fn *run,
                            size_t count)
{
    const struct column *in[ARGUMENTS_MAX];
    struct faults *faults = rows->faults;
    bool is_metered = handles_text(e);
    faults->budget.has_rules_1 |= e->rules == SQL_RULES_1;
    for (size_t i = 0; i < count; i++) {
        in[i] = expression_run(e->arguments[i], rows);
    }
    EACH_ROW(rows, r)
    {
        union cell arguments[ARGUMENTS_MAX], *out = &e->own.cells[r];
        struct scalar scalar = {e, rows->arena, e->lifetime, false, &e->memory, &faults->budget};
        for (size_t i = 0; i < count; i++) {
            arguments[i] = in[i]->cells[r];
            scalar.is_null |= in[i]->nulls[r];
        }
        enum fault fault = scalar.is_null ? FAULT_NONE
                           : is_metered   ? call_metered(run, &scalar, arguments, count, out)
                                          : run(&scalar, arguments, out);
        e->own.nulls[r] = scalar.is_null;
        if (fault != FAULT_NONE) {
            *out = (union cell){.exact = {0, 0}}; /* others go on with it */
            expression_fail(e, rows, r, fault);
        }
    }
    if (budget_is_void(&faults->budget)) {
        memset(faults->kinds, (int)faults->budget.excess, rows->batch->count);
    }
}

void run_scalar(struct expression *e, const struct rows *rows)
{
    run_each(e, rows, e->scalar, e->argument_count);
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
        e->size = (uint32_t)min_u64((uint64_t)e->size + copy[i]->size + 1, UINT32_MAX);
        e->depth = (uint32_t)max_u64(e->depth, copy[i]->depth + 1);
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

static enum fault convert(struct scalar *s, const union cell *a, union cell *out)
{
    static const enum fault faults[] = {
        [CONVERT_OK] = FAULT_NONE,
        [CONVERT_INVALID] = FAULT_INVALID_ARGUMENT,
        [CONVERT_OVERFLOW] = FAULT_OVERFLOW,
        [CONVERT_MEMORY] = FAULT_MEMORY,
    };
    return faults[cell_convert(s->e->arguments[0]->type, a[0], s->e->type, s->arena, out)];
}

static void run_convert(struct expression *e, const struct rows *rows)
{
    run_each(e, rows, convert, 1);
}

static void run_to_double(struct expression *e, const struct rows *rows)
{
    const struct column *in = expression_run(e->arguments[0], rows);
    int scale = e->arguments[0]->type.scale;
    EACH_ROW(rows, r)
    {
        e->own.nulls[r] = in->nulls[r];
        e->own.cells[r].number = scale == 0 || in->nulls[r]
                                     ? (double)in->cells[r].integer
                                     : decimal_to_double(in->cells[r].integer, scale);
    }
}

/* The cells stay what they are: a smaller whole number in a larger type, or shorter text. */
static bool is_same_cell(struct type from, struct type to)
{
    if (type_is_integer(from) && type_is_integer(to)) {
        return from.kind <= to.kind;
    }
    if (type_is_text(from) && type_is_text(to)) {
        return from.length <= to.length && (type_is_json(from) || !type_is_json(to));
    }
    if (from.kind == TYPE_NUMBER || to.kind == TYPE_NUMBER) {
        return from.kind == to.kind;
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
        if (from->run == run_convert) { /* its type says what it cuts and rejects */
            return expression_call(arena, to, run_coalesce, &from, 1);
        }
        if (from->run) {
            from->type = to;
            return from;
        }
        return expression_column(arena, to, from->index);
    }
    bool is_plain = type_is_double(to) && to.kind != TYPE_NUMBER && type_is_exact(from->type);
    struct expression *e =
        expression_call(arena, to, is_plain ? run_to_double : run_convert, &from, 1);
    if (e) {
        e->line = from->line;
        e->column = from->column;
    }
    return e;
}

bool expression_converts(const struct expression *e)
{
    return e->run == run_convert || e->scalar == scalar_try_cast;
}

/* ---- what failed ---- */

/* Appends the value that an argument had; text in quotes, and only its beginning. */
static void describe_value(const struct expression *e, const struct batch *batch, size_t row,
                           char out[FAULT_TEXT_BYTES])
{
    enum { SHOWN_BYTES = 60 };
    const struct column *column = e->run ? &e->own : &batch->columns[e->index];
    char room[CELL_TEXT_BYTES];
    struct bytes text =
        column->nulls[row] ? bytes_of_string("NULL") : cell_text(e->type, column->cells[row], room);
    struct bytes shown = utf8_cut(text, SHOWN_BYTES);
    const char *quote = type_has_bytes(e->type) && !column->nulls[row] ? "'" : "";
    size_t at = strlen(out);
    (void)snprintf(out + at, FAULT_TEXT_BYTES - at, "%s%.*s%s%s", quote, (int)shown.size,
                   shown.size > 0 ? (const char *)shown.data : "",
                   shown.size < text.size ? "…" : "", quote);
}

static void describe_text(const char *text, char out[FAULT_TEXT_BYTES])
{
    size_t at = strlen(out);
    (void)snprintf(out + at, FAULT_TEXT_BYTES - at, "%s", text);
}

void fault_describe(const struct expression *e, const struct batch *batch, size_t row,
                    char out[FAULT_TEXT_BYTES])
{
    out[0] = '\0';
    if (e->run == run_convert) {
        char type[TYPE_TEXT_BYTES];
        type_print(e->type, type);
        describe_text(e->subject ? e->subject : "this", out);
        describe_text(" is ", out);
        describe_value(e->arguments[0], batch, row, out);
        describe_text(", which cannot be converted to ", out);
        describe_text(type, out);
    } else if (e->run == run_require) {
        describe_text("column \"", out);
        describe_text(e->subject ? e->subject : "", out);
        describe_text("\" is NOT NULL, but gets NULL", out);
    } else if (e->run == run_scalar && e->subject) {
        describe_text(e->subject, out);
        for (size_t i = 0; i < e->argument_count; i++) {
            describe_text(i == 0 ? "(" : ", ", out);
            describe_value(e->arguments[i], batch, row, out);
        }
        describe_text(")", out);
    }
}
