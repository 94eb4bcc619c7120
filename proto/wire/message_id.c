#include "proto/wire/message_id.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "base/hex.h"

/* A UUID has 122 free bits. The part fills its high half, except for the four bits of the version,
 * which move to the low half. That leaves 58 bits for the id. */
#define ID_MASK      ((UINT64_C(1) << 58) - 1)
#define VERSION_MASK UINT64_C(0xf000)
#define VERSION_4    UINT64_C(0x4000)
#define VARIANT      (UINT64_C(2) << 62)

/* Part and id are mixed in two reversible rounds, since programs spread messages by a prefix of
 * their ids. */
static uint64_t scramble(uint64_t x)
{
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

/* 32 hexadecimal digits; hyphens are skipped. */
static bool read_halves(const char *text, uint64_t *out_high, uint64_t *out_low)
{
    uint64_t halves[2] = {0};
    size_t count = 0;
    for (; *text != '\0'; text++) {
        int digit = hex_value((uint8_t)*text);
        if (digit >= 0 && count < 32) {
            halves[count / 16] = halves[count / 16] << 4 | (uint64_t)digit;
            count++;
        } else if (*text != '-') {
            return false;
        }
    }
    *out_high = halves[0];
    *out_low = halves[1];
    return count == 32;
}

void message_id_write(uint64_t part, uint64_t id, char out[MESSAGE_ID_BYTES])
{
    uint64_t high = part ^ scramble(id);
    uint64_t low = (id ^ scramble(high)) & ID_MASK;
    uint8_t uuid[UUID_BYTES];
    put_u64(uuid, __builtin_bswap64((high & ~VERSION_MASK) | VERSION_4));
    put_u64(uuid + 8, __builtin_bswap64(VARIANT | (high & VERSION_MASK) << 46 | low));
    uuid_write(uuid, out);
}

bool message_id_read(const char *text, uint64_t *out_part, uint64_t *out_id)
{
    uint64_t high, low;
    if (!read_halves(text, &high, &low)) {
        return false;
    }
    high = (high & ~VERSION_MASK) | (low >> 46 & VERSION_MASK);
    *out_id = (low ^ scramble(high)) & ID_MASK;
    *out_part = high ^ scramble(*out_id);
    return true;
}

void record_id_write(uint64_t shard, uint64_t offset, char out[MESSAGE_ID_BYTES])
{
    (void)snprintf(out, MESSAGE_ID_BYTES, "%016" PRIx64 "%016" PRIx64, shard, offset);
}

bool record_id_read(const char *text, uint64_t *out_shard, uint64_t *out_offset)
{
    return read_halves(text, out_shard, out_offset);
}
