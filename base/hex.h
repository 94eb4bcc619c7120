/* Bytes as hexadecimal digits, in small letters. Any thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum { UUID_BYTES = 16, UUID_TEXT_BYTES = 37 };

/* `out` has room for 2 * size digits and a zero. */
void hex_write(const uint8_t *from, size_t size, char *out);

/* In groups of 8, 4, 4, 4 and 12 digits. */
void uuid_write(const uint8_t from[UUID_BYTES], char out[UUID_TEXT_BYTES]);

/* The same with the six bits that mark a random UUID (version 4). */
void uuid_write_random(const uint8_t noise[UUID_BYTES], char out[UUID_TEXT_BYTES]);
