#include "lib/serde/protobuf_text.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/text.h"
#include "lib/serde/types.h"

struct protobuf_text protobuf_text_of(struct bytes text)
{
    struct protobuf_text tokens = {.whole = text, .rest = utf8_unmarked(text)};
    protobuf_next(&tokens);
    return tokens;
}

static const uint8_t *behind_blanks_and_comments(const uint8_t *at, const uint8_t *end)
{
    while (at < end) {
        if (*at == '/' && end - at >= 2 && (at[1] == '/' || at[1] == '*')) {
            struct bytes closer = bytes_of_string(at[1] == '/' ? "\n" : "*/");
            at = memmem(at + 2, (size_t)(end - at - 2), closer.data, closer.size);
            at = at != NULL ? at + closer.size : end;
        } else if (*at <= ' ') {
            at++;
        } else {
            break;
        }
    }
    return at;
}

static bool is_in_word(uint8_t c)
{
    return c < 0x80 && (isalnum(c) != 0 || c == '_' || c == '.');
}

void protobuf_next(struct protobuf_text *text)
{
    const uint8_t *end = text->rest.data + text->rest.size;
    const uint8_t *from = behind_blanks_and_comments(text->rest.data, end), *at = from;
    if (at < end && (*at == '"' || *at == '\'')) {
        for (at++; at < end && *at != *from;) {
            at += *at == '\\' && end - at > 1 ? 2 : 1;
        }
        text->kind = at < end ? PROTOBUF_STRING : PROTOBUF_END;
        text->token = bytes_of(from + 1, at < end ? (size_t)(at - from - 1) : 0);
        at += at < end;
    } else {
        while (at < end && is_in_word(*at)) {
            at++;
        }
        text->kind = at > from ? PROTOBUF_WORD : at < end ? PROTOBUF_SIGN : PROTOBUF_END;
        at += text->kind == PROTOBUF_SIGN;
        text->token = bytes_of(from, (size_t)(at - from));
    }
    text->rest = bytes_of(at, (size_t)(end - at));
}

bool protobuf_is(const struct protobuf_text *text, const char *word)
{
    return text->kind != PROTOBUF_STRING && serde_is(text->token, word);
}

bool protobuf_take(struct protobuf_text *text, const char *word)
{
    bool is_there = protobuf_is(text, word);
    if (is_there) {
        protobuf_next(text);
    }
    return is_there;
}

bool protobuf_take_number(struct protobuf_text *text, int32_t *out)
{
    char digits[16] = "", *end = NULL;
    bool is_negative = protobuf_take(text, "-");
    if (text->kind != PROTOBUF_WORD || text->token.size >= sizeof(digits)) {
        return false;
    }
    memcpy(digits, text->token.data, text->token.size);
    long long number = strtoll(digits, &end, 0) * (is_negative ? -1 : 1);
    if (*end != '\0' || number < INT32_MIN || number > INT32_MAX) {
        return false;
    }
    *out = (int32_t)number;
    protobuf_next(text);
    return true;
}

size_t protobuf_line(const struct protobuf_text *text)
{
    size_t line = 1;
    for (const uint8_t *at = text->whole.data; at < text->token.data; at++) {
        line += *at == '\n';
    }
    return line;
}

/* Confluent's parameters are pairs in either order: params: [{value: "2", key: "scale"}]. */
struct option_scan {
    struct bytes word; /* the last one */
    struct bytes key, value;
};

static void note_option(const struct protobuf_text *text, struct option_scan *scan,
                        struct protobuf_options *options)
{
    if (text->kind == PROTOBUF_STRING) {
        scan->key = serde_is(scan->word, "key") ? text->token : scan->key;
        scan->value = serde_is(scan->word, "value") ? text->token : scan->value;
    } else if (text->kind == PROTOBUF_WORD) {
        options->is_map_entry |= serde_is(scan->word, "map_entry") && protobuf_is(text, "true");
        if (serde_is(serde_last_name(scan->word), "field_presence")) {
            options->has_presence = !protobuf_is(text, "IMPLICIT");
        }
        scan->word = text->token;
    } else if (protobuf_is(text, "}")) {
        if (serde_is(scan->key, "scale")) {
            options->scale = serde_integer(scan->value, options->scale);
        } else if (serde_is(scan->key, "precision") ||
                   serde_is(scan->key, "connect.decimal.precision")) {
            options->precision = serde_integer(scan->value, options->precision);
        }
        scan->key.size = scan->value.size = 0;
    }
}

bool protobuf_skip(struct protobuf_text *text, const char *end, struct protobuf_options *options)
{
    struct option_scan scan = {.word = bytes_of("", 0)};
    for (size_t depth = 0; depth > 0 || !protobuf_take(text, end); protobuf_next(text)) {
        bool closes = protobuf_is(text, "}") || protobuf_is(text, "]");
        if (text->kind == PROTOBUF_END || (closes && depth == 0)) {
            return false;
        }
        depth += protobuf_is(text, "{") || protobuf_is(text, "[");
        depth -= closes;
        note_option(text, &scan, options);
    }
    return true;
}
