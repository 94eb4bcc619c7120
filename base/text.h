/* Text: UTF-8, base64, and numbers in names. Pure, any thread. */
#pragma once

#include "base/bytes.h"

/* How many bytes from the start are whole, valid characters (RFC 3629: no surrogates, nothing
 * longer than it need be). */
size_t utf8_valid(struct bytes text);

static inline bool utf8_is_valid(struct bytes text)
{
    return utf8_valid(text) == text.size;
}

/* Bytes of the mark that some editors put before UTF-8 text: 3, or 0 where there is none. */
static inline size_t utf8_mark(struct bytes text)
{
    return text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

/* The text without that mark. */
static inline struct bytes utf8_unmarked(struct bytes text)
{
    size_t mark = utf8_mark(text);
    return mark == 0 ? text : bytes_of(text.data + mark, text.size - mark);
}

/* Whether it begins as UTF-16 of Latin letters does, with its mark. */
static inline bool text_is_utf16(struct bytes text)
{
    return text.size >= 4 && ((memcmp(text.data, "\xff\xfe", 2) == 0 && text.data[3] == 0) ||
                              (memcmp(text.data, "\xfe\xff", 2) == 0 && text.data[2] == 0));
}

/* Characters (not bytes) of valid UTF-8. */
int64_t utf8_length(struct bytes text);

/* The longest prefix of at most `most` bytes that ends between two characters. */
struct bytes utf8_cut(struct bytes text, size_t most);

enum base64_result {
    BASE64_OK,
    BASE64_LENGTH,    /* not a multiple of four */
    BASE64_CHARACTER, /* one that does not belong there */
    BASE64_LAST,      /* bits behind the end that are not zero */
};

/* Room for what `size` characters decode to, and for `size` bytes encoded (without a zero). */
static inline size_t base64_decoded_max(size_t size)
{
    return size / 4 * 3;
}
static inline size_t base64_encoded_size(size_t size)
{
    return (size + 2) / 3 * 4;
}

/* Strict: the standard alphabet, padded, no blanks. On BASE64_CHARACTER *out_size is the place of
 * the character. */
enum base64_result base64_decode(struct bytes text, uint8_t *out, size_t *out_size);
void base64_encode(struct bytes bytes, uint8_t *out);

/* Of "broker-3" or "wait-20"; digits behind the ninth are left out. 0: `text` is NULL, or does not
 * begin with the prefix and a digit. */
static inline uint32_t number_behind(const char *text, const char *prefix)
{
    uint32_t number = 0;
    if (text != NULL && strncmp(text, prefix, strlen(prefix)) == 0) {
        for (text += strlen(prefix); *text >= '0' && *text <= '9' && number < 100000000; text++) {
            number = number * 10 + (uint32_t)(*text - '0');
        }
    }
    return number;
}
