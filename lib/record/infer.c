#include "lib/record/infer.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "lib/record/columns.h"
#include "lib/record/names.h"
#include "lib/record/numeral.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"
#include "lib/record/times.h"

/* A nested object with more names than this is taken for a map. */
enum { FIELDS_MAX = 100, DOUBLE_DIGITS = 17 };

struct infer {
    struct arena own, *arena;
    bool is_for_paths;
    struct inferred root;
    size_t shapes;
    struct infer_counts counts;
};

struct infer *infer_new(void)
{
    struct infer *infer = calloc(1, sizeof(*infer));
    if (infer != NULL) {
        infer->arena = &infer->own;
    }
    return infer;
}

struct infer *infer_paths(struct arena *arena)
{
    struct infer *infer = arena_take(arena, sizeof(*infer));
    if (infer != NULL) {
        *infer = (struct infer){.arena = arena, .is_for_paths = true};
    }
    return infer;
}

const struct inferred *infer_root(const struct infer *infer)
{
    return &infer->root;
}

void infer_free(struct infer *infer)
{
    if (infer != NULL) {
        arena_release(&infer->own);
        free(infer);
    }
}

struct infer_counts infer_counts(const struct infer *infer)
{
    return infer->counts;
}

void infer_leave_out(struct infer *infer, const char *name)
{
    for (struct inferred **at = &infer->root.fields; *at != NULL; at = &(*at)->next) {
        if ((*at)->name.size == strlen(name) &&
            strncasecmp((const char *)(*at)->name.data, name, strlen(name)) == 0) {
            *at = (*at)->next;
            infer->root.field_count--;
            infer->root.by_name = (struct name_table){0};
            return;
        }
    }
}

/* ---- values ---- */

void inferred_add_number(struct inferred *shape, struct bytes text)
{
    struct numeral n;
    if (!numeral_read(text, &n) || numeral_has_exponent(text)) {
        shape->seen |= SEEN_FLOATING;
        return;
    }
    int128 value = 0;
    bool is_integer = n.fraction.size == 0;
    size_t digits = n.whole.size + n.fraction.size;
    for (size_t i = 0; n.whole.data[0] == '0' && i < n.fraction.size; i++) {
        digits--; /* the zero before the point, and those behind it */
        if (n.fraction.data[i] != '0') {
            break;
        }
    }
    shape->seen |= is_integer ? SEEN_INTEGER : SEEN_FRACTION;
    shape->whole_digits = n.whole.size > shape->whole_digits ? n.whole.size : shape->whole_digits;
    shape->fraction_digits =
        n.fraction.size > shape->fraction_digits ? n.fraction.size : shape->fraction_digits;
    if (is_integer && !numeral_scale(&n, 0, &value, &(bool){false})) {
        value = numeral_power(COLUMN_DECIMAL_DIGITS_MAX);
    }
    shape->is_beyond_53_bits |= (value < 0 ? -value : value) > (int128)1 << 53;
    shape->is_beyond_bigint |= value < INT64_MIN || value > INT64_MAX;
    shape->is_beyond_64_bits |= value < INT64_MIN || value > UINT64_MAX;
    shape->is_beyond_double |= is_integer ? digits > DOUBLE_DIGITS - 2 : digits > DOUBLE_DIGITS;
}

/* Digits in a string stay a string: they may be a postal code. An empty one fits every type. */
static void see_string(struct inferred *shape, struct bytes text)
{
    struct numeral numeral;
    struct iso_time iso;
    int64_t value = 0;
    bool is_other = text.size < strlen("2026-02-01 10:00:00") || !times_read_iso(text, &iso);
    shape->has_other_text |= is_other;
    if (text.size == 0) {
        return;
    }
    bool is_numeral = numeral_read(text, &numeral);
    shape->has_words |=
        is_other && (!is_numeral || numeral_is_code(text) || text.size > DOUBLE_DIGITS - 2);
    if (is_numeral || times_read_timestamp(text, true, &value) != NULL) {
        shape->seen |= SEEN_STRING;
        return;
    }
    bool is_date =
        memchr(text.data, ':', text.size) == NULL && times_read_date(text, &value) == NULL;
    shape->seen |= is_date ? SEEN_DATE : SEEN_TIMESTAMP;
}

void inferred_add_field(struct inferred *values, struct bytes text)
{
    struct bytes number = scalar_trimmed(text);
    if (!numeral_is_code(text) && numeral_read(number, &(struct numeral){0})) {
        inferred_add_number(values, number);
    } else if (text.size > 0) {
        see_string(values, text);
    }
}

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

static bool has_typed_field(const struct inferred *values)
{
    const struct inferred *field = values->fields;
    while (field != NULL && inferred_is_empty(field)) {
        field = field->next;
    }
    return field != NULL;
}

bool inferred_is_empty(const struct inferred *values)
{
    const struct inferred *element = values->element;
    return (values->seen & ~(unsigned)(SEEN_ARRAY | SEEN_OBJECT)) == 0 && !values->has_other_text &&
           !has_typed_field(values) && !values->is_map &&
           (element == NULL ||
            (element->seen == 0 && !element->has_null && !element->has_other_text));
}

static void leave_out_fields(struct inferred *values, const char *keys, const char *partitions)
{
    bool has_typed = has_typed_field(values);
    for (struct inferred **at = &values->fields; *at != NULL;) {
        struct inferred *field = *at;
        bool is_needed = names_mention(keys, field->name) || names_mention(partitions, field->name);
        if (has_typed && !is_needed && inferred_is_empty(field)) {
            *at = field->next;
            values->field_count--;
            values->by_name = (struct name_table){0};
        } else {
            leave_out_fields(field, "", is_needed ? partitions : "");
            at = &field->next;
        }
    }
    if (values->element != NULL) {
        leave_out_fields(values->element, "", "");
    }
}

static void mark_keys(struct inferred *values, const char *keys, const char *partitions)
{
    for (struct inferred *field = values->fields; field != NULL; field = field->next) {
        field->is_key = names_mention(keys, field->name) || names_mention(partitions, field->name);
        if (field->is_key) {
            mark_keys(field, keys, partitions);
        }
    }
}

/* NOLINTEND(misc-no-recursion) */

void infer_mark_keys(struct infer *infer, const char *keys, const char *partitions)
{
    mark_keys(&infer->root, keys, partitions);
}

void inferred_leave_out_untyped(struct inferred *values)
{
    leave_out_fields(values, "", "");
}

void infer_leave_out_untyped(struct infer *infer, const char *keys, const char *partitions)
{
    leave_out_fields(&infer->root, keys, partitions);
}

enum seen inferred_kind(const struct inferred *values)
{
    unsigned seen = values->seen;
    bool is_unknown = seen == 0 || (seen == SEEN_ARRAY && values->element == NULL) ||
                      (seen == SEEN_OBJECT && values->fields == NULL && !values->is_map);
    return is_unknown                             ? SEEN_STRING
           : (seen & ~(unsigned)SEEN_NUMBER) == 0 ? SEEN_NUMBER
           : seen == (SEEN_DATE | SEEN_TIMESTAMP) ? SEEN_TIMESTAMP
           : (seen & (seen - 1)) == 0             ? (enum seen)seen
                                                  : SEEN_STRING;
}

/* NULL: there are too many, or no memory. */
static struct inferred *new_shape(struct infer *infer)
{
    bool has_room = infer->shapes < COLUMNS_MAX;
    infer->shapes += has_room;
    return has_room ? arena_take(infer->arena, sizeof(struct inferred)) : NULL;
}

static bool can_name_column(struct bytes name)
{
    return name.size > 0 && name.size < COLUMN_NAME_BYTES && !json_has_controls(name);
}

/* NULL: the member cannot be a field. */
static struct inferred *field_of(struct infer *infer, struct inferred *parent, unsigned depth,
                                 struct bytes name)
{
    bool (*is_same)(struct bytes, struct bytes) = infer->is_for_paths ? bytes_equal : names_match;
    struct inferred *likely = name_table_first(&parent->by_name, name), **link = &parent->fields;
    if (likely != NULL && is_same(likely->name, name)) {
        return likely;
    }
    while (*link != NULL && !is_same((*link)->name, name)) {
        link = &(*link)->next;
    }
    if (*link == NULL && can_name_column(name) &&
        (depth == 0 || infer->is_for_paths || parent->field_count < FIELDS_MAX)) {
        *link = new_shape(infer);
        if (*link != NULL) {
            (*link)->name = arena_copy(infer->arena, name);
            parent->field_count++;
            if (!name_table_add(&parent->by_name, infer->arena, name, *link)) {
                return NULL;
            }
        }
    }
    return *link;
}

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

static void see_value(struct infer *infer, struct inferred *shape, struct json_reader *json,
                      unsigned depth);

/* Behind the opening brace. The text is known to be JSON, here and below. */
static void see_members(struct infer *infer, struct inferred *shape, struct json_reader *json,
                        unsigned depth)
{
    struct scan_string raw;
    while (scan_name(json, &raw)) {
        struct bytes name;
        struct inferred *field = scan_decode(json, &raw, &name) == STATUS_OK
                                     ? field_of(infer, shape, depth, name)
                                     : NULL;
        shape->is_map |= field == NULL;
        infer->counts.left_out += field == NULL && shape == &infer->root;
        see_value(infer, field, json, depth + 1);
        (void)json_take(json, ',');
    }
    (void)json_take(json, '}');
}

/* With `shape` NULL the value is passed over. */
static void see_value(struct infer *infer, struct inferred *shape, struct json_reader *json,
                      unsigned depth)
{
    bool can_nest = shape != NULL && depth < COLUMN_DEPTH_MAX;
    struct bytes text;
    if (can_nest && json_take(json, '{')) {
        shape->seen |= SEEN_OBJECT;
        see_members(infer, shape, json, depth);
    } else if (can_nest && json_take(json, '[')) {
        shape->seen |= SEEN_ARRAY;
        shape->element = shape->element != NULL ? shape->element : new_shape(infer);
        for (bool more = json_peek(json) != ']'; more; more = json_take(json, ',')) {
            see_value(infer, shape->element, json, depth + 1);
        }
        (void)json_take(json, ']');
    } else if (scan_value(json, &text) && shape != NULL) {
        uint8_t first = text.data[0];
        if (first == 'n') {
            shape->has_null = true;
        } else if (first == '"') {
            struct json_reader string = scan_of(text, json->arena);
            struct bytes content;
            see_string(shape, scan_text(&string, &content) == STATUS_OK ? content : text);
        } else if (first == 't' || first == 'f') {
            shape->seen |= SEEN_BOOLEAN;
        } else if (first == '{' || first == '[') {
            shape->seen |= SEEN_STRING;
        } else {
            inferred_add_number(shape, text);
        }
    }
}

/* NOLINTEND(misc-no-recursion) */

enum status infer_add(struct infer *infer, struct bytes record)
{
    AUTO(arena_release) struct arena arena = {0};
    for (record = scan_trimmed(record); record.size > 0; record = scan_trimmed(record)) {
        struct json_reader json = scan_of(record, &arena);
        struct bytes value;
        bool is_json = scan_value(&json, &value);
        json = scan_of(value, &arena);
        size_t size = value.size;
        if (is_json && json_take(&json, '{')) {
            infer->counts.objects++;
            see_members(infer, &infer->root, &json, 0);
        } else {
            infer->counts.rejected++;
            size = is_json && value.data[0] == '[' ? size : scan_broken_size(record);
        }
        record = bytes_of(record.data + size, record.size - size);
    }
    return arena.failed || infer->arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}

void infer_add_member(struct infer *infer, struct inferred *parent, unsigned depth,
                      struct bytes name, struct bytes value)
{
    AUTO(arena_release) struct arena arena = {0};
    struct json_reader json = scan_of(value, &arena);
    see_value(infer, depth < COLUMN_DEPTH_MAX ? field_of(infer, parent, depth, name) : NULL, &json,
              depth + 1);
    infer->arena->failed |= arena.failed;
}

bool infer_has_failed(const struct infer *infer)
{
    return infer->arena->failed;
}

/* ---- the text ---- */

struct writer {
    struct buf *out;
    bool is_key, knows_identifiers, failed;
};

static void put(struct writer *w, const char *text)
{
    w->failed = w->failed || buf_append(w->out, text, strlen(text)) != STATUS_OK;
}

static void put_name(struct writer *w, struct bytes name)
{
    w->failed = w->failed || column_write_name(name, '\0', w->out) != STATUS_OK;
}

static void put_number_type(struct writer *w, const struct inferred *shape)
{
    char text[COLUMN_TYPE_BYTES];
    if (shape->seen == SEEN_INTEGER && !shape->is_beyond_bigint &&
        (w->is_key || shape->is_beyond_double)) {
        put(w, "bigint");
    } else if (!shape->is_beyond_double) {
        put(w, "double");
    } else if ((shape->seen & SEEN_FLOATING) == 0 &&
               shape->whole_digits + shape->fraction_digits <= COLUMN_DECIMAL_DIGITS_MAX) {
        (void)snprintf(text, sizeof(text), "decimal(%d,%u)", COLUMN_DECIMAL_DIGITS_MAX,
                       (unsigned)shape->fraction_digits);
        put(w, text);
    } else {
        put(w, "string");
    }
}

/* Such as id, order_id, userId or item_ids. */
static bool names_identifier(struct bytes name)
{
    size_t size = name.size - (name.size > 0 && (name.data[name.size - 1] | 0x20) == 's');
    if (size < 2 || strncasecmp((const char *)name.data + size - 2, "id", 2) != 0) {
        return false;
    }
    uint8_t before = size > 2 ? name.data[size - 3] : '_';
    return isalnum(before) == 0 || (name.data[size - 2] == 'I' && isupper(before) == 0);
}

/* NOLINTNEXTLINE(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */
static void put_type(struct writer *w, const struct inferred *shape)
{
    if (shape->name.size > 0) { /* an element is as its list */
        w->is_key = shape->is_key || (w->knows_identifiers && names_identifier(shape->name));
    }
    enum seen seen = inferred_kind(shape);
    if (seen == SEEN_OBJECT && shape->is_map) {
        put(w, "map<string,string>");
    } else if (seen == SEEN_OBJECT) {
        for (const struct inferred *field = shape->fields; field != NULL; field = field->next) {
            put(w, field == shape->fields ? "struct<" : ",");
            put_name(w, field->name);
            put(w, ":");
            put_type(w, field);
        }
        put(w, ">");
    } else if (seen == SEEN_ARRAY) {
        put(w, "array<");
        put_type(w, shape->element);
        put(w, ">");
    } else if (seen == SEEN_NUMBER) {
        put_number_type(w, shape);
    } else {
        put(w, seen == SEEN_BOOLEAN     ? "boolean"
               : seen == SEEN_DATE      ? "date"
               : seen == SEEN_TIMESTAMP ? "timestamp"
                                        : "string");
    }
}

enum status inferred_write_type(const struct inferred *values, bool knows_identifiers,
                                struct buf *out)
{
    struct writer w = {.out = out, .knows_identifiers = knows_identifiers};
    put_type(&w, values);
    return w.failed ? STATUS_NO_MEMORY : STATUS_OK;
}

enum status infer_write(const struct infer *infer, struct buf *out)
{
    struct writer w = {.out = out, .knows_identifiers = true};
    for (const struct inferred *field = infer->root.fields; field != NULL; field = field->next) {
        put(&w, field == infer->root.fields ? "" : ", ");
        put_name(&w, field->name);
        put(&w, " ");
        put_type(&w, field);
    }
    return w.failed ? STATUS_NO_MEMORY : STATUS_OK;
}
