/* The table of operations.def in memory. */
#pragma once

#include "lib/access/access.h"

enum need_flag {
    NEED_SHARED = 1,
    NEED_IF_TAGS = 2,
    NEED_ON_KEY = 4,
    NEED_NOT_DENIED = 8,
    NEED_NATIVE = 16,
    NEED_FORMER_KEYS = 32,
};

struct need {
    const char *action; /* NULL ends a rule's list */
    enum access_role role;
    enum arn_kind kind;
    unsigned flags;
};

struct rule {
    const char *name;
    const struct need *needs;
};

extern const struct rule access_rules[ACCESS_RULES];

/* The same operation on a resource and on what owns it. */
struct owner_action {
    enum arn_kind owner;
    const char *own, *of_owner; /* NULL ends the list */
};
extern const struct owner_action access_owner_actions[];

/* An action of an operation that needed no Allow up to release 1.3. The texts are static. */
struct access_implied {
    const char *operation; /* its own action */
    const char *when;      /* "with tags"; may be empty */
    const char *action;
    enum {
        IMPLIED_BY_DESCRIPTION, /* without the action, a part of the description is left out */
        IMPLIED_BY_RULE,
        IMPLIED_BY_OWNER,
        IMPLIED_BY_FIREHOSE_STREAM, /* which is an owner too */
    } cause;
};
/* Those by owners come last. Some come more than once. */
void access_each_implied(void (*visit)(void *context, const struct access_implied *implied),
                         void *context);

/* A part of a native description, for which AWS has an operation of its own. */
enum detail_id {
    DETAIL_CONSUMERS,
    DETAIL_STREAM_TAGS,
    DETAIL_DELIVERY_TAGS,
    DETAIL_SQL_TAGS,
    DETAILS
};
extern const struct access_implied access_details[DETAILS];

/* Returns `out`, or the resource's own `arn`. */
const char *access_arn_of(const struct access_caller *caller, const struct access_resource *r,
                          char out[ARN_BYTES]);

/* Whether policies allow one need, as a probe. `operation` is the action that implies it, or NULL. */
bool need_is_met(const struct access_caller *caller, const struct need *need, const char *operation,
                 const struct access_resource *resource);
bool rule_is_of_kinesis(const struct rule *rule);
/* As access_policy_scope(), without its search. */
enum iam_scope need_policy_scope(const struct need *need);

/* A key, as conditions see it. */
struct key_use {
    const char *id, *name;
    const char *queue; /* the encryption context; empty: the resource */
};
NODISCARD enum access_verdict decide_decrypt(const struct access_caller *caller,
                                             const struct access_resource *resource,
                                             const struct key_use *key, char *why);
/* kms:Decrypt on every other key than its current one that the resource may have data under. */
NODISCARD enum access_verdict decide_former_keys(const struct access_caller *caller,
                                                 const struct access_resource *resource, char *why);
