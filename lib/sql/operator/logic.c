/* AND, OR, CASE and comparisons. What decides nothing is not computed: a division behind a test for
 * zero never fails. */
#include "lib/sql/operator/expression.h"

/* The rows of `rows` at which `selection` says so. */
static struct rows some(const struct rows *rows, const uint16_t *selection, size_t count)
{
    struct rows part = *rows;
    part.selection = selection;
    part.count = count;
    return part;
}

/* `decides`: the value of one side that makes the whole have it. */
static void run_connection(struct expression *e, const struct rows *rows, int64_t decides)
{
    const struct column *left = expression_run(e->arguments[0], rows);
    uint16_t open[BATCH_ROWS];
    size_t count = 0;
    EACH_ROW(rows, r)
    {
        bool is_decided = !left->nulls[r] && (left->cells[r].integer != 0) == decides;
        e->own.nulls[r] = 0;
        e->own.cells[r].integer = decides;
        open[count] = (uint16_t)r;
        count += !is_decided;
    }
    if (count == 0) {
        return;
    }
    struct rows rest = some(rows, open, count);
    const struct column *right = expression_run(e->arguments[1], &rest);
    EACH_ROW(&rest, r)
    {
        bool is_decided = !right->nulls[r] && (right->cells[r].integer != 0) == decides;
        e->own.nulls[r] = !is_decided && (left->nulls[r] || right->nulls[r]);
        e->own.cells[r].integer = is_decided ? decides : !decides;
    }
}

void run_and(struct expression *e, const struct rows *rows)
{
    run_connection(e, rows, 0);
}

void run_or(struct expression *e, const struct rows *rows)
{
    run_connection(e, rows, 1);
}

void run_not(struct expression *e, const struct rows *rows)
{
    const struct column *in = expression_run(e->arguments[0], rows);
    EACH_ROW(rows, r)
    {
        e->own.nulls[r] = in->nulls[r];
        e->own.cells[r].integer = !in->cells[r].integer;
    }
}

void run_is_null(struct expression *e, const struct rows *rows)
{
    const struct column *in = expression_run(e->arguments[0], rows);
    EACH_ROW(rows, r)
    {
        e->own.nulls[r] = 0;
        e->own.cells[r].integer = in->nulls[r];
    }
}

void run_is(struct expression *e, const struct rows *rows)
{
    const struct column *in = expression_run(e->arguments[0], rows);
    EACH_ROW(rows, r)
    {
        e->own.nulls[r] = 0;
        e->own.cells[r].integer = !in->nulls[r] && in->cells[r].integer == e->parameter;
    }
}

static bool holds(enum compare compare, int order)
{
    switch (compare) {
    case COMPARE_EQUAL:
        return order == 0;
    case COMPARE_UNEQUAL:
        return order != 0;
    case COMPARE_LESS:
        return order < 0;
    case COMPARE_LESS_EQUAL:
        return order <= 0;
    case COMPARE_MORE:
        return order > 0;
    case COMPARE_MORE_EQUAL:
        return order >= 0;
    }
    return false;
}

/* Of the two arguments, which may be exact numbers of different scales. */
static int order_of(const struct expression *e, union cell left, union cell right)
{
    struct type a = e->arguments[0]->type, b = e->arguments[1]->type;
    if (a.scale == b.scale) {
        return cell_compare(a, left, right);
    }
    int128 x = (int128)left.integer * power_of_ten(b.scale);
    int128 y = (int128)right.integer * power_of_ten(a.scale);
    return (x > y) - (x < y);
}

void run_compare(struct expression *e, const struct rows *rows)
{
    struct type type = e->arguments[0]->type;
    enum compare compare = (enum compare)e->parameter;
    const struct column *left = expression_run(e->arguments[0], rows);
    const struct column *right = expression_run(e->arguments[1], rows);
    if (!type_has_bytes(type) && !type_is_double(type) &&
        type.scale == e->arguments[1]->type.scale) {
        EACH_ROW(rows, r)
        {
            int64_t a = left->cells[r].integer, b = right->cells[r].integer;
            e->own.nulls[r] = left->nulls[r] | right->nulls[r];
            e->own.cells[r].integer = holds(compare, (a > b) - (a < b));
        }
        return;
    }
    EACH_ROW(rows, r)
    {
        e->own.nulls[r] = left->nulls[r] | right->nulls[r];
        if (!e->own.nulls[r]) {
            int order = order_of(e, left->cells[r], right->cells[r]);
            e->own.cells[r].integer = holds(compare, order);
        }
    }
}

void run_distinct(struct expression *e, const struct rows *rows)
{
    const struct column *left = expression_run(e->arguments[0], rows);
    const struct column *right = expression_run(e->arguments[1], rows);
    EACH_ROW(rows, r)
    {
        bool differ = left->nulls[r] != right->nulls[r];
        if (!left->nulls[r] && !right->nulls[r]) {
            differ = order_of(e, left->cells[r], right->cells[r]) != 0;
        }
        e->own.nulls[r] = 0;
        e->own.cells[r].integer = differ;
    }
}

/* ---- choices ---- */

static void put(struct expression *e, const struct rows *rows, const struct column *from)
{
    EACH_ROW(rows, r)
    {
        e->own.cells[r] = from->cells[r];
        e->own.nulls[r] = from->nulls[r];
    }
}

void run_case(struct expression *e, const struct rows *rows)
{
    uint16_t open[BATCH_ROWS], chosen[BATCH_ROWS];
    memcpy(open, rows->selection, rows->count * sizeof(open[0]));
    struct rows rest = some(rows, open, rows->count);
    size_t i = 0;
    for (; i + 1 < e->argument_count && rest.count > 0; i += 2) {
        const struct column *when = expression_run(e->arguments[i], &rest);
        size_t left = 0, taken = 0;
        for (size_t k = 0; k < rest.count; k++) {
            uint16_t r = open[k];
            bool is_true = !when->nulls[r] && when->cells[r].integer;
            chosen[taken] = r;
            taken += is_true;
            open[left] = r;
            left += !is_true;
        }
        rest.count = left;
        if (taken > 0) {
            struct rows now = some(rows, chosen, taken);
            put(e, &now, expression_run(e->arguments[i + 1], &now));
        }
    }
    if (rest.count > 0 && i < e->argument_count) {
        put(e, &rest, expression_run(e->arguments[i], &rest));
        return;
    }
    EACH_ROW(&rest, r)
    {
        e->own.nulls[r] = 1;
    }
}

void run_coalesce(struct expression *e, const struct rows *rows)
{
    uint16_t open[BATCH_ROWS];
    memcpy(open, rows->selection, rows->count * sizeof(open[0]));
    struct rows rest = some(rows, open, rows->count);
    for (size_t i = 0; i < e->argument_count && rest.count > 0; i++) {
        put(e, &rest, expression_run(e->arguments[i], &rest));
        size_t left = 0;
        for (size_t k = 0; k < rest.count; k++) {
            uint16_t r = open[k];
            open[left] = r;
            left += e->own.nulls[r];
        }
        rest.count = left;
    }
}

void run_extreme(struct expression *e, const struct rows *rows)
{
    const struct column *a = expression_run(e->arguments[0], rows);
    const struct column *b = expression_run(e->arguments[1], rows);
    EACH_ROW(rows, r)
    {
        bool is_b =
            a->nulls[r] ||
            (!b->nulls[r] && cell_compare(e->type, b->cells[r], a->cells[r]) * e->parameter > 0);
        e->own.cells[r] = (is_b ? b : a)->cells[r];
        e->own.nulls[r] = a->nulls[r] && b->nulls[r];
    }
}

void run_null_if(struct expression *e, const struct rows *rows)
{
    const struct expression *value = e->memory;
    const struct column *equal = expression_run(e->arguments[0], rows);
    put(e, rows, &value->own);
    EACH_ROW(rows, r)
    {
        e->own.nulls[r] |= !equal->nulls[r] && equal->cells[r].integer;
    }
}

void run_require(struct expression *e, const struct rows *rows)
{
    const struct column *in = expression_run(e->arguments[0], rows);
    put(e, rows, in);
    EACH_ROW(rows, r)
    {
        if (in->nulls[r]) {
            fault_set(rows, r, e, FAULT_INVALID_ARGUMENT);
        }
    }
}
