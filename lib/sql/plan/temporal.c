/* The join of a stream with a table that changes: which time decides, and which key. */
#include "lib/sql/operator/temporal.h"
#include "lib/sql/plan/final.h"
#include "lib/sql/plan/nested.h"

struct table_join {
    struct planner *planner;
    const struct source *source;
    struct relation *stream, table;
    const struct node *as_of; /* NULL: the table's current rows are read */
    bool is_by_event;
    struct temporal_options options;
};

/* ---- the table ---- */

bool source_is_changing(struct planner *planner, struct source *source, const struct select *select)
{
    if (planner->is_final && !source->as_of && !follows_ksqldb(planner)) {
        return false; /* the join reads its last rows */
    }
    if (!source->query && !statement_find(planner, STATEMENT_VIEW, source->name)) {
        const struct statement *table = keyed_table_find(planner, source->name);
        return (source->as_of && !plan_table_find(planner->plan, source->name)) ||
               (table && is_changing_table(table));
    }
    if (!source->is_tried && planner->plan->rules >= SQL_RULES_2 &&
        (planner->is_standard || planner->script->has_standard)) {
        plan_try_source(planner, source, select);
    }
    return source->as_of || source->is_updating;
}

/* It is read as it arrives, whatever the stream waits for. */
static bool plan_table_side(struct table_join *join, const struct select *select)
{
    struct planner *planner = join->planner;
    const struct source *source = join->source->right;
    const struct planner outer = *planner;
    bool is_declared = !source->query && keyed_table_find(planner, source->name);
    join->options.is_declared = is_declared;
    planner->table_use = is_declared || join->is_by_event ? TABLE_CHANGES : TABLE_RESULT;
    planner->has_event_time = source->needs_event_time && !planner->is_trial;
    planner->demand = (struct demand){.retractions = true};
    planner->table_inputs = 0;
    planner->is_final = false;
    bool is_good = plan_source(planner, source, select, &join->table);
    planner->awaited_inputs |= join->is_by_event ? planner->table_inputs : 0;
    planner->table_inputs |= outer.table_inputs;
    planner->table_use = outer.table_use;
    planner->is_final = outer.is_final;
    planner->has_event_time = outer.has_event_time;
    planner->needs_event_time = outer.needs_event_time;
    planner->demand = outer.demand;
    if (is_good && join->table.own_time) {
        plan_error(
            planner, source->place,
            "define it by a view without a window, and name the WATERMARK column instead of ROWTIME",
            "the rows of this table wait for event time, so its last changes would be missed");
        return false;
    }
    if (is_good && !join->table.has_key) {
        plan_error(
            planner, source->place,
            "declare a PRIMARY KEY, or select QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY t DESC) = 1; put further conditions into ON",
            "this is not a table with one row for each key");
        return false;
    }
    return is_good;
}

/* ---- time ---- */

static const struct visible *event_time_column(const struct relation *rows)
{
    for (const struct visible *c = rows->columns; c < rows->columns + rows->count; c++) {
        if (c->is_event_time && offset_is_exact(c->offset) && c->offset.low_ms == 0) {
            return c;
        }
    }
    return NULL;
}

/* Without AS OF, ksqlDB's rule holds: by event time, if both declare one. */
static const struct node *implied_time(const struct table_join *join)
{
    const struct source *source = join->source->right;
    const struct statement *table = keyed_table_find(join->planner, source->name);
    const struct visible *time = event_time_column(join->stream);
    if (!follows_ksqldb(join->planner)) {
        plan_warn(join->planner->plan, source->place,
                  "say so: JOIN t FOR SYSTEM_TIME AS OF PROCTIME() AS alias",
                  "each row is joined once, with the table's current row: later changes of the "
                  "table do not update the result");
    } else if (time && table && table->event_time.time && !table->event_time.is_implicit) {
        return made_column(join->planner, source->place, join->stream,
                           (size_t)(time - join->stream->columns));
    }
    return NULL;
}

/* NULL: the stream's rows have not waited, or no longer know when they arrived. */
static const struct node *arrival_column(const struct table_join *join)
{
    const struct relation *stream = join->stream;
    for (size_t i = 0; stream->own_time && i < stream->count; i++) {
        if (bytes_equal(stream->columns[i].name, bytes_of_string(ARRIVAL_COLUMN))) {
            return made_column(join->planner, join->source->place, stream, i);
        }
    }
    return NULL;
}

/* Behind the watermark, only its input still knows that a column is PROCTIME(). */
static bool names_arrival_time(const struct planner *planner, const struct node *node)
{
    bool names = false;
    for (size_t i = 0; node->kind == NODE_NAME && i < planner->plan->input_count; i++) {
        const struct relation *rows = &planner->inputs[i].rows;
        for (size_t k = 0; k < rows->count; k++) {
            names |= offset_is_exact(rows->columns[k].offset) &&
                     is_same_in_any_case(rows->columns[k].name, node->name);
        }
    }
    return names;
}

static bool choose_time(struct table_join *join)
{
    struct planner *planner = join->planner;
    struct binder binder = {.planner = planner, .relation = join->stream};
    const struct node *node =
        join->source->right->as_of ? join->source->right->as_of : implied_time(join);
    node = node && !is_call(node, "ARRIVAL TIME") ? node : arrival_column(join);
    if (!node) {
        return true;
    }
    if (!time_offset_of(&binder, node).is_known && names_arrival_time(planner, node)) {
        bool waits = planner->watermark && join->stream->clock == planner->watermark;
        join->options.watermark = waits ? planner->watermark : NULL;
        join->options.lag_ms = join->stream->spread_ms;
        join->as_of = waits ? node : NULL;
        return bind_node(&binder, node) != NULL;
    }
    struct time_offset offset = time_attribute(&binder, node, "FOR SYSTEM_TIME");
    if (offset.high_ms > 0) {
        plan_error(planner, node->place, "use the time attribute itself",
                   "a table cannot be read as of a later time than the row's");
    }
    join->is_by_event = join->stream->own_time || mentions_event_time(&binder, node);
    join->options.lag_ms = -offset.low_ms;
    join->as_of = join->is_by_event || offset.low_ms < 0 ? node : NULL;
    return offset.is_known && offset.high_ms <= 0;
}

/* Debezium's deletions have the old row's time. So do those of SQL if their writer has no event time,
 * which a reader cannot know. */
static void warn_of_deletion_times(struct plan *plan, const struct statement *table)
{
    if (!table || !(table->format.is_debezium || table->deletions == DELETIONS_WRITTEN)) {
        return;
    }
    for (const struct definition *d = table->columns; d; d = d->next) {
        if (d->is_metadata && mentions_name(table->event_time.time, d->name)) {
            return;
        }
    }
    plan_warn(
        plan, table->name_place,
        table->format.is_debezium
            ? "declare the WATERMARK for a column t TIMESTAMP METADATA FROM 'value.source.timestamp'"
            : "let its writer select its input's WATERMARK column, or use METADATA FROM 'timestamp'",
        "if a deletion in this table has the time of the deleted row, earlier rows lose their partner");
}

static bool bind_times(struct table_join *join)
{
    struct planner *planner = join->planner;
    struct binder binder = {.planner = planner, .relation = join->stream};
    const struct visible *version = join->is_by_event ? event_time_column(&join->table) : NULL;
    struct expression **times = join->options.times;
    if (join->is_by_event && !version) {
        plan_error(
            planner, join->source->right->place,
            "declare its WATERMARK, and select that column in a view; or read its current rows: FOR SYSTEM_TIME AS OF PROCTIME()",
            "a join by event time needs the event time of the table's rows");
        return false;
    }
    if (!join->as_of) {
        return true;
    }
    if (version) {
        column_note_read(planner, version);
        struct plan *plan = planner->plan;
        for (size_t i = 0; i < plan->input_count; i++) {
            if (planner->awaited_inputs >> i & 1) {
                struct bytes name = plan->streams[plan->inputs[i].stream].name;
                warn_of_deletion_times(plan, keyed_table_find(planner, name));
            }
        }
    }
    times[TEMPORAL_STREAM] = bind_as(&binder, join->as_of, type_of(TYPE_TIMESTAMP), "AS OF");
    times[TEMPORAL_TABLE] = expression_column(&planner->plan->arena, type_of(TYPE_TIMESTAMP),
                                              version ? version->index : COLUMN_TIME);
    return times[TEMPORAL_STREAM] && times[TEMPORAL_TABLE];
}

/* ---- the key ---- */

static void take_key_part(struct table_join *join, const struct node *name,
                          const struct node *other)
{
    struct sql_errors ignored = {0};
    struct planner quiet = *join->planner;
    struct binder stream = {.planner = &quiet, .relation = join->stream};
    struct binder table = {.planner = &quiet, .relation = &join->table};
    quiet.errors = &ignored;
    const struct visible *column =
        name->kind == NODE_NAME ? name_resolve(&table, name, true) : NULL;
    struct expression *value = column && column->key_part ? bind_node(&stream, other) : NULL;
    struct expression *key = value ? bind_node(&table, name) : NULL;
    struct type common;
    if (key && nested_align(&quiet, &value, &key) &&
        plan_common(&quiet, value->type, key->type, &common)) {
        struct join_side *sides = join->options.sides;
        value = type_is_quotient(common) ? quotient_key(&quiet, value) : value;
        sides[TEMPORAL_STREAM].keys[column->key_part - 1] = plan_convert(&quiet, value, common);
        sides[TEMPORAL_TABLE].keys[column->key_part - 1] = plan_convert(&quiet, key, common);
    }
}

static void take_equalities(struct table_join *join, const struct node *node)
{
    for (size_t i = 0; node && i < node->arguments.count; i++) {
        if (is_call(node, "AND")) {
            take_equalities(join, node->arguments.list[i]);
        } else if (is_call(node, "=")) {
            take_key_part(join, node->arguments.list[i], node->arguments.list[!i]);
        }
    }
}

static bool bind_keys(struct table_join *join, const struct node *where)
{
    const struct relation *relations[] = {join->stream, &join->table};
    size_t count = join->options.key_count = join->table.key_count;
    for (int i = 0; i < 2; i++) {
        join->options.sides[i] = (struct join_side){
            .width = relations[i]->width,
            .types = relations[i]->types,
            .keys = plan_take(join->planner, (count + 1) * sizeof(struct expression *)),
            .keeps = i == TEMPORAL_STREAM && join->source->join == JOIN_LEFT};
        if (!join->options.sides[i].keys) {
            return false;
        }
    }
    take_equalities(join, join->source->join == JOIN_INNER ? where : NULL);
    take_equalities(join, join->source->on);
    for (size_t i = 0; i < count; i++) {
        if (!join->options.sides[0].keys[i] || !join->options.sides[1].keys[i]) {
            plan_error(
                join->planner, join->source->place,
                "write ON s.k = t.k for each column of its PRIMARY KEY, PARTITION BY or GROUP BY",
                "the join must compare the table's whole key, but lacks its column %zu", i + 1);
            return false;
        }
    }
    return !join->planner->plan->arena.failed;
}

/* ---- the whole ---- */

static bool check_form(const struct table_join *join)
{
    const struct source *source = join->source;
    if (source->join == JOIN_RIGHT || source->join == JOIN_FULL || join->stream->table ||
        join->stream->is_updating) {
        plan_error(
            join->planner, source->place,
            "write stream [LEFT] JOIN table; a stream has no PRIMARY KEY, and its rows are final",
            "a table that changes can only be joined to a stream on its left");
        return false;
    }
    if (join->planner->is_final && !relation_is_ordered(join->stream)) {
        plan_error(join->planner, source->place,
                   "join the table first, in an inner SELECT without subqueries",
                   "a join with a table that changes needs rows in the order of time");
        return false;
    }
    if (source->within_ms > 0 || source->left->over || source->right->over) {
        plan_error(join->planner, source->place, "remove WITHIN or OVER",
                   "a join with a table has no window");
        return false;
    }
    return true;
}

/* The result has the stream's rows, in their order and with their time. */
static bool add_operator(struct table_join *join, struct relation *out)
{
    struct planner *planner = join->planner;
    const struct relation *stream = join->stream;
    join->options.deletion = join->table.retraction;
    struct op *op = out->feed = temporal_new(&planner->plan->arena, &join->options);
    if (!op || !relation_connect_table(planner, &join->table, op, TEMPORAL_TABLE) ||
        !plan_add(planner, op, stream->own_time) ||
        !relation_connect(planner, stream, op, TEMPORAL_STREAM)) {
        return false;
    }
    op->clock = stream->clock ? stream->clock : op; /* never the table's */
    op->shown = NULL;
    op->filter.text = node_checksum(planner, 0, join->as_of);
    out->own_time = stream->own_time;
    out->clock = stream->clock;
    out->spread_ms = stream->spread_ms;
    out->at_window_ends = stream->at_window_ends;
    planner->plan->needs_order = planner->plan->has_unbounded = true;
    return true;
}

bool plan_table_join(struct planner *planner, const struct source *source,
                     const struct select *select, struct relation *stream, struct relation *out)
{
    struct table_join join = {.planner = planner, .source = source, .stream = stream};
    if (!check_form(&join) || !choose_time(&join) || !plan_table_side(&join, select) ||
        !bind_times(&join) || !join_columns(planner, source, stream, &join.table, out)) {
        return false;
    }
    for (size_t i = 0; i + 1 < out->count; i++) {
        struct visible *column = &out->columns[i + 1];
        column->is_side_time = i < stream->count && stream->columns[i].is_side_time;
        if (i < stream->count) {
            column->rising = stream->columns[i].rising;
        } else {
            column->is_event_time = column->copies_event_time = column->is_rowtime = false;
            column_set_offset(planner, column, (struct time_offset){0});
        }
    }
    struct binder binder = {.planner = planner, .relation = out};
    join.options.on = source->on ? bind_boolean(&binder, source->on, "ON") : NULL;
    return (join.options.on || !source->on) && bind_keys(&join, select->where) &&
           add_operator(&join, out);
}
