/* The services beside Kinesis that are answered on the same port.
 *
 * The scope of a request's signature names the service. Who serves one registers by that name and
 * gets whole requests whose signature holds and whose sender may call the service at all; what a
 * body means is the service's own business:
 *
 *     requested   reads r->http, asks service_allows() with its action and resource, and answers:
 *                 service_answer() or service_refuse(), now or later
 *
 * Requests to "iam", "sts" and "kms" are not checked here: they travel whole to the active
 * controller, which has the secrets (forward.c).
 *
 * Kinesis's own door checks signatures by verify.h, too.
 *
 * One home thread, that of the loop. */
#pragma once

#include "base/list.h"
#include "broker/gateway/invocation.h"
#include "broker/gateway/verify.h"
#include "lib/aws/protocol.h"
#include "lib/aws/sigv4.h"
#include "lib/http/http.h"
#include "lib/iam/rights/rights.h"
#include "proto/net/net.h"
#include "proto/route/route.h"

struct services;

enum {
    SERVICE_REQUEST_MS = 8000, /* all of a request; the most impatient SDK waits 10 s */
    REQUEST_ID_BYTES = 37,
};

/* ---- requests ---- */

/* The service's from `requested` until its answer; then it is gone, unless it is held. */
struct service_request {
    struct http_request *http;  /* method, path, headers, body; NULL: answered */
    enum aws_protocol protocol; /* how it is dressed, and is answered */
    uint8_t body_hash[32];      /* SHA-256 */
    struct sigv4_result caller; /* verified */
    struct rights_caller who;   /* the same, for rights */
    struct arena arena;         /* goes with the request */
    uint64_t deadline_ms;       /* on net_now_ms(): to be answered by then */
    uint64_t came_us;           /* on net_clock_us() */
    char id[REQUEST_ID_BYTES];  /* x-amzn-RequestId */
    void *state;                /* the service's, in the arena */

    /* Private. */
    const struct service *service;
    struct services *services;
    struct list node;
    struct net_timer timer;
    void (*step)(struct service_request *r); /* when `timer` fires; NULL: it does not wait */
    struct verify_patience patience;
    struct service_call *call;
    uint32_t holds;
};

/* Its name must be in the list of signing_services, and static. */
struct service {
    const char *name; /* as in the scope: "firehose" */
    void (*requested)(struct service_request *r, void *context);
    void *context;
    /* Before the code in __type of JSON's errors; NULL: nothing. */
    const char *shape_prefix;
    bool any_path, any_encoding; /* as struct sigv4_rules has it; bodies stay encoded */
    bool has_checksum;           /* answers carry x-amz-crc32 */
};

/* The last word. Takes over the body, adds the request's id and the content type. */
void service_answer(struct service_request *r, uint16_t http_status, struct buf *body);
/* An error in the form in which it was asked. 400 is the client's fault, 500 and 503 are retried by
 * all SDKs. */
void service_refuse(struct service_request *r, uint16_t http_status, const char *code,
                    const char *format, ...) __attribute__((format(printf, 4, 5)));
/* The same for what is wrong before an operation runs, and for a status of ours. */
void service_refuse_error(struct service_request *r, const struct api_error *error);
void service_refuse_status(struct service_request *r, enum status status);

/* Whether the caller may do this, "dynamodb:GetItem". False: it is answered. `resource` is an ARN, or
 * "*". */
bool service_allows(struct service_request *r, const char *action, const char *resource);
/* The same for reading the records of a stream, whether it is there or not. */
bool service_allows_reading(struct service_request *r, const char *stream);
/* The same for letting a service ("firehose.amazonaws.com") use the role of this name. */
bool service_allows_passing(struct service_request *r, const char *role, const char *service);

/* The operation that X-Amz-Target names behind its '.', or a form's Action; {NULL, 0}: none. */
struct bytes service_target(const struct service_request *r);
/* A header's value; {NULL, 0}: not there. `name` in lower case. */
struct bytes service_header(const struct service_request *r, const char *name);
/* Which call of its client it is, and which attempt. */
struct invocation service_invocation(const struct service_request *r);

/* While something is under way that needs the request's memory, answered or not. */
void service_hold(struct service_request *r);
void service_release(struct service_request *r);

/* "000000000000", "us-east-1" unless the cluster has others. */
const char *services_account(const struct services *services);
const char *services_region(const struct services *services);
/* The cluster's time, in Unix milliseconds. */
uint64_t services_wall_ms(const struct services *services);

/* ---- the active controller ---- */

/* One call to it, again while no controller is active and there is time: what `message` changes must
 * be known again by an id in it. `done` comes once; `body` lives until it returns. The message must
 * live as long as the request; one call of a request at a time. */
void service_ask(struct service_request *r, enum rpc_method method, const ProtobufCMessage *message,
                 void (*done)(struct service_request *r, enum status status, const char *text,
                              struct bytes body));

/* ---- life ---- */

struct services_options {
    struct net_loop *loop;
    const struct route *route;
    struct rights *rights;       /* who may do what */
    struct verify_source source; /* what signatures are checked with */
    /* To the active controller, or to one that knows which it is; NULL while there is none. */
    struct session *(*controller_session)(void *context);
    void *context;
};

/* NULL when out of memory. The options are copied, what they point at is borrowed. */
struct services *services_new(const struct services_options *options);

enum { SERVICES_MAX = 16 };
/* Before the first request. `service` is borrowed. */
void services_register(struct services *services, const struct service *service);

/* Takes a request that is for one of the services. False: it is not, nothing has happened. */
bool services_take(struct services *services, struct http_request *http);

/* Answers whoever waits here. Services that have requests under way answer them themselves. */
void services_close(struct services *services);
/* After the loop's sessions are closed. NULL is fine. */
void services_free(struct services *services);
