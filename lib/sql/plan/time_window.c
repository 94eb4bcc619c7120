/* TUMBLE, HOP, CUMULATE and SESSION.
 *
 * The operators give a result the end of its window as ROWTIME, so window_start and its like are
 * rewritten as functions of ROWTIME. Only a TUMBLE that is not grouped at once computes them for each
 * row. */
#include "lib/sql/plan/final.h"

enum bound { BOUND_START, BOUND_END, BOUND_TIME, BOUND_NONE };
static const char *const bound_names[] = {"window_start", "window_end", "window_time"};

/* A window whose time attribute is ROWTIME + shift_ms. */
struct windowing {
    struct planner *planner;
    const struct time_window *window;
    int64_t shift_ms;
    bool is_delayed;           /* by delay_by() */
    const struct binder *rows; /* whose columns hide the names of bounds; NULL: none do */
    const struct node *where;  /* that rows must pass before they enter it; may be NULL */
};

static enum bound bound_of(const struct node *node)
{
    static const char *const names[] = {" WINDOW_START WINDOWSTART ", " WINDOW_END WINDOWEND ",
                                        " WINDOW_TIME "};
    static const char *const calls[] = {" TUMBLE_START HOP_START SESSION_START ",
                                        " TUMBLE_END HOP_END SESSION_END ",
                                        (" TUMBLE_ROWTIME HOP_ROWTIME SESSION_ROWTIME "
                                         "TUMBLE_PROCTIME HOP_PROCTIME SESSION_PROCTIME ")};
    enum bound bound =
        node->kind == NODE_NAME || node->kind == NODE_CALL ? BOUND_START : BOUND_NONE;
    while (bound < BOUND_NONE &&
           !is_among(node->name, (node->kind == NODE_NAME ? names : calls)[bound])) {
        bound++;
    }
    return bound;
}

/* Of a term of GROUP BY, which may be the alias or the number of an item. */
static enum bound grouped_bound(const struct select *select, const struct node *term)
{
    int64_t number = 1;
    for (const struct item *item = select->items; item; item = item->next, number++) {
        bool is_meant = term->kind == NODE_NAME
                            ? bytes_equal(item->alias, term->name)
                            : term->kind == NODE_LITERAL && term->type.kind == TYPE_INTEGER &&
                                  term->value.integer == number;
        if (is_meant && bound_of(item->value) != BOUND_NONE) {
            return bound_of(item->value);
        }
    }
    return bound_of(term);
}

/* Whether the window of FROM is that of GROUP BY, and WHERE does not need its columns. */
static bool groups_by_window(const struct select *select)
{
    const struct time_window *window = select->from->window;
    bool groups = false;
    for (size_t i = 0; window && !select->window && i < select->group.count; i++) {
        enum bound bound = grouped_bound(select, select->group.list[i]);
        groups |= bound != BOUND_NONE && (bound != BOUND_START || window->kind != WINDOW_CUMULATE);
    }
    for (size_t i = 0; groups && window->kind == WINDOW_TUMBLE && i < BOUND_NONE; i++) {
        groups = !mentions_name(select->where, bytes_of_string(bound_names[i]));
    }
    return groups;
}

/* ---- the time ---- */

/* After an interval join, a side's time is out of order by a known amount: sorting mends that. */
static bool sort_by(struct binder *binder, const struct node *time, int64_t within_ms,
                    struct relation *rows)
{
    static enum term kinds[] = {TERM_RISING};
    struct planner *planner = binder->planner;
    struct terms *first = plan_take(planner, sizeof(*first));
    struct sort_term *term = plan_take(planner, sizeof(*term));
    if (!first || !term || (term->value = bind_node(binder, time)) == NULL) {
        return false;
    }
    *first =
        (struct terms){.count = 1, .list = &term->value, .probes = &term->value, .kinds = kinds};
    if (!relation_pipe(
            planner, rows,
            sort_new(&planner->plan->arena, rows->types, rows->width, first, term, 1, within_ms))) {
        return false;
    }
    rows->own_time = planner->plan->needs_order = true;
    rows->clock = rows->feed;
    return true;
}

/* The same behind the watermark, which then closes the windows and lets stragglers into them. */
static bool delay_by(struct binder *binder, const struct node *time, struct time_offset offset,
                     struct relation *rows)
{
    const struct delay_options options = {.types = rows->types,
                                          .width = rows->width,
                                          .time = bind_node(binder, time),
                                          .plus_ms = -offset.low_ms,
                                          .longest_ms = offset.high_ms - offset.low_ms};
    return options.time &&
           relation_pipe(binder->planner, rows, delay_new(&binder->planner->plan->arena, &options));
}

/* Where the input ends, any TIMESTAMP will do: all rows are sorted by it. */
static bool sorts_all_by(struct binder *binder, const struct node *time)
{
    if (!binder->planner->is_final || binder->relation->table ||
        (relation_is_ordered(binder->relation) && time_offset_of(binder, time).is_known)) {
        return false;
    }
    const struct expression *value = bind_node(binder, time);
    if (value && value->type.kind != TYPE_TIMESTAMP) {
        plan_error(binder->planner, time->place,
                   "convert it in an inner SELECT: CAST(… AS TIMESTAMP)",
                   "the time of a window must be a TIMESTAMP");
    }
    return true;
}

/* The sort replaces the rows' time, which ROWTIME must still name. */
static bool save_row_time(struct planner *planner, struct place place, struct relation *rows)
{
    const struct item time = {.value = made_row_time(planner, place, 0)};
    if (!relation_extend(planner, rows, &time)) {
        return false;
    }
    rows->count--;
    for (struct visible *c = rows->columns; c < rows->columns + rows->count; c++) {
        c->index = c->index == COLUMN_TIME ? rows->width - 1 : c->index;
        c->is_rowtime = false;
    }
    return true;
}

static bool find_shift(struct windowing *w, struct relation *rows)
{
    struct binder binder = {.planner = w->planner, .relation = rows};
    if (!relation_require_appends(w->planner, rows, w->window->place, "a window")) {
        return false;
    }
    const struct node *time = w->window->time;
    const struct time_offset any = {true, 0, INT64_C(1) << 52};
    bool sorts_all = sorts_all_by(&binder, time);
    if (sorts_all && (w->planner->failed || !save_row_time(w->planner, time->place, rows))) {
        return false;
    }
    struct time_offset offset = sorts_all ? any : time_attribute(&binder, time, "a window");
    bool delays = !sorts_all && w->planner->plan->rules >= SQL_RULES_2 && rows->clock &&
                  rows->clock == w->planner->watermark;
    w->shift_ms = offset_is_exact(offset) || delays ? offset.low_ms : 0;
    if (offset_is_exact(offset) || !offset.is_known) {
        return offset.is_known;
    }
    if (delays ? !delay_by(&binder, time, offset, rows)
               : !sort_by(&binder, time, offset.high_ms - offset.low_ms, rows)) {
        return false;
    }
    if (sorts_all && w->where) {
        rows->feed->where = bind_boolean(&binder, w->where, "WHERE");
    }
    w->is_delayed = delays;
    rows->feed->time_sum = node_checksum(w->planner, 0, time);
    for (size_t i = 0; i < rows->count; i++) {
        column_set_offset(w->planner, &rows->columns[i], (struct time_offset){0});
    }
    return true;
}

/* The start of the tumbling window that has the time `back_ms` before the row's, plus `plus_ms`. */
static struct node *step_start(const struct windowing *w, int64_t back_ms, int64_t plus_ms)
{
    struct planner *planner = w->planner;
    const struct time_window *window = w->window;
    struct place place = window->place;
    struct node *step =
        made_call(planner, place, "STEP",
                  made_row_time(planner, place, w->shift_ms - back_ms - window->offset_ms),
                  made_literal(planner, place, TYPE_INTERVAL, window->size_ms));
    plus_ms += window->offset_ms;
    return plus_ms == 0 ? step
                        : made_call(planner, place, "+", step,
                                    made_literal(planner, place, TYPE_INTERVAL, plus_ms));
}

/* ---- columns for each row ---- */

bool plan_window_source(struct planner *planner, const struct source *source,
                        const struct select *select, struct relation *rows)
{
    struct windowing w = {.planner = planner, .window = source->window};
    if (source == select->from && groups_by_window(select)) {
        return true;
    }
    if (w.window->kind != WINDOW_TUMBLE || rows->table) {
        plan_error(
            planner, w.window->place,
            "GROUP BY window_start, window_end in this SELECT, and join or rank in an outer one",
            "this window must be aggregated directly, over a stream");
        return false;
    }
    if (!find_shift(&w, rows)) {
        return false;
    }
    const int64_t plus_ms[] = {0, w.window->size_ms, w.window->size_ms - 1};
    struct item items[BOUND_NONE];
    for (size_t i = 0; i < BOUND_NONE; i++) {
        items[i] = (struct item){.next = i + 1 < BOUND_NONE ? &items[i + 1] : NULL,
                                 .value = step_start(&w, 0, plus_ms[i]),
                                 .alias = bytes_of_string(bound_names[i])};
    }
    return relation_extend(planner, rows, items);
}

/* ---- GROUP BY ---- */

static struct node *result_bound(const struct windowing *w, enum bound bound, struct place place)
{
    if (bound != BOUND_START) {
        return made_row_time(w->planner, place, w->shift_ms - (bound == BOUND_TIME));
    }
    if (w->window->kind == WINDOW_SESSION) {
        return made_call(w->planner, place, "MIN", w->window->time, NULL);
    }
    return w->window->kind == WINDOW_CUMULATE
               ? step_start(w, 1, 0)
               : made_row_time(w->planner, place, w->shift_ms - w->window->size_ms);
}

/* TUMBLE_START(t, size) and its like repeat the window of GROUP BY. */
static void check_bound_call(const struct windowing *w, const struct node *call)
{
    const struct time_window *window = w->window;
    const int64_t lengths[] = {window->slide_ms, window->size_ms, window->offset_ms};
    size_t next = window->slide_ms == 0;
    for (size_t i = 1; i < call->arguments.count; i++, next++) {
        const struct node *length = call->arguments.list[i];
        if (next >= sizeof(lengths) / sizeof(lengths[0]) ||
            length->value.integer != lengths[next]) {
            plan_error(w->planner, length->place,
                       "repeat the window's intervals, or select window_start and window_end",
                       "this is not the window of GROUP BY");
        }
    }
}

static struct node *rewritten(const struct windowing *w, struct node *node);

static void rewrite_order(const struct windowing *w, struct order **at)
{
    for (struct order *copy; *at && (copy = plan_take(w->planner, sizeof(*copy))) != NULL;
         at = &copy->next) {
        *copy = **at;
        copy->value = rewritten(w, copy->value);
        *at = copy;
    }
}

/* Replaces a window of OVER, or those of a WINDOW clause, by copies. */
static void rewrite_windows(const struct windowing *w, struct window **at)
{
    for (struct window *copy; *at && (copy = plan_take(w->planner, sizeof(*copy))) != NULL;
         at = &copy->next) {
        *copy = **at;
        struct node **list =
            plan_take(w->planner, (copy->partition.count + 1) * sizeof(struct node *));
        for (size_t i = 0; list && i < copy->partition.count; i++) {
            list[i] = rewritten(w, copy->partition.list[i]);
        }
        copy->partition.list = list ? list : copy->partition.list;
        rewrite_order(w, &copy->order);
        *at = copy;
    }
}

/* A copy of the expression in which the window's bounds are computed. `node` may be NULL. */
static struct node *rewritten(const struct windowing *w, struct node *node)
{
    enum aggregate_kind kind;
    if (node && node->over && w->planner->is_final) {
        node = made_node(w->planner, *node);
        rewrite_windows(w, &node->over);
    } else if (!node || (node->kind == NODE_CALL && aggregate_kind_of(node->name, &kind))) {
        return node;
    }
    enum bound bound = bound_of(node);
    if (bound != BOUND_NONE &&
        !(w->rows && node->kind == NODE_NAME && name_resolve(w->rows, node, true))) {
        check_bound_call(w, node);
        /* In ksqlDB a session ends with its last row; in Flink, a gap later. */
        bool is_last_row = w->window->kind == WINDOW_SESSION && is_among(node->name, " WINDOWEND ");
        struct node *value = is_last_row
                                 ? made_call(w->planner, node->place, "MAX", w->window->time, NULL)
                                 : result_bound(w, bound, node->place);
        if (is_among(node->name, " WINDOWSTART WINDOWEND ")) { /* ksqlDB's are numbers */
            value = made_call(w->planner, node->place, "UNIX_TIMESTAMP", value, NULL);
        }
        value->spelling = node->spelling;
        return value;
    }
    if (w->is_delayed && node->kind == NODE_NAME && is_among(node->name, " ROWTIME ")) {
        struct node *end = result_bound(w, BOUND_END, node->place);
        end->spelling = node->spelling;
        return end;
    }
    size_t count = node->arguments.count;
    struct node **list = count > 0 ? plan_take(w->planner, count * sizeof(struct node *)) : NULL;
    if (!list) {
        return node;
    }
    for (size_t i = 0; i < count; i++) {
        list[i] = rewritten(w, node->arguments.list[i]);
    }
    struct node copy = *node;
    copy.arguments.list = list;
    return made_node(w->planner, copy);
}

/* `select` is a copy whose lists are still those of the original. */
static void rewrite_select(const struct windowing *w, struct select *select)
{
    struct nodes keys = {0,
                         plan_take(w->planner, (select->group.count + 1) * sizeof(struct node *))};
    for (size_t i = 0; keys.list && i < select->group.count; i++) {
        if (w->rows || grouped_bound(select, select->group.list[i]) == BOUND_NONE) {
            keys.list[keys.count++] = select->group.list[i];
        }
    }
    if (keys.list && w->window->kind == WINDOW_TUMBLE) {
        keys.list[keys.count++] = step_start(w, 0, 0);
    }
    select->group = keys;
    select->having = rewritten(w, select->having);
    for (struct item **at = &select->items, *copy;
         *at && (copy = plan_take(w->planner, sizeof(*copy))) != NULL; at = &copy->next) {
        *copy = **at;
        copy->value = rewritten(w, copy->value);
        *at = copy;
    }
    rewrite_order(w, &select->order);
    if (w->planner->is_final) {
        select->qualify = rewritten(w, select->qualify);
        rewrite_windows(w, &select->windows);
    }
}

/* The operator forms the sessions of each group. */
static void check_sessions(const struct query *query)
{
    const struct nodes *partition = &query->window->partition, *keys = &query->select->group;
    size_t same = 0;
    for (size_t i = 0; i < partition->count * keys->count; i++) {
        same += node_same(&query->binder, partition->list[i / keys->count],
                          query_grouped_node(query, keys->list[i % keys->count]));
    }
    if (same != partition->count || same != keys->count) {
        plan_error(
            query->planner, query->window->place,
            "write SESSION(TABLE s PARTITION BY k, …) … GROUP BY k, window_start, window_end",
            "sessions must be partitioned and grouped by the same columns");
    }
}

bool query_take_window(struct query *query)
{
    struct planner *planner = query->planner;
    bool is_source = groups_by_window(query->select);
    struct windowing w = {.planner = planner,
                          .window = is_source ? query->select->from->window : query->select->window,
                          .rows = is_source ? NULL : &query->binder,
                          .where = query->select->where};
    if (!w.window) {
        return true;
    }
    struct select *select = plan_take(planner, sizeof(*select));
    struct time_window *window = plan_take(planner, sizeof(*window));
    if (!select || !window || !find_shift(&w, &query->rows)) {
        return false;
    }
    *select = *query->select;
    *window = *w.window;
    window->offset_ms -= w.shift_ms;
    rewrite_select(&w, select);
    query->window = select->window = window;
    query->select = select;
    if (window->has_retention) {
        plan_warn(
            planner->plan, window->place,
            "remove it: results are kept as long as the stream that they are written to keeps records",
            "RETENTION has no effect in Weir");
    }
    if (select->stagger) {
        plan_error(planner, window->place, "remove one", "this SELECT has two windows");
    } else if (window->slide_ms > 0 && window->size_ms / window->slide_ms > HOP_OVERLAP_MAX) {
        plan_error(planner, window->place,
                   "advance by more, or use OVER (… RANGE INTERVAL … PRECEDING)",
                   "a row can be in at most %d windows", HOP_OVERLAP_MAX);
    } else if (is_source && window->kind == WINDOW_SESSION) {
        check_sessions(query);
    }
    return !planner->failed;
}
