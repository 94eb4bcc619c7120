#include "lib/delivery/spec/alternatives.h"

#include <ctype.h>
#include <string.h>

#include "base/check.h"
#include "lib/record/path.h"

enum { EXACT_DIGITS = 15 }; /* jq writes an integer with so many digits as it has read it */

static struct json_reader strict_reader(struct bytes text, struct arena *arena)
{
    return (struct json_reader){
        .at = text.data, .end = text.data + text.size, .arena = arena, .depth_max = JSON_DEPTH_MAX};
}

/* ---- the expression ---- */

static const char *skip_blanks(const char *at)
{
    return at + strspn(at, " \t\r\n");
}

static const char *skip_digits(const char *at)
{
    return at + strspn(at, "0123456789");
}

static bool begins_name(char c)
{
    return isalpha((unsigned char)c) != 0 || c == '_';
}

static const char *skip_name(const char *at)
{
    while (begins_name(*at) || isdigit((unsigned char)*at) != 0) {
        at++;
    }
    return at;
}

/* A string without escapes, or digits. It stays at anything else. */
static const char *skip_literal(const char *at)
{
    if (*at != '"') {
        return skip_digits(at);
    }
    const char *end = at + 1 + strcspn(at + 1, "\"\\");
    return *end == '"' ? end + 1 : at;
}

/* .name, ["name"] or [0]. It stays at anything else. */
static const char *skip_step(const char *at)
{
    if (*at == '.') {
        return begins_name(at[1]) ? skip_name(at + 1) : at;
    }
    const char *end = *at == '[' ? skip_literal(at + 1) : at;
    return end > at + 1 && *end == ']' ? end + 1 : at;
}

static const char *skip_term(const char *at)
{
    if (*at != '.') {
        bool is_word = strncmp(at, "true", 4) == 0 || strncmp(at, "false", 5) == 0;
        return is_word ? at + (*at == 't' ? 4 : 5) : skip_literal(at);
    }
    const char *first = at + (at[1] == '['), *end = first;
    while (skip_step(end) != end) {
        end = skip_step(end);
    }
    return end == first ? at : end;
}

bool alternatives_parse(const char *expression, struct alternatives *out)
{
    const char *at = skip_blanks(expression);
    bool is_enclosed = *at == '(';
    at += is_enclosed;
    for (out->count = 0; out->count < ALTERNATIVES_MAX; at += 2) {
        const char *term = skip_blanks(at), *end = skip_term(term);
        if (end == term) {
            return false;
        }
        out->terms[out->count++] = bytes_of(term, (size_t)(end - term));
        at = skip_blanks(end);
        if (strncmp(at, "//", 2) != 0) {
            return is_enclosed ? *at == ')' && *skip_blanks(at + 1) == '\0' : *at == '\0';
        }
    }
    return false;
}

/* ---- in a record ---- */

/* Replaces an object or array by its member or element, and checks all of it on the way. As in jq, the
 * last of two members with one name counts, and what is missing is null. */
static bool enter(const struct path_step *step, struct arena *arena, struct bytes *value)
{
    struct json_reader json = strict_reader(*value, arena);
    bool is_object = step->kind == PATH_MEMBER;
    uint8_t close = is_object ? '}' : ']';
    if (bytes_equal(*value, bytes_of_string("null"))) {
        return true;
    }
    if (!json_take(&json, is_object ? '{' : '[')) {
        return false;
    }
    *value = bytes_of_string("null");
    for (int64_t i = 0; !json_take(&json, close); i++) {
        struct bytes name = {0};
        if ((i > 0 && !json_take(&json, ',')) ||
            (is_object && json_read_name(&json, &name) != STATUS_OK)) {
            return false;
        }
        (void)json_peek(&json);
        const uint8_t *from = json.at;
        if (json_skip(&json) != STATUS_OK) {
            return false;
        }
        if (is_object ? bytes_equal(name, step->name) : i == step->index) {
            *value = bytes_of(from, (size_t)(json.at - from));
        }
    }
    return json_peek(&json) == 0 && json.at == json.end;
}

static bool follow(struct bytes path, struct arena *arena, struct bytes *value)
{
    for (struct path_steps steps = path_steps_of(path); steps.rest.size > 0;) {
        struct path_step step = path_next(&steps);
        if ((step.kind != PATH_MEMBER && step.kind != PATH_INDEX) || !enter(&step, arena, value)) {
            return false;
        }
    }
    return true;
}

static bool is_exact_integer(struct bytes number)
{
    size_t sign = number.data[0] == '-';
    bool is_exact =
        number.size - sign <= EXACT_DIGITS && (number.size == 1 || number.data[sign] != '0');
    for (size_t i = sign; is_exact && i < number.size; i++) {
        is_exact = isdigit(number.data[i]) != 0;
    }
    return is_exact;
}

static bool text_of(struct bytes value, struct arena *arena, struct bytes *out)
{
    struct json_reader json = strict_reader(value, arena);
    switch (value.data[0]) {
    case '"':
        return json_read_string(&json, out) == STATUS_OK;
    case '{':
    case '[':
    case 'n':
        *out = bytes_of("", 0);
        return true;
    default:
        *out = value;
        return value.data[0] == 't' || value.data[0] == 'f' || is_exact_integer(value);
    }
}

bool alternatives_evaluate(const struct alternatives *alternatives, struct bytes record,
                           struct arena *arena, struct bytes *out)
{
    CHECK(alternatives->count > 0);
    if (alternatives->terms[0].data[0] != '.') {
        return false; /* nothing would check the record */
    }
    for (size_t i = 0;; i++) {
        struct bytes term = alternatives->terms[i];
        bool is_path = term.data[0] == '.';
        struct bytes value = is_path ? record : term;
        if (is_path && !follow(term, arena, &value)) {
            return false;
        }
        bool is_null_or_false = value.data[0] == 'n' || value.data[0] == 'f';
        if (!is_null_or_false || i + 1 == alternatives->count) {
            return text_of(value, arena, out);
        }
    }
}
