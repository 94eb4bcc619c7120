/* What the files of this folder share. */
#pragma once

#include "broker/kafka/access/authorize.h"
#include "broker/kafka/access/sasl.h"

enum {
    AGENT_BYTES = 128,
    ALLOWANCES = 32,
    COMMIT_RUNS = 16,
    RESOURCE_TYPE_TOPIC = 2, /* in requests about settings */
};

/* A put or read that was allowed. It holds until the metadata or the rights change, and for the
 * second in which it was decided, since conditions can name the time. */
struct allowance {
    uint32_t stream;
    enum access_rule rule;
    uint64_t changes, second;
};

/* A loop's state. */
struct access_loop {
    uint64_t changes;   /* of the metadata and the rights */
    uint32_t exchanges; /* of web_token.c, that the controllers have yet to answer */
};

/* Who has logged in. */
struct identity {
    struct sigv4_result signer; /* `is_foreign`: the user of `weir dev`, without a key */
    struct rights_caller who;   /* its name is NULL before the first login */
    uint64_t until_ms;          /* the session's end, on kafka_now_ms(); or UINT64_MAX */
    struct arena arena;
    struct allowance allowed[ALLOWANCES]; /* by the stream's ID */
};

enum login_phase {
    LOGIN_NONE,
    LOGIN_SCRAM_FIRST, /* these four name the message that is awaited */
    LOGIN_SCRAM_FINAL,
    LOGIN_TOKEN,
    LOGIN_MSK,
    LOGIN_DONE,
};

/* A connection's state. */
struct caller {
    struct identity identity;
    enum login_phase phase;
    struct scram_exchange exchange;
    struct arena exchange_arena;
    uint64_t keys_version, checked_ms; /* when its key was last found enabled */
    uint32_t named_at;                 /* parameters.c: where the last search ended */
    char agent[AGENT_BYTES];           /* from its first client ID */
    struct commit_run {
        uint64_t group, until_ms;
    } runs[COMMIT_RUNS]; /* of commits from outside a group, by the hash of its name */
};

static inline struct caller *caller_of(const struct kafka_connection *c)
{
    return c->state[KAFKA_PART_ACCESS];
}

/* caller.c */
enum standing { STANDING_GOOD, STANDING_IN_DOUBT, STANDING_EXPIRED, STANDING_REVOKED };
enum standing caller_standing(const struct kafka_connection *c);
/* From where and when a request came, but not from whom. */
struct rights_request caller_origin(const struct kafka_request *r);

/* login.c */
void login_handshake(struct kafka_request *r);
void login_authenticate(struct kafka_request *r);

/* web_token.c: what the controllers have made of a provider's token. It is in the request's arena. */
struct web_session {
    enum status status; /* OK; DENIED with `refusal`; UNAVAILABLE */
    const char *access_key, *refusal;
    struct bytes token;  /* of the role's session */
    uint64_t expires_ms; /* of the provider's token */
    bool may_act;        /* the message has no authorization ID, or the token's subject */
};
/* Calls `done`, perhaps before it returns, with a struct web_session in r->state. False, without
 * `done`: too many tokens are being checked, or out of memory. */
bool web_token_exchange(struct kafka_request *r, const struct sasl_bearer *bearer,
                        kafka_step *done);

/* guard.c */
bool guard_may_respond(const struct kafka_request *r);
bool guard_may_call(const struct kafka_request *r);

/* parameters.c: what a request asks to change of one stream, for the audit log. */
struct change {
    const struct kafka_request *request;
    const char *name;
};
/* `input` is a struct change. */
void change_write_parameters(const void *input, struct json *out);
