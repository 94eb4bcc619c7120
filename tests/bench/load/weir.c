/* Weir's native protocol. Each shard has a producer id, so a repeated batch is stored once. */
#include "base/crc32c.h"
#include "proto/rpc/rpc.h"
#include "proto/schema/common.pb-c.h"
#include "proto/schema/data.pb-c.h"
#include "proto/wire/batch.h"
#include "proto/wire/frame.h"
#include "tests/bench/load/load.h"

enum {
    READ_BYTES = 2 * 1024 * 1024,
    READ_WAIT_MS = 1000,
    KEY_BYTES = 4,
};

static uint64_t next_offset[SHARDS_MAX];

static uint64_t shard_key(uint32_t shard)
{
    return (uint64_t)options.stream_id << 32 | shard;
}

/* Returns the attachment, for the caller to fill. */
static uint8_t *add_call(struct connection *c, uint16_t method, uint64_t token,
                         const ProtobufCMessage *body, uint32_t attachment_bytes)
{
    const struct frame_header header = {.kind = FRAME_CALL,
                                        .call = token + 1,
                                        .method = method,
                                        .body_bytes =
                                            (uint32_t)protobuf_c_message_get_packed_size(body),
                                        .attachment_bytes = attachment_bytes};
    uint8_t *at = add_space(&c->out, frame_bytes(&header));
    frame_encode(&header, at);
    return at + FRAME_HEADER_BYTES + protobuf_c_message_pack(body, at + FRAME_HEADER_BYTES);
}

static void on_connected(struct connection *c)
{
    uint8_t cluster[CLUSTER_ID_BYTES];
    char name[] = "admin", software[] = "bench";
    CHECK(OPENSSL_hexstr2buf_ex(cluster, sizeof(cluster), NULL, options.cluster, '\0') == 1);
    Weir__Hello hello = WEIR__HELLO__INIT;
    hello.cluster = (ProtobufCBinaryData){sizeof(cluster), cluster};
    hello.name = name;
    hello.disk_gen = disk_gens[c->node];
    hello.software = software;
    hello.protocol_min = hello.protocol_max = 1;
    (void)add_call(c, RPC_HELLO, 0, &hello.base, 0);
}

static void send_batch(struct connection *c, const struct batch *batch)
{
    Weir__Put put = WEIR__PUT__INIT;
    put.shard = shard_key(batch->shard);
    uint32_t encoded_bytes = RECORD_HEADER_BYTES + KEY_BYTES + options.record_bytes;
    uint32_t payload_bytes = batch->count * encoded_bytes;
    uint8_t *head =
        add_call(c, RPC_PUT, batch->token, &put.base, BATCH_HEADER_BYTES + payload_bytes);
    uint8_t *record = head + BATCH_HEADER_BYTES;
    for (uint32_t i = 0; i < batch->count; i++, record += encoded_bytes) {
        put_u32(record, options.record_bytes);
        put_u16(record + 4, KEY_BYTES);
        put_u16(record + 6, 0);
        put_u32(record + RECORD_HEADER_BYTES, batch->shard);
        producer_fill(batch, i, record + RECORD_HEADER_BYTES + KEY_BYTES);
    }
    struct batch_header header = {
        .payload_bytes = payload_bytes,
        .payload_crc = crc32c(0, head + BATCH_HEADER_BYTES, payload_bytes),
        .count = batch->count,
        .producer_id = put.shard,
        .producer_seq = (uint32_t)batch->first,
    };
    batch_header_encode(&header, head);
}

static void send_read(struct connection *c)
{
    Weir__Read read = WEIR__READ__INIT;
    read.shard = shard_key(c->shard);
    read.offset = next_offset[c->shard];
    read.max_bytes = READ_BYTES;
    read.wait_ms = READ_WAIT_MS;
    (void)add_call(c, RPC_READ, 0, &read.base, 0);
}

static void on_read_response(struct connection *c, struct bytes body, struct bytes batches)
{
    while (batches.size > 0) {
        struct batch_header header;
        struct record record;
        CHECK(batch_decode(batches, &header) == STATUS_OK);
        struct bytes payload = bytes_of(batches.data + BATCH_HEADER_BYTES, header.payload_bytes);
        while ((header.flags & BATCH_CONTROL) == 0 && payload.size > 0) {
            CHECK(record_next(&payload, &record) == STATUS_OK);
            consumer_on_record(c, record.data);
        }
        batches =
            bytes_of(batches.data + batch_bytes(&header), batches.size - batch_bytes(&header));
    }
    Weir__ReadReply *response = weir__read_reply__unpack(NULL, body.size, body.data);
    CHECK(response != NULL);
    bool is_done = options.rereaders > 0 && response->next_offset >= response->commit;
    next_offset[c->shard] = is_done ? 0 : response->next_offset;
    weir__read_reply__free_unpacked(response, NULL);
    send_read(c);
}

static size_t on_input(struct connection *c, struct bytes input)
{
    struct frame_header header;
    if (frame_parse(input, &header) != STATUS_OK || input.size < frame_bytes(&header)) {
        return 0;
    }
    struct bytes body = bytes_of(input.data + FRAME_HEADER_BYTES, header.body_bytes);
    if (c->state == READY && !c->is_consumer) {
        enum outcome failure = header.status == STATUS_NOT_LEADER ? NOT_LEADER : RETRY;
        producer_on_response(header.call - 1, header.status == STATUS_OK ? STORED : failure);
    } else if (header.status != STATUS_OK) {
        connection_close(c);
    } else if (c->state == READY) {
        on_read_response(c, body, bytes_of(body.data + body.size, header.attachment_bytes));
    } else {
        connection_ready(c);
    }
    return frame_bytes(&header);
}

const struct driver weir_driver = {
    .protocol = "weir",
    .on_connected = on_connected,
    .send_batch = send_batch,
    .subscribe = send_read,
    .on_input = on_input,
};
