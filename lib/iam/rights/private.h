/* What the files of this folder share. */
#pragma once

#include "lib/iam/rights/rights.h"

enum {
    POLICIES_MAX = 512,
    REMEMBERED = 1024,
    REMEMBERED_BYTES = 208,
    REMEMBERED_NAME_BYTES = 72,
    REMEMBERED_ACTION_BYTES = 56
};

#define PROVIDER_ARN_FORMAT "arn:aws:iam::%s:oidc-provider/%s"

/* A row, and what follows from it. */
struct holder {
    Weir__RightsRow *row;
    struct iam_policy **own; /* of its documents; of a policy the one that is in force */
    size_t own_count;
    bool is_broken; /* one of them cannot be read: nobody who has it may do anything */

    /* Everything that its caller may go by; made anew when any row has changed. */
    const struct iam_policy **all;
    size_t all_count;
    const struct iam_policy *boundary;
    uint64_t all_at; /* of rights->changes; 0: never */
    bool all_broken;
};

struct holders {
    struct holder **holder; /* by name */
    size_t count, capacity;
    size_t bytes; /* the sum of rights_row_bytes() */
};

struct remembered {
    const struct holder *holder; /* NULL: root, or anybody before there are rights */
    enum rights_caller_kind kind;
    uint64_t changes, day; /* of the request */
    uint32_t origin;       /* a hash of its door, address and access key */
    bool is_change;
    struct iam_decision decision;
    char action[REMEMBERED_ACTION_BYTES];
    char name[REMEMBERED_NAME_BYTES], resource[REMEMBERED_BYTES];
};

enum { KINDS = 12 }; /* of rows; the first is none */

struct rights {
    struct holders of[KINDS];
    uint64_t version, changes;
    bool is_every_account; /* accounts.h */
    struct iam_policy **builtin;
    struct remembered *remembered;
    struct document *documents; /* of resources and sessions, as they were last seen */
    struct last_signer {
        struct arena arena;
        struct bytes token; /* of a role */
        struct rights_caller caller;
    } signer;
    void (*note)(void *context, const struct rights_request *request,
                 const struct iam_decision *decision);
    void *context; /* its own */
};

struct holder *rights_holder(const struct rights *rights, Weir__RightsRow__Kind kind,
                             const char *name);

/* Makes `all` current. False: out of memory, or something in it cannot be read. */
bool holder_gather(struct rights *rights, struct holder *holder);

/* A document that somebody else keeps, compiled. NULL: it cannot be read. */
enum document_use {
    DOCUMENT_OF_STREAM,
    DOCUMENT_OF_CONSUMER,
    DOCUMENT_STORED, /* of a stream, and behind it of a consumer */
    DOCUMENT_OF_SESSION = DOCUMENT_STORED + 2,
    DOCUMENT_OF_ROLE, /* who may assume it */
    DOCUMENT_USES
};
/* The policy of that ARN; NULL: there is none, or it cannot be read. */
const struct iam_policy *rights_policy(const struct rights *rights, const char *arn);
const struct iam_policy *rights_document(struct rights *rights, const char *text,
                                         enum document_use use);
void rights_documents_free(struct rights *rights);

/* The facts of a request. `row` is its caller's, `key` its resource's; each may be NULL. */
enum { FACTS_MAX = 320 };
struct facts {
    struct iam_fact fact[FACTS_MAX];
    size_t count;
    struct bytes single[FACTS_MAX], keys[FACTS_MAX], aliases[RIGHTS_KEY_ALIASES_MAX + 1];
    char now[32], epoch[24], issued[32], id[96], service[64], called_via[32];
    char provider[320], subject_key[264];
    bool are_too_many;
};
void facts_make(struct facts *facts, const struct rights_request *request,
                const Weir__RightsRow *row, const Weir__RightsRow *key);
