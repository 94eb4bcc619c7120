#include "lib/record/names.h"

#include <string.h>
#include <strings.h>

enum { NOT_UTF8 = 0x200000 };

/* Capitals from `first` to `last`, every `step`th character; the small letter is `distance` on. */
static const struct {
    uint16_t first, last, step;
    int16_t distance;
} capitals[] = {
    {0xc0, 0xd6, 1, 32},    {0xd8, 0xde, 1, 32},    {0x100, 0x12e, 2, 1},    {0x132, 0x136, 2, 1},
    {0x139, 0x147, 2, 1},   {0x14a, 0x176, 2, 1},   {0x178, 0x178, 1, -121}, {0x179, 0x17d, 2, 1},
    {0x1a0, 0x1a4, 2, 1},   {0x1af, 0x1af, 1, 1},   {0x1cd, 0x1db, 2, 1},    {0x1f8, 0x21e, 2, 1},
    {0x386, 0x386, 1, 38},  {0x388, 0x38a, 1, 37},  {0x38c, 0x38c, 1, 64},   {0x38e, 0x38f, 1, 63},
    {0x391, 0x3ab, 1, 32},  {0x3c2, 0x3c2, 1, 1},   {0x400, 0x40f, 1, 80},   {0x410, 0x42f, 1, 32},
    {0x460, 0x480, 2, 1},   {0x48a, 0x4be, 2, 1},   {0x4d0, 0x52e, 2, 1},    {0x531, 0x556, 1, 48},
    {0x1e00, 0x1e94, 2, 1}, {0x1ea0, 0x1efe, 2, 1},
};

static uint32_t small_letter(uint32_t c)
{
    for (size_t i = 0; i < sizeof(capitals) / sizeof(capitals[0]) && c >= capitals[i].first; i++) {
        if (c <= capitals[i].last && (c - capitals[i].first) % capitals[i].step == 0) {
            return (uint32_t)((int32_t)c + capitals[i].distance);
        }
    }
    return c;
}

/* The next character in lower case. Those of four bytes have no case here, and go byte by byte. */
static uint32_t next_character(struct bytes name, size_t *at)
{
    const uint8_t *from = name.data + *at;
    uint32_t c = from[0];
    if (c < 0x80) {
        ++*at;
        return c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c;
    }
    size_t size = c >= 0xc2 && c < 0xe0 ? 2 : c > 0xe0 && c < 0xf0 ? 3 : 0;
    bool is_whole = size > 0 && size <= name.size - *at;
    c &= size == 2 ? 0x1fU : 0x0fU;
    for (size_t i = 1; is_whole && i < size; i++) {
        is_whole = (from[i] & 0xc0) == 0x80;
        c = c << 6 | (from[i] & 0x3fU);
    }
    *at += is_whole ? size : 1;
    return is_whole ? small_letter(c) : NOT_UTF8 + (uint32_t)from[0];
}

bool names_match(struct bytes a, struct bytes b)
{
    size_t in_a = 0, in_b = 0;
    while (in_a < a.size && in_b < b.size) {
        if (next_character(a, &in_a) != next_character(b, &in_b)) {
            return false;
        }
    }
    return in_a == a.size && in_b == b.size;
}

uint32_t names_hash(struct bytes name)
{
    uint32_t hash = 2166136261U; /* FNV-1a */
    for (size_t at = 0; at < name.size;) {
        hash = (hash ^ next_character(name, &at)) * 16777619U;
    }
    return hash ^ hash >> 16;
}

static bool is_part_of_name(uint8_t byte)
{
    uint8_t lower = byte | 0x20;
    return (lower >= 'a' && lower <= 'z') || (byte >= '0' && byte <= '9') || byte >= 0x80;
}

bool names_match_loosely(struct bytes field, struct bytes name)
{
    for (size_t a = 0, b = 0;; a++, b++) {
        while (a < field.size && !is_part_of_name(field.data[a])) {
            a++;
        }
        while (b < name.size && !is_part_of_name(name.data[b])) {
            b++;
        }
        if (a == field.size || b == name.size) {
            return a == field.size && b == name.size;
        }
        if (!names_match(bytes_of(field.data + a, 1), bytes_of(name.data + b, 1))) {
            return false;
        }
    }
}

bool names_mention(const char *list, struct bytes name)
{
    static const char separators[] = " \t\n,.()`\"";
    for (const char *at = list; name.size > 0 && strlen(at) >= name.size; at++) {
        if ((at == list || strchr(separators, at[-1]) != NULL) &&
            strncasecmp(at, (const char *)name.data, name.size) == 0 &&
            strchr(separators, at[name.size]) != NULL) {
            return true;
        }
    }
    return false;
}
