/* Permissions. lib/access says what an operation requires; a service only presents the resources of
 * the request, each in its role.
 *
 * Until every role of the request's rule has been allowed or skipped, the request cannot succeed,
 * call a leader or a queue, or change anything at the controllers: it gets an internal error instead.
 * The loop's thread only. */
#pragma once

#include "broker/gateway/request.h"
#include "lib/access/keys.h"

/* False: the request has been rejected, or runs again when the resource's key is known. */
bool gateway_authorize(struct gateway_request *r, enum access_role role,
                       struct access_resource resource);
/* For a resource whose tags or condition keys take work to find out. With ACCESS_NEEDS_FACTS a policy
 * asks for them, and the request is still open. In other roles than ACCESS_OWN that denies. */
enum access_verdict gateway_authorize_partly(struct gateway_request *r, enum access_role role,
                                             struct access_resource resource);
/* The request has no resource in this role, or no more. */
void gateway_skip_role(struct gateway_request *r, enum access_role role);

/* gateway_authorize() for a queue other than the request's own. It waits for the catalog if that
 * lacks the queue. An empty name skips the role. */
bool gateway_authorize_queue(struct gateway_request *r, enum access_role role, const char *name);
/* The same for a target and the role that stands for it. */
bool gateway_authorize_target(struct gateway_request *r, const char *name);

/* For what only some requests of an operation do: decides a resource by a further rule. False: the
 * request has been rejected, with `hint` after the reason. */
bool gateway_authorize_also(struct gateway_request *r, enum access_rule rule, enum access_role role,
                            struct access_resource resource, const char *hint);

/* These two neither respond nor leave a trace in the audit log. */

/* Whether the caller would be allowed another operation. */
bool gateway_probe(struct gateway_request *r, enum access_rule rule,
                   struct access_resource resource);
/* For a request that has waited: whether its access key is still active, and its own resource still
 * allowed. */
bool gateway_still_allows(struct gateway_request *r, const struct access_resource *resource);

/* Before data is given out: the request itself after a wait, in which its session must not have
 * expired; the key of a message; those of records. They do not respond. DENIED, KEY_DENIED,
 * UNAVAILABLE, and NOT_FOUND if the stream is gone. */
NODISCARD enum status gateway_decide_again(struct gateway_request *r,
                                           const struct access_resource *resource,
                                           struct error *error);
NODISCARD enum status gateway_decide_label(struct gateway_request *r,
                                           const struct access_resource *queue, const char *label,
                                           struct error *error);
NODISCARD enum status gateway_decide_batches(struct gateway_request *r, uint32_t stream_id,
                                             struct access_batches batches, struct error *error);
/* With the service's error for DENIED. */
void gateway_reject_denied(struct gateway_request *r, const char *why);

/* False, with an error in the log: a role is undecided. For code that makes calls for requests. */
bool gateway_is_authorized(const struct gateway_request *r);

/* ---- for lib/access; resources borrow from the metadata, and need not exist ---- */

struct access_caller gateway_caller(struct gateway_request *r);
struct access_resource gateway_stream(const struct gateway_request *r, const char *name);
struct access_resource gateway_queue(const struct gateway_request *r, const char *name,
                                     const Weir__QueueRow *row);
struct access_resource gateway_topic(const struct gateway_request *r, const char *name,
                                     const Weir__TopicRow *row);
/* Of any other kind. `tags` as for gateway_read_tags(). */
struct access_resource gateway_resource(struct gateway_request *r, enum arn_kind kind,
                                        const char *name, const struct value *tags);

/* A map, a list of {"Key", "Value"} or NULL, as tags in the arena. Returns their number. */
size_t gateway_read_tags(struct gateway_request *r, const struct value *from, Weir__Tag ***out);
