/* The columns of an input that its declaration leaves to be found in the stream's records, or in their
 * schemas. Only a query has them: the text of an application must give the same plan for ever. */
#include "lib/sql/plan/connector.h"
#include "lib/sql/plan/nested.h"
#include "lib/sql/record/discover.h"

/* ksqlDB's tables often declare only their key, and take the other columns from the value's schema. */
bool input_lacks_columns(const struct planner *planner, const struct statement *input)
{
    bool may_declare_key = input->format.has_schema && planner->script->is_ksqldb;
    for (const struct definition *d = input->columns; d; d = d->next) {
        bool is_beside_value = d->is_in_key || d->part != PART_VALUE ||
                               bytes_equal(d->name, bytes_of_string(DELETED_FIELD));
        if (!d->is_hidden && !(may_declare_key && is_beside_value)) {
            return false;
        }
    }
    return true;
}

static bool is_declared_column(const struct definition *declared, struct bytes name)
{
    while (declared && !is_same_in_any_case(declared->name, name)) {
        declared = declared->next;
    }
    return declared != NULL;
}

/* The declared columns, then the found ones, then the hidden ones. */
static struct definition *merge_columns(struct planner *planner, const struct definition *declared,
                                        struct definition *found)
{
    struct definition *first = NULL, **end = &first;
    const struct definition *d = declared;
    for (; d && !d->is_hidden && (*end = plan_take(planner, sizeof(*d))) != NULL; d = d->next) {
        **end = *d;
        end = &(*end)->next;
    }
    for (; found; found = found->next) {
        if (!is_declared_column(declared, found->name)) {
            *end = found;
            end = &found->next;
        }
    }
    *end = (struct definition *)(uintptr_t)d;
    return first;
}

/* NULL: an error was added. */
static struct definition *parse_stated_columns(struct planner *planner,
                                               const struct statement *found)
{
    struct plan *plan = planner->plan;
    struct sql_errors errors = {0};
    struct definition *columns = sql_parse_stated_columns(
        found->column_text, plan->rules, (struct script *)(uintptr_t)planner->script, &plan->arena,
        &errors);
    for (struct definition *d = columns; d; d = d->next) {
        d->place = found->name_place;
    }
    if (!columns) {
        plan_error(planner, found->name_place, "declare the columns that the query needs",
                   "the schema of \"%.*s\" gives no columns: %s", NAME_ARGUMENTS(found->target),
                   errors.list[0].text);
    }
    return columns;
}

/* If they cannot be declared, as with two fields that differ only in case, the elements stay text. */
static void add_typed_arrays(struct planner *planner, struct statement *found)
{
    struct definition **end = &found->columns;
    while (*end) {
        end = &(*end)->next;
    }
    *end = sql_parse_stated_columns(found->column_text, planner->plan->rules,
                                    (struct script *)(uintptr_t)planner->script,
                                    &planner->plan->arena, &(struct sql_errors){0});
    for (struct definition *d = *end; d; d = d->next) {
        d->place = found->name_place;
        d->is_hidden = true;
    }
    found->column_text.size = 0;
}

static void take_found_format(struct plan *plan, struct statement *input,
                              const struct statement *found)
{
    struct record_format declared = input->format;
    if (found->column_text.size == 0 && !declared.has_schema) {
        input->format = found->format;
        input->format.has_parts = declared.has_parts;
        return;
    }
    input->format.kind = RECORD_JSON;
    input->format.has_parts = true;
    input->format.has_schema |= found->format.has_schema;
    if (input->format.has_schema && plan->registry.place.line == 0) {
        plan->registry.place = input->name_place;
    }
}

enum status input_infer_columns(struct planner *planner, struct statement *input)
{
    const struct plan_given *given = planner->given;
    struct statement found = *input;
    struct error why = {0};
    found.columns = NULL;
    found.registry = planner->plan->registry;
    enum status status = given && given->describe
                             ? given->describe(given->context, &found, &planner->plan->arena, &why)
                             : STATUS_NOT_FOUND;
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
        planner->attempt->is_aborted = true;
        plan_error(planner, input->name_place, "declare its columns, or try again",
                   "cannot infer the columns of \"%.*s\": %s", NAME_ARGUMENTS(input->target),
                   why.text);
    }
    if (status != STATUS_OK) {
        return status;
    }
    if (found.column_text.size > 0 && found.columns) {
        add_typed_arrays(planner, &found);
    }
    if (found.column_text.size > 0 && !(found.columns = parse_stated_columns(planner, &found))) {
        return STATUS_INVALID;
    }
    input->target = found.target;
    input->columns = merge_columns(planner, input->columns, found.columns);
    take_found_format(planner->plan, input, &found);
    return STATUS_OK;
}

const struct node *prefer_typed_array(struct binder *binder, const struct node *array)
{
    struct planner *planner = binder->planner;
    const struct relation *rows = binder->relation;
    const struct visible *text =
        planner->is_standard && !binder->grouping && array->kind == NODE_NAME
            ? name_resolve(binder, array, true)
            : NULL;
    if (!text) {
        return array;
    }
    struct bytes name =
        arena_format(&planner->plan->arena, "%.*s" TYPED_ARRAY_SUFFIX, NAME_ARGUMENTS(text->name));
    for (size_t i = 0; i < rows->count; i++) {
        const struct visible *column = &rows->columns[i];
        if (column->is_hidden && bytes_equal(column->name, name) &&
            bytes_equal(column->source, text->source)) {
            column_note_read(planner, column);
            return made_column(planner, array->place, rows, i);
        }
    }
    return array;
}

/* A column is known by its stream and its name, so it keeps its unit through updates of the text. */
void input_give_time_units(struct planner *planner, struct plan_stream *stream, struct bytes source)
{
    struct plan *plan = planner->plan;
    if (plan->rules >= SQL_RULES_9 && !plan->time_units) {
        plan->time_units = time_units_new();
        plan->arena.failed |= !plan->time_units;
    }
    uint64_t key = time_column_key(time_column_key(0, source), bytes_of_string(" "));
    for (size_t i = 0; i < stream->count; i++) {
        stream->columns[i].time_units = plan->time_units;
        stream->columns[i].time_key = time_column_key(key, stream->columns[i].name);
    }
}

void stream_leave_unread(struct plan_stream *stream)
{
    stream->any_case = true;
    for (size_t i = 0; i < stream->count; i++) {
        stream->columns[i].is_unused = !stream->columns[i].not_null;
    }
}
