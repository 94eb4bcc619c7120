#include "proto/wire/seqnum.h"

#include <stddef.h>
#include <string.h>

#include "base/bytes.h"

enum { LIMBS = 6, DIGITS_MAX = SEQNUM_DECIMAL_BYTES - 1, VERSION = 2 };

static const uint64_t seconds_mask = ((uint64_t)1 << 36) - 1;
static const uint64_t offset_mask = ((uint64_t)1 << 48) - 1;
enum { GENERATION_MASK = 0x7fff };
enum { GROUP_DIGITS = 8, GROUP_BASE = 100000000, GROUPS = DIGITS_MAX / GROUP_DIGITS };

/* 192 bits, least significant limb first. */
struct wide {
    uint32_t limb[LIMBS];
};

/* Puts `width` bits of `value` above bit `at`. No field touches more than two limbs. */
static inline void wide_put(struct wide *n, unsigned at, unsigned width, uint64_t value)
{
    value = (value & UINT64_MAX >> (64 - width)) << at % 32;
    n->limb[at / 32] |= (uint32_t)value;
    if (at % 32 + width > 32) {
        n->limb[at / 32 + 1] |= (uint32_t)(value >> 32);
    }
}

static uint64_t wide_get(const struct wide *n, unsigned at, unsigned width)
{
    uint64_t value = 0;
    for (unsigned done = 0; done < width; done += 4) {
        uint64_t nibble = (n->limb[(at + done) / 32] >> ((at + done) % 32)) & 15;
        value |= nibble << done;
    }
    return value;
}

/* The eight digits of a group, the first in the lowest byte. The word is split into two numbers of
 * four digits, then four of two, then eight of one. Each split divides all parts at once, by
 * multiplying with 2^20 / 100 or 2^10 / 10. */
static inline uint64_t group_digits(uint32_t group)
{
    uint64_t fours = group / 10000 | (uint64_t)(group % 10000) << 32;
    uint64_t hundreds = (fours * 10486 >> 20) & 0x0000007f0000007f;
    uint64_t twos = hundreds | (fours - hundreds * 100) << 16;
    uint64_t tens = (twos * 103 >> 10) & 0x000f000f000f000f;
    return tens | (twos - tens * 10) << 8 | 0x3030303030303030;
}

/* Every record that is put or read needs this. Adding up the limbs' weights takes one division for
 * each group, where long division takes one for each group and limb. */
static void wide_to_digits(const struct wide *n, char out[DIGITS_MAX])
{
    /* 2^0, 2^32, 2^64 and so on, each with its least significant group first. */
    static const uint32_t weights[LIMBS][GROUPS] = {
        {1},
        {94967296, 42},
        {9551616, 67440737, 1844},
        {43950336, 43375935, 16251426, 79228},
        {68211456, 46074317, 46346337, 66920938, 3402823},
        {32542976, 30196559, 83271628, 18203684, 73309029, 46150163, 1},
    };
    uint64_t sum = 0;
#pragma GCC unroll 7
    for (size_t group = 0; group < GROUPS; group++) {
#pragma GCC unroll 6
        for (size_t i = 0; i < LIMBS; i++) {
            sum += (uint64_t)n->limb[i] * weights[i][group];
        }
        put_u64((uint8_t *)out + (GROUPS - 1 - group) * GROUP_DIGITS,
                group_digits((uint32_t)(sum % GROUP_BASE)));
        sum /= GROUP_BASE;
    }
}

/* 56 digits stay below 2^187, so that nothing is carried out. */
static void wide_multiply_add(struct wide *n, unsigned digit)
{
    uint64_t carry = digit;
    for (int i = 0; i < LIMBS; i++) {
        uint64_t part = (uint64_t)n->limb[i] * 10 + carry;
        n->limb[i] = (uint32_t)part;
        carry = part >> 32;
    }
}

/* Where each field begins. */
enum {
    BIT_VERSION = 0,
    BIT_SHARD = 4,
    BIT_RECORD_S = 36,
    BIT_ZERO = 72,
    BIT_OFFSET = 80,
    BIT_GENERATION = 128,
    BIT_SHARD_MOD = 144,
    BIT_CREATED_S = 148,
    BIT_TOP = 184,
};

void seqnum_to_decimal(const struct seqnum *seqnum, char out[SEQNUM_DECIMAL_BYTES])
{
    struct wide n = {0};
    wide_put(&n, BIT_VERSION, 4, VERSION);
    wide_put(&n, BIT_SHARD, 32, seqnum->shard_number);
    wide_put(&n, BIT_RECORD_S, 36, seqnum->record_s);
    wide_put(&n, BIT_OFFSET, 48, seqnum->offset);
    wide_put(&n, BIT_GENERATION, 16, seqnum->generation & GENERATION_MASK);
    wide_put(&n, BIT_SHARD_MOD, 4, seqnum->shard_number);
    wide_put(&n, BIT_CREATED_S, 36, seqnum->created_s);
    wide_put(&n, BIT_TOP, 4, VERSION);
    /* 2 << 184 has 56 digits, and so has everything up to 3 << 184. */
    out[DIGITS_MAX] = '\0';
    wide_to_digits(&n, out);
}

/* Adds eight digits at a time, one in each byte. With 246 more, a byte overflows into the next one
 * exactly when its digit does. */
void seqnum_decimal_advance(char text[SEQNUM_DECIMAL_BYTES])
{
    /* The digits of 2^BIT_OFFSET, with the least significant group first. */
    static const uint64_t step[GROUPS] = {0x0704070006010706, 0x0906010406020901,
                                          0x0200080902050801, 0x01};
    const uint64_t ones = 0x0101010101010101;
    uint64_t carry = 0;
#pragma GCC unroll 7
    for (size_t group = 0; group < GROUPS; group++) {
        if (step[group] + carry == 0) {
            return;
        }
        uint8_t *at = (uint8_t *)text + (GROUPS - 1 - group) * GROUP_DIGITS;
        uint64_t sum = __builtin_bswap64(get_u64(at)) + (246 - '0') * ones + step[group] + carry;
        carry = ~sum >> 63;
        put_u64(at, __builtin_bswap64(sum - (sum >> 7 & ones) * 246 + '0' * ones));
    }
}

enum status seqnum_from_decimal(const char *text, struct seqnum *out)
{
    if (strnlen(text, DIGITS_MAX + 1) != DIGITS_MAX || text[0] == '0') {
        return STATUS_INVALID;
    }
    struct wide n = {0};
    for (size_t i = 0; i < DIGITS_MAX; i++) {
        if (text[i] < '0' || text[i] > '9') {
            return STATUS_INVALID;
        }
        wide_multiply_add(&n, (unsigned)(text[i] - '0'));
    }
    uint32_t shard_number = (uint32_t)wide_get(&n, BIT_SHARD, 32);
    uint64_t generation = wide_get(&n, BIT_GENERATION, 16);
    if (wide_get(&n, BIT_VERSION, 4) != VERSION || wide_get(&n, BIT_TOP, 8) != VERSION ||
        wide_get(&n, BIT_ZERO, 8) != 0 || wide_get(&n, BIT_SHARD_MOD, 4) != shard_number % 16 ||
        generation > GENERATION_MASK) {
        return STATUS_INVALID;
    }
    *out = (struct seqnum){
        .created_s = wide_get(&n, BIT_CREATED_S, 36),
        .shard_number = shard_number,
        .generation = (uint32_t)generation,
        .offset = wide_get(&n, BIT_OFFSET, 48),
        .record_s = wide_get(&n, BIT_RECORD_S, 36),
    };
    return STATUS_OK;
}

static int compare(uint64_t a, uint64_t b)
{
    return a == b ? 0 : a < b ? -1 : 1;
}

int seqnum_compare(const struct seqnum *a, const struct seqnum *b)
{
    const int order[] = {
        compare(a->created_s & seconds_mask, b->created_s & seconds_mask),
        compare(a->shard_number % 16, b->shard_number % 16),
        compare(a->generation & GENERATION_MASK, b->generation & GENERATION_MASK),
        compare(a->offset & offset_mask, b->offset & offset_mask),
        compare(a->record_s & seconds_mask, b->record_s & seconds_mask),
        compare(a->shard_number, b->shard_number),
    };
    for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
        if (order[i] != 0) {
            return order[i];
        }
    }
    return 0;
}

struct seqnum seqnum_closing(uint64_t created_s, uint32_t shard_number, uint64_t closed_s)
{
    return (struct seqnum){
        .created_s = created_s,
        .shard_number = shard_number,
        .generation = GENERATION_MASK,
        .offset = offset_mask,
        .record_s = closed_s,
    };
}
