/* FROM: streams, queries within, joins and reference tables. */
#include <stdio.h>

#include "apps/analytics/plan/internal.h"

bool plan_add(struct planner *planner, struct op *op, bool own_time)
{
    struct plan *plan = planner->plan;
    if (!op || plan->operator_count == PLAN_OPERATORS_MAX) {
        planner->failed = true;
        return false;
    }
    op->flow = &plan->flow;
    op->pump = planner->pump;
    op->line = planner->line;
    op->own_time = own_time;
    plan->operators[plan->operator_count++] = op;
    return true;
}

/* Hidden columns are no part of a row that people see. */
static const bool *shown_of(struct planner *planner, const struct relation *relation)
{
    bool *shown = plan_take(planner, relation->width * sizeof(bool));
    for (size_t i = 0; shown && i < relation->count; i++) {
        shown[relation->columns[i].index] |= !relation->columns[i].is_hidden;
    }
    return shown;
}

bool relation_connect(struct planner *planner, const struct relation *relation, struct op *reader,
                      unsigned side)
{
    bool is_first = reader->types == NULL; /* of a stream's writers */
    reader->clock = is_first || reader->clock == relation->clock ? relation->clock : reader;
    reader->has_row_times |= !relation->at_window_ends;
    reader->types = relation->types;
    reader->width = relation->width;
    reader->shown = relation->count > 0 ? shown_of(planner, relation) : NULL;
    if (!relation->is_stream) {
        relation->feed->next = reader;
        relation->feed->side = side;
        return true;
    }
    if (relation->stream != SIZE_MAX) {
        planner->plan->streams[relation->stream].is_read = true;
    }
    bool is_subscribed = stream_op_subscribe(&planner->plan->arena, relation->feed, reader, side);
    planner->failed |= !is_subscribed;
    return is_subscribed;
}

/* ---- streams and tables ---- */

static void add_column(struct relation *relation, struct bytes source, const char *name,
                       struct type type, size_t index)
{
    relation->columns[relation->count++] = (struct visible){.source = source,
                                                            .name = bytes_of_string(name),
                                                            .type = type,
                                                            .index = index,
                                                            .is_hidden = true};
}

static bool from_columns(struct planner *planner, const struct record_column *columns, size_t count,
                         struct bytes alias, struct relation *out)
{
    enum { HIDDEN = 5 };
    out->columns = plan_take(planner, (count + HIDDEN) * sizeof(struct visible));
    for (size_t i = 0; out->columns && i < count; i++) {
        out->columns[out->count++] = (struct visible){.source = alias,
                                                      .name = columns[i].name,
                                                      .type = columns[i].type,
                                                      .index = COLUMN_FIRST + i};
    }
    return out->columns != NULL;
}

static bool from_stream(struct planner *planner, const struct plan_stream *stream,
                        struct bytes alias, struct relation *out)
{
    out->feed = stream->op;
    out->is_stream = true;
    out->stream = (size_t)(stream - planner->plan->streams);
    out->width = stream->width;
    out->types = stream->types;
    out->own_time = stream->own_time;
    out->clock = stream->op->clock;
    out->at_window_ends = stream->kind == STREAM_INNER && !stream->op->has_row_times;
    if (!from_columns(planner, stream->columns, stream->count, alias, out)) {
        return false;
    }
    struct type time = type_of(TYPE_TIMESTAMP), text = type_of(TYPE_VARCHAR);
    for (size_t i = 0; i < out->count; i++) {
        out->columns[i].any_case = stream->any_case;
    }
    add_column(out, alias, "ROWTIME", time, COLUMN_TIME);
    out->columns[out->count - 1].is_rowtime = true;
    if (stream->kind == STREAM_INPUT) {
        add_column(out, alias, "APPROXIMATE_ARRIVAL_TIME", time, COLUMN_TIME);
        add_column(out, alias, "PARTITION_KEY", text, COLUMN_KEY);
        add_column(out, alias, "SEQUENCE_NUMBER", text, COLUMN_FIRST + stream->count);
        add_column(out, alias, "SHARD_ID", text, COLUMN_FIRST + stream->count + 1);
    }
    return true;
}

static bool unknown_source(struct planner *planner, const struct source *source)
{
    struct bytes names[PLAN_STREAMS_MAX];
    char hint[256];
    size_t count = 0;
    for (; count < planner->plan->stream_count; count++) {
        names[count] = planner->plan->streams[count].name;
    }
    struct bytes near = name_nearest(source->name, names, count);
    if (near.size > 0) {
        (void)snprintf(hint, sizeof(hint), "did you mean \"%.*s\"?", NAME_ARGUMENTS(near));
    } else {
        (void)snprintf(hint, sizeof(hint),
                       "declare it with CREATE INPUT \"%.*s\" FROM STREAM 'name' …",
                       NAME_ARGUMENTS(source->name));
    }
    plan_error(planner, source->place, hint, "there is no stream \"%.*s\"",
               NAME_ARGUMENTS(source->name));
    return false;
}

/* AS x(a, b): other names for the columns that can be seen. */
static bool rename_columns(struct planner *planner, const struct source *source,
                           struct relation *out)
{
    size_t next = 0;
    for (size_t i = 0; i < out->count && next < source->columns.count; i++) {
        struct visible *column = &out->columns[i];
        if (column->is_hidden) {
            continue;
        }
        if (column->record.size > 0) { /* a record has one name for all its columns */
            struct bytes record = column->record;
            for (; i < out->count && bytes_equal(out->columns[i].record, record); i++) {
                out->columns[i].record = source->columns.list[next]->name;
            }
            i--;
        } else {
            column->name = source->columns.list[next]->name;
        }
        next++;
    }
    if (next < source->columns.count) {
        plan_error(planner, source->columns.list[next]->place, NULL, "there are only %zu columns",
                   next);
    }
    return next == source->columns.count;
}

static bool one_source(struct planner *planner, const struct source *source,
                       const struct window *named, struct relation *out)
{
    struct bytes alias = source->alias.size > 0 ? source->alias : source->name;
    const struct window *over = source->over;
    *out = (struct relation){.stream = SIZE_MAX};
    bool is_good;
    if (source->query) {
        is_good = plan_query(planner, source->query, NULL, out);
    } else if (source->call) {
        is_good = plan_table_function(planner, source->call, out);
    } else {
        const struct plan_stream *stream = plan_stream_find(planner->plan, source->name);
        out->table = stream ? NULL : plan_table_find(planner->plan, source->name);
        if (!stream && !out->table) {
            stream = plan_discover(planner, source->name, source->place);
        }
        if (!stream && !out->table) {
            return unknown_source(planner, source);
        }
        if (out->table) {
            out->types = out->table->types;
            out->width = COLUMN_FIRST + out->table->count;
            is_good = from_columns(planner, out->table->columns, out->table->count, alias, out);
        } else {
            is_good = from_stream(planner, stream, alias, out);
        }
    }
    for (size_t i = 0; is_good && i < out->count; i++) {
        out->columns[i].source = alias;
    }
    while (over && over->is_reference) {
        const struct window *found = named;
        while (found && !bytes_equal(found->name, over->name)) {
            found = found->next;
        }
        if (!found) {
            plan_error(planner, over->place, "WINDOW name AS (RANGE INTERVAL … PRECEDING)",
                       "there is no window \"%.*s\"", NAME_ARGUMENTS(over->name));
            return false;
        }
        over = found;
    }
    if (over && over->is_rows) {
        plan_error(planner, over->place, "RANGE INTERVAL '1' MINUTE PRECEDING",
                   "a join over a number of rows is not supported");
        return false;
    }
    out->extent_ms = over ? over->extent : 0;
    return is_good && (source->columns.count == 0 || rename_columns(planner, source, out));
}

/* ---- joins ---- */

struct joining {
    struct planner *planner;
    const struct source *source;
    const struct node *where; /* of the SELECT; NULL: it has none */
    struct relation left, right, *out;
    struct join_side *sides;
    struct expression **keys[2];
    size_t key_count;
};

/* The columns of both sides in the rows that come out. */
static bool both_columns(struct joining *join)
{
    struct relation *left = &join->left, *right = &join->right, *out = join->out;
    out->width = COLUMN_FIRST + left->width + right->width;
    out->types = plan_take(join->planner, out->width * sizeof(struct type));
    out->columns =
        plan_take(join->planner, (left->count + right->count + 1) * sizeof(struct visible));
    if (!out->types || !out->columns || !left->types || !right->types) {
        return false;
    }
    out->types[COLUMN_TIME] = type_of(TYPE_TIMESTAMP);
    out->types[COLUMN_KEY] = type_of(TYPE_VARCHAR);
    memcpy(out->types + COLUMN_FIRST, left->types, left->width * sizeof(struct type));
    memcpy(out->types + COLUMN_FIRST + left->width, right->types,
           right->width * sizeof(struct type));
    add_column(out, bytes_of(NULL, 0), "ROWTIME", type_of(TYPE_TIMESTAMP), COLUMN_TIME);
    for (size_t i = 0; i < left->count + right->count; i++) {
        bool is_left = i < left->count;
        struct visible column = is_left ? left->columns[i] : right->columns[i - left->count];
        column.index += COLUMN_FIRST + (is_left ? 0 : left->width);
        if (!right->table && column.rising) { /* a side's time is not that of the pair */
            column.is_side_time = column.rising->is_time;
            column.rising = NULL;
        }
        out->columns[out->count++] = column;
    }
    return true;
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
        bool is_key = b && type_common(a->type, b->type, &common) && !constant_of(a, &constant) &&
                      !constant_of(b, &constant);
        if (is_key && common.kind == TYPE_DECIMAL && common.precision == DECIMAL_DIGITS_MAX) {
            /* It may not hold both sides. The condition tells fractions apart that become equal. */
            common = type_of(TYPE_NUMBER);
        }
        if (is_key && join->right.table && !a->run && !b->run && b->index >= COLUMN_FIRST) {
            plan_table_note_key(join->planner->plan, join->right.table, b->index - COLUMN_FIRST,
                                a->type);
        }
        if (is_key) {
            struct arena *arena = &join->planner->plan->arena;
            join->keys[0][join->key_count] = expression_convert(arena, a, common);
            join->keys[1][join->key_count++] = expression_convert(arena, b, common);
            return;
        }
    }
}

/* A side without OVER gets the window that the conditions on ROWTIME need. */
static void find_windows(struct joining *join)
{
    struct relation *sides[] = {&join->left, &join->right};
    bool has_over[] = {join->source->left->over != NULL, join->source->right->over != NULL};
    struct bounds bounds = {0};
    bounds_take(&bounds, join->planner, sides[0], sides[1], join->source->on);
    bounds_take(&bounds, join->planner, sides[0], sides[1], join->where);
    for (int i = 0; i < 2; i++) {
        sides[i]->extent_ms = has_over[i] ? sides[i]->extent_ms : bounds.extent_ms[i];
        int64_t spread = sides[i]->extent_ms + sides[i]->spread_ms;
        join->out->spread_ms = spread > join->out->spread_ms ? spread : join->out->spread_ms;
    }
    join->out->at_window_ends = sides[0]->at_window_ends && sides[1]->at_window_ends;
    if (has_over[0] || has_over[1] || (bounds.is_known[0] && bounds.is_known[1]) ||
        join->out->at_window_ends) {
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

static struct op *join_streams(struct joining *join, struct expression *on)
{
    struct join_side *sides = join->sides = plan_take(join->planner, 2 * sizeof(*sides));
    if (!sides) {
        return NULL;
    }
    find_windows(join);
    if (join->where && join->source->join == JOIN_INNER) { /* FROM a, b WHERE a.id = b.id */
        take_key(join, join->where, true);
    }
    enum join kind = join->source->join;
    const struct relation *relations[] = {&join->left, &join->right};
    for (int i = 0; i < 2; i++) {
        bool keeps = kind == JOIN_FULL || kind == (i == 0 ? JOIN_LEFT : JOIN_RIGHT);
        sides[i] = (struct join_side){relations[i]->width, relations[i]->types,
                                      relations[i]->extent_ms, join->keys[i], keeps};
        int64_t *longest = &join->planner->plan->window_ms;
        *longest = sides[i].extent_ms > *longest ? sides[i].extent_ms : *longest;
    }
    join->planner->plan->needs_order = true;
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
    join->out->spread_ms = join->left.spread_ms;
    join->out->at_window_ends = join->left.at_window_ends;
    *left = (struct join_side){join->left.width, join->left.types, 0, join->keys[0],
                               join->source->join == JOIN_LEFT};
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
    if (join->left.clock != join->right.clock) {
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
    return is_connected;
}

bool plan_source(struct planner *planner, const struct source *source, const struct select *select,
                 struct relation *out)
{
    if (source->join == JOIN_NONE) {
        return one_source(planner, source, select->windows, out);
    }
    struct joining *join = plan_take(planner, sizeof(*join));
    if (!join) {
        return false;
    }
    *join =
        (struct joining){.planner = planner, .source = source, .where = select->where, .out = out};
    *out = (struct relation){.stream = SIZE_MAX, .is_join = true};
    if (!plan_source(planner, source->left, select, &join->left) ||
        !plan_source(planner, source->right, select, &join->right) || !both_columns(join)) {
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
