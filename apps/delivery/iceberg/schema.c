/* A schema is translated into the text that columns_parse_with() reads. What that text cannot say is
 * collected in the order of the columns' numbers, and added afterwards. */
#include "apps/delivery/iceberg/schema.h"

#include "apps/delivery/iceberg/metadata.h"
#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "lib/record/names.h"
#include "lib/record/scalar.h"

enum { SHOWN_NAME_BYTES = 60 };

struct translation {
    struct buf text;
    struct annotation {
        int32_t id;
        bool is_required;
        enum column_variant variant;
        uint32_t length;
    } * annotations;
    size_t count, capacity;
    bool failed;       /* out of memory */
    struct bytes name; /* of the latest field, for messages */
    struct error *error;
};

/* The members that describe a struct's field, a list's element, and a map's key or value. */
struct members {
    const char *type, *id, *required;
};

static void translation_release(struct translation *t)
{
    buf_release(&t->text);
    free(t->annotations);
}

static void emit_bytes(struct translation *t, struct bytes text)
{
    t->failed = t->failed || buf_append(&t->text, text.data, text.size) != STATUS_OK;
}

static void emit(struct translation *t, const char *text)
{
    emit_bytes(t, bytes_of_string(text));
}

static enum status refuse_field(const struct translation *t, enum status status, const char *why,
                                struct bytes detail)
{
    return error_set(t->error, status, "the table's column %.*s %s%.*s",
                     (int)utf8_cut(t->name, SHOWN_NAME_BYTES).size, (const char *)t->name.data, why,
                     (int)utf8_cut(detail, SHOWN_NAME_BYTES).size,
                     detail.size > 0 ? (const char *)detail.data : "");
}

uint32_t schema_parameter(struct bytes text, const char *name)
{
    size_t size = strlen(name);
    int64_t value = 0;
    bool good = text.size > size + 2 && memcmp(text.data, name, size) == 0 &&
                text.data[size] == '[' && text.data[text.size - 1] == ']' &&
                scalar_read_integer(bytes_of(text.data + size + 1, text.size - size - 2), INT32_MAX,
                                    &value) == NULL;
    return good && value > 0 ? (uint32_t)value : 0;
}

static enum status translate_primitive(struct translation *t, struct bytes name,
                                       struct annotation *note)
{
    static const struct {
        const char *theirs, *ours;
        enum column_variant variant;
    } primitives[] = {{"boolean", "boolean", COLUMN_PLAIN},
                      {"int", "int", COLUMN_PLAIN},
                      {"long", "bigint", COLUMN_PLAIN},
                      {"float", "float", COLUMN_PLAIN},
                      {"double", "double", COLUMN_PLAIN},
                      {"date", "date", COLUMN_PLAIN},
                      {"time", "bigint", COLUMN_TIME},
                      {"timestamp", "timestamp", COLUMN_LOCAL},
                      {"timestamptz", "timestamp", COLUMN_PLAIN},
                      {"string", "string", COLUMN_PLAIN},
                      {"uuid", "binary", COLUMN_UUID},
                      {"binary", "binary", COLUMN_PLAIN}};
    for (size_t i = 0; i < sizeof(primitives) / sizeof(primitives[0]); i++) {
        if (bytes_equal(name, bytes_of_string(primitives[i].theirs))) {
            note->variant = primitives[i].variant;
            note->length = note->variant == COLUMN_UUID ? 16 : 0;
            emit(t, primitives[i].ours);
            return STATUS_OK;
        }
    }
    note->length = schema_parameter(name, "fixed");
    if (note->length > 0) {
        note->variant = COLUMN_FIXED;
        emit(t, "binary");
        return STATUS_OK;
    }
    if (name.size > 8 && memcmp(name.data, "decimal(", 8) == 0 &&
        memchr(name.data, ')', name.size) == name.data + name.size - 1) {
        emit_bytes(t, name);
        return STATUS_OK;
    }
    return refuse_field(t, STATUS_UNSUPPORTED, "has a type that Weir cannot write: ", name);
}

static enum status translate_name(struct translation *t, struct bytes name)
{
    t->name = name;
    if (name.size == 0 || name.size >= COLUMN_NAME_BYTES ||
        memchr(name.data, 0, name.size) != NULL) {
        return refuse_field(t, STATUS_UNSUPPORTED, "needs a name of 1 to 128 bytes",
                            (struct bytes){0});
    }
    emit(t, "\"");
    for (size_t i = 0; i < name.size; i++) {
        emit_bytes(t, name.data[i] == '"' ? bytes_of_string("\"\"") : bytes_of(name.data + i, 1));
    }
    emit(t, "\" ");
    return STATUS_OK;
}

/* NOLINTBEGIN(misc-no-recursion): at most JSON_DEPTH_MAX deep */

static enum status translate(struct translation *t, const struct node *owner,
                             struct members members);

static enum status translate_fields(struct translation *t, const struct node *type,
                                    const struct schema_keys *only)
{
    size_t position = 0, count = 0;
    NODE_FOR_EACH(field, node_get(type, "fields"))
    {
        if (only != NULL && !schema_is_key(only, position++)) {
            continue;
        }
        emit(t, count++ > 0 ? "," : "");
        enum status status = translate_name(t, iceberg_text(field, "name"));
        status = status == STATUS_OK
                     ? translate(t, field, (struct members){"type", "id", "required"})
                     : status;
        if (status != STATUS_OK) {
            return status;
        }
    }
    return count > 0 ? STATUS_OK
                     : error_set(t->error, STATUS_UNSUPPORTED,
                                 "the table has no columns, or a struct without fields");
}

static enum status translate_nested(struct translation *t, const struct node *type)
{
    struct bytes kind = iceberg_text(type, "type");
    enum status status;
    if (bytes_equal(kind, bytes_of_string("list"))) {
        emit(t, "array<");
        status = translate(t, type, (struct members){"element", "element-id", "element-required"});
    } else if (bytes_equal(kind, bytes_of_string("map"))) {
        emit(t, "map<");
        status = translate(t, type, (struct members){"key", "key-id", ""});
        emit(t, ",");
        status = status == STATUS_OK
                     ? translate(t, type, (struct members){"value", "value-id", "value-required"})
                     : status;
    } else {
        emit(t, "struct<");
        status = translate_fields(t, type, NULL);
    }
    emit(t, ">");
    return status;
}

static enum status translate(struct translation *t, const struct node *owner,
                             struct members members)
{
    const struct node *type = node_get(owner, members.type),
                      *required = node_get(owner, members.required);
    int64_t id = iceberg_integer(owner, members.id, -1);
    if (type == NULL || id < 0 || id > INT32_MAX) {
        return refuse_field(t, STATUS_CORRUPT, "has no type or no field ID", (struct bytes){0});
    }
    if (!ARRAY_ROOM(t->annotations, t->count, t->capacity)) {
        return STATUS_NO_MEMORY;
    }
    struct annotation *note = &t->annotations[t->count++];
    *note = (struct annotation){
        .id = (int32_t)id,
        .is_required = required != NULL && bytes_equal(required->text, bytes_of_string("true"))};
    return type->kind == NODE_OBJECT ? translate_nested(t, type)
                                     : translate_primitive(t, type->text, note);
}

static void annotate(const struct translation *t, struct column *columns, size_t count)
{
    for (struct column *column = columns; count > 0 && column->number <= t->count;
         count--, column++) {
        const struct annotation *note = &t->annotations[column->number - 1];
        column->has_field_id = true;
        column->field_id = note->id;
        column->is_required = note->is_required;
        column->variant = note->variant;
        column->length = note->length;
        annotate(t, column->children, column->child_count);
    }
}

/* NOLINTEND(misc-no-recursion) */

enum status schema_read(const struct node *schema, struct schema_choice choice,
                        const struct column_options *options, struct columns *out,
                        struct error *error)
{
    AUTO(translation_release) struct translation t = {.error = error};
    struct error why;
    enum status status = translate_fields(&t, schema, choice.only);
    if (choice.extra != NULL) {
        emit(&t, ",");
        emit(&t, choice.extra);
        emit(&t, " string");
    }
    emit_bytes(&t, bytes_of("", 1));
    if (status != STATUS_OK || t.failed) {
        return t.failed ? STATUS_NO_MEMORY : status;
    }
    status = columns_parse_with((const char *)t.text.data, options, out, &why);
    if (status == STATUS_INVALID) {
        return error_set(error, STATUS_UNSUPPORTED, "Weir cannot write the table's schema: %.200s",
                         why.text);
    }
    if (status == STATUS_OK) {
        CHECK(out->total == 1 + t.count + (choice.extra != NULL));
        annotate(&t, out->column, out->count);
    }
    return status;
}

/* ---- names ---- */

const struct column *schema_find(const struct columns *columns, struct bytes path)
{
    const struct column *found = NULL;
    path = scalar_trimmed(path);
    if (path.size > 2 && (path.data[0] == '"' || path.data[0] == '`') &&
        path.data[path.size - 1] == path.data[0]) {
        path = bytes_of(path.data + 1, path.size - 2);
    }
    for (size_t i = 1; i < columns->total; i++) {
        const struct column *column = columns->all[i];
        if (bytes_equal(column->path, path)) {
            return column;
        }
        found = found == NULL && names_match(column->path, path) ? column : found;
    }
    return found;
}

bool schema_is_single(const struct column *column)
{
    const struct column *above = column->parent;
    while (above != NULL && above->type == COLUMN_STRUCT) {
        above = above->parent;
    }
    return above == NULL && !column_is_nested(column);
}

bool schema_is_key(const struct schema_keys *keys, size_t position)
{
    ARRAY_SEARCH(size_t, at, keys->count, keys->at[at] < position);
    return at < keys->count && keys->at[at] == position;
}

/* NULL, or why it cannot be a key. */
static const char *add_key_column(const struct columns *columns, const struct column *column,
                                  struct schema_keys *keys)
{
    if (column == NULL) {
        return "the table has no such column";
    }
    if (column_is_nested(column) || column->parent->number != 0) {
        return "a key cannot be nested";
    }
    if (column->type == COLUMN_FLOAT || column->type == COLUMN_DOUBLE) {
        return "Iceberg allows no float or double in a key";
    }
    if (column->variant == COLUMN_FIXED) {
        return "Iceberg's Java library misses deletions by a key of the type fixed";
    }
    size_t position = (size_t)(column - columns->column), at = keys->count;
    if (at == SPEC_UNIQUE_KEYS_MAX || schema_is_key(keys, position)) {
        return at == SPEC_UNIQUE_KEYS_MAX ? "there are too many keys" : "it is named twice";
    }
    for (keys->count++; at > 0 && keys->at[at - 1] > position; at--) {
        keys->at[at] = keys->at[at - 1];
    }
    keys->at[at] = position;
    return NULL;
}

enum status schema_find_keys(const struct columns *columns, const char *names,
                             struct schema_keys *out, struct error *error)
{
    out->count = 0;
    while (names != NULL && *names != '\0') {
        names += strspn(names, " ");
        struct bytes name = bytes_of(names, strcspn(names, ","));
        const char *why = add_key_column(columns, schema_find(columns, name), out);
        if (why != NULL) {
            return error_set(error, STATUS_INVALID, "unique key %.*s: %s",
                             (int)utf8_cut(name, SHOWN_NAME_BYTES).size, names, why);
        }
        names += name.size + (names[name.size] == ',');
    }
    return STATUS_OK;
}
