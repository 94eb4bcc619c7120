/* The rights of a cluster, as one process has them: its users, groups, roles and policies, and what
 * follows for a request. Brokers and controllers judge by the same rows with the same code.
 *
 * Version 0 has no rows yet: whoever is known may do everything, as before there were rights.
 *
 * No I/O, no clock. One home thread. */
#pragma once

#include "base/arena.h"
#include "base/door.h"
#include "lib/iam/iam.h"
#include "proto/schema/rights.pb-c.h"

struct rights;
struct json;

/* NULL when out of memory. */
struct rights *rights_new(void);
void rights_free(struct rights *rights); /* NULL is fine */

/* ---- rows ---- */

/* Takes over one that is new, changed or gone. NO_MEMORY: it has what it had. */
NODISCARD enum status rights_take(struct rights *rights, const Weir__RightsRow *row);
/* Forgets all rows. */
void rights_clear(struct rights *rights);
/* Forgets the rows of keys, which always come all together. */
void rights_clear_keys(struct rights *rights);
enum { RIGHTS_KEY_ALIASES_MAX = 50 };
/* All rows up to this version have been taken. RIGHTS_UNKNOWN: they have not, and nobody may do
 * anything. */
#define RIGHTS_UNKNOWN UINT64_MAX
void rights_set_version(struct rights *rights, uint64_t version);
uint64_t rights_version(const struct rights *rights);

/* NULL: there is none. Borrowed until the next rights_take(). */
const Weir__RightsRow *rights_find(const struct rights *rights, Weir__RightsRow__Kind kind,
                                   const char *name);
/* By name, from 0 on; NULL behind the last. */
const Weir__RightsRow *rights_at(const struct rights *rights, Weir__RightsRow__Kind kind,
                                 size_t index);
size_t rights_count(const struct rights *rights, Weir__RightsRow__Kind kind);

/* The name in "arn:aws:iam::ACCOUNT:policy/team/NAME"; NULL: this is no policy's ARN. */
const char *rights_policy_name(const char *arn);

/* Policies that are always there, as arn:aws:iam::aws:policy + path + name; sorted by name. */
struct rights_builtin {
    const char *path, *name, *description, *text;
    bool is_inert; /* it is about other services only, and allows nothing here */
};
extern const struct rights_builtin rights_builtins[];
extern const size_t rights_builtin_count;
/* By ARN; NULL. */
const struct rights_builtin *rights_builtin(const char *arn);
/* By name, with or without its path; NULL. */
const struct rights_builtin *rights_builtin_named(const char *name);

#define RIGHTS_BUILTIN_ARN  "arn:aws:iam::aws:policy/"
#define RIGHTS_CERTIFICATES "certificates" /* the group of certificates that are nobody's own */
/* Of those, the ones from before the upgrade to 2.0 and their renewals. They are in both groups. */
#define RIGHTS_EARLIER_CERTIFICATES "certificates-before-2.0"

/* ---- requests ---- */

enum { RIGHTS_SESSION_POLICIES_MAX = 10 }; /* by ARN */

struct rights_caller {
    enum rights_caller_kind {
        RIGHTS_ROOT, /* the certificate of an administrator */
        RIGHTS_USER, /* an access key, or a certificate that is a user's own */
        RIGHTS_CERTIFICATE,
        RIGHTS_SESSION,      /* temporary credentials of a role */
        RIGHTS_WEB_IDENTITY, /* the subject of a provider's token; it can only assume roles */
    } kind;
    bool is_earlier;       /* a certificate in the group RIGHTS_EARLIER_CERTIFICATES */
    const char *name;      /* of the user, certificate or role */
    const char *session;   /* its name */
    const char *policy;    /* JSON that narrows temporary credentials; NULL: none */
    char *const *policies; /* ditto, by their ARNs */
    size_t policy_count;
    uint64_t issued_ms;     /* when they were made; 0: these are none */
    Weir__Tag *const *tags; /* of the session, before the role's */
    size_t tag_count;
    const char *source_identity; /* who is behind the session; NULL or empty: it is not said */
    char *const *transitive;     /* keys of `tags` that pass to the next session of a role chain */
    size_t transitive_count;
    /* Of a web identity, and of the session that it was given; NULL or empty: neither. */
    const char *provider, *subject;
    char *const *person; /* of a session: the names of whoever began its role chain */
    size_t person_count;
    uint64_t signed_in_ms; /* when they did */
};

/* Who has signed a request: as the check of the signature calls them, and by what session token;
 * empty: none. It lives in the arena. False: out of memory. */
NODISCARD bool rights_signer(const char *principal, struct bytes token, struct arena *arena,
                             struct rights_caller *out);

/* The same for a connection, which asks again and again. It is valid until the next call with another
 * token. Out of memory it is a user who does not exist. */
struct rights_caller rights_connected(struct rights *rights, const char *principal,
                                      struct bytes token);

/* Whose a certificate of the role `user` is. `issued_ms` is the start of its validity; with UINT64_MAX,
 * the answer holds for a future certificate of that name. */
struct rights_caller rights_certificate(const struct rights *rights, const char *name,
                                        uint64_t issued_ms);

struct rights_request {
    struct rights_caller caller;
    const char *action;     /* "kinesis:PutRecord" */
    const char *operation;  /* weir:Operation: the action that implies this one; or NULL */
    const char *resource;   /* an ARN, or "*" */
    const char *other_arn;  /* of the same resource, which a statement may name instead; or NULL */
    const char *other_mark; /* as in struct iam_question; or NULL */
    const char *account, *region;
    const char *trust; /* of a role that is to be assumed: JSON; NULL: this is about no role */
    const char *policies[2]; /* of the resource: JSON; NULL or empty: none */
    bool are_stored[2];      /* that policy is from before there were rights */
    enum iam_scope scope;    /* of those policies */
    /* What conditions may ask for. */
    const char *source;      /* the client's address */
    const struct door *door; /* by which it came in; NULL: by one without a name */
    bool is_secure;
    uint64_t now_ms; /* cluster time */
    struct bytes user_agent, referer;
    Weir__Tag *const *resource_tags, *const *request_tags;
    size_t resource_tag_count, request_tag_count;
    const struct bytes *tag_keys; /* of what is being tagged or untagged, besides request_tags */
    size_t tag_key_count;
    const struct iam_fact *facts; /* of single services; they count before all others */
    size_t fact_count;
    bool is_partial; /* as in struct iam_question; an IAM_INCOMPLETE is not noted */
    /* A simulation: its lists replace the caller's own, where they are not empty. NULL: none. */
    const struct iam_policies *simulated;
    /* Of kms: actions for the records of a stream: the stream's ARN, and its key as it names it. */
    const char *via_stream, *via_key;
    /* For whoever watches. */
    const char *id;          /* of the request; NULL: it has none */
    const char *console;     /* that acts for the caller; NULL or empty: none */
    const char *access_key;  /* that has signed; NULL: none */
    struct bytes token;      /* of that key, if it is a temporary one */
    const char *certificate; /* the name in the caller's, if it has no key; or NULL */
    const char *error_code;  /* only from rights_note_unverified() */
    struct bytes error_text;
    struct bytes parameters; /* JSON; empty: write_parameters() has them */
    /* Writes the members of an object (parameters.h), only for changes. May be NULL. */
    void (*write_parameters)(const void *input, struct json *out);
    const void *input;
    /* ARNs that a change concerns besides `resource`, such as the source and the function of a
     * mapping. Each may be NULL. */
    const char *changed[2];
    const char *team; /* that owns the resource; NULL: none. Only the watcher sets it */
    bool is_probe;    /* nobody wants to do this, it is only asked whether they might */
};

/* Gives a request the policy of its stream (place 0) or consumer (1), as the metadata have it. */
static inline void rights_add_policy(struct rights_request *request, size_t place,
                                     const char *policy, bool binds)
{
    bool is_deleted = policy[0] == ' ' && policy[1] == '\0';
    request->policies[place] = is_deleted ? NULL : policy;
    request->are_stored[place] = !binds;
}

/* `note` hears of every decision but those that are like one before it that day, and allowed again;
 * of changes it always hears. */
void rights_watch(struct rights *rights,
                  void (*note)(void *context, const struct rights_request *request,
                               const struct iam_decision *decision),
                  void *context);

/* Tells the watcher of an administrator's request, which no policy decides. */
void rights_note_allowed(struct rights *rights, const struct rights_request *request);
/* Tells it of a request whose signature was refused. `request` says from where and when it came;
 * `access_key` is the one that it claims, and may be any text. */
void rights_note_unverified(struct rights *rights, struct rights_request request,
                            const char *service, struct bytes access_key, const char *code,
                            struct bytes text);
/* The same of any other credential. `request` has its error_code and error_text. */
void rights_note_refused(struct rights *rights, const struct rights_request *request);

/* Never allows what it cannot judge. Decisions that last are remembered. Servers use lib/access. */
struct iam_decision rights_decide(struct rights *rights, const struct rights_request *request);

enum { RIGHTS_TEXT_BYTES = 2048, RIGHTS_ARN_BYTES = 256 };

/* What the caller is told, in AWS's words; and the statement that would allow it. */
void rights_refusal(const struct rights_request *request, const struct iam_decision *decision,
                    char out[RIGHTS_TEXT_BYTES]);
/* "arn:aws:iam::111122223333:user/ann" */
void rights_caller_arn(const struct rights_caller *caller, const char *account,
                       char out[RIGHTS_ARN_BYTES]);
