#include "proto/net/act_as.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/sha256.h"
#include "proto/net/session.h"
#include "proto/schema/identity.pb-c.h"

enum {
    LOOKUP_MS = 10 * 1000,  /* for expiry, which changes no version */
    REVOKED_MS = 60 * 1000, /* so long a revoked session stays open, to say why calls fail */
};

const char session_revoked_text[] =
    "the access key is disabled or deleted, or its session has expired";

/* No SigV4 string to sign and no session token begins with the label. */
NODISCARD static bool sign(const struct session *session, const uint8_t key[SIGNING_KEY_BYTES],
                           uint8_t out[SHA256_BYTES])
{
    TLS_GUARD;
    static const char label[] = "EXPORTER-weir-act-as";
    uint8_t value[SHA256_BYTES];
    if (SSL_export_keying_material(session->conn.ssl, value, sizeof(value), label,
                                   sizeof(label) - 1, NULL, 0, 0) != 1) {
        return false;
    }
    const struct bytes parts[] = {bytes_of_string(label), bytes_of(value, sizeof(value))};
    sha256_mac(bytes_of(key, SIGNING_KEY_BYTES), parts, 2, out);
    return true;
}

/* ---- the dialler's side ---- */

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct session *session = request->session;
    if (session->state != SESSION_HELLO) {
        return;
    }
    if (reply->status == STATUS_OK) {
        session_opened(session);
    } else {
        session_refuse(session, reply->status, "%s", reply->error.text);
    }
}

static void send_signed(struct session *session, struct tls_credentials *own, const char *region,
                        const char *date)
{
    uint8_t key[SIGNING_KEY_BYTES], signature[SHA256_BYTES];
    const char *service =
        session->peer.role == RPC_ROLE_CONTROLLER ? ACT_AS_CONTROLLER_SERVICE : "kinesis";
    if (region[0] == '\0') {
        session_refuse(session, STATUS_UNSUPPORTED,
                       "%s runs a release that takes no access keys from native clients",
                       session->conn.address);
        return;
    }
    bool is_signed =
        signing_key_derive(bytes_of_string(own->secret), date, region, service, key) == STATUS_OK &&
        sign(session, key, signature);
    OPENSSL_cleanse(key, sizeof(key));
    Weir__ActAs body = WEIR__ACT_AS__INIT;
    body.access_key = own->access_key;
    body.source = own->source;
    body.token = (ProtobufCBinaryData){.data = (uint8_t *)own->token, .len = strlen(own->token)};
    body.signature = (ProtobufCBinaryData){.data = signature, .len = sizeof(signature)};
    if (!is_signed ||
        session_put_call(session, RPC_ACT_AS, (struct session_payload){.body = &body.base}, 0,
                         &session->hello, on_reply) != STATUS_OK) {
        session_close(session, STATUS_NO_MEMORY, "out of memory for the ACT_AS");
    }
}

void act_as_send(struct session *session, const char *region, const char *date)
{
    struct net_tls *tls = session->options.tls;
    lock_acquire(&tls->lock);
    struct tls_credentials own = *tls->credentials;
    session->renewals = tls->renewals;
    lock_release(&tls->lock);
    session->has_signed = true;
    send_signed(session, &own, region, date);
    OPENSSL_cleanse(&own, sizeof(own));
}

bool session_is_outdated(const struct session *session)
{
    return session->has_signed && session->renewals != session->options.tls->renewals;
}

bool act_as_close_outdated(struct session *session)
{
    if (!session_is_outdated(session)) {
        return false;
    }
    session_close(session, STATUS_UNAVAILABLE, "reconnecting with renewed credentials");
    return true;
}

/* ---- the listener's side ---- */

enum status act_as_expect(struct session *session, struct error *error)
{
    const struct session_keys *keys = session->options.handlers->keys;
    if (keys == NULL ||
        rpc_method_check(RPC_ACT_AS, RPC_CALL, session->peer.role,
                         net_tls_identity(session->options.tls)->role) != STATUS_OK) {
        return error_set(error, STATUS_DENIED, "a %s cannot use an access key here",
                         rpc_role_name(session->peer.role));
    }
    if (!keys->scope(session, &session->acting.scope)) {
        return error_set(error, STATUS_UNAVAILABLE, "access keys are not known here yet");
    }
    session->acting.is_expected = true;
    return STATUS_OK;
}

static void note_key(struct session *session, const char *refusal)
{
    const struct session_keys *keys = session->options.handlers->keys;
    if (keys->note != NULL) {
        keys->note(session, session->acting.user, refusal);
    }
}

static void look_up_again(struct session *session, uint64_t now_ms)
{
    struct acting *acting = &session->acting;
    struct session_key found;
    enum status status =
        session->options.handlers->keys->find(session, acting->user, acting->scope.date, &found);
    OPENSSL_cleanse(found.key, sizeof(found.key));
    acting->looked_ms = now_ms;
    if (status == STATUS_OK && strcmp(found.principal, acting->user->principal) != 0) {
        session_close(session, STATUS_UNAVAILABLE, "the key's user was renamed");
    } else if (status == STATUS_OK) {
        acting->revoked_ms = 0;
        note_key(session, NULL);
    } else if (status != STATUS_DENIED) {
        session_close(session, STATUS_UNAVAILABLE, "its access key cannot be checked any more");
    } else if (acting->revoked_ms == 0) {
        acting->revoked_ms = now_ms;
        session_deny_readers(session, session_revoked_text);
    } else if (now_ms > acting->revoked_ms + REVOKED_MS) {
        session_close(session, STATUS_DENIED, session_revoked_text);
    }
}

void act_as_check(struct session *session)
{
    struct acting *acting = &session->acting;
    uint64_t now_ms = net_now_ms(session->options.loop), version = acting->scope.version;
    if (session->options.handlers->keys->scope(session, &acting->scope) &&
        (acting->scope.version != version || now_ms >= acting->looked_ms + LOOKUP_MS)) {
        look_up_again(session, now_ms);
    }
}

bool act_as_read_source(const char *text, char out[NET_SOURCE_BYTES])
{
    struct in6_addr address;
    if (inet_pton(AF_INET, text, &address) == 1) {
        return inet_ntop(AF_INET, &address, out, NET_SOURCE_BYTES) != NULL;
    }
    if (inet_pton(AF_INET6, text, &address) != 1) {
        return false;
    }
    bool is_mapped = IN6_IS_ADDR_V4MAPPED(&address);
    return inet_ntop(is_mapped ? AF_INET : AF_INET6, &address.s6_addr[is_mapped ? 12 : 0], out,
                     NET_SOURCE_BYTES) != NULL;
}

/* Fills in session->acting.user, but for its principal. */
NODISCARD static enum status take_user(struct session *session, const Weir__ActAs *in,
                                       struct error *error)
{
    bool is_console = session->peer.role == RPC_ROLE_CONSOLE;
    if (in == NULL || strlen(in->access_key) >= ACCESS_KEY_ID_BYTES ||
        in->token.len > ACT_AS_TOKEN_MAX || in->signature.len != SHA256_BYTES) {
        return error_set(error, STATUS_CORRUPT, "its ACT_AS is malformed");
    }
    struct session_user *user = calloc(1, sizeof(*user) + in->token.len);
    if (user == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    session_source(session, user->source);
    session->acting.user = user;
    memcpy(user->access_key, in->access_key, strlen(in->access_key));
    (void)snprintf(user->console, sizeof(user->console), "%s",
                   is_console ? session->peer.name : "");
    user->token_size = (uint32_t)in->token.len;
    if (in->token.len > 0) {
        memcpy(user->token, in->token.data, in->token.len);
    }
    if (in->source[0] != '\0' && !(is_console && act_as_read_source(in->source, user->source))) {
        return error_set(error, STATUS_DENIED, ACT_AS_SOURCE_TEXT);
    }
    return STATUS_OK;
}

/* A wrong id and a wrong secret get the same answer. */
NODISCARD static enum status verify(struct session *session, const uint8_t *signature,
                                    struct error *error)
{
    struct session_user *user = session->acting.user;
    struct session_key found = {0};
    uint8_t expected[SHA256_BYTES];
    enum status status =
        session->options.handlers->keys->find(session, user, session->acting.scope.date, &found);
    bool matches = sign(session, found.key, expected) &&
                   CRYPTO_memcmp(expected, signature, sizeof(expected)) == 0;
    OPENSSL_cleanse(found.key, sizeof(found.key));
    if (status != STATUS_OK && status != STATUS_DENIED) {
        return error_set(
            error, STATUS_UNAVAILABLE,
            "access keys cannot be checked here now: the server is starting, or its site is a standby");
    }
    if (status != STATUS_OK || !matches) {
        note_key(session, status == STATUS_OK ? "The secret is wrong."
                                              : "The access key is unknown, disabled or expired.");
        return error_set(
            error, STATUS_DENIED,
            "the access key or its secret is wrong, or the key is disabled or expired");
    }
    note_key(session, NULL);
    memcpy(user->principal, found.principal, sizeof(user->principal));
    session->peer.role = RPC_ROLE_USER;
    (void)snprintf(session->peer.name, sizeof(session->peer.name), "%.63s", user->principal);
    return listener_admit(session->listener, session, error);
}

void session_on_act_as(struct session *session, const struct frame_header *h, struct bytes body)
{
    struct error why;
    Weir__ActAs *in = weir__act_as__unpack(NULL, body.size, body.data);
    enum status status = take_user(session, in, &why);
    if (status == STATUS_OK) {
        status = verify(session, in->signature.data, &why);
    }
    weir__act_as__free_unpacked(in, NULL);
    if (status != STATUS_OK) {
        session_put_error(session, h->call, RPC_ACT_AS, status, NULL, why.text);
        session_refuse(session, status, "%.80s: %s", session->conn.address, why.text);
        return;
    }
    struct frame_header reply = {.kind = FRAME_REPLY, .call = h->call, .method = RPC_ACT_AS};
    if (session_put_frame(session, &reply, (struct session_payload){0}) != STATUS_OK) {
        session_close(session, STATUS_NO_MEMORY, "out of memory for a reply");
        return;
    }
    session_opened(session);
}
