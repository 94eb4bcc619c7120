#include "broker/queue/router/ids.h"

#include "base/crc32c.h"
#include "base/text.h"

enum { HANDLE_VERSION = 1, HANDLE_DEAD = 0x10, HANDLE_CRC_AT = 41, HANDLE_BYTES = 45 };

/* Between base64 and its alphabet for URLs, in either direction. */
static void swap_alphabet(char text[RECEIPT_HANDLE_BYTES])
{
    static const char swapped[256] = {['+'] = '-', ['-'] = '+', ['/'] = '_', ['_'] = '/'};
    for (size_t i = 0; i < RECEIPT_HANDLE_BYTES - 1; i++) {
        if (swapped[(uint8_t)text[i]] != 0) {
            text[i] = swapped[(uint8_t)text[i]];
        }
    }
}

void receipt_handle_write(const struct receipt_handle *handle, char out[RECEIPT_HANDLE_BYTES])
{
    uint8_t raw[HANDLE_BYTES] = {handle->dead ? HANDLE_VERSION | HANDLE_DEAD : HANDLE_VERSION};
    put_u64(raw + 1, handle->queue);
    put_u64(raw + 9, handle->part);
    put_u64(raw + 17, handle->id);
    put_u64(raw + 25, handle->receipt);
    put_u32(raw + 33, handle->layout);
    put_u32(raw + 37, handle->shard);
    put_u32(raw + HANDLE_CRC_AT, crc32c(0, raw, HANDLE_CRC_AT));
    base64_encode(bytes_of(raw, sizeof(raw)), (uint8_t *)out);
    out[RECEIPT_HANDLE_BYTES - 1] = '\0';
    swap_alphabet(out);
}

bool receipt_handle_read(const char *text, struct receipt_handle *out)
{
    char copy[RECEIPT_HANDLE_BYTES];
    uint8_t raw[HANDLE_BYTES];
    size_t size;
    if (strnlen(text, sizeof(copy)) != sizeof(copy) - 1) {
        return false;
    }
    memcpy(copy, text, sizeof(copy));
    swap_alphabet(copy);
    if (base64_decode(bytes_of(copy, sizeof(copy) - 1), raw, &size) != BASE64_OK ||
        size != sizeof(raw) || (raw[0] & ~HANDLE_DEAD) != HANDLE_VERSION ||
        get_u32(raw + HANDLE_CRC_AT) != crc32c(0, raw, HANDLE_CRC_AT)) {
        return false;
    }
    *out = (struct receipt_handle){.queue = get_u64(raw + 1),
                                   .part = get_u64(raw + 9),
                                   .id = get_u64(raw + 17),
                                   .receipt = get_u64(raw + 25),
                                   .layout = get_u32(raw + 33),
                                   .shard = get_u32(raw + 37),
                                   .dead = (raw[0] & HANDLE_DEAD) != 0};
    return true;
}
