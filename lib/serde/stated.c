/* The columns that a type states. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/json.h"
#include "lib/record/columns.h"
#include "lib/record/debezium.h"
#include "lib/record/names.h"
#include "lib/serde/types.h"

/* A nested type becomes a string, which takes its JSON, if it contains itself or lies at `depth_max`. */
struct statement {
    struct buf text;
    struct json fields; /* of the top level */
    const struct serde_type *above[COLUMN_DEPTH_MAX];
    unsigned depth, depth_max;
    size_t total;
    bool failed;
};

static void state_text(struct statement *s, const char *text)
{
    s->failed |= buf_append(&s->text, text, strlen(text)) != STATUS_OK;
}

static const struct serde_type *without_wrappers(const struct serde_type *type)
{
    type = type->kind == KIND_NULLABLE ? type->item : type;
    return type->meaning == MEANS_ITS_FIELD && type->logical->column == NULL ? type->fields[0].type
                                                                             : type;
}

static bool has_fields(const struct serde_type *type)
{
    return (type->kind == KIND_RECORD || type->kind == KIND_UNION) && type->logical == NULL;
}

/* NULL: it is nested, or has no type. */
static const char *scalar_column(const struct serde_type *type, char room[COLUMN_TYPE_BYTES])
{
    static const char *const by_kind[KIND_NULLABLE + 1] = {
        [KIND_BOOLEAN] = "boolean", [KIND_INT32] = "int",     [KIND_INT64] = "bigint",
        [KIND_UINT32] = "bigint",   [KIND_FLOAT] = "float",   [KIND_UINT64] = "decimal(20,0)",
        [KIND_DOUBLE] = "double",   [KIND_STRING] = "string", [KIND_BYTES] = "binary",
        [KIND_FIXED] = "binary",    [KIND_ENUM] = "string",
    };
    if (type->logical == NULL || type->logical->column != NULL) {
        return type->logical != NULL ? type->logical->column : by_kind[type->kind];
    }
    /* Kafka Connect gives a decimal 64 digits if its source states none. */
    bool is_usable = type->scale >= 0 && type->precision >= 1 && type->precision >= type->scale &&
                     type->precision <= COLUMN_DECIMAL_DIGITS_MAX;
    (void)snprintf(room, COLUMN_TYPE_BYTES, "decimal(%d,%d)",
                   is_usable ? type->precision : COLUMN_DECIMAL_DIGITS_MAX,
                   type->scale < 0 ? 0 : type->scale);
    return type->scale <= COLUMN_DECIMAL_DIGITS_MAX ? room : "string";
}

/* Of two names that differ only in case, the first gets the column. */
static bool can_be_column(const struct serde_type *record, const struct serde_field *field)
{
    bool can = field->name.size > 0 && field->name.size < COLUMN_NAME_BYTES &&
               !json_has_controls(field->name);
    for (const struct serde_field *other = record->fields; can && other < field; other++) {
        can = !names_match(other->name, field->name);
    }
    return can;
}

static void state_connect_field(struct statement *s, const struct serde_field *field, size_t from)
{
    const struct serde_type *type = without_wrappers(field->type);
    type = type->kind == KIND_ARRAY ? without_wrappers(type->item) : type;
    json_object_begin(&s->fields, NULL);
    json_text(&s->fields, "field", field->name);
    json_text(&s->fields, DEBEZIUM_COLUMN_TYPE, bytes_of(s->text.data + from, s->text.size - from));
    json_bool(&s->fields, "optional", field->is_optional);
    if (type->logical != NULL && type->logical->connect != NULL) {
        json_string(&s->fields, "name", type->logical->connect);
    }
    if (field->fallback.size > 0) {
        json_raw(&s->fields, "default", field->fallback);
    }
    json_object_end(&s->fields);
}

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

static bool state_type(struct statement *s, const struct serde_type *type);

/* False: none has a type. */
static bool state_fields(struct statement *s, const struct serde_type *record)
{
    bool is_top = s->depth == 1, has_any = false;
    for (uint32_t i = 0; i < record->count && s->total < COLUMNS_MAX && !s->failed; i++) {
        const struct serde_field *field = &record->fields[i];
        size_t before = s->text.size;
        s->total++;
        if (!can_be_column(record, field)) {
            continue;
        }
        state_text(s, !has_any ? "" : is_top ? ", " : ",");
        s->failed |= column_write_name(field->name, '\0', &s->text) != STATUS_OK;
        state_text(s, is_top ? " " : ":");
        size_t from = s->text.size;
        if (!state_type(s, field->type)) {
            s->text.size = before;
            continue;
        }
        has_any = true;
        if (is_top && !s->failed) {
            state_connect_field(s, field, from);
        }
    }
    return has_any;
}

/* False: it has no type, and the caller takes back what was written. */
static bool state_type(struct statement *s, const struct serde_type *type)
{
    char room[COLUMN_TYPE_BYTES];
    type = without_wrappers(type);
    if (type->kind == KIND_UNDEFINED || type->kind == KIND_NULL) {
        return false;
    }
    const char *scalar = scalar_column(type, room);
    bool is_text = s->depth == s->depth_max || (has_fields(type) && type->count == 0);
    for (unsigned i = 0; i < s->depth; i++) {
        is_text |= s->above[i] == type;
    }
    if (scalar != NULL || is_text) {
        state_text(s, scalar != NULL ? scalar : "string");
        return true;
    }
    s->above[s->depth++] = type;
    state_text(s, type->kind == KIND_ARRAY ? "array<"
                  : type->kind == KIND_MAP ? "map<"
                                           : "struct<");
    if (type->kind == KIND_MAP) {
        state_text(s, type->entry != NULL ? scalar_column(type->entry->fields[0].type, room)
                                          : "string");
        state_text(s, ",");
    }
    s->total += (size_t)(type->kind == KIND_ARRAY) + 2 * (size_t)(type->kind == KIND_MAP);
    bool has_type = has_fields(type) ? state_fields(s, type) : state_type(s, type->item);
    state_text(s, ">");
    s->depth--;
    return has_type;
}

/* NOLINTEND(misc-no-recursion) */

static void statement_release(struct statement *s)
{
    buf_release(&s->text);
    json_release(&s->fields);
}

/* Gives up one level of nesting after the other until the columns are few enough. */
static void state_row(struct statement *s, const struct serde_type *row)
{
    for (unsigned depth_max = COLUMN_DEPTH_MAX; has_fields(row) && depth_max > 0; depth_max--) {
        statement_release(s);
        *s = (struct statement){
            .fields.compact = true, .above = {row}, .depth = 1, .depth_max = depth_max};
        json_array_begin(&s->fields, NULL);
        bool has_any = state_fields(s, row);
        json_array_end(&s->fields);
        s->fields.out.size = has_any ? s->fields.out.size : 0;
        s->failed |= s->fields.failed;
        if (s->total < COLUMNS_MAX) {
            return;
        }
    }
}

/* NULL: it is no event of Debezium. */
static const struct serde_type *envelope_row(const struct serde_type *type)
{
    const struct serde_type *after = NULL;
    bool has_before = false, has_op = false;
    for (uint32_t i = 0; type->kind == KIND_RECORD && i < type->count; i++) {
        const struct serde_field *field = &type->fields[i];
        after = serde_is(field->name, "after") ? without_wrappers(field->type) : after;
        has_before |= serde_is(field->name, "before");
        has_op |= serde_is(field->name, "op");
    }
    return has_before && has_op && after != NULL && has_fields(after) ? after : NULL;
}

static struct bytes place_text(uint8_t **at, const struct buf *text)
{
    struct bytes placed = bytes_of(*at, text->size);
    if (text->size > 0) {
        memcpy(*at, text->data, text->size);
    }
    *at += text->size + 1;
    return placed;
}

const struct serde_stated *serde_state(struct serde_type *type)
{
    struct serde_stated *known = atomic_load_explicit(&type->stated, memory_order_acquire);
    if (known != NULL) {
        return known;
    }
    AUTO(statement_release) struct statement whole = {0};
    AUTO(statement_release) struct statement row = {0};
    const struct serde_type *top = without_wrappers(type), *after = envelope_row(top);
    state_row(&whole, top);
    state_row(&row, after != NULL ? after : top);
    struct serde_stated *stated =
        whole.failed || row.failed ? NULL
                                   : calloc(1, sizeof(*stated) + whole.text.size + row.text.size +
                                                   row.fields.out.size + whole.fields.out.size + 4);
    if (stated == NULL) {
        return NULL;
    }
    uint8_t *at = (uint8_t *)(stated + 1);
    stated->is_envelope = after != NULL;
    stated->columns = place_text(&at, &row.text);
    stated->fields = place_text(&at, &row.fields.out);
    stated->whole_columns = place_text(&at, &whole.text);
    stated->whole_fields = place_text(&at, &whole.fields.out);
    if (atomic_compare_exchange_strong(&type->stated, &known, stated)) {
        return stated;
    }
    free(stated);
    return known;
}
