/* Statements with a query: in which order, in which dialect and by which time they are planned. */
#include "lib/sql/plan/internal.h"

/* ---- what reads what ---- */

static bool select_reads(const struct planner *planner, const struct select *select,
                         struct bytes name);

static bool node_reads(const struct planner *planner, const struct node *node, struct bytes name)
{
    for (size_t i = 0; node && i < node->arguments.count; i++) {
        const struct node *argument = node->arguments.list[i];
        if (argument->kind == NODE_QUERY && select_reads(planner, argument->query, name)) {
            return true;
        }
    }
    return false;
}

static bool source_reads(const struct planner *planner, const struct source *source,
                         struct bytes name)
{
    return source && plan_spend(planner, 1) &&
           ((!source->query && !source->call && is_same_name(planner, source->name, name)) ||
            (source->query && select_reads(planner, source->query, name)) ||
            node_reads(planner, source->call, name) || source_reads(planner, source->left, name) ||
            source_reads(planner, source->right, name));
}

static bool select_reads(const struct planner *planner, const struct select *select,
                         struct bytes name)
{
    for (; select; select = select->union_all) {
        bool reads = source_reads(planner, select->from, name);
        for (size_t i = 0; !reads && i < select->subqueries.count; i++) {
            reads = select_reads(planner, select->subqueries.list[i]->query, name);
        }
        if (reads) {
            return true;
        }
    }
    return false;
}

bool is_selected_from(const struct planner *planner, struct bytes name)
{
    const struct statement *s = planner->statements;
    while (s && !select_reads(planner, s->select, name)) {
        s = s->next;
    }
    return s != NULL;
}

static bool has_statement(const struct planner *planner, enum statement_kind kind)
{
    const struct statement *s = planner->statements;
    while (s && s->kind != kind) {
        s = s->next;
    }
    return s != NULL;
}

/* ---- trials ---- */

/* Drops the operators from `first` on, but for the streams of inputs that were discovered. */
static void discard_operators(struct plan *plan, size_t first)
{
    size_t kept = first;
    for (size_t i = first; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        bool is_input = false;
        for (size_t k = 0; k < plan->input_count; k++) {
            is_input |= plan->streams[plan->inputs[k].stream].op == op;
        }
        plan->operators[i] = NULL;
        if (is_input) {
            plan->operators[kept++] = op;
        } else if (op) {
            operator_release(op);
        }
    }
    plan->operator_count = kept;
}

static struct planner trial_of(const struct planner *planner, struct sql_errors *errors)
{
    struct planner trial = *planner;
    trial.errors = errors;
    trial.is_trial = trial.is_checking = true;
    trial.failed = trial.needs_event_time = trial.has_event_time = false;
    return trial;
}

/* What a trial changes in the plan. */
struct before_trial {
    size_t operator_count, warning_count;
    bool needs_order, has_unbounded;
    int64_t window_ms;
};

static struct before_trial trial_begin(const struct plan *plan)
{
    return (struct before_trial){plan->operator_count, plan->warnings.count, plan->needs_order,
                                 plan->has_unbounded, plan->window_ms};
}

static void trial_end(struct plan *plan, const struct before_trial *before)
{
    discard_operators(plan, before->operator_count);
    plan->needs_order = before->needs_order;
    plan->has_unbounded = before->has_unbounded;
    plan->window_ms = before->window_ms;
    plan->warnings.count = before->warning_count;
}

struct tried {
    bool is_valid, is_updating;
};

/* Plans the query and discards the result. Sets needs_event_time. */
static struct tried try_out(struct planner *planner, const struct select *select,
                            struct sql_errors *errors)
{
    const struct before_trial before = trial_begin(planner->plan);
    struct planner trial = trial_of(planner, errors);
    struct relation rows;
    bool is_valid = plan_query(&trial, select, NULL, &rows) && !trial.failed;
    const struct tried tried = {is_valid, is_valid && rows.is_updating};
    planner->needs_event_time = trial.needs_event_time;
    trial_end(planner->plan, &before);
    return tried;
}

static bool try_query(struct planner *planner, const struct select *select,
                      struct sql_errors *errors)
{
    return try_out(planner, select, errors).is_valid;
}

void plan_try_source(struct planner *planner, struct source *source, const struct select *select)
{
    const struct before_trial before = trial_begin(planner->plan);
    struct planner trial = trial_of(planner, plan_take(planner, sizeof(struct sql_errors)));
    struct relation rows;
    trial.table_use = TABLE_RESULT;
    trial.is_final = false;
    source->is_tried = true;
    source->is_updating =
        trial.errors && plan_source(&trial, source, select, &rows) && rows.is_updating;
    source->needs_event_time = trial.needs_event_time;
    trial_end(planner->plan, &before);
}

static bool has_watermarks(const struct planner *planner)
{
    bool has = false;
    for (size_t i = 0; i < planner->plan->input_count; i++) {
        has |= planner->inputs[i].event_time.time != NULL;
    }
    return has;
}

static bool is_bounded_statement(const struct planner *planner, const struct statement *s)
{
    return planner->given && planner->given->is_bounded && !s->emits_changes;
}

/* Sets is_final and has_no_late_rows. A table with a key still gets the changes of a query that can give them,
 * since only they delete its rows. */
static void choose_final(struct planner *planner, const struct statement *s,
                         const struct target *target)
{
    struct sql_errors ignored = {0};
    bool is_final = is_bounded_statement(planner, s) && planner->is_standard;
    planner->has_no_late_rows = is_final;
    planner->has_late_rows |= !is_final;
    bool writes_table =
        target ? target->stream->deletion || keyed_table_find(planner, s->target)
               : s->kind == STATEMENT_VIEW && statement_find(planner, STATEMENT_OUTPUT, s->name);
    if (is_final && writes_table && !s->select->has_limit) {
        planner->demand.retractions = true;
        is_final = !try_out(planner, s->select, &ignored).is_updating;
    }
    planner->is_final = is_final;
}

static bool plan_statement(struct planner *planner, const struct statement *s,
                           const struct target *target, struct relation *out)
{
    struct sql_errors ignored = {0};
    struct bytes name = arena_copy(&planner->plan->arena, s->name);
    planner->pump = name.size > 0 ? (const char *)name.data : "";
    planner->line = s->place.line;
    planner->ttl_ms = s->ttl_ms;
    planner->is_standard = s->dialect == DIALECT_STANDARD;
    planner->is_final = planner->has_no_late_rows = false;
    if (s->dialect == DIALECT_EITHER) { /* old rules: Kinesis's, if the SELECT is valid there */
        planner->is_standard =
            planner->script->has_standard || !try_query(planner, s->select, &ignored);
    }
    choose_final(planner, s, target);
    planner->demand.retractions = !target && !planner->is_final && planner->given &&
                                  planner->given->wants_retractions &&
                                  !has_statement(planner, STATEMENT_OUTPUT);
    if (planner->demand.retractions) {
        planner->demand.retractions = try_query(planner, s->select, &ignored);
    }
    planner->writes_deletions =
        target ? target->stream->deletion != 0 : s->deletions == DELETIONS_WRITTEN;
    planner->loses_rows = false;
    planner->outermost = s->select;
    planner->has_event_time = has_watermarks(planner);
    if (planner->has_event_time && planner->is_standard &&
        !(target && is_selected_from(planner, s->target))) {
        (void)try_query(planner, s->select, &ignored);
        planner->has_event_time = planner->needs_event_time;
    }
    planner->demand.retractions |= planner->writes_deletions;
    bool before = planner->failed;
    planner->failed = false; /* one statement's errors do not hide another's */
    bool is_planned = plan_query(planner, s->select, target, out);
    planner->demand.retractions = false;
    planner->failed |= before || !is_planned;
    return is_planned;
}

/* ---- the statements ---- */

/* Whether an update of a row may give it another PRIMARY KEY in the target. */
static bool changes_target_key(const struct planner *planner, const struct target *target,
                               const struct relation *rows)
{
    const struct statement *table = keyed_table_find(planner, target->stream->name);
    bool changes = false;
    for (size_t i = 0; table && i < target->count; i++) {
        struct bytes name = target->stream->columns[target->places ? target->places[i] : i].name;
        for (size_t k = 0; rows->columns[i].may_change && k < table->names.count; k++) {
            changes |= mentions_name(table->names.list[k], name);
        }
    }
    return changes;
}

static void note_inserted(struct planner *planner, const struct target *target,
                          const struct relation *rows, struct plan_stream *stream)
{
    if (!stream->inserted) {
        stream->inserted = plan_take(planner, (stream->count + 1) * sizeof(*stream->inserted));
    }
    for (size_t i = 0; stream->inserted && i < target->count; i++) {
        struct inserted_column *column = &stream->inserted[target->places ? target->places[i] : i];
        const struct node *zone = rows->columns[i].zone;
        column->zone = common_zone(planner, column->is_written ? column->zone : zone, zone);
        column->is_written = true;
        column->may_change |= rows->columns[i].may_change;
    }
}

static void add_writer(struct planner *planner, const struct statement *s,
                       const struct target *target, struct plan_stream *stream)
{
    struct relation rows;
    if (plan_statement(planner, s, target, &rows)) {
        stream->is_updating |= rows.is_updating;
        stream->loses_rows |=
            rows.is_updating && (planner->loses_rows || changes_target_key(planner, target, &rows));
        stream->own_time |= rows.own_time;
        stream->has_key = rows.has_key && stream->writers == 0;
        stream->writers++;
        note_inserted(planner, target, &rows, stream);
        planner->plan->needs_order |= stream->writers > 1;
        (void)relation_write(planner, &rows, stream);
    }
}

/* A union cannot pass retractions on, so each of its parts is inserted by itself. */
static void add_union_writers(struct planner *planner, const struct statement *s,
                              const struct target *target, struct plan_stream *stream)
{
    struct statement insert = *s;
    for (const struct select *part = s->select; part; part = part->union_all) {
        insert.select = plan_take(planner, sizeof(*part));
        if (insert.select) {
            *insert.select = *part;
            insert.select->union_all = NULL;
            add_writer(planner, &insert, target, stream);
        }
    }
}

static void plan_pump(struct planner *planner, const struct statement *s)
{
    struct plan *plan = planner->plan;
    struct plan_stream *stream = plan_stream_find(plan, s->target);
    if (statement_find(planner, STATEMENT_VIEW, s->target)) {
        plan_error(planner, s->target_place, "add this SELECT to that query with UNION ALL",
                   "\"%.*s\" is defined by a query, so nothing can be inserted into it",
                   NAME_ARGUMENTS(s->target));
        return;
    }
    if (!stream || stream->kind != STREAM_INNER) {
        plan_error(planner, s->target_place,
                   s->dialect == DIALECT_STANDARD
                       ? "declare it: CREATE TABLE name (column type, …) WITH ('stream' = 'name')"
                   : stream ? "create it with CREATE STREAM"
                            : "CREATE STREAM … comes first",
                   stream ? "\"%.*s\" is not a stream that a pump can insert into"
                          : "there is no stream \"%.*s\"",
                   NAME_ARGUMENTS(s->target));
        return;
    }
    struct target target = {stream, NULL, stream->count};
    if (s->names.count > 0) {
        target.places = places_of(planner, stream, &s->names);
        target.count = s->names.count;
    }
    bool is_sorted = s->select->in_final && is_bounded_statement(planner, s);
    (stream->deletion && !is_sorted ? add_union_writers : add_writer)(planner, s, &target, stream);
}

/* A stream with the columns and rows of the statement's query. Its index; SIZE_MAX: an error. */
static size_t add_result(struct planner *planner, const struct statement *s, struct bytes name)
{
    struct plan *plan = planner->plan;
    struct relation rows;
    if (!plan_statement(planner, s, NULL, &rows)) {
        return SIZE_MAX;
    }
    if (plan->stream_count == PLAN_STREAMS_MAX) {
        plan_error(planner, s->place, NULL, "there are too many streams");
        return SIZE_MAX;
    }
    struct plan_stream *stream = &plan->streams[plan->stream_count];
    *stream = (struct plan_stream){.name = name,
                                   .place = s->name_place,
                                   .is_standard = s->kind == STATEMENT_VIEW,
                                   .is_updating = rows.is_updating,
                                   .loses_rows = rows.is_updating && planner->loses_rows,
                                   .has_key = rows.has_key,
                                   .retraction = rows.retraction,
                                   .own_time = rows.own_time,
                                   .kind = STREAM_INNER,
                                   .width = rows.width,
                                   .types = rows.types,
                                   .count = rows.width - COLUMN_FIRST - (rows.retraction != 0),
                                   .writers = 1};
    stream->columns = plan_take(planner, (stream->count + 1) * sizeof(struct record_column));
    stream->op = stream_op_new(&plan->arena, SIZE_MAX);
    for (size_t i = 0; stream->columns && i < stream->count; i++) {
        stream->columns[i] =
            (struct record_column){.name = rows.columns[i].name, .type = rows.columns[i].type};
        for (size_t k = 0; k < i; k++) {
            if (bytes_equal(rows.columns[k].name, rows.columns[i].name)) {
                plan_warn(plan, s->place, "name them with AS",
                          "several columns are called \"%.*s\": readers of JSON will see only one",
                          NAME_ARGUMENTS(rows.columns[i].name));
            }
        }
    }
    if (rows.is_updating && !planner->writes_deletions) {
        stream_take_query_key(planner, &rows, stream);
    }
    if (stream->columns && plan_add(planner, stream->op, false) &&
        (!planner->writes_deletions || stream_allow_deletions(planner, s, &rows, stream)) &&
        relation_write(planner, &rows, stream)) {
        return plan->stream_count++;
    }
    return SIZE_MAX;
}

/* It gets operators of its own only if its rows leave the application. */
static void plan_view(struct planner *planner, const struct statement *s)
{
    bool is_read = is_selected_from(planner, s->name);
    bool is_printed = s->is_materialized && !is_read && !has_statement(planner, STATEMENT_OUTPUT) &&
                      !has_statement(planner, STATEMENT_SELECT);
    if (is_printed || statement_find(planner, STATEMENT_OUTPUT, s->name)) {
        (void)add_result(planner, s, s->name);
    } else if (!is_read) {
        planner->is_standard = planner->demand.is_unread = true;
        planner->is_final = planner->has_no_late_rows = is_bounded_statement(planner, s);
        planner->failed |= !try_query(planner, s->select, planner->errors);
        planner->demand.is_unread = false;
        if (s->is_materialized) {
            plan_warn(planner->plan, s->name_place, "add WITH ('stream' = 'name') to store them",
                      "the rows of \"%.*s\" are neither read nor stored", NAME_ARGUMENTS(s->name));
        }
    }
}

bool select_has_output(const struct planner *planner)
{
    return has_statement(planner, STATEMENT_SELECT) &&
           statement_find(planner, STATEMENT_OUTPUT, bytes_of_string("SELECT"));
}

static void plan_select(struct planner *planner, const struct statement *s)
{
    if (planner->plan->select != SIZE_MAX) {
        plan_error(planner, s->place, "write the others as CREATE STREAM name AS SELECT …",
                   "only one SELECT is allowed outside of pumps");
    } else if (!planner->failed) {
        planner->only_result = has_statement(planner, STATEMENT_OUTPUT) ? NULL : s->select;
        struct bytes name = bytes_of_string("SELECT");
        bool is_stored = select_has_output(planner) && !plan_stream_find(planner->plan, name);
        size_t stream = add_result(planner, s, name);
        planner->plan->select = is_stored ? SIZE_MAX : stream;
        planner->plan->is_select_standard = planner->is_standard;
        planner->plan->is_select_final = planner->is_final && !is_stored;
    }
}

/* ---- their order ---- */

struct pumps {
    struct planner *planner;
    const struct statement *list;
    uint8_t *states; /* of each statement, by its number: 1 on the way, 2 done */
};

/* Pumps and views that fill what this one reads come first. */
static void visit(struct pumps *pumps, const struct statement *pump, size_t number)
{
    if (pumps->states[number] == 2) {
        return;
    }
    if (pumps->states[number] == 1) {
        plan_error(pumps->planner, pump->name_place, "give the result another name",
                   "%s \"%.*s\" is part of a cycle: it reads its own output",
                   pump->kind == STATEMENT_VIEW ? "view" : "pump", NAME_ARGUMENTS(pump->name));
        return;
    }
    pumps->states[number] = 1;
    size_t other = 0;
    for (const struct statement *s = pumps->list; s; s = s->next, other++) {
        bool is_view = s->kind == STATEMENT_VIEW;
        if ((is_view || s->kind == STATEMENT_PUMP) &&
            select_reads(pumps->planner, pump->select, is_view ? s->name : s->target)) {
            visit(pumps, s, other);
        }
    }
    pumps->states[number] = 2;
    if (pump->kind == STATEMENT_PUMP) {
        plan_pump(pumps->planner, pump);
    } else {
        plan_view(pumps->planner, pump);
    }
}

void plan_queries(struct planner *planner)
{
    size_t count = 0, number = 0;
    for (const struct statement *s = planner->statements; s; s = s->next) {
        count++;
    }
    struct pumps pumps = {planner, planner->statements, plan_take(planner, count + 1)};
    for (const struct statement *s = planner->statements; pumps.states && s;
         s = s->next, number++) {
        if (s->kind == STATEMENT_PUMP || s->kind == STATEMENT_VIEW) {
            visit(&pumps, s, number);
        }
    }
    for (const struct statement *s = planner->statements; s; s = s->next) {
        if (s->kind == STATEMENT_SELECT) {
            plan_select(planner, s);
        }
    }
    for (size_t i = 0; i < planner->plan->input_count; i++) {
        planner->plan->inputs[i].is_table =
            (planner->table_inputs & ~planner->stream_inputs) >> i & 1;
    }
}
