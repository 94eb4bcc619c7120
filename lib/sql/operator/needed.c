#include "lib/sql/operator/needed.h"

enum { ARRIVAL_COLUMNS_MAX = 8, NEEDED_VISITS_MAX = 1000, NEEDED_CALLS_MAX = 10000 };
static const int64_t YEAR_9000_MS = 221845392000000;

/* The columns that are the time of arrival. */
struct arrival {
    size_t columns[ARRIVAL_COLUMNS_MAX], count;
};

static struct period period_of_both(struct period a, struct period b)
{
    return (struct period){a.from_ms > b.from_ms ? a.from_ms : b.from_ms,
                           a.until_ms < b.until_ms ? a.until_ms : b.until_ms};
}

static struct period period_of_either(struct period a, struct period b)
{
    if (a.from_ms >= a.until_ms || b.from_ms >= b.until_ms) {
        return a.from_ms >= a.until_ms ? b : a;
    }
    return (struct period){a.from_ms < b.from_ms ? a.from_ms : b.from_ms,
                           a.until_ms > b.until_ms ? a.until_ms : b.until_ms};
}

/* ---- comparisons ---- */

static bool is_arrival(const struct expression *e, const struct arrival *arrival)
{
    bool is = false;
    for (size_t i = 0; !e->run && i < arrival->count; i++) {
        is |= arrival->columns[i] == e->index;
    }
    return is;
}

static bool reads_no_column(const struct expression *e)
{
    bool is_fixed = e->run != NULL;
    for (size_t i = 0; is_fixed && i < e->argument_count; i++) {
        is_fixed = reads_no_column(e->arguments[i]);
    }
    return is_fixed;
}

/* Whether it is a time that depends only on the arrival, and is never earlier for a later one. */
static bool rises_with_arrival(const struct expression *e, const struct arrival *arrival)
{
    if (e->type.kind != TYPE_TIMESTAMP && e->type.kind != TYPE_DATE) {
        return false;
    }
    if (e->run == run_add || e->run == run_subtract) {
        size_t time = e->run == run_add && reads_no_column(e->arguments[0]);
        return rises_with_arrival(e->arguments[time], arrival) &&
               reads_no_column(e->arguments[1 - time]);
    }
    bool rounds =
        e->run == run_scalar && (e->scalar == scalar_floor_step || e->scalar == scalar_ceil_step ||
                                 e->scalar == scalar_floor_month);
    bool converts = expression_converts(e) || e->run == run_coalesce;
    return is_arrival(e, arrival) || (e->argument_count == 1 && (rounds || converts) &&
                                      rises_with_arrival(e->arguments[0], arrival));
}

/* One row, whose columns of arrival share a cell. */
struct arrival_probe {
    struct arena arena;
    struct batch batch;
    union cell time;
    uint8_t is_null;
    struct faults faults;
    bool failed;
};

static int64_t value_at_arrival(struct arrival_probe *probe, struct expression *e, int64_t time_ms)
{
    const struct rows row = {&probe->batch, &(uint16_t){0}, 1, &probe->arena, &probe->faults};
    probe->time.integer = time_ms;
    const struct column *value = expression_run(e, &row);
    probe->failed |= probe->faults.count > 0 || value->nulls[0];
    return probe->failed ? 0 : value->cells[0].integer;
}

static int64_t first_arrival_with(struct arrival_probe *probe, struct expression *e, int64_t least)
{
    int64_t low = 0, high = YEAR_9000_MS;
    while (low < high) {
        int64_t middle = low + (high - low) / 2;
        if (value_at_arrival(probe, e, middle) >= least) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

static struct period period_of_comparison(const struct expression *e, const struct arrival *arrival)
{
    size_t side = reads_no_column(e->arguments[0]), width = 0;
    struct expression *time = e->arguments[side], *limit = e->arguments[1 - side];
    if (e->parameter == COMPARE_UNEQUAL || !rises_with_arrival(time, arrival) ||
        !reads_no_column(limit)) {
        return PERIOD_ALL;
    }
    for (size_t i = 0; i < arrival->count; i++) {
        width = arrival->columns[i] >= width ? arrival->columns[i] + 1 : width;
    }
    struct arrival_probe probe = {.batch = {.count = 1, .width = width}};
    probe.batch.columns = arena_take(&probe.arena, width * sizeof(struct column));
    if (!probe.batch.columns) {
        return PERIOD_ALL;
    }
    for (size_t i = 0; i < arrival->count; i++) {
        probe.batch.columns[arrival->columns[i]] = (struct column){&probe.time, &probe.is_null};
    }
    int64_t value = value_at_arrival(&probe, limit, 0);
    const struct period equal = {first_arrival_with(&probe, time, value),
                                 first_arrival_with(&probe, time, value + 1)};
    arena_release(&probe.arena);
    if (probe.failed || e->parameter == COMPARE_EQUAL) {
        return probe.failed ? PERIOD_ALL : equal;
    }
    bool is_less = e->parameter == COMPARE_LESS || e->parameter == COMPARE_LESS_EQUAL;
    bool is_strict = e->parameter == COMPARE_LESS || e->parameter == COMPARE_MORE;
    return is_less == (side == 0)
               ? (struct period){0, is_strict ? equal.from_ms : equal.until_ms}
               : (struct period){is_strict ? equal.until_ms : equal.from_ms, TIME_NEVER};
}

static struct period period_of_condition(const struct expression *e, const struct arrival *arrival)
{
    if (e->run != run_and && e->run != run_or) {
        return e->run == run_compare ? period_of_comparison(e, arrival) : PERIOD_ALL;
    }
    struct period period = period_of_condition(e->arguments[0], arrival);
    for (size_t i = 1; i < e->argument_count; i++) {
        period = (e->run == run_and ? period_of_both : period_of_either)(
            period, period_of_condition(e->arguments[i], arrival));
    }
    return period;
}

/* ---- operators ---- */

struct period_walk {
    struct arrival arrival; /* of the rows that the readers get */
    struct period period;   /* that those need which were visited */
    size_t readers, *visits;
};

static void add_reader_period(struct op *op, void *context)
{
    struct period_walk *walk = context, next = {.visits = walk->visits};
    size_t count = 0;
    struct expression *const *columns = project_columns(op, &count);
    for (size_t i = 0; columns && i < count && next.arrival.count < ARRIVAL_COLUMNS_MAX; i++) {
        if (is_arrival(columns[i], &walk->arrival)) {
            next.arrival.columns[next.arrival.count++] = i;
        }
    }
    next.arrival = stream_op_is_inner(op) ? walk->arrival : next.arrival;
    if (next.arrival.count > 0 && ++*walk->visits <= NEEDED_VISITS_MAX) {
        operator_each_reader(op, add_reader_period, &next);
    }
    struct period period = next.readers > 0 ? next.period : PERIOD_ALL;
    if (op->where && op->where->size <= NEEDED_CALLS_MAX) {
        period = period_of_both(period, period_of_condition(op->where, &walk->arrival));
    }
    walk->period = period_of_either(walk->period, period);
    walk->readers++;
}

struct period input_period(struct op *input)
{
    size_t visits = 0;
    struct period_walk walk = {.arrival = {{COLUMN_TIME}, 1}, .visits = &visits};
    add_reader_period(input, &walk);
    /* NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): a period has no pointer */
    return walk.period;
}

/* What the planner has given a call as its memory would be shared, so such a call has no copy. */
static struct expression *copy_of_expression(const struct expression *e, struct arena *arena)
{
    if (!e->run || e->memory) {
        return e->memory ? NULL : expression_column(arena, e->type, e->index);
    }
    struct expression *copy =
        expression_call(arena, e->type, e->run, e->arguments, e->argument_count);
    if (!copy) {
        return NULL;
    }
    const struct expression own = *copy;
    *copy = *e;
    copy->arguments = own.arguments;
    copy->lifetime = own.lifetime;
    copy->own = own.own;
    memcpy(own.own.cells, e->own.cells, BATCH_ROWS * sizeof(union cell)); /* of a constant */
    memcpy(own.own.nulls, e->own.nulls, BATCH_ROWS);
    for (size_t i = 0; i < e->argument_count; i++) {
        copy->arguments[i] = copy_of_expression(e->arguments[i], arena);
        if (!copy->arguments[i]) {
            return NULL;
        }
    }
    return copy;
}

struct only_reader {
    struct op *op;
    size_t count;
};

static void note_only_reader(struct op *reader, void *context)
{
    struct only_reader *only = context;
    *only = (struct only_reader){reader, only->count + 1};
}

struct expression *input_condition(struct op *input, struct arena *arena)
{
    if (input->where) {
        return input->where->size <= NEEDED_CALLS_MAX ? copy_of_expression(input->where, arena)
                                                      : NULL;
    }
    struct only_reader only = {0};
    if (stream_op_is_inner(input)) {
        operator_each_reader(input, note_only_reader, &only);
    }
    return only.count == 1 ? input_condition(only.op, arena) : NULL;
}
