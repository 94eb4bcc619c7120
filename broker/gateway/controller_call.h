/* Calls from the gateway to the active controller. The loop's thread only.
 *
 * A call is repeated while no controller is active or its outcome is uncertain, until its deadline.
 * So a message that changes something must carry an id by which the controllers know a retry. */
#pragma once

#include "broker/gateway/request.h"

enum {
    CONTROLLER_RETRY_MS = 50, /* between two attempts */
    METADATA_WAIT_MS = 2000,  /* for our metadata to show what a controller has done */
};

/* The caller owns it. It and its message must live until `done`. */
struct controller_call {
    enum rpc_method method;
    const ProtobufCMessage *message; /* its field `by`, if it has one, is set to the caller */
    /* Comes exactly once, perhaps before the call's start returns. `text` and `body` live until it
     * returns. UNAVAILABLE: the deadline has passed, or the gateway is closing. */
    void (*done)(struct controller_call *call, enum status status, const char *text,
                 struct bytes body);

    /* Set when it starts. */
    struct gateway *gateway;
    struct gateway_request *r; /* NULL: it is for several requests */
    uint64_t deadline_ms;

    /* Private. */
    struct session_request attempt;
    struct net_timer timer;
    struct list node;
};

/* Starts a call for one request, with its deadline. */
void gateway_call_controller(struct gateway_request *r, struct controller_call *call);
/* Starts a call for several requests, which the caller holds. `deadline_ms`: as a request's. */
void gateway_call_controller_until(struct gateway *gateway, struct controller_call *call,
                                   uint64_t deadline_ms);

/* gateway_call_controller() with a call in the request's arena. */
void gateway_ask_controller(struct gateway_request *r, enum rpc_method method,
                            const ProtobufCMessage *message,
                            void (*done)(struct gateway_request *r, enum status status,
                                         const char *text, struct bytes body));

/* 16 random bytes in the request's arena, by which controllers know a retry; empty on failure. */
ProtobufCBinaryData gateway_retry_id(struct gateway_request *r);

/* For a request that misses something in our metadata: asks the controllers whether theirs are newer
 * (by the name of a stream), waits for those, and continues with `step`. A failure rejects the
 * request. Once for each request: the second time it does nothing, and returns false. */
bool gateway_refresh_metadata(struct gateway_request *r, struct bytes stream, gateway_step *step);
