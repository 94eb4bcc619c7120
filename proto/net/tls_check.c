#include "proto/net/tls_check.h"

#include <time.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/x509_vfy.h>

#include "base/hex.h"
#include "proto/net/tls.h"

enum { KEY_ID_BYTES = 8 };

enum status net_tls_check_files(const struct net_tls *tls, struct error *error)
{
    bool is_in_doubt = tls->has_failed_reload || net_tls_is_changed(tls);
    for (int i = 0; i < TLS_FILES; i++) {
        is_in_doubt = is_in_doubt || (tls->stamp[i].inode != 0 && access(tls->file[i], R_OK) != 0);
    }
    struct net_tls *again = NULL;
    enum status status =
        is_in_doubt && !tls->has_pipe ? tls_open_again(tls, &again, error) : STATUS_OK;
    net_tls_close(again);
    return status;
}

enum status net_tls_check_server(const char *ca_file, const char *cert_file, const char *key_file,
                                 enum rpc_role role, uint32_t id, struct error *error)
{
    struct net_tls *tls = NULL;
    enum status status = net_tls_open(ca_file, cert_file, key_file, &tls, error);
    if (status == STATUS_OK && (tls->identity.role != role || tls->identity.id != id)) {
        status = error_set(error, STATUS_INVALID, "%s: is the certificate of %s, but id is %u",
                           cert_file, tls->identity.name, id);
    }
    net_tls_close(tls);
    return status;
}

/* Among the first `count`. */
static bool has_key_of(const STACK_OF(X509) * all, int count, const X509 *certificate)
{
    for (int i = 0; i < count; i++) {
        if (EVP_PKEY_eq(X509_get0_pubkey(sk_X509_value(all, i)), X509_get0_pubkey(certificate)) ==
            1) {
            return true;
        }
    }
    return false;
}

static void put_keys(const STACK_OF(X509) * all, int first, struct metrics *m)
{
    for (int i = first; i < sk_X509_num(all); i++) {
        const X509 *certificate = sk_X509_value(all, i);
        uint8_t digest[EVP_MAX_MD_SIZE];
        char id[2 * KEY_ID_BYTES + 1] = "";
        if (!has_key_of(all, i, certificate) &&
            X509_pubkey_digest(certificate, EVP_sha256(), digest, NULL) == 1) {
            hex_write(digest, KEY_ID_BYTES, id);
            metrics_put(m, 1, "authority", id, NULL);
        }
    }
}

/* A further certificate may be cross-signed, by a CA that we know nothing about. */
static bool sends_only(const STACK_OF(X509) * sent, const STACK_OF(X509) * chain)
{
    int found = 0;
    for (int i = 0; i < sk_X509_num(sent); i++) {
        for (int j = 0; j < sk_X509_num(chain); j++) {
            found += X509_cmp(sk_X509_value(sent, i), sk_X509_value(chain, j)) == 0;
        }
    }
    return found >= sk_X509_num(sent);
}

/* In Unix seconds. During a renewal, a later certificate for the same key is trusted too. */
static int64_t authority_end_s(const X509 *authority, const STACK_OF(X509) * trusted)
{
    const ASN1_TIME *latest = X509_get0_notAfter(authority);
    for (int i = 0; i < sk_X509_num(trusted); i++) {
        const X509 *other = sk_X509_value(trusted, i);
        if (X509_subject_name_cmp(other, authority) == 0 &&
            EVP_PKEY_eq(X509_get0_pubkey(other), X509_get0_pubkey(authority)) == 1 &&
            ASN1_TIME_compare(X509_get0_notAfter(other), latest) > 0) {
            latest = X509_get0_notAfter(other);
        }
    }
    struct tm end = {0};
    return ASN1_TIME_to_tm(latest, &end) == 1 ? timegm(&end) : 0;
}

/* Clients of a public port have their own roots, and may ignore cross-signed certificates. So only
 * the direct issuer counts. */
static int64_t public_issuer_end_s(SSL_CTX *ctx)
{
    STACK_OF(X509) *sent = NULL;
    (void)SSL_CTX_get0_chain_certs(ctx, &sent);
    X509 *issuer = sk_X509_num(sent) > 0 ? sk_X509_value(sent, 0) : NULL;
    return issuer != NULL && X509_self_signed(issuer, 0) == 0 ? authority_end_s(issuer, sent)
                                                              : INT64_MAX;
}

static int64_t chain_end_s(SSL_CTX *ctx)
{
    X509_STORE *store = SSL_CTX_get_cert_store(ctx);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    X509 *own = SSL_CTX_get0_certificate(ctx);
    STACK_OF(X509) *trusted = X509_STORE_get1_all_certs(store);
    STACK_OF(X509) *sent = NULL;
    int64_t first_s = INT64_MAX;
    (void)SSL_CTX_get0_chain_certs(ctx, &sent);
    if (check != NULL && own != NULL && X509_STORE_CTX_init(check, store, own, sent) == 1) {
        (void)X509_verify_cert(check); /* it builds the chain before it checks dates */
        const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(check);
        for (int i = 1; i < sk_X509_num(chain); i++) {
            int64_t end_s = authority_end_s(sk_X509_value(chain, i), trusted);
            first_s = end_s < first_s ? end_s : first_s;
        }
    }
    X509_STORE_CTX_free(check);
    sk_X509_pop_free(trusted, X509_free);
    return first_s;
}

int64_t net_tls_issuer_end_s(const struct net_tls *tls)
{
    /* It keeps the context through a reload, and changes only the lock. */
    SSL *ssl = tls_new_ssl((struct net_tls *)(uintptr_t)tls);
    if (ssl == NULL) {
        return INT64_MAX;
    }
    SSL_CTX *ctx = SSL_get_SSL_CTX(ssl);
    int64_t end_s = tls->is_public ? public_issuer_end_s(ctx) : chain_end_s(ctx);
    SSL_free(ssl);
    ERR_clear_error();
    return end_s;
}

void net_tls_write_authorities(const struct net_tls *tls, struct metrics *m)
{
    X509_STORE *store = SSL_CTX_get_cert_store(tls->ctx);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    STACK_OF(X509) *sent = NULL;
    (void)SSL_CTX_get0_chain_certs(tls->ctx, &sent);
    metrics_family(m, "weir_certificate_issuer_info", METRIC_GAUGE,
                   "A CA above the certificate of this process, by a hash of its key.");
    if (check != NULL &&
        X509_STORE_CTX_init(check, store, SSL_CTX_get0_certificate(tls->ctx), sent) == 1 &&
        X509_verify_cert(check) == 1 && sends_only(sent, X509_STORE_CTX_get0_chain(check))) {
        put_keys(X509_STORE_CTX_get0_chain(check), 1, m);
    }
    X509_STORE_CTX_free(check);
    metrics_family(m, "weir_certificate_trusted_info", METRIC_GAUGE,
                   "A CA that this process trusts, by a hash of its key.");
    STACK_OF(X509) *trusted = X509_STORE_get1_all_certs(store);
    put_keys(trusted, 0, m);
    sk_X509_pop_free(trusted, X509_free);
    ERR_clear_error();
}
