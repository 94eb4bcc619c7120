/* FROM: streams, views, queries within and reference tables. */
#include <stdio.h>

#include "lib/sql/plan/final.h"

static void add_column(struct relation *relation, const char *name, struct type type, size_t index)
{
    relation->columns[relation->count++] = (struct visible){
        .name = bytes_of_string(name), .type = type, .index = index, .is_hidden = true};
}

static bool from_columns(struct planner *planner, const struct record_column *columns, size_t count,
                         struct relation *out)
{
    enum { HIDDEN = 5 };
    out->columns = plan_take(planner, (count + HIDDEN) * sizeof(struct visible));
    for (size_t i = 0; out->columns && i < count; i++) {
        out->columns[out->count++] =
            (struct visible){.name = columns[i].name,
                             .spelling = columns[i].spelling,
                             .is_hidden = columns[i].row != NULL || columns[i].is_hidden,
                             .type = columns[i].type,
                             .index = COLUMN_FIRST + i};
    }
    return out->columns != NULL;
}

bool relation_of_stream(struct planner *planner, const struct plan_stream *stream,
                        struct relation *out)
{
    out->feed = stream->op;
    out->is_stream = true;
    out->stream = (size_t)(stream - planner->plan->streams);
    out->width = stream->width;
    out->types = stream->types;
    out->own_time = stream->own_time;
    out->clock = stream->op->clock;
    out->is_updating = stream->is_updating;
    planner->loses_rows |= stream->loses_rows;
    planner->needs_event_time |= stream->own_time;
    out->at_window_ends = stream->kind == STREAM_INNER && !stream->op->has_row_times;
    if (!from_columns(planner, stream->columns, stream->count, out)) {
        return false;
    }
    struct type time = type_of(TYPE_TIMESTAMP), text = type_of(TYPE_VARCHAR);
    for (size_t i = 0; i < out->count; i++) {
        out->columns[i].any_case = stream->any_case;
        if (stream->inserted && i < stream->count) {
            out->columns[i].zone = stream->inserted[i].zone;
            out->columns[i].may_change = stream->inserted[i].may_change;
        }
    }
    add_column(out, "ROWTIME", time, COLUMN_TIME);
    out->columns[out->count - 1].is_rowtime = true;
    if (stream->deletion) { /* its rows are changes, as those of an input with a key */
        add_column(out, "", type_of(TYPE_BOOLEAN), stream->deletion);
        out->retraction = stream->deletion;
        out->is_updating = false;
    }
    if (stream->kind == STREAM_INPUT) {
        add_column(out, "APPROXIMATE_ARRIVAL_TIME", time, COLUMN_TIME);
        add_column(out, "PARTITION_KEY", text, COLUMN_KEY);
        add_column(out, "SEQUENCE_NUMBER", text, COLUMN_FIRST + stream->count);
        add_column(out, "SHARD_ID", text, COLUMN_FIRST + stream->count + 1);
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
        (void)snprintf(
            hint, sizeof(hint),
            planner->is_standard
                ? "declare it with CREATE TABLE %.*s (column type, …) WITH ('stream' = 'name')"
                : "declare it with CREATE INPUT \"%.*s\" FROM STREAM 'name' …",
            NAME_ARGUMENTS(source->name));
    }
    plan_error(planner, source->place, hint, "there is no stream \"%.*s\"",
               NAME_ARGUMENTS(source->name));
    return false;
}

/* Whether the names of AS x(a, b) fit the columns that b.* had in release 1.0. */
static bool names_skip_using(const struct source *source, const struct relation *rows)
{
    size_t count = 0;
    for (size_t i = 0; i < rows->count; i++) {
        count += !rows->columns[i].is_hidden && !rows->columns[i].from_using;
    }
    return source->columns.count <= count;
}

/* AS x(a, b): other names for the columns that can be seen. */
static bool rename_columns(struct planner *planner, const struct source *source,
                           struct relation *out)
{
    size_t next = 0;
    bool skips_using = names_skip_using(source, out);
    for (size_t i = 0; i < out->count && next < source->columns.count; i++) {
        struct visible *column = &out->columns[i];
        if (column->is_hidden) {
            continue;
        }
        if (column->from_using && skips_using) {
            plan_warn(planner->plan, source->columns.list[0]->place, "give every column a name",
                      "these names skip the columns of USING");
            continue;
        }
        column->from_using = false;
        if (column->record.size > 0) { /* a record has one name for all its columns */
            struct bytes record = column->record;
            for (; i < out->count && bytes_equal(out->columns[i].record, record); i++) {
                out->columns[i].record = source->columns.list[next]->name;
            }
            i--;
        } else {
            column->name = source->columns.list[next]->name;
            column->spelling = source->columns.list[next]->spelling;
        }
        next++;
    }
    if (next < source->columns.count) {
        plan_error(planner, source->columns.list[next]->place, "remove the other names",
                   "there are only %zu columns", next);
    }
    return next == source->columns.count;
}

/* A view is planned anew for each query that reads it, as if it stood there. */
static bool from_view(struct planner *planner, const struct statement *view, struct relation *out)
{
    enum { VIEW_DEPTH_MAX = 32 };
    if (planner->view_depth == VIEW_DEPTH_MAX) {
        plan_error(planner, view->name_place, "INSERT INTO a table in between",
                   "views are nested more than %d deep", VIEW_DEPTH_MAX);
        return false;
    }
    bool was_standard = planner->is_standard;
    planner->is_standard = true;
    planner->view_depth++;
    bool is_good = plan_query(planner, view->select, NULL, out);
    planner->view_depth--;
    planner->is_standard = was_standard;
    return is_good;
}

static bool from_name(struct planner *planner, const struct source *source, struct relation *out)
{
    const struct statement *view = statement_find(planner, STATEMENT_VIEW, source->name);
    if (view) {
        return from_view(planner, view, out);
    }
    const struct plan_stream *stream = plan_stream_find(planner->plan, source->name);
    out->table = stream ? NULL : plan_table_find(planner->plan, source->name);
    if (out->table) {
        out->types = out->table->types;
        out->width = COLUMN_FIRST + out->table->count;
        return from_columns(planner, out->table->columns, out->table->count, out);
    }
    enum status status =
        stream ? STATUS_OK : plan_discover(planner, source->name, source->place, &stream);
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND && unknown_source(planner, source);
    }
    bool is_good = stream->kind == STREAM_INPUT ? relation_of_input(planner, stream, out)
                                                : relation_of_stream(planner, stream, out);
    return is_good && relation_apply_key(planner, source->name, out);
}

static bool source_rows(struct planner *planner, const struct source *source, struct relation *out)
{
    *out = (struct relation){.stream = SIZE_MAX};
    if (source->array) {
        plan_error(planner, source->place, "write FROM s CROSS JOIN UNNEST(s.array) AS t(x)",
                   "UNNEST needs a stream before it");
        return false;
    }
    bool is_good = source->is_absent ? plan_single_row(planner, out)
                   : source->query   ? plan_query(planner, source->query, NULL, out)
                   : source->call    ? plan_table_function(planner, source->call, out)
                                     : from_name(planner, source, out);
    if (is_good && source->as_of && !out->table && planner->table_use == TABLE_NONE) {
        plan_error(planner, source->place, "write FROM s JOIN t FOR SYSTEM_TIME AS OF s.time ON …",
                   "FOR SYSTEM_TIME belongs to the right side of a join");
        return false;
    }
    return is_good && (source->columns.count == 0 || rename_columns(planner, source, out));
}

static bool one_source(struct planner *planner, const struct source *source,
                       const struct select *select, struct relation *out)
{
    struct bytes alias = source->alias.size > 0 ? source->alias : source->name;
    const struct window *over = source->over;
    bool is_good =
        source_rows(planner, source, out) &&
        (!select->has_subquery_in_from || relation_await_subqueries(planner, out, NULL)) &&
        (!source->window || plan_window_source(planner, source, select, out));
    for (size_t i = 0; is_good && i < out->count; i++) {
        out->columns[i].source = alias;
    }
    if (over && (over = window_named(planner, select->windows, over)) == NULL) {
        return false;
    }
    if (over && (over->is_rows || over->extent == EXTENT_UNBOUNDED)) {
        plan_error(planner, over->place, "RANGE INTERVAL '1' MINUTE PRECEDING",
                   over->is_rows ? "a join over a number of rows is not supported"
                                 : "this window needs a length");
        return false;
    }
    out->extent_ms = over ? over->extent : 0;
    planner->needs_event_time |= over != NULL;
    return is_good;
}

bool plan_has_depth(struct planner *planner, struct place place)
{
    enum { DEPTH_MAX = 2 * SQL_NESTING_MAX }; /* the parser does not see through views and WITH */
    if (planner->source_depth >= DEPTH_MAX) {
        plan_error(planner, place, "INSERT INTO a table in between",
                   "queries and joins are nested more than %d deep", DEPTH_MAX);
    }
    return planner->source_depth < DEPTH_MAX;
}

bool plan_source(struct planner *planner, const struct source *source, const struct select *select,
                 struct relation *out)
{
    if (!plan_has_depth(planner, source->place) || !plan_has_room(planner)) {
        return false;
    }
    bool is_good;
    planner->source_depth++;
    if (source->join == JOIN_NONE) {
        is_good = one_source(planner, source, select, out);
    } else if (source->right->array) {
        is_good = plan_source(planner, source->left, select, out) && relation_scan(planner, out) &&
                  plan_unnest(planner, source, out);
    } else {
        is_good = plan_join(planner, source, select, out);
    }
    planner->source_depth--;
    return is_good;
}
