/* What the files of this folder share. */
#pragma once

#include "base/json_tree.h"
#include "base/network.h"
#include "lib/aws/api_error.h" /* PRINT_BYTES */
#include "lib/iam/iam.h"
#include "lib/iam/operand.h"
#include "lib/iam/template.h"

/* ---- keys and actions ---- */

enum key_type { KEY_TEXT, KEY_LIST, KEY_ADDRESS, KEY_FLAG, KEY_TIME, KEY_NUMBER };

enum key_type iam_key_type(enum iam_key key);

enum {
    ACTIONS_NONE = 0,
    ACTIONS_SOME = 1, /* the pattern matches actions of ours */
    ACTIONS_TYPO = 2, /* it matches none, though it is for a service of ours */
    ACTIONS_NEW = 3,  /* it matches only actions that the first releases did not know */
};

/* What a pattern of actions is about. */
int actions_about(const struct template *pattern);

/* Whether a service of this name ("kinesis", in any case) is served. */
bool actions_have_service(struct bytes name);

/* ---- compiled documents ---- */

struct operand {
    struct template text;
    union {
        int64_t number; /* thousandths, or ms */
        struct network network;
        bool flag;
    };
};

struct condition {
    const struct operation *operation;
    enum { OF_ANY_KIND, OF_ALL, OF_ONE } set;
    bool if_exists;
    enum iam_key key;
    struct bytes tag;
    const struct operand *values;
    uint32_t count;
};

struct patterns {
    const struct template *patterns;
    uint32_t count;
    bool is_negated; /* NotAction, NotResource, NotPrincipal */
};

struct statement {
    struct bytes id, source;
    bool denies;
    bool is_ours;     /* else it is never judged */
    bool is_new;      /* ours only by ACTIONS_NEW */
    const char *flaw; /* why such a statement fails closed; NULL: it is understood */
    struct patterns actions, resources;
    bool has_principal, names_others; /* NotPrincipal */
    const struct bytes *principals;
    uint32_t principal_count;
    const struct node *services, *providers; /* a name or a list of names; NULL: none */
    bool is_of_trust;
    const struct condition *conditions;
    uint32_t condition_count;
};

bool statement_is_in_scope(const struct statement *statement, enum iam_scope scope,
                           struct bytes action);

struct iam_policy {
    struct arena arena; /* holds all of it, this struct too */
    struct bytes unknown_action;
    const struct statement *unknown_in; /* the statement that has it */
    const struct statement *statements;
    uint32_t count;
};

bool statement_has_action(const struct statement *statement, const char *action);

/* How closely a statement names a caller. */
enum naming { NAMED_NOT, NAMED_ACCOUNT, NAMED_ROLE, NAMED_CALLER };
/* For a session, the closest among all sessions of its role. */
enum naming statement_may_name(const struct statement *statement, const struct iam_caller *caller);

/* A whole Condition. INVALID with *error. */
NODISCARD enum status conditions_compile(struct arena *arena, const struct node *node,
                                         bool has_variables, struct statement *out,
                                         struct error *error);

/* ---- claims.c ---- */

/* The provider's name in a Federated principal: in an ARN, or one that AWS has built in. Else empty. */
struct bytes provider_of_principal(struct bytes principal);

enum claim_use {
    CLAIM_NONE,       /* the key is not about a token of the policy's providers */
    CLAIM_OF_SIGN_IN, /* everybody at the provider can have the same value */
    CLAIM_OF_SUBJECT,
    CLAIM_UNSUPPORTED
};
enum claim_use claim_use_of(const struct iam_policy *policy, enum iam_key key, struct bytes name);

/* ---- judging ---- */

struct judge {
    const struct iam_question *question;
    bool failed;      /* something was too long to be judged */
    bool lacks_facts; /* a partial question does not have what was asked */
    bool is_fleeting; /* something was asked that the next request may answer otherwise */
    struct subject action, resource, value;
    uint16_t expanded[TEMPLATE_TEXT_MAX];
};

/* What the request says of a key; count 0: nothing. `room` is for one value. */
const struct bytes *judge_values(struct judge *judge, enum iam_key key, struct bytes tag,
                                 struct bytes *room, uint32_t *out_count);

bool fact_is_named(const struct iam_fact *fact, enum iam_key key, struct bytes tag);
/* Whether a request can have it with tags that differ only in case, such as "env" and "Env". */
bool key_has_spellings(enum iam_key key);

enum match { MATCH_NO, MATCH_YES, MATCH_UNKNOWN /* a variable is not in the request */ };

/* The pattern with its variables filled in. */
enum match judge_matches(struct judge *judge, const struct template *pattern,
                         struct subject *subject);

/* That pattern, as tokens in `expanded`. False: a variable is not in the request. */
bool judge_expand(struct judge *judge, const struct template *pattern, bool is_folded,
                  size_t *out_count);

/* Whether it is true of a request that does not have its key. */
bool condition_holds_without(const struct condition *condition);
/* Whether it holds only for a key that is present, and whose text matches one of its values. */
bool condition_demands_value(const struct condition *condition);

bool judge_conditions(struct judge *judge, const struct statement *statement);
