/* The statements of an application: what exists, what reads what, in which order it is made. */
#include "lib/sql/plan/plan.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/sql/operator/zones.h"
#include "lib/sql/plan/connector.h"
#include "lib/sql/plan/differences.h"
#include "lib/sql/scratch/scratch.h"

/* ---- streams, inputs, tables, outputs ---- */

static struct record_column *columns_of(struct planner *planner, const struct statement *s,
                                        size_t *out_count)
{
    const struct definition *definitions = s->columns;
    const struct place *only_of_inputs = s->event_time.time ? &s->event_time.time->place : NULL;
    bool is_lenient = planner->given && planner->given->is_lenient;
    enum column_reading reading = planner->plan->rules == SQL_RULES_1 || is_lenient ? READING_STRICT
                                  : s->dialect == DIALECT_STANDARD ? READING_STANDARD
                                                                   : READING_KINESIS;
    size_t count = 0;
    for (const struct definition *d = definitions; d; d = d->next) {
        count += !d->computed;
        only_of_inputs = d->computed             ? &d->computed->place
                         : d->part != PART_VALUE ? &d->place
                                                 : only_of_inputs;
    }
    if (only_of_inputs && s->kind != STATEMENT_INPUT) {
        plan_error(
            planner, *only_of_inputs,
            "remove it; a view passes event time on, and PRIMARY KEY (k) sets the partition key of an output",
            "only a table that reads a stream has event time, or computed, KEY and METADATA columns");
    }
    struct record_column *columns = plan_take(planner, (count + 1) * sizeof(*columns));
    if (count > PROJECT_COLUMNS) {
        plan_error(planner, definitions->place, NULL, "at most %d columns", PROJECT_COLUMNS);
        return NULL;
    }
    size_t i = 0;
    for (const struct definition *d = definitions; columns && d; d = d->next) {
        if (d->computed) {
            continue;
        }
        bool is_spelled = s->dialect == DIALECT_STANDARD && d->spelling.size > 0;
        columns[i] = (struct record_column){
            .name = is_spelled ? d->spelling : d->name,
            .spelling = d->spelling,
            .takes_epoch = d->type.kind == TYPE_TIMESTAMP && !is_lenient,
            .time_units = planner->plan->rules >= SQL_RULES_9 ? &time_units_none : NULL,
            .type = d->type,
            .reading = reading,
            .shapes = planner->script->shapes,
            .not_null = d->not_null,
            .is_instant = d->is_instant,
            .is_debezium_time = s->format.is_debezium &&
                                (d->type.kind == TYPE_TIMESTAMP || type_is_nested(d->type)),
            .nulls_misfits = s->format.nulls_misfits,
            .path = d->mapping,
            .part = d->part,
            .part_name = d->part_name,
            .is_in_key = d->is_in_key,
            .is_hidden = d->is_hidden,
            .any_case = d->is_unquoted};
        for (size_t k = 0; k < i; k++) {
            if (bytes_equal(columns[k].name, columns[i].name)) {
                plan_error(planner, d->place, NULL, "column \"%.*s\" is defined twice",
                           NAME_ARGUMENTS(d->name));
            }
        }
        i++;
    }
    *out_count = count;
    return columns;
}

/* A reader wants the columns of the value first. input_declare() shows them in their declared order. */
static void move_value_columns_first(struct record_column *columns, size_t count)
{
    for (size_t i = 0, next = 0; i < count; i++) {
        struct record_column column = columns[i];
        if (column.part == PART_VALUE) {
            memmove(&columns[next + 1], &columns[next], (i - next) * sizeof(column));
            columns[next++] = column;
        }
    }
}

static const struct definition *fields_of(const struct planner *planner,
                                          const struct record_column *column)
{
    return type_is_json(column->type) && column->path.size == 0 && !column->is_in_key
               ? planner->script->shapes[column->type.precision].fields
               : NULL;
}

/* The fields of an input's ROW columns become hidden columns, "row.field", so that one pass over a
 * record finds them all. Elsewhere each use of a field scans the row's text. */
static void add_fields(struct planner *planner, struct plan_stream *stream, bool is_debezium)
{
    size_t declared = columns_in_value(stream->columns, stream->count), count = stream->count;
    const struct record_column *others = stream->columns + declared;
    size_t other_count = count - declared;
    for (size_t i = 0; i < declared; i++) {
        for (const struct definition *d = fields_of(planner, &stream->columns[i]); d; d = d->next) {
            count++;
        }
    }
    struct record_column *columns =
        count <= PROJECT_COLUMNS / 2 ? plan_take(planner, (count + 1) * sizeof(*columns)) : NULL;
    if (!columns) {
        return;
    }
    stream->columns = memcpy(columns, stream->columns, declared * sizeof(*columns));
    stream->count = declared;
    for (const struct record_column *row = columns; row < columns + declared; row++) {
        for (const struct definition *d = fields_of(planner, row); d; d = d->next) {
            columns[stream->count++] = (struct record_column){
                .name = arena_format(&planner->plan->arena, "%.*s.%.*s", NAME_ARGUMENTS(row->name),
                                     NAME_ARGUMENTS(d->spelling)),
                .spelling = d->spelling,
                .type = d->type,
                .any_case = d->is_unquoted,
                .takes_epoch = d->type.kind == TYPE_TIMESTAMP,
                .is_debezium_time =
                    is_debezium && (d->type.kind == TYPE_TIMESTAMP || type_is_nested(d->type)),
                .nulls_misfits = row->nulls_misfits,
                .time_units = row->time_units,
                .reading = row->reading,
                .shapes = row->shapes,
                .row = row};
        }
    }
    memcpy(columns + stream->count, others, other_count * sizeof(*columns));
    stream->count = count;
}

static struct type *types_of(struct planner *planner, const struct record_column *columns,
                             size_t count, size_t hidden)
{
    struct type *types = plan_take(planner, (COLUMN_FIRST + count + hidden) * sizeof(*types));
    if (!types) {
        return NULL;
    }
    types[COLUMN_TIME] = type_of(TYPE_TIMESTAMP);
    types[COLUMN_KEY] = type_of(TYPE_VARCHAR);
    for (size_t i = 0; i < count + hidden; i++) {
        types[COLUMN_FIRST + i] = i < count ? columns[i].type : type_of(TYPE_VARCHAR);
    }
    return types;
}

static struct plan_stream *add_stream(struct planner *planner, const struct statement *s,
                                      enum stream_kind kind)
{
    struct bytes name = s->name;
    struct place place = s->name_place;
    struct plan *plan = planner->plan;
    if (plan->stream_count == PLAN_STREAMS_MAX || plan_stream_find(plan, name) ||
        plan_table_find(plan, name)) {
        plan_error(planner, place, NULL,
                   plan->stream_count == PLAN_STREAMS_MAX ? "there are too many streams"
                                                          : "this name is already in use");
        return NULL;
    }
    struct plan_stream *stream = &plan->streams[plan->stream_count];
    size_t hidden = kind == STREAM_INPUT ? 2 : 0;
    *stream = (struct plan_stream){
        .name = name, .kind = kind, .place = place, .is_standard = s->dialect == DIALECT_STANDARD};
    stream->columns = columns_of(planner, s, &stream->count);
    if (stream->columns) {
        move_value_columns_first(stream->columns, stream->count);
    }
    if (stream->columns && kind == STREAM_INPUT && stream->is_standard &&
        s->format.kind == RECORD_JSON && !statement_find(planner, STATEMENT_OUTPUT, name)) {
        add_fields(planner, stream, s->format.is_debezium);
    }
    stream->types =
        stream->columns ? types_of(planner, stream->columns, stream->count, hidden) : NULL;
    stream->width = COLUMN_FIRST + stream->count + hidden;
    stream->op = stream_op_new(&plan->arena, SIZE_MAX);
    if (!stream->types || !plan_add(planner, stream->op, false)) {
        return NULL;
    }
    if (kind == STREAM_INNER && s->deletions == DELETIONS_WRITTEN) {
        (void)stream_allow_deletions(planner, s, NULL, stream);
    }
    plan->stream_count++;
    return stream;
}

static struct record_reader *new_reader(struct planner *planner, const struct statement *s,
                                        const struct record_column *columns, size_t count)
{
    check_format(planner, s, columns, columns_in_value(columns, count));
    struct record_reader *reader = record_reader_new(&planner->plan->arena, &s->format, columns,
                                                     count, s->name_place, planner->errors);
    if (reader && planner->given && planner->given->is_lenient) {
        record_reader_be_lenient(reader);
    }
    if (reader && s->kind == STATEMENT_TABLE) {
        record_reader_read_table(reader);
    }
    if (reader && planner->plan->rules >= SQL_RULES_9) {
        record_reader_take_times_as_numbers(reader);
    }
    if (reader && s->has_primary_key && planner->plan->rules >= SQL_RULES_9) {
        record_reader_refuse_placeholders(reader);
    }
    planner->failed |= !reader;
    return reader;
}

/* `is_found`: its columns come from records. */
static void add_input(struct planner *planner, const struct statement *given, bool is_found)
{
    struct plan *plan = planner->plan;
    struct statement own = *given, *s = &own;
    if (plan->input_count == PLAN_INPUTS_MAX) {
        plan_error(planner, s->place, NULL, "at most %d inputs", PLAN_INPUTS_MAX);
        return;
    }
    if (!is_found && input_lacks_columns(planner, s)) {
        enum status status = input_infer_columns(planner, s);
        if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
            return;
        }
        is_found = true;
    }
    if (!s->columns || s->columns->is_hidden) {
        plan_error(planner, s->name_place, "weir sql discover STREAM prints them",
                   "input \"%.*s\" has no columns", NAME_ARGUMENTS(s->name));
        return;
    }
    struct plan_stream *stream = add_stream(planner, s, STREAM_INPUT);
    if (!stream) {
        return;
    }
    if (plan->input_count > 0 && s->order != plan->order) {
        plan_error(planner, s->name_place, "specify it for every input, or for none",
                   "only some inputs are read %s",
                   s->order == ORDER_BY_SHARD || plan->order == ORDER_BY_SHARD ? "BY SHARD"
                                                                               : "IN ORDER");
    }
    plan->order = s->order;
    if (is_found || s->dialect == DIALECT_STANDARD) {
        stream_leave_unread(stream);
    }
    input_give_time_units(planner, stream, s->target);
    stream->any_case |= select_has_output(planner); /* as in the ad hoc query that it was */
    struct record_reader *reader = new_reader(planner, s, stream->columns, stream->count);
    plan->inputs[plan->input_count++] =
        (struct plan_input){.stream = (size_t)(stream - plan->streams),
                            .source = s->target,
                            .source_place = s->target_place,
                            .format = s->format,
                            .start = s->start,
                            .start_ms = s->start_ms,
                            .has_primary_key = s->has_primary_key,
                            .is_discovered = is_found,
                            .reader = reader};
    input_declare(planner, s);
}

enum status plan_discover(struct planner *planner, struct bytes name, struct place place,
                          const struct plan_stream **out)
{
    struct statement input = {.kind = STATEMENT_INPUT,
                              .place = place,
                              .name_place = place,
                              .target_place = place,
                              .name = name,
                              .target = name};
    enum status status = input_infer_columns(planner, &input);
    if (status != STATUS_OK) {
        return status;
    }
    add_input(planner, &input, true);
    *out = plan_stream_find(planner->plan, name);
    return *out ? STATUS_OK : STATUS_INVALID;
}

static void add_table(struct planner *planner, const struct statement *s)
{
    struct plan *plan = planner->plan;
    if (plan->table_count == PLAN_INPUTS_MAX || !s->columns || plan_stream_find(plan, s->name)) {
        plan_error(planner, s->name_place, NULL,
                   !s->columns ? "a reference table requires a column list"
                               : "there are too many tables, or this name is already in use");
        return;
    }
    struct plan_table *table = &plan->tables[plan->table_count];
    *table = (struct plan_table){.name = s->name,
                                 .file = s->target,
                                 .place = s->target_place,
                                 .format = s->format,
                                 .is_standard = s->dialect == DIALECT_STANDARD};
    table->columns = columns_of(planner, s, &table->count);
    table->types = table->columns ? types_of(planner, table->columns, table->count, 0) : NULL;
    table->rows = table->types
                      ? reference_new(&plan->arena, table->types, COLUMN_FIRST + table->count)
                      : NULL;
    table->reader = table->rows ? new_reader(planner, s, table->columns, table->count) : NULL;
    planner->failed |= !table->reader;
    plan->table_count += table->rows != NULL;
}

static size_t column_place(struct planner *planner, const struct plan_stream *stream,
                           const struct node *node)
{
    struct bytes names[PROJECT_COLUMNS];
    for (size_t i = 0; i < stream->count; i++) {
        names[i] = stream->columns[i].name;
        if (bytes_equal(names[i], node->name)) {
            return i;
        }
    }
    for (size_t i = 0; i < stream->count; i++) {
        if (is_same_name(planner, names[i], node->name)) {
            return i;
        }
    }
    struct bytes near = name_nearest(node->name, names, stream->count);
    char hint[160];
    (void)snprintf(hint, sizeof(hint), "did you mean \"%.*s\"?", NAME_ARGUMENTS(near));
    plan_error(planner, node->place, near.size > 0 ? hint : NULL,
               "stream \"%.*s\" has no column \"%.*s\"", NAME_ARGUMENTS(stream->name),
               NAME_ARGUMENTS(node->name));
    return 0;
}

size_t *places_of(struct planner *planner, const struct plan_stream *stream,
                  const struct nodes *names)
{
    size_t *places = plan_take(planner, (names->count + 1) * sizeof(*places));
    for (size_t i = 0; places && i < names->count; i++) {
        places[i] = column_place(planner, stream, names->list[i]);
    }
    return places;
}

static bool contains_bytes(const struct planner *planner, struct type type)
{
    if (!type_is_nested(type)) {
        return type_is_binary(type);
    }
    const struct json_shape *shape = &planner->script->shapes[type.precision];
    bool contains = contains_bytes(planner, shape->element);
    for (const struct definition *field = shape->fields;
         field && !contains && plan_spend(planner, 1); field = field->next) {
        contains = contains_bytes(planner, field->type);
    }
    return contains;
}

static void add_output(struct planner *planner, const struct statement *s)
{
    struct plan *plan = planner->plan;
    struct plan_stream *stream = plan_stream_find(plan, s->name);
    if (!stream || plan->output_count == PLAN_INPUTS_MAX) {
        plan_error(planner, s->name_place, NULL,
                   stream ? "there are too many outputs" : "there is no stream \"%.*s\"",
                   NAME_ARGUMENTS(s->name));
        return;
    }
    check_format(planner, s, stream->columns, stream->count);
    if (s->format.has_header) {
        plan_error(planner, s->name_place,
                   s->format.has_options ? "remove 'csv.header'" : "remove HEADER",
                   "an output has no header: each of its records is one row");
    }
    for (size_t i = 0; i < stream->count; i++) {
        struct record_column *column = &stream->columns[i];
        column->is_unused = false;
        if (type_is_nested(column->type) && contains_bytes(planner, column->type)) {
            plan_warn(
                plan, s->target_place, "select them as a column of their own",
                "the BYTES inside %.*s are written in base64, which a delivery does not decode",
                NAME_ARGUMENTS(column->name));
        }
    }
    if (stream->deletion && s->deletions != DELETIONS_WRITTEN) {
        plan_error(planner, s->name_place, "declare a second table, and insert into both",
                   "a table with deletions has only its own output");
    }
    bool has_query_key = stream->deletion && s->names.count == 0;
    plan->outputs[plan->output_count] = (struct plan_output){
        .next = stream->outputs,
        .stream = (size_t)(stream - plan->streams),
        .target = s->target,
        .target_place = s->target_place,
        .format = s->format,
        .key = has_query_key ? stream->key : places_of(planner, stream, &s->names),
        .key_count = has_query_key ? stream->key_count : s->names.count};
    settle_deletions(planner, s, &plan->outputs[plan->output_count]);
    output_add_writers(planner, s, stream, &plan->outputs[plan->output_count]);
    stream->outputs = &plan->outputs[plan->output_count++];
}

/* As Kinesis Data Analytics has it. */
static void add_error_stream(struct planner *planner)
{
    static const struct {
        const char *name;
        enum type_kind kind;
        uint32_t length;
    } columns[] = {{"ERROR_TIME", TYPE_TIMESTAMP, 0},   {"ERROR_LEVEL", TYPE_VARCHAR, 10},
                   {"ERROR_NAME", TYPE_VARCHAR, 32},    {"MESSAGE", TYPE_VARCHAR, 4096},
                   {"DATA_ROWTIME", TYPE_TIMESTAMP, 0}, {"DATA_ROW", TYPE_VARCHAR, 49152},
                   {"PUMP_NAME", TYPE_VARCHAR, 128}};
    struct definition definitions[sizeof(columns) / sizeof(columns[0])];
    size_t count = sizeof(columns) / sizeof(columns[0]);
    for (size_t i = 0; i < count; i++) {
        definitions[i] =
            (struct definition){.next = i + 1 < count ? &definitions[i + 1] : NULL,
                                .name = bytes_of_string(columns[i].name),
                                .type = {.kind = columns[i].kind, .length = columns[i].length}};
    }
    const struct statement s = {.name = bytes_of_string("error_stream"),
                                .name_place = {1, 1, 0, 1},
                                .columns = definitions};
    (void)add_stream(planner, &s, STREAM_ERRORS);
}

/* ---- the whole ---- */

/* Rows of these go to whoever runs the application. */
static void export_streams(struct plan *plan)
{
    for (size_t i = 0; i < plan->stream_count; i++) {
        struct plan_stream *stream = &plan->streams[i];
        bool is_wanted = stream->kind == STREAM_ERRORS || i == plan->select;
        for (size_t k = 0; k < plan->output_count; k++) {
            is_wanted |= plan->outputs[k].stream == i;
        }
        bool is_end =
            plan->output_count == 0 && plan->select == SIZE_MAX && stream->kind == STREAM_INNER;
        if (is_wanted || (is_end && !stream->is_read)) {
            stream_op_export(stream->op, i);
        }
    }
}

/* Any operator may write to the error stream, which so has state when one of them has. */
static void find_state(struct planner *planner)
{
    struct plan *plan = planner->plan;
    const struct op *first = NULL;
    for (size_t i = 0; !first && i < plan->operator_count; i++) {
        first = plan->operators[i]->kind->takes_any_order ? NULL : plan->operators[i];
    }
    plan->has_state = first != NULL;
    for (size_t i = 0; i < plan->stream_count; i++) {
        plan->streams[i].op->has_state = plan->has_state && plan->streams[i].kind == STREAM_ERRORS;
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        operator_find_state(plan->operators[i]);
    }
    if (planner->is_final && !plan->has_ttl && planner->script->ttl_place.line > 0) {
        plan_warn(plan, planner->script->ttl_place,
                  "for the rows of an application, add EMIT CHANGES",
                  "no state expires in a query with final rows");
    } else if (plan->has_unbounded && !plan->has_ttl && planner->script->ttl_place.line > 0) {
        plan_warn(plan, planner->script->ttl_place,
                  "SET applies to the statements after it, and STATE_TTL to its own SELECT",
                  "no state expires");
    }
    if (first && plan->order == ORDER_BY_SHARD) {
        plan_error(
            planner, plan->streams[plan->inputs[0].stream].place, "remove BY SHARD",
            "the inputs are read BY SHARD, but the %s of line %u needs all rows in one order",
            first->kind->name, first->line);
    }
}

static void build(struct planner *planner)
{
    struct plan *plan = planner->plan;
    add_error_stream(planner);
    for (const struct statement *s = planner->statements; s; s = s->next) {
        planner->is_standard = s->dialect == DIALECT_STANDARD;
        planner->plan->flow.skips_overflows |= follows_flink(planner);
        columns_note_differences(planner, s->columns);
        if (s->kind == STATEMENT_STREAM) {
            (void)add_stream(planner, s, STREAM_INNER);
        } else if (s->kind == STATEMENT_INPUT) {
            add_input(planner, s, false);
        } else if (s->kind == STATEMENT_TABLE) {
            add_table(planner, s);
        }
    }
    plan_queries(planner);
    for (const struct statement *s = planner->statements; s; s = s->next) {
        if (s->kind == STATEMENT_OUTPUT &&
            !(planner->failed && statement_find(planner, STATEMENT_VIEW, s->name))) {
            add_output(planner, s);
        }
    }
    export_streams(plan);
    if (!planner->failed && planner->errors->count == 0) {
        connect_upserts(planner);
        connect_watermark(planner);
        find_state(planner);
        for (size_t i = 0; i < plan->operator_count; i++) {
            plan->operators[i]->number = i;
        }
    }
}

struct plan *plan_try(struct plan_attempt *attempt, struct bytes code,
                      const struct plan_given *given, struct sql_errors *errors)
{
    struct plan *plan = calloc(1, sizeof(*plan));
    if (!plan) {
        attempt->is_aborted = true;
        return NULL;
    }
    struct planner planner = {
        .attempt = attempt, .plan = plan, .given = given, .errors = errors, .pump = ""};
    struct bytes kept = arena_copy(&plan->arena, code); /* names and literals lie in it */
    plan->rules = attempt->rules;
    plan->flow.rules = plan->rules;
    plan->select = SIZE_MAX;
    plan->keeps_standard = given && given->keeps_standard;
    plan->is_old_text = given && given->is_old_text;
    plan->flow.now = given && given->is_bounded ? given->now_ms : 0; /* if no record comes */
    plan->flow.clock_resets = given ? given->clock_resets : 0;
    plan->streams = plan_take(&planner, PLAN_STREAMS_MAX * sizeof(struct plan_stream));
    plan->inputs = plan_take(&planner, PLAN_INPUTS_MAX * sizeof(struct plan_input));
    plan->outputs = plan_take(&planner, PLAN_INPUTS_MAX * sizeof(struct plan_output));
    plan->tables = plan_take(&planner, PLAN_INPUTS_MAX * sizeof(struct plan_table));
    plan->operators = plan_take(&planner, PLAN_OPERATORS_MAX * sizeof(struct op *));
    planner.inputs = plan_take(&planner, PLAN_INPUTS_MAX * sizeof(struct input_rows));
    struct script *script =
        !planner.failed && kept.data ? sql_parse(kept, plan->rules, &plan->arena, errors) : NULL;
    planner.script = script;
    planner.failed |= !script;
    if (script) {
        statements_choose_dialects(&planner, script);
        struct statement *statements = statements_settle(&planner, script->statements);
        planner.statements = statements;
        plan->shapes = script->shapes;
        script_note_differences(&planner);
        resolve_connectors(&planner, statements);
    }
    if (!planner.failed && errors->count == 0) {
        build(&planner);
    }
    if (!plan_spend(&planner, 0)) {
        errors->count = 0; /* they may only follow from that */
        (void)plan_has_budget(&planner);
    }
    attempt->is_aborted |= plan->arena.failed;
    if (planner.failed || plan->arena.failed || errors->count > 0) {
        plan_free(plan);
        return NULL;
    }
    plan_keep_text_keys(plan, given && given->is_of_1_2);
    return plan;
}

void plan_free(struct plan *plan)
{
    if (!plan) {
        return;
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (plan->operators[i]) {
            operator_release(plan->operators[i]);
        }
    }
    for (size_t i = 0; i < plan->table_count; i++) {
        reference_release(plan->tables[i].rows);
    }
    zones_release(&plan->zones);
    time_units_drop(plan->time_units);
    scratch_free(plan->flow.scratch);
    arena_release(&plan->arena);
    free(plan);
}
