/* The rules of native calls, for brokers and controllers. Pure. */
#pragma once

#include "lib/access/access.h"
#include "proto/rpc/rpc.h"
#include "proto/schema/identity.pb-c.h"

enum access_check {
    ACCESS_NOT_FOR_USERS,
    ACCESS_PUBLIC,     /* every user may */
    ACCESS_FILTERED,   /* it only reads, and its reply has what the caller may see */
    ACCESS_ON_CLUSTER, /* one rule, on "*" */
    ACCESS_ON_SHARD,   /* one rule, on the stream of the request's shard */
    ACCESS_BY_REQUEST, /* the server picks rule and resources, and denies what it does not know */
};

struct access_method {
    enum access_check check;
    enum access_rule rule;
};

struct access_method access_method(enum rpc_method method);

/* Native clients use both kinds of queues alike. For one over a stream this turns a rule of SQS into
 * its counterpart. All else stays. */
enum access_rule access_queue_rule(enum access_rule rule, const struct access_resource *queue);
/* By which the records of a stream or the messages of a queue are read, also the rejected ones. */
static inline enum access_rule access_rule_to_read(const struct access_resource *source)
{
    return source->kind == ARN_STREAM ? ACCESS_kinesis_GetRecords
                                      : access_queue_rule(ACCESS_sqs_ReceiveMessage, source);
}
/* For the request of QUEUE_SEND, _RECEIVE, _SETTLE, _LOOK or _ORDER. Else ACCESS_NO_RULE. */
enum access_rule access_queue_call_rule(const ProtobufCMessage *request,
                                        const struct access_resource *queue);

/* OK, UNAVAILABLE or DENIED. */
NODISCARD enum status access_status(enum access_verdict verdict);

/* ---- GET_IDENTITY, by which the console enables its buttons ---- */

enum { ACCESS_PERMISSIONS_MAX = 256 };

/* The first rule with this action, which is that of the operation of the same name; or NO_RULE. */
enum access_rule access_rule_of(const char *action);
/* What a rule requires on the key of its own resource; NULL: nothing. */
const char *access_key_action(enum access_rule rule);

struct access_lookup {
    /* ARN_QUEUE stands for both kinds of queues. */
    struct access_resource (*find)(const void *context, enum arn_kind kind, const char *name,
                                   struct arena *arena);
    const void *context;
};

/* Fills the reply, in the arena. An action on KIND/NAME that names an operation is decided by its
 * rule, and one of KMS on the key of its data. With caller->rights NULL nothing is allowed. INVALID with a sentence; NO_MEMORY. */
NODISCARD enum status access_identify(const struct access_caller *caller,
                                      struct access_lookup lookup, const Weir__GetIdentity *in,
                                      struct arena *arena, Weir__Identity *out,
                                      struct error *error);
