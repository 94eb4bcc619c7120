/* IAM's operations: from what is asked and the rights that there are, to changed rows and an answer.
 * Whoever calls it commits the rows, unless another change has come first: then it is asked again.
 * Pure. */
#pragma once

#include "base/certificate.h"
#include "controller/gateway/iam/answer.h"
#include "lib/aws/protocol.h"
#include "lib/iam/rights/rights.h"
#include "lib/oidc/jwt.h"
#include "proto/schema/queue_rows.pb-c.h"

struct iam_access_key {
    const char *id, *name; /* its user's */
    bool enabled;
    uint64_t created_ms;
    uint64_t used_ms;    /* 0: never */
    const char *service; /* of that use */
};

/* What grants access outside of IAM's rows: a resource's policy or a delivery. */
struct iam_stored {
    const char *where;  /* with a policy, the ARN of its resource */
    const char *policy; /* NULL: none */
    enum iam_kind kind;
    const char *finding; /* what is known to be wrong with it; NULL: nothing */
};
typedef void iam_stored_fn(void *context, const struct iam_stored *stored);

enum { IAM_ROWS_MAX = 4, IAM_FAULT_BYTES = RIGHTS_TEXT_BYTES };

/* What is to be done with an access key, which needs the cluster key. */
enum iam_key_change {
    IAM_KEY_NONE,
    IAM_KEY_CREATE,
    IAM_KEY_ENABLE,
    IAM_KEY_DISABLE,
    IAM_KEY_DELETE
};

struct iam_call {
    struct arena *arena;      /* everything that is made lives there */
    struct rights *rights;    /* all of them, with a version that is not 0 */
    struct rights_request by; /* who asks, and from where; the rest is filled in */
    const struct form *form;
    const struct iam_access_key *keys; /* the caller's, and those that the form names */
    size_t key_count;
    void (*each_stored)(void *cluster, iam_stored_fn *visit, void *context); /* for CheckPolicies */
    void *cluster;
    const struct certificate *certificate; /* the caller's, if it is an administrator's; or NULL */
    /* The controller's own certificate and those of its connections, in the arena. Some repeat. */
    size_t (*find_connected)(void *cluster, struct arena *arena, struct certificate **out);
    bool (*has_server)(void *cluster, const char *name); /* "broker-4" that is not removed */
    /* The stream that `weirctl iam explain` asks about; NULL: none. */
    const Weir__StreamAttributes *stream;
    const Weir__QueueRow *queue; /* the same of a queue */
    const Weir__TopicRow *topic; /* and of a topic */
    /* For their keys; as in struct access_caller. */
    const Weir__StreamAttributes *(*find_stream)(const void *metadata, uint32_t id);
    const void *metadata;
    uint8_t random[16]; /* of an id that is made */

    /* What comes of it. `http` 0: it is done once `rows` are committed. */
    uint16_t http;
    const char *code; /* "NoSuchEntity" */
    char text[IAM_FAULT_BYTES];
    Weir__RightsRow *rows[IAM_ROWS_MAX];
    size_t row_count;
    enum iam_key_change key_change;
    const char *key_user, *key_id;
    struct answer answer; /* the operation's result, without its outermost element */
};

/* STS's AssumeRole: whether the caller may, and what the session is then; its keys are the caller's
 * to make. */
void iam_assume_role(struct iam_call *call, Weir__RoleSession *out);

struct iam_web_token {
    struct jwt jwt;
    const Weir__RightsRow *provider; /* that it claims to be from */
    const char *audience;
    bool needs_owner; /* it is GitHub's, and a role that trusts all of GitHub refuses it */
    const struct node *user_info; /* of its subject; or NULL */
    bool lacks_user_info;         /* it was asked in vain, so the groups are unknown */
    /* The first `sure_count` are the supported keys. The rest are the other claims and an unverified
     * address, which can refuse the token, but never admit it. */
    struct iam_fact *facts;
    size_t sure_count, fact_count;
};

/* AssumeRoleWithWebIdentity has two steps. The first reads the token and finds its provider; false:
 * `call` has the refusal. The second is as iam_assume_role(), once the caller has verified the token's
 * signature by that provider's keys. */
bool iam_read_web_token(struct iam_call *call, struct iam_web_token *out);
void iam_assume_role_by_token(struct iam_call *call, struct iam_web_token *token,
                              Weir__RoleSession *out);

/* Between the two steps. A token may lack the groups that its provider gives at UserInfo: this returns
 * the access token with which to ask for them, or NULL. `response` is NULL if none has come. */
const char *iam_token_for_user_info(struct iam_call *call, const struct iam_web_token *token);
void iam_take_user_info(struct iam_call *call, struct iam_web_token *token, const char *response);

/* Whether the parameters of another operation of STS are valid and among `known`, a list with spaces
 * between. If not, `call` has the refusal. */
bool iam_check_parameters(struct iam_call *call, const char *known);

/* Judges whether the caller may, and does it. The caller releases call->answer. */
void iam_operate(struct iam_call *call, struct bytes name);
