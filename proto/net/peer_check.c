/* Checks the peer of an open session again and again: a revocation, or the removal of its CA from our
 * file, ends the session. The peer may have a new certificate by then, so the status is UNAVAILABLE, after
 * which it dials again. If it has none, it is then told why it is refused. */
#include <openssl/err.h>

#include "proto/net/session.h"

enum { PEER_CHECK_MS = 500 };

const struct certificate *session_certificate(const struct session *session)
{
    return session->certificate.role != NULL ? &session->certificate : NULL;
}

static bool peer_is_revoked(struct session *session)
{
    const struct session_keys *keys = session->options.handlers->keys;
    return session->listener != NULL && session->certificate.role != NULL && keys != NULL &&
           keys->is_revoked != NULL && keys->is_revoked(session, &session->certificate);
}

static enum status peer_refusal(const struct session *session, struct error *error)
{
    return error_set(error, STATUS_DENIED, "the certificate %s of %s is revoked",
                     session->certificate.serial, session->certificate.name);
}

/* Readers and producers wait for a broker that they cannot connect to, but end when it denies a call. So
 * a broker lets a revoked client in until the next check, and denies all that it calls. */
enum status peer_admit(struct session *session, struct error *error)
{
    session->came_revoked = peer_is_revoked(session);
    bool is_client_of_broker = net_tls_identity(session->options.tls)->role == RPC_ROLE_BROKER &&
                               !rpc_name_is_of_server(session->peer.name);
    return session->came_revoked && !is_client_of_broker ? peer_refusal(session, error) : STATUS_OK;
}

static bool peer_close_if_revoked(struct session *session)
{
    if (!session->came_revoked && !peer_is_revoked(session)) {
        return false;
    }
    session_close(session, STATUS_UNAVAILABLE, "its certificate was revoked");
    return true;
}

bool peer_may_call(struct session *session, const struct frame_header *call)
{
    struct error why;
    if (session->came_revoked) {
        enum status status = peer_refusal(session, &why);
        session_put_error(session, call->call, call->method, status, NULL, why.text);
        return false;
    }
    return !peer_close_if_revoked(session);
}

/* Dates do not count: a server that is late with its renewal keeps its connections. */
static bool peer_has_trusted_ca(struct session *session)
{
    TLS_GUARD;
    uint32_t reloads = session->options.tls->reloads;
    SSL *fresh = session->certificate.role != NULL && reloads != session->conn.reloads
                     ? tls_new_ssl(session->options.tls)
                     : NULL;
    if (fresh == NULL) {
        return true;
    }
    bool is_trusted = true; /* without memory, the next check decides */
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    if (check != NULL && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(SSL_get_SSL_CTX(fresh)),
                                             SSL_get0_peer_certificate(session->conn.ssl),
                                             SSL_get_peer_cert_chain(session->conn.ssl)) == 1) {
        X509_STORE_CTX_set_flags(check, X509_V_FLAG_NO_CHECK_TIME);
        is_trusted = X509_verify_cert(check) == 1;
        session->conn.reloads = reloads;
    }
    X509_STORE_CTX_free(check);
    SSL_free(fresh);
    ERR_clear_error();
    return is_trusted;
}

static void on_peer_check(struct net_timer *timer)
{
    struct session *session = CONTAINER_OF(timer, struct session, deadline);
    if (!peer_has_trusted_ca(session)) {
        net_trace(session->options.loop, "connection closed: the CA of %s is no longer trusted",
                  session->certificate.name);
        session_close(session, STATUS_UNAVAILABLE,
                      "the CA of its certificate is no longer trusted");
    } else if (!peer_close_if_revoked(session) && session->acting.user != NULL) {
        act_as_check(session);
    }
    peer_schedule_check(session);
}

/* All sessions of a loop are checked at the same times, so an idle process wakes up once for them. */
void peer_schedule_check(struct session *session)
{
    struct net_loop *loop = session->options.loop;
    uint64_t at_ms = (net_now_ms(loop) / PEER_CHECK_MS + 1) * PEER_CHECK_MS;
    if (session->state == SESSION_OPEN && !session->options.is_guest &&
        net_timer_start(loop, &session->deadline, at_ms, on_peer_check) != STATUS_OK) {
        session_close(session, STATUS_NO_MEMORY, "out of memory for a timer");
    }
}
