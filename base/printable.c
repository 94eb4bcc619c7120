#include "base/printable.h"

#include <stdio.h>

#include "base/check.h"
#include "base/minmax.h"
#include "base/text.h"

enum { REPLACEMENT = 0xfffd };

static bool is_control(uint32_t code)
{
    return code < 0x20 || (code >= 0x7f && code < 0xa0) || code == 0x61c || code == 0x200e ||
           code == 0x200f || (code >= 0x2028 && code <= 0x202e) ||
           (code >= 0x2066 && code <= 0x2069);
}

/* The size of the character at `at`; 0 if it is none. */
static size_t read_character(const uint8_t *at, size_t left, uint32_t *out_code)
{
    size_t size = at[0] < 0x80 ? 1 : at[0] < 0xe0 ? 2 : at[0] < 0xf0 ? 3 : 4;
    if (size > 1 && utf8_valid(bytes_of(at, min_u64(size, left))) < size) {
        *out_code = REPLACEMENT;
        return 0;
    }
    *out_code = size == 1 ? at[0] : at[0] & 0x7fU >> size;
    for (size_t i = 1; i < size; i++) {
        *out_code = *out_code << 6 | (at[i] & 0x3fU);
    }
    return size;
}

struct bytes printable_next(struct bytes *text, char escape[PRINTABLE_ESCAPE_BYTES])
{
    CHECK(text->size > 0);
    struct bytes piece = bytes_of(text->data, 0);
    size_t size = 0;
    uint32_t code = 0;
    while (piece.size < text->size &&
           (size = read_character(text->data + piece.size, text->size - piece.size, &code)) > 0 &&
           !is_control(code)) {
        piece.size += size;
    }
    size_t taken = piece.size > 0 ? piece.size : max_u64(size, 1);
    if (piece.size == 0) {
        (void)snprintf(escape, PRINTABLE_ESCAPE_BYTES, "\\u%04x", (unsigned)(uint16_t)code);
        piece = bytes_of(escape, PRINTABLE_ESCAPE_BYTES - 1);
    }
    *text = bytes_of(text->data + taken, text->size - taken);
    return piece;
}
