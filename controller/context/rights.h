/* What the controllers need to authorize native clients. The loop's thread only. */
#pragma once

#include "controller/context/context.h"
#include "lib/iam/rights/resource.h"
#include "proto/net/act_as.h"

/* Fills in who calls and from where. `source` must live as long as the request. The cluster's
 * settings must be loaded. */
void rights_add_caller(struct controller *c, const struct session_call *call,
                       struct rights_request *request, char source[NET_SOURCE_BYTES]);

/* NULL: there is no such stream. Borrowed until the next entry is applied. */
const Weir__StreamAttributes *rights_stream(const struct controller *c, const char *name);

/* False: the call has been rejected, with the statement that would allow it. */
bool rights_require(struct controller *c, struct session_call *call, struct rights_request request,
                    const char *action, const char *resource);
/* The same for the key of a stream's records, if they need one. `via` is the ARN of the stream, or of
 * the queue or topic that it stores, and `name` how that names the key. `stream` may be NULL. */
struct rights_key {
    const Weir__StreamAttributes *stream;
    const char *via, *name;
};
bool rights_require_key(struct controller *c, struct session_call *call, const char *action,
                        struct rights_key key);
/* The same for all that brokers ask of a client that reads a stream, or puts into it. */
bool rights_require_reading(struct controller *c, struct session_call *call, const char *stream);
bool rights_require_putting(struct controller *c, struct session_call *call, const char *stream);

/* Whether the caller may do this to a stream, or with NULL to "*". Only users may not. */
bool rights_probe(struct controller *c, const struct session_call *call, const char *action,
                  const char *stream);
bool rights_see_application(struct controller *c, const struct session_call *call,
                            const char *name);

/* requests.c of controller/gateway: how sessions find signing keys. */
extern const struct session_keys controller_session_keys;
