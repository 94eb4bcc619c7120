/* NATS JetStream. Shard n is the stream and subject STREAM-n, and a record is a message. A batch is
 * several messages, of which the last asks for an acknowledgement. */
#include <inttypes.h>
#include <unistd.h>

#include "tests/bench/load/load.h"

enum { ACKNOWLEDGEMENTS = 1, DELIVERIES = 2, LINE_BYTES = 512, WORDS_MAX = 6 };

struct message {
    const char *subject, *reply; /* reply: NULL if there is none */
    struct bytes headers, payload;
};

static uint64_t delivered[SHARDS_MAX];
static unsigned subscriptions;

static void on_connected(struct connection *c)
{
    add_text(&c->out, "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\n");
    add_text(&c->out, "SUB ack.%u.* %d\r\nPING\r\n", c->id, ACKNOWLEDGEMENTS);
}

static void send_batch(struct connection *c, const struct batch *batch)
{
    for (uint32_t i = 0; i < batch->count; i++) {
        add_text(&c->out, "PUB %s-%u ", options.stream, batch->shard);
        if (i + 1 == batch->count) {
            add_text(&c->out, "ack.%u.%" PRIu64 " ", c->id, batch->token);
        }
        add_text(&c->out, "%u\r\n", options.record_bytes);
        producer_fill(batch, i, add_space(&c->out, options.record_bytes));
        add_text(&c->out, "\r\n");
    }
}

/* A push consumer in memory and without acknowledgements: the cheapest that NATS has. */
static void subscribe(struct connection *c)
{
    struct buf request = {0};
    subscriptions++;
    add_text(&request,
             "{\"stream_name\":\"%s-%u\",\"config\":{\"deliver_subject\":\"to.%d.%u\","
             "\"deliver_policy\":\"by_start_sequence\",\"opt_start_seq\":%" PRIu64 ","
             "\"ack_policy\":\"none\",\"flow_control\":true,\"idle_heartbeat\":5000000000,"
             "\"mem_storage\":true,\"num_replicas\":1}}",
             options.stream, c->shard, getpid(), subscriptions, delivered[c->shard] + 1);
    add_text(&c->out, "SUB to.%d.%u %d\r\n", getpid(), subscriptions, DELIVERIES);
    add_text(&c->out, "PUB $JS.API.CONSUMER.CREATE.%s-%u ack.%u.0 %zu\r\n%s\r\n", options.stream,
             c->shard, c->id, request.size, (const char *)request.data);
    buf_release(&request);
}

static void on_acknowledgement(struct connection *c, struct message m)
{
    bool is_ok =
        m.headers.size == 0 && memmem(m.payload.data, m.payload.size, "\"error\"", 7) == NULL;
    if (!c->is_consumer) {
        producer_on_response(strtoull(strrchr(m.subject, '.') + 1, NULL, 10),
                             is_ok ? STORED : RETRY);
    } else if (!is_ok) {
        connection_close(c);
    }
}

/* What is no record is flow control or a heartbeat. */
static void on_delivery(struct connection *c, struct message m)
{
    struct bytes stalled;
    if (m.payload.size > 0) {
        delivered[c->shard]++;
        consumer_on_record(c, m.payload);
    } else if (m.reply != NULL) {
        add_text(&c->out, "PUB %s 0\r\n\r\n", m.reply);
    } else if (take_between(&m.headers, "Nats-Consumer-Stalled: ", '\r', &stalled)) {
        add_text(&c->out, "PUB %.*s 0\r\n\r\n", (int)stalled.size, (const char *)stalled.data);
    }
}

/* The first line is: [H]MSG subject subscription [reply] [header bytes] bytes */
static size_t on_message(struct connection *c, struct bytes input, size_t line_bytes)
{
    char line[LINE_BYTES], *word[WORDS_MAX], *rest = NULL;
    size_t count = 0;
    CHECK(line_bytes < sizeof(line));
    memcpy(line, input.data, line_bytes);
    line[line_bytes] = '\0';
    for (char *next = strtok_r(line, " ", &rest); next != NULL && count < WORDS_MAX;
         next = strtok_r(NULL, " ", &rest)) {
        word[count++] = next;
    }
    CHECK(count >= 4);
    size_t bytes = strtoul(word[--count], NULL, 10);
    size_t header_bytes = line[0] == 'H' ? strtoul(word[--count], NULL, 10) : 0;
    if (input.size < line_bytes + bytes + 2) {
        return 0;
    }
    const struct message m = {
        .subject = word[1],
        .reply = count > 3 ? word[3] : NULL,
        .headers = bytes_of(input.data + line_bytes, header_bytes),
        .payload = bytes_of(input.data + line_bytes + header_bytes, bytes - header_bytes),
    };
    if (strtol(word[2], NULL, 10) == ACKNOWLEDGEMENTS) {
        on_acknowledgement(c, m);
    } else {
        on_delivery(c, m);
    }
    return line_bytes + bytes + 2;
}

static size_t on_input(struct connection *c, struct bytes input)
{
    const uint8_t *end = memchr(input.data, '\n', input.size);
    if (end == NULL) {
        return 0;
    }
    size_t line_bytes = (size_t)(end - input.data) + 1;
    struct bytes line = bytes_of(input.data, line_bytes);
    if (line.data[0] == 'M' || line.data[0] == 'H') {
        return on_message(c, input, line_bytes);
    }
    if (bytes_equal(line, bytes_of_string("PING\r\n"))) {
        add_text(&c->out, "PONG\r\n");
    } else if (bytes_equal(line, bytes_of_string("PONG\r\n"))) {
        connection_ready(c);
    }
    return line_bytes;
}

const struct driver nats_driver = {
    .protocol = "nats",
    .on_connected = on_connected,
    .send_batch = send_batch,
    .subscribe = subscribe,
    .on_input = on_input,
};
