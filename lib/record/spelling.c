#include "lib/record/spelling.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/record/change.h"
#include "lib/record/columns.h"
#include "lib/record/names.h"
#include "lib/record/scan.h"

enum {
    SPELT_BYTES_MAX = 48,
    TYPO_BYTES_MIN = 5, /* shorter words differ in one letter all the time: date, rate, data */
};

/* ---- columns ---- */

struct spelt *spelling_declare(struct spelling *s, struct spelt **end, struct spelt name)
{
    *end = arena_take(s->arena, sizeof(**end));
    if (*end) {
        **end = name;
        s->missing += name.is_missing;
    }
    return *end;
}

static struct spelt *spell_fields(struct spelling *s, const struct columns *columns,
                                  const struct column *parent)
{
    if (parent->type == COLUMN_ARRAY && parent->children[0].type == COLUMN_STRUCT) {
        parent = &parent->children[0];
    }
    struct spelt *first = NULL, **end = &first;
    for (size_t i = 0; parent->type == COLUMN_STRUCT && i < parent->child_count; i++) {
        const struct column *field = &parent->children[i];
        const struct spelt name = {
            .inner = spell_fields(s, columns, field),
            .text = field->spelling,
            .any_case = !columns->is_case_sensitive,
            .is_missing = field != columns->rest &&
                          !names_match(field->spelling, bytes_of_string(CHANGE_DELETED))};
        end = spelling_declare(s, end, name) ? &(*end)->next : end;
    }
    return first;
}

struct spelling spelling_of_columns(struct arena *arena, const struct columns *columns)
{
    struct spelling s = {.arena = arena};
    if (columns->count > 0 && !columns->evolves && !columns->converts_dots) {
        s.names = spell_fields(&s, columns, columns->all[0]);
    }
    return arena->failed ? (struct spelling){0} : s;
}

/* ---- names that are alike ---- */

static bool has_same_letter(struct bytes a, size_t in_a, struct bytes b, size_t in_b)
{
    return names_match(bytes_of(a.data + in_a, 1), bytes_of(b.data + in_b, 1));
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
        if ((name->any_case ? names_match : bytes_equal)(name->text, field)) {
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
        if (name->is_missing && name->similar.size == 0 && is_spelt_alike(name->text, field)) {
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

void spelling_add_objects(struct spelling *s, struct bytes text)
{
    AUTO(arena_release) struct arena texts = {0};
    struct json_reader json = scan_of(text, &texts);
    for (bool has_more = true; has_more;) {
        has_more = spell_value(s, s->names, &json) && json_peek(&json) == '{';
    }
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
    const struct bytes column = utf8_cut(name->text, SPELT_BYTES_MAX);
    input = utf8_cut(input, SPELT_BYTES_MAX / 2);
    (void)snprintf(out, size,
                   "\"%.*s\" of \"%.*s\" is in no record, but the field \"%.*s\" is: correct the "
                   "name, or declare that field too",
                   (int)column.size, (const char *)column.data, (int)input.size,
                   (const char *)input.data, (int)name->similar.size,
                   (const char *)name->similar.data);
}
