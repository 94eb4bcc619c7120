#include "lib/aws/message_attribute.h"

#include <ctype.h>
#include <strings.h>

#include "base/text.h"

/* Whether eight bytes are all from 0x20 to 0x7f. */
static bool is_plain(const uint8_t *at)
{
    uint64_t word;
    memcpy(&word, at, sizeof(word));
    return ((word | (word - UINT64_C(0x2020202020202020))) & UINT64_C(0x8080808080808080)) == 0;
}

size_t message_text_valid(struct bytes text)
{
    size_t end = utf8_valid(text), i = 0;
    while (i < end) {
        const uint8_t *at = text.data + i;
        if (end - i >= 8 && is_plain(at)) {
            i += 8;
            continue;
        }
        bool is_control = at[0] < ' ' && at[0] != '\t' && at[0] != '\n' && at[0] != '\r';
        if (is_control || (at[0] == 0xef && at[1] == 0xbf && at[2] >= 0xbe)) { /* U+FFFE, U+FFFF */
            break;
        }
        i++;
    }
    return i;
}

static bool has_base_type(struct bytes type, const char *base)
{
    size_t size = strlen(base);
    return type.size >= size && memcmp(type.data, base, size) == 0 &&
           (type.size == size || type.data[size] == '.');
}

bool message_attribute_is_binary(struct bytes type)
{
    return has_base_type(type, "Binary");
}

static bool has_prefix(struct bytes name, const char *prefix)
{
    return name.size >= strlen(prefix) &&
           strncasecmp((const char *)name.data, prefix, strlen(prefix)) == 0;
}

static bool is_valid_name(struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool is_inner_period = c == '.' && i > 0 && i + 1 < name.size && name.data[i - 1] != '.';
        if (!is_inner_period && c != '_' && c != '-' && (c >= 0x80 || isalnum(c) == 0)) {
            return false;
        }
    }
    return name.size > 0 && name.size <= MESSAGE_ATTRIBUTE_NAME_MAX;
}

/* Skips up to `most` of these characters, and returns how many. */
static size_t skip(struct bytes *text, const char *characters, size_t most)
{
    size_t count = 0;
    while (count < most && count < text->size && text->data[count] != 0 &&
           strchr(characters, text->data[count]) != NULL) {
        count++;
    }
    *text = bytes_of(text->data + count, text->size - count);
    return count;
}

static bool is_number(struct bytes text)
{
    static const char decimal[] = "0123456789";
    (void)skip(&text, "+-", 1);
    size_t digits = skip(&text, decimal, SIZE_MAX);
    if (skip(&text, ".", 1) == 1) {
        digits += skip(&text, decimal, SIZE_MAX);
    }
    if (digits > 0 && skip(&text, "eE", 1) == 1) {
        (void)skip(&text, "+-", 1);
        digits = skip(&text, decimal, SIZE_MAX);
    }
    return digits > 0 && text.size == 0;
}

/* NULL: there is none. */
static const char *broken_rule(struct bytes name, struct bytes type, struct bytes value)
{
    bool is_binary = message_attribute_is_binary(type);
    if (has_prefix(name, "AWS.") || has_prefix(name, "Amazon.")) {
        return "has a name that begins with the reserved AWS. or Amazon.";
    }
    if ((!is_binary && !has_base_type(type, "String") && !has_base_type(type, "Number")) ||
        type.size > MESSAGE_ATTRIBUTE_NAME_MAX || message_text_valid(type) != type.size) {
        return "must have the type String, Number or Binary, with an optional .suffix, in up to 256 bytes";
    }
    if (value.size == 0) {
        return "must have a non-empty value of its type";
    }
    if (!is_binary && message_text_valid(value) != value.size) {
        return "has a character that only a Binary value may have";
    }
    return has_base_type(type, "Number") && !is_number(value)
               ? "has the type Number, but its value is no number"
               : NULL;
}

enum status message_attribute_check(struct bytes name, struct bytes type, struct bytes value,
                                    struct error *error)
{
    if (!is_valid_name(name)) {
        return error_set(
            error, STATUS_INVALID,
            "a message attribute's name has 1 to 256 of A-Z a-z 0-9 _ - and periods, with no period at an end or after another");
    }
    const char *rule = broken_rule(name, type, value);
    return rule == NULL ? STATUS_OK
                        : error_set(error, STATUS_INVALID, "message attribute '%.*s' %s",
                                    (int)utf8_cut(name, 100).size, name.data, rule);
}
