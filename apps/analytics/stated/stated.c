#include "apps/analytics/stated/stated.h"

#include "apps/analytics/definition/given.h"
#include "base/cleanup.h"
#include "lib/record/change.h"
#include "lib/record/column_text.h"
#include "lib/record/names.h"
#include "lib/sql/plan/plan.h"

struct stated_column {
    struct bytes name, type; /* an empty type: values decide */
    struct stated_column *next;
};

struct statements {
    const struct stated_request *request;
    struct arena *arena; /* its `failed` stands for all memory */
    struct stated_column *first;
};

static struct bytes quoted_name(struct arena *arena, struct bytes name)
{
    AUTO(buf_release) struct buf text = {0};
    arena->failed |= column_write_name(name, '\0', &text) != STATUS_OK;
    return arena_copy(arena, buf_bytes(&text));
}

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

static struct bytes column_type_of(struct arena *arena, const struct json_shape *shapes,
                                   struct type type, unsigned depth);

static struct bytes nested_type_of(struct arena *arena, const struct json_shape *shapes,
                                   const struct json_shape *shape, unsigned depth)
{
    if (shape->fields == NULL) {
        struct bytes element = column_type_of(arena, shapes, shape->element, depth);
        return element.size == 0
                   ? element
                   : arena_format(arena, "%s%.*s>", shape->is_object ? "map<string," : "array<",
                                  (int)element.size, (const char *)element.data);
    }
    AUTO(buf_release) struct buf text = {0};
    for (const struct definition *field = shape->fields; field != NULL; field = field->next) {
        struct bytes type = column_type_of(arena, shapes, field->type, depth);
        /* Rows within rows may multiply, and no table takes that many columns. */
        if (type.size == 0 || text.size > UINT16_MAX) {
            return (struct bytes){0};
        }
        arena->failed |= buf_append(&text, ",", text.size > 0) != STATUS_OK ||
                         column_write_name(field->name, '\0', &text) != STATUS_OK ||
                         buf_append(&text, ":", 1) != STATUS_OK ||
                         buf_append(&text, type.data, type.size) != STATUS_OK;
    }
    return arena_format(arena, "struct<%.*s>", (int)text.size, (const char *)text.data);
}

/* Empty: it has none. */
static struct bytes column_type_of(struct arena *arena, const struct json_shape *shapes,
                                   struct type type, unsigned depth)
{
    /* A REAL is computed and written with the digits of a double. */
    static const char *const names[TYPE_VARBINARY + 1] = {
        [TYPE_BOOLEAN] = "boolean",     [TYPE_TINYINT] = "tinyint", [TYPE_SMALLINT] = "smallint",
        [TYPE_INTEGER] = "int",         [TYPE_BIGINT] = "bigint",   [TYPE_REAL] = "double",
        [TYPE_DOUBLE] = "double",       [TYPE_DATE] = "date",       [TYPE_TIME] = "string",
        [TYPE_TIMESTAMP] = "timestamp", [TYPE_CHAR] = "string",     [TYPE_VARCHAR] = "string",
        [TYPE_BINARY] = "binary",       [TYPE_VARBINARY] = "binary"};
    if (type_is_json(type)) {
        return type_is_nested(type) && depth < COLUMN_DEPTH_MAX
                   ? nested_type_of(arena, shapes, &shapes[type.precision], depth + 1)
                   : (struct bytes){0};
    }
    if (type.kind == TYPE_DECIMAL) {
        return arena_format(arena, "decimal(%u,%u)", type.precision, type.scale);
    }
    return bytes_of_string(names[type.kind] != NULL ? names[type.kind] : "");
}

/* NOLINTEND(misc-no-recursion) */

static bool is_left_to_values(const struct stated_request *request,
                              const struct record_column *column)
{
    bool is_double = type_is_double(column->type);
    return names_match(column->name, bytes_of_string(CHANGE_DELETED)) ||
           (is_double && names_mention(request->unique_keys, column->name)) ||
           ((is_double || type_is_text(column->type)) &&
            names_mention(request->partition_by, column->name));
}

static void state_column(struct statements *s, const struct plan *plan,
                         const struct record_column *column)
{
    struct bytes type = is_left_to_values(s->request, column)
                            ? (struct bytes){0}
                            : column_type_of(s->arena, plan->shapes, column->type, 0);
    struct stated_column **at = &s->first;
    while (*at != NULL && !names_match((*at)->name, column->name)) {
        at = &(*at)->next;
    }
    if (*at != NULL) {
        (*at)->type.size = bytes_equal((*at)->type, type) ? type.size : 0;
        return;
    }
    *at = arena_take(s->arena, sizeof(**at));
    if (*at != NULL) {
        **at = (struct stated_column){.name = arena_copy(s->arena, column->name), .type = type};
    }
}

/* An application that this release cannot read or plan states nothing. */
static void state_outputs(struct statements *s, const struct weir_definition *row)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes stream = bytes_of_string(s->request->stream);
    struct definition_body body;
    if (definition_read(bytes_of(row->body, row->body_size), &arena, &body) != STATUS_OK ||
        (body.writes.size > 0 &&
         memmem(body.writes.data, body.writes.size, stream.data, stream.size) == NULL)) {
        return;
    }
    const struct plan_given given = definition_given(&body);
    struct plan *plan = plan_new(body.sql, &given, &(struct sql_errors){0});
    for (size_t i = 0; plan != NULL && i < plan->output_count; i++) {
        const struct plan_output *output = &plan->outputs[i];
        const struct plan_stream *written = &plan->streams[output->stream];
        bool applies = bytes_equal(output->target, stream) && output->format.kind == RECORD_JSON &&
                       !output->format.is_debezium;
        for (size_t k = 0; applies && k < written->count; k++) {
            state_column(s, plan, &written->columns[k]);
        }
    }
    plan_free(plan);
}

/* Not every name or nesting of SQL can be that of a column. */
static void write_stated(struct statements *s, struct buf *out)
{
    for (const struct stated_column *c = s->first; c != NULL && !s->arena->failed; c = c->next) {
        struct bytes name = quoted_name(s->arena, c->name);
        struct bytes text =
            c->type.size == 0 || s->arena->failed
                ? (struct bytes){0}
                : arena_format(s->arena, "%.*s %.*s", (int)name.size, (const char *)name.data,
                               (int)c->type.size, (const char *)c->type.data);
        if (text.size > 0 && columns_are_valid((const char *)text.data)) {
            s->arena->failed |= buf_append(out, ", ", out->size > 0 ? 2 : 0) != STATUS_OK ||
                                buf_append(out, text.data, text.size) != STATUS_OK;
        }
    }
}

enum status stated_by_sql(const struct stated_request *request, struct buf *out,
                          struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct statements s = {.request = request, .arena = &arena};
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = DEFINITION_KIND}, .bodies = true};
    struct weir_definitions *list = NULL;
    struct weir_error why = {0};
    if (weir_define(request->client, &options, request->timeout_ms, &list, &why) != WEIR_OK) {
        return status_is_retryable((enum status)why.status)
                   ? error_set(error, STATUS_UNAVAILABLE,
                               "cannot look for the SQL that writes stream %s: %s", request->stream,
                               why.text)
                   : STATUS_OK;
    }
    for (size_t i = 0; i < list->count; i++) {
        state_outputs(&s, &list->definitions[i]);
    }
    weir_definitions_free(list);
    write_stated(&s, out);
    return arena.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory") : STATUS_OK;
}
