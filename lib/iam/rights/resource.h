/* Resources by kind and name, as native clients call them. Pure. */
#pragma once

#include "lib/iam/rights/queue.h"
#include "proto/schema/identity.pb-c.h"

enum { RESOURCE_ARN_BYTES = 2 * RIGHTS_ARN_BYTES }; /* a topic's name has up to 256 characters */

/* What a process knows of a name. NULL: there is no such thing. */
struct rights_named {
    const Weir__StreamAttributes *stream;
    const Weir__QueueRow *queue;
    const Weir__TopicRow *topic;
};

/* Makes the request one about a resource, with its tags and policy. `kind` is stream, queue, topic,
 * application, delivery, target, schema or sql. The request borrows `arn`. False: no such kind. */
bool rights_aim(struct rights_request *request, struct bytes kind, const char *name,
                const struct rights_named *named, char arn[RESOURCE_ARN_BYTES]);

/* Whether a stream holds rows, state or positions of SQL applications. No policy allows anything on
 * it, because they come from other streams. Workers and the account's root can use it. */
bool rights_stream_is_reserved(const char *name);
/* The same for the resource of a request by anybody but the root. */
bool rights_request_is_reserved(const struct rights_request *request);

struct rights_lookup {
    struct rights_named (*find)(const void *context, const char *name, struct arena *arena);
    const void *context;
};

enum { RIGHTS_PERMISSIONS_MAX = 256 };

/* Answers GET_IDENTITY for the caller of `by`, in the arena. `rights` is NULL for a role that has no
 * policies: it is allowed nothing. INVALID with a sentence; NO_MEMORY. */
NODISCARD enum status rights_identify(struct rights *rights, const struct rights_request *by,
                                      struct rights_lookup lookup, const Weir__GetIdentity *in,
                                      struct arena *arena, Weir__Identity *out,
                                      struct error *error);
