/* What the files of this folder share, and parts do not see. */
#pragma once

#include "broker/kafka/part.h"
#include "proto/net/gate.h"
#include "proto/net/stream.h"
#include "proto/net/turned_away.h"

struct kafka_server {
    struct kafka public;
    struct kafka_handler handlers[KAFKA_APIS];
    struct entry {
        struct kafka_server *server;
        const struct kafka_listener *listener;
        struct stream_listener *sockets; /* NULL once it accepts no more */
    } entries[KAFKA_LISTENERS_MAX];
    uint32_t opened_parts;

    struct list connections; /* of struct client, until they are closed */
    struct list requests;    /* of struct exchange, until they are freed */
    struct list waiting;     /* those in kafka_wait() */
    size_t charged;          /* bytes, of all requests */

    struct turned_away turned_away;
    uint64_t log_period_ms; /* when the current period of logged reasons began */
    uint32_t log_lines;     /* in it */
    struct {
        uint64_t connections, accepted, turned_away, disconnected, received_bytes, sent_bytes;
        struct histogram durations[KAFKA_APIS];
    } stats;
};

struct client {
    struct kafka_connection public;
    struct kafka_server *server;
    struct stream *stream; /* NULL once it is closed */
    struct ticket ticket;
    struct door door; /* a copy: requests outlive the stream */
    struct list node;
    enum {
        CLIENT_READING,
        CLIENT_WAITING,  /* the next request, of kind `next`, may not begin yet */
        CLIENT_LEAVING,  /* reads nothing, and closes after its responses */
        CLIENT_FINISHED, /* sends nothing either */
    } phase;
    enum kafka_api next;
    bool is_bare;   /* from kafka_expect_bare_sasl() to kafka_admit() */
    uint32_t holds; /* one of the stream, and one of each request */

    struct exchange *arriving; /* its frame is incomplete */
    struct list order;         /* of struct exchange: handled, and their responses not sent */
    size_t charged;            /* bytes, of its requests */

    struct net_timer timer;
    uint64_t opened_ms, active_ms;
    uint64_t paused_until_ms, admitted_until_ms;
    uint64_t
        unready_ms; /* since when a request has waited for the broker's metadata; 0: none does */
};

struct exchange {
    struct kafka_request public;
    struct list node, turn; /* in the server's `requests`, and in the client's `order` */
    uint32_t holds;         /* with one until its response is sent or dropped */
    bool is_responded;
    struct kafka_frame response; /* while earlier ones are missing */
    uint64_t came_us;
    size_t charged;

    struct list waiting; /* these four are for kafka_wait() */
    struct net_timer wait_timer;
    uint64_t version;
    kafka_step *step;

    size_t size, arrived;
    uint8_t frame[];
};

static inline struct kafka_server *server_of(struct kafka *k)
{
    return CONTAINER_OF(k, struct kafka_server, public);
}

static inline struct client *client_of(struct kafka_connection *c)
{
    return CONTAINER_OF(c, struct client, public);
}

/* Calls a hook of each open part that has it. */
#define TELL_PARTS(server, hook, ...)                                            \
    for (uint32_t part_id = 0; part_id < (server)->opened_parts; part_id++) {    \
        const struct kafka_part *part = (server)->public.options.parts[part_id]; \
        if (part->hook != NULL) {                                                \
            part->hook(__VA_ARGS__);                                             \
        }                                                                        \
    }

/* ---- connection.c ---- */

extern const struct stream_handlers kafka_stream_handlers;

/* Something has changed, so it may read on, or close. Calls no part. */
void kafka_client_advance(struct client *c);
void kafka_client_leave(struct client *c);
/* Closes it without the responses that are due. Calls no part. */
void kafka_client_abort(struct client *c, const char *why);
/* Its stream has closed, or is given up. It may be freed. */
void kafka_client_end(struct client *c);
void kafka_client_release(struct client *c);

/* ---- request.c ---- */

/* With room for a frame. NULL when out of memory. */
struct exchange *kafka_exchange_new(struct client *c, size_t size);
/* Its frame is complete. It may be freed. */
void kafka_exchange_serve(struct exchange *x);
void kafka_exchange_free(struct exchange *x);
/* Continues the requests whose kafka_wait() is over. */
void kafka_end_waits(struct kafka_server *s);

/* ---- versions.c ---- */

void kafka_serve_api_versions(struct kafka_request *r);
/* Why there is no request with this key; NULL if the key is not known. */
const char *kafka_why_not_served(int16_t key);
