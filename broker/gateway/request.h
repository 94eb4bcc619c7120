/* A request to an AWS service, from its arrival to its response.
 *
 * The gateway owns the request. It is freed when it has been responded to and nothing holds it, so a
 * service must not touch it after responding, unless it holds it. Calls to leaders (leader_call.h)
 * and controllers (controller_call.h) hold their request while they run.
 *
 * What a client can send is bounded by the HTTP server and by the request's arena. Every request
 * but a streamed one gets its response within GATEWAY_REQUEST_MS. The loop's thread only. */
#pragma once

#include "base/list.h"
#include "broker/gateway/gateway.h"
#include "broker/gateway/invocation.h"
#include "lib/access/access.h"
#include "lib/aws/protocol.h"
#include "lib/aws/value.h"

enum {
    GATEWAY_REQUEST_MS = 8000, /* the most impatient SDK waits 10 s */
    GATEWAY_NO_OPERATION = INT32_MAX,
    REQUEST_ID_BYTES = 37,
};

struct catalog_sync;
struct controller_call;
struct json;
struct gateway_request;
struct service_entry;
struct xml_dialect;

typedef void gateway_step(struct gateway_request *r);

struct gateway_request {
    struct gateway *gateway;
    const struct gateway_options *options;
    void *service_state;

    struct http_request *http; /* method, path, headers, body; NULL after the response */
    struct bytes body;         /* without its Content-Encoding */
    enum aws_protocol protocol;
    const char *content_type; /* of the response */
    /* As the service numbers them, or GATEWAY_NO_OPERATION. Metrics count by it. */
    uint32_t operation;
    uint8_t body_hash[32];      /* SHA-256 */
    struct sigv4_result caller; /* verified */
    bool is_anonymous;          /* only with the service's is_public: `caller` has just a region */
    char id[REQUEST_ID_BYTES];  /* x-amzn-RequestId */
    uint64_t came_us;           /* on net_clock_us() */
    uint64_t deadline_ms;       /* on gateway_now_ms(); the service may bring it forward */
    struct arena arena;         /* freed with the request */

    /* The service's. */
    const struct value *input; /* the decoded body */
    void *state;
    gateway_step *on_free;   /* releases what `state` has outside the arena; may be NULL */
    struct net_timer timer;  /* free to use, except during gateway_wait() */
    bool has_inexact_counts; /* a header of the response says so */

    /* What decisions go by. The gateway sets the rule and the tags; the service may replace them. */
    enum access_rule rule;
    Weir__Tag **tags; /* the input's Tags */
    size_t tag_count;
    const struct iam_fact *facts; /* the service's condition keys */
    size_t fact_count;
    const char *changed[2]; /* for the audit log, as in struct rights_request */

    /* Read only. */
    struct controller_call *controller_call; /* the latest */
    uint32_t runs;                           /* calls of gateway_run() */
    enum { CATALOG_UNASKED, CATALOG_CONFIRMED, CATALOG_UNCONFIRMED } catalog; /* by a controller */

    /* Private. */
    struct service_entry *entry;
    struct list node, waiting;
    uint32_t holds;
    unsigned undecided;     /* the rule's roles that have no decision yet, as access_roles() */
    struct bytes *tag_keys; /* the input's TagKeys */
    size_t tag_key_count;
    struct verify_patience patience;
    struct rights_caller who; /* without a name until it is needed */
    gateway_step *step;       /* after a wait */
    uint64_t version;         /* of the metadata that it waits for */
    bool is_native;           /* it has come by native.h */
    bool refreshed;
    bool was_allowed;          /* the service's on_allowed() has run */
    struct catalog_sync *sync; /* that it waits for */
    struct arena replies;      /* of controllers */
};

/* A header's value, or {NULL, 0}. `name` in lower case. */
struct bytes gateway_header(const struct gateway_request *r, const char *name);
/* The name of the operation, from X-Amz-Target or the path of rpc-v2-cbor; or {NULL, 0}. */
struct bytes gateway_target(const struct gateway_request *r);
/* The operation that the head names, or else `body` as a form; its number or GATEWAY_NO_OPERATION. */
struct bytes gateway_operation_name(const struct gateway_request *r, struct bytes body);
uint32_t gateway_find_operation(const struct gateway_request *r, struct bytes body);
/* Which call of its client the request is, and which attempt. */
struct invocation gateway_invocation(const struct gateway_request *r);
/* The same for a put of records: without an id if retries are not to be deduplicated. */
struct invocation gateway_put_invocation(const struct gateway_request *r);

/* Keep the request's memory while something needs it, responded to or not. They nest. */
void gateway_hold(struct gateway_request *r);
void gateway_release(struct gateway_request *r);

/* Zeroed memory in the request's arena. NULL: the request has been rejected. */
void *gateway_take(struct gateway_request *r, size_t size);
/* In the request's arena; "" if that has failed. */
const char *gateway_arn(struct gateway_request *r, enum arn_kind kind, const char *name);
struct arn_scope gateway_scope(const struct gateway_request *r);

/* Finds the request's resource, authorizes it, and runs its operation. A request that has waited for
 * newer metadata starts over here. */
void gateway_run(struct gateway_request *r);
/* The same when the catalog has the controllers' newest queues and topics, or no controller has
 * replied: r->catalog tells which. */
void gateway_sync_catalog(struct gateway_request *r);

#define GATEWAY_NO_VERSION UINT64_MAX

/* Continues with `step` when the metadata reach `version`, after `most_ms`, or at the request's
 * deadline, whichever is first. If the gateway closes first, the request is rejected instead. */
void gateway_wait(struct gateway_request *r, uint64_t version, uint64_t most_ms,
                  gateway_step *step);

/* ---- responses: exactly one for each request ---- */

/* With r->content_type. Takes the bytes of `body`, and leaves it empty. */
void gateway_respond(struct gateway_request *r, uint16_t http_status, struct buf *body);
/* Status 200 with `output`, a structure in the request's arena or NULL, in the request's protocol.
 * If the arena has failed, the request is rejected instead. */
void gateway_respond_value(struct gateway_request *r, const struct xml_dialect *dialect,
                           const struct value *output);

/* Status 200 with a JSON text, which is released. */
void gateway_respond_json(struct gateway_request *r, struct json *json);

/* The service's error for a status of ours. `text` may be NULL. */
void gateway_fail(struct gateway_request *r, enum status status, const char *text);

/* A table of these ends with a row for STATUS_OK, which stands for all other statuses. */
struct gateway_error {
    enum status status;
    uint16_t http;
    const char *code;
};
void gateway_reject_mapped(struct gateway_request *r, const struct gateway_error *errors,
                           enum status status, const char *text);

/* An error, in the protocol of the request. */
void gateway_reject_error(struct gateway_request *r, const struct api_error *error);
void gateway_reject(struct gateway_request *r, enum exception exception, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* With the exception for a status of ours. `text` may be NULL. */
void gateway_reject_status(struct gateway_request *r, enum status status, const char *text);
/* With a code of the service's own, unless it has `encode_error`. 400 is the client's fault; all
 * SDKs retry 500 and 503. */
void gateway_reject_code(struct gateway_request *r, uint16_t http_status, const char *code,
                         const char *format, ...) __attribute__((format(printf, 4, 5)));
void gateway_reject_fault(struct gateway_request *r, const struct aws_fault *fault);

/* A response in pieces: status 200, any number of http_stream_write(), and the end. */
void gateway_stream_begin(struct gateway_request *r, const char *content_type);
void gateway_stream_end(struct gateway_request *r, bool aborted);
