#include "apps/console/core/sessions.h"

#include <stdio.h>

#include <openssl/crypto.h>

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/hex.h"
#include "base/random.h"
#include "base/trace.h"

enum { SIGN_IN_MS = 8000, VERIFY_EVERY_MS = 700, VERIFY_MS = 600 };

void token_make(char out[TOKEN_BYTES])
{
    uint8_t noise[TOKEN_BYTES / 2];
    random_fill(noise, sizeof(noise));
    hex_write(noise, sizeof(noise), out);
}

bool token_equals(const char token[TOKEN_BYTES], struct bytes given)
{
    return given.size == TOKEN_BYTES - 1 && CRYPTO_memcmp(token, given.data, given.size) == 0;
}

static enum weir_status identify(struct user_session *session, uint32_t timeout_ms,
                                 struct weir_identity **out, struct weir_error *error)
{
    static const struct weir_permission permissions[] = {{"weir:DescribeCluster", "*"},
                                                         {"weir:DescribeApplication", "*"},
                                                         {"weir:DescribeStatus", "*"}};
    enum weir_status status =
        weir_identity_get(session->client, permissions, 3, timeout_ms, out, error);
    if (status == WEIR_OK) {
        session->sees_cluster = (*out)->allowed[0] || (*out)->allowed[2];
        session->sees_all_teams = (*out)->allowed[0];
        session->sees_all_apps = (*out)->allowed[1];
    }
    session->rights.verified_ms = clock_steady_ms();
    return status;
}

/* libweir silences the log of its process whenever a handle is opened. */
static enum weir_status open_client(const struct weir_options *options,
                                    const struct weir_credentials *as, struct weir_client **out,
                                    struct weir_error *error)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    LOCKED(&lock);
    enum trace_level level = trace_get_level();
    enum weir_status status = weir_client_open_as(options, as, out, error);
    trace_set_level(level);
    return status;
}

/* The caller chooses the last part of an ARN of STS. */
static uint32_t owner_of(const char *arn)
{
    const char *end = strstr(arn, ":sts:") != NULL ? strrchr(arn, '/') : NULL;
    return crc32c(0, arn, end != NULL ? (size_t)(end - arn) : strlen(arn));
}

enum weir_status user_session_open(const struct weir_options *connection,
                                   const struct user_credentials *credentials, const char *source,
                                   const char *brokers, struct user_session **out,
                                   struct weir_error *error)
{
    const struct weir_credentials as = {.access_key_id = credentials->id,
                                        .secret_access_key = credentials->secret,
                                        .session_token = credentials->token,
                                        .source_address = source,
                                        .brokers = brokers};
    struct user_session *session = calloc(1, sizeof(*session));
    if (session == NULL) {
        *error = (struct weir_error){.status = WEIR_NO_MEMORY};
        return WEIR_NO_MEMORY;
    }
    session->credentials = *credentials;
    (void)snprintf(session->source, sizeof(session->source), "%s", source);
    token_make(session->id);
    token_make(session->csrf);
    list_init(&session->lives);
    (void)pthread_mutex_init(&session->rights.lock, NULL);
    (void)pthread_mutex_init(&session->health.lock, NULL);
    (void)pthread_mutex_init(&session->shards.lock, NULL);
    (void)pthread_mutex_init(&session->puts.lock, NULL);
    enum weir_status status = open_client(connection, &as, &session->client, error);
    if (status == WEIR_OK) {
        status = identify(session, SIGN_IN_MS, &session->identity, error);
    }
    if (status == WEIR_OK) {
        session->owner = owner_of(session->identity->arn);
        *out = session;
    } else {
        user_session_free(session);
    }
    return status;
}

void user_session_mark_personal(struct user_session *session)
{
    const char *name = strrchr(session->identity->arn, '/');
    CHECK(name != NULL);
    session->owner = crc32c(0, name, strlen(name));
    session->is_from_provider = true;
}

void user_session_free(struct user_session *session)
{
    if (session == NULL) {
        return;
    }
    weir_client_close(session->client);
    weir_identity_free(session->identity);
    weir_sizes_free(session->rights.apps);
    free(session->rights.groups);
    meter_release(&session->shards.meter);
    weir_traffic_free(session->shards.sample);
    weir_traffic_free(session->shards.previous);
    free(session->shards.rates);
    (void)pthread_mutex_destroy(&session->rights.lock);
    (void)pthread_mutex_destroy(&session->health.lock);
    (void)pthread_mutex_destroy(&session->shards.lock);
    (void)pthread_mutex_destroy(&session->puts.lock);
    explicit_bzero(session, sizeof(*session));
    free(session);
}

bool user_session_verify(struct user_session *session)
{
    LOCKED(&session->rights.lock);
    struct weir_identity *identity = NULL;
    /* While nobody responds, the last decision holds: that is when the console is needed most. */
    if (!session->has_ended && clock_steady_ms() >= session->rights.verified_ms + VERIFY_EVERY_MS &&
        identify(session, VERIFY_MS, &identity, NULL) == WEIR_DENIED) {
        session->has_ended = true;
    }
    weir_identity_free(identity);
    return !session->has_ended;
}

/* ---- the table ---- */

void sessions_init(struct sessions *sessions, uint64_t idle_ms)
{
    (void)pthread_mutex_init(&sessions->lock, NULL);
    list_init(&sessions->all);
    sessions->idle_ms = idle_ms;
}

/* Ends those whose time is over; returns the number of the others. */
static size_t expire(struct sessions *sessions)
{
    uint64_t steady_ms = clock_steady_ms(), unix_ms = clock_unix_ms();
    size_t count = 0;
    LIST_FOR_EACH (node, &sessions->all) {
        struct user_session *one = CONTAINER_OF(node, struct user_session, node);
        if (steady_ms >= one->used_ms + sessions->idle_ms ||
            unix_ms >= one->credentials.expires_ms) {
            one->has_ended = true;
        }
        count += !one->has_ended;
    }
    return count;
}

/* A session or a link. */
struct seat {
    uint32_t owner;
    uint64_t time_ms;
};

/* The oldest seat of the owner who has most, with the newcomer's. */
static size_t choose_seat(const struct seat *seats, size_t count, uint32_t newcomer)
{
    size_t chosen = 0, most = 0;
    for (size_t i = 0; i < count; i++) {
        size_t own = seats[i].owner == newcomer;
        for (size_t k = 0; k < count; k++) {
            own += seats[k].owner == seats[i].owner;
        }
        if (own > most || (own == most && seats[i].time_ms < seats[chosen].time_ms)) {
            chosen = i;
            most = own;
        }
    }
    return chosen;
}

static void make_room(struct sessions *sessions, uint32_t newcomer)
{
    struct user_session *open[SESSIONS_MAX];
    struct seat seats[SESSIONS_MAX];
    size_t count = 0;
    LIST_FOR_EACH (node, &sessions->all) {
        struct user_session *one = CONTAINER_OF(node, struct user_session, node);
        if (!one->has_ended && count < SESSIONS_MAX) {
            seats[count] = (struct seat){one->owner, one->used_ms};
            open[count++] = one;
        }
    }
    if (count == SESSIONS_MAX) {
        open[choose_seat(seats, count, newcomer)]->has_ended = true;
    }
}

void sessions_add(struct sessions *sessions, struct user_session *session)
{
    LOCKED(&sessions->lock);
    (void)expire(sessions);
    make_room(sessions, session->owner);
    session->calls = 1;
    session->used_ms = clock_steady_ms();
    list_push(&sessions->all, &session->node);
}

struct user_session *sessions_find(struct sessions *sessions, struct bytes id)
{
    LOCKED(&sessions->lock);
    (void)expire(sessions);
    LIST_FOR_EACH (node, &sessions->all) {
        struct user_session *one = CONTAINER_OF(node, struct user_session, node);
        if (token_equals(one->id, id) && !one->has_ended) {
            one->calls++;
            return one;
        }
    }
    return NULL;
}

size_t sessions_count(struct sessions *sessions)
{
    LOCKED(&sessions->lock);
    return expire(sessions);
}

unsigned sessions_owner_calls(struct sessions *sessions, const struct user_session *session)
{
    LOCKED(&sessions->lock);
    unsigned calls = 0;
    LIST_FOR_EACH (node, &sessions->all) {
        const struct user_session *one = CONTAINER_OF(node, struct user_session, node);
        calls += one->owner == session->owner ? one->calls : 0;
    }
    return calls;
}

bool sessions_take_quota(struct sessions *sessions, struct user_session *session, enum quota quota,
                         unsigned most, unsigned owner_most)
{
    LOCKED(&sessions->lock);
    unsigned used = 0;
    LIST_FOR_EACH (node, &sessions->all) {
        const struct user_session *one = CONTAINER_OF(node, struct user_session, node);
        used += one->owner == session->owner ? one->quotas[quota] : 0;
    }
    bool fits = session->quotas[quota] < most && used < owner_most;
    session->quotas[quota] += fits;
    return fits;
}

static struct user_session *remove_ended(struct sessions *sessions, bool all)
{
    LOCKED(&sessions->lock);
    (void)expire(sessions);
    LIST_FOR_EACH (node, &sessions->all) {
        struct user_session *one = CONTAINER_OF(node, struct user_session, node);
        if ((all || one->has_ended) && one->calls == 0) {
            list_remove(node);
            return one;
        }
    }
    return NULL;
}

void sessions_sweep(struct sessions *sessions, bool all)
{
    for (struct user_session *one; (one = remove_ended(sessions, all)) != NULL;) {
        user_session_free(one);
    }
    LOCKED(&sessions->lock);
    for (size_t i = 0; i < LINKS_MAX; i++) {
        struct sign_in_link *link = &sessions->links[i];
        if (link->until_ms != 0 && link->until_ms <= clock_steady_ms()) {
            explicit_bzero(link, sizeof(*link));
        }
    }
}

void sessions_add_link(struct sessions *sessions, const struct user_session *session,
                       char out_code[TOKEN_BYTES])
{
    LOCKED(&sessions->lock);
    struct seat seats[LINKS_MAX];
    size_t at = 0;
    for (; at < LINKS_MAX && sessions->links[at].until_ms != 0; at++) {
        seats[at] = (struct seat){sessions->links[at].owner, sessions->links[at].until_ms};
    }
    struct sign_in_link *link =
        &sessions->links[at < LINKS_MAX ? at : choose_seat(seats, at, session->owner)];
    link->until_ms = clock_steady_ms() + LINK_MS;
    link->owner = session->owner;
    link->credentials = session->credentials;
    token_make(link->code);
    memcpy(out_code, link->code, TOKEN_BYTES);
}

bool sessions_take_link(struct sessions *sessions, struct bytes code, struct user_credentials *out)
{
    LOCKED(&sessions->lock);
    for (size_t i = 0; i < LINKS_MAX; i++) {
        struct sign_in_link *link = &sessions->links[i];
        if (link->until_ms > clock_steady_ms() && token_equals(link->code, code)) {
            *out = link->credentials;
            explicit_bzero(link, sizeof(*link));
            return true;
        }
    }
    return false;
}
