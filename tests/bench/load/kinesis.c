/* The Kinesis API as JSON over HTTP/1.1, with signed requests. */
#include <inttypes.h>

#include "base/hash_key.h"
#include "base/sha256.h"
#include "base/text.h"
#include "lib/aws/sigv4_sign.h"
#include "tests/bench/load/load.h"

struct session {
    uint64_t token; /* of the request in flight */
};

static struct buf body; /* of the request that is being built */

static void send_request(struct connection *c, const char *target)
{
    const struct sigv4_sign_header headers[] = {
        {"content-type", "application/x-amz-json-1.1"},
        {"host", "127.0.0.1"},
        {"x-amz-target", target},
    };
    struct sigv4_signing signing = {.method = "POST",
                                    .path = "/",
                                    .query = "",
                                    .region = "us-east-1",
                                    .service = "kinesis",
                                    .access_key = options.access_key,
                                    .secret = options.secret_key,
                                    .now_ms = clock_unix_ms(),
                                    .headers = headers,
                                    .header_count = sizeof(headers) / sizeof(headers[0])};
    struct sigv4_signed signature;
    sha256_of(buf_bytes(&body), signing.body_hash);
    CHECK(sigv4_sign(&signing, &signature) == STATUS_OK);
    add_text(&c->out, "POST / HTTP/1.1\r\ncontent-length: %zu\r\n", body.size);
    for (size_t i = 0; i < signing.header_count; i++) {
        add_text(&c->out, "%s: %s\r\n", headers[i].name, headers[i].value);
    }
    add_text(&c->out, "x-amz-date: %s\r\nx-amz-content-sha256: %s\r\nauthorization: %s\r\n\r\n",
             signature.date, signature.body_hash, signature.authorization);
    add_bytes(&c->out, buf_bytes(&body));
    body.size = 0;
}

static void add_record_members(const struct batch *batch, uint32_t index, const char *hash_key)
{
    uint8_t record[DATA_BYTES_MAX];
    producer_fill(batch, index, record);
    add_text(&body, "\"PartitionKey\":\"k%" PRIu64 "\",\"ExplicitHashKey\":\"%s\",\"Data\":\"",
             batch->first + index, hash_key);
    base64_encode(bytes_of(record, options.record_bytes),
                  add_space(&body, base64_encoded_size(options.record_bytes)));
    add_text(&body, "\"");
}

static void send_batch(struct connection *c, const struct batch *batch)
{
    char hash_key[HASH_KEY_DECIMAL_BYTES];
    struct hash_range range = hash_range_of(batch->shard, options.shards);
    hash_key_to_decimal((struct hash_key){.high = range.first.high / 2 + range.last.high / 2},
                        hash_key);
    ((struct session *)c->session)->token = batch->token;
    add_text(&body, "{\"StreamName\":\"%s\",", options.stream);
    if (batch->count == 1) {
        add_record_members(batch, 0, hash_key);
        add_text(&body, "}");
        send_request(c, "Kinesis_20131202.PutRecord");
        return;
    }
    for (uint32_t i = 0; i < batch->count; i++) {
        add_text(&body, i == 0 ? "\"Records\":[{" : "},{");
        add_record_members(batch, i, hash_key);
    }
    add_text(&body, "}]}");
    send_request(c, "Kinesis_20131202.PutRecords");
}

static void subscribe(struct connection *c)
{
    add_text(&body, "{\"StreamName\":\"%s\",\"ShardId\":\"shardId-%012u\",", options.stream,
             c->shard);
    add_text(&body, "\"ShardIteratorType\":\"TRIM_HORIZON\"}");
    send_request(c, "Kinesis_20131202.GetShardIterator");
}

/* Of GetShardIterator or GetRecords. The first response without records ends the reading. */
static void on_read_response(struct connection *c, struct bytes response)
{
    struct bytes rest = response, value;
    bool has_more = take_between(&rest, "\"ShardIterator\":\"", '"', &value);
    while (take_between(&rest, "\"Data\":\"", '"', &value)) {
        uint8_t record[DATA_BYTES_MAX + 2];
        size_t size = 0;
        CHECK(base64_decoded_max(value.size) <= sizeof(record));
        CHECK(base64_decode(value, record, &size) == BASE64_OK);
        consumer_on_record(c, bytes_of(record, size));
        has_more = true;
    }
    if (has_more && take_between(&response, "ShardIterator\":\"", '"', &value)) {
        add_text(&body, "{\"Limit\":%u,\"ShardIterator\":\"%.*s\"}", options.limit, (int)value.size,
                 (const char *)value.data);
        send_request(c, "Kinesis_20131202.GetRecords");
    } else if (options.rereaders > 0) {
        subscribe(c);
    }
}

static size_t on_input(struct connection *c, struct bytes input)
{
    const uint8_t *blank = memmem(input.data, input.size, "\r\n\r\n", 4);
    if (blank == NULL) {
        return 0;
    }
    size_t head_bytes = (size_t)(blank - input.data) + 4;
    struct bytes head = bytes_of(input.data, head_bytes), value;
    CHECK(take_between(&head, "Content-Length:", '\r', &value) ||
          take_between(&head, "content-length:", '\r', &value));
    struct bytes response =
        bytes_of(input.data + head_bytes, strtoul((const char *)value.data, NULL, 10));
    size_t size = head_bytes + response.size;
    if (input.size < size) {
        return 0;
    }
    if (memcmp(input.data, "HTTP/1.1 200", 12) != 0) {
        fprintf(stderr, "%.*s\n", (int)response.size, (const char *)response.data);
        connection_close(c);
    } else if (c->is_consumer) {
        on_read_response(c, response);
    } else {
        bool has_failed = take_between(&response, "\"ErrorCode\":\"", '"', &value);
        producer_on_response(((struct session *)c->session)->token, has_failed ? RETRY : STORED);
    }
    return size;
}

const struct driver kinesis_driver = {
    .protocol = "kinesis",
    .session_bytes = sizeof(struct session),
    .one_request = true,
    .on_connected = connection_ready,
    .send_batch = send_batch,
    .subscribe = subscribe,
    .on_input = on_input,
};
