/* Fetches what signatures and logins are checked with from the active controller, when it is due.
 *
 * One home thread, that of the loop. */
#pragma once

#include "broker/cluster/controllers/view.h"
#include "broker/cluster/health/clock.h"
#include "proto/net/net.h"
#include "proto/route/route.h"

enum {
    SIGNING_AGAIN_MS = 250,    /* after an answer: the image may be behind it */
    SIGNING_RETRY_MS = 1000,   /* after a failure */
    SIGNING_WITHOUT_MS = 5000, /* the controllers have no cluster key */
    SIGNING_DERIVING_MS = 50,  /* between two questions for verifiers that are being derived */
    SIGNING_TIMEOUT_MS = 3000,
    SIGNING_SERVICES_MS = 5000, /* the controllers may be upgraded, and give more, by then */
    SIGNING_STRANGER_MS = 1000, /* between two questions because of unknown keys */
};

/* Embedded in who watches the controllers; zeroed but for the first seven. */
struct signing {
    struct net_loop *loop;
    struct keys *keys; /* NULL: nobody needs them */
    const struct route *route;
    const struct cluster_clock *clock;
    struct view_writer writer;
    void (*taken)(struct signing *signing); /* what the controllers wait for is there */
    bool needs_verifiers;                   /* of SCRAM */
    struct session_request request, verifiers_request;
    bool asking, told, asks_verifiers;
    uint64_t not_before_ms; /* on net_now_ms() */
    uint64_t retry_ms;      /* ditto, when the image says that there are newer keys */
    uint64_t stranger_ms;   /* ditto, for signing_ask() */
    uint64_t services_ms;   /* ditto, when some services lack their keys */
    uint64_t verifiers_ms;  /* ditto, when some keys lack their verifiers */
};

/* Asks at `session`, the active controller's, when it is due; cheap to call again and again. */
void signing_look(struct signing *signing, struct session *session);

/* Somebody came with a key that is not known: it may be newer than the image. Asks, but not too
 * often; true while an answer is on its way. */
bool signing_ask(struct signing *signing, struct session *session);
