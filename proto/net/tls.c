#include "proto/net/tls.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/check.h"

/* What somebody may make us keep who has not shown who he is: a chain of three of the largest in
 * use has 8 KiB. */
enum { CERTIFICATES_BYTES_MAX = 10 * 1024 };

/* AES-128-GCM first: the fastest where the processor has AES, which is everywhere we look. */
static const char cipher_suites[] =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";

void tls_reason(char out[TLS_REASON_BYTES])
{
    TLS_GUARD;
    unsigned long code = ERR_peek_last_error();
    const char *reason = code == 0 ? NULL : ERR_reason_error_string(code);
    size_t size = reason == NULL ? 0 : strnlen(reason, TLS_REASON_BYTES - 1);
    if (size == 0) {
        reason = "unknown reason";
        size = strlen(reason);
    }
    memcpy(out, reason, size);
    out[size] = '\0';
    ERR_clear_error();
}

static bool uri_of(const GENERAL_NAME *name, struct bytes *out)
{
    if (name->type != GEN_URI) {
        return false;
    }
    const ASN1_IA5STRING *uri = name->d.uniformResourceIdentifier;
    int size = ASN1_STRING_length(uri);
    *out = bytes_of(ASN1_STRING_get0_data(uri), size < 0 ? 0 : (size_t)size);
    return true;
}

static uint64_t unix_ms_of(const ASN1_TIME *time)
{
    struct tm parts = {0};
    time_t seconds = ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
    return seconds > 0 ? (uint64_t)seconds * 1000 : 0;
}

enum status tls_identity_of(X509 *certificate, struct rpc_identity *out, struct error *error)
{
    enum { URI_BYTES = 256 };
    char text[URI_BYTES] = "";
    int uris = 0;
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; names != NULL && i < sk_GENERAL_NAME_num(names); i++) {
        struct bytes uri;
        if (uri_of(sk_GENERAL_NAME_value(names, i), &uri)) {
            uris++;
            /* A zero byte inside would make the rest of it invisible. */
            bool fits = uri.size < sizeof(text) && memchr(uri.data, 0, uri.size) == NULL;
            memcpy(text, uri.data, fits ? uri.size : 0);
            text[fits ? uri.size : 0] = '\0';
        }
    }
    GENERAL_NAMES_free(names);
    if (uris != 1 || rpc_identity_parse(text, out) != STATUS_OK) {
        return error_set(error, STATUS_INVALID,
                         "the certificate needs exactly one SAN URI of the form "
                         "spiffe://CLUSTER-UUID/ROLE/NAME, found %s%s",
                         uris > 1    ? "several"
                         : uris == 0 ? "none"
                                     : text,
                         uris > 1 ? " of them" : "");
    }
    out->issued_ms = unix_ms_of(X509_get0_notBefore(certificate));
    return STATUS_OK;
}

enum status tls_describe(const X509 *certificate, const struct rpc_identity *identity,
                         struct certificate *out, struct error *error)
{
    BIGNUM *number = ASN1_INTEGER_to_BN(X509_get0_serialNumber(certificate), NULL);
    char *serial = number == NULL ? NULL : BN_bn2hex(number);
    BN_free(number);
    if (serial == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    *out = (struct certificate){.role = rpc_role_name(identity->role),
                                .from_ms = unix_ms_of(X509_get0_notBefore(certificate)),
                                .until_ms = unix_ms_of(X509_get0_notAfter(certificate))};
    memcpy(out->name, identity->name, sizeof(out->name));
    (void)snprintf(out->serial, sizeof(out->serial), "%s", serial);
    OPENSSL_free(serial);
    return STATUS_OK;
}

bool net_tls_certificate(struct net_tls *tls, struct certificate *out)
{
    TLS_GUARD;
    SSL *ssl = tls_new_ssl(tls);
    const X509 *own = ssl == NULL ? NULL : SSL_get_certificate(ssl);
    bool is_there =
        own != NULL && tls_describe(own, &tls->identity, out, &(struct error){0}) == STATUS_OK;
    SSL_free(ssl);
    return is_there;
}

/* ---- OpenSSL on our buffers ---- */

static long bio_ctrl(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

BIO_METHOD *tls_bio_method(void)
{
    BIO_METHOD *method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "conn");
    if (method != NULL && BIO_meth_set_read(method, conn_bio_read) == 1 &&
        BIO_meth_set_write(method, conn_bio_write) == 1 &&
        BIO_meth_set_ctrl(method, bio_ctrl) == 1) {
        return method;
    }
    BIO_meth_free(method);
    return NULL;
}

/* ---- opening ---- */

enum status tls_check_dates(struct net_tls *tls, const char *file, struct error *error)
{
    X509 *certificate = SSL_CTX_get0_certificate(tls->ctx);
    struct tm end = {0};
    tls->end_s = ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1 ? timegm(&end) : 0;
    if (X509_cmp_current_time(X509_get0_notBefore(certificate)) >= 0) {
        return error_set(error, STATUS_INVALID, "%s: the certificate is not valid yet", file);
    }
    if (X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0) {
        return error_set(error, STATUS_INVALID, "%s: the certificate has expired", file);
    }
    return STATUS_OK;
}

/* The ALPN list of a dialler without a certificate. All others still fail in the handshake. */
static const unsigned char key_protocol[] = "\x08weir-key";

static int on_protocols(SSL *ssl, const unsigned char **out, unsigned char *out_size,
                        const unsigned char *offered, unsigned size, void *data)
{
    (void)data;
    if (!bytes_equal(bytes_of(offered, size), bytes_of(key_protocol, sizeof(key_protocol) - 1))) {
        return SSL_TLSEXT_ERR_NOACK;
    }
    SSL_set_verify(ssl, SSL_VERIFY_PEER, NULL);
    *out = key_protocol + 1;
    *out_size = key_protocol[0];
    return SSL_TLSEXT_ERR_OK;
}

static bool set_options(SSL_CTX *ctx)
{
    SSL_CTX_set_alpn_select_cb(ctx, on_protocols, NULL);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_max_cert_list(ctx, CERTIFICATES_BYTES_MAX);
    (void)SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION |
                                       SSL_OP_CIPHER_SERVER_PREFERENCE);
    /* Buffers of idle connections are given back; a write may come again from elsewhere. */
    (void)SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    return SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) == 1 &&
           SSL_CTX_set_max_proto_version(ctx, TLS1_3_VERSION) == 1 &&
           SSL_CTX_set_num_tickets(ctx, 0) == 1 &&
           SSL_CTX_set_ciphersuites(ctx, cipher_suites) == 1;
}

static enum status load_files(struct net_tls *tls, const char *ca_file, const char *cert_file,
                              const char *key_file, struct error *error)
{
    enum status status = tls_load_authority(tls->ctx, ca_file, error);
    if (status == STATUS_OK && cert_file == NULL) {
        tls->identity.role = RPC_ROLE_USER;
        return SSL_CTX_set_alpn_protos(tls->ctx, key_protocol, sizeof(key_protocol) - 1) == 0
                   ? STATUS_OK
                   : error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (status == STATUS_OK) {
        status = tls_load_pair(tls->ctx, cert_file, key_file, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    X509 *certificate = SSL_CTX_get0_certificate(tls->ctx);
    struct error why;
    if (tls_identity_of(certificate, &tls->identity, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s: %s", cert_file, why.text);
    }
    return tls_check_dates(tls, cert_file, error);
}

enum status net_tls_open(const char *ca_file, const char *cert_file, const char *key_file,
                         struct net_tls **out, struct error *error)
{
    TLS_GUARD;
    ERR_clear_error();
    struct net_tls *tls = calloc(1, sizeof(*tls));
    if (tls == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    lock_init(&tls->lock);
    tls->ctx = SSL_CTX_new(TLS_method());
    tls->bio = tls_bio_method();
    if (tls->ctx == NULL || tls->bio == NULL || !set_options(tls->ctx)) {
        net_tls_close(tls);
        return error_set(error, STATUS_NO_MEMORY, "OpenSSL cannot be set up for TLS 1.3");
    }
    enum status status = tls_files_note(tls, ca_file, cert_file, key_file, error);
    if (status == STATUS_OK) {
        status = load_files(tls, ca_file, cert_file, key_file, error);
    }
    if (status != STATUS_OK) {
        net_tls_close(tls);
        return status;
    }
    *out = tls;
    return STATUS_OK;
}

#define COPY(to, from) ((size_t)snprintf(to, sizeof(to), "%s", from) < sizeof(to))

enum status net_tls_open_as(const char *ca_file, const char *cert_file, const char *key_file,
                            const struct net_credentials *credentials, struct net_tls **out,
                            struct error *error)
{
    struct tls_credentials *own = calloc(1, sizeof(*own));
    if (own == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    bool fits = COPY(own->access_key, credentials->access_key) &&
                COPY(own->secret, credentials->secret) && COPY(own->token, credentials->token) &&
                COPY(own->source, credentials->source);
    enum status status =
        fits ? net_tls_open(ca_file, cert_file, key_file, out, error)
             : error_set(error, STATUS_INVALID,
                         "the access key, secret, session token or source address is too long");
    if (status == STATUS_OK) {
        (*out)->credentials = own;
    } else {
        explicit_bzero(own, sizeof(*own));
        free(own);
    }
    return status;
}

enum status net_tls_renew(struct net_tls *tls, const struct net_credentials *credentials,
                          struct error *error)
{
    struct tls_credentials next = {0};
    bool fits = COPY(next.access_key, credentials->access_key) &&
                COPY(next.secret, credentials->secret) && COPY(next.token, credentials->token);
    lock_acquire(&tls->lock);
    memcpy(next.source, tls->credentials->source, sizeof(next.source));
    if (fits && CRYPTO_memcmp(&next, tls->credentials, sizeof(next)) != 0) {
        *tls->credentials = next;
        tls->renewals++;
    }
    lock_release(&tls->lock);
    explicit_bzero(&next, sizeof(next));
    return fits ? STATUS_OK
                : error_set(error, STATUS_INVALID,
                            "the access key, secret or session token is too long");
}

uint32_t net_tls_renewals(const struct net_tls *tls)
{
    return tls->renewals;
}

bool net_tls_has_credentials(const struct net_tls *tls)
{
    return tls->credentials != NULL;
}

void net_tls_close(struct net_tls *tls)
{
    TLS_GUARD;
    if (tls != NULL) {
        if (tls->credentials != NULL) {
            explicit_bzero(tls->credentials, sizeof(*tls->credentials));
            free(tls->credentials);
        }
        SSL_CTX_free(tls->ctx);
        BIO_meth_free(tls->bio);
        for (int i = 0; i < TLS_FILES; i++) {
            free(tls->file[i]);
        }
        free(tls);
    }
}

int64_t net_tls_end_s(const struct net_tls *tls, const char **out_file)
{
    *out_file = tls->file[TLS_CERT] == NULL ? "" : tls->file[TLS_CERT];
    return tls->end_s;
}

const struct rpc_identity *net_tls_identity(const struct net_tls *tls)
{
    return &tls->identity;
}
