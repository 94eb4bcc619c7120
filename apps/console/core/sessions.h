/* Signed-in users, each with a libweir handle that acts under the user's own permissions. Any thread. */
#pragma once

#include <stdatomic.h>

#include <weir/weir.h>

#include "apps/console/core/collector.h"
#include "apps/console/request/guard.h"

enum {
    SESSIONS_MAX = 64,
    LINKS_MAX = 64,
    LINK_MS = 15 * 60 * 1000,
    TOKEN_BYTES = 65, /* 256 bits in hexadecimal */
    SESSION_TOKEN_BYTES = 8192,
    PUTS_REMEMBERED = 32,
};

/* Always temporary ones: the secret of an access key is not kept. */
struct user_credentials {
    char id[WEIR_KEY_ID_BYTES], secret[WEIR_KEY_SECRET_BYTES], token[SESSION_TOKEN_BYTES];
    uint64_t expires_ms; /* Unix */
};

struct shard_rates {
    double in_bytes, in_records, out_bytes, iterator_age_ms;
};

/* What the cluster has told a session's own handle. */
struct own_findings {
    struct dated_findings flows, cluster; /* the latter is empty if `sees_all` */
    bool sees_all;   /* nothing is hidden from the user, so the collector's findings apply */
    bool is_partial; /* the user may not see all flows */
    uint64_t valid_until_ms; /* steady */
};

enum quota { QUOTA_SCANS, QUOTA_QUERIES, QUOTA_COMMANDS, QUOTAS };

struct user_session {
    /* Constant after sign-in. */
    char id[TOKEN_BYTES], csrf[TOKEN_BYTES], source[HTTP_SOURCE_BYTES];
    struct user_credentials credentials;
    struct weir_client *client;
    struct weir_identity *identity;
    uint32_t owner; /* the same for all sessions of a user, a role, or a person of the provider */
    bool is_from_provider;

    atomic_bool has_ended, sees_cluster, sees_all_teams, sees_all_apps;
    atomic_uint calls; /* it is not freed while there are any */
    atomic_uint quotas[QUOTAS];
    _Atomic uint64_t used_ms; /* clock_steady_ms() */
    struct list node, lives;  /* under sessions.lock */

    /* Each of these locks is held during a request to the cluster. */
    struct {
        pthread_mutex_t lock;
        uint64_t verified_ms, apps_ms, apps_generation;
        struct weir_sizes *apps; /* names the applications that the user can see */
        uint64_t *groups;        /* the same for Kafka's, by group_key() */
        size_t group_count;
    } rights;
    struct {
        pthread_mutex_t lock;
        uint64_t due_ms; /* steady */
        struct own_findings own;
    } health;
    struct shard_traffic { /* of the stream that was viewed last */
        pthread_mutex_t lock;
        uint32_t stream, count;
        uint64_t sampled_ms;
        struct meter meter;
        struct weir_traffic *sample, *previous;
        struct shard_rates *rates; /* by shard number */
    } shards;
    struct {
        pthread_mutex_t lock;
        size_t next;
        struct recent_put {
            uint64_t digest;
            bool is_stored; /* else its outcome is unknown */
            struct weir_position position;
        } recent[PUTS_REMEMBERED];
    } puts;
};

struct sessions {
    pthread_mutex_t lock;
    uint64_t idle_ms;
    struct list all;
    struct throttle throttle;
    struct sign_in_link {
        char code[TOKEN_BYTES];
        uint64_t until_ms; /* clock_steady_ms(); 0: free */
        uint32_t owner;
        struct user_credentials credentials;
    } links[LINKS_MAX];
};

void token_make(char out[TOKEN_BYTES]);
/* In constant time. */
bool token_equals(const char token[TOKEN_BYTES], struct bytes given);

/* Opens a handle and has the cluster verify the credentials. `brokers` is as in weir_credentials.
 * Blocks. DENIED, UNAVAILABLE. */
NODISCARD enum weir_status user_session_open(const struct weir_options *connection,
                                             const struct user_credentials *credentials,
                                             const char *source, const char *brokers,
                                             struct user_session **out, struct weir_error *error);
/* Before it is added: the provider has named the session, so it shares no limits with its role. */
void user_session_mark_personal(struct user_session *session);
/* For one that was not added. Blocks; NULL is fine. */
void user_session_free(struct user_session *session);
/* Asks the cluster again, unless it has just done so. Blocks. False: the session has ended. */
bool user_session_verify(struct user_session *session);

void sessions_init(struct sessions *sessions, uint64_t idle_ms);
/* Takes over the session and counts one call. At the limit, it replaces the least recently used one
 * of the owner who has most; if all have one, that of any. */
void sessions_add(struct sessions *sessions, struct user_session *session);
/* Counts a call, which the caller subtracts again. NULL: unknown, or ended. */
struct user_session *sessions_find(struct sessions *sessions, struct bytes id);
size_t sessions_count(struct sessions *sessions);
/* Of all sessions of this one's owner. */
unsigned sessions_owner_calls(struct sessions *sessions, const struct user_session *session);
/* Counts one more in session.quotas, which the caller subtracts again. False: the session has `most`
 * already, or all of its owner have `owner_most`. */
bool sessions_take_quota(struct sessions *sessions, struct user_session *session, enum quota quota,
                         unsigned most, unsigned owner_most);
/* Frees ended sessions, or all, unless they have calls. Blocks. */
void sessions_sweep(struct sessions *sessions, bool all);

/* At the limit, it replaces the oldest link of the owner who has most. */
void sessions_add_link(struct sessions *sessions, const struct user_session *session,
                       char out_code[TOKEN_BYTES]);
/* True once for each code that has not expired. */
bool sessions_take_link(struct sessions *sessions, struct bytes code, struct user_credentials *out);
