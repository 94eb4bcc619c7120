/* Why a connection failed, in words. */
#include <stdarg.h>
#include <stdio.h>

#include <openssl/err.h>

#include "proto/net/conn.h"

void conn_fail(struct conn *conn, enum status status, const char *format, ...)
{
    char why[ERROR_TEXT_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    conn->events->failed(conn, status, why);
}

static unsigned long last_error(void)
{
    TLS_GUARD;
    return ERR_peek_last_error();
}

void conn_tls_failed(struct conn *conn, int ssl_error)
{
    char reason[TLS_REASON_BYTES];
    if (ssl_error == SSL_ERROR_ZERO_RETURN) {
        conn_fail(conn, STATUS_UNAVAILABLE, "%s closed the connection", conn->address);
        return;
    }
    long verified = SSL_get_verify_result(conn->ssl);
    unsigned long last = last_error();
    int code = ERR_GET_REASON(last);
    tls_reason(reason);
    if (last == 0) {
        /* Not OpenSSL's complaint but conn_bio_write()'s. */
        conn_fail(conn, STATUS_NO_MEMORY, "%s: out of memory for TLS", conn->address);
    } else if (!conn->is_established && verified != X509_V_OK) {
        conn->failure =
            verified == X509_V_ERR_CERT_HAS_EXPIRED ? NET_FAILURE_PEER_EXPIRED : NET_FAILURE_OTHER;
        conn_fail(conn, STATUS_DENIED, "%s has a certificate that we do not accept: %s",
                  conn->address, X509_verify_cert_error_string(verified));
    } else if (code == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
        conn_fail(conn, STATUS_DENIED, "%s showed no certificate", conn->address);
    } else if (code > SSL_AD_REASON_OFFSET) {
        conn_fail(conn, STATUS_DENIED, "%s refused our certificate or our TLS: %s", conn->address,
                  reason);
    } else {
        conn_fail(conn, STATUS_CORRUPT, "%s does not speak our TLS: %s", conn->address, reason);
    }
}
