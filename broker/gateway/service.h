/* What an AWS service gives the gateway.
 *
 * A service is a folder broker/gateway/FOLDER that defines `const struct gateway_service
 * FOLDER_service`, and a line in lib/aws/services.def. docs/internals/gateway.md has the steps.
 *
 * Only `name` and the operations are required. All callbacks run on the loop's thread. One that
 * returns false has responded, or has arranged for the request to run again. */
#pragma once

#include "broker/gateway/authorize.h"

struct gateway_operation {
    const char *name;
    enum access_rule rule;
    const struct shape *input;
    gateway_step *run; /* responds once, now or later */
};

#define GATEWAY_OPERATIONS(table) \
    .operations = (table), .operation_count = sizeof(table) / sizeof(*(table))

struct gateway_service {
    const char *name; /* in logs and metrics: "firehose" gives weir_firehose_requests_total */
    const struct gateway_operation *operations; /* r->operation is an index */
    uint32_t operation_count;

    /* ---- the steps of an authenticated request, in their order (operation.c) ---- */

    size_t request_bytes; /* of r->state, which starts zeroed */
    /* Prepares r->state. It may replace r->body and r->operation. */
    bool (*on_request)(struct gateway_request *r);
    /* Responds to a request that names no operation of the service. */
    gateway_step *on_unknown;
    /* Sets r->input from r->body. NULL: the body is JSON, and is validated by its shape. */
    enum status (*decode)(struct gateway_request *r, const struct shape *shape,
                          struct api_error *error);
    /* Reads what the input names. It runs once. */
    bool (*on_input)(struct gateway_request *r);
    /* Finds the request's resource, and authorizes it (authorize.h). It runs before the operation,
     * also when that runs again. NULL: the resource is "*". */
    bool (*find)(struct gateway_request *r);
    /* Runs once, when the request's own resource has been allowed. Rates that callers share are
     * counted here, so that denied calls use up none. */
    bool (*on_allowed)(struct gateway_request *r);

    /* ---- errors ---- */

    const char *denial_code; /* with status 403. NULL: AccessDenied, as the protocol has it */
    /* For an error of decoding. NULL: gateway_reject_error(). */
    void (*reject_input)(struct gateway_request *r, const struct api_error *error);
    /* For gateway_fail(). NULL: gateway_reject_status(). */
    void (*reject_status)(struct gateway_request *r, enum status status, const char *text);

    /* ---- the protocol, where it differs from most ---- */

    const char *error_prefix;    /* before the code in the __type of errors: "com.amazon…#" */
    bool any_path, any_encoding; /* as struct sigv4_rules has them; bodies stay encoded */
    bool is_rest;                /* paths and queries carry members, and may need escapes */
    bool has_checksum;           /* responses carry x-amz-crc32 */
    bool has_extended_id;        /* responses carry x-amz-id-2 */
    bool is_neighbour;           /* `neighbours = false` turns it off */
    /* Its errors have the codes and statuses of the query protocol in every protocol, and a form
     * may come as the query string. */
    bool is_query_compatible;
    /* Whether a GET of this path, with this Action in its query string (or none), needs no
     * signature. If it has none, r->is_anonymous is set. */
    bool (*is_public)(struct bytes path, struct bytes action);
    /* Runs before the signature is verified, in place of the gateway's own look at method, content
     * type and target: sets r->protocol, r->content_type and r->operation. False: it has responded. */
    bool (*on_head)(struct gateway_request *r);
    /* Appends the body of an error, in place of aws_fault_encode(). NO_MEMORY. */
    enum status (*encode_error)(const struct gateway_request *r, const struct api_error *error,
                                struct buf *out);

    /* ---- life, and the events of gateway.h ---- */

    /* Requests have *out_state as r->service_state. Errors as gateway_open(). */
    enum status (*open)(struct gateway *gateway, void **out_state, struct error *error);
    void (*on_rights_changed)(void *state);
    void (*on_drain)(void *state);
    /* Responds to the requests that wait in queues of the service's own. */
    void (*on_close)(void *state);
    void (*free)(void *state);

    void (*write_metrics)(void *state, struct metrics *m);
    const char *page; /* the path of write_page() on the metrics port */
    enum status (*write_page)(void *state, struct buf *out);

    /* Of the first service only: the counts in pings do not name a service. */
    size_t (*call_counts)(void *state, Weir__CallCount ***out);
    void (*on_call_counts)(void *state, uint32_t broker, uint64_t boot,
                           Weir__CallCount *const *list, size_t count);
};

const struct gateway_options *gateway_options(const struct gateway *gateway);
/* The service's state at the first loop's gateway, for what a broker has once; NULL at that one. */
void *gateway_first_state(const struct gateway *gateway, const struct gateway_service *service);
/* "000000000000" and "us-east-1", unless the cluster has others. */
const char *gateway_account(const struct gateway *gateway);
const char *gateway_region(const struct gateway *gateway);
/* The cluster's time, in Unix milliseconds, whatever this machine's clock says. */
uint64_t gateway_wall_ms(const struct gateway *gateway);
/* The loop's monotonic clock. */
uint64_t gateway_now_ms(const struct gateway *gateway);
/* After gateway_drain() or gateway_close(); after the latter. */
bool gateway_is_stopping(const struct gateway *gateway);
bool gateway_is_closing(const struct gateway *gateway);
