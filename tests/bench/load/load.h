/* The load generator of tests/bench/run: one engine, and a small driver for each wire protocol, so
 * that all systems get the same load from clients of the same cost. One thread; it connects to
 * 127.0.0.1 only. Times are microseconds of clock_steady_us(). */
#pragma once

#include <openssl/ssl.h>
#include <stdlib.h>

#include "base/clock.h"
#include "tests/bench/load/encode.h"
#include "tests/bench/load/latency.h"

enum { DATA_BYTES_MIN = 64, DATA_BYTES_MAX = 1024 };
enum { NODES_MAX = 64, SHARDS_MAX = 16384, WINDOW_MAX = 65536 };

/* main.c explains each. */
struct options {
    char *protocol, *ports, *stream, *leaders;
    uint32_t shards, record_bytes, batch, window, connections, rate, limit, rereaders;
    uint64_t records, warm_up_ms, duration_ms, timeout_ms;
    bool produce, consume, tls, cbor, spread, json, lz4;
    char *cert, *key, *cluster, *access_key, *secret_key, *consumer_arn, *token;
    uint32_t stream_id;
};

enum connection_state { CLOSED, CONNECTING, HANDSHAKING, READY };

struct connection {
    enum connection_state state;
    uint32_t id, node;
    bool is_consumer;
    uint32_t shard;     /* of a consumer */
    uint32_t in_flight; /* a producer's batches without a response */
    struct buf out;     /* drivers append their requests */
    void *session;      /* the driver's; zeroed for each new socket */

    int fd;
    SSL *ssl;
    struct buf in;
    size_t out_sent;
    bool is_blocked; /* the socket takes no more */
    uint64_t reconnect_us;
};

struct batch {
    uint32_t shard, count;
    uint64_t first;      /* the number of its first record within the shard */
    uint64_t created_us; /* latency counts from here */
    uint64_t token;      /* names this attempt: the shard, then 32 more bits */
};

struct driver {
    const char *protocol;
    size_t session_bytes;
    bool one_request; /* at a time on a connection */
    /* Begins the protocol's handshake, which ends with connection_ready(). */
    void (*on_connected)(struct connection *c);
    void (*send_batch)(struct connection *c, const struct batch *batch);
    /* Reads c->shard from its start, or after a reconnect from where it was. */
    void (*subscribe)(struct connection *c);
    /* Handles the first message and returns its size; 0 if it is incomplete. */
    size_t (*on_input)(struct connection *c, struct bytes input);
};

/* What producers or consumers have seen. */
struct progress {
    uint64_t total;         /* records, each counted once */
    uint64_t repeated;      /* records that were sent or received again */
    struct latency latency; /* of records that arrived while measuring */
    uint64_t longest_gap_us;
    uint64_t last_us[SHARDS_MAX];
};

/* The head of each record. */
struct stamp {
    uint64_t shard, number, created_us;
};

extern const struct driver kafka_driver, kinesis_driver, nats_driver, rabbitmq_driver,
    reference_driver, weir_driver;

/* main.c */
extern struct options options;
extern const struct driver *driver;
extern struct progress acknowledged, received;
void progress_add(struct progress *progress, uint32_t shard, uint64_t created_us, uint32_t count);
uint32_t initial_leader(uint32_t shard);

/* connection.c */
extern uint32_t node_count, disk_gens[NODES_MAX];
void connections_init(void);
/* Lives until the program ends, and reconnects by itself: a consumer to the next node. */
struct connection *connection_new(uint32_t node);
void connection_ready(struct connection *c);
void connection_close(struct connection *c);
bool connections_are_ready(void);
/* Lets the consumers read, from now on. */
void connections_subscribe(void);
/* Sends what is queued, then waits for input and handles it. */
void connections_poll(uint64_t timeout_us);

/* producer.c */
enum outcome { STORED, RETRY, NOT_LEADER };
void producer_init(void);
void producer_start(void);
void producer_stop(void);
/* Queues what is due. Returns how long the caller may wait. */
uint64_t producer_step(void);
bool producer_is_drained(void);
/* Writes options.record_bytes bytes. */
void producer_fill(const struct batch *batch, uint32_t index, uint8_t *record);
void producer_on_response(uint64_t token, enum outcome outcome);
void producer_on_closed(const struct connection *c);

/* consumer.c */
void consumer_init(void);
void consumer_on_record(const struct connection *c, struct bytes record);
