/* Forms of the query protocol as values. */
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/text.h"
#include "lib/aws/api.h"
#include "lib/aws/protocol.h"
#include "lib/record/times.h"

enum { NUMBER_TEXT_MAX = 64, INTEGER_TEXT_MAX = 18 };

static struct bytes first_part(struct bytes *name)
{
    const uint8_t *dot = name->size == 0 ? NULL : memchr(name->data, '.', name->size);
    size_t size = dot == NULL ? name->size : (size_t)(dot - name->data);
    struct bytes part = bytes_of(name->data, size);
    size += dot != NULL;
    *name = bytes_of(name->data + size, name->size - size);
    return part;
}

static bool to_real(struct bytes text, double *out)
{
    char copy[NUMBER_TEXT_MAX];
    char *end;
    if (text.size == 0 || text.size >= sizeof(copy)) {
        return false;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    *out = strtod(copy, &end);
    return *end == '\0';
}

/* Decimal digits, with a minus sign unless they are zero. */
static bool to_integer(struct bytes text, int64_t *out)
{
    bool is_negative = text.size > 0 && text.data[0] == '-';
    int64_t number = 0;
    if (text.size == 0 || text.size > INTEGER_TEXT_MAX) {
        return false;
    }
    for (size_t i = is_negative; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') {
            return false;
        }
        number = number * 10 + (text.data[i] - '0');
    }
    *out = is_negative ? -number : number;
    return !is_negative || number > 0;
}

bool form_time(struct bytes text, int64_t *out)
{
    const size_t date_size = strlen("2026-12-23");
    int64_t us = 0;
    bool good = text.size > date_size && text.data[date_size] == 'T' &&
                times_read_timestamp(text, true, &us) == NULL && us >= 0;
    *out = us / 1000;
    return good;
}

static bool to_blob(struct bytes text, struct arena *arena, struct bytes *out)
{
    uint8_t *data = arena_take_bytes(arena, base64_decoded_max(text.size) + 1);
    out->data = data;
    return data != NULL && base64_decode(text, data, &out->size) == BASE64_OK;
}

static bool is_word(struct bytes text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

/* ---- one field into the tree ----
 *
 * These functions return false if the field does not fit, or there is no memory. They recurse as
 * deep as the shape. A value is VALUE_NULL until its first field comes. */

struct cursor {
    struct arena *arena;
    struct bytes path; /* what is left of the field's name */
    struct bytes text;
    bool is_strict;
};

static bool put_value(struct cursor *c, const struct shape *shape, struct value *into);

static bool put_scalar(const struct cursor *c, enum shape_type type, struct value *into)
{
    if (type == SHAPE_DOUBLE) {
        into->kind = VALUE_REAL;
        return to_real(c->text, &into->real);
    }
    if (type == SHAPE_INTEGER || type == SHAPE_LONG) {
        into->kind = VALUE_INT;
        return to_integer(c->text, &into->number);
    }
    if (type == SHAPE_TIMESTAMP) {
        into->kind = VALUE_TIME;
        return form_time(c->text, &into->number);
    }
    if (type == SHAPE_BOOLEAN) {
        into->kind = VALUE_BOOL;
        into->truth = is_word(c->text, "true");
        return into->truth || is_word(c->text, "false");
    }
    if (type == SHAPE_BLOB) {
        into->kind = VALUE_BLOB;
        return to_blob(c->text, c->arena, &into->bytes);
    }
    into->kind = VALUE_STRING;
    into->bytes = c->text;
    return true;
}

static struct value *append(struct cursor *c, struct value *container, struct bytes name)
{
    struct value *item = value_new(c->arena, VALUE_NULL);
    value_append(container, name, item);
    return item;
}

/* Takes the number of an item off the path; 0 if it has none. */
static int64_t take_index(struct cursor *c, const struct shape *shape)
{
    struct bytes rest = c->path, part = first_part(&rest);
    int64_t index = 0;
    if (shape->flat_name == NULL || is_word(part, "member") || is_word(part, "entry")) {
        part = first_part(&rest);
    } else if (part.size == 0 || isalpha(part.data[0])) {
        return 1; /* "Attribute.Name": the only item needs no number */
    }
    c->path = rest;
    return to_integer(part, &index) ? index : 0;
}

/* The fields are sorted, so this is about the last item or the next one. */
static bool put_item(struct cursor *c, const struct shape *shape, struct value *container)
{
    if (c->path.size == 0 && (c->text.size == 0 || shape->flat_name == NULL)) {
        return true; /* "Dimensions=": an empty list */
    }
    int64_t index = take_index(c, shape);
    struct value *item = index == container->count ? container->items.last : NULL;
    if (index == (int64_t)container->count + 1) {
        item = append(c, container, bytes_of(NULL, 0));
    }
    if (item == NULL) {
        return false;
    }
    if (shape->type == SHAPE_LIST) {
        return put_value(c, shape->element, item);
    }
    struct bytes part = first_part(&c->path);
    if (!is_word(part, "Name") && !is_word(part, "Key")) {
        return is_word(part, "Value") && put_value(c, shape->element, item);
    }
    if (item->name.data != NULL) {
        return !c->is_strict;
    }
    item->name = c->text;
    return c->path.size == 0;
}

static const struct shape_member *find_member(const struct shape *shape, struct bytes name)
{
    for (uint32_t i = 0; i < shape->member_count; i++) {
        const char *flat_name = shape->members[i].shape->flat_name;
        if (flat_name != NULL && bytes_equal(name, bytes_of_string(flat_name))) {
            return &shape->members[i];
        }
    }
    return shape_member(shape, name);
}

static bool put_member(struct cursor *c, const struct shape *shape, struct value *structure)
{
    const struct shape_member *member =
        c->path.size == 0 ? NULL : find_member(shape, first_part(&c->path));
    if (member == NULL) {
        return true;
    }
    struct value *value = (struct value *)(uintptr_t)value_get(structure, member->name);
    value = value != NULL ? value : append(c, structure, bytes_of_string(member->name));
    return value != NULL && put_value(c, member->shape, value);
}

static bool put_value(struct cursor *c, const struct shape *shape, struct value *into)
{
    if (shape->type == SHAPE_STRUCTURE) {
        into->kind = VALUE_STRUCT;
        return put_member(c, shape, into);
    }
    if (shape->type == SHAPE_LIST || shape->type == SHAPE_MAP) {
        into->kind = shape->type == SHAPE_LIST ? VALUE_LIST : VALUE_MAP;
        return put_item(c, shape, into);
    }
    if (c->path.size > 0) {
        return false;
    }
    return into->kind == VALUE_NULL ? put_scalar(c, shape->type, into) : !c->is_strict;
}

/* ---- all fields ---- */

/* Part by part, shorter ones first: that puts "member.2" before "member.10". Of two fields with
 * one name the first stays first. */
static int compare_fields(const void *left, const void *right)
{
    const struct form_field *a = *(const struct form_field *const *)left;
    const struct form_field *b = *(const struct form_field *const *)right;
    struct bytes rest_a = a->name, rest_b = b->name;
    while (rest_a.size > 0 && rest_b.size > 0) {
        struct bytes part_a = first_part(&rest_a), part_b = first_part(&rest_b);
        if (part_a.size != part_b.size) {
            return part_a.size < part_b.size ? -1 : 1;
        }
        int order = memcmp(part_a.data, part_b.data, part_a.size);
        if (order != 0) {
            return order;
        }
    }
    if (rest_a.size != rest_b.size) {
        return rest_a.size < rest_b.size ? -1 : 1;
    }
    return (a > b) - (a < b);
}

enum status form_decode(const struct shape *shape, const struct form *form, struct arena *arena,
                        const struct value **out, struct bytes *out_field)
{
    struct value *all = value_new(arena, VALUE_STRUCT);
    const struct form_field **sorted = arena_take(arena, (form->count + 1) * sizeof(*sorted));
    bool good = all != NULL && sorted != NULL;
    for (uint32_t i = 0; i < form->count && good; i++) {
        sorted[i] = &form->fields[i];
    }
    if (good) {
        qsort(sorted, form->count, sizeof(*sorted), compare_fields);
    }
    for (uint32_t i = 0; i < form->count && good; i++) {
        struct cursor c = {arena, sorted[i]->name, sorted[i]->value, form->is_strict};
        *out_field = c.path;
        good = put_member(&c, shape, all);
    }
    *out = all;
    return arena->failed ? STATUS_NO_MEMORY : good ? STATUS_OK : STATUS_INVALID;
}
