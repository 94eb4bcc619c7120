#include "base/crc32c.h"

#include <string.h>

#include <pthread.h>

#include "base/bytes.h"
#include "base/minmax.h"

#if defined(__x86_64__)
#    include <nmmintrin.h>
#elif defined(__aarch64__)
#    include <arm_acle.h>
#    include <sys/auxv.h>
#endif

#define POLYNOMIAL 0x82f63b78u /* the highest bit is x^0 */

static uint32_t table[8][256];
static uint32_t zeroes_factor[64]; /* [i]: by which 2^i zero bytes multiply a remainder */

/* Of two polynomials, modulo POLYNOMIAL. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;
    for (; a != 0; a <<= 1) {
        product ^= b & (0 - (a >> 31));
        b = (b >> 1) ^ (POLYNOMIAL & (0 - (b & 1)));
    }
    return product;
}

static uint32_t crc_by_table(uint32_t crc, const uint8_t *data, size_t size)
{
    while (size >= 8) {
        uint64_t word;
        memcpy(&word, data, 8);
        word ^= crc;
        crc = 0;
        for (int i = 0; i < 8; i++) {
            crc ^= table[7 - i][(word >> (8 * i)) & 0xff];
        }
        data += 8;
        size -= 8;
    }
    while (size-- > 0) {
        crc = table[0][(crc ^ *data++) & 0xff] ^ (crc >> 8);
    }
    return crc;
}

#if defined(__x86_64__)
/* Three streams at once hide the latency of the instruction; the zeroes operators below shift the
 * first two results over the bytes that follow them (the method is Mark Adler's, described in his
 * crc32c.c). */
enum { STREAM_BYTES = 1024, LINE_BYTES = 64 };
static uint32_t shift_one[4][256], shift_two[4][256];

static uint32_t shift(uint32_t operator[4][256], uint32_t crc)
{
    return operator[0][crc & 0xff] ^ operator[1][(crc >> 8) & 0xff] ^
    operator[2][(crc >> 16) & 0xff] ^
    operator[3][crc >> 24];
}

/* Shifting is linear, so only single bits are shifted: every program pays for this at its start. */
static void make_shift(uint32_t operator[4][256], size_t zeroes)
{
    static const uint8_t zero[256];
    for (uint32_t byte = 0; byte < 4; byte++) {
        for (uint32_t bit = 1; bit < 256; bit <<= 1) {
            uint32_t crc = bit << (8 * byte);
            for (size_t done = 0; done < zeroes; done += sizeof(zero)) {
                crc = crc_by_table(crc, zero, sizeof(zero));
            }
            for (uint32_t n = 0; n < bit; n++) {
                operator[byte][bit | n] = crc ^ operator[byte][n];
            }
        }
    }
}

__attribute__((target("sse4.2"))) static uint32_t crc_by_instruction(uint32_t crc,
                                                                     const uint8_t *data,
                                                                     size_t size)
{
    uint64_t a = crc;
    while (size >= 3 * (size_t)STREAM_BYTES) {
        uint64_t b = 0, c = 0;
        /* The processor does not foresee three streams that are this short. */
        const uint8_t *ahead =
            data + min_u64(size - 3 * (size_t)STREAM_BYTES, 3 * (size_t)STREAM_BYTES);
        for (size_t line = 0; line < STREAM_BYTES; line += LINE_BYTES) {
            __builtin_prefetch(ahead + 3 * line);
            __builtin_prefetch(ahead + 3 * line + LINE_BYTES);
            __builtin_prefetch(ahead + 3 * line + 2 * (size_t)LINE_BYTES);
#    pragma GCC unroll 8
            for (size_t i = 0; i < LINE_BYTES; i += 8) {
                a = _mm_crc32_u64(a, get_u64(data + line + i));
                b = _mm_crc32_u64(b, get_u64(data + STREAM_BYTES + line + i));
                c = _mm_crc32_u64(c, get_u64(data + 2 * (size_t)STREAM_BYTES + line + i));
            }
        }
        a = shift(shift_two, (uint32_t)a) ^ shift(shift_one, (uint32_t)b) ^ c;
        data += 3 * (size_t)STREAM_BYTES;
        size -= 3 * (size_t)STREAM_BYTES;
    }
#    pragma GCC unroll 8
    for (; size >= 8; data += 8, size -= 8) {
        uint64_t word;
        memcpy(&word, data, 8);
        a = _mm_crc32_u64(a, word);
    }
    for (; size > 0; data++, size--) {
        a = _mm_crc32_u8((uint32_t)a, *data);
    }
    return (uint32_t)a;
}
#elif defined(__aarch64__)
__attribute__((target("+crc"))) static uint32_t crc_by_instruction(uint32_t crc,
                                                                   const uint8_t *data, size_t size)
{
    for (; size >= 8; data += 8, size -= 8) {
        uint64_t word;
        memcpy(&word, data, 8);
        crc = __crc32cd(crc, word);
    }
    for (; size > 0; data++, size--) {
        crc = __crc32cb(crc, *data);
    }
    return crc;
}
#endif

static uint32_t (*crc_function)(uint32_t, const uint8_t *, size_t);
static pthread_once_t once = PTHREAD_ONCE_INIT;
static _Atomic bool is_chosen; /* cheaper to ask than `once` */

static void choose(void)
{
    for (uint32_t n = 0; n < 256; n++) {
        uint32_t crc = n;
        for (int bit = 0; bit < 8; bit++) {
            crc = crc & 1 ? (crc >> 1) ^ POLYNOMIAL : crc >> 1;
        }
        table[0][n] = crc;
    }
    for (uint32_t n = 0; n < 256; n++) {
        for (int i = 1; i < 8; i++) {
            table[i][n] = table[0][table[i - 1][n] & 0xff] ^ (table[i - 1][n] >> 8);
        }
    }
    zeroes_factor[0] = 1U << (31 - 8);
    for (int i = 1; i < 64; i++) {
        zeroes_factor[i] = multiply(zeroes_factor[i - 1], zeroes_factor[i - 1]);
    }
    crc_function = crc_by_table;
#if defined(__x86_64__)
    if (__builtin_cpu_supports("sse4.2")) {
        make_shift(shift_one, STREAM_BYTES);
        make_shift(shift_two, 2 * (size_t)STREAM_BYTES);
        crc_function = crc_by_instruction;
    }
#elif defined(__aarch64__)
    if ((getauxval(AT_HWCAP) & HWCAP_CRC32) != 0) {
        crc_function = crc_by_instruction;
    }
#endif
    is_chosen = true;
}

uint32_t crc32c(uint32_t crc, const void *data, size_t size)
{
    if (!is_chosen) {
        (void)pthread_once(&once, choose);
    }
    return ~crc_function(~crc, data, size);
}

/* The two results differ by what zeroes of that size make of the difference of the two starts. */
uint32_t crc32c_again(uint32_t crc, const void *data, size_t size, uint32_t other_crc,
                      uint32_t other_result)
{
    enum { SHORT_BYTES = 8192 }; /* up to here, reading is faster than multiplying */
    if (size < SHORT_BYTES || !is_chosen) {
        return crc32c(crc, data, size);
    }
    static const uint8_t zero[256];
    uint32_t difference = crc_function(crc ^ other_crc, zero, size % sizeof(zero));
    for (uint64_t rest = size - size % sizeof(zero); rest != 0; rest &= rest - 1) {
        difference = multiply(difference, zeroes_factor[__builtin_ctzll(rest)]);
    }
    return other_result ^ difference;
}
