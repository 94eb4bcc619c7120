/* A connection's caller, and whether its next request is served. */
#include <stdio.h>
#include <stdlib.h>

#include "base/dev_cluster.h"
#include "broker/gateway/keys/keys.h"
#include "broker/gateway/service.h"
#include "broker/kafka/access/private.h"

enum { KEY_CHECK_EVERY_MS = 1000 }; /* and whenever the keys have changed */

struct rights_request caller_origin(const struct kafka_request *r)
{
    const struct kafka_connection *c = r->connection;
    const struct gateway *gateway = r->kafka->options.gateway;
    struct caller *caller = caller_of(c);
    if (caller->agent[0] == '\0') {
        (void)snprintf(caller->agent, sizeof(caller->agent), "kafka/%.120s", r->header.client_id);
    }
    return (struct rights_request){.account = gateway_account(gateway),
                                   .region = gateway_region(gateway),
                                   .source = c->source,
                                   .door = c->door,
                                   .is_secure =
                                       c->listener->tls != NULL || r->kafka->options.is_dev,
                                   .now_ms = gateway_wall_ms(gateway),
                                   .user_agent = bytes_of_string(caller->agent)};
}

/* A key whose signing keys are merely missing for today is still enabled. */
static enum standing check_key(const struct kafka *k, const struct sigv4_result *signer)
{
    const struct verify_source *source = &k->broker->signatures;
    char date[SIGV4_DATE_BYTES], principal[SIGV4_PRINCIPAL_BYTES];
    uint8_t key[SIGV4_KEY_BYTES];
    sigv4_date(source->wall_ms(source->context), date);
    enum sigv4_key found = source->signing_key(SIGNING_KAFKA, signer->access_key, date,
                                               signer->token, key, principal, source->context);
    explicit_bzero(key, sizeof(key));
    if (found == SIGV4_KEY_UNKNOWN || found == SIGV4_KEY_EXPIRED) {
        return found == SIGV4_KEY_UNKNOWN ? STANDING_REVOKED : STANDING_EXPIRED;
    }
    if (source->key_used != NULL) {
        source->key_used(signer, SIGNING_KAFKA_NAME, source->context);
    }
    return STANDING_GOOD;
}

enum standing caller_standing(const struct kafka_connection *c)
{
    const struct kafka *k = c->kafka;
    const struct verify_source *source = &k->broker->signatures;
    struct caller *caller = caller_of(c);
    uint64_t now_ms = kafka_now_ms(k), version = keys_version(k->options.keys);
    if (!source->knows_metadata(source->context)) {
        return STANDING_IN_DOUBT;
    }
    if (now_ms >= caller->identity.until_ms) {
        return STANDING_EXPIRED;
    }
    if (caller->identity.signer.is_foreign ||
        (version == caller->keys_version && now_ms < caller->checked_ms + KEY_CHECK_EVERY_MS)) {
        return STANDING_GOOD;
    }
    enum standing standing = check_key(k, &caller->identity.signer);
    if (standing == STANDING_GOOD) {
        caller->keys_version = version;
        caller->checked_ms = now_ms;
    }
    return standing;
}

/* ---- before each request ---- */

/* `weir dev` gives its user a policy as the last step of its start. */
static bool is_dev_starting(const struct kafka *k)
{
    const Weir__RightsRow *user =
        k->options.is_dev ? rights_find(k->broker->rights, WEIR__RIGHTS_ROW__KIND__USER, DEV_USER)
                          : NULL;
    return k->options.is_dev && (user == NULL || user->n_attached == 0);
}

/* NULL: nothing. The listener has held the request back until this broker had current rights. */
static const char *what_is_against(const struct kafka_request *r)
{
    static const char *const reasons[] = {
        [STANDING_IN_DOUBT] = "this broker cannot check permissions now",
        [STANDING_EXPIRED] = "the client's session has ended",
        [STANDING_REVOKED] = "the client's access key was disabled or deleted"};
    const struct caller *caller = caller_of(r->connection);
    enum kafka_api api = r->header.api;
    if (caller == NULL) {
        return "out of memory";
    }
    if (is_dev_starting(r->kafka)) {
        return "weir dev is still starting, or its IAM user '" DEV_USER "' has lost its policy";
    }
    if (api == KAFKA_API_SASL_HANDSHAKE || api == KAFKA_API_SASL_AUTHENTICATE) {
        return NULL;
    }
    if (caller->phase != LOGIN_NONE && caller->phase != LOGIN_DONE) {
        return "the client sent another request during SASL's exchange";
    }
    return api == KAFKA_API_API_VERSIONS ? NULL : reasons[caller_standing(r->connection)];
}

/* An error would be fatal to most clients. After a closed connection they log in again. */
static bool may_serve(struct kafka_request *r)
{
    const char *reason = what_is_against(r);
    if (reason != NULL) {
        kafka_disconnect(r->connection, "%s", reason);
    }
    return reason == NULL;
}

/* ---- the part ---- */

static enum status open_loop(struct kafka *k, struct error *error)
{
    k->state[KAFKA_PART_ACCESS] = calloc(1, sizeof(struct access_loop));
    return k->state[KAFKA_PART_ACCESS] != NULL
               ? STATUS_OK
               : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

static void on_change(struct kafka *k)
{
    ((struct access_loop *)k->state[KAFKA_PART_ACCESS])->changes++;
}

static void free_loop(struct kafka *k)
{
    free(k->state[KAFKA_PART_ACCESS]);
}

static void on_connected(struct kafka_connection *c)
{
    struct caller *caller = calloc(1, sizeof(*caller));
    c->state[KAFKA_PART_ACCESS] = caller;
    if (caller == NULL || !c->kafka->options.is_dev) {
        return;
    }
    caller->identity = (struct identity){.signer = {.principal = DEV_USER, .is_foreign = true},
                                         .who = {.kind = RIGHTS_USER, .name = DEV_USER},
                                         .until_ms = UINT64_MAX};
    if (kafka_admit(c, DEV_USER, UINT64_MAX) != STATUS_OK) {
        kafka_disconnect(c, "the user " DEV_USER " has too many connections");
    }
}

static void free_connection(struct kafka_connection *c)
{
    struct caller *caller = caller_of(c);
    if (caller != NULL) {
        arena_release(&caller->identity.arena);
        arena_release(&caller->exchange_arena);
        free(caller);
    }
}

const struct kafka_part kafka_access_part = {
    .handlers = {[KAFKA_API_SASL_HANDSHAKE] = {.handle = login_handshake},
                 [KAFKA_API_SASL_AUTHENTICATE] = {.handle = login_authenticate}},
    .open = open_loop,
    .on_route_changed = on_change,
    .on_rights_changed = on_change,
    .free = free_loop,
    .on_connected = on_connected,
    .free_connection = free_connection,
    .may_serve = may_serve,
    .may_call = guard_may_call,
    .may_respond = guard_may_respond,
};
