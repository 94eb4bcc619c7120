#include "lib/record/scan.h"

#include <string.h>

#include "base/text.h"

struct json_reader scan_of(struct bytes text, struct arena *arena)
{
    const uint8_t *data = text.size > 0 ? text.data : (const uint8_t *)"";
    return (struct json_reader){
        .at = data, .end = data + text.size, .arena = arena, .depth_max = JSON_DEPTH_MAX};
}

/* ---- strings ---- */

bool scan_string(struct json_reader *json, struct scan_string *out)
{
    enum { SHORT_BYTES = 48 };
    if (json_peek(json) != '"') {
        return false;
    }
    const uint8_t *start = json->at + 1, *at = start;
    const uint8_t *stop = json->end - start > SHORT_BYTES ? start + SHORT_BYTES : json->end;
    while (at < stop && *at != '"' && *at != '\\' && *at >= ' ' && *at < 0x80) {
        at++;
    }
    *out = (struct scan_string){.raw = bytes_of(start, (size_t)(at - start)),
                                .is_ascii = at < stop && *at == '"'};
    if (out->is_ascii) {
        json->at = at + 1;
        return true;
    }
    bool is_closed = json_read_raw(json, &out->raw, &out->is_escaped) == STATUS_OK;
    const uint8_t *end = is_closed ? json->at : json->end;
    const uint8_t *line_feed = memchr(start, '\n', (size_t)(end - start));
    json->at = line_feed != NULL ? line_feed : end;
    return is_closed && line_feed == NULL;
}

bool scan_name(struct json_reader *json, struct scan_string *out)
{
    return scan_string(json, out) && json_take(json, ':');
}

enum status scan_decode(struct json_reader *json, const struct scan_string *string,
                        struct bytes *out)
{
    *out = string->raw;
    if (!string->is_ascii && !utf8_is_valid(string->raw)) {
        return STATUS_INVALID;
    }
    return string->is_escaped ? json_unescape(json, string->raw, out) : STATUS_OK;
}

enum status scan_text(struct json_reader *json, struct bytes *out)
{
    struct scan_string string;
    return scan_string(json, &string) ? scan_decode(json, &string, out) : STATUS_INVALID;
}

/* ---- values ---- */

static bool scan_scalar(struct json_reader *json)
{
    struct scan_string string;
    struct json_decimal number;
    switch (json_peek(json)) {
    case '"':
        return scan_string(json, &string);
    case 't':
        return json_take_word(json, "true");
    case 'f':
        return json_take_word(json, "false");
    case 'n':
        return json_take_word(json, "null");
    case 'N':
        return json_take_word(json, "NaN");
    case 'I':
        return json_take_word(json, "Infinity");
    case '-':
        return json_take_word(json, "-Infinity") || json_read_number(json, &number) == STATUS_OK;
    default:
        return json_read_number(json, &number) == STATUS_OK;
    }
}

/* A loop and not a recursion, because the record decides how deep it is. */
static bool skip_value(struct json_reader *json)
{
    uint8_t closers[SCAN_DEPTH_MAX]; /* of the containers that are open */
    size_t depth = 0;
    struct scan_string name;
    do {
        if (depth > 0 && closers[depth - 1] == '}' && !scan_name(json, &name)) {
            return false;
        }
        uint8_t first = json_peek(json);
        if (first == '{' || first == '[') {
            if (depth == SCAN_DEPTH_MAX) {
                return false;
            }
            json->at++;
            closers[depth++] = first == '{' ? '}' : ']';
            if (json_peek(json) != closers[depth - 1]) {
                continue;
            }
        } else if (!scan_scalar(json)) {
            return false;
        }
        while (depth > 0 && json_take(json, closers[depth - 1])) {
            depth--;
        }
        if (depth > 0 && !json_take(json, ',')) {
            return false;
        }
    } while (depth > 0);
    return true;
}

bool scan_value(struct json_reader *json, struct bytes *out)
{
    (void)json_peek(json);
    const uint8_t *from = json->at;
    bool good = skip_value(json);
    if (out != NULL) {
        *out = bytes_of(from, (size_t)(json->at - from));
    }
    return good;
}

/* ---- between values ---- */

struct bytes scan_trimmed(struct bytes text)
{
    while (text.size > 0) {
        uint8_t c = text.data[0];
        size_t step = c == ' ' || (c >= '\t' && c <= '\r') ? 1 : utf8_mark(text);
        if (step == 0) {
            break;
        }
        text = bytes_of(text.data + step, text.size - step);
    }
    return text;
}

static size_t line_end(struct bytes text, size_t at)
{
    while (at < text.size && text.data[at] != '\n' && text.data[at] != '\r') {
        at++;
    }
    return at;
}

/* A whole object within the line, which no list or object around it goes on behind. */
static bool is_own_object(struct bytes text, size_t from, size_t end)
{
    struct json_reader json = scan_of(bytes_of(text.data + from, end - from), NULL);
    if (from == end || text.data[from] != '{' || !skip_value(&json)) {
        return false;
    }
    json.end = text.data + text.size;
    uint8_t next = json_peek(&json);
    return next != ',' && next != ']' && next != '}';
}

size_t scan_broken_size(struct bytes text)
{
    bool is_in_list = false; /* the line before ends with "}," or "[" */
    for (size_t from = 0; from < text.size;) {
        size_t end = line_end(text, from);
        if (from > 0 && !is_in_list && is_own_object(text, from, end)) {
            return from;
        }
        if (end > from) {
            bool is_item = from > 0 && end - from >= 2 && memcmp(text.data + end - 2, "},", 2) == 0;
            is_in_list = is_item || text.data[end - 1] == '[';
        }
        from = end + 1;
    }
    return text.size;
}

bool scan_is_empty(struct bytes value)
{
    struct json_reader json = scan_of(value, NULL);
    return json_take(&json, '[') ? json_take(&json, ']')
                                 : json_take(&json, '{') && json_take(&json, '}');
}
