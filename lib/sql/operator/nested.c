#include "lib/sql/operator/nested.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/json.h"
#include "lib/record/path.h"
#include "lib/record/times.h"
#include "lib/sql/operator/functions.h"
#include "lib/sql/record/record.h"

/* None if it is no JSON. */
static struct bytes take_value(struct json_reader *json)
{
    (void)json_peek(json);
    const uint8_t *from = json->at;
    return bytes_of(from, json_skip(json) == STATUS_OK ? (size_t)(json->at - from) : 0);
}

bool json_walk_begin(struct json_walk *walk, struct bytes json, struct arena *arena)
{
    *walk = (struct json_walk){.json = scan_of(json, arena)};
    walk->is_object = json_take(&walk->json, '{');
    walk->has_more = walk->is_object || json_take(&walk->json, '[');
    return walk->has_more;
}

bool json_walk_next(struct json_walk *walk)
{
    if (!walk->has_more ||
        (walk->is_object && json_read_name(&walk->json, &walk->name) != STATUS_OK)) {
        return false;
    }
    walk->value = take_value(&walk->json);
    walk->has_more = json_take(&walk->json, ',');
    return walk->value.size > 0;
}

/* ---- finding a part; it is empty if there is none ---- */

/* Of duplicates the last counts, but under SQL_RULES_1 the first. A typed value has none. */
static struct bytes member_of(struct bytes json, struct bytes name, bool any_case,
                              const struct scalar *s)
{
    CHECK(s->memory != NULL);
    bool takes_last = *s->memory && !type_is_nested(s->e->arguments[0]->type);
    struct json_walk walk;
    struct bytes found = {0}, spelling = name;
    (void)json_walk_begin(&walk, json, s->arena);
    while (walk.is_object && json_walk_next(&walk)) {
        bool is_exact = bytes_equal(walk.name, name);
        if (is_exact && !takes_last) {
            return walk.value;
        }
        if (is_exact || (found.size == 0 ? any_case && is_same_in_any_case(walk.name, name)
                                         : takes_last && bytes_equal(walk.name, spelling))) {
            found = walk.value;
            spelling = walk.name;
        }
    }
    return found;
}

static int64_t count_rest(struct json_walk walk)
{
    int64_t count = 0;
    while (json_walk_next(&walk)) {
        count++;
    }
    return count;
}

static struct bytes part_at(struct bytes json, struct path_step step, struct arena *arena)
{
    struct json_reader reader = scan_of(json, arena);
    return path_enter(&reader, &step, true) == STATUS_OK ? take_value(&reader) : bytes_of(NULL, 0);
}

/* JSONPath's wildcards and methods, $.* and $.size(), are not taken for names. */
static bool is_supported(const struct path_step *step)
{
    for (size_t i = 0; !step->is_quoted && i < step->name.size; i++) {
        if (strchr("]*(", step->name.data[i])) {
            return false;
        }
    }
    return step->kind == PATH_MEMBER || step->kind == PATH_INDEX;
}

static bool follow_path(struct bytes text, bool needs_root, struct bytes *json,
                        const struct scalar *s)
{
    struct path_steps steps = path_steps_of(text);
    bool is_valid = steps.has_root || (!needs_root && text.size > 0 && text.data[0] != '$');
    if (steps.rest.size == 0) {
        struct json_reader whole = scan_of(*json, s->arena);
        *json = take_value(&whole);
    }
    while (is_valid && steps.rest.size > 0) {
        struct path_step step = path_next(&steps);
        is_valid = is_supported(&step);
        *json = step.kind == PATH_MEMBER && json->size > 0 ? member_of(*json, step.name, false, s)
                                                           : part_at(*json, step, s->arena);
    }
    return is_valid;
}

bool json_path_is_valid(struct bytes path)
{
    struct bytes nothing = {0};
    return follow_path(path, false, &nothing, &(struct scalar){0});
}

/* ---- from JSON ---- */

static bool is_null(struct bytes json)
{
    return json.size == 0 || json.data[0] == 'n';
}

/* False: it is no value of this type. */
static bool convert(struct bytes json, struct type type, const struct scalar *s, union cell *out)
{
    struct arena *arena = s->arena;
    struct json_reader reader = scan_of(json, arena);
    union cell text = {.text = json};
    if (type_is_json(type)) {
        *out = text;
        return true;
    }
    if (json_peek(&reader) == '"' && json_read_string(&reader, &text.text) != STATUS_OK) {
        return false;
    }
    if (s->e->rules >= SQL_RULES_9 && record_is_unix_time(type, text.text)) {
        const char *why = record_read_time(&time_units_none, 0, type.kind, text.text,
                                           json.data[0] == '"', arena, &out->integer);
        if (!why || time_units_has_rejected(why)) {
            return !why;
        }
    }
    if (*s->memory && !type_is_text(type) &&
        record_read_cell(type, text.text, json.data[0] == '"', arena, out)) {
        return true;
    }
    if (type_is_number(type)) {
        return number_read(text.text, type, out) == CONVERT_OK;
    }
    return (type.kind == TYPE_TIMESTAMP && times_read_epoch_ms(text.text, &out->integer)) ||
           cell_convert(type_string(), text, type, arena, out) == CONVERT_OK;
}

static enum fault result(struct scalar *s, struct bytes json, union cell *out)
{
    s->is_null = is_null(json);
    return s->is_null || convert(json, s->e->type, s, out) ? FAULT_NONE : FAULT_INVALID_ARGUMENT;
}

enum fault scalar_from_json(struct scalar *s, const union cell *a, union cell *out)
{
    return result(s, a[0].text, out);
}

enum fault scalar_json_member(struct scalar *s, const union cell *a, union cell *out)
{
    return result(s, member_of(a[0].text, a[1].text, s->e->parameter != 0, s), out);
}

enum fault scalar_json_element(struct scalar *s, const union cell *a, union cell *out)
{
    int64_t index = a[1].integer, first = s->e->parameter;
    index = index < 0 ? index : index < first ? INT64_MAX : index - first;
    return result(
        s, part_at(a[0].text, (struct path_step){.kind = PATH_INDEX, .index = index}, s->arena),
        out);
}

enum fault scalar_json_path(struct scalar *s, const union cell *a, union cell *out)
{
    struct bytes json = a[0].text;
    if (!follow_path(a[1].text, !*s->memory, &json, s)) {
        return FAULT_INVALID_ARGUMENT;
    }
    if (s->e->parameter == JSON_WANTED_EXISTENCE) {
        out->integer = json.size > 0;
        return FAULT_NONE;
    }
    bool is_nested = json.size > 0 && (json.data[0] == '[' || json.data[0] == '{');
    s->is_null = is_null(json) || (is_nested && s->e->parameter == JSON_WANTED_SCALAR) ||
                 !convert(json, s->e->type, s, out);
    return FAULT_NONE;
}

enum fault scalar_cardinality(struct scalar *s, const union cell *a, union cell *out)
{
    struct json_walk walk;
    s->is_null = !json_walk_begin(&walk, a[0].text, s->arena);
    out->integer = count_rest(walk);
    return FAULT_NONE;
}

enum fault scalar_array_contains(struct scalar *s, const union cell *a, union cell *out)
{
    struct type type = s->e->arguments[1]->type;
    struct json_walk walk;
    s->is_null = !json_walk_begin(&walk, a[0].text, s->arena);
    out->integer = 0;
    while (out->integer == 0 && json_walk_next(&walk)) {
        union cell element;
        out->integer = !is_null(walk.value) && convert(walk.value, type, s, &element) &&
                       cell_compare(type, element, a[1]) == 0;
    }
    return FAULT_NONE;
}

enum fault scalar_array_join(struct scalar *s, const union cell *a, union cell *out)
{
    struct json_walk walk;
    struct builder made = {0};
    struct bytes separator = bytes_of("", 0);
    s->is_null = !json_walk_begin(&walk, a[0].text, s->arena);
    while (json_walk_next(&walk)) {
        union cell element = a[s->e->argument_count - 1];
        if (is_null(walk.value) ? s->e->argument_count > 2
                                : convert(walk.value, type_string(), s, &element)) {
            builder_add(&made, separator);
            builder_add(&made, element.text);
            separator = a[1].text;
        }
    }
    return builder_end(&made, s, out);
}

/* ---- to JSON ---- */

enum fault json_result(struct scalar *s, const struct json *json, union cell *out)
{
    struct builder made = {.text = json->out, .fault = json->failed ? FAULT_MEMORY : FAULT_NONE};
    return builder_end(&made, s, out);
}

enum fault scalar_to_json(struct scalar *s, const union cell *a, union cell *out)
{
    struct type type = s->e->arguments[0]->type;
    struct json json = {.compact = true};
    char room[CELL_TEXT_BYTES];
    bool is_string = (type_has_bytes(type) && !type_is_json(type)) || type_is_time(type);
    (is_string ? json_text : json_raw)(&json, NULL, cell_text(type, a[0], room));
    return json_result(s, &json, out);
}

enum fault scalar_split(struct scalar *s, const union cell *a, union cell *out)
{
    struct json json = {.compact = true};
    struct bytes rest = a[0].text, part;
    json_array_begin(&json, NULL);
    for (bool has_more = true; has_more;) {
        has_more = text_next_part(&rest, a[1].text, &part);
        json_text(&json, NULL, part);
    }
    json_array_end(&json);
    return json_result(s, &json, out);
}

struct pair {
    union cell key;
    struct bytes value;
    bool has_value;
};

static int compare_pairs(const void *left, const void *right)
{
    const struct pair *a = left, *b = right;
    int order = cell_compare(type_string(), a->key, b->key);
    return order != 0
               ? order
               : (a->key.text.data > b->key.text.data) - (a->key.text.data < b->key.text.data);
}

static void add_string(struct builder *made, struct bytes text)
{
    struct json json = {.compact = true};
    json_text(&json, NULL, text);
    builder_add(made, buf_bytes(&json.out));
    made->fault = json.failed ? FAULT_MEMORY : made->fault;
    buf_release(&json.out);
}

static void add_pairs(struct builder *made, struct pair *pairs, size_t count)
{
    const char *separator = "";
    qsort(pairs, count, sizeof(*pairs), compare_pairs);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 < count && bytes_equal(pairs[i].key.text, pairs[i + 1].key.text)) {
            continue;
        }
        builder_add(made, bytes_of_string(separator));
        add_string(made, pairs[i].key.text);
        builder_add(made, bytes_of_string(pairs[i].has_value ? ":" : ":null"));
        if (pairs[i].has_value) {
            add_string(made, pairs[i].value);
        }
        separator = ",";
    }
}

enum fault scalar_split_pairs(struct scalar *s, const union cell *a, union cell *out)
{
    struct bytes rest = a[0].text, part;
    size_t parts = 1, count = 0;
    while (text_next_part(&rest, a[1].text, &part)) {
        parts++;
    }
    if (!budget_spend(s->budget, parts * sizeof(struct pair))) { /* which bounds their memory */
        return FAULT_STEPS;
    }
    struct pair *pairs = calloc(parts, sizeof(*pairs));
    if (!pairs) {
        return FAULT_MEMORY;
    }
    rest = a[0].text;
    for (size_t i = 0; parts > 0; parts--) {
        (void)text_next_part(&rest, a[1].text, &part);
        bool is_empty = part.size == 0;
        pairs[i].has_value = text_next_part(&part, a[2].text, &pairs[i].key.text);
        pairs[i].value = part;
        i += !is_empty || s->e->parameter; /* Flink drops empty pairs only at the end */
        count = is_empty ? count : i;
    }
    struct builder made = {0};
    builder_add(&made, bytes_of_string("{"));
    add_pairs(&made, pairs, count);
    builder_add(&made, bytes_of_string("}"));
    free(pairs);
    return builder_end(&made, s, out);
}
