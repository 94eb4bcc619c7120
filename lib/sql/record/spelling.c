#include "lib/sql/record/spelling.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/record/file/objects.h"
#include "lib/record/names.h"
#include "lib/record/scan.h"
#include "lib/sql/record/internal.h"

enum {
    SPELT_BYTES_MAX = 48,
    TYPO_BYTES_MIN = 5, /* shorter words differ in one letter all the time: date, rate, data */
};

/* A name that the columns have at one level of a record. */
struct spelt {
    struct spelt *next, *inner;
    const struct member *member;
    bool is_missing;      /* a query reads it, and no record has had it */
    struct bytes similar; /* the first undeclared field that was like it; or empty */
};

struct spelling {
    struct arena *arena;
    struct spelt *names;
    enum input_format format;
    size_t missing, wrong; /* names with `is_missing`; of them, those with `similar` */
};

/* ---- columns ---- */

static bool is_read_from_value(const struct record_reader *reader, size_t i)
{
    bool is_read = false;
    for (; i != SIZE_MAX; i = reader->twins[i]) {
        const struct record_column *column = &reader->columns[i];
        is_read |= !column->is_unused && !column->is_in_key &&
                   !is_same_in_any_case(column->name, bytes_of_string(DELETED_FIELD));
    }
    return is_read;
}

/* Returns whether a query reads any of them. */
static bool list_spelt(struct spelling *s, const struct record_reader *reader,
                       const struct member *member, struct spelt **end)
{
    bool is_read = false;
    for (; member && (*end = arena_take(s->arena, sizeof(**end))); member = member->next) {
        struct spelt *name = *end;
        name->member = member;
        name->is_missing = list_spelt(s, reader, member->members, &name->inner) ||
                           is_read_from_value(reader, member->column) ||
                           is_read_from_value(reader, member->whole);
        s->missing += name->is_missing;
        is_read |= name->is_missing;
        end = &name->next;
    }
    return is_read;
}

struct spelling *spelling_new(struct arena *arena, const struct record_reader *reader)
{
    const struct record_format *format = &reader->format;
    struct spelling *s =
        format->kind == RECORD_JSON && !format->has_schema ? arena_take(arena, sizeof(*s)) : NULL;
    if (!s) {
        return NULL;
    }
    *s = (struct spelling){.arena = arena,
                           .format = format->is_debezium ? INPUT_DEBEZIUM : INPUT_JSON};
    (void)list_spelt(s, reader, reader->root.members, &s->names);
    return arena->failed ? NULL : s;
}

/* ---- names that are alike ---- */

static bool has_same_letter(struct bytes a, size_t in_a, struct bytes b, size_t in_b)
{
    return is_same_in_any_case(bytes_of(a.data + in_a, 1), bytes_of(b.data + in_b, 1));
}

static bool has_digit_at(struct bytes name, size_t at)
{
    return name.data[at] >= '0' && name.data[at] <= '9';
}

/* One character is left out or wrong, or two are swapped. Digits number fields, as in line1 and line2. */
static bool differs_by_typo(struct bytes longer, struct bytes other)
{
    size_t at = 0, end = longer.size, other_end = other.size;
    while (at < other_end && has_same_letter(longer, at, other, at)) {
        at++;
    }
    while (at < other_end && has_same_letter(longer, end - 1, other, other_end - 1)) {
        end--;
        other_end--;
    }
    if (end == at + 2 && other_end == end) {
        return longer.size >= TYPO_BYTES_MIN - 1 && has_same_letter(longer, at, other, at + 1) &&
               has_same_letter(longer, at + 1, other, at) && !has_digit_at(longer, at);
    }
    return end == at + 1 && longer.size >= TYPO_BYTES_MIN && !has_digit_at(longer, at);
}

static bool is_spelt_alike(struct bytes a, struct bytes b)
{
    return names_match_loosely(a, b) ||
           (a.size >= b.size ? differs_by_typo(a, b) : differs_by_typo(b, a));
}

/* ---- records ---- */

/* Returns the names within the field; NULL: there are none. */
static struct spelt *spell_field(struct spelling *s, struct spelt *names, struct bytes field)
{
    struct spelt *inner = NULL;
    bool is_declared = false;
    for (struct spelt *name = names; name; name = name->next) {
        if ((name->member->any_case ? names_match : bytes_equal)(name->member->name, field)) {
            s->missing -= name->is_missing;
            s->wrong -= name->is_missing && name->similar.size > 0;
            name->is_missing = false;
            inner = name->inner ? name->inner : inner;
            is_declared = true;
        }
    }
    if (is_declared || field.size > SPELT_BYTES_MAX || json_has_controls(field)) {
        return inner;
    }
    for (struct spelt *name = names; name; name = name->next) {
        if (name->is_missing && name->similar.size == 0 &&
            is_spelt_alike(name->member->name, field)) {
            name->similar = arena_copy(s->arena, field);
            s->wrong += name->similar.size > 0;
        }
    }
    return NULL;
}

static bool spell_value(struct spelling *s, struct spelt *names, struct json_reader *json);

/* Passes over any value. False: it is not JSON. */
static bool spell_object(struct spelling *s, struct spelt *names, struct json_reader *json)
{
    if (!json_take(json, '{')) {
        return scan_skip(json, false);
    }
    for (bool has_more = json_peek(json) != '}'; has_more; has_more = json_take(json, ',')) {
        struct scan_string name;
        struct bytes field;
        if (!scan_name(json, &name)) {
            return false;
        }
        const bool is_text = scan_decode(json, &name, &field) == STATUS_OK;
        if (!spell_value(s, is_text ? spell_field(s, names, field) : NULL, json)) {
            return false;
        }
    }
    return json_take(json, '}');
}

static bool spell_value(struct spelling *s, struct spelt *names, struct json_reader *json)
{
    if (!names) {
        return scan_skip(json, false);
    }
    if (!json_take(json, '[')) {
        return spell_object(s, names, json);
    }
    for (bool has_more = json_peek(json) != ']'; has_more; has_more = json_take(json, ',')) {
        if (!spell_object(s, names, json)) {
            return false;
        }
    }
    return json_take(json, ']');
}

static enum status spell_row(void *context, struct bytes object)
{
    struct spelling *s = context;
    AUTO(arena_release) struct arena texts = {0};
    struct json_reader json = scan_of(object, &texts);
    (void)spell_value(s, s->names, &json);
    return STATUS_OK;
}

/* The reader reports it. */
static enum status spell_nothing(void *context, struct bytes part, const char *why)
{
    (void)context;
    (void)part;
    (void)why;
    return STATUS_OK;
}

void spelling_add(struct spelling *s, struct bytes record)
{
    const struct object_sink sink = {spell_row, spell_nothing, s};
    status_ignore(record_objects(record, (struct input_options){.format = s->format}, &sink),
                  "without memory, the record teaches nothing");
}

/* ---- the verdict ---- */

enum spelling_verdict spelling_verdict(const struct spelling *s)
{
    return s->wrong > 0 ? SPELLING_WRONG : s->missing > 0 ? SPELLING_OPEN : SPELLING_RIGHT;
}

static const struct spelt *first_misspelt(const struct spelt *name)
{
    const struct spelt *found = NULL;
    for (; name && !found; name = name->next) {
        found = name->is_missing && name->similar.size > 0 ? name : first_misspelt(name->inner);
    }
    return found;
}

void spelling_describe(const struct spelling *s, struct bytes input, char *out, size_t size)
{
    const struct spelt *name = first_misspelt(s->names);
    const struct bytes column = utf8_cut(name->member->name, SPELT_BYTES_MAX);
    input = utf8_cut(input, SPELT_BYTES_MAX / 2);
    (void)snprintf(out, size,
                   "\"%.*s\" of \"%.*s\" is in no record, but the field \"%.*s\" is: correct the "
                   "name, or declare that field too",
                   NAME_ARGUMENTS(column), NAME_ARGUMENTS(input), NAME_ARGUMENTS(name->similar));
}
