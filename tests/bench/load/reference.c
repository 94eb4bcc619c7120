/* The client of the reference log, and the shortest example of a driver. */
#include "tests/bench/load/reference.h"

#include "tests/bench/load/load.h"

static void send_batch(struct connection *c, const struct batch *batch)
{
    const struct message m = {.type = APPEND,
                              .shard = batch->shard,
                              .payload_bytes = batch->count * options.record_bytes,
                              .token = batch->token};
    uint8_t *payload = message_add(&c->out, m);
    for (uint32_t i = 0; i < batch->count; i++) {
        producer_fill(batch, i, payload + (size_t)i * options.record_bytes);
    }
}

static void subscribe(struct connection *c)
{
    (void)message_add(&c->out, (struct message){.type = SUBSCRIBE, .shard = c->shard});
}

static size_t on_input(struct connection *c, struct bytes input)
{
    struct message m;
    size_t size = message_parse(input, &m);
    if (size > 0 && m.type == APPENDED) {
        producer_on_response(m.token, STORED);
    }
    for (size_t at = sizeof(m); at < size; at += options.record_bytes) {
        consumer_on_record(c, bytes_of(input.data + at, options.record_bytes));
    }
    return size;
}

const struct driver reference_driver = {
    .protocol = "reference",
    .on_connected = connection_ready,
    .send_batch = send_batch,
    .subscribe = subscribe,
    .on_input = on_input,
};
