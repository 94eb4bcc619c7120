#include <math.h>

#include "apps/analytics/operator/internal.h"

/* Neumaier's sum: what one addition loses is kept beside it. */
static void add_double(struct state *state, double number)
{
    double sum = state->value.number + number;
    bool is_larger = fabs(state->value.number) >= fabs(number);
    state->rest +=
        is_larger ? state->value.number - sum + number : number - sum + state->value.number;
    state->value.number = sum;
}

/* A sum that does not fit stays so until the window ends. */
static void add_integer(struct state *state, int64_t number)
{
    if (__builtin_add_overflow(state->value.integer, number, &state->value.integer)) {
        state->rest = 1;
    }
}

/* Welford's mean and squares. */
static void add_variance(struct state *state, double number)
{
    double delta = number - state->value.number;
    state->value.number += delta / (double)state->count;
    state->rest += delta * (number - state->value.number);
}

/* FIRST_VALUE and LAST_VALUE choose a NULL, too, unless they shall ignore them: then `rest` is 1. */
static void choose_null(const struct aggregate *a, struct state *state)
{
    bool is_end = a->kind == AGGREGATE_FIRST || a->kind == AGGREGATE_LAST;
    if (is_end && !a->ignores_nulls && (state->count++ == 0 || a->kind == AGGREGATE_LAST)) {
        state->rest = 1;
    }
}

static void choose(const struct aggregate *a, struct state *state, union cell cell,
                   struct arena *texts)
{
    if (a->kind == AGGREGATE_LAST) {
        state->rest = 0;
    }
    if (state->count > 1 && a->kind != AGGREGATE_LAST) {
        int order =
            a->kind == AGGREGATE_FIRST ? 0 : cell_compare(a->argument->type, cell, state->value);
        if (a->kind == AGGREGATE_MAX ? order <= 0 : order >= 0) {
            return;
        }
    }
    if (type_has_bytes(a->argument->type)) {
        cell.text = arena_copy(texts, cell.text);
    }
    state->value = cell;
}

void aggregate_add(const struct aggregate *a, struct state *state, union cell cell, bool is_null,
                   struct arena *texts)
{
    if (is_null) {
        choose_null(a, state);
        return;
    }
    state->count++;
    switch (a->kind) {
    case AGGREGATE_SUM:
    case AGGREGATE_AVG:
        if (type_is_double(a->argument->type)) {
            add_double(state, cell.number);
        } else {
            add_integer(state, cell.integer);
        }
        break;
    case AGGREGATE_VAR_POP:
    case AGGREGATE_VAR_SAMP:
    case AGGREGATE_STDDEV_POP:
    case AGGREGATE_STDDEV_SAMP:
        add_variance(state, cell.number);
        break;
    case AGGREGATE_MIN:
    case AGGREGATE_MAX:
    case AGGREGATE_FIRST:
    case AGGREGATE_LAST:
        choose(a, state, cell, texts);
        break;
    case AGGREGATE_COUNT_ALL:
    case AGGREGATE_COUNT:
    case AGGREGATE_NTH:
    case AGGREGATE_LAG:
    case AGGREGATE_EXP_AVG:
        break;
    }
}

void aggregate_remove(const struct aggregate *a, struct state *state, union cell cell, bool is_null)
{
    if (is_null) {
        return;
    }
    if (--state->count == 0) {
        *state = (struct state){0}; /* errors do not gather */
        return;
    }
    if (a->kind == AGGREGATE_SUM || a->kind == AGGREGATE_AVG) {
        if (type_is_double(a->argument->type)) {
            add_double(state, -cell.number);
        } else {
            state->value.integer =
                (int64_t)((uint64_t)state->value.integer - (uint64_t)cell.integer);
        }
    } else if (a->kind >= AGGREGATE_VAR_POP && a->kind <= AGGREGATE_STDDEV_SAMP) {
        double delta = cell.number - state->value.number;
        state->value.number -= delta / (double)state->count;
        state->rest -= delta * (cell.number - state->value.number);
        state->rest = state->rest < 0 ? 0 : state->rest;
    }
}

static bool variance(const struct aggregate *a, const struct state *state, union cell *out)
{
    bool is_sample = a->kind == AGGREGATE_VAR_SAMP || a->kind == AGGREGATE_STDDEV_SAMP;
    if (state->count <= is_sample) {
        return false;
    }
    double value = state->rest / (double)(state->count - is_sample);
    bool is_root = a->kind == AGGREGATE_STDDEV_POP || a->kind == AGGREGATE_STDDEV_SAMP;
    out->number = is_root ? sqrt(value) : value;
    return true;
}

bool aggregate_result(const struct aggregate *a, const struct state *state, union cell *out,
                      enum fault *fault)
{
    if (a->kind == AGGREGATE_COUNT || a->kind == AGGREGATE_COUNT_ALL) {
        out->integer = state->count;
        return true;
    }
    if (a->kind >= AGGREGATE_VAR_POP && a->kind <= AGGREGATE_STDDEV_SAMP) {
        return variance(a, state, out);
    }
    if (state->count == 0) {
        return false;
    }
    *out = state->value;
    if (a->kind != AGGREGATE_SUM && a->kind != AGGREGATE_AVG) {
        return state->rest == 0;
    }
    struct type from = a->argument->type;
    if (type_is_double(from)) {
        out->number = state->value.number + state->rest;
        *fault = isfinite(out->number) ? *fault : FAULT_OVERFLOW;
    } else if (state->rest != 0) {
        *fault = FAULT_OVERFLOW;
    }
    if (a->kind == AGGREGATE_AVG) {
        double sum = type_is_double(from) ? out->number
                                          : (double)out->integer / (double)power_of_ten(from.scale);
        out->number = sum / (double)state->count;
    }
    return true;
}
