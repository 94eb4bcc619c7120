/* Two controllers and two brokers that answer as a test tells them to, on the loop of the client
 * under test. One stream, "orders", with one shard, led by broker-1 at first. */
#pragma once

/* clang-format off */
#include <stdint.h>
/* clang-format on */

#include <weir/weir.h>

#include "proto/net/net.h"
#include "proto/wire/batch.h"
#include "tests/support/test.h"
#include "tests/unit/proto/net/certs.h"

enum {
    FAKE_NODES = 2,
    FAKE_STREAM = 7,
    FAKE_LOG_BATCHES = 256,
    FAKE_EPOCH = 3,
    FAKE_UNANSWERED = 16
};

struct fake_node {
    struct fake *fake;
    uint32_t id;
    struct net_tls *tls;
    struct net_listener *listener;
    uint16_t port;
    struct session_call *watch;
    bool silent; /* a controller: connected, but it says nothing any more */
    bool stuck;  /* a controller: it knows of no stream, and never will */
    struct session_call *unanswered[FAKE_UNANSWERED];
    unsigned unanswered_count;
    unsigned calls[128]; /* by method */
    /* How a broker misbehaves next, so many times. */
    bool damages; /* what is read */
    unsigned drop_after_storing, swallow, refuse;
    enum status refuse_with;
};

struct fake {
    struct certs certs;
    struct net_loop *loop;
    struct net_tls *client_tls;
    struct fake_node controllers[FAKE_NODES], brokers[FAKE_NODES];
    uint32_t active; /* controller */
    uint64_t version;
    uint32_t leader, epoch;
    bool created, deleting, updating;
    bool has_expired;      /* the shard was closed and dropped, and has a child */
    bool is_end_unknown;   /* of that shard */
    bool stays;            /* what is begun is never done */
    bool drop_next_create; /* after it was done */
    uint8_t last_request[16];

    /* The shard, which both brokers see at once. */
    struct buf log[FAKE_LOG_BATCHES];
    struct batch_header header[FAKE_LOG_BATCHES];
    unsigned log_count;
    uint64_t end, log_start;
    struct session_call *waiting_read; /* a long poll */
    uint64_t waiting_offset;
    bool holds_tip; /* whoever asks for the newest record waits for fake_give_tip() */
    struct session_call *held;
    uint64_t held_tip;
    int last_position_type;
    uint64_t last_position_offset, last_position_ms;

    /* If set, it serves all calls to brokers. */
    void (*on_broker_call)(struct fake_node *node, struct session_call *call);

    struct weir_client *client;
};

void fake_start(struct fake *fake);
void fake_stop(struct fake *fake);

/* One more handle; loop NULL: on a thread of its own. */
struct weir_client *fake_open_client(const struct fake *fake, struct uv_loop_s *loop);

/* Another broker leads: the watchers are told. */
void fake_lead(struct fake *fake, uint32_t broker);
/* Tells the watchers of the present state, as a newer version. */
void fake_tell(struct fake *fake);
/* Ends every session with the broker. */
void fake_cut(struct fake_node *node);

/* fake_leases.c. False: it is another call. */
bool fake_take_lease_call(struct session_call *call);

/* Answers who asked for the newest record, as it was then. */
void fake_give_tip(struct fake *fake);

/* Runs the loop until *flag, or fails the test after 10 s. Time passes only in these two. */
void fake_until(struct fake *fake, const bool *flag);
void fake_run_ms(struct fake *fake, unsigned ms);
