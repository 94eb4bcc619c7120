/* RabbitMQ's stream protocol, version 1. Shard n is the stream STREAM-n. */
#include "tests/bench/load/load.h"

enum {
    DECLARE_PUBLISHER = 1,
    PUBLISH = 2,
    PUBLISH_CONFIRM = 3,
    PUBLISH_ERROR = 4,
    SUBSCRIBE = 7,
    DELIVER = 8,
    CREDIT = 9,
    METADATA_UPDATE = 16,
    PEER_PROPERTIES = 17,
    SASL_HANDSHAKE = 18,
    SASL_AUTHENTICATE = 19,
    TUNE = 20,
    OPEN = 21,
    CLOSE = 22,
    RESPONSE = 0x8000,
};
enum { CODE_OK = 1, FROM_OFFSET = 4, INITIAL_CREDIT = 10 };

struct session {
    uint8_t publisher[SHARDS_MAX]; /* 0: not declared */
    uint8_t publisher_count;
};

static uint64_t next_offset[SHARDS_MAX];

static size_t begin_command(struct buf *out, uint16_t command)
{
    size_t frame = begin_sized(out);
    add_be(out, 2, command);
    add_be(out, 2, 1);
    return frame;
}

static size_t begin_request(struct buf *out, uint16_t command)
{
    size_t frame = begin_command(out, command);
    add_be(out, 4, 0); /* correlation id */
    return frame;
}

static void send_request(struct connection *c, uint16_t command, struct bytes body)
{
    size_t frame = begin_request(&c->out, command);
    add_bytes(&c->out, body);
    end_sized(&c->out, frame);
}

static void add_stream(struct buf *out, uint32_t shard)
{
    char name[256];
    snprintf(name, sizeof(name), "%s-%u", options.stream, shard);
    add_string(out, name);
}

static void on_connected(struct connection *c)
{
    send_request(c, PEER_PROPERTIES, bytes_of("\0\0\0\0", 4));
}

static uint8_t publisher_of(struct connection *c, uint32_t shard)
{
    struct session *session = c->session;
    if (session->publisher[shard] == 0) {
        CHECK(session->publisher_count < UINT8_MAX);
        session->publisher[shard] = ++session->publisher_count;
        size_t frame = begin_request(&c->out, DECLARE_PUBLISHER);
        add_be(&c->out, 1, session->publisher[shard]);
        add_string(&c->out, ""); /* no deduplication */
        add_stream(&c->out, shard);
        end_sized(&c->out, frame);
    }
    return session->publisher[shard];
}

/* Only the last record of a batch has a publishing id other than 0. */
static void send_batch(struct connection *c, const struct batch *batch)
{
    uint8_t publisher = publisher_of(c, batch->shard);
    size_t frame = begin_command(&c->out, PUBLISH);
    add_be(&c->out, 1, publisher);
    add_be(&c->out, 4, batch->count);
    for (uint32_t i = 0; i < batch->count; i++) {
        add_be(&c->out, 8, i + 1 == batch->count ? batch->token + 1 : 0);
        add_be(&c->out, 4, options.record_bytes);
        producer_fill(batch, i, add_space(&c->out, options.record_bytes));
    }
    end_sized(&c->out, frame);
}

static void subscribe(struct connection *c)
{
    size_t frame = begin_request(&c->out, SUBSCRIBE);
    add_be(&c->out, 1, 0); /* subscription id */
    add_stream(&c->out, c->shard);
    add_be(&c->out, 2, FROM_OFFSET);
    add_be(&c->out, 8, next_offset[c->shard]);
    add_be(&c->out, 2, INITIAL_CREDIT);
    add_be(&c->out, 4, 0); /* properties */
    end_sized(&c->out, frame);
}

static void on_confirm(struct reader *in)
{
    skip_bytes(in, 1); /* publisher id */
    for (uint64_t count = read_be(in, 4); count > 0; count--) {
        uint64_t id = read_be(in, 8);
        if (id > 0) {
            producer_on_response(id - 1, STORED);
        }
    }
}

static void on_deliver(struct connection *c, struct reader *in)
{
    skip_bytes(in, 3); /* subscription id, version, chunk type */
    uint64_t count = read_be(in, 2);
    skip_bytes(in, 20); /* records, timestamp, epoch */
    next_offset[c->shard] = read_be(in, 8) + count;
    skip_bytes(in, 16); /* checksum and lengths */
    for (uint64_t i = 0; i < count; i++) {
        consumer_on_record(c, read_sized(in));
    }
    size_t frame = begin_command(&c->out, CREDIT);
    add_be(&c->out, 1, 0);
    add_be(&c->out, 2, 1);
    end_sized(&c->out, frame);
}

static void on_tune(struct connection *c, struct reader *in)
{
    size_t frame = begin_command(&c->out, TUNE);
    add_be(&c->out, 4, read_be(in, 4)); /* the largest frame */
    add_be(&c->out, 4, 0);              /* no heartbeats */
    end_sized(&c->out, frame);
    send_request(c, OPEN, bytes_of("\0\1/", 3));
}

static void on_response(struct connection *c, uint64_t request, struct reader *in)
{
    static const char login[] = "\0\5PLAIN\0\0\0\14\0guest\0guest";
    skip_bytes(in, 4); /* correlation id */
    if (read_be(in, 2) != CODE_OK) {
        connection_close(c);
    } else if (request == PEER_PROPERTIES) {
        send_request(c, SASL_HANDSHAKE, bytes_of_string(""));
    } else if (request == SASL_HANDSHAKE) {
        send_request(c, SASL_AUTHENTICATE, bytes_of(login, sizeof(login) - 1));
    } else if (request == OPEN) {
        connection_ready(c);
    }
}

static size_t on_input(struct connection *c, struct bytes input)
{
    struct reader in = reader_of(input);
    struct bytes frame = read_sized(&in);
    if (in.failed) {
        return 0;
    }
    in = reader_of(frame);
    uint64_t command = read_be(&in, 2);
    skip_bytes(&in, 2); /* version */
    if (command >= RESPONSE) {
        on_response(c, command - RESPONSE, &in);
    } else if (command == PUBLISH_CONFIRM) {
        on_confirm(&in);
    } else if (command == DELIVER) {
        on_deliver(c, &in);
    } else if (command == TUNE) {
        on_tune(c, &in);
    } else if (command == PUBLISH_ERROR || command == METADATA_UPDATE || command == CLOSE) {
        connection_close(c);
    }
    return 4 + frame.size;
}

const struct driver rabbitmq_driver = {
    .protocol = "rabbitmq",
    .session_bytes = sizeof(struct session),
    .on_connected = on_connected,
    .send_batch = send_batch,
    .subscribe = subscribe,
    .on_input = on_input,
};
