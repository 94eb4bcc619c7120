/* What a SELECT gives: computed columns, in their order. */
#include "lib/sql/plan/final.h"
#include "lib/sql/plan/nested.h"

/* The partition key of results: what the rows are grouped or partitioned by, else that of the record. */
static struct expression *key_of(struct query *query)
{
    struct arena *arena = &query->planner->plan->arena;
    struct type text = type_of(TYPE_VARCHAR);
    struct expression *key = NULL;
    const struct slide_window *window = query->sliding.windows;
    for (size_t i = 0; query->sliding.count > 0 && i < window->key_count; i++) {
        struct expression *part = expression_convert(arena, window->keys[i], text);
        struct expression *bar =
            expression_constant(arena, text, (union cell){.text = bytes_of("|", 1)});
        struct expression *joined[] = {key, bar};
        const struct function *join = function_find(bytes_of_string("||"), NULL);
        if (key) {
            key = scalar_new(&query->binder, query->results[0].node, text, join->run, joined, 2);
            joined[0] = key;
            joined[1] = part;
            part = scalar_new(&query->binder, query->results[0].node, text, join->run, joined, 2);
        }
        key = part;
    }
    return key ? key : expression_column(arena, text, COLUMN_KEY);
}

/* ---- ORDER BY ---- */

const struct node *query_ordered_node(const struct query *query, const struct node *node)
{
    bool is_number = node->kind == NODE_LITERAL && node->type.kind == TYPE_INTEGER;
    if (is_number && node->value.integer >= 1 &&
        node->value.integer <= (int64_t)query->result_count) {
        return query->results[node->value.integer - 1].node;
    }
    if (node->kind != NODE_NAME || node->qualifier.size > 0) {
        return node;
    }
    for (const struct item *item = query->select->items; item; item = item->next) {
        if (bytes_equal(item->alias, node->name) && item->value != node) {
            return item->value;
        }
    }
    return node;
}

static bool order_is_corrected(const struct query *query)
{
    return plan_corrects(query->planner->plan);
}

/* Whether the results of several windows may have the same value of this time. */
static bool spans_windows(const struct query *query, const struct binder *rows,
                          const struct node *node)
{
    static const char *const roundings[] = {"FLOOR", "CEIL", "CEILING",
                                            "STEP",  "/",    "START OF QUARTER"};
    const struct grouping *grouping = &query->grouping;
    size_t timed = 0;
    for (size_t i = 0; i < grouping->terms.count; i++) {
        timed += grouping->terms.kinds[i] == TERM_TIMED;
    }
    for (; node; node = term_argument(node)) {
        for (size_t i = 0; i < grouping->nodes.count; i++) {
            if (node_same(rows, grouping->nodes.list[i], node)) {
                return timed != 1 || query->select->stagger;
            }
        }
        for (size_t i = 0; i < sizeof(roundings) / sizeof(roundings[0]); i++) {
            if (is_call(node, roundings[i]) ||
                (is_call(node, "CAST") && node->type.kind == TYPE_DATE)) {
                return true;
            }
        }
    }
    return false;
}

/* For results of windows that such a term sorts together: sets how it follows from their times. False: the
 * results of each time are sorted by themselves. */
static bool sorts_across_windows(struct query *query, const struct node *node, struct rising *out)
{
    const struct rising rising = rising_of(&query->binder, node);
    const struct order *second = query->select->order->next;
    if (second && !second->descending && rising.kind == TERM_TIMED && !query->select->stagger &&
        rising_of(&query->binder, query->order_nodes[1]).is_time) {
        return false; /* it orders them as they come, so they need not wait */
    }
    if (rising.kind != TERM_TIMED || query->select->stagger || query->time_value) {
        plan_refuse_new(
            query->planner, node->place, "sort in an outer SELECT, by FLOOR(ROWTIME TO …)",
            "this term does not follow the time of the results, so only results of the same time are sorted");
        return false;
    }
    if (!order_is_corrected(query)) {
        return false;
    }
    *out = rising;
    return true;
}

/* Whether it is made of the input's ROWTIME, which the SELECT replaces by an unrelated time. */
static bool reads_former_time(const struct query *query, const struct binder *rows,
                              const struct node *node)
{
    while (term_argument(node)) {
        node = term_argument(node);
    }
    return query->time_value && !query->binder.grouping && node->qualifier.size > 0 &&
           is_rowtime(rows, node) && term_of(rows, query->time) != TERM_TIMED;
}

/* Which rows are sorted together. */
static bool first_term(struct query *query, const struct node *node, struct expression *value,
                       struct terms *out)
{
    struct planner *planner = query->planner;
    struct arena *arena = &planner->plan->arena;
    struct binder rows = query->binder;
    rows.grouping = NULL;
    rows.sliding = NULL;
    rows.in_term = true;
    out->count = 1;
    out->list = plan_take(planner, sizeof(struct expression *));
    out->probes = plan_take(planner, sizeof(struct expression *));
    out->kinds = plan_take(planner, sizeof(enum term));
    if (planner->failed) {
        return false;
    }
    enum term kind = query->select->within_ms > 0 ? TERM_RISING : term_of(&rows, node);
    struct rising inner = {.kind = TERM_KEY};
    if (kind == TERM_KEY) {
        inner = rising_of(&rows, node);
        kind = inner.kind;
    } else if (reads_former_time(query, &rows, node) && order_is_corrected(query)) {
        kind = TERM_RISING;
    }
    note_time_use(&rows, node);
    if (planner->is_standard && (kind == TERM_KEY || query->select->order->descending ||
                                 query->is_running || query->rows.is_updating)) {
        plan_error(
            planner, query->select->order->value->place,
            ASK_HISTORY
            "select ROW_NUMBER() OVER ([PARTITION BY window_end] ORDER BY x DESC) AS rank, and end with QUALIFY rank <= 10",
            "a stream has no end, so ORDER BY must begin with a time attribute or a window, ascending");
        return false;
    }
    if (kind == TERM_KEY) {
        plan_error(planner, node->place, "ORDER BY FLOOR(s.ROWTIME TO SECOND), …",
                   "ORDER BY must begin with an expression that is monotonic in ROWTIME");
        return false;
    }
    if (kind == TERM_TIMED) {
        relation_require_one_clock(planner, &query->rows, node->place,
                                   "the rows may not be sorted");
    }
    out->keeps_time = kind == TERM_TIMED && (is_rowtime(&rows, node) || inner.is_time ||
                                             query->grouping.terms.count > 0 || query->window);
    if (out->keeps_time && query->binder.grouping && spans_windows(query, &rows, node) &&
        sorts_across_windows(query, node, &inner)) {
        out->keeps_time = inner.is_time;
    }
    out->includes_end = inner.lags;
    out->kinds[0] = out->keeps_time ? TERM_TIMED : kind;
    out->list[0] = value;
    out->probes[0] = out->keeps_time
                         ? expression_column(arena, type_of(TYPE_TIMESTAMP), COLUMN_TIME)
                     : inner.kind == TERM_TIMED ? bind_probe(&inner)
                     : kind == TERM_TIMED       ? bind_node(&rows, node)
                                                : value;
    return out->probes[0] != NULL;
}

/* The first term becomes the time of the rows; a whole number is milliseconds since 1970. */
static bool check_within(struct query *query)
{
    struct planner *planner = query->planner;
    const struct order *order = query->select->order;
    const struct node *time = query->time, *first = query->order_nodes[0];
    if (query->order_values[0]->type.kind == TYPE_NUMBER) {
        query->order_values[0] = convert_to(&query->binder, first, query->order_values[0],
                                            type_of(TYPE_BIGINT), "the time");
    }
    if (!query->order_values[0] || (planner->given && planner->given->is_lenient)) {
        return query->order_values[0] != NULL;
    }
    struct type type = query->order_values[0]->type;
    bool converts = time && is_call(time, "TO_TIMESTAMP") && time->arguments.count == 1;
    if (!type_is_time(type) && !type_is_integer(type)) {
        char text[TYPE_TEXT_BYTES];
        type_print(type, text);
        plan_error(planner, order->value->place,
                   "convert it: CAST(… AS TIMESTAMP), or TO_TIMESTAMP(milliseconds)",
                   "ORDER BY … WITHIN needs a time, not %s", text);
    } else if (order->descending) {
        plan_error(planner, order->value->place, "remove DESC",
                   "ORDER BY … WITHIN sorts only by ascending time");
    } else if (time && !node_same(&query->binder, time, first) &&
               !(converts && node_same(&query->binder, time->arguments.list[0], first))) {
        plan_refuse_new(
            planner, time->place, "sort by the same expression",
            "ROWTIME is set by the first term of ORDER BY … WITHIN, not by this expression");
    }
    return !planner->failed;
}

bool query_bind_order(struct query *query)
{
    size_t count = 0;
    struct binder binder = query->binder;
    binder.aliases = query_sorts_all(query) ? query->select->items : NULL;
    if (query->time && query->select->within_ms == 0 &&
        (query->binder.grouping || !is_rowtime(&query->binder, query->time))) {
        query->time_value =
            bind_as(&query->binder, query->time, type_of(TYPE_TIMESTAMP), "ROWTIME");
        if (!query->time_value) {
            return false;
        }
    }
    for (const struct order *order = query->select->order; order; order = order->next, count++) {
        if (count == GROUP_KEYS_MAX) {
            plan_error(query->planner, order->value->place, NULL, "at most %d terms in ORDER BY",
                       GROUP_KEYS_MAX);
            return false;
        }
        query->order_nodes[count] = query_sorts_all(query)
                                        ? final_ordered_node(query, order)
                                        : query_ordered_node(query, order->value);
        query->order_values[count] = bind_node(&binder, query->order_nodes[count]);
        if (!query->order_values[count] ||
            !nested_check_sortable(query->planner, order->value->place,
                                   query->order_values[count]->type)) {
            return false;
        }
    }
    return !query->select->order || query->select->within_ms == 0 || check_within(query);
}

/* What an expression over a SELECT's input would read from the rows that it projects. Only columns from
 * the index `from` on count. */
enum reading { READS_SAME, READS_OTHER_VALUES, READS_NO_SUCH_COLUMN };

static bool have_same_cells(struct type a, struct type b)
{
    return a.kind == b.kind || (type_is_integer(a) && type_is_integer(b)) ||
           (type_is_text(a) && type_is_text(b));
}

static enum reading reading_of(const struct expression *e, struct expression *const *columns,
                               size_t from, size_t width)
{
    enum reading worst = READS_SAME;
    if (!e->run && !e->own.cells && e->index >= from) {
        const struct expression *found = e->index < width ? columns[e->index] : NULL;
        if (!found || !have_same_cells(found->type, e->type)) {
            return READS_NO_SUCH_COLUMN;
        }
        return !found->run && !found->own.cells && found->index == e->index ? READS_SAME
                                                                            : READS_OTHER_VALUES;
    }
    for (size_t i = 0; e->run && i < e->argument_count; i++) {
        enum reading own =
            e->arguments[i] ? reading_of(e->arguments[i], columns, from, width) : READS_SAME;
        worst = own > worst ? own : worst;
    }
    return worst;
}

/* Release 1.0 computed the first term again from the projected rows. That stays where it gives the same
 * value, and under its rules wherever it gives a defined one. */
static bool sort_reads_first_term(struct query *query, const struct terms *first,
                                  struct expression *const *columns, size_t width)
{
    bool is_unused =
        query->select->within_ms > 0 || (first->kinds[0] == TERM_TIMED && !first->list[0]->run);
    size_t from =
        first->kinds[0] == TERM_TIMED ? COLUMN_FIRST : 0; /* its probe reads the new time too */
    enum reading reading =
        is_unused ? READS_SAME : reading_of(first->list[0], columns, from, width);
    return reading == READS_NO_SUCH_COLUMN ||
           (reading == READS_OTHER_VALUES && order_is_corrected(query));
}

/* The terms are computed as further columns, behind those of the result. */
static bool plan_order(struct query *query, struct expression **columns, struct type *types,
                       size_t width, size_t *out_count)
{
    struct planner *planner = query->planner;
    struct terms *first = plan_take(planner, sizeof(*first));
    struct sort_term *terms = plan_take(planner, GROUP_KEYS_MAX * sizeof(*terms));
    size_t count = 0;
    if (!first || !terms ||
        !first_term(query, query->order_nodes[0], query->order_values[0], first)) {
        return false;
    }
    for (const struct order *order = query->select->order; order; order = order->next, count++) {
        struct expression *value = query->order_values[count];
        columns[width + count] = value;
        types[width + count] = value->type;
        terms[count] = sort_term_of(
            planner, order, expression_column(&planner->plan->arena, value->type, width + count));
        if (!terms[count].value) {
            return false;
        }
        terms[count].value->line = order->value->place.line;
        terms[count].value->column = order->value->place.column;
    }
    if (sort_reads_first_term(query, first, columns, width + count)) {
        first->list[0] = terms[0].value;
    }
    *out_count = count;
    struct op *op = sort_new(&planner->plan->arena, types, width, first, terms, count,
                             query->select->within_ms);
    bool is_added = plan_add(planner, op, query->rows.own_time || query->time_value);
    if (is_added) { /* for the error stream: the result's columns, and the first term */
        bool *shown = plan_take(planner, (width + count) * sizeof(bool));
        for (size_t i = COLUMN_FIRST; shown && i <= width; i++) {
            shown[i] = true;
        }
        op->types = types;
        op->width = width + count;
        op->shown = shown;
    }
    query->last = op;
    return is_added;
}

/* ---- the result ---- */

static struct expression *null_of(struct planner *planner, struct type type)
{
    struct arena *arena = &planner->plan->arena;
    return expression_convert(
        arena, expression_constant(arena, type_of(TYPE_NULL), (union cell){0}), type);
}

struct type *query_types_behind(struct query *query, size_t *out_width)
{
    const struct grouping *g = &query->grouping;
    bool is_grouped = query->binder.grouping != NULL;
    size_t first = is_grouped ? COLUMN_FIRST + g->terms.count : query->rows.width;
    const struct aggregate *aggregates = is_grouped ? g->aggregates : query->sliding.aggregates;
    size_t count = is_grouped ? g->count : query->sliding.count;
    struct type *types = plan_take(query->planner, (first + count + 1) * sizeof(*types));
    *out_width = first + count + query->is_running;
    if (types) {
        types[first + count] = type_of(TYPE_BOOLEAN); /* whether it is a retraction */
    }
    for (size_t i = 0; types && i < first + count; i++) {
        types[i] = i >= first                        ? aggregates[i - first].type
                   : !is_grouped || i < COLUMN_FIRST ? query->rows.types[i]
                                                     : g->terms.list[i - COLUMN_FIRST]->type;
    }
    return types;
}

/* Adds the operator that RANGE frames need behind the sliding windows, if there are any. */
static bool await_peers(struct query *query)
{
    const struct sliding *s = &query->sliding;
    size_t i = 0, width;
    while (i < s->count && !s->aggregates[i].has_peers) {
        i++;
    }
    if (i == s->count) {
        return true;
    }
    const struct peers_options options = {query_types_behind(query, &width), query->rows.width,
                                          s->count, s->windows, s->aggregates};
    struct op *op = options.types ? peers_new(&query->planner->plan->arena, &options) : NULL;
    if (!op || !plan_add(query->planner, op, query->rows.own_time)) {
        return false;
    }
    op->types = options.types;
    op->width = width;
    op->clock = query->rows.clock;
    query->grouped->next = query->peers = op;
    return true;
}

/* All columns of the target, those that the SELECT does not fill as NULL. */
static bool compute(struct query *query, struct expression **columns, struct type *types,
                    size_t width, bool retimed)
{
    struct planner *planner = query->planner;
    const struct target *target = query->target;
    struct type time = type_of(TYPE_TIMESTAMP);
    columns[COLUMN_TIME] =
        retimed ? query->time_value : expression_column(&planner->plan->arena, time, COLUMN_TIME);
    columns[COLUMN_KEY] = query->key ? query->key : key_of(query);
    if (query->retraction) {
        columns[width - 1] =
            expression_column(&planner->plan->arena, type_of(TYPE_BOOLEAN), query->retraction);
    } else if (query->arrival) {
        columns[width - 1] = query->arrival;
    }
    for (size_t i = 0; i < query->result_count; i++) {
        size_t place = target && target->places ? target->places[i] : i;
        columns[COLUMN_FIRST + place] = query->results[i].value;
    }
    for (size_t i = 0; i < width; i++) {
        if (!columns[i] && target && i >= COLUMN_FIRST) {
            columns[i] = null_of(planner, target->stream->columns[i - COLUMN_FIRST].type);
        }
        if (!columns[i]) {
            return false;
        }
        types[i] = columns[i]->type;
    }
    return true;
}

/* Puts the projection between what gives its rows and `next`, which sorts what it gives. */
static bool project(struct query *query, struct expression **columns, size_t count, bool retimed,
                    size_t place, struct op *next)
{
    struct planner *planner = query->planner;
    struct op *op = project_new(&planner->plan->arena, columns, count, retimed);
    planner->plan->operators[place] = op;
    if (!op) {
        return false;
    }
    op->flow = &planner->plan->flow;
    op->pump = planner->pump;
    op->line = planner->line;
    op->own_time = query->rows.own_time;
    op->where = query->having ? query->having : query->where;
    op->next = next;
    query->last = next ? query->last : op;
    if (query->binder.overs) {
        op->where = query->qualify;
        return relation_connect(planner, &query->with_overs, op, 0);
    }
    if (!query->grouped) {
        return relation_connect(planner, &query->rows, op, 0);
    }
    (query->peers ? query->peers : query->grouped)->next = op;
    op->types = query_types_behind(query, &op->width);
    op->shown = NULL;
    op->retraction = query->retraction;
    return op->types != NULL;
}

/* Whether the times of the result's rows are those of windows, which other streams share. */
static bool gives_window_ends(const struct query *query)
{
    const struct select *select = query->select;
    const struct node *time = select->within_ms > 0 ? query->order_nodes[0]
                              : query->time_value   ? query->time
                              : select->order       ? query->order_nodes[0]
                                                    : NULL;
    if (time && (is_call(time, "STEP") || is_call(time, "FLOOR") || is_call(time, "CEIL"))) {
        return true;
    }
    bool is_session = query->window && query->window->kind == WINDOW_SESSION;
    if (query->binder.grouping && !select->stagger && !is_session && !query->is_running &&
        !query->grouping.terms.keeps_time) {
        return true;
    }
    return query->rows.at_window_ends;
}

/* What an update compares: see live/handover.h. */
static void describe_times(const struct query *query, struct op *projection)
{
    const struct select *select = query->select;
    const struct node *time = query->time;
    projection->is_union = select->union_all != NULL;
    if (projection->sets_time) {
        projection->gives_window_starts = query->binder.grouping && !select->stagger &&
                                          time->arguments.count > 0 &&
                                          (is_call(time, "STEP") || is_call(time, "FLOOR")) &&
                                          is_rowtime(&query->binder, time->arguments.list[0]);
    }
    query_set_checksums(query, projection);
}

static bool result_rows(struct query *query, struct relation *out)
{
    struct planner *planner = query->planner;
    size_t count = query->target ? query->target->stream->count : query->result_count;
    size_t width = COLUMN_FIRST + count + (query->retraction || query->arrival);
    size_t room = width + GROUP_KEYS_MAX, terms = 0;
    struct expression **columns = plan_take(planner, room * sizeof(struct expression *));
    struct type *types = plan_take(planner, room * sizeof(struct type));
    bool retimed = query->time_value != NULL;
    if (planner->failed || !plan_has_room(planner) ||
        !compute(query, columns, types, width, retimed)) {
        return false;
    }
    size_t place = planner->plan->operator_count++; /* it comes before what sorts its rows */
    for (const struct order *order = query->select->order; order && query_sorts_all(query);
         order = order->next) {
        columns[width] = query->order_values[terms++];
        types[width] = columns[width]->type;
        width++;
    }
    terms = 0;
    if (query->select->order && !query_sorts_all(query) &&
        !plan_order(query, columns, types, width, &terms)) {
        return false;
    }
    if (!project(query, columns, width + terms, retimed, place, query->last)) {
        return false;
    }
    describe_times(query, planner->plan->operators[place]);
    query_check_clock(query, retimed ? planner->plan->operators[place] : query->last);
    out->own_time = query->rows.own_time || retimed || query->select->within_ms > 0;
    out->clock = query->last->sets_time ? query->last
                 : retimed              ? planner->plan->operators[place]
                                        : query->rows.clock;
    out->at_window_ends = gives_window_ends(query);
    out->types = types;
    out->width = width;
    out->is_updating = query->is_running || query->rows.is_updating;
    out->retraction = query->retraction ? width - 1 : 0;
    /* so that an error has the time at which its record arrived */
    planner->plan->needs_order |= out->own_time && (retimed || !planner->is_final);
    return !(query->is_whole || query->binder.overs) || relation_lose_order(planner, out);
}

/* How each column rises with the time of the result's rows; NULL: out of memory. */
static struct rising *find_rising(struct query *query)
{
    struct rising *all = plan_take(query->planner, (query->result_count + 1) * sizeof(*all));
    struct binder *binder = plan_take(query->planner, sizeof(*binder));
    bool is_within = query->select->within_ms > 0;
    if (!all || !binder) {
        return NULL;
    }
    if (query->select->order && !is_within) { /* a window's rows get one time, and another order */
        return all;
    }
    *binder = query->binder;
    binder->time = is_within ? query->order_nodes[0] : query->time_value ? query->time : NULL;
    if (binder->time) {
        const struct expression *time = bind_node(&query->binder, binder->time);
        if (!time || time->type.kind != TYPE_TIMESTAMP) {
            return time ? all : NULL;
        }
        query->planner->has_local_event_time |=
            column_zone(&query->binder, binder->time, time->type) != NULL;
    }
    for (size_t i = 0; i < query->result_count; i++) {
        all[i] = rising_of(binder, query->results[i].node);
    }
    return all;
}

/* What the SELECT is called from outside. */
bool query_result(struct query *query, struct relation *out)
{
    if (!await_peers(query) || (query->binder.overs && !query_compute_overs(query)) ||
        !query_pass_arrival(query) || !result_rows(query, out)) {
        return false;
    }
    const struct rising *rising = find_rising(query);
    out->columns = plan_take(query->planner, (query->result_count + 2) * sizeof(struct visible));
    if (!rising || !out->columns) {
        return false;
    }
    out->feed = query->last;
    bool keeps_times = !query->select->order && !query->time_value && !out->is_updating;
    for (size_t i = 0; i < query->result_count; i++) {
        out->columns[out->count++] = (struct visible){
            .name = query->results[i].name,
            .record = query->results[i].record,
            .from_using = query->results[i].is_using,
            .type = out->types[COLUMN_FIRST + i],
            .index = COLUMN_FIRST + i,
            .zone =
                column_zone(&query->binder, query->results[i].node, query->results[i].value->type),
            .rising = rising[i].kind != TERM_KEY ? &rising[i] : NULL,
            .offset = keeps_times ? time_offset_of(&query->binder, query->results[i].node)
                                  : (struct time_offset){.is_known = rising[i].is_time},
            .copies_event_time = copies_event_time(&query->binder, query->results[i].node),
            .is_event_time = mentions_event_time(&query->binder, query->results[i].node)};
    }
    for (size_t i = 0; i < out->count; i++) {
        for (size_t k = 0; out->columns[i].zone == &uncertain_zone && k < out->count; k++) {
            column_link_zone(&query->binder, query->results[i].node, &out->columns[i],
                             query->results[k].node, &out->columns[k]);
        }
    }
    out->columns[out->count++] = (struct visible){.name = bytes_of_string("ROWTIME"),
                                                  .type = type_of(TYPE_TIMESTAMP),
                                                  .index = COLUMN_TIME,
                                                  .is_hidden = true,
                                                  .is_rowtime = true};
    query_name_arrival(query, out);
    query_pass_key(query, out);
    return (!query->select->distinct || query_distinct(query, rising, out)) &&
           (!query_sorts_all(query) || query_sort(query, out));
}
