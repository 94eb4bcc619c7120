/* Kafka's Produce v3 with acks=all, and Fetch v4. A shard is a partition. Like Kafka's own consumer
 * and the driver for Weir, it verifies the checksum of each batch. With a token it logs in first. */
#include <lz4frame.h>

#include "base/crc32c.h"
#include "tests/bench/load/load.h"

enum { PRODUCE = 0, FETCH = 1, SASL_HANDSHAKE = 17, SASL_AUTHENTICATE = 36 };
enum { FETCH_BYTES = 4 * 1024 * 1024, FETCH_WAIT_MS = 500 };
enum { CODEC_MASK = 7, CODEC_LZ4 = 3, PLAIN_BYTES_MAX = 16 * 1024 * 1024 };
#define NONE UINT64_MAX /* -1 of any width */

static uint64_t next_offset[SHARDS_MAX];

/* Zigzag varints that are not negative. */
static void add_varint(struct buf *out, uint64_t value)
{
    for (value *= 2; value > 127; value >>= 7) {
        add_be(out, 1, value | 128);
    }
    add_be(out, 1, value);
}

static uint64_t read_varint(struct reader *in)
{
    uint64_t value = 0, byte = 128;
    for (unsigned shift = 0; byte > 127 && shift < 64; shift += 7) {
        byte = reader_u8(in);
        value |= (byte & 127) << shift;
    }
    return value / 2;
}

static size_t begin_request(struct buf *out, uint16_t api, uint16_t version, uint32_t correlation)
{
    size_t request = begin_sized(out);
    add_be(out, 2, api);
    add_be(out, 2, version);
    add_be(out, 4, correlation);
    add_string(out, "bench");
    return request;
}

/* A list of one topic with one partition. */
static void add_partition(struct buf *out, uint32_t shard)
{
    add_be(out, 4, 1);
    add_string(out, options.stream);
    add_be(out, 4, 1);
    add_be(out, 4, shard);
}

static uint64_t read_partition(struct reader *in)
{
    skip_bytes(in, 4 + 2 + strlen(options.stream) + 4);
    return read_be(in, 4);
}

static void add_record(struct buf *out, const struct batch *batch, uint32_t index)
{
    CHECK(index < 8192); /* its varint has one or two bytes, that of the size two */
    add_varint(out, options.record_bytes + (index < 64 ? 7 : 8));
    add_be(out, 2, 0); /* attributes, timestamp delta */
    add_varint(out, index);
    add_varint(out, 0); /* length of the key */
    add_varint(out, options.record_bytes);
    producer_fill(batch, index, add_space(out, options.record_bytes));
    add_varint(out, 0); /* headers */
}

/* Replaces the bytes from `from` on by a frame, with the blocks of Kafka's own producer. */
static void compress(struct buf *out, size_t from)
{
    static struct buf frame;
    const LZ4F_preferences_t preferences = {
        .frameInfo = {.blockSizeID = LZ4F_max64KB, .blockMode = LZ4F_blockIndependent}};
    size_t size = out->size - from, room = LZ4F_compressFrameBound(size, &preferences);
    frame.size = 0;
    size = LZ4F_compressFrame(add_space(&frame, room), room, out->data + from, size, &preferences);
    CHECK(!LZ4F_isError(size));
    out->size = from;
    add_bytes(out, bytes_of(frame.data, size));
}

/* Valid until the next call. */
static struct bytes decompress(struct bytes frame)
{
    static uint8_t plain[PLAIN_BYTES_MAX];
    static LZ4F_dctx *context;
    size_t size = sizeof(plain);
    CHECK(context || !LZ4F_isError(LZ4F_createDecompressionContext(&context, LZ4F_VERSION)));
    CHECK(LZ4F_decompress(context, plain, &size, frame.data, &frame.size, NULL) == 0);
    return bytes_of(plain, size);
}

static void add_batch(struct buf *out, const struct batch *batch)
{
    uint64_t now_ms = clock_unix_ms();
    add_be(out, 8, 0); /* base offset */
    size_t body = begin_sized(out);
    add_be(out, 4, NONE); /* leader epoch */
    add_be(out, 1, 2);    /* magic */
    add_be(out, 4, 0);    /* checksum, see below */
    size_t checked = out->size;
    add_be(out, 2, options.lz4 ? CODEC_LZ4 : 0); /* attributes */
    add_be(out, 4, batch->count - 1);
    add_be(out, 8, now_ms);
    add_be(out, 8, now_ms);
    add_be(out, 8, NONE); /* producer id */
    add_be(out, 6, NONE); /* its epoch and sequence */
    add_be(out, 4, batch->count);
    size_t records = out->size;
    for (uint32_t i = 0; i < batch->count; i++) {
        add_record(out, batch, i);
    }
    if (options.lz4) {
        compress(out, records);
    }
    put_be(out->data + checked - 4, 4, crc32c(0, out->data + checked, out->size - checked));
    end_sized(out, body);
}

static void send_batch(struct connection *c, const struct batch *batch)
{
    size_t request = begin_request(&c->out, PRODUCE, 3, (uint32_t)batch->token);
    add_be(&c->out, 2, NONE); /* transactional id */
    add_be(&c->out, 2, NONE); /* acks=all */
    add_be(&c->out, 4, options.timeout_ms);
    add_partition(&c->out, batch->shard);
    size_t records = begin_sized(&c->out);
    add_batch(&c->out, batch);
    end_sized(&c->out, records);
    end_sized(&c->out, request);
}

static void send_fetch(struct connection *c)
{
    size_t request = begin_request(&c->out, FETCH, 4, 0);
    add_be(&c->out, 4, NONE); /* replica id */
    add_be(&c->out, 4, FETCH_WAIT_MS);
    add_be(&c->out, 4, 1); /* minimum bytes */
    add_be(&c->out, 4, FETCH_BYTES);
    add_be(&c->out, 1, 0); /* isolation level */
    add_partition(&c->out, c->shard);
    add_be(&c->out, 8, next_offset[c->shard]);
    add_be(&c->out, 4, FETCH_BYTES);
    end_sized(&c->out, request);
}

/* False: there is none, or it is cut off. */
static bool read_batch(const struct connection *c, struct reader *batches)
{
    enum { BEFORE_CHECKSUM = 5, BEFORE_CHECKED = 9, BEFORE_COUNT = 45 };
    uint64_t base = read_be(batches, 8);
    struct bytes body = read_sized(batches);
    if (batches->failed) {
        return false;
    }
    struct reader in = reader_of(body);
    skip_bytes(&in, BEFORE_CHECKSUM);
    CHECK(read_be(&in, 4) == crc32c(0, body.data + BEFORE_CHECKED, body.size - BEFORE_CHECKED));
    bool is_compressed = (read_be(&in, 2) & CODEC_MASK) == CODEC_LZ4;
    skip_bytes(&in, BEFORE_COUNT - BEFORE_CHECKED - 2);
    uint64_t count = read_be(&in, 4);
    if (is_compressed) {
        in = reader_of(decompress(reader_take(&in, body.size - BEFORE_COUNT - 4)));
    }
    for (uint64_t i = 0; i < count; i++) {
        struct bytes record = reader_take(&in, read_varint(&in));
        CHECK(record.size > options.record_bytes);
        consumer_on_record(c, bytes_of(record.data + record.size - 1 - options.record_bytes,
                                       options.record_bytes));
    }
    next_offset[c->shard] = base + count;
    return true;
}

static void on_fetch_response(struct connection *c, struct reader *in)
{
    skip_bytes(in, 4); /* throttle time */
    (void)read_partition(in);
    if (read_be(in, 2) != 0) {
        connection_close(c);
        return;
    }
    skip_bytes(in, 8 + 8 + 4); /* high watermark, last stable offset, no aborted transactions */
    struct reader batches = reader_of(read_sized(in));
    while (read_batch(c, &batches)) {
    }
    send_fetch(c);
}

/* The correlation ID of these two requests is their key. */
static void on_connected(struct connection *c)
{
    if (options.token[0] == '\0') {
        connection_ready(c);
        return;
    }
    size_t request = begin_request(&c->out, SASL_HANDSHAKE, 1, SASL_HANDSHAKE);
    add_string(&c->out, "OAUTHBEARER");
    end_sized(&c->out, request);
    request = begin_request(&c->out, SASL_AUTHENTICATE, 0, SASL_AUTHENTICATE);
    size_t message = begin_sized(&c->out);
    add_text(&c->out, "n,,\001auth=Bearer %s\001\001", options.token);
    end_sized(&c->out, message);
    end_sized(&c->out, request);
}

static void on_login_response(struct connection *c, uint64_t api, struct reader *in)
{
    uint64_t error = read_be(in, 2);
    if (error != 0) {
        fprintf(stderr, "the login is refused with Kafka's error %u\n", (unsigned)error);
        connection_close(c);
    } else if (api == SASL_AUTHENTICATE) {
        connection_ready(c);
    }
}

static size_t on_input(struct connection *c, struct bytes input)
{
    struct reader in = reader_of(input);
    struct bytes response = read_sized(&in);
    if (in.failed) {
        return 0;
    }
    in = reader_of(response);
    uint64_t correlation = read_be(&in, 4);
    if (c->state == HANDSHAKING) {
        on_login_response(c, correlation, &in);
    } else if (c->is_consumer) {
        on_fetch_response(c, &in);
    } else {
        uint64_t token = read_partition(&in) << 32 | correlation;
        producer_on_response(token, read_be(&in, 2) == 0 ? STORED : NOT_LEADER);
    }
    return 4 + response.size;
}

const struct driver kafka_driver = {
    .protocol = "kafka",
    .on_connected = on_connected,
    .send_batch = send_batch,
    .subscribe = send_fetch,
    .on_input = on_input,
};
