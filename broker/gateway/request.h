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
#include "lib/aws/protocol.h"
#include "lib/aws/value.h"

enum {
    GATEWAY_REQUEST_MS = 8000, /* the most impatient SDK waits 10 s */
    GATEWAY_NO_OPERATION = INT32_MAX,
    REQUEST_ID_BYTES = 37,
};

struct controller_call;
struct gateway_request;
struct service_entry;
struct xml_dialect;

typedef void gateway_step(struct gateway_request *r);

struct gateway_request {
    struct gateway *gateway;
    const struct gateway_options *options;
    void *service_state;

    struct http_request *http; /* method, path, headers, body; NULL after the response */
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
    gateway_step *on_free;  /* releases what `state` has outside the arena; may be NULL */
    bool is_probing;        /* permissions are checked, not used: the audit log skips them */
    struct net_timer timer; /* free to use, except during gateway_wait() */

    struct controller_call *controller_call; /* the latest; read only */

    /* Private. */
    struct service_entry *entry;
    struct list node, waiting;
    uint32_t holds;
    struct verify_patience patience;
    struct rights_caller who; /* without a name until it is needed */
    gateway_step *step;       /* after a wait */
    uint64_t version;         /* of the metadata that it waits for */
    bool refreshed;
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

/* ---- permissions ---- */

/* Whether the caller may do `action` ("dynamodb:GetItem") on `resource` (an ARN, or "*"). If not,
 * the request has been rejected. */
bool gateway_allows(struct gateway_request *r, const char *action, const char *resource);
/* The same for reading the records of a stream, whether it exists or not. */
bool gateway_allows_reading(struct gateway_request *r, const char *stream);
/* The same for putting records into it. */
bool gateway_allows_writing(struct gateway_request *r, const char *stream);
/* The same for passing the role of this name to a service ("firehose.amazonaws.com"). */
bool gateway_allows_passing(struct gateway_request *r, const char *role, const char *service);

/* The question for rights_decide(), for a service that adds tags or resource policies to it. */
struct rights_request gateway_rights_request(struct gateway_request *r, const char *action,
                                             const char *resource);
