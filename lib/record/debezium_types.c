/* The types that the schema in Debezium's events states. */
#include <stdio.h>
#include <string.h>

#include "base/clauses.h"
#include "base/cleanup.h"
#include "base/json_tree.h"
#include "base/text.h"
#include "lib/record/change.h"
#include "lib/record/columns.h"
#include "lib/record/debezium.h"
#include "lib/record/names.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"

struct stated_type {
    const char *theirs, *ours, *sql;
};

/* By the last part of a schema's "name". */
static const struct stated_type logical_types[] = {
    {"Date", "date", NULL},
    {"Timestamp", "timestamp_ntz", NULL},
    {"MicroTimestamp", "timestamp_ntz", NULL},
    {"NanoTimestamp", "timestamp_ntz", NULL},
    {"ZonedTimestamp", "timestamp", NULL},
    {"VariableScaleDecimal", "decimal(38,18)", NULL},
    {"Time", "string", "time"},
    {"MicroTime", "string", "time"},
    {"NanoTime", "string", "time"},
    {"ZonedTime", "string", "timetz"},
    {"MicroDuration", "string", "interval"},
    {"Interval", "string", "interval"},
    {"Uuid", "string", "uuid"},
    {"Json", "string", "jsonb"},
    {NULL, NULL, NULL},
};

/* By its "type". */
static const struct stated_type physical_types[] = {
    {"boolean", "boolean", NULL}, {"int8", "smallint", NULL}, {"int16", "smallint", NULL},
    {"int32", "int", NULL},       {"int64", "bigint", NULL},  {"float", "float", NULL},
    {"float32", "float", NULL},   {"double", "double", NULL}, {"float64", "double", NULL},
    {"string", "string", NULL},   {"bytes", "binary", NULL},  {NULL, NULL, NULL},
};

static struct bytes member_text(const struct node *of, const char *name)
{
    const struct node *member = node_get(of, name);
    return member != NULL ? member->text : bytes_of("", 0);
}

static const struct stated_type *find_stated(const struct stated_type *types, struct bytes name)
{
    while (types->theirs != NULL && !bytes_equal(name, bytes_of_string(types->theirs))) {
        types++;
    }
    return types;
}

static struct bytes logical_name(const struct node *schema)
{
    struct bytes name = member_text(schema, "name");
    const uint8_t *dot = name.size > 0 ? memrchr(name.data, '.', name.size) : NULL;
    return dot != NULL ? bytes_of(dot + 1, (size_t)(name.data + name.size - dot - 1)) : name;
}

/* Negative: it is missing, or above `most`. */
static int64_t parameter_of(const struct node *schema, const char *name, int64_t most)
{
    struct bytes text = member_text(node_get(schema, "parameters"), name);
    int64_t value = 0;
    return text.size > 0 && scalar_read_integer(text, most, &value) == NULL ? value : -1;
}

/* NULL: values decide. */
static const char *stated_scalar(const struct node *schema, char room[COLUMN_TYPE_BYTES])
{
    struct bytes name = logical_name(schema);
    if (bytes_equal(name, bytes_of_string("Decimal"))) {
        int64_t scale = parameter_of(schema, "scale", COLUMN_DECIMAL_DIGITS_MAX);
        int64_t digits =
            parameter_of(schema, "connect.decimal.precision", COLUMN_DECIMAL_DIGITS_MAX);
        digits = digits < 1 || digits < scale ? COLUMN_DECIMAL_DIGITS_MAX : digits;
        (void)snprintf(room, COLUMN_TYPE_BYTES, "decimal(%d,%d)", (int)digits, (int)scale);
        return scale >= 0 ? room : NULL;
    }
    const char *logical = find_stated(logical_types, name)->ours;
    return logical != NULL ? logical
                           : find_stated(physical_types, member_text(schema, "type"))->ours;
}

/* A schema that cannot be read has no fields, and ends the list. */
static struct node take_schema(struct bytes *schemas, struct arena *arena)
{
    struct json_reader json = scan_of(*schemas, arena);
    struct node fields = {0};
    json.depth_max = JSON_DEPTH_MAX;
    bool is_read = node_read(&json, arena, &fields) == STATUS_OK;
    *schemas = bytes_of(json.at, is_read ? (size_t)(json.end - json.at) : 0);
    return is_read ? fields : (struct node){0};
}

static bool has_field(const struct node *fields, struct bytes name)
{
    const struct node *f = fields->first;
    while (f != NULL && !names_match(member_text(f, "field"), name)) {
        f = f->next;
    }
    return f != NULL;
}

/* A column of this type that the source no longer has, or NULL. Siblings and the columns that Weir or
 * Debezium adds have two underscores in their names. */
static const struct column *former_column(const struct debezium_table *table,
                                          const struct node *fields, const char *declaration)
{
    AUTO(columns_release) struct columns added = {0};
    bool is_parsed = declaration != NULL && columns_parse(declaration, &added, NULL) == STATUS_OK;
    for (size_t i = 0; is_parsed && i < table->columns->count; i++) {
        const struct column *column = &table->columns->column[i];
        enum column_type type = added.column->type;
        /* Iceberg stores a smallint as an int. */
        bool is_alike =
            column->type == type || (column->type == COLUMN_INT && type == COLUMN_SMALLINT);
        if (is_alike && column != table->columns->rest && strstr(column->name, "__") == NULL &&
            (table->is_added == NULL || !table->is_added(table->context, column->spelling)) &&
            !has_field(fields, column->spelling)) {
            return column;
        }
    }
    return NULL;
}

/* `field` is one of `fields`, and the table lacks it. */
static void note_addition(const struct debezium_table *table, const struct node *fields,
                          const struct node *field, const char *declaration,
                          char outdated[NOTICE_BYTES])
{
    char clause[NOTICE_BYTES + 2 * COLUMN_NAME_BYTES] = "";
    const struct column *former = former_column(table, fields, declaration);
    const struct node *fallback = node_get(field, "default"),
                      *optional = node_get(field, "optional");
    struct bytes name = member_text(field, "field");
    if (former != NULL) {
        (void)snprintf(clause, sizeof(clause),
                       "column %s may have been renamed to %.*s, which is null in older rows",
                       (const char *)former->spelling.data, (int)name.size,
                       (const char *)name.data);
    } else if ((fallback != NULL && !bytes_equal(fallback->source, bytes_of_string("null"))) ||
               (optional != NULL && bytes_equal(optional->source, bytes_of_string("false")))) {
        (void)snprintf(clause, sizeof(clause),
                       "column %.*s was added with a default, but is null in older rows",
                       (int)name.size, (const char *)name.data);
    }
    clauses_add(outdated, NOTICE_BYTES, clause);
}

enum status debezium_take_columns(struct bytes *schemas, const struct debezium_table *table,
                                  struct buf *out, char outdated[NOTICE_BYTES])
{
    AUTO(arena_release) struct arena arena = {0};
    const struct node fields = take_schema(schemas, &arena);
    enum status status = STATUS_OK;
    for (const struct node *f = fields.first; f != NULL && status == STATUS_OK; f = f->next) {
        char room[COLUMN_TYPE_BYTES];
        const struct node *items = node_get(f, "items");
        struct bytes own = member_text(f, DEBEZIUM_COLUMN_TYPE);
        const char *type = own.size > 0 ? (const char *)arena_copy(&arena, own).data
                                        : stated_scalar(items != NULL ? items : f, room);
        struct bytes name = member_text(f, "field");
        if (type == NULL || name.size == 0 || name.size >= COLUMN_NAME_BYTES ||
            json_has_controls(name) || names_match(name, bytes_of_string(CHANGE_DELETED))) {
            continue;
        }
        struct bytes rest = arena_format(&arena, items != NULL ? " array<%s>" : " %s", type);
        if (table != NULL && rest.size > 0 && column_find(table->columns->all[0], name) == NULL) {
            struct bytes declaration = arena_format(&arena, "x%s", (const char *)rest.data);
            note_addition(table, &fields, f, (const char *)declaration.data, outdated);
        }
        status = out->size > 0 ? buf_append(out, ", ", 2) : STATUS_OK;
        status = status == STATUS_OK ? column_write_name(name, '\0', out) : status;
        status = status == STATUS_OK ? buf_append(out, rest.data, rest.size) : status;
    }
    return arena.failed ? STATUS_NO_MEMORY : status;
}

const char *debezium_sql_type(struct bytes schemas, struct bytes column)
{
    AUTO(arena_release) struct arena arena = {0};
    const char *type = NULL;
    while (schemas.size > 0) {
        const struct node fields = take_schema(&schemas, &arena);
        for (const struct node *f = fields.first; f != NULL; f = f->next) {
            const struct node *items = node_get(f, "items");
            if (names_match(member_text(f, "field"), column)) {
                type = find_stated(logical_types, logical_name(items != NULL ? items : f))->sql;
            }
        }
    }
    return type;
}
