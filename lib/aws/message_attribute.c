#define OPENSSL_SUPPRESS_DEPRECATED /* MD5 through EVP costs an allocation for each message */
#include "lib/aws/message_attribute.h"

#include <ctype.h>
#include <strings.h>

#include <openssl/md5.h>

#include "base/hex.h"
#include "base/minmax.h"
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

/* U+00C0 to U+017F, which SQS accepts although its manual does not say so. */
static bool is_latin_letter(struct bytes name, size_t at)
{
    return name.data[at] >= 0xc3 && name.data[at] <= 0xc5 && at + 1 < name.size &&
           (name.data[at + 1] & 0xc0) == 0x80;
}

static bool is_valid_name(struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool is_inner_period = c == '.' && i > 0 && i + 1 < name.size && name.data[i - 1] != '.';
        if (is_latin_letter(name, i)) {
            i++;
        } else if (!is_inner_period && c != '_' && c != '-' && (c >= 0x80 || isalnum(c) == 0)) {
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
    bool is_array = bytes_equal(type, bytes_of_string("Number.Array")); /* which SNS filters on */
    return has_base_type(type, "Number") && !is_array && !is_number(value)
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

/* ---- all attributes of a message ---- */

enum status message_attribute_read(const struct value *entry, struct message_attribute *out,
                                   struct error *error)
{
    struct bytes type = value_bytes(entry, "DataType");
    struct bytes text = value_bytes(entry, "StringValue"), blob = value_bytes(entry, "BinaryValue");
    bool has_two = text.size > 0 && blob.size > 0;
    for (const struct value *later = entry->next; later != NULL; later = later->next) {
        has_two = has_two || bytes_equal(later->name, entry->name);
    }
    *out = (struct message_attribute){entry->name, type,
                                      message_attribute_is_binary(type) ? blob : text};
    enum status status = message_attribute_check(out->name, type, out->value, error);
    return status == STATUS_OK && has_two
               ? error_set(error, STATUS_INVALID, "message attribute '%.*s' has two values",
                           (int)utf8_cut(out->name, 100).size, out->name.data)
               : status;
}

static bool is_before(struct bytes a, struct bytes b)
{
    int order = memcmp(a.data, b.data, min_u64(a.size, b.size));
    return order != 0 ? order < 0 : a.size < b.size;
}

bool message_attributes_insert(struct message_attributes *all, const struct message_attribute *one)
{
    uint32_t at = 0;
    while (at < all->count && is_before(all->items[at].name, one->name)) {
        at++;
    }
    if (all->count > MESSAGE_ATTRIBUTES_MAX ||
        (at < all->count && bytes_equal(all->items[at].name, one->name))) {
        return false;
    }
    memmove(all->items + at + 1, all->items + at, (all->count++ - at) * sizeof(*one));
    all->items[at] = *one;
    return true;
}

enum status message_attributes_read(const struct value *map, struct message_attributes *out,
                                    struct error *error)
{
    out->count = 0;
    if (value_count(map) > MESSAGE_ATTRIBUTES_MAX) {
        return error_set(error, STATUS_INVALID, "a message has up to %d attributes, not %u",
                         MESSAGE_ATTRIBUTES_MAX, value_count(map));
    }
    VALUE_FOR_EACH(item, map)
    {
        struct message_attribute one;
        enum status status = message_attribute_read(item, &one, error);
        if (status != STATUS_OK) {
            return status;
        }
        (void)message_attributes_insert(out, &one);
    }
    return STATUS_OK;
}

void message_attributes_write(struct arena *arena, struct value *to, const char *name,
                              const struct message_attributes *all)
{
    struct value *map = all->count > 0 ? value_add_map(arena, to, name) : NULL;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct message_attribute *one = &all->items[i];
        struct value *item = value_new(arena, VALUE_STRUCT);
        if (message_attribute_is_binary(one->type)) {
            value_add_blob(arena, item, "BinaryValue", one->value);
        } else {
            value_add_bytes(arena, item, "StringValue", one->value);
        }
        value_add_bytes(arena, item, "DataType", one->type);
        value_append(map, one->name, item);
    }
}

/* ---- digests ---- */

void message_md5(struct bytes body, uint8_t out[MESSAGE_MD5_BYTES])
{
    (void)MD5(body.data, body.size, out);
}

void message_add_md5(struct arena *arena, struct value *to, const char *name,
                     const uint8_t md5[MESSAGE_MD5_BYTES])
{
    char text[2 * MESSAGE_MD5_BYTES + 1];
    hex_write(md5, MESSAGE_MD5_BYTES, text);
    value_add_text(arena, to, name, text);
}

static void hash_with_size(MD5_CTX *hash, struct bytes bytes)
{
    const uint8_t size[] = {(uint8_t)(bytes.size >> 24), (uint8_t)(bytes.size >> 16),
                            (uint8_t)(bytes.size >> 8), (uint8_t)bytes.size};
    (void)MD5_Update(hash, size, sizeof(size));
    (void)MD5_Update(hash, bytes.data, bytes.size);
}

void message_attributes_add_md5(struct arena *arena, struct value *to, const char *name,
                                const struct message_attributes *all)
{
    MD5_CTX hash;
    uint8_t md5[MESSAGE_MD5_BYTES];
    if (all->count == 0) {
        return;
    }
    (void)MD5_Init(&hash);
    for (uint32_t i = 0; i < all->count; i++) {
        const uint8_t transport = message_attribute_is_binary(all->items[i].type) ? 2 : 1;
        hash_with_size(&hash, all->items[i].name);
        hash_with_size(&hash, all->items[i].type);
        (void)MD5_Update(&hash, &transport, 1);
        hash_with_size(&hash, all->items[i].value);
    }
    (void)MD5_Final(md5, &hash);
    message_add_md5(arena, to, name, md5);
}
