#include "base/hex.h"

#include <string.h>

void hex_write(const uint8_t *from, size_t size, char *out)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < size; i++) {
        out[2 * i] = digits[from[i] >> 4];
        out[2 * i + 1] = digits[from[i] & 15];
    }
    out[2 * size] = '\0';
}

void uuid_write(const uint8_t from[UUID_BYTES], char out[UUID_TEXT_BYTES])
{
    for (size_t i = 0; i < UUID_BYTES; i += 2, out += 4) {
        if (i >= 4 && i <= 10) {
            *out++ = '-';
        }
        hex_write(from + i, 2, out);
    }
}

void uuid_write_random(const uint8_t noise[UUID_BYTES], char out[UUID_TEXT_BYTES])
{
    uint8_t id[UUID_BYTES];
    memcpy(id, noise, sizeof(id));
    id[6] = (uint8_t)((id[6] & 0x0f) | 0x40);
    id[8] = (uint8_t)((id[8] & 0x3f) | 0x80);
    uuid_write(id, out);
}
