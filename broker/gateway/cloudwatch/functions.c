/* The operators and functions of metric math. */
#include <math.h>

#include "broker/gateway/cloudwatch/expression.h"

/* Values that one run may compute or read. It bounds memory, and the time of the broker's loop. */
enum { VALUES_MAX = 1000 * 1000, SERIES_COST = 16 };

static const struct operand nothing = {0};
static const double no_value = (double)NAN;

/* ---- operands ---- */

bool evaluation_spend(struct evaluation *e, size_t values)
{
    e->values += values;
    if (e->values > VALUES_MAX) {
        reading_fail(e->reading, "The expressions need more than %d values.", VALUES_MAX);
    }
    return !reading_has_failed(e->reading);
}

void operand_append(struct evaluation *e, struct operand *array, const struct time_series *series)
{
    if (!evaluation_spend(e, SERIES_COST)) {
        return;
    }
    if (array->count == array->capacity) {
        uint32_t capacity = 2 * array->count + 1;
        struct time_series *grown = arena_take(e->reading->arena, capacity * sizeof(*grown));
        if (grown == NULL) {
            return;
        }
        for (uint32_t i = 0; i < array->count; i++) {
            grown[i] = array->series[i];
        }
        array->series = grown;
        array->capacity = capacity;
    }
    array->series[array->count++] = *series;
}

/* Appends a series like `model`, and returns its values to be filled in. NULL: failed. */
static double *add_like(struct evaluation *e, struct operand *to, struct time_series model)
{
    if (evaluation_spend(e, model.grid.count)) {
        model.values = arena_take(e->reading->arena, (model.grid.count + 1) * sizeof(double));
        operand_append(e, to, &model);
    }
    if (reading_has_failed(e->reading)) {
        *to = nothing;
        return NULL;
    }
    return model.values;
}

struct operand operand_of_selection(struct evaluation *e, const struct selection *s,
                                    struct grid grid, enum statistic statistic)
{
    struct operand result = {.kind = OPERAND_SERIES};
    const struct time_series model = {
        .grid = grid, .metric = s == NULL ? NULL : &s->metric, .statistic = statistic};
    double *values = add_like(e, &result, model);
    for (uint32_t i = 0; values != NULL && i < grid.count; i++) {
        values[i] = s == NULL ? no_value : samples_statistic(&s->periods[i], statistic);
    }
    return result;
}

static struct operand scalar(double value)
{
    return (struct operand){.kind = OPERAND_SCALAR, .scalar = value};
}

/* Of a scalar or a single series, `index` is ignored. */
static double value_at(const struct operand *operand, uint32_t index, uint32_t period)
{
    return operand->kind == OPERAND_SCALAR
               ? operand->scalar
               : operand->series[operand->kind == OPERAND_ARRAY ? index : 0].values[period];
}

/* Whether all series of `operand` are on this grid. If not, the reading has failed. */
static bool is_on_grid(struct evaluation *e, const struct operand *operand, struct grid grid)
{
    for (uint32_t i = 0; i < operand->count; i++) {
        if (operand->series[i].grid.period_minutes != grid.period_minutes) {
            reading_fail(e->reading,
                         "Combining time series of different periods is not supported.");
            return false;
        }
    }
    return true;
}

static double or_zero(double value)
{
    return isnan(value) ? 0 : value;
}

/* ---- operators ---- */

static double compute(enum math_operator op, double a, double b)
{
    switch (op) {
    case OPERATOR_OR:
        return a != 0 || b != 0;
    case OPERATOR_AND:
        return a != 0 && b != 0;
    case OPERATOR_EQUAL:
        return a == b;
    case OPERATOR_UNEQUAL:
        return a != b;
    case OPERATOR_AT_MOST:
        return a <= b;
    case OPERATOR_AT_LEAST:
        return a >= b;
    case OPERATOR_LESS:
        return a < b;
    case OPERATOR_GREATER:
        return a > b;
    case OPERATOR_ADD:
        return a + b;
    case OPERATOR_SUBTRACT:
        return a - b;
    case OPERATOR_MULTIPLY:
        return a * b;
    case OPERATOR_DIVIDE:
        return b == 0 ? no_value : a / b;
    case OPERATOR_POWER:
        break;
    }
    return pow(a, b);
}

/* Between two series, a data point that only one of them is missing counts as 0. */
struct operand operator_apply(struct evaluation *e, enum math_operator op, struct operand left,
                              struct operand right)
{
    const struct operand *wide = left.kind <= right.kind ? &left : &right;
    const struct operand *other = wide == &left ? &right : &left;
    if (other->kind == OPERAND_TEXT || other->kind == OPERAND_ARRAY) {
        reading_fail(e->reading, "An operator takes numbers, time series and at most one array.");
        return nothing;
    }
    if (wide->kind == OPERAND_SCALAR) {
        return scalar(compute(op, left.scalar, right.scalar));
    }
    struct operand result = {.kind = wide->kind};
    for (uint32_t k = 0; k < wide->count; k++) {
        (void)is_on_grid(e, other, wide->series[k].grid);
        double *values = add_like(e, &result, wide->series[k]);
        for (uint32_t i = 0; values != NULL && i < wide->series[k].grid.count; i++) {
            double a = value_at(&left, k, i), b = value_at(&right, k, i);
            bool is_missing =
                other->kind == OPERAND_SCALAR ? isnan(a) || isnan(b) : isnan(a) && isnan(b);
            values[i] = is_missing ? no_value : compute(op, or_zero(a), or_zero(b));
        }
    }
    return result;
}

/* ---- functions ---- */

struct call {
    struct evaluation *e;
    const struct function *function;
    const struct operand *arguments;
    uint32_t count;
};

struct function {
    const char *name;
    struct operand (*run)(const struct call *call);
    uint32_t required;
    unsigned kinds[EXPRESSION_ARGUMENTS_MAX]; /* that each argument may have, as bits */
    enum statistic statistic;                 /* of aggregate() */
    double (*map)(double value);              /* of map_values() */
};

struct total {
    double count, sum, min, max;
};

static void total_add(struct total *t, double value)
{
    if (!isnan(value)) {
        t->min = t->count > 0 ? fmin(t->min, value) : value;
        t->max = t->count > 0 ? fmax(t->max, value) : value;
        t->sum += value;
        t->count++;
    }
}

static double total_get(const struct total *t, enum statistic statistic)
{
    const double values[STATISTICS] = {t->count, t->sum / fmax(t->count, 1), t->sum, t->min,
                                       t->max};
    return t->count > 0 ? values[statistic] : no_value;
}

static struct total total_of(struct evaluation *e, const struct time_series *series)
{
    struct total total = {0};
    for (uint32_t i = 0; i < series->grid.count && evaluation_spend(e, 1); i++) {
        total_add(&total, series->values[i]);
    }
    return total;
}

/* Of a series, a scalar over all its periods; of an array, a series. */
static struct operand aggregate(const struct call *c)
{
    const struct operand *of = c->arguments;
    if (of->kind == OPERAND_SERIES) {
        const struct total total = total_of(c->e, of->series);
        return scalar(total_get(&total, c->function->statistic));
    }
    struct operand result = {.kind = OPERAND_SERIES};
    struct grid grid =
        of->count > 0 ? of->series->grid : reading_grid(c->e->reading, c->e->period_s);
    if (!is_on_grid(c->e, of, grid) || !evaluation_spend(c->e, (size_t)of->count * grid.count)) {
        return nothing;
    }
    double *values = add_like(c->e, &result, (struct time_series){.grid = grid});
    for (uint32_t i = 0; values != NULL && i < grid.count; i++) {
        struct total total = {0};
        for (uint32_t k = 0; k < of->count; k++) {
            total_add(&total, of->series[k].values[i]);
        }
        values[i] = total_get(&total, c->function->statistic);
    }
    return result;
}

/* Computes each series of the first argument anew. `previous` is the period of the last data point
 * before period `i`, or `i` if there is none. */
static struct operand transform(const struct call *c,
                                double (*at)(const struct call *c, const struct time_series *from,
                                             uint32_t i, uint32_t previous))
{
    struct operand result = {.kind = c->arguments->kind};
    for (uint32_t k = 0; k < c->arguments->count; k++) {
        const struct time_series *from = &c->arguments->series[k];
        for (uint32_t other = 1; other < c->count; other++) {
            (void)is_on_grid(c->e, &c->arguments[other], from->grid);
        }
        double *values = add_like(c->e, &result, *from);
        for (uint32_t i = 0, previous = UINT32_MAX; values != NULL && i < from->grid.count; i++) {
            values[i] = at(c, from, i, previous < i ? previous : i);
            previous = isnan(from->values[i]) ? previous : i;
        }
    }
    return result;
}

static double mapped_at(const struct call *c, const struct time_series *from, uint32_t i,
                        uint32_t previous)
{
    (void)previous;
    return c->function->map(from->values[i]);
}

static struct operand map_values(const struct call *c)
{
    return c->arguments->kind == OPERAND_SCALAR ? scalar(c->function->map(c->arguments->scalar))
                                                : transform(c, mapped_at);
}

static double rate_at(const struct call *c, const struct time_series *from, uint32_t i,
                      uint32_t previous)
{
    (void)c;
    return compute(OPERATOR_DIVIDE, from->values[i] - from->values[previous],
                   60.0 * (i - previous) * from->grid.period_minutes);
}

static struct operand rate(const struct call *c)
{
    return transform(c, rate_at);
}

static double filled_at(const struct call *c, const struct time_series *from, uint32_t i,
                        uint32_t previous)
{
    if (!isnan(from->values[i])) {
        return from->values[i];
    }
    return c->arguments[1].kind == OPERAND_TEXT ? from->values[previous]
                                                : value_at(&c->arguments[1], 0, i);
}

static struct operand fill(const struct call *c)
{
    const struct operand *with = &c->arguments[1];
    if (with->kind == OPERAND_TEXT && !bytes_equal(with->text, bytes_of_string("REPEAT"))) {
        reading_fail(c->e->reading, "FILL with %.*s is not supported.", PRINT_BYTES(with->text));
    }
    return transform(c, filled_at);
}

static double chosen_at(const struct call *c, const struct time_series *from, uint32_t i,
                        uint32_t previous)
{
    uint32_t branch = from->values[i] != 0 ? 1 : 2;
    (void)previous;
    if (isnan(from->values[i]) || branch >= c->count) {
        return no_value;
    }
    double value = value_at(&c->arguments[branch], 0, i);
    return branch == 1 ? or_zero(value) : value;
}

static struct operand choose(const struct call *c)
{
    return transform(c, chosen_at);
}

static struct operand period(const struct call *c)
{
    return scalar(60.0 * c->arguments->series->grid.period_minutes);
}

static struct operand constant(const struct call *c)
{
    struct operand result = {.kind = OPERAND_SERIES};
    struct grid grid = reading_grid(c->e->reading, c->e->period_s);
    double *values = add_like(c->e, &result, (struct time_series){.grid = grid});
    for (uint32_t i = 0; values != NULL && i < grid.count; i++) {
        values[i] = c->arguments->scalar;
    }
    return result;
}

/* The metrics of the request, or those whose id contains the argument. */
static struct operand all_metrics(const struct call *c)
{
    struct operand result = {0};
    struct bytes part = c->count > 0 ? c->arguments->text : bytes_of_string("");
    for (uint32_t i = 0; i < c->e->query_count && evaluation_spend(c->e, 1); i++) {
        struct query *query = &c->e->queries[i];
        if (value_has(query->input, "MetricStat") &&
            memmem(query->id.data, query->id.size, part.data, part.size) != NULL &&
            expression_evaluate(c->e, query).count > 0) {
            operand_append(c->e, &result, query->result.series);
        }
    }
    return result;
}

static struct operand remove_empty(const struct call *c)
{
    struct operand result = {0};
    for (uint32_t k = 0; k < c->arguments->count; k++) {
        const struct time_series *series = &c->arguments->series[k];
        if (!c->e->reading->has_data || total_of(c->e, series).count > 0) {
            operand_append(c->e, &result, series);
        }
    }
    return result;
}

static struct operand search(const struct call *c)
{
    struct reading *reading = c->e->reading;
    double period_s = c->count > 2 ? c->arguments[2].scalar : (double)c->e->period_s;
    struct grid grid = reading_grid(reading, fabs(period_s) < INT32_MAX ? (int64_t)period_s : 0);
    return search_metrics(c->e, c->arguments[0].text,
                          reading_statistic(reading, c->arguments[1].text), grid);
}

enum {
    ARRAY = 1 << OPERAND_ARRAY,
    SERIES = 1 << OPERAND_SERIES,
    SCALAR = 1 << OPERAND_SCALAR,
    TEXT = 1 << OPERAND_TEXT,
};

static const struct function functions[] = {
    {"ABS", map_values, 1, .kinds = {ARRAY | SERIES | SCALAR}, .map = fabs},
    {"AVG", aggregate, 1, .kinds = {ARRAY | SERIES}, .statistic = STAT_AVERAGE},
    {"CEIL", map_values, 1, .kinds = {ARRAY | SERIES | SCALAR}, .map = ceil},
    {"FILL", fill, 2, .kinds = {ARRAY | SERIES, SERIES | SCALAR | TEXT}},
    {"FLOOR", map_values, 1, .kinds = {ARRAY | SERIES | SCALAR}, .map = floor},
    {"IF", choose, 2, .kinds = {SERIES, SERIES | SCALAR, SERIES | SCALAR}},
    {"MAX", aggregate, 1, .kinds = {ARRAY | SERIES}, .statistic = STAT_MAXIMUM},
    {"METRICS", all_metrics, 0, .kinds = {TEXT}},
    {"MIN", aggregate, 1, .kinds = {ARRAY | SERIES}, .statistic = STAT_MINIMUM},
    {"PERIOD", period, 1, .kinds = {SERIES}},
    {"RATE", rate, 1, .kinds = {ARRAY | SERIES}},
    {"REMOVE_EMPTY", remove_empty, 1, .kinds = {ARRAY}},
    {"SEARCH", search, 2, .kinds = {TEXT, TEXT, SCALAR}},
    {"SUM", aggregate, 1, .kinds = {ARRAY | SERIES}, .statistic = STAT_SUM},
    {"TIME_SERIES", constant, 1, .kinds = {SCALAR}},
};

struct operand function_call(struct evaluation *e, struct bytes name,
                             const struct operand *arguments, uint32_t count)
{
    for (size_t i = 0; i < sizeof(functions) / sizeof(*functions); i++) {
        const struct function *f = &functions[i];
        if (!bytes_equal(name, bytes_of_string(f->name))) {
            continue;
        }
        bool fits = count >= f->required && count <= EXPRESSION_ARGUMENTS_MAX;
        for (uint32_t k = 0; fits && k < count; k++) {
            fits = (f->kinds[k] & 1U << arguments[k].kind) != 0;
        }
        if (fits) {
            return f->run(&(struct call){e, f, arguments, count});
        }
        reading_fail(e->reading, "The function %s has the wrong number or types of arguments.",
                     f->name);
    }
    reading_fail(e->reading, "The function %.*s is not supported.", PRINT_BYTES(name));
    return nothing;
}
