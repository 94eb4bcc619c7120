/* The AWS gateway of a broker: one HTTP server, and one life of a request for every AWS service.
 *
 * The scope of a request's signature names its service. The gateway verifies the signature, waiting
 * for metadata or a new access key where that helps, and passes the request to the service
 * (service.h), which reads the body, asks for permission and responds (request.h). Requests for IAM,
 * STS and KMS are not verified here: they go whole to the active controller, which has the secrets.
 *
 * This header is for the process that owns the gateway. All functions belong to the loop's thread. */
#pragma once

#include "base/metrics.h"
#include "broker/gateway/compress.h"
#include "broker/gateway/keys/iterator.h"
#include "broker/gateway/verify.h"
#include "broker/stream/api/api.h"
#include "lib/iam/rights/rights.h"
#include "proto/net/net.h"
#include "proto/route/route.h"
#include "proto/schema/data.pb-c.h"

struct catalog;
struct front;
struct gate;
struct gateway;
struct gateway_service;
struct route_exit;

/* What the gateway and its services need of the broker. Every pointer is borrowed until
 * gateway_free(). */
struct gateway_options {
    /* By their line in lib/aws/services.def. NULL: not served. The first must be there: it gets the
     * requests that name no service of ours, or have no signature. */
    const struct gateway_service *services[SIGNING_SERVICES];
    bool neighbours; /* serve those with `is_neighbour`, too */

    struct net_loop *loop;
    /* The gateway of the broker's first loop, whose limits and client metrics this one shares. NULL:
     * this is it. Both must be closed before either is freed. */
    const struct gateway *first;
    uint32_t broker; /* our id */
    struct api *api; /* for the limits of shards and the history; it need not have shards */
    const struct route *route;
    struct rights *rights;
    struct catalog *catalog; /* the rows of queues */
    struct quotas *quotas;   /* of teams; may be NULL */
    struct front *front;     /* their data path */
    bool keeps_batches;      /* that go to leaders which we follow (payload_cache.h) */
    bool reads_own_replicas; /* where their leaders refer to them (kinesis/shard_read.h) */
    struct verify_source signatures;

    /* As struct router_options has it. */
    const struct route_exit *(*find_exit)(void *context, uint64_t shard, uint32_t broker);
    /* To the active controller, or to one that knows which it is; NULL while there is none. */
    struct session *(*controller_session)(void *context);
    /* There are other brokers that the controllers suppose alive, and none of them is heard. */
    bool (*cut_off)(void *context);
    /* Nothing has come from that other broker for about a second. */
    bool (*is_silent)(void *context, uint32_t broker);
    /* Keys of shard iterators and pagination tokens; NULL while there are none. */
    const struct token_keys *(*token_keys)(void *context);
    void *context;

    bool deduplicate; /* recognise SDKs' retries of puts by their invocation id */
    enum compress_scope compression;
    const char *operation_limits;  /* the configuration key limit-operations */
    const char *sqs_url_base;      /* the configuration key sqs-url-base */
    uint32_t client_metrics;       /* series of clients' metrics that are kept */
    uint32_t source_connections;   /* from one address; 0: no limit */
    uint32_t source_handshakes;    /* new connections per second from one address; 0: no limit */
    const struct networks *relays; /* as struct stream_options has them */
    const struct doors *doors;
};

/* Copies the options and opens the services. NO_MEMORY; INVALID if a service rejects a setting. */
NODISCARD enum status gateway_open(const struct gateway_options *options, struct gateway **out,
                                   struct error *error);

/* As http_server_listen(): over TLS with a certificate of net_tls_open_public(), or in plaintext
 * with NULL. */
NODISCARD enum status gateway_listen(struct gateway *gateway, const char *host, uint16_t port,
                                     struct net_tls *tls, const struct door *door,
                                     struct error *error);

/* As http_server_adopt(). */
void gateway_adopt(struct gateway *gateway, uint32_t listener, int fd);

/* The admission of its connections, which other public ports share. Borrowed until gateway_close(). */
struct gate *gateway_gate(const struct gateway *gateway);

/* ---- events ---- */

/* The metadata have changed: requests that waited for them continue. */
void gateway_on_route_changed(struct gateway *gateway);
/* Users or policies have changed: services end the streams of callers who lost their permission. */
void gateway_on_rights_changed(struct gateway *gateway);

/* Brokers exchange counts of recent calls with each ping, for rate limits that hold cluster-wide.
 * The list is valid until the next call. */
size_t gateway_call_counts(struct gateway *gateway, Weir__CallCount ***out);
void gateway_on_call_counts(struct gateway *gateway, uint32_t broker, uint64_t boot,
                            Weir__CallCount *const *list, size_t count);

/* ---- monitoring ---- */

void gateway_write_metrics(struct gateway *gateway, struct metrics *m);
/* Appends a service's own page of metrics. NOT_FOUND: none has this path. NO_MEMORY. */
NODISCARD enum status gateway_write_page(struct gateway *gateway, const char *path,
                                         struct buf *out);
/* As http_server_each_door(). */
void gateway_each_door(const struct gateway *gateway,
                       void (*visit)(const struct door *door, void *context), void *context);
uint32_t gateway_connections(const struct gateway *gateway);

/* ---- stopping, in this order ---- */

/* Asks clients to reconnect elsewhere, and keeps serving them. */
void gateway_warn(struct gateway *gateway);
/* Accepts no more requests, and completes those in flight. */
void gateway_drain(struct gateway *gateway);
/* Nothing is left to send. */
bool gateway_is_drained(const struct gateway *gateway);
/* Rejects the requests that wait, and closes the connections. Calls to other processes end when
 * the loop's sessions and the store close. */
void gateway_close(struct gateway *gateway);
/* After the loop's objects and the store are closed. NULL is fine. */
void gateway_free(struct gateway *gateway);
