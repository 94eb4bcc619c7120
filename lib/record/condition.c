#include "lib/record/condition.h"

#include <strings.h>

#include "base/minmax.h"
#include "lib/record/duplicates.h"
#include "lib/record/path.h"
#include "lib/record/scalar.h"
#include "lib/record/times.h"

static bool is_quote(uint8_t byte)
{
    return byte == '"' || byte == '\'';
}

/* As in `x and b > 1`, but not in `rock and roll` or within quotes. */
static bool has_second_condition(struct bytes value)
{
    static const char *const joints[] = {" and ", " or ", "&&", "||"};
    const uint8_t *closer = value.size > 1 && is_quote(value.data[0])
                                ? memchr(value.data + 1, value.data[0], value.size - 1)
                                : NULL;
    bool is_joined = false;
    for (size_t at = closer == NULL ? 0 : (size_t)(closer - value.data); at < value.size; at++) {
        const char *rest = (const char *)value.data + at;
        if (is_joined && (*rest == '=' || *rest == '<' || *rest == '>')) {
            return true;
        }
        for (size_t i = 0; i < sizeof(joints) / sizeof(joints[0]); i++) {
            size_t size = strlen(joints[i]);
            is_joined |= size <= value.size - at && strncasecmp(rest, joints[i], size) == 0;
        }
    }
    return false;
}

enum status json_condition_parse(struct bytes path, const char *op, struct bytes value,
                                 struct arena *arena, struct json_condition *out,
                                 struct error *error)
{
    uint8_t *steps = arena_take(arena, path.size + 1);
    size_t size = 0;
    if (steps == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    bool is_valid = true;
    for (struct path_steps rest = path_steps_of(path); is_valid && rest.rest.size > 0;) {
        struct path_step step = path_next(&rest);
        is_valid = step.kind != PATH_INVALID;
        if (is_valid && step.name.size > 0) {
            is_valid = step.is_quoted || !is_quote(step.name.data[0]);
            steps[size++] = '.';
            memcpy(steps + size, step.name.data, step.name.size);
            size += step.name.size;
        }
    }
    if (!is_valid || (size == 0 && path.size + value.size > 0)) {
        return error_set(
            error, STATUS_INVALID,
            "the JSON filter needs a path such as user.id, items[0].sku or \"first name\"");
    }
    if (has_second_condition(value)) {
        return error_set(
            error, STATUS_INVALID,
            "the JSON filter takes one comparison; if all this is one value, put it in quotes");
    }
    bool is_quoted =
        value.size > 1 && is_quote(value.data[0]) && value.data[value.size - 1] == value.data[0];
    *out = (struct json_condition){.path = bytes_of(steps, size),
                                   .value =
                                       is_quoted ? bytes_of(value.data + 1, value.size - 2) : value,
                                   .op = value.size == 0 ? NULL
                                         : op == NULL    ? "="
                                                         : op};
    out->is_number = numeral_read(value, &out->number);
    out->is_time = !numeral_read(out->value, &(struct numeral){0}) &&
                   times_read_timestamp(out->value, true, &out->meaning) == NULL;
    out->is_boolean =
        value.size > strlen("yes") && scalar_read_boolean(value, &out->meaning) == NULL;
    return STATUS_OK;
}

static bool compare(const struct json_condition *c, struct bytes found, bool is_string)
{
    bool is_equality = c->op[0] == '=' || c->op[0] == '!';
    struct bytes scalar = scalar_trimmed(found);
    struct numeral number;
    int64_t meaning = 0;
    int order = 0;
    /* The string "007" is not 7, but it is less than 10. */
    if (c->is_number && !(is_string && is_equality) && numeral_read(scalar, &number)) {
        order = numeral_compare(&number, &c->number);
    } else if ((c->is_time && times_read_timestamp(scalar, is_string, &meaning) == NULL) ||
               (c->is_boolean && scalar_read_boolean(scalar, &meaning) == NULL)) {
        order = (meaning > c->meaning) - (meaning < c->meaning);
    } else if (is_equality || (is_string && !c->is_number)) {
        order = found.size == 0
                    ? 0
                    : memcmp(found.data, c->value.data, min_u64(found.size, c->value.size));
        order = order != 0 ? order : (found.size > c->value.size) - (found.size < c->value.size);
    } else {
        return false;
    }
    return c->op[0] == '!' ? order != 0
                           : strchr(c->op, order < 0   ? '<'
                                           : order > 0 ? '>'
                                                       : '=') != NULL;
}

/* Removes the step `name` from the front of the path, if it is there. */
static bool take_step(struct bytes *path, struct bytes name)
{
    size_t size = name.size + 1;
    if (path->size < size || !bytes_equal(bytes_of(path->data + 1, name.size), name) ||
        (path->size > size && path->data[size] != '.')) {
        return false;
    }
    *path = bytes_of(path->data + size, path->size - size);
    return true;
}

/* The same for an index. */
static bool take_index(struct bytes *path, int64_t *out)
{
    struct bytes step = bytes_of(path->data + (path->size > 0), 0);
    while (step.size + 1 < path->size && step.data[step.size] != '.') {
        step.size++;
    }
    return numeral_read(step, &(struct numeral){0}) &&
           scalar_read_integer(step, INT32_MAX, out) == NULL && take_step(path, step);
}

/* The functions that search read one value. OK: the condition holds in it. NOT_FOUND; others: it is no JSON. */
static enum status search(const struct json_condition *c, struct json_reader *json,
                          struct bytes path);

static enum status skip(struct json_reader *json)
{
    return scan_value(json, NULL) ? STATUS_NOT_FOUND : STATUS_INVALID;
}

struct found_values {
    struct buf *text;
    size_t count;
};

/* Never OK, so that the search goes on. */
static enum status collect(struct found_values *found, struct json_reader *json)
{
    struct bytes text;
    if (json_peek(json) == '"' ? scan_text(json, &text) != STATUS_OK : !scan_value(json, &text)) {
        return STATUS_INVALID;
    }
    bool is_added = (found->count++ == 0 || buf_append(found->text, ", ", 2) == STATUS_OK) &&
                    buf_append(found->text, text.data, text.size) == STATUS_OK;
    return is_added ? STATUS_NOT_FOUND : STATUS_NO_MEMORY;
}

static enum status search_container(const struct json_condition *c, struct json_reader *json,
                                    struct bytes path)
{
    bool is_object = *json->at == '{';
    struct path_step step = {.kind = PATH_INDEX};
    if (!is_object && take_index(&path, &step.index)) {
        struct json_reader item = *json;
        return path_enter(&item, &step, false) == STATUS_OK && search(c, &item, path) == STATUS_OK
                   ? STATUS_OK
                   : skip(json);
    }
    enum status status = STATUS_NOT_FOUND;
    json->at++;
    for (size_t i = 0; status == STATUS_NOT_FOUND && !json_take(json, is_object ? '}' : ']'); i++) {
        struct bytes rest = path, name;
        struct scan_string raw;
        if ((i > 0 && !json_take(json, ',')) || (is_object && !scan_name(json, &raw))) {
            return STATUS_INVALID;
        }
        bool is_wanted =
            !is_object || (scan_decode(json, &raw, &name) == STATUS_OK && take_step(&rest, name));
        status = is_wanted ? search(c, json, rest) : skip(json);
    }
    return status;
}

static enum status search(const struct json_condition *c, struct json_reader *json,
                          struct bytes path)
{
    uint8_t first = json_peek(json);
    struct bytes text;
    if (path.size == 0 && c->op == NULL) {
        return c->found == NULL ? STATUS_OK : collect(c->found, json);
    }
    if (first == '{' || first == '[') {
        enum status status =
            ++json->depth < json->depth_max ? search_container(c, json, path) : STATUS_INVALID;
        json->depth--;
        return status;
    }
    if (first == '"' ? scan_text(json, &text) != STATUS_OK : !scan_value(json, &text)) {
        return STATUS_INVALID;
    }
    return path.size == 0 && compare(c, text, first == '"') ? STATUS_OK : STATUS_NOT_FOUND;
}

static bool holds_in_any_member(const struct json_condition *condition, struct bytes record,
                                struct arena *scratch)
{
    for (record = scan_trimmed(record); record.size > 0;) {
        struct json_reader json = scan_of(record, scratch);
        enum status status = search(condition, &json, condition->path);
        for (const struct json_condition *c = condition->next; c != NULL && status == STATUS_OK;
             c = c->next) {
            json = scan_of(record, scratch);
            status = search(c, &json, c->path);
        }
        if (status == STATUS_OK) {
            return true;
        }
        size_t size =
            status == STATUS_NOT_FOUND ? (size_t)(json.at - record.data) : scan_broken_size(record);
        record = scan_trimmed(bytes_of(record.data + size, record.size - size));
    }
    return false;
}

bool json_condition_holds(const struct json_condition *condition, struct bytes record,
                          struct arena *scratch)
{
    return holds_in_any_member(condition, record, scratch) &&
           (!duplicates_erase(&record, scratch) || holds_in_any_member(condition, record, scratch));
}

size_t json_condition_values(const struct json_condition *condition, struct bytes record,
                             struct arena *scratch, struct buf *out)
{
    struct found_values found = {.text = out};
    const struct json_condition any = {.path = condition->path, .found = &found};
    (void)duplicates_erase(&record, scratch);
    (void)holds_in_any_member(&any, record, scratch);
    return found.count;
}
