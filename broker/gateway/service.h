/* What an AWS service gives the gateway.
 *
 * A service is a folder broker/gateway/FOLDER that defines `const struct gateway_service
 * FOLDER_service`, and a line in lib/aws/services.def. docs/internals/architecture.md has the steps.
 *
 * Only `name`, `operation_name` and `on_request` are required. All callbacks run on the loop's
 * thread; `state` is what `open` returned, and requests have it as r->service_state. */
#pragma once

#include "broker/gateway/request.h"

struct gateway_service {
    const char *name; /* in logs and metrics: "firehose" gives weir_firehose_requests_total */
    /* The operations, numbered from 0 without gaps; NULL after the last. Names are static. */
    const char *(*operation_name)(uint32_t operation);

    /* A request with a valid signature. The service responds once, now or later. */
    void (*on_request)(struct gateway_request *r);

    /* ---- the protocol, where it differs from most ---- */

    const char *error_prefix;    /* before the code in the __type of errors: "com.amazon…#" */
    bool any_path, any_encoding; /* as struct sigv4_rules has them; bodies stay encoded */
    bool has_checksum;           /* responses carry x-amz-crc32 */
    bool has_extended_id;        /* responses carry x-amz-id-2 */
    bool is_neighbour;           /* `neighbours = false` turns it off */
    /* Its errors have the codes and statuses of the query protocol in every protocol, and a form
     * may come as the query string. */
    bool is_query_compatible;
    /* Whether a GET of this path, with this Action in its query string (or none), needs no
     * signature. If it has none, on_request gets it with r->is_anonymous. */
    bool (*is_public)(struct bytes path, struct bytes action);
    /* Runs before the signature is verified, in place of the gateway's own look at method, content
     * type and target: sets r->protocol, r->content_type and r->operation. False: it has responded. */
    bool (*on_head)(struct gateway_request *r);
    /* Appends the body of an error, in place of aws_fault_encode(). NO_MEMORY. */
    enum status (*encode_error)(const struct gateway_request *r, const struct api_error *error,
                                struct buf *out);

    /* ---- life, and the events of gateway.h ---- */

    /* Errors as gateway_open(). */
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
