/* Joins of two streams, and of a stream with a reference table. */
#include "lib/sql/plan/final.h"
#include "lib/sql/plan/nested.h"

/* Longer than all times are apart, yet small enough to be added up. */
#define SPREAD_UNBOUNDED_MS (INT64_C(1) << 49)

struct joining {
    struct planner *planner;
    const struct source *source;
    const struct node *where; /* of the SELECT; NULL: it has none */
    struct relation left, right, *out;
    struct join_side *sides;
    struct expression **keys[2];
    size_t key_count;
    bool is_unordered; /* of a final query: it takes rows in any order, and emits them in none */
};

bool join_columns(struct planner *planner, const struct source *source, const struct relation *left,
                  const struct relation *right, struct relation *out)
{
    out->width = COLUMN_FIRST + left->width + right->width;
    out->types = plan_take(planner, out->width * sizeof(struct type));
    out->columns = plan_take(planner, (left->count + right->count + 1) * sizeof(struct visible));
    if (!out->types || !out->columns || !left->types || !right->types) {
        return false;
    }
    out->types[COLUMN_TIME] = type_of(TYPE_TIMESTAMP);
    out->types[COLUMN_KEY] = type_of(TYPE_VARCHAR);
    memcpy(out->types + COLUMN_FIRST, left->types, left->width * sizeof(struct type));
    memcpy(out->types + COLUMN_FIRST + left->width, right->types,
           right->width * sizeof(struct type));
    out->columns[out->count++] = (struct visible){.name = bytes_of_string("ROWTIME"),
                                                  .type = type_of(TYPE_TIMESTAMP),
                                                  .index = COLUMN_TIME,
                                                  .is_hidden = true};
    for (size_t i = 0; i < left->count + right->count; i++) {
        bool is_left = i < left->count;
        struct visible column = is_left ? left->columns[i] : right->columns[i - left->count];
        column.offset.is_known |= column.index == COLUMN_TIME;
        column.may_change |= !is_left && left->is_updating;
        for (size_t k = 0; !is_left && k < source->using.count; k++) {
            if (!column.is_hidden && mentions_name(source->using.list[k], column.name)) {
                column.is_hidden = column.is_using = true;
            }
        }
        column.index += COLUMN_FIRST + (is_left ? 0 : left->width);
        if (!right->table && column.rising) { /* a side's time is not that of the pair */
            column.is_side_time = column.rising->is_time;
            column.rising = NULL;
        }
        out->columns[out->count++] = column;
    }
    return true;
}

bool keys_align(struct planner *planner, struct expression **a, struct expression **b,
                struct type *out_common)
{
    if (!align_text_with_number(planner, a, b) || !nested_align(planner, a, b) ||
        !plan_common(planner, (*a)->type, (*b)->type, out_common)) {
        return false;
    }
    if (out_common->kind == TYPE_DECIMAL && out_common->precision == DECIMAL_DIGITS_MAX) {
        /* It may not hold both sides. The condition tells fractions apart that become equal. */
        *out_common = type_of(TYPE_NUMBER);
    }
    return true;
}

bool keys_convert(struct planner *planner, struct expression **a, struct expression **b,
                  struct type common)
{
    if (type_is_quotient(common)) {
        *a = quotient_key(planner, *a);
        *b = quotient_key(planner, *b);
    }
    return *a && *b && (*a = plan_convert(planner, *a, common)) != NULL &&
           (*b = plan_convert(planner, *b, common)) != NULL;
}

/* a = b, with one side from the left and one from the right, finds partners by a table. */
static void take_key(struct joining *join, const struct node *node, bool only_names)
{
    if (is_call(node, "AND")) {
        take_key(join, node->arguments.list[0], only_names);
        take_key(join, node->arguments.list[1], only_names);
        return;
    }
    if (!is_call(node, "=") || join->key_count == GROUP_KEYS_MAX ||
        (only_names && (node->arguments.list[0]->kind != NODE_NAME ||
                        node->arguments.list[1]->kind != NODE_NAME))) {
        return;
    }
    for (int turned = 0; turned < 2; turned++) {
        struct sql_errors ignored = {0};
        struct planner quiet = *join->planner;
        quiet.errors = &ignored;
        struct binder left = {.planner = &quiet, .relation = &join->left};
        struct binder right = {.planner = &quiet, .relation = &join->right};
        struct expression *a = bind_node(&left, node->arguments.list[turned]);
        struct expression *b = a ? bind_node(&right, node->arguments.list[!turned]) : NULL;
        struct type common;
        union cell constant;
        bool is_key = b && !constant_of(a, &constant) && !constant_of(b, &constant) &&
                      keys_align(join->planner, &a, &b, &common);
        if (is_key && join->right.table && !a->run && !b->run && b->index >= COLUMN_FIRST) {
            plan_table_note_key(join->planner->plan, join->right.table, b->index - COLUMN_FIRST,
                                a->type);
        }
        if (is_key && keys_convert(join->planner, &a, &b, common)) {
            join->keys[0][join->key_count] = a;
            join->keys[1][join->key_count++] = b;
            return;
        }
    }
}

/* Whether the side's rows stay for ever. If the other side has no bound, its stragglers may need any. */
static bool is_endless(const struct joining *join, int side)
{
    const struct planner *planner = join->planner;
    const struct relation *sides[] = {&join->left, &join->right};
    bool has_watermark = false;
    for (size_t i = 0; i < planner->plan->input_count; i++) {
        has_watermark |= planner->inputs[i].event_time.time != NULL;
    }
    return sides[side]->extent_ms == TIME_NEVER ||
           (sides[!side]->extent_ms == TIME_NEVER && sides[!side]->own_time && has_watermark &&
            planner->plan->rules >= SQL_RULES_2);
}

/* In standard SQL a row can match for as long as no condition says otherwise. */
static void standard_windows(struct joining *join, const struct bounds *bounds)
{
    static const char hint[] =
        "bound it by time attributes: AND b.t BETWEEN a.t AND a.t + INTERVAL '1' HOUR";
    struct relation *sides[] = {&join->left, &join->right};
    const struct source *source = join->source;
    for (int i = 0; i < 2; i++) {
        sides[i]->extent_ms = source->within_ms > 0 ? source->within_ms
                              : bounds->is_known[i] ? bounds->extent_ms[i]
                                                    : TIME_NEVER;
    }
    for (int i = 0; i < 2; i++) {
        bool is_streaming = !join->planner->is_final;
        if (is_streaming && sides[i]->extent_ms == TIME_NEVER && source->join != JOIN_INNER) {
            plan_error(
                join->planner, source->place, hint,
                "an outer join of streams needs time bounds, to know when a row has no match");
        } else if (is_streaming && is_endless(join, i) && source->join == JOIN_INNER &&
                   plan_ttl(join->planner, i == 0 ? source->left : source->right) == 0) {
            plan_warn(join->planner->plan, source->place, hint,
                      "this join keeps rows for ever, so its state grows with its input");
        }
        int64_t spread =
            sides[i]->spread_ms +
            (sides[i]->extent_ms == TIME_NEVER ? SPREAD_UNBOUNDED_MS : sides[i]->extent_ms);
        join->out->spread_ms = spread > join->out->spread_ms ? spread : join->out->spread_ms;
    }
    join->planner->needs_event_time |= source->within_ms > 0;
}

/* A pair has the time of its later row, and a row without a match that of its window's end. */
static void widen_offsets(struct joining *join)
{
    for (size_t i = 1; i < join->out->count; i++) {
        struct visible *column = &join->out->columns[i];
        int64_t extent = i > join->left.count ? join->right.extent_ms : join->left.extent_ms;
        if (extent == TIME_NEVER || !column->offset.is_known) {
            column->offset = (struct time_offset){0};
            continue;
        }
        column->offset.low_ms -= extent + (join->source->join != JOIN_INNER);
        if (join->planner->is_standard) {
            column_set_offset(join->planner, column, column->offset);
        }
    }
}

/* The windows of a side become parts of the pair. */
static void add_parts(struct joining *join, const struct join_part *parts, size_t first_column)
{
    for (struct join_part *copy; parts && (copy = plan_take(join->planner, sizeof(*copy))) != NULL;
         parts = parts->next) {
        *copy = (struct join_part){join->out->parts, first_column + parts->time_column,
                                   parts->extent_ms};
        join->out->parts = copy;
    }
}

/* In a OVER … JOIN b OVER … JOIN c, a pair waits for c while both of its rows are in their windows. */
static void chain_windows(struct joining *join, struct bounds *bounds)
{
    struct relation *left = &join->left;
    left->parts = bounds->is_known[0] ? NULL : left->parts;
    for (const struct join_part *part = left->parts; part; part = part->next) {
        if (part == left->parts || part->extent_ms < bounds->extent_ms[0]) {
            bounds->extent_ms[0] = part->extent_ms;
        }
    }
    if (join->planner->plan->rules >= SQL_RULES_2 && join->source->right->over &&
        (left->parts || join->source->left->over)) {
        const struct join_part own[] = {{NULL, COLUMN_TIME, left->extent_ms},
                                        {NULL, COLUMN_TIME, join->right.extent_ms}};
        add_parts(join, left->parts ? left->parts : &own[0], COLUMN_FIRST);
        add_parts(join, &own[1], COLUMN_FIRST + left->width);
    } else if (left->is_join && !left->parts && left->spread_ms > 0 && !bounds->is_known[0] &&
               join->source->right->over) {
        plan_warn(
            join->planner->plan, join->source->place,
            "give each stream a window with OVER, or bound this join by ROWTIME",
            "the pairs of the first join have no window: they match only rows that came before them");
    }
}

/* Where the input ends, a join may keep all rows. Time bounds then only save work, if rows come in order. */
static void settle_final_bounds(struct joining *join, struct bounds *bounds, bool needed_event_time)
{
    const struct source *source = join->source;
    bool is_ordered = relation_is_ordered(&join->left) && relation_is_ordered(&join->right);
    bool has_one_order = is_ordered && join->left.clock == join->right.clock;
    if (source->within_ms > 0 || source->left->over || source->right->over) {
        if (!is_ordered) {
            plan_error(join->planner, source->place,
                       "compare the times in ON: b.t BETWEEN a.t AND a.t + INTERVAL '1' HOUR",
                       "a join with WITHIN or OVER needs rows in the order of time");
        }
    } else if (!has_one_order || !bounds->is_known[0] || !bounds->is_known[1]) {
        *bounds = (struct bounds){0};
        join->planner->needs_event_time = needed_event_time;
        join->is_unordered = !has_one_order || source->join != JOIN_INNER;
    }
}

/* A side without OVER gets the window that the conditions on ROWTIME need. */
static void find_windows(struct joining *join)
{
    struct relation *sides[] = {&join->left, &join->right};
    bool has_over[] = {join->source->left->over != NULL, join->source->right->over != NULL};
    struct bounds bounds = {0};
    const bool needed_event_time = join->planner->needs_event_time;
    bounds_take(&bounds, join->planner, sides[0], sides[1], join->source->on);
    bounds_take(&bounds, join->planner, sides[0], sides[1], join->where);
    if (join->planner->is_final) {
        settle_final_bounds(join, &bounds, needed_event_time);
    }
    if ((join->planner->is_standard || join->source->within_ms > 0) && !has_over[0] &&
        !has_over[1]) {
        join->left.parts = NULL;
        standard_windows(join, &bounds);
        return;
    }
    chain_windows(join, &bounds);
    for (int i = 0; i < 2; i++) {
        sides[i]->extent_ms = has_over[i] ? sides[i]->extent_ms : bounds.extent_ms[i];
        int64_t spread = sides[i]->extent_ms + sides[i]->spread_ms;
        join->out->spread_ms = spread > join->out->spread_ms ? spread : join->out->spread_ms;
    }
    join->out->at_window_ends = sides[0]->at_window_ends && sides[1]->at_window_ends;
    if (has_over[0] || has_over[1] || sides[0]->parts ||
        (bounds.is_known[0] && bounds.is_known[1]) || join->out->at_window_ends) {
        return;
    }
    plan_warn(
        join->planner->plan, join->source->place,
        "write a OVER (RANGE INTERVAL '1' MINUTE PRECEDING) JOIN b, or add b.ROWTIME BETWEEN "
        "a.ROWTIME AND a.ROWTIME + INTERVAL '1' MINUTE",
        join->out->spread_ms > 0 && (bounds.is_known[0] || bounds.is_known[1])
            ? "ROWTIME has a bound in one direction only: the other side of this join has no window"
            : "this join has no window: only rows of the same millisecond match");
}

/* Whether it only compares the side's columns and literals, so that it cannot fail, nor hold for the
 * NULLs of an outer join further out. */
static bool is_plain_filter(const struct binder *side, const struct node *node)
{
    if (node->kind == NODE_NAME) {
        const struct visible *column = name_resolve(side, node, true);
        return column && !column->is_hidden;
    }
    return node->kind == NODE_LITERAL ||
           (node->arguments.count == 2 && is_among(node->name, " AND OR = <> < <= > >= ") &&
            is_plain_filter(side, node->arguments.list[0]) &&
            is_plain_filter(side, node->arguments.list[1]));
}

/* The join need not keep rows that WHERE will drop. */
static void filter_early(struct planner *planner, struct relation *side, const struct node *where)
{
    struct binder binder = {.planner = planner, .relation = side};
    if (is_plain_filter(&binder, where)) {
        struct expression *condition = bind_boolean(&binder, where, "WHERE");
        if (condition && relation_extend(planner, side, NULL)) {
            side->feed->where = condition;
            side->feed->filter.text = node_checksum(planner, 0, where);
        }
    } else if (is_call(where, "AND") && where->arguments.count == 2) {
        filter_early(planner, side, where->arguments.list[0]);
        filter_early(planner, side, where->arguments.list[1]);
    }
}

static struct op *join_streams(struct joining *join, struct expression *on)
{
    struct join_side *sides = join->sides = plan_take(join->planner, 2 * sizeof(*sides));
    if (!sides ||
        !relation_require_appends(join->planner, &join->left, join->source->place, "a join") ||
        !relation_require_appends(join->planner, &join->right, join->source->place, "a join")) {
        return NULL;
    }
    find_windows(join);
    if (join->where && join->source->join == JOIN_INNER) { /* FROM a, b WHERE a.id = b.id */
        take_key(join, join->where, true);
        if (join->planner->is_standard &&
            (join->is_unordered || join->left.clock == join->right.clock)) {
            filter_early(join->planner, &join->left, join->where);
            filter_early(join->planner, &join->right, join->where);
        }
    }
    enum join kind = join->source->join;
    const struct relation *relations[] = {&join->left, &join->right};
    for (int i = 0; i < 2; i++) {
        bool keeps = kind == JOIN_FULL || kind == (i == 0 ? JOIN_LEFT : JOIN_RIGHT);
        sides[i] = (struct join_side){relations[i]->width,
                                      relations[i]->types,
                                      is_endless(join, i) ? TIME_NEVER : relations[i]->extent_ms,
                                      join->keys[i],
                                      keeps,
                                      i == 0 ? join->left.parts : NULL};
        int64_t *longest = &join->planner->plan->window_ms;
        if (sides[i].extent_ms == TIME_NEVER) {
            join->planner->plan->has_unbounded = true;
        } else if (sides[i].extent_ms > *longest) {
            *longest = sides[i].extent_ms;
        }
    }
    widen_offsets(join);
    join->planner->plan->needs_order |= !join->is_unordered;
    return join_new(&join->planner->plan->arena, sides, join->key_count, on);
}

static struct op *look_up(struct joining *join, struct expression *on)
{
    struct join_side *left = plan_take(join->planner, sizeof(*left));
    if (join->source->join == JOIN_RIGHT || join->source->join == JOIN_FULL || join->left.table) {
        plan_error(join->planner, join->source->place, "stream LEFT JOIN table",
                   "a reference table must be on the right side of a JOIN or LEFT JOIN");
        return NULL;
    }
    if (!left) {
        return NULL;
    }
    const struct join_part own = {NULL, COLUMN_TIME, join->left.extent_ms};
    bool has_window = join->source->left->over && join->planner->plan->rules >= SQL_RULES_2;
    add_parts(join, has_window ? &own : join->left.parts, COLUMN_FIRST);
    join->out->spread_ms = join->left.spread_ms;
    join->out->is_updating = join->left.is_updating;
    join->out->retraction = join->left.retraction ? COLUMN_FIRST + join->left.retraction : 0;
    join->out->at_window_ends = join->left.at_window_ends;
    *left = (struct join_side){join->left.width,
                               join->left.types,
                               0,
                               join->keys[0],
                               join->source->join == JOIN_LEFT,
                               NULL};
    return lookup_new(&join->planner->plan->arena, join->right.table->rows, left, join->keys[1],
                      join->key_count, on);
}

static bool connect_sides(struct joining *join)
{
    struct planner *planner = join->planner;
    struct relation *out = join->out;
    struct op *first = out->feed;
    out->clock = join->left.clock;
    if (!first || join->right.table) {
        return plan_add(planner, first, out->own_time) &&
               relation_connect(planner, &join->left, first, 0);
    }
    const struct source *source = join->source;
    if (!planner->is_standard || source->within_ms > 0 || source->left->over ||
        source->right->over) {
        relation_require_one_clock(planner,
                                   relation_is_ordered(&join->left) ? &join->right : &join->left,
                                   source->place, "the join may miss pairs");
    }
    if (join->left.clock != join->right.clock && !join->is_unordered) {
        out->clock = first = align_new(&planner->plan->arena, join->sides);
        if (!plan_add(planner, first, true)) {
            return false;
        }
        first->next = out->feed;
    }
    bool is_connected = plan_add(planner, out->feed, out->own_time) &&
                        relation_connect(planner, &join->left, first, 0) &&
                        relation_connect(planner, &join->right, first, 1);
    if (join->left.width == join->right.width) { /* an error would not know whose row it shows */
        first->types = NULL;
    }
    plan_set_ttl(planner, out->feed, 0, join->source->left);
    plan_set_ttl(planner, out->feed, 1, join->source->right);
    return is_connected && (!join->is_unordered || relation_lose_order(planner, out));
}

/* A table with a key is read from its start, as for a join with a table that changes. */
static bool plan_right_side(struct joining *join, const struct select *select)
{
    struct planner *planner = join->planner;
    const struct source *source = join->source;
    const enum table_use outer = planner->table_use;
    if (planner->is_final && !source->right->query &&
        keyed_table_find(planner, source->right->name)) {
        planner->table_use = TABLE_RESULT;
    }
    bool is_good = plan_source(planner, source->right, select, &join->right);
    planner->table_use = outer;
    return is_good && (source->join == JOIN_INNER || source->join == JOIN_LEFT ||
                       relation_scan(planner, &join->right));
}

bool plan_join(struct planner *planner, const struct source *source, const struct select *select,
               struct relation *out)
{
    struct joining *join = plan_take(planner, sizeof(*join));
    if (!join) {
        return false;
    }
    *join =
        (struct joining){.planner = planner, .source = source, .where = select->where, .out = out};
    *out = (struct relation){.stream = SIZE_MAX, .is_join = true};
    if (!plan_source(planner, source->left, select, &join->left) ||
        !relation_scan(planner, &join->left)) {
        return false;
    }
    if (source_is_changing(planner, source->right, select)) {
        return plan_table_join(planner, source, select, &join->left, out);
    }
    if (!plan_right_side(join, select) ||
        !join_columns(planner, source, &join->left, &join->right, out)) {
        return false;
    }
    out->own_time = join->left.own_time || join->right.own_time;
    struct expression *on = NULL;
    for (int i = 0; i < 2; i++) {
        join->keys[i] = plan_take(planner, GROUP_KEYS_MAX * sizeof(struct expression *));
    }
    if (source->on && join->keys[1]) {
        struct binder binder = {.planner = planner, .relation = out};
        on = bind_boolean(&binder, source->on, "ON");
        if (!on) {
            return false;
        }
        take_key(join, source->on, false);
    }
    out->feed = join->right.table || join->left.table ? look_up(join, on) : join_streams(join, on);
    return connect_sides(join);
}
