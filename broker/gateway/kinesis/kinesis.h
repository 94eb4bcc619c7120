/* The Kinesis Data Streams interface of a broker: any broker answers any call.
 *
 *     door.c       from an HTTP request to a checked operation, in the order of AWS
 *     answer.c     what goes back
 *     stream.c     which stream, which shard is meant
 *     reach.c      calls to a shard's leader, here or at another broker, until it answers
 *     control.c    calls to the active controller, and waiting until the image has what they did
 *     the others   operations (the table in kinesis.c follows from lib/aws/api.def)
 *
 * Everything that a client sends is bounded by the HTTP front and by the request's arena; every
 * request is answered within REQUEST_MS, except subscriptions.
 *
 * One home thread, that of the loop. */
#pragma once

#include "broker/api/api.h"
#include "broker/gateway/services.h"
#include "broker/keys/iterator.h"
#include "lib/aws/sigv4.h"
#include "lib/http/http.h"
#include "proto/net/net.h"
#include "proto/route/route.h"
#include "proto/schema/data.pb-c.h"

struct kinesis_options {
    struct net_loop *loop;
    struct api *api; /* serves what this broker leads */
    const struct route *route;
    uint32_t broker;
    struct kept *kept; /* for batches that go to leaders which we follow; NULL: none are kept */
    /* An open session to that broker; NULL while there is none. */
    struct session *(*broker_session)(void *context, uint32_t broker);
    /* There are other brokers that the controllers suppose alive, and none of them is heard. */
    bool (*cut_off)(void *context);
    /* To the active controller, or to one that knows which it is. */
    struct session *(*controller_session)(void *context);
    uint64_t (*wall_ms)(void *context); /* the cluster's time, whatever this machine's clock says */
    struct verify_source signatures;    /* what they are checked with */
    struct services *services;          /* that share the port; NULL: there are none */
    /* Keys of iterators and lists; NULL while there are none. */
    const struct token_keys *(*token_keys)(void *context);
    struct rights *rights;         /* who may do what */
    const char *operation_limits;  /* as kinesis_limits_are_good() likes it */
    bool deduplicate;              /* know SDKs' retries of puts by their invocation id */
    uint32_t source_connections;   /* from one address; 0: no limit */
    uint32_t source_handshakes;    /* the same of new ones a second */
    const struct networks *relays; /* as struct stream_options has them */
    const struct doors *doors;
    void *context;
};

struct kinesis;

/* What may be in operation_limits: "aws", "off", or "OPERATION=RATE,…" for exceptions from "aws".
 * False: *error has the sentence. */
bool kinesis_limits_are_good(const char *text, struct error *error);

/* Everything in the options is borrowed. NULL when out of memory, or with limits that are not good.
 */
struct kinesis *kinesis_new(const struct kinesis_options *options);

/* As http_server_listen(): over TLS with a certificate of net_tls_open_public(), or in the clear
 * with NULL. */
NODISCARD enum status kinesis_listen(struct kinesis *kinesis, const char *host, uint16_t port,
                                     struct net_tls *tls, const struct door *door,
                                     struct error *error);

/* As http_server_each_door(). */
void kinesis_each_door(const struct kinesis *kinesis,
                       void (*visit)(const struct door *door, void *context), void *context);

/* The image has changed: whoever waited for it goes on. */
void kinesis_route_changed(struct kinesis *kinesis);

/* So have users or policies: subscriptions of whoever may not read any more end. */
void kinesis_rights_changed(struct kinesis *kinesis);

/* How many calls clients have made here lately, for all other brokers; and what one of those has
 * told (calls.h). */
size_t kinesis_tell_calls(struct kinesis *kinesis, Weir__CallCount ***out);
void kinesis_hear_calls(struct kinesis *kinesis, uint32_t broker, uint64_t boot,
                        Weir__CallCount *const *list, size_t count);

struct metrics;
void kinesis_metrics(struct kinesis *kinesis, struct metrics *m);

/* The broker is going to stop: clients are asked to come by another connection, and served on. */
void kinesis_warn(struct kinesis *kinesis);
/* Takes no more requests and answers those that are under way; subscriptions end as they do after
 * their five minutes. */
void kinesis_drain(struct kinesis *kinesis);
/* That is done: nothing is left to be sent to anybody. */
bool kinesis_is_drained(const struct kinesis *kinesis);
uint32_t kinesis_connections(const struct kinesis *kinesis);

/* Answers who waits and ends the connections. What still runs elsewhere ends with the loop's
 * sessions and the store. */
void kinesis_close(struct kinesis *kinesis);

/* After the loop's objects and the store are closed. NULL is fine. */
void kinesis_free(struct kinesis *kinesis);
