/* Aggregates: behind GROUP BY, and over sliding windows. */
#include "lib/sql/plan/call.h"
#include "lib/sql/plan/nested.h"

bool aggregate_kind_of(struct bytes name, enum aggregate_kind *out)
{
    static const struct {
        const char *name;
        enum aggregate_kind kind;
    } names[] = {{"COUNT", AGGREGATE_COUNT},
                 {"SUM", AGGREGATE_SUM},
                 {"AVG", AGGREGATE_AVG},
                 {"MIN", AGGREGATE_MIN},
                 {"MAX", AGGREGATE_MAX},
                 {"EVERY", AGGREGATE_MIN}, /* false is less than true */
                 {"ANY", AGGREGATE_MAX},
                 {"VAR_POP", AGGREGATE_VAR_POP},
                 {"VAR_SAMP", AGGREGATE_VAR_SAMP},
                 {"STDDEV_POP", AGGREGATE_STDDEV_POP},
                 {"STDDEV_SAMP", AGGREGATE_STDDEV_SAMP},
                 {"STDDEV", AGGREGATE_STDDEV_SAMP},
                 {"FIRST_VALUE", AGGREGATE_FIRST},
                 {"LAST_VALUE", AGGREGATE_LAST},
                 {"PERCENTILE CONT", AGGREGATE_PERCENTILE_CONT},
                 {"PERCENTILE DISC", AGGREGATE_PERCENTILE_DISC},
                 {"LIST AGG", AGGREGATE_LISTAGG},
                 {"NTH_VALUE", AGGREGATE_NTH},
                 {"LAG", AGGREGATE_LAG},
                 {"EXP_AVG", AGGREGATE_EXP_AVG}};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (bytes_equal(name, bytes_of_string(names[i].name))) {
            *out = names[i].kind;
            return true;
        }
    }
    return false;
}

static bool is_percentile(enum aggregate_kind kind)
{
    return kind == AGGREGATE_PERCENTILE_CONT || kind == AGGREGATE_PERCENTILE_DISC;
}

static bool takes_numbers(enum aggregate_kind kind)
{
    return kind == AGGREGATE_SUM || kind == AGGREGATE_AVG || is_percentile(kind) ||
           kind == AGGREGATE_EXP_AVG ||
           (kind >= AGGREGATE_VAR_POP && kind <= AGGREGATE_STDDEV_SAMP);
}

static struct type result_type(enum aggregate_kind kind, struct type argument)
{
    if (kind == AGGREGATE_COUNT || kind == AGGREGATE_COUNT_ALL) {
        return type_of(TYPE_BIGINT);
    }
    if (!takes_numbers(kind)) {
        return argument;
    }
    if (kind == AGGREGATE_AVG) {
        return (struct type){.kind = TYPE_DOUBLE,
                             .precision = type_is_exact(argument) || type_is_quotient(argument)
                                              ? QUOTIENT_DIGITS
                                              : 0,
                             .length = FRACTION_CUT_BY_COLUMN};
    }
    if (kind != AGGREGATE_SUM || type_is_double(argument)) {
        return type_of(TYPE_DOUBLE);
    }
    if (argument.kind == TYPE_DECIMAL) {
        argument.precision = DECIMAL_DIGITS_MAX;
        return argument;
    }
    return type_of(TYPE_BIGINT);
}

/* NUMBERs are summed as DOUBLEs, and the sum is a NUMBER again. */
struct expression *aggregate_column(struct binder *binder, const struct aggregate *aggregate,
                                    size_t index)
{
    struct arena *arena = &binder->planner->plan->arena;
    struct expression *column = expression_column(arena, aggregate->type, index);
    bool is_number =
        aggregate->kind == AGGREGATE_SUM && aggregate->argument->type.kind == TYPE_NUMBER;
    return is_number ? expression_convert(arena, column, type_of(TYPE_NUMBER)) : column;
}

/* The second argument of NTH_VALUE, LAG and EXP_AVG. */
static bool take_parameter(struct binder *binder, const struct node *node, struct aggregate *out)
{
    union cell value;
    bool is_average = out->kind == AGGREGATE_EXP_AVG;
    out->parameter = 1;
    if (node->arguments.count > 1) {
        struct expression *e = bind_node(binder, node->arguments.list[1]);
        bool is_good = e && constant_of(e, &value) &&
                       value.integer >= (out->kind != AGGREGATE_LAG) &&
                       (is_average ? e->type.kind == TYPE_INTERVAL : type_is_integer(e->type));
        if (!is_good) {
            plan_error(binder->planner, node->arguments.list[1]->place, NULL,
                       is_average ? "EXP_AVG needs the half-life as an INTERVAL"
                                  : "this must be a constant number of rows");
            return false;
        }
        out->parameter = value.integer;
    } else if (out->kind != AGGREGATE_LAG) {
        plan_error(binder->planner, node->place, NULL, "the second argument is missing");
        return false;
    }
    if (out->kind == AGGREGATE_LAG && out->ignores_nulls) { /* the operator follows the rules */
        (void)call_is_corrected(&(struct call){.binder = binder, .node = node});
    }
    if (out->kind == AGGREGATE_LAG && node->arguments.count > 2) {
        out->otherwise =
            bind_as(binder, node->arguments.list[2], out->argument->type, "the default");
        return out->otherwise != NULL;
    }
    return true;
}

/* The fraction of a percentile, or the separator of LISTAGG. */
static bool take_constant(struct binder *binder, const struct node *node, struct aggregate *out)
{
    union cell value = node->value;
    bool is_good = node->kind == NODE_LITERAL;
    if (out->kind == AGGREGATE_LISTAGG) {
        is_good &= type_is_text(node->type);
        out->separator = value.text;
    } else {
        is_good =
            is_good && type_is_number(node->type) &&
            cell_convert(node->type, value, type_of(TYPE_DOUBLE), NULL, &value) == CONVERT_OK &&
            value.number <= 1;
        out->fraction = value.number;
    }
    if (!is_good) {
        plan_error(
            binder->planner, node->place, "write PERCENTILE_CONT(x, 0.95), or LISTAGG(x, ', ')",
            "this must be a constant %s", out->kind == AGGREGATE_LISTAGG ? "text" : "from 0 to 1");
    }
    return is_good;
}

bool aggregate_describe(struct binder *binder, const struct node *node, struct aggregate *out)
{
    (void)aggregate_kind_of(node->name, &out->kind);
    if (node->arguments.count == 0) {
        plan_error(binder->planner, node->place, NULL, "%.*s needs an argument",
                   NAME_ARGUMENTS(node->name));
        return false;
    }
    if (binder->planner->is_standard && out->kind <= AGGREGATE_LAST && node->arguments.count > 1) {
        plan_error(binder->planner, node->place,
                   "combine several values with JSON_ARRAY(a, b), GREATEST or LEAST",
                   "%.*s takes one argument", NAME_ARGUMENTS(node->name));
        return false;
    }
    if (node->arguments.list[0]->kind == NODE_STAR) {
        bool is_count = out->kind == AGGREGATE_COUNT && !node->distinct;
        out->kind = AGGREGATE_COUNT_ALL;
        out->type = type_of(TYPE_BIGINT);
        if (!is_count) {
            plan_error(binder->planner, node->place, NULL, "only COUNT takes *");
        }
        return is_count;
    }
    out->argument = is_call(node, "EVERY") || is_call(node, "ANY")
                        ? bind_boolean(binder, node->arguments.list[0], "the argument")
                        : bind_node(binder, node->arguments.list[0]);
    out->distinct = node->distinct && out->kind != AGGREGATE_MIN && out->kind != AGGREGATE_MAX;
    bool is_end = out->kind == AGGREGATE_FIRST || out->kind == AGGREGATE_LAST;
    out->ignores_nulls =
        node->ignores_nulls || (is_end && follows_flink(binder->planner) && !node->respects_nulls);
    out->argument = out->distinct ? nested_key(binder->planner, out->argument) : out->argument;
    bool sorts = out->kind == AGGREGATE_MIN || out->kind == AGGREGATE_MAX;
    if (!out->argument ||
        (sorts && !nested_check_sortable(binder->planner, node->place, out->argument->type))) {
        return false;
    }
    struct type type = out->argument->type;
    if (takes_numbers(out->kind) && !type_is_number(type)) {
        char text[TYPE_TEXT_BYTES];
        type_print(type, text);
        plan_error(binder->planner, node->arguments.list[0]->place,
                   type_is_time(type) ? "UNIX_TIMESTAMP(t) gives milliseconds"
                                      : "convert it: CAST(… AS DOUBLE)",
                   "%.*s needs numbers, not %s", NAME_ARGUMENTS(node->name), text);
        return false;
    }
    aggregate_note_differences(binder->planner, node, out);
    bool wants_double =
        takes_numbers(out->kind) && out->kind != AGGREGATE_SUM && out->kind != AGGREGATE_AVG;
    if (wants_double) {
        out->argument =
            expression_convert(&binder->planner->plan->arena, out->argument, type_of(TYPE_DOUBLE));
    }
    out->type = out->argument ? result_type(out->kind, out->argument->type) : type;
    if (out->kind == AGGREGATE_SUM && type_is_quotient(type) &&
        call_is_corrected(&(struct call){.binder = binder, .node = node})) {
        out->type.precision = QUOTIENT_DIGITS;
    }
    if (is_percentile(out->kind) || out->kind == AGGREGATE_LISTAGG) {
        return out->argument && take_constant(binder, node->arguments.list[1], out);
    }
    return out->argument && (out->kind < AGGREGATE_NTH || take_parameter(binder, node, out));
}

/* The same call twice is computed once. SIZE_MAX: it is new. */
static size_t same_call(const struct binder *rows, struct node *const *calls, size_t count,
                        const struct node *node)
{
    for (size_t i = 0; i < count; i++) {
        if (node_same(rows, calls[i], node)) {
            return i;
        }
    }
    return SIZE_MAX;
}

struct expression *bind_aggregate(struct binder *binder, const struct node *node)
{
    struct grouping *grouping = binder->grouping;
    if (!grouping && binder->planner->is_standard) {
        plan_error(binder->planner, node->place,
                   is_call(node, "ANY") ? "for x = ANY(array), write ARRAY_CONTAINS(array, x)"
                                        : "use HAVING, or aggregate in an inner SELECT",
                   "an aggregate is not allowed here");
        return NULL;
    }
    if (!grouping) {
        plan_error(
            binder->planner, node->place,
            "GROUP BY STEP(s.ROWTIME BY INTERVAL '1' MINUTE), or OVER (RANGE INTERVAL '1' MINUTE PRECEDING)",
            "%.*s needs a window", NAME_ARGUMENTS(node->name));
        return NULL;
    }
    struct binder rows = *binder;
    rows.grouping = NULL;
    rows.sliding = NULL;
    rows.overs = NULL;
    rows.aliases = NULL;
    size_t i = same_call(&rows, grouping->calls, grouping->count, node);
    if (i == SIZE_MAX) {
        i = grouping->count;
        if (i == CALLS_MAX) {
            plan_error(binder->planner, node->place, NULL, "at most %d aggregates in a SELECT",
                       CALLS_MAX);
            return NULL;
        }
        if (!aggregate_describe(&rows, node, &grouping->aggregates[i])) {
            return NULL;
        }
        if (grouping->aggregates[i].kind >= AGGREGATE_NTH) {
            plan_error(binder->planner, node->place, "write it OVER a window",
                       "%.*s is for sliding windows", NAME_ARGUMENTS(node->name));
            return NULL;
        }
        grouping->calls[grouping->count++] = (struct node *)(uintptr_t)node;
    }
    return aggregate_column(binder, &grouping->aggregates[i],
                            COLUMN_FIRST + grouping->terms.count + i);
}

/* ---- sliding ---- */

const struct window *window_named(struct planner *planner, const struct window *clause,
                                  const struct window *window)
{
    if (!window->is_reference) {
        return window;
    }
    for (const struct window *named = clause; named; named = named->next) {
        if (bytes_equal(named->name, window->name)) {
            return named;
        }
    }
    plan_error(planner, window->place, "WINDOW name AS (PARTITION BY … RANGE INTERVAL … PRECEDING)",
               "there is no window \"%.*s\"", NAME_ARGUMENTS(window->name));
    return NULL;
}

/* Rows are taken in the order in which they come, so ORDER BY can only name that. */
static bool check_order(struct binder *rows, const struct window *window)
{
    const struct order *order = window->order;
    if (!relation_require_appends(rows->planner, rows->relation, window->place, "OVER")) {
        return false;
    }
    if (!order && window->lacks_frame) {
        plan_error(
            rows->planner, window->place,
            "add ORDER BY t for all rows so far, RANGE INTERVAL '1' MINUTE PRECEDING, or ROWS 9 PRECEDING",
            "a window on a stream needs a length");
        return false;
    }
    if (!order) {
        rows->planner->needs_event_time = true;
        return true;
    }
    struct time_offset offset = time_attribute(rows, order->value, "ORDER BY in OVER");
    if (offset.is_known && (!offset_is_exact(offset) || order->descending || order->next)) {
        plan_error(
            rows->planner, order->value->place,
            "write ORDER BY t, with the WATERMARK column; after a join or DATE_TRUNC, ORDER BY ROWTIME",
            "OVER takes rows only in the ascending order of one time attribute");
        return false;
    }
    return offset.is_known;
}

const struct window *aggregate_frame(struct planner *planner, const struct node *call,
                                     const struct aggregate *aggregate, const struct window *window)
{
    enum { LAG_ROWS_MAX = 100000000 };
    bool is_unbounded = window->extent == EXTENT_UNBOUNDED;
    if (is_unbounded && aggregate->kind == AGGREGATE_LAG && !aggregate->ignores_nulls &&
        aggregate->parameter <= LAG_ROWS_MAX) {
        struct window *last_rows = plan_take(planner, sizeof(*last_rows));
        if (last_rows) {
            *last_rows = (struct window){.place = window->place,
                                         .is_rows = true,
                                         .partition = window->partition,
                                         .extent = aggregate->parameter};
        }
        return last_rows;
    }
    if (is_unbounded && aggregate->kind >= AGGREGATE_NTH) {
        plan_error(planner, call->place, "add ROWS 99 PRECEDING",
                   "this function needs a window with a length");
    } else if (!is_unbounded && (aggregate->distinct || is_percentile(aggregate->kind) ||
                                 aggregate->kind == AGGREGATE_LISTAGG)) {
        plan_error(planner, call->place, "use GROUP BY, with HOP for windows that overlap",
                   "%s over a sliding window is not supported",
                   aggregate->distinct ? "DISTINCT" : "this aggregate");
    } else {
        return window;
    }
    return NULL;
}

/* Its number; SIZE_MAX: an error. */
static size_t window_number(struct binder *rows, struct sliding *sliding,
                            const struct window *window)
{
    for (size_t i = 0; i < sliding->window_count; i++) {
        if (sliding->sources[i] == window) {
            return i;
        }
    }
    struct slide_window *slide = &sliding->windows[sliding->window_count];
    if (window->partition.count > GROUP_KEYS_MAX) {
        plan_error(rows->planner, window->place, NULL, "at most %d columns in PARTITION BY",
                   GROUP_KEYS_MAX);
        return SIZE_MAX;
    }
    *slide = (struct slide_window){
        .is_rows = window->is_rows, .extent = window->extent, .key_count = window->partition.count};
    slide->keys = plan_take(rows->planner, (slide->key_count + 1) * sizeof(struct expression *));
    for (size_t i = 0; slide->keys && i < slide->key_count; i++) {
        slide->keys[i] = nested_key(rows->planner, bind_node(rows, window->partition.list[i]));
        if (!slide->keys[i]) {
            return SIZE_MAX;
        }
    }
    struct plan *plan = rows->planner->plan;
    if (window->is_rows || window->extent == EXTENT_UNBOUNDED) {
        plan->has_unbounded |= window->extent > 0;
    } else if (window->extent > plan->window_ms) {
        plan->window_ms = window->extent;
    }
    sliding->sources[sliding->window_count] = window;
    return slide->keys ? sliding->window_count++ : SIZE_MAX;
}

/* Whether the call's frame includes later rows of the same time. Rows in the order of their arrival have
 * no peers, and neither has a window of Kinesis Data Analytics. */
static bool has_peers(struct binder *rows, const struct node *call, const struct window *window)
{
    const struct node *order = window->order ? window->order->value : NULL;
    const struct relation *from = rows->relation;
    if (window->is_rows || is_call(call, "LAG") ||
        bytes_equal(call->written, bytes_of_string("ROW_NUMBER")) ||
        (order && is_call(order, "ARRIVAL TIME"))) {
        return false;
    }
    return (from->own_time || from->at_window_ends) &&
           (rows->planner->is_standard || (order && mentions_event_time(rows, order))) &&
           call_is_corrected(&(struct call){.binder = rows, .node = call});
}

struct expression *bind_sliding(struct binder *binder, const struct node *node)
{
    struct sliding *sliding = binder->sliding;
    enum aggregate_kind kind;
    if (!sliding || binder->grouping || !aggregate_kind_of(node->name, &kind)) {
        plan_error(binder->planner, node->place,
                   binder->grouping
                       ? "group in an inner SELECT, and apply the window in an outer one"
                       : "compute an aggregate OVER the window in an inner SELECT",
                   binder->grouping ? "OVER and GROUP BY cannot be combined in one SELECT"
                                    : "OVER is not allowed here");
        return NULL;
    }
    struct binder rows = *binder;
    rows.sliding = NULL;
    const struct window *window = window_named(binder->planner, sliding->named, node->over);
    bool with_peers = window && has_peers(&rows, node, window);
    size_t i = 0;
    while (i < sliding->count && (sliding->aggregates[i].has_peers != with_peers ||
                                  !node_same(&rows, sliding->calls[i], node))) {
        i++;
    }
    if (i == sliding->count) {
        if (i == CALLS_MAX) {
            plan_error(binder->planner, node->place, NULL, "at most %d aggregates in a SELECT",
                       CALLS_MAX);
            return NULL;
        }
        if (!window || !check_order(&rows, window) ||
            !aggregate_describe(&rows, node, &sliding->aggregates[i])) {
            return NULL;
        }
        window = aggregate_frame(binder->planner, node, &sliding->aggregates[i], window);
        size_t number = window ? window_number(&rows, sliding, window) : SIZE_MAX;
        if (number == SIZE_MAX) {
            return NULL;
        }
        sliding->aggregates[i].has_peers = with_peers;
        sliding->aggregates[i].window = number;
        sliding->calls[sliding->count++] = (struct node *)(uintptr_t)node;
    }
    return aggregate_column(binder, &sliding->aggregates[i], binder->relation->width + i);
}

struct expression *bind_row_number(struct binder *binder, const struct node *node)
{
    struct planner *planner = binder->planner;
    const struct window *window =
        binder->sliding ? window_named(planner, binder->sliding->named, node->over) : NULL;
    const struct order *order = window && window->lacks_frame ? window->order : NULL;
    if (!is_call(node, "ROW_NUMBER") || !order || order->descending ||
        !offset_is_exact(time_offset_of(binder, order->value))) {
        plan_error(
            planner, node->place,
            "name it AS rank, and add QUALIFY rank <= 10, or WHERE rank <= 10 in an outer SELECT without a join",
            "a rank on a stream needs a limit");
        return NULL;
    }
    struct node *count = made_call(planner, node->place, "COUNT",
                                   made_literal(planner, node->place, TYPE_INTEGER, 1), NULL);
    count->over = node->over;
    count->written = node->name;
    return bind_node(binder, count);
}
