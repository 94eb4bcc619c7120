/* What a part (parts.def) needs to serve Kafka's requests. The loop's thread only.
 *
 * As in Kafka, a connection's requests are handled one at a time: the next handler is called when
 * the last request has been responded to. Only a run of requests of one pipelined kind is handled
 * at once. Responses always leave in the order of the requests.
 *
 * A request is freed when it has been responded to and nothing holds it, so a handler must not
 * touch it after responding, unless it holds it. A connection outlives its requests. */
#pragma once

#include "broker/kafka/kafka.h"
#include "broker/kafka/wire/wire.h"
#include "broker/stream/route/route.h"

struct kafka_connection;
struct kafka_request;

typedef void kafka_step(struct kafka_request *r);

struct kafka_handler {
    kafka_step *handle; /* it responds exactly once, now or later */
    bool is_pipelined;
};

/* Any member may be NULL. */
struct kafka_part {
    struct kafka_handler handlers[KAFKA_APIS]; /* ApiVersions lists those that some part has */

    /* On each loop. It may set its k->state[]. `free` follows even if it fails. */
    enum status (*open)(struct kafka *k, struct error *error);
    void (*on_route_changed)(struct kafka *k); /* the metadata, with streams' policies */
    void (*on_rights_changed)(struct kafka *k);
    void (*write_metrics)(struct kafka *k, struct metrics *m);
    /* The broker is stopping: requests that wait for records or members should be responded to. */
    void (*on_drain)(struct kafka *k);
    /* Every request has had its `on_gone`. The part's own timers must stop. */
    void (*on_close)(struct kafka *k);
    void (*free)(struct kafka *k);

    /* Before the connection's first request. It may set its c->state[]. */
    void (*on_connected)(struct kafka_connection *c);
    /* Before each handler of any part. False: it has called kafka_disconnect(), and the request is
     * dropped. */
    bool (*may_serve)(struct kafka_request *r);
    /* Before a request calls the controllers, and before its response. False: its handler is at
     * fault, so the call fails, or the connection is closed. Only the part ACCESS has these. */
    bool (*may_call)(const struct kafka_request *r);
    bool (*may_respond)(const struct kafka_request *r);
    /* The connection is closed, and its last request has been freed. */
    void (*free_connection)(struct kafka_connection *c);
};

/* One for each loop. Read only, except for a part's own state and the router. */
struct kafka {
    struct kafka_options options;
    /* The loop, our ID, route, rights, quotas, api, signatures and controller_session. */
    const struct gateway_options *broker;
    struct router router; /* for struct routed_call */
    void *state[KAFKA_PARTS];
    enum { KAFKA_SERVING, KAFKA_DRAINING, KAFKA_CLOSED } phase;
};

/* Read only, except for a part's own state. */
struct kafka_connection {
    struct kafka *kafka;
    const struct kafka_listener *listener; /* its `tls` is NULL in plaintext */
    char source[NET_SOURCE_BYTES];         /* the client's address, without its port */
    const struct door *door;               /* by which it came in; may be NULL */
    void *state[KAFKA_PARTS];
    uint64_t login_version; /* of the metadata, at the first kafka_admit() */
    bool is_admitted;       /* by kafka_admit() */
    bool is_closed;         /* no further request comes, and responses go nowhere */
};

struct kafka_request {
    struct kafka *kafka;
    struct kafka_connection *connection;
    struct kafka_header header;
    union kafka_in in;   /* its record sets are in the request's own, writable copy of the frame */
    union kafka_out out; /* with its defaults; the handler fills it in */
    struct arena arena;  /* freed with the request; limited to ARENA_REQUEST_LIMIT */
    uint64_t came_ms;    /* on kafka_now_ms() */
    struct {             /* of access/authorize.h */
        bool is_decided, is_allowed; /* anything of it */
        uint32_t refusals;
        const char *refusal;
    } access;

    /* The handler's; all zero at first. */
    void *state;
    kafka_step *on_gone;    /* the connection has closed before the response, which is still due */
    kafka_step *on_free;    /* releases what `state` has outside the arena */
    struct net_timer timer; /* stopped when the request is freed */
};

static inline uint64_t kafka_now_ms(const struct kafka *k)
{
    return net_now_ms(k->broker->loop);
}

/* ---- responses: exactly one of these for each request ---- */

/* Sends r->out. What that points to must live only until this returns: record sets are encrypted
 * from where they are. If the arena has failed, the connection is closed instead. It calls no
 * handler and no `on_gone` before it returns. */
void kafka_respond(struct kafka_request *r);
/* For Produce with acks=0. */
void kafka_respond_nothing(struct kafka_request *r);

/* Keep the request's memory while something needs it, responded to or not. They nest. */
void kafka_hold(struct kafka_request *r);
void kafka_release(struct kafka_request *r);

/* ---- waiting; both hold the request until they have called back ---- */

#define KAFKA_NO_VERSION UINT64_MAX

/* Continues with `step` when route_version() reaches `version`, after `most_ms`, or when the broker
 * stops, whichever is first. That may be before this returns. One wait at a time. */
void kafka_wait(struct kafka_request *r, uint64_t version, uint64_t most_ms, kafka_step *step);

/* `reply` is in the request's arena. It is NULL unless the status is OK and a type was given.
 * `text` lives until this returns. */
typedef void kafka_result(struct kafka_request *r, void *context, enum status status,
                          const char *text, const void *reply);

/* Calls the active controller as broker/gateway/controller_call.h does: repeatedly, until
 * `deadline_ms` on kafka_now_ms(), and then UNAVAILABLE. The message must live until `done`, which
 * comes exactly once, perhaps before this returns. Several calls may run at once. */
void kafka_ask_controller(struct kafka_request *r, enum rpc_method method,
                          const ProtobufCMessage *message,
                          const ProtobufCMessageDescriptor *reply_type, uint64_t deadline_ms,
                          kafka_result *done, void *context);

/* ---- connections ---- */

/* The caller is known, and the connection counts as theirs. Until then only ApiVersions and SASL are
 * served, in small frames. Any other request also closes the connection from `until_ms` on, which is
 * on kafka_now_ms() or UINT64_MAX. Call it again after a reauthentication.
 * BUSY: the principal has too many connections. NO_MEMORY. */
NODISCARD enum status kafka_admit(struct kafka_connection *c, const char *principal,
                                  uint64_t until_ms);
/* Until kafka_admit(), each frame is a message of SASL without a header, as after SaslHandshake 0.
 * It is served as a SaslAuthenticate with `is_bare`. */
void kafka_expect_bare_sasl(struct kafka_connection *c);
/* No further request is read for so long, as after a response with throttle_time_ms. */
void kafka_pause(struct kafka_connection *c, uint64_t ms);
/* Reads no further request, and closes the connection after the responses that are due. The reason
 * is logged, at a limited rate. Harmless again. */
void kafka_disconnect(struct kafka_connection *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Logs a reason that clients do not show their users, at the same limited rate. */
void kafka_log_refusal(struct kafka_connection *c, const char *why);

/* Where clients of this connection's listener reach a broker, whose node ID is its `id`.
 * False: it is not alive, or has no such listener. */
bool kafka_broker_address(const struct kafka_connection *c, const struct route_broker *broker,
                          struct address *out);
