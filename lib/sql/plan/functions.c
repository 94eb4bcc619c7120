/* TABLE(F(CURSOR(SELECT …), …)): functions that take rows and give rows. */
#include <stdio.h>

#include "lib/sql/plan/internal.h"

enum { ARGUMENTS = 8 };

struct table_call {
    struct planner *planner;
    const struct node *node;
    struct relation rows; /* of the cursor */
    struct relation *out;
    struct type types[ARGUMENTS]; /* of the constants behind it */
    union cell values[ARGUMENTS];
    size_t count;
    size_t *numbers; /* columns with numbers */
    struct bytes *names;
    size_t number_count;
};

static bool fail(struct table_call *call, const char *hint, const char *text)
{
    plan_error(call->planner, call->node->place, hint, "%s", text);
    return false;
}

/* ---- arguments ---- */

static bool take_arguments(struct table_call *call)
{
    const struct nodes *nodes = &call->node->arguments;
    if (nodes->count == 0 || nodes->list[0]->kind != NODE_QUERY || nodes->count > ARGUMENTS) {
        return fail(call, "TABLE(F(CURSOR(SELECT STREAM … FROM …), …))",
                    "the first argument must be a CURSOR");
    }
    call->planner->needs_event_time = true;
    call->planner->demand = (struct demand){0};
    if (!plan_query(call->planner, nodes->list[0]->query, NULL, &call->rows) ||
        !relation_require_appends(call->planner, &call->rows, call->node->place,
                                  "a table function")) {
        return false;
    }
    struct relation none = {0};
    struct binder binder = {.planner = call->planner, .relation = &none};
    for (size_t i = 1; i < nodes->count; i++) {
        struct expression *e = bind_node(&binder, nodes->list[i]);
        if (!e || !constant_of(e, &call->values[call->count])) {
            return e && fail(call, NULL, "the arguments after the CURSOR must be constants");
        }
        call->types[call->count++] = e->type;
    }
    call->numbers = plan_take(call->planner, call->rows.count * sizeof(size_t));
    call->names = plan_take(call->planner, call->rows.count * sizeof(struct bytes));
    for (size_t i = 0; call->numbers && call->names && i < call->rows.count; i++) {
        const struct visible *column = &call->rows.columns[i];
        if (!column->is_hidden && type_is_number(column->type)) {
            call->names[call->number_count] = column->name;
            call->numbers[call->number_count++] = column->index;
        }
    }
    return call->numbers && call->names;
}

/* A whole number from `low` to `high`; `otherwise` when it is not there. */
static bool number(struct table_call *call, size_t i, const char *what, int64_t low, int64_t high,
                   int64_t otherwise, int64_t *out)
{
    char text[160];
    *out = i < call->count ? call->values[i].integer : otherwise;
    if (i < call->count && (!type_is_integer(call->types[i]) || *out < low || *out > high)) {
        (void)snprintf(text, sizeof(text), "%s must be an integer from %lld to %lld", what,
                       (long long)low, (long long)high);
        return fail(call, NULL, text);
    }
    return true;
}

static bool text(struct table_call *call, size_t i, struct bytes *out)
{
    *out = i < call->count && type_is_text(call->types[i]) ? call->values[i].text : bytes_of("", 0);
    return out->size > 0;
}

/* A column named by a text: as it stands, or in upper case. */
static const struct visible *column_named(struct table_call *call, size_t i)
{
    struct bytes name;
    (void)text(call, i, &name);
    for (int upper = 0; upper < 2; upper++) {
        for (size_t k = 0; k < call->rows.count; k++) {
            const struct visible *column = &call->rows.columns[k];
            bool is_same = column->name.size == name.size;
            for (size_t c = 0; is_same && c < name.size; c++) {
                uint8_t letter = name.data[c];
                letter = upper && letter >= 'a' && letter <= 'z' ? (uint8_t)(letter - 32) : letter;
                is_same = letter == column->name.data[c];
            }
            if (is_same) {
                return column;
            }
        }
    }
    plan_error(call->planner, call->node->place,
               "name a column that the CURSOR selects, in quotes: 'ticker'",
               "there is no column '%.*s'", NAME_ARGUMENTS(name));
    return NULL;
}

/* ---- results ---- */

/* The columns of the cursor, and `count` more behind them. */
static bool add_columns(struct table_call *call, const struct record_column *more, size_t count)
{
    struct relation *rows = &call->rows, *out = call->out;
    out->width = rows->width + count;
    out->types = plan_take(call->planner, out->width * sizeof(struct type));
    out->columns = plan_take(call->planner, (rows->count + count) * sizeof(struct visible));
    if (!out->types || !out->columns) {
        return false;
    }
    memcpy(out->types, rows->types, rows->width * sizeof(struct type));
    for (size_t i = 0; i < rows->count + count; i++) {
        /* hidden ones are the last of the cursor's */
        size_t hidden = 1, visible = rows->count - hidden;
        if (i >= visible && i < visible + count) {
            size_t k = i - visible;
            out->types[rows->width + k] = more[k].type;
            out->columns[i] = (struct visible){
                .name = more[k].name, .type = more[k].type, .index = rows->width + k};
        } else {
            out->columns[i] = rows->columns[i < visible ? i : i - count];
        }
    }
    out->count = rows->count + count;
    return true;
}

static bool finish(struct table_call *call, struct op *op)
{
    call->out->own_time = call->rows.own_time;
    call->out->clock = call->rows.clock;
    call->out->at_window_ends |= call->rows.at_window_ends;
    call->out->feed = op;
    return plan_add(call->planner, op, call->rows.own_time) &&
           relation_connect(call->planner, &call->rows, op, 0);
}

/* ---- the functions ---- */

static uint64_t seed_of(const char *pump)
{
    return cell_hash(type_of(TYPE_VARCHAR), (union cell){.text = bytes_of_string(pump)}, 1);
}

static bool anomalies(struct table_call *call, bool explains)
{
    int64_t trees, sample, decay, shingle, with_direction;
    if (!number(call, 0, "the number of trees", 1, 1000, 100, &trees) ||
        !number(call, 1, "the sample size", 10, 1000, 256, &sample) ||
        !number(call, 2, "the decay", 1, INT64_MAX, 100000, &decay) ||
        !number(call, 3, "the shingle size", 1, 30, 1, &shingle)) {
        return false;
    }
    if (explains && call->count > 4 && call->types[4].kind != TYPE_BOOLEAN &&
        !number(call, 4, "with direction", 0, 1, 1, &with_direction)) {
        return false;
    }
    if (call->number_count == 0 || call->number_count > 30) {
        return fail(call, NULL, "the CURSOR must select 1 to 30 numeric columns");
    }
    const struct record_column more[] = {
        {.name = bytes_of_string("ANOMALY_SCORE"), .type = type_of(TYPE_DOUBLE)},
        {.name = bytes_of_string("ANOMALY_EXPLANATION"), .type = type_of(TYPE_VARCHAR)}};
    struct anomaly_options options = {(size_t)trees,      (size_t)sample,
                                      (size_t)shingle,    decay,
                                      call->numbers,      call->names,
                                      call->number_count, call->rows.types,
                                      explains,           seed_of(call->planner->pump)};
    call->planner->plan->has_unbounded = true;
    return add_columns(call, more, 1 + explains) &&
           finish(call, anomaly_new(&call->planner->plan->arena, call->rows.width, &options));
}

static bool hotspots(struct table_call *call)
{
    int64_t window, minimum;
    union cell radius = {0};
    if (call->count != 3 || !type_is_number(call->types[1])) {
        return fail(call, NULL, "write HOTSPOTS(CURSOR(…), window, radius, minimum)");
    }
    (void)cell_convert(call->types[1], call->values[1], type_of(TYPE_DOUBLE), NULL, &radius);
    if (!number(call, 0, "the window", 100, 1000, 1000, &window) ||
        !number(call, 2, "the minimum number of points", 2, window, 2, &minimum)) {
        return false;
    }
    if (call->number_count == 0 || !(radius.number > 0)) {
        return fail(call, NULL, "numeric columns and a radius above 0 are required");
    }
    const struct record_column more[] = {
        {.name = bytes_of_string("HOTSPOTS_RESULT"), .type = type_of(TYPE_VARCHAR)}};
    struct hotspot_options options = {(size_t)window, (size_t)minimum,    radius.number,
                                      call->numbers,  call->number_count, call->rows.types};
    call->planner->plan->has_unbounded = true;
    return add_columns(call, more, 1) &&
           finish(call, hotspots_new(&call->planner->plan->arena, call->rows.width, &options));
}

/* GROUP_RANK(cursor, 'by', 'name of the rank', 'asc' | 'desc', 'asc' | 'desc' | 'none', idle, most) */
static bool ranks(struct table_call *call)
{
    int64_t most;
    struct bytes name, order, output;
    const struct visible *column = column_named(call, 0);
    if (!column || !number(call, 5, "the maximum number of rows", 0, INT32_MAX, 0, &most)) {
        return false;
    }
    name = text(call, 1, &name) ? name : bytes_of_string("groupRank");
    bool descending = text(call, 2, &order) && (order.data[0] | 0x20) == 'd';
    int direction = !text(call, 3, &output)          ? 0
                    : (output.data[0] | 0x20) == 'd' ? -1
                                                     : (output.data[0] | 0x20) == 'a';
    const struct record_column more[] = {{.name = name, .type = type_of(TYPE_INTEGER)}};
    struct rank_options options = {column->index, descending, direction, (size_t)most,
                                   call->rows.types};
    return add_columns(call, more, 1) &&
           finish(call, rank_new(&call->planner->plan->arena, call->rows.width, &options));
}

/* Both functions of items are GROUP BY in another form: this is it. */
static struct op *count_by(struct table_call *call, const struct visible *column, bool is_distinct,
                           int64_t seconds)
{
    struct planner *planner = call->planner;
    struct arena *arena = &planner->plan->arena;
    struct terms *terms = plan_take(planner, sizeof(*terms));
    struct aggregate *aggregate = plan_take(planner, sizeof(*aggregate));
    struct expression **list = plan_take(planner, 4 * sizeof(struct expression *));
    enum term *kinds = plan_take(planner, 2 * sizeof(enum term));
    struct type time = type_of(TYPE_TIMESTAMP);
    struct relation none = {0};
    struct binder binder = {.planner = planner, .relation = &none};
    if (planner->failed) {
        return NULL;
    }
    for (int i = 0; i < 2; i++) {
        struct expression *now = expression_column(arena, time, COLUMN_TIME);
        list[2 * i] = scalar_new(&binder, call->node, time, scalar_floor_step, &now, 1);
        if (!list[2 * i]) {
            return NULL;
        }
        list[2 * i]->parameter = seconds * MS_SECOND;
    }
    list[1] = expression_column(arena, column->type, column->index);
    kinds[0] = TERM_TIMED;
    kinds[1] = TERM_KEY;
    *terms = (struct terms){is_distinct ? 1 : 2, list, list + 2, kinds, false, false};
    *aggregate = (struct aggregate){.kind = is_distinct ? AGGREGATE_COUNT : AGGREGATE_COUNT_ALL,
                                    .argument = is_distinct ? list[1] : NULL,
                                    .type = type_of(TYPE_BIGINT),
                                    .distinct = is_distinct};
    return group_new(arena, terms, aggregate, 1);
}

/* What `count_by` gives: the window's start, perhaps the value, the count. */
static bool counted(struct table_call *call, const struct visible *column, const char *name,
                    bool is_distinct)
{
    struct relation *out = call->out;
    size_t values = !is_distinct;
    out->at_window_ends = true;
    out->width = COLUMN_FIRST + 2 + values;
    out->types = plan_take(call->planner, (out->width + 1) * sizeof(struct type));
    out->columns = plan_take(call->planner, 4 * sizeof(struct visible));
    if (!out->types || !out->columns) {
        return false;
    }
    out->types[COLUMN_TIME] = out->types[COLUMN_FIRST] = type_of(TYPE_TIMESTAMP);
    out->types[COLUMN_KEY] = type_of(TYPE_VARCHAR);
    out->types[COLUMN_FIRST + 1] = column->type;
    out->types[out->width - 1] = type_of(TYPE_BIGINT);
    if (!is_distinct) {
        out->columns[out->count++] = (struct visible){
            .name = bytes_of_string("ITEM"), .type = column->type, .index = COLUMN_FIRST + 1};
    }
    out->columns[out->count++] = (struct visible){
        .name = bytes_of_string(name), .type = type_of(TYPE_BIGINT), .index = out->width - 1};
    out->columns[out->count++] = (struct visible){.name = bytes_of_string("ROWTIME"),
                                                  .type = type_of(TYPE_TIMESTAMP),
                                                  .is_hidden = true,
                                                  .is_rowtime = true};
    return true;
}

static bool top_items(struct table_call *call)
{
    int64_t most, seconds;
    const struct visible *column = column_named(call, 0);
    if (!column || !number(call, 1, "the number of items", 1, 100000, 10, &most) ||
        !number(call, 2, "the window in seconds", 1, 3600, 60, &seconds) ||
        !counted(call, column, "ITEM_COUNT", false)) {
        return false;
    }
    struct op *groups = count_by(call, column, false, seconds);
    if (!finish(call, groups)) {
        return false;
    }
    struct rank_options options = {call->out->width - 1, true, 1, (size_t)most, call->out->types};
    struct op *top = rank_new(&call->planner->plan->arena, call->out->width, &options);
    groups->next = top;
    call->out->types[call->out->width++] = type_of(TYPE_BIGINT); /* the rank, which nobody sees */
    call->out->feed = top;
    return plan_add(call->planner, top, call->rows.own_time);
}

static bool distinct_items(struct table_call *call)
{
    int64_t seconds;
    const struct visible *column = column_named(call, 0);
    return column && number(call, 1, "the window in seconds", 1, 3600, 60, &seconds) &&
           counted(call, column, "NUMBER_OF_DISTINCT_ITEMS", true) &&
           finish(call, count_by(call, column, true, seconds));
}

bool plan_table_function(struct planner *planner, const struct node *call_node,
                         struct relation *out)
{
    static const char *const names[] = {
        "RANDOM_CUT_FOREST",    "RANDOM_CUT_FOREST_WITH_EXPLANATION", "HOTSPOTS", "GROUP_RANK",
        "TOP_K_ITEMS_TUMBLING", "COUNT_DISTINCT_ITEMS_TUMBLING"};
    struct table_call call = {.planner = planner, .node = call_node, .out = out};
    size_t i = 0;
    while (i < sizeof(names) / sizeof(names[0]) && !is_call(call_node, names[i])) {
        i++;
    }
    if (i == sizeof(names) / sizeof(names[0])) {
        plan_error(
            planner, call_node->place,
            "use one of RANDOM_CUT_FOREST, HOTSPOTS, GROUP_RANK, TOP_K_ITEMS_TUMBLING and COUNT_DISTINCT_ITEMS_TUMBLING",
            "there is no table function %.*s", NAME_ARGUMENTS(call_node->name));
        return false;
    }
    if (!take_arguments(&call)) {
        return false;
    }
    switch (i) {
    case 0:
    case 1:
        return anomalies(&call, i == 1);
    case 2:
        return hotspots(&call);
    case 3:
        return ranks(&call);
    case 4:
        return top_items(&call);
    default:
        return distinct_items(&call);
    }
}
