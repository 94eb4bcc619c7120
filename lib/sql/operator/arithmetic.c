/* + - * / and the sign. */
#include <math.h>

#include "lib/sql/operator/expression.h"

struct sides {
    const struct column *left, *right;
    bool is_double;
};

static struct sides run_sides(struct expression *e, const struct rows *rows)
{
    struct sides s = {.is_double = type_is_double(e->type)};
    s.left = expression_run(e->arguments[0], rows);
    s.right = expression_run(e->arguments[1], rows);
    EACH_ROW(rows, r)
    {
        e->own.nulls[r] = s.left->nulls[r] | s.right->nulls[r];
    }
    return s;
}

static void check(struct expression *e, const struct rows *rows, size_t r, bool overflows)
{
    if (overflows && !e->own.nulls[r]) {
        expression_fail(e, rows, r, FAULT_OVERFLOW);
    }
}

static void check_double(struct expression *e, const struct rows *rows, size_t r)
{
    check(e, rows, r, !isfinite(e->own.cells[r].number));
}

/* A time of day goes round; other times end with the year 9999. */
static void check_times(struct expression *e, const struct rows *rows)
{
    EACH_ROW(rows, r)
    {
        int64_t *ms = &e->own.cells[r].integer;
        if (e->type.kind == TYPE_TIME) {
            *ms = (*ms % MS_DAY + MS_DAY) % MS_DAY;
        }
        check(e, rows, r, !time_is_valid(*ms));
    }
}

void run_add(struct expression *e, const struct rows *rows)
{
    struct sides s = run_sides(e, rows);
    EACH_ROW(rows, r)
    {
        union cell a = s.left->cells[r], b = s.right->cells[r], *out = &e->own.cells[r];
        if (s.is_double) {
            out->number = a.number + b.number;
            check_double(e, rows, r);
        } else {
            check(e, rows, r, __builtin_add_overflow(a.integer, b.integer, &out->integer));
        }
    }
    if (type_is_time(e->type)) {
        check_times(e, rows);
    }
}

void run_subtract(struct expression *e, const struct rows *rows)
{
    struct sides s = run_sides(e, rows);
    EACH_ROW(rows, r)
    {
        union cell a = s.left->cells[r], b = s.right->cells[r], *out = &e->own.cells[r];
        if (s.is_double) {
            out->number = a.number - b.number;
            check_double(e, rows, r);
        } else {
            check(e, rows, r, __builtin_sub_overflow(a.integer, b.integer, &out->integer));
        }
    }
    if (type_is_time(e->type)) {
        check_times(e, rows);
    }
}

void run_multiply(struct expression *e, const struct rows *rows)
{
    struct sides s = run_sides(e, rows);
    EACH_ROW(rows, r)
    {
        union cell a = s.left->cells[r], b = s.right->cells[r], *out = &e->own.cells[r];
        if (s.is_double) {
            out->number = a.number * b.number;
            check_double(e, rows, r);
        } else {
            check(e, rows, r, __builtin_mul_overflow(a.integer, b.integer, &out->integer));
        }
    }
}

static enum fault quotient(int64_t a, int64_t b, int64_t *out)
{
    if (b == 0) {
        return FAULT_DIVIDE_BY_ZERO;
    }
    if (a == INT64_MIN && b == -1) {
        return FAULT_OVERFLOW;
    }
    *out = a / b;
    return FAULT_NONE;
}

void run_divide(struct expression *e, const struct rows *rows)
{
    struct sides s = run_sides(e, rows);
    EACH_ROW(rows, r)
    {
        union cell a = s.left->cells[r], b = s.right->cells[r], *out = &e->own.cells[r];
        if (e->own.nulls[r]) {
            continue;
        }
        enum fault fault = FAULT_NONE;
        if (!s.is_double) {
            fault = quotient(a.integer, b.integer, &out->integer);
        } else if (b.number == 0) {
            fault = FAULT_DIVIDE_BY_ZERO;
        } else {
            out->number = a.number / b.number;
            fault = isfinite(out->number) ? FAULT_NONE : FAULT_OVERFLOW;
        }
        if (fault != FAULT_NONE) {
            expression_fail(e, rows, r, fault);
        }
    }
}

void run_negate(struct expression *e, const struct rows *rows)
{
    const struct column *in = expression_run(e->arguments[0], rows);
    bool is_double = type_is_double(e->type);
    EACH_ROW(rows, r)
    {
        union cell *out = &e->own.cells[r];
        e->own.nulls[r] = in->nulls[r];
        if (is_double) {
            out->number = -in->cells[r].number;
        } else {
            check(e, rows, r,
                  __builtin_sub_overflow((int64_t)0, in->cells[r].integer, &out->integer));
        }
    }
}
