#include "lib/record/path.h"

#include <ctype.h>

#include "lib/record/numeral.h"

/* ---- steps ---- */

struct path_steps path_steps_of(struct bytes path)
{
    struct json_reader text = scan_of(path, NULL);
    (void)(json_take_word(&text, "lax") || json_take_word(&text, "strict"));
    bool has_root = json_take(&text, '$') && strchr(".[", json_peek(&text)) != NULL;
    struct bytes rest = has_root ? bytes_of(text.at, (size_t)(text.end - text.at)) : path;
    return (struct path_steps){.rest = rest, .has_root = has_root, .needs_dot = has_root};
}

static bool take_quoted(struct json_reader *text, struct path_step *step)
{
    struct json_reader ahead = *text;
    bool is_open = json_take(&ahead, '"') || json_take(&ahead, '\'');
    const uint8_t *from = ahead.at;
    const uint8_t *end = is_open ? memchr(from, from[-1], (size_t)(text->end - from)) : NULL;
    if (end == NULL) {
        return false;
    }
    ahead.at = end + 1;
    step->is_quoted = strchr(".[]", json_peek(&ahead)) != NULL;
    step->name = bytes_of(from, (size_t)(end - from));
    *text = step->is_quoted ? ahead : *text;
    return step->is_quoted;
}

static struct bytes take_until(struct json_reader *text, uint8_t stop)
{
    const uint8_t *from = text->at;
    while (text->at < text->end && *text->at != stop && *text->at != '[') {
        text->at++;
    }
    return bytes_of(from, (size_t)(text->at - from));
}

static enum path_kind take_subscript(struct json_reader *text, struct path_step *step)
{
    if (take_quoted(text, step)) {
        return PATH_MEMBER;
    }
    if (json_take(text, '*') || json_take_word(text, "0:") || json_peek(text) == ']') {
        return PATH_EVERY;
    }
    step->name = take_until(text, ']');
    while (step->name.size > 0 && step->name.data[step->name.size - 1] == ' ') {
        step->name.size--;
    }
    struct numeral numeral;
    int128 index = 0;
    bool is_whole = false;
    if (!numeral_read(step->name, &numeral) || !numeral_scale(&numeral, 0, &index, &is_whole)) {
        bool is_name = step->name.size > 0 && isalpha(step->name.data[0]) != 0;
        return is_name ? PATH_BARE_NAME : PATH_INVALID;
    }
    step->index = index > INT32_MAX || index < INT32_MIN ? INT32_MAX : (int64_t)index;
    return is_whole ? PATH_INDEX : PATH_INVALID;
}

struct path_step path_next(struct path_steps *steps)
{
    struct path_step step = {.kind = steps->rest.size == 0 ? PATH_END : PATH_INVALID};
    if (step.kind == PATH_END) {
        return step;
    }
    struct json_reader text = scan_of(steps->rest, NULL);
    bool has_dot = json_take(&text, '.');
    if (text.at < text.end && *text.at == '[') {
        text.at++;
        step.kind = take_subscript(&text, &step);
        step.kind = json_take(&text, ']') ? step.kind : PATH_INVALID;
    } else if (has_dot || !steps->needs_dot) {
        step.name = take_quoted(&text, &step) ? step.name : take_until(&text, '.');
        step.kind = step.is_quoted || step.name.size > 0 ? PATH_MEMBER : PATH_INVALID;
    }
    step.text = bytes_of(steps->rest.data, (size_t)(text.at - steps->rest.data));
    steps->rest = bytes_of(text.at, step.kind == PATH_INVALID ? 0 : (size_t)(text.end - text.at));
    steps->needs_dot = true;
    return step;
}

bool path_is_valid(struct bytes path)
{
    struct path_steps steps = path_steps_of(path);
    enum path_kind kind;
    do {
        kind = path_next(&steps).kind;
    } while (steps.rest.size > 0 && (kind == PATH_MEMBER || kind == PATH_INDEX));
    return kind == PATH_MEMBER || kind == PATH_INDEX;
}

/* ---- in a record ---- */

static enum status enter_member(struct json_reader *json, struct bytes name, bool is_strict)
{
    if (!json_take(json, '{') || json_take(json, '}')) {
        return STATUS_NOT_FOUND;
    }
    do {
        struct bytes found;
        enum status status = json_read_name(json, &found);
        if (status != STATUS_OK || bytes_equal(found, name)) {
            return status;
        }
        if (!scan_skip(json, is_strict)) {
            return STATUS_INVALID;
        }
    } while (json_take(json, ','));
    return json_take(json, '}') ? STATUS_NOT_FOUND : STATUS_INVALID;
}

static enum status enter_element(struct json_reader *json, int64_t index, bool is_strict)
{
    if (!json_take(json, '[') || json_take(json, ']')) {
        return STATUS_NOT_FOUND;
    }
    struct json_reader ahead = *json;
    for (bool counts = index < 0; counts && scan_skip(&ahead, is_strict); index++) {
        counts = json_take(&ahead, ',');
    }
    for (; index > 0; index--) {
        if (!scan_skip(json, is_strict)) {
            return STATUS_INVALID;
        }
        if (!json_take(json, ',')) {
            return STATUS_NOT_FOUND;
        }
    }
    return index == 0 ? STATUS_OK : STATUS_NOT_FOUND;
}

enum status path_enter(struct json_reader *json, const struct path_step *step, bool is_strict)
{
    return step->kind == PATH_MEMBER  ? enter_member(json, step->name, is_strict)
           : step->kind == PATH_INDEX ? enter_element(json, step->index, is_strict)
                                      : STATUS_NOT_FOUND;
}

/* From a member's value to that of the last member with its name, as far as the object is sound. */
static enum status pass_to_last(struct json_reader *json, struct bytes name)
{
    struct json_reader ahead = *json;
    struct scan_string raw;
    while (scan_value(&ahead, NULL) && json_take(&ahead, ',') && scan_name(&ahead, &raw)) {
        struct bytes found;
        enum status status = scan_decode(&ahead, &raw, &found);
        if (status == STATUS_NO_MEMORY) {
            return status;
        }
        if (status == STATUS_OK && bytes_equal(found, name)) {
            *json = ahead;
        }
    }
    return STATUS_OK;
}

static enum status read_text(struct json_reader *json, struct bytes *out)
{
    uint8_t first = json_peek(json);
    const uint8_t *from = json->at;
    if (first == '"') {
        enum status status = json_read_string(json, out);
        return status == STATUS_OK && out->size == 0 ? STATUS_NOT_FOUND : status;
    }
    if (first == '{' || first == '[' || first == 'n') {
        return STATUS_NOT_FOUND;
    }
    enum status status = json_skip(json);
    *out = bytes_of(from, (size_t)(json->at - from));
    return status;
}

enum status path_text(struct bytes path, struct bytes record, struct arena *arena,
                      struct bytes *out)
{
    struct json_reader json = scan_of(scan_trimmed(record), arena);
    uint8_t first = json_peek(&json);
    enum status status = first == '{' || first == '[' ? STATUS_OK : STATUS_INVALID;
    for (struct path_steps steps = path_steps_of(path);
         status == STATUS_OK && steps.rest.size > 0;) {
        struct path_step step = path_next(&steps);
        status = path_enter(&json, &step, false);
        if (status == STATUS_OK && step.kind == PATH_MEMBER) {
            status = pass_to_last(&json, step.name);
        }
    }
    return status == STATUS_OK ? read_text(&json, out) : status;
}
