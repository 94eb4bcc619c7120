/* Batches: header, payload, compression, encryption, records, and aggregated records within them;
 * and as a reader takes apart what a broker sends. With an odd first byte checksums and offsets are
 * put right, to get behind them. */
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "broker/storage/crypt/crypt.h"
#include "client/reader/decode.h"
#include "proto/codec/codec.h"
#include "proto/wire/kpl.h"
#include "tests/fuzz/fuzz.h"

static void aggregated(struct bytes data)
{
    struct kpl_view view;
    if (kpl_open(data, &view) != STATUS_OK) {
        return;
    }
    struct kpl_record record;
    uint32_t count = 0;
    while (kpl_next(&view, &record)) {
        count++;
    }
    CHECK(count == view.count);
    kpl_release(&view);
}

static void records(const struct batch_header *h, struct bytes payload)
{
    struct coder coder = {0};
    struct bytes plain;
    if (codec_open(&coder, h, payload, &plain) == STATUS_OK) {
        struct error error;
        enum status status = batch_check_records(h, plain, &error);
        uint32_t count = 0;
        struct record record;
        while (plain.size > 0 && record_next(&plain, &record) == STATUS_OK) {
            aggregated(record.data);
            count++;
        }
        CHECK(status != STATUS_OK || (plain.size == 0 && count == h->count));
    }
    coder_release(&coder);
}

/* Nobody has this key. */
static void encrypted(const struct batch_header *h, struct bytes payload)
{
    static const uint8_t key[CRYPT_KEY_BYTES] = {1};
    struct crypt *crypt = crypt_new();
    uint8_t *plain = malloc(payload.size + 1);
    CHECK(crypt != NULL && plain != NULL);
    struct batch_header opened = *h;
    CHECK(crypt_open(crypt, key, payload, &opened, plain) != STATUS_OK);
    free(plain);
    crypt_free(crypt);
}

static void one(struct bytes in)
{
    struct batch_header h;
    if (batch_decode(in, &h) != STATUS_OK) {
        return;
    }
    CHECK(batch_bytes(&h) <= in.size);
    uint8_t again[BATCH_HEADER_BYTES];
    struct batch_header same = h;
    batch_header_encode(&same, again);
    CHECK(memcmp(again, in.data, sizeof(again)) == 0);
    struct bytes payload = bytes_of(in.data + BATCH_HEADER_BYTES, h.payload_bytes);
    struct epoch_start start;
    status_ignore(epoch_start_decode(payload, &start), "most are none");
    if ((h.flags & BATCH_ENCRYPTED) != 0) {
        encrypted(&h, payload);
    } else {
        records(&h, payload);
    }
}

static void read_all(struct bytes in, bool deaggregate)
{
    struct coder coder = {0};
    struct decode_source source = {.shard = get_u64(in.data + 16),
                                   .offset = get_u64(in.data + 32),
                                   .coder = &coder,
                                   .decoded_max = 1 << 20,
                                   .deaggregate = deaggregate,
                                   .range = {.last = {UINT64_MAX, UINT64_MAX / 2}}};
    struct decoded decoded = {0};
    if (decode_batches(in, &source, &decoded) == STATUS_OK) {
        CHECK(decoded.next_offset >= source.offset);
        for (size_t i = 0; i < decoded.count; i++) {
            CHECK(decoded.records[i].position.offset >= source.offset);
            CHECK(decoded.records[i].position.offset < decoded.next_offset);
        }
    }
    decoded_release(&decoded);
    coder_release(&coder);
}

static void put_right(uint8_t *at, size_t size)
{
    uint64_t shard = get_u64(at + 16), offset = get_u64(at + 32);
    while (size >= BATCH_HEADER_BYTES) {
        size -= BATCH_HEADER_BYTES;
        uint32_t payload = get_u32(at + 12) <= size ? get_u32(at + 12) : (uint32_t)size;
        put_u32(at + 12, payload);
        put_u64(at + 16, shard);
        put_u64(at + 32, offset);
        put_u32(at + 8, crc32c(0, at + BATCH_HEADER_BYTES, payload));
        put_u32(at + 4, crc32c(0, at + 8, BATCH_HEADER_BYTES - 8));
        offset += get_u32(at + 28);
        at += BATCH_HEADER_BYTES + payload;
        size -= payload;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    aggregated(bytes_of(data, size));
    if (size < 1 + BATCH_HEADER_BYTES) {
        return 0;
    }
    uint8_t *copy = malloc(size - 1);
    CHECK(copy != NULL);
    memcpy(copy, data + 1, size - 1);
    if ((data[0] & 1) != 0) {
        put_right(copy, size - 1);
    }
    struct bytes all = bytes_of(copy, size - 1);
    one(all);
    read_all(all, (data[0] & 2) != 0);
    free(copy);
    return 0;
}
