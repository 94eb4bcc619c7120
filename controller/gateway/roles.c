#include "controller/gateway/roles.h"

#include <stdio.h>

#include "base/random.h"
#include "controller/gateway/iam/iam.h"
#include "controller/state/secret/secret.h"
#include "lib/aws/api_time.h"
#include "lib/aws/role_token.h"
#include "lib/oidc/flow.h"

enum {
    /* Clients send it with each request. The keys of later services come on top, so that a session
     * policy which fits once fits in every release. */
    MESSAGE_MAX = 3 * 1024,
    PERSON_MAX = JWT_SUBJECT_MAX + SSO_NAME_BYTES + 32, /* RoleSession.person and signed_in_ms */
    SERVICE_KEYS_MAX = (SIGNING_SERVICES - SIGNING_FIRST_SERVICES) *
                           (ROLE_SERVICE_KEYS_SEALED_BYTES + 7 /* tags and lengths */) +
                       SIGNING_NAMES_BYTES,
    AROUND_MS = 15 * 60 * 1000, /* how far clients' clocks may be off */
};
_Static_assert(MESSAGE_MAX + SERVICE_KEYS_MAX + PERSON_MAX <= ROLE_TOKEN_MESSAGE_MAX,
               "with so many services a session token is too long for released brokers");

#define SIGNING "signing sessions of roles"
#define OPENING "keys for sessions of roles"
#define SECRETS "secrets of sessions of roles"

/* ---- what follows from the cluster key ---- */

enum status role_verifiers_make(const struct controller *c, struct role_verifiers *out,
                                Weir__SigningKeys *reply)
{
    enum status status = STATUS_OK;
    reply->sessions = out->sessions;
    for (size_t i = 0; i < SECRET_RING_MAX && status == STATUS_OK; i++) {
        Weir__SigningKeys__Session *session = &out->session[i];
        uint8_t seed[SECRET_KEY_BYTES];
        weir__signing_keys__session__init(session);
        status = secret_derive(c->options.secrets, i, SIGNING, &session->id, seed);
        if (status == STATUS_OK) {
            status = role_token_public(seed, out->verifying[i]);
        }
        if (status == STATUS_OK) {
            status = secret_derive(c->options.secrets, i, OPENING, &session->id, out->opening[i]);
        }
        if (status == STATUS_OK) {
            session->verifying =
                (ProtobufCBinaryData){.data = out->verifying[i], .len = SECRET_KEY_BYTES};
            session->opening =
                (ProtobufCBinaryData){.data = out->opening[i], .len = SECRET_KEY_BYTES};
            out->sessions[i] = session;
            reply->n_sessions = i + 1;
        }
        secret_wipe(seed, sizeof(seed));
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* The secret is the access key's, as the cluster key has it. */
static enum status make_secret(const struct controller *c, size_t at, const char *access_key,
                               char out[TEMPORARY_SECRET_BYTES])
{
    uint8_t key[SECRET_KEY_BYTES];
    uint32_t id;
    enum status status = secret_derive(c->options.secrets, at, SECRETS, &id, key);
    status = status == STATUS_OK ? session_secret(key, bytes_of_string(access_key), out) : status;
    secret_wipe(key, sizeof(key));
    return status;
}

/* ---- checking ---- */

/* Which key of the ring it was signed with. DENIED: none. */
static enum status find_signer(const struct controller *c, struct bytes message, uint32_t id,
                               size_t *out)
{
    uint8_t seed[SECRET_KEY_BYTES], verifying[SECRET_KEY_BYTES];
    uint32_t one;
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK; i++) {
        status = secret_derive(c->options.secrets, i, SIGNING, &one, seed);
        if (status == STATUS_OK && one == id) {
            status = role_token_public(seed, verifying);
            secret_wipe(seed, sizeof(seed));
            *out = i;
            return status == STATUS_OK ? role_token_verify(message, verifying) : status;
        }
        secret_wipe(seed, sizeof(seed));
    }
    return status == STATUS_NOT_FOUND ? STATUS_DENIED : status;
}

static enum sigv4_key check(const struct controller *c, struct bytes message,
                            const Weir__RoleSession *session, const char *access_key,
                            char secret[TEMPORARY_SECRET_BYTES])
{
    size_t at = 0;
    enum status status = find_signer(c, message, session->key, &at);
    if (status == STATUS_OK && strcmp(session->access_key, access_key) != 0) {
        status = STATUS_DENIED;
    }
    if (status == STATUS_OK && session->expires_ms <= controller_clock_ms(c)) {
        return SIGV4_KEY_EXPIRED;
    }
    status = status == STATUS_OK ? make_secret(c, at, access_key, secret) : status;
    return status == STATUS_OK       ? SIGV4_KEY_FOUND
           : status == STATUS_DENIED ? SIGV4_KEY_UNKNOWN
                                     : SIGV4_KEY_UNAVAILABLE;
}

enum sigv4_key role_signing_key(const struct controller *c, const char *access_key,
                                const char *date, const char *region, const char *service,
                                struct bytes token, uint8_t out[SIGNING_KEY_BYTES],
                                char principal[SIGV4_PRINCIPAL_BYTES])
{
    struct arena arena = {.limit = (size_t)4 * ROLE_TOKEN_TEXT_MAX};
    struct bytes message = {0};
    char secret[TEMPORARY_SECRET_BYTES];
    enum sigv4_key found = SIGV4_KEY_UNKNOWN;
    Weir__RoleSession *session = role_token_read(token, &arena, &message) == STATUS_OK
                                     ? weir__role_session__unpack(NULL, message.size, message.data)
                                     : NULL;
    if (session != NULL) {
        found = check(c, message, session, access_key, secret);
        (void)snprintf(principal, SIGV4_PRINCIPAL_BYTES, "%.64s/%.64s", session->role,
                       session->name);
    }
    if (found == SIGV4_KEY_FOUND &&
        signing_key_derive(bytes_of_string(secret), date, region, service, out) != STATUS_OK) {
        found = SIGV4_KEY_UNAVAILABLE;
    }
    secret_wipe(secret, sizeof(secret));
    weir__role_session__free_unpacked(session, NULL);
    arena_release(&arena);
    return found;
}

/* ---- making ---- */

/* What brokers need of the secret: the keys of its days, for their services. */
struct sealed_keys {
    uint8_t first[ROLE_KEYS_SEALED_BYTES];
    struct later_keys {
        Weir__RoleSession__ServiceKeys message;
        uint8_t sealed[ROLE_SERVICE_KEYS_SEALED_BYTES];
    } later[SIGNING_SERVICES];
    Weir__RoleSession__ServiceKeys *list[SIGNING_SERVICES];
};

/* What the keys of one session are derived from, and sealed with. */
struct sealer {
    const char *access_key, *secret, *region;
    char date[ROLE_TOKEN_DAYS][SIGNING_DATE_BYTES];
    uint8_t opening[SECRET_KEY_BYTES];
};

static enum status seal_first_keys(const struct sealer *sealer, uint8_t out[ROLE_KEYS_SEALED_BYTES])
{
    struct role_keys keys = {0};
    uint8_t nonce[12];
    enum status status = STATUS_OK;
    random_fill(nonce, sizeof(nonce));
    for (size_t d = 0; d < ROLE_TOKEN_DAYS; d++) {
        memcpy(keys.day[d].date, sealer->date[d], SIGNING_DATE_BYTES);
        for (size_t s = 0; s < SIGNING_FIRST_SERVICES && status == STATUS_OK; s++) {
            status = signing_key_derive(bytes_of_string(sealer->secret), sealer->date[d],
                                        sealer->region, signing_services[s], keys.day[d].key[s]);
        }
    }
    if (status == STATUS_OK) {
        status = role_keys_seal(sealer->opening, sealer->access_key, nonce, &keys, out);
    }
    secret_wipe(&keys, sizeof(keys));
    return status;
}

static enum status seal_later_keys(const struct sealer *sealer, const char *service,
                                   struct later_keys *out)
{
    struct role_service_keys keys = {0};
    uint8_t nonce[12];
    enum status status = STATUS_OK;
    random_fill(nonce, sizeof(nonce));
    for (size_t d = 0; d < ROLE_TOKEN_DAYS && status == STATUS_OK; d++) {
        status = signing_key_derive(bytes_of_string(sealer->secret), sealer->date[d],
                                    sealer->region, service, keys.key[d]);
    }
    if (status == STATUS_OK) {
        status = role_service_keys_seal(sealer->opening, sealer->access_key, service, nonce, &keys,
                                        out->sealed);
    }
    secret_wipe(&keys, sizeof(keys));
    weir__role_session__service_keys__init(&out->message);
    out->message.service = (char *)(uintptr_t)service;
    out->message.sealed = (ProtobufCBinaryData){.data = out->sealed, .len = sizeof(out->sealed)};
    return status;
}

/* Fills `out`, and points the session's fields of keys to it. */
static enum status seal_keys(const struct controller *c, Weir__RoleSession *session,
                             const char *secret, struct sealed_keys *out)
{
    struct sealer sealer = {.access_key = session->access_key,
                            .secret = secret,
                            .region = watch_settings(c->watch)->region};
    uint32_t id;
    sigv4_date(session->issued_ms - AROUND_MS, sealer.date[0]);
    sigv4_date(session->expires_ms + AROUND_MS, sealer.date[1]);
    enum status status = secret_derive(c->options.secrets, 0, OPENING, &id, sealer.opening);
    status = status == STATUS_OK ? seal_first_keys(&sealer, out->first) : status;
    session->signing_keys = (ProtobufCBinaryData){.data = out->first, .len = sizeof(out->first)};
    session->service_keys = out->list;
    for (size_t s = SIGNING_FIRST_SERVICES; s < SIGNING_SERVICES && status == STATUS_OK; s++) {
        status = seal_later_keys(&sealer, signing_services[s], &out->later[s]);
        out->list[session->n_service_keys++] = &out->later[s].message;
    }
    secret_wipe(&sealer, sizeof(sealer));
    return status;
}

/* The bytes that count towards MESSAGE_MAX. */
static size_t counted_size(const Weir__RoleSession *session)
{
    Weir__RoleSession counted = *session;
    counted.n_service_keys = counted.n_person = 0;
    counted.signed_in_ms = 0;
    return weir__role_session__get_packed_size(&counted);
}

/* *out_text: the session token. */
static enum status make_token(const struct controller *c, struct arena *arena,
                              Weir__RoleSession *session, char secret[TEMPORARY_SECRET_BYTES],
                              struct bytes *out_text)
{
    uint8_t noise[TEMPORARY_NOISE_BYTES], seed[SECRET_KEY_BYTES];
    char unused[SESSION_TOKEN_BYTES];
    struct session_token named = {.owner = "-", .date = "-"};
    struct sealed_keys *sealed = arena_take(arena, sizeof(*sealed));
    random_fill(noise, sizeof(noise));
    if (sealed == NULL) {
        return STATUS_NO_MEMORY;
    }
    session_token_make(&named, noise, unused); /* its access key's id is what is wanted */
    session->access_key =
        (char *)(uintptr_t)arena_copy(arena, bytes_of_string(named.access_key)).data;
    enum status status = session->access_key == NULL
                             ? STATUS_NO_MEMORY
                             : secret_derive(c->options.secrets, 0, SIGNING, &session->key, seed);
    status = status == STATUS_OK ? make_secret(c, 0, session->access_key, secret) : status;
    status = status == STATUS_OK ? seal_keys(c, session, secret, sealed) : status;
    if (status == STATUS_OK && counted_size(session) > MESSAGE_MAX) {
        status = STATUS_LIMIT;
    }
    if (status == STATUS_OK) {
        size_t size = weir__role_session__get_packed_size(session);
        uint8_t *packed = arena_take(arena, size);
        status = packed == NULL ? STATUS_NO_MEMORY : STATUS_OK;
        if (status == STATUS_OK) {
            (void)weir__role_session__pack(session, packed);
            status = role_token_sign(bytes_of(packed, size), seed, arena, out_text);
        }
    }
    secret_wipe(seed, sizeof(seed));
    return status;
}

static void write_session(struct iam_call *call, const Weir__RoleSession *session,
                          const char *secret, struct bytes token)
{
    struct answer *answer = &call->answer;
    const Weir__RightsRow *role =
        rights_find(call->rights, WEIR__RIGHTS_ROW__KIND__ROLE, session->role);
    char arn[RIGHTS_ARN_BYTES];
    const struct rights_caller caller = {
        .kind = RIGHTS_SESSION, .name = session->role, .session = session->name};
    rights_caller_arn(&caller, call->by.account, arn);
    answer_object(answer, "Credentials");
    answer_text(answer, "AccessKeyId", session->access_key);
    answer_text(answer, "SecretAccessKey", secret);
    answer_text(answer, "SessionToken", (const char *)token.data);
    answer_time(answer, "Expiration", session->expires_ms);
    answer_end(answer);
    answer_object(answer, "AssumedRoleUser");
    answer_text(answer, "AssumedRoleId",
                (const char *)arena_format(call->arena, "%s:%s", role == NULL ? "" : role->id,
                                           session->name)
                    .data);
    answer_text(answer, "Arn", arn);
    answer_end(answer);
    answer_number(answer, "PackedPolicySize", 100 * counted_size(session) / MESSAGE_MAX);
    if (session->source[0] != '\0') {
        answer_text(answer, "SourceIdentity", session->source);
    }
}

void role_assume(const struct controller *c, struct iam_call *call, struct iam_web_token *web)
{
    Weir__RoleSession session = WEIR__ROLE_SESSION__INIT;
    char secret[TEMPORARY_SECRET_BYTES];
    struct bytes token = {0};
    if (web != NULL) {
        iam_assume_role_by_token(call, web, &session);
    } else {
        iam_assume_role(call, &session);
    }
    if (call->http != 0) {
        return;
    }
    enum status status = make_token(c, call->arena, &session, secret, &token);
    if (status == STATUS_OK) {
        write_session(call, &session, secret, token);
        if (web != NULL) {
            answer_text(&call->answer, "SubjectFromWebIdentityToken", session.subject);
            answer_text(&call->answer, "Audience", web->audience);
            answer_text(&call->answer, "Provider",
                        (const char *)arena_format(call->arena, "arn:aws:iam::%s:oidc-provider/%s",
                                                   call->by.account, session.provider)
                            .data);
        }
        status = call->answer.failed ? STATUS_NO_MEMORY : STATUS_OK;
    }
    secret_wipe(secret, sizeof(secret));
    if (status != STATUS_OK) {
        bool is_long = status == STATUS_LIMIT;
        call->http = is_long ? 400 : 500;
        call->code = is_long ? "PackedPolicyTooLarge" : "InternalFailure";
        (void)snprintf(
            call->text, sizeof(call->text), "%s",
            is_long ? "Policies and tags of a session must be shorter: a token has at most 3 KiB."
                    : status_text(status));
    }
}

void role_answer(struct aws_request *r, const char *operation, struct iam_call *call)
{
    if (call->http != 0) {
        aws_refuse(r, call->http, call->code, call->text);
    } else {
        sts_answer(r, operation, buf_bytes(&call->answer.xml));
    }
    if (call->answer.xml.data != NULL) {
        secret_wipe(call->answer.xml.data, call->answer.xml.size);
    }
    answer_release(&call->answer);
}

void assume_role(struct aws_request *r)
{
    struct iam_call call = {.arena = &r->arena,
                            .rights = rights_now(r->c),
                            .by = aws_rights_request(r),
                            .form = &r->form};
    role_assume(r->c, &call, NULL);
    role_answer(r, "AssumeRole", &call);
}
