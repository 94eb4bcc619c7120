/* Whether a caller may perform an operation. operations.def says what each one requires. An entry (an
 * AWS API, a native call) finds the resources of a request, and presents each in its role.
 *
 * Pure, and allocates nothing. Use it on the thread of its `rights`. All pointers are borrowed. */
#pragma once

#include "lib/access/arn.h"
#include "lib/iam/rights/rights.h"

enum access_rule {
    ACCESS_NO_RULE, /* denies */
#define RULE(name, ...) ACCESS_##name,
#include "lib/access/operations.def"
#undef RULE
    ACCESS_RULES
};

/* What a resource is to an operation. */
enum access_role {
    ACCESS_OWN,          /* what it is called on */
    ACCESS_SOURCE,       /* where its data comes from */
    ACCESS_DESTINATION,  /* the stream, queue or subscriber that gets the data */
    ACCESS_DEAD_LETTERS, /* a queue that it makes a dead-letter queue */
    ACCESS_TARGET,       /* a target that it names, and the role that stands for it in AWS's APIs */
    ACCESS_STAGING,      /* the role whose credentials Redshift gets */
    ACCESS_AFFECTED,     /* what else it changes */
};

typedef void access_visit_queue(void *context, const Weir__QueueRow *row);

struct access_caller {
    struct rights *rights;
    /* Who asks, from where and when; the request's tags; is_probe and is_partial. Its `facts` count
     * for ACCESS_OWN and ARN_IAM only. The action and the resource are filled in here. */
    struct rights_request by;
    bool is_native; /* false: it came through an AWS API */
    /* For the former keys of queues and topics. Returns NULL if the metadata lack the stream. */
    const Weir__StreamAttributes *(*find_stream)(const void *metadata, uint32_t id);
    const void *metadata;
    /* Visits the queues with this dead-letter queue. NULL where no delivery or redrive is started. */
    void (*each_source)(const void *queues, const char *name, access_visit_queue *visit,
                        void *context);
    const void *queues;
};

/* One that does not exist has only a kind and a name. */
struct access_resource {
    enum arn_kind kind;
    const char *name; /* for a consumer its stream's; "*" in lists; none for ARN_CLUSTER */
    const char *part; /* the name of a consumer that does not exist, or of a table's index */
    const char *arn;  /* replaces the one that follows from the rest; or NULL */
    /* The stream itself; a consumer's; or the one that stores the data of a queue, a topic or a Firehose stream. */
    const Weir__StreamAttributes *stream;
    const Weir__Consumer *consumer;
    const Weir__QueueRow *queue;
    const Weir__TopicRow *topic;
    Weir__Tag *const *tags; /* of the other kinds; those of a role are looked up */
    size_t tag_count;
    Weir__Tag *const *owner_tags; /* of an application's delivery or lease table */
    size_t owner_tag_count;
    bool is_lease_table;       /* an application of KCL */
    struct bytes function_arn; /* of a mapping or its delivery, for lambda:FunctionArn */
};

enum access_verdict {
    ACCESS_DENIED,
    ACCESS_KEY_DENIED,  /* the resource is allowed, but not the key of its data */
    ACCESS_NEEDS_FACTS, /* only with is_partial: decide again with all tags and facts */
    ACCESS_UNAVAILABLE, /* `stream` is missing, so the key is unknown: retry with newer metadata */
    ACCESS_UNREAD, /* a queue is still searched for the sources of its dead letters: retry later */
    ACCESS_ALLOWED,
};

#define ACCESS_HIDDEN_FORMAT "%.128s stores queues or topics, and cannot be used as a stream"

/* Decides all that a rule requires of one resource. It denies a kind that the rule does not have in
 * that role, and hidden streams. Unless it allows, it writes what to tell the caller into `why`,
 * which has RIGHTS_TEXT_BYTES or is NULL. */
NODISCARD enum access_verdict access_decide(const struct access_caller *caller,
                                            enum access_rule rule, enum access_role role,
                                            const struct access_resource *resource, char *why);

/* Whether it would allow this as ACCESS_OWN. Leaves no trace in the audit log. */
bool access_probe(const struct access_caller *caller, enum access_rule rule,
                  const struct access_resource *resource);
/* Decides nothing, but notes an administrator's operation in the audit log. */
void access_note(const struct access_caller *caller, const char *action,
                 const struct access_resource *resource);

/* ---- rules ---- */

unsigned access_roles(enum access_rule rule);     /* a set of 1u << role */
const char *access_action(enum access_rule rule); /* its first, such as "sqs:SendMessage" */
enum arn_kind access_kind(enum access_rule rule); /* of its first resource */
/* Whether the policy of a stream, a consumer or a queue over a stream can grant it. Ignores case. */
bool access_action_is_shared(const char *action);
/* Which statements of such a policy count for it. Ignores case. */
enum iam_scope access_policy_scope(const char *action);
/* Whether such a policy has a Deny of an action that it cannot grant. */
bool access_policy_denies_changes(const struct iam_policy *policy);

/* ---- resources; `row` and `stream` may be NULL ---- */

extern const struct access_resource access_cluster;

static inline struct access_resource access_stream(const char *name,
                                                   const Weir__StreamAttributes *stream)
{
    return (struct access_resource){.kind = ARN_STREAM, .name = name, .stream = stream};
}

/* Of either kind. `name` counts if there is no row. */
struct access_resource access_queue(const char *name, const Weir__QueueRow *row,
                                    const Weir__StreamAttributes *stream);
struct access_resource access_topic(const char *name, const Weir__TopicRow *row,
                                    const Weir__StreamAttributes *stream);
/* The id of the stream to pass to those: it stores new messages. 0 without a row. */
uint32_t access_queue_stream(const Weir__QueueRow *row);
uint32_t access_topic_stream(const Weir__TopicRow *row);

/* ---- what lists show ---- */

/* Those on which the caller is allowed any operation of Kinesis. */
bool access_shows_stream(const struct access_caller *caller, const char *name,
                         const Weir__StreamAttributes *stream);
/* Whether the native description of a stream, delivery or SQL application includes its tags, and
 * that of a stream its consumers. Each takes the action that lists it. */
bool access_shows_tags(const struct access_caller *caller, const struct access_resource *resource);
bool access_shows_consumers(const struct access_caller *caller,
                            const struct access_resource *stream);
/* Those that the caller may describe or use. */
bool access_shows_application(const struct access_caller *caller,
                              const struct access_resource *application);
bool access_shows_table(const struct access_caller *caller, const struct access_resource *table);
/* Whether the caller sees a team's quotas and findings: with weir:DescribeCluster those of every team,
 * and otherwise with weir:DescribeTeam on this team. */
bool access_shows_team(const struct access_caller *caller, const char *name);
/* Metrics with the label of a team, a stream, a table or an application (which is also the namespace of KCL's
 * metrics) need a permission on it. `stream` is the one named `value`, or NULL. Conditions see
 * no tags of the other two. */
bool access_shows_label(const struct access_caller *caller, const char *label, const char *value,
                        const Weir__StreamAttributes *stream);
