#include "apps/delivery/iceberg/create.h"

#include <stdio.h>

#include "apps/delivery/iceberg/partition.h"
#include "apps/delivery/iceberg/schema.h"
#include "base/text.h"
#include "lib/record/change.h"
#include "lib/record/names.h"
#include "lib/record/scalar.h"

enum {
    FIRST_PARTITION_ID = 1000,
    PARTITION_NAME_BYTES = COLUMN_DEPTH_MAX * COLUMN_NAME_BYTES + 32
};

/* ---- the schema: a new column's field ID is its number plus a shift ---- */

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

static void write_type(struct json *json, const char *key, const struct column *column,
                       int64_t shift);

static void write_field(struct json *json, const struct column *column, bool is_required,
                        int64_t shift)
{
    json_object_begin(json, NULL);
    json_signed(json, "id", column->number + shift);
    json_string(json, "name", column->name);
    json_bool(json, "required", is_required);
    write_type(json, "type", column, shift);
    json_object_end(json);
}

static void write_type(struct json *json, const char *key, const struct column *column,
                       int64_t shift)
{
    static const char *const renamed[COLUMN_TYPES] = {
        [COLUMN_TINYINT] = "int",   [COLUMN_SMALLINT] = "int",          [COLUMN_BIGINT] = "long",
        [COLUMN_STRING] = "string", [COLUMN_TIMESTAMP] = "timestamptz", [COLUMN_ARRAY] = "list"};
    char room[COLUMN_TYPE_BYTES];
    const char *name = column->variant == COLUMN_LOCAL ? "timestamp"
                       : renamed[column->type] != NULL ? renamed[column->type]
                                                       : column_type_text(column, room);
    if (!column_is_nested(column)) {
        json_string(json, key, name);
        return;
    }
    json_object_begin(json, key);
    json_string(json, "type", name);
    if (column->type == COLUMN_ARRAY) {
        json_signed(json, "element-id", column->children[0].number + shift);
        write_type(json, "element", &column->children[0], shift);
        json_bool(json, "element-required", false);
    } else if (column->type == COLUMN_MAP) {
        json_signed(json, "key-id", column->children[0].number + shift);
        write_type(json, "key", &column->children[0], shift);
        json_signed(json, "value-id", column->children[1].number + shift);
        write_type(json, "value", &column->children[1], shift);
        json_bool(json, "value-required", false);
    } else {
        json_array_begin(json, "fields");
        for (size_t i = 0; i < column->child_count; i++) {
            write_field(json, &column->children[i], false, shift);
        }
        json_array_end(json);
    }
    json_object_end(json);
}

static void write_evolved(const struct node *node, const struct column *before,
                          const struct column *column, struct iceberg_schema *out);

static void write_evolved_fields(const struct node *fields, const struct column *before,
                                 const struct column *column, struct iceberg_schema *out)
{
    size_t at = 0;
    json_array_begin(&out->json, NULL);
    NODE_FOR_EACH(field, fields)
    {
        json_object_begin(&out->json, NULL);
        NODE_FOR_EACH(member, field)
        {
            json_key(&out->json, member->name);
            if (member == node_get(field, "type")) {
                write_evolved(member, &before->children[at], &column->children[at], out);
            } else {
                json_raw(&out->json, NULL, member->source);
            }
        }
        json_object_end(&out->json);
        at++;
    }
    for (; at < column->child_count; at++) {
        const struct column *added = &column->children[at], *last = added;
        while (column_is_nested(last)) {
            last = &last->children[last->child_count - 1];
        }
        int64_t shift = out->last_column_id + 1 - added->number;
        write_field(&out->json, added, false, shift);
        out->last_column_id = last->number + shift;
    }
    json_array_end(&out->json);
}

/* `node` is the type of `before`. */
static void write_evolved(const struct node *node, const struct column *before,
                          const struct column *column, struct iceberg_schema *out)
{
    if (node->kind != NODE_OBJECT && before->type == column->type &&
        before->precision == column->precision) {
        json_raw(&out->json, NULL, node->source);
        return;
    }
    if (node->kind != NODE_OBJECT) {
        write_type(&out->json, NULL, column, 0);
        return;
    }
    json_object_begin(&out->json, NULL);
    if (column->number == 0) {
        json_signed(&out->json, "schema-id", out->id);
    }
    NODE_FOR_EACH(member, node)
    {
        size_t part = column->child_count - 1;
        if (member == node_get(node, "schema-id")) {
            continue;
        }
        json_key(&out->json, member->name);
        if (member == node_get(node, "fields") && column->type == COLUMN_STRUCT) {
            write_evolved_fields(member, before, column, out);
        } else if (member == node_get(node, column->type == COLUMN_MAP ? "value" : "element") &&
                   column->type != COLUMN_STRUCT) {
            write_evolved(member, &before->children[part], &column->children[part], out);
        } else {
            json_raw(&out->json, NULL, member->source);
        }
    }
    json_object_end(&out->json);
}

/* NOLINTEND(misc-no-recursion) */

static void write_new_schema(const struct columns *columns, const struct schema_keys *keys,
                             const struct column *omitted, struct json *json)
{
    json_object_begin(json, NULL);
    json_string(json, "type", "struct");
    json_number(json, "schema-id", 0);
    json_array_begin(json, "identifier-field-ids");
    for (size_t i = 0; i < keys->count; i++) {
        json_number(json, NULL, columns->column[keys->at[i]].number);
    }
    json_array_end(json);
    json_array_begin(json, "fields");
    for (size_t i = 0; i < columns->count; i++) {
        bool is_key = schema_is_key(keys, i);
        if (is_key || &columns->column[i] != omitted) {
            write_field(json, &columns->column[i], is_key, 0);
        }
    }
    json_array_end(json);
    json_object_end(json);
}

enum status iceberg_columns(const struct iceberg_metadata *table,
                            const struct column_options *options, struct columns *out,
                            struct error *error)
{
    enum status status = schema_read(table->schema, (struct schema_choice){0}, options, out, error);
    return status == STATUS_NO_MEMORY ? error_set(error, status, "out of memory") : status;
}

void iceberg_schema_next(const struct iceberg_metadata *table, const struct columns *before,
                         const struct columns *columns, struct iceberg_schema *out)
{
    *out = (struct iceberg_schema){
        .json.compact = true, .last_column_id = iceberg_integer(table->root, "last-column-id", 0)};
    NODE_FOR_EACH(schema, node_get(table->root, "schemas"))
    {
        int64_t id = iceberg_integer(schema, "schema-id", 0);
        out->id = id >= out->id && id < INT32_MAX ? id + 1 : out->id;
    }
    for (size_t i = 1; i < before->total; i++) {
        int64_t id = before->all[i]->field_id;
        out->last_column_id = id > out->last_column_id ? id : out->last_column_id;
    }
    out->json.failed = out->last_column_id > INT32_MAX - COLUMNS_MAX;
    if (!out->json.failed) {
        write_evolved(table->schema, before->all[0], columns->all[0], out);
    }
}

/* ---- the partition spec ---- */

/* Cuts off what precedes the separator, and the separator. False: there is none. */
static bool cut_at(struct bytes *text, char separator, struct bytes *out)
{
    const uint8_t *at = memchr(text->data, separator, text->size);
    if (at != NULL) {
        size_t size = (size_t)(at - text->data);
        *out = scalar_trimmed(bytes_of(text->data, size));
        *text = scalar_trimmed(bytes_of(at + 1, text->size - size - 1));
    }
    return at != NULL;
}

/* Also in the plural, as Spark has them. TRANSFORM_VOID: it is unknown. */
static enum transform transform_named(struct bytes name)
{
    enum transform transform = TRANSFORM_IDENTITY;
    name.size -= name.size > 0 && (name.data[name.size - 1] | 0x20) == 's';
    while (transform < TRANSFORM_VOID &&
           !names_match(name, bytes_of_string(transform_names[transform]))) {
        transform++;
    }
    return transform;
}

static uint32_t positive_number(struct bytes text)
{
    int64_t value = 0;
    return text.size > 0 && scalar_read_integer(text, INT32_MAX, &value) == NULL && value > 0
               ? (uint32_t)value
               : 0;
}

/* NULL, or what is wrong. A number may precede the column, as in Spark, or follow it, as in Trino. */
static const char *parse_term(struct bytes term, const struct columns *columns,
                              struct partition_field *out)
{
    struct bytes name, first;
    *out = (struct partition_field){.source = schema_find(columns, term)};
    if (out->source == NULL && cut_at(&term, '(', &name)) {
        out->transform = transform_named(name);
        if (out->transform == TRANSFORM_VOID || term.size == 0 || term.data[--term.size] != ')') {
            return "use COLUMN, year(COLUMN), month(COLUMN), day(COLUMN), hour(COLUMN), bucket(N, COLUMN) or truncate(N, COLUMN)";
        }
        if (transform_has_parameter(out->transform) && cut_at(&term, ',', &first)) {
            bool is_first = positive_number(first) > 0;
            out->parameter = positive_number(is_first ? first : term);
            term = is_first ? term : first;
        }
        out->source = schema_find(columns, term);
    }
    if (transform_has_parameter(out->transform) && out->parameter == 0) {
        return "it needs a positive number, as in bucket(16, id)";
    }
    return out->source == NULL ? "the table has no such column"
           : transform_accepts(out->transform, out->source)
               ? NULL
               : "the type of the column does not allow it";
}

static bool is_period(enum transform transform)
{
    return transform >= TRANSFORM_YEAR && transform <= TRANSFORM_HOUR;
}

static bool is_redundant(const struct partition_field *a, const struct partition_field *b)
{
    return a->source == b->source &&
           (a->transform == b->transform || (is_period(a->transform) && is_period(b->transform)));
}

/* Only an identity field may have the name of a column. */
static void write_partition_field(const struct partition_field *field,
                                  const struct columns *columns, int64_t id, struct json *json)
{
    const char *transform = transform_names[field->transform],
               *path = (const char *)field->source->path.data;
    char name[PARTITION_NAME_BYTES], with_parameter[32];
    (void)snprintf(name, sizeof(name), "%s_%s", path, transform);
    for (unsigned n = 2; schema_find(columns, bytes_of_string(name)) != NULL; n++) {
        (void)snprintf(name, sizeof(name), "%s_%s_%u", path, transform, n);
    }
    (void)snprintf(with_parameter, sizeof(with_parameter), "%s[%u]", transform, field->parameter);
    json_object_begin(json, NULL);
    json_string(json, "name", field->transform == TRANSFORM_IDENTITY ? path : name);
    json_string(json, "transform", field->parameter > 0 ? with_parameter : transform);
    json_number(json, "source-id", field->source->number);
    json_signed(json, "field-id", id);
    json_object_end(json);
}

static enum status write_new_spec(const struct columns *columns, const struct column *omitted,
                                  const char *text, struct iceberg_creation *out,
                                  struct error *error)
{
    struct partition_field fields[PARTITION_FIELDS_MAX];
    json_object_begin(&out->spec, NULL);
    json_number(&out->spec, "spec-id", 0);
    json_array_begin(&out->spec, "fields");
    for (size_t count = 0; text != NULL && *text != '\0'; count++) {
        size_t size = strcspn(text, ",(");
        size += text[size] == '(' ? strcspn(text + size, ")") : 0;
        size += strcspn(text + size, ",");
        struct bytes term = scalar_trimmed(bytes_of(text, size));
        const char *why = count == PARTITION_FIELDS_MAX ? "there are too many partition fields"
                                                        : parse_term(term, columns, &fields[count]);
        if (why == NULL && fields[count].source == omitted) {
            why = "a table with unique keys has no such column";
        }
        for (size_t i = 0; why == NULL && i < count; i++) {
            why = is_redundant(&fields[i], &fields[count])
                      ? "the column already has a partition field of that kind"
                      : NULL;
        }
        if (why != NULL) {
            return error_set(error, STATUS_INVALID, "cannot partition by '%.*s': %s",
                             (int)utf8_cut(term, 80).size, (const char *)term.data, why);
        }
        write_partition_field(&fields[count], columns, ++out->last_partition_id, &out->spec);
        text += size + (text[size] == ',');
    }
    json_array_end(&out->spec);
    json_object_end(&out->spec);
    return STATUS_OK;
}

enum status iceberg_creation_make(const struct columns *columns, const char *unique_keys,
                                  const char *partitions, struct iceberg_creation *out,
                                  struct error *error)
{
    struct schema_keys keys;
    *out = (struct iceberg_creation){.last_column_id = (int64_t)columns->total - 1,
                                     .last_partition_id = FIRST_PARTITION_ID - 1};
    enum status status = schema_find_keys(columns, unique_keys, &keys, error);
    if (status != STATUS_OK) {
        return status;
    }
    /* Inferred columns may include it, but no row that remains is deleted. */
    const struct column *omitted =
        keys.count > 0 ? schema_find(columns, bytes_of_string(CHANGE_DELETED)) : NULL;
    write_new_schema(columns, &keys, omitted, &out->schema);
    status = write_new_spec(columns, omitted, partitions, out, error);
    return out->schema.failed || out->spec.failed
               ? error_set(error, STATUS_NO_MEMORY, "out of memory")
               : status;
}

void iceberg_creation_release(struct iceberg_creation *creation)
{
    json_release(&creation->schema);
    json_release(&creation->spec);
}
