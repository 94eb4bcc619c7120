/* The Kinesis interface of a broker without sockets, keys or controllers: operations get their
 * input as JSON, and the test has the answer and the clock. Broker 1 of three leads the only shard
 * that there is, unless the test says something else of the metadata. */
#pragma once

#include "broker/gateway/kinesis/kinesis.h"
#include "lib/iam/rights/rights.h"
#include "tests/unit/broker/stream/shard/world.h"

enum { FRONT_HOUR_MS = 3600 * 1000 };

struct testbed {
    struct world world; /* wall_ms: the cluster's time */
    struct route *route;
    struct api *api;
    struct gateway *gateway;
    struct rights *rights;
    struct quotas *quotas; /* without teams at first */
    bool is_cbor;          /* the next requests and their responses are, instead of JSON */
    char *answer;          /* the last one's body */
    /* Of the stream "s", as testbed_shards() tells it. */
    uint32_t stream; /* its id: the world's shard's */
    Weir__StreamState state;
    uint32_t retention_hours;
    Weir__StreamAttributes *attributes; /* NULL: none */
    /* Bytes of the next requests' memory that are gone before they begin, of one piece of its
     * arena; there is no second one. 0: there is enough. */
    uint32_t spent;
    /* The controllers are asked whether there is something newer. NULL: none can be asked. */
    void (*refresh)(struct testbed *f);
    uint64_t newest;       /* version of the controllers' metadata; 0: ours */
    uint32_t parts;        /* of their answer, beside the last one */
    enum status elsewhere; /* what the other brokers answer */
    uint32_t events;       /* of a subscription, before its client goes */
    uint32_t step_ms;      /* by which the clock advances during a call; 0: by ever larger steps */
    uint64_t silence_ms;   /* the longest time without an event, of any subscription so far */
};

/* A row of the metadata. Hash keys are given by their highest byte. */
struct testbed_shard {
    uint8_t first, last;
    Weir__ShardPhase phase;
    uint64_t closed_ms;
    uint32_t parent_count, parents[2];
    uint32_t leader; /* 0: broker 1 */
};

void testbed_open(struct testbed *f);
void testbed_open_limited(struct testbed *f, struct api_limits limits);
void testbed_open_compressing(struct testbed *f);
void testbed_close(struct testbed *f);

/* The stream's shards are these from now on, numbered from 0. */
void testbed_shards(struct testbed *f, const struct testbed_shard *shards, uint32_t count);

/* Calls an operation and waits for the answer; a subscription's is that of all its events. Returns
 * HTTP's status. */
uint16_t testbed_call(struct testbed *f, const char *operation, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The first text of that name in the last answer, valid until the next call; "" when there is
 * none. */
const char *testbed_text(const struct testbed *f, const char *name);
/* How often a text is in the last answer. */
uint32_t testbed_count(const struct testbed *f, const char *text);
