/* SaslHandshake and SaslAuthenticate. A login that fails closes the connection. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/random.h"
#include "broker/gateway/keys/keys.h"
#include "broker/gateway/service.h"
#include "broker/kafka/access/private.h"
#include "lib/aws/role_token.h"
#include "proto/schema/in_arena.h"

#define SCRAM       "SCRAM-SHA-512"
#define OAUTHBEARER "OAUTHBEARER"
#define MSK         "AWS_MSK_IAM"
#define CONNECT     SIGNING_KAFKA_NAME ":Connect"

#define MSK_REPLY "{\"version\":\"" SASL_MSK_VERSION "\",\"request-id\":\"weir\"}"

/* For an unknown key and a wrong secret alike. */
#define INVALID_CREDENTIALS "Authentication failed: the access key or its secret is not valid."

enum {
    REFUSAL_DELAY_MS = 100, /* as in Kafka */
    KEY_WAIT_MS = 500,      /* for a key that may be newer than this broker knows */
    VERIFIER_WAIT_MS = 8000,
    CHECK_BYTES_MAX = 1024 * 1024,
};

/* One check of a proof or token. */
struct check {
    struct arena arena;
    enum status status; /* INVALID with `error`; UNAVAILABLE: it cannot be told yet */
    struct api_error error;
    bool is_mismatch; /* the key is unknown, or the secret wrong */
    bool is_audited;  /* the controllers have recorded the refusal */
    struct bytes claimed_key;
    struct sigv4_result signer;
    uint64_t expires_ms; /* in cluster time; 0: never */
    struct bytes reply;
};

static void check_release(struct check *c)
{
    arena_release(&c->arena);
}

static void refuse(struct check *c, enum exception exception, const char *text)
{
    c->status = api_error_set(&c->error, &c->arena, exception, "%s", text);
}

/* ---- SaslHandshake ---- */

static enum kafka_error begin_login(struct kafka_request *r)
{
    struct caller *caller = caller_of(r->connection);
    const char *mechanism = r->in.sasl_handshake.mechanism;
    bool is_scram = strcmp(mechanism, SCRAM) == 0, is_msk = strcmp(mechanism, MSK) == 0;
    /* As in Kafka, only a session that ends can be renewed, and only by a token. */
    bool is_renewal = caller->phase == LOGIN_DONE && caller->identity.until_ms != UINT64_MAX;
    if (caller->phase != LOGIN_NONE && !is_renewal) {
        return KAFKA_ILLEGAL_SASL_STATE;
    }
    if (strcmp(mechanism, OAUTHBEARER) != 0 && !is_msk && (!is_scram || is_renewal)) {
        return KAFKA_UNSUPPORTED_SASL_MECHANISM;
    }
    if (r->header.version == 0) {
        kafka_expect_bare_sasl(r->connection);
    }
    caller->phase = is_scram ? LOGIN_SCRAM_FIRST : is_msk ? LOGIN_MSK : LOGIN_TOKEN;
    return KAFKA_NONE;
}

void login_handshake(struct kafka_request *r)
{
    static const char *mechanisms[] = {SCRAM, OAUTHBEARER, MSK};
    struct kafka_sasl_handshake_response *out = &r->out.sasl_handshake;
    enum kafka_error error = begin_login(r);
    out->error_code = (int16_t)error;
    out->mechanisms.at = mechanisms;
    out->mechanisms.count = sizeof(mechanisms) / sizeof(*mechanisms);
    if (error == KAFKA_UNSUPPORTED_SASL_MECHANISM) {
        kafka_disconnect(r->connection, "the client asked for another SASL mechanism than " SCRAM
                                        ", " OAUTHBEARER " or " MSK);
    } else if (error != KAFKA_NONE && caller_of(r->connection)->phase != LOGIN_DONE) {
        kafka_disconnect(r->connection, "the client sent SaslHandshake twice");
    }
    kafka_respond(r);
}

/* ---- the mechanisms ---- */

static void check_proof(struct kafka_request *r, struct check *c)
{
    const struct scram_exchange *exchange = &caller_of(r->connection)->exchange;
    struct scram_final final;
    struct scram_verifier verifier = {0}; /* an unknown user takes the same steps, with this one */
    c->claimed_key = exchange->user;
    if (!sasl_read_scram_final(r->in.sasl_authenticate.auth_bytes, &final)) {
        refuse(c, EXCEPTION_INCOMPLETE_SIGNATURE, "SCRAM's final message is malformed.");
        return;
    }
    (void)snprintf(c->signer.access_key, sizeof(c->signer.access_key), "%.*s",
                   PRINT_BYTES(exchange->user));
    enum sigv4_key found =
        keys_verifier(r->kafka->options.keys, c->signer.access_key, &verifier, c->signer.principal);
    c->status = sasl_end_scram(exchange, &final, &verifier, &c->arena, &c->reply);
    explicit_bzero(&verifier, sizeof(verifier));
    if (found == SIGV4_KEY_UNAVAILABLE) {
        c->status = STATUS_UNAVAILABLE;
    } else if (found != SIGV4_KEY_FOUND) {
        c->is_mismatch = true;
        refuse(c, EXCEPTION_UNRECOGNIZED_CLIENT, "The access key is unknown or disabled.");
    } else if (c->status == STATUS_DENIED) {
        c->is_mismatch = true;
        refuse(c, EXCEPTION_INVALID_SIGNATURE, "The password is not the access key's secret.");
    }
}

static enum sigv4_key find_signing_key(const char *access_key, const char *date, struct bytes token,
                                       uint8_t key[SIGV4_KEY_BYTES],
                                       char principal[SIGV4_PRINCIPAL_BYTES], void *kafka)
{
    const struct verify_source *source = &((const struct kafka *)kafka)->broker->signatures;
    return source->signing_key(SIGNING_KAFKA, access_key, date, token, key, principal,
                               source->context);
}

/* Of temporary credentials whose token has been verified. UINT64_MAX: they are permanent. */
static uint64_t credentials_end_ms(struct bytes token, struct arena *arena)
{
    struct session_token of_user;
    struct bytes message;
    if (!role_token_is(token)) {
        return token.size > 0 && session_token_parse(token, &of_user) == STATUS_OK
                   ? of_user.expires_s * 1000
                   : UINT64_MAX;
    }
    const Weir__RoleSession *session =
        role_token_read(token, arena, &message) == STATUS_OK
            ? weir__role_session__unpack(IN_ARENA(arena), message.size, message.data)
            : NULL;
    return session != NULL ? session->expires_ms : UINT64_MAX;
}

static void check_token(struct kafka_request *r, struct check *c)
{
    struct kafka *k = r->kafka;
    const struct bytes message = r->in.sasl_authenticate.auth_bytes;
    bool is_msk = caller_of(r->connection)->phase == LOGIN_MSK;
    struct sasl_bearer bearer = {0};
    struct bytes url;
    if (is_msk ? sasl_msk_url(message, &c->arena, &url) != STATUS_OK
               : !sasl_read_bearer(message, &bearer) ||
                     sasl_token_url(bearer.token, &c->arena, &url) != STATUS_OK) {
        refuse(
            c, EXCEPTION_INCOMPLETE_SIGNATURE,
            "The message has no token of AWS's signers for MSK, and none of an OpenID Connect provider.");
        return;
    }
    const struct sigv4_rules rules = {.region = gateway_region(k->options.gateway),
                                      .service = SIGNING_KAFKA_NAME,
                                      .is_dev = k->options.is_dev,
                                      .now_ms = gateway_wall_ms(k->options.gateway),
                                      .skew_ms = k->broker->signatures.skew_ms,
                                      .lookup = find_signing_key,
                                      .data = k};
    struct sigv4_presigned verified;
    c->status = sigv4_verify_presigned(url, CONNECT, &rules, &c->arena, &verified, &c->error);
    c->claimed_key = verified.claimed_key;
    c->is_mismatch = verified.is_mismatch;
    if (c->status != STATUS_OK) {
        return;
    }
    c->signer = verified.caller;
    if (is_msk) {
        c->reply = bytes_of_string(MSK_REPLY);
    }
    c->expires_ms = min_u64(verified.expires_ms, credentials_end_ms(c->signer.token, &c->arena));
    if (bearer.acts_as.size > 0 &&
        !bytes_equal(bearer.acts_as, bytes_of_string(c->signer.principal))) {
        refuse(c, EXCEPTION_INVALID_SIGNATURE, "The authorization ID is not the token's user.");
    }
}

/* The session is checked like one that a client brings, since each later request does that too. */
static void check_web_session(struct kafka_request *r, struct check *c)
{
    const struct web_session *session = r->state;
    char date[SIGV4_DATE_BYTES];
    uint8_t key[SIGV4_KEY_BYTES];
    if (session->status == STATUS_DENIED) {
        c->is_audited = true;
        refuse(c, EXCEPTION_UNRECOGNIZED_CLIENT, session->refusal);
        return;
    }
    if (!session->may_act) {
        refuse(c, EXCEPTION_INVALID_SIGNATURE, "The authorization ID is not the token's subject.");
        return;
    }
    (void)snprintf(c->signer.access_key, sizeof(c->signer.access_key), "%s", session->access_key);
    c->claimed_key = bytes_of_string(c->signer.access_key);
    c->signer.token = session->token;
    c->expires_ms = min_u64(session->expires_ms, credentials_end_ms(session->token, &c->arena));
    sigv4_date(gateway_wall_ms(r->kafka->options.gateway), date);
    enum sigv4_key found = find_signing_key(c->signer.access_key, date, session->token, key,
                                            c->signer.principal, r->kafka);
    explicit_bzero(key, sizeof(key));
    c->status = found == SIGV4_KEY_FOUND ? STATUS_OK : STATUS_UNAVAILABLE;
}

/* ---- the end of a login ---- */

/* Clients retry after a closed connection, but not after an error. */
static void give_up(struct kafka_request *r, const char *why)
{
    kafka_disconnect(r->connection, "%s", why);
    kafka_respond_nothing(r);
}

/* A bare response has no room for an error, and an empty one would mean success. */
static void respond_and_close(struct kafka_request *r)
{
    kafka_disconnect(r->connection, "%s", r->out.sasl_authenticate.error_message);
    (r->header.is_bare ? kafka_respond_nothing : kafka_respond)(r);
}

/* Only the audit log tells an unknown key from a wrong secret. */
static void fail(struct kafka_request *r, const struct check *c)
{
    struct kafka_sasl_authenticate_response *out = &r->out.sasl_authenticate;
    if (!c->is_audited) {
        rights_note_unverified(r->kafka->broker->rights, caller_origin(r), SIGNING_KAFKA_NAME,
                               c->claimed_key, exception_name(c->error.exception), c->error.text);
    }
    const struct bytes text =
        c->is_mismatch
            ? bytes_of_string(INVALID_CREDENTIALS)
            : arena_format(&r->arena, "Authentication failed: %.*s", PRINT_BYTES(c->error.text));
    out->error_code = KAFKA_SASL_AUTHENTICATION_FAILED;
    out->error_message = text.data != NULL ? (const char *)text.data : INVALID_CREDENTIALS;
    kafka_wait(r, KAFKA_NO_VERSION, REFUSAL_DELAY_MS, respond_and_close);
}

/* Sessions of one role may have different names. */
static bool keeps_caller(const struct caller *caller, const struct check *c)
{
    const char *old = caller->identity.signer.principal, *new = c->signer.principal;
    bool is_renewal = caller->identity.who.name != NULL && caller->identity.until_ms != UINT64_MAX;
    return !is_renewal || strncmp(old, new, strcspn(old, "/") + 1) == 0;
}

static void succeed(struct kafka_request *r, const struct check *c)
{
    struct caller *caller = caller_of(r->connection);
    struct identity *identity = &caller->identity;
    struct kafka_sasl_authenticate_response *out = &r->out.sasl_authenticate;
    uint64_t wall_ms = gateway_wall_ms(r->kafka->options.gateway);
    uint64_t life_ms = c->expires_ms == 0 ? 0 : max_u64(c->expires_ms, wall_ms + 1) - wall_ms;
    arena_release(&identity->arena);
    *identity = (struct identity){.signer = c->signer};
    identity->signer.token =
        c->signer.token.size > 0 ? arena_copy(&identity->arena, c->signer.token) : c->signer.token;
    identity->until_ms = life_ms == 0 ? UINT64_MAX : kafka_now_ms(r->kafka) + life_ms;
    caller->keys_version = UINT64_MAX; /* the next request looks the key up, and notes its use */
    if (!rights_signer(identity->signer.principal, identity->signer.token, &identity->arena,
                       &identity->who) ||
        identity->arena.failed) {
        identity->who = (struct rights_caller){.kind = RIGHTS_USER, .name = ""};
        give_up(r, "out of memory");
    } else if (kafka_admit(r->connection, identity->signer.principal, identity->until_ms) !=
               STATUS_OK) {
        give_up(r, "the user has too many connections");
    } else {
        caller->phase = LOGIN_DONE;
        arena_release(&caller->exchange_arena);
        out->auth_bytes = c->reply;
        out->session_lifetime_ms = (int64_t)life_ms;
        kafka_respond(r);
    }
}

/* The key may be newer than this broker knows. A wrong secret waits in the same way, or the time
 * would tell them apart. */
static bool key_may_come(const struct kafka_request *r, const struct check *c)
{
    const struct verify_source *source = &r->kafka->broker->signatures;
    uint64_t waited_ms = kafka_now_ms(r->kafka) - r->came_ms;
    if (r->connection->is_closed || r->kafka->phase != KAFKA_SERVING) {
        return false;
    }
    return c->status == STATUS_UNAVAILABLE
               ? waited_ms < VERIFIER_WAIT_MS
               : c->is_mismatch && waited_ms < KEY_WAIT_MS && source->ask_keys(source->context);
}

static void check_credentials(struct kafka_request *r)
{
    const struct caller *caller = caller_of(r->connection);
    AUTO(check_release) struct check c = {.arena.limit = CHECK_BYTES_MAX};
    if (r->state != NULL) {
        check_web_session(r, &c);
    } else {
        (caller->phase == LOGIN_SCRAM_FINAL ? check_proof : check_token)(r, &c);
    }
    if (c.status == STATUS_OK && !keeps_caller(caller, &c)) {
        refuse(&c, EXCEPTION_INVALID_SIGNATURE, "A connection cannot change its user or role.");
    }
    if (c.status == STATUS_OK) {
        succeed(r, &c);
    } else if (key_may_come(r, &c)) {
        kafka_wait(r, KAFKA_NO_VERSION, VERIFY_WAIT_MS, check_credentials);
    } else if (c.status == STATUS_INVALID) {
        fail(r, &c);
    } else {
        give_up(r, c.status == STATUS_UNAVAILABLE
                       ? "the login cannot be checked until the controllers have answered"
                       : status_text(c.status));
    }
}

static void on_web_session(struct kafka_request *r)
{
    const struct web_session *session = r->state;
    if (r->connection->is_closed || session->status == STATUS_UNAVAILABLE) {
        give_up(r,
                "the token cannot be checked until the controllers and its provider have answered");
    } else {
        check_credentials(r);
    }
}

/* A provider's token has dots, which the base64 of MSK's tokens never has. */
static void check_bearer(struct kafka_request *r)
{
    struct sasl_bearer bearer;
    if (!sasl_read_bearer(r->in.sasl_authenticate.auth_bytes, &bearer) ||
        memchr(bearer.token.data, '.', bearer.token.size) == NULL) {
        check_credentials(r);
    } else if (!web_token_exchange(r, &bearer, on_web_session)) {
        give_up(r, "too many tokens are being checked");
    }
}

/* ---- SaslAuthenticate ---- */

static void challenge(struct kafka_request *r)
{
    struct caller *caller = caller_of(r->connection);
    struct scram_first first;
    uint8_t noise[SASL_NOISE_BYTES];
    if (!sasl_read_scram_first(r->in.sasl_authenticate.auth_bytes, &first)) {
        AUTO(check_release) struct check c = {0};
        refuse(&c, EXCEPTION_INCOMPLETE_SIGNATURE, "SCRAM's first message is malformed.");
        fail(r, &c);
        return;
    }
    random_fill(noise, sizeof(noise));
    if (!sasl_begin_scram(&first, noise, &caller->exchange_arena, &caller->exchange)) {
        give_up(r, "out of memory");
        return;
    }
    caller->phase = LOGIN_SCRAM_FINAL;
    r->out.sasl_authenticate.auth_bytes = caller->exchange.server_first;
    kafka_respond(r);
}

void login_authenticate(struct kafka_request *r)
{
    struct kafka_sasl_authenticate_response *out = &r->out.sasl_authenticate;
    switch (caller_of(r->connection)->phase) {
    case LOGIN_SCRAM_FIRST:
        challenge(r);
        break;
    case LOGIN_TOKEN:
        check_bearer(r);
        break;
    case LOGIN_SCRAM_FINAL:
    case LOGIN_MSK:
        check_credentials(r);
        break;
    case LOGIN_NONE:
    case LOGIN_DONE:
        out->error_code = KAFKA_ILLEGAL_SASL_STATE;
        out->error_message = "SaslAuthenticate must follow SaslHandshake.";
        (r->connection->is_admitted ? kafka_respond : respond_and_close)(r);
        break;
    }
}
