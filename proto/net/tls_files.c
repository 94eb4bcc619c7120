/* Certificates and private keys from files, and what is wrong with those that cannot be used. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

#include "proto/net/tls.h"

/* ---- what a file has instead ---- */

static bool ends_with(const char *text, const char *end)
{
    size_t size = strlen(text), end_size = strlen(end);
    return size >= end_size && strcmp(text + size - end_size, end) == 0;
}

/* Of the blocks of a PEM file the first whose meaning we know. NULL: none, or `wanted` is there,
 * which is the end of the name of a block. */
static const char *found_in_pem(BIO *file, const char *wanted)
{
    static const struct {
        const char *block, *meaning;
    } known[] = {{"PRIVATE KEY", "a private key"},
                 {"PUBLIC KEY", "a public key"},
                 {"CERTIFICATE REQUEST", "a request for a certificate"},
                 {"CERTIFICATE", "a certificate"}};
    char *name = NULL, *header = NULL;
    unsigned char *data = NULL;
    long size = 0;
    const char *found = NULL;
    bool is_there = false;
    while (!is_there && PEM_read_bio(file, &name, &header, &data, &size) == 1) {
        is_there = ends_with(name, wanted);
        for (size_t i = 0; found == NULL && i < sizeof(known) / sizeof(known[0]); i++) {
            found = ends_with(name, known[i].block) ? known[i].meaning : NULL;
        }
        OPENSSL_free(name);
        OPENSSL_free(header);
        OPENSSL_clear_free(data, (size_t)size);
    }
    return is_there ? NULL : found;
}

static const char *found_in_der(BIO *file)
{
    X509 *certificate = d2i_X509_bio(file, NULL);
    (void)BIO_reset(file);
    EVP_PKEY *key = certificate == NULL ? d2i_PrivateKey_bio(file, NULL) : NULL;
    (void)BIO_reset(file);
    PKCS12 *store = certificate == NULL && key == NULL ? d2i_PKCS12_bio(file, NULL) : NULL;
    const char *found =
        certificate != NULL ? "a certificate in DER form (openssl x509 -inform DER makes PEM of it)"
        : key != NULL       ? "a private key in DER form (openssl pkey -inform DER makes PEM of it)"
        : store != NULL     ? "a PKCS 12 store (openssl pkcs12 -nodes makes PEM of it)"
                            : NULL;
    X509_free(certificate);
    EVP_PKEY_free(key);
    PKCS12_free(store);
    return found;
}

/* NULL: what is wanted, or nothing that we know. */
static const char *found_instead(const char *file, const char *wanted)
{
    BIO *bio = BIO_new_file(file, "r");
    if (bio == NULL) {
        return NULL;
    }
    const char *found = found_in_pem(bio, wanted);
    if (found == NULL && BIO_reset(bio) == 0) {
        found = found_in_der(bio);
    }
    BIO_free(bio);
    return found;
}

static enum status file_error(struct error *error, const char *what, const char *file,
                              const char *wanted)
{
    char reason[TLS_REASON_BYTES];
    unsigned long first = ERR_peek_error(); /* the last one is only "PEM lib" or "system lib" */
    bool is_empty =
        ERR_GET_LIB(first) == ERR_LIB_PEM && ERR_GET_REASON(first) == PEM_R_NO_START_LINE;
    bool is_there = access(file, R_OK) == 0;
    int why = errno;
    tls_reason(reason);
    const char *found = is_there ? found_instead(file, wanted) : NULL;
    ERR_clear_error();
    if (found != NULL) {
        return error_set(error, STATUS_INVALID, "%s: %s: this is %s", file, what, found);
    }
    return error_set(error, STATUS_INVALID, "%s: %s: %s", file, what,
                     !is_there  ? strerror(why)
                     : is_empty ? "there is no such thing in PEM form in it"
                                : reason);
}

/* ---- loading ---- */

enum status tls_load_authority(SSL_CTX *ctx, const char *file, struct error *error)
{
    if (SSL_CTX_load_verify_file(ctx, file) != 1) {
        return file_error(error, "cannot read the authority's certificate", file, "CERTIFICATE");
    }
    /* OpenSSL decodes extensions on first use. Done here, handshakes on other threads only read. */
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(ctx));
    bool has_only_roots = all != NULL;
    for (int i = 0; i < sk_X509_num(all); i++) {
        (void)X509_check_purpose(sk_X509_value(all, i), -1, 0);
        has_only_roots = has_only_roots && X509_self_signed(sk_X509_value(all, i), 0) == 1;
    }
    /* Else each handshake verifies our own certificate, only to send a root that the peer must have. */
    if (has_only_roots) {
        (void)SSL_CTX_set_mode(ctx, SSL_MODE_NO_AUTO_CHAIN);
    }
    sk_X509_pop_free(all, X509_free);
    return STATUS_OK;
}

/* Instead of OpenSSL's own, which asks on the terminal. */
static int refuse_phrase(char *out, int capacity, int for_writing, void *was_asked)
{
    (void)out;
    (void)capacity;
    (void)for_writing;
    if (was_asked != NULL) {
        *(bool *)was_asked = true;
    }
    return -1;
}

/* NULL: `error` is set. */
static EVP_PKEY *read_key(const char *file, struct error *error)
{
    bool has_phrase = false;
    BIO *bio = BIO_new_file(file, "r");
    EVP_PKEY *key =
        bio == NULL ? NULL : PEM_read_bio_PrivateKey(bio, NULL, refuse_phrase, &has_phrase);
    BIO_free(bio);
    if (key == NULL && has_phrase) {
        ERR_clear_error();
        (void)error_set(error, STATUS_INVALID,
                        "%s: the private key has a pass phrase, which nobody can type here: "
                        "openssl pkey writes it without one",
                        file);
    } else if (key == NULL) {
        (void)file_error(error, "cannot use the private key", file, "PRIVATE KEY");
    }
    return key;
}

/* The key's own certificate comes behind another one. */
static bool fits_later_one(SSL_CTX *ctx, const EVP_PKEY *key)
{
    STACK_OF(X509) *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(ctx, &chain);
    bool fits = false;
    for (int i = 0; !fits && chain != NULL && i < sk_X509_num(chain); i++) {
        fits = X509_check_private_key(sk_X509_value(chain, i), key) == 1;
    }
    return fits;
}

enum status tls_load_pair(SSL_CTX *ctx, const char *cert_file, const char *key_file,
                          struct error *error)
{
    SSL_CTX_set_default_passwd_cb(ctx, refuse_phrase);
    if (SSL_CTX_use_certificate_chain_file(ctx, cert_file) != 1) {
        return file_error(error, "cannot read the certificate", cert_file, "CERTIFICATE");
    }
    EVP_PKEY *key = read_key(key_file, error);
    if (key == NULL) {
        return STATUS_INVALID;
    }
    enum status status = STATUS_OK;
    if (X509_check_private_key(SSL_CTX_get0_certificate(ctx), key) != 1) {
        status = fits_later_one(ctx, key)
                     ? error_set(error, STATUS_INVALID,
                                 "%s: the certificate of the private key has to come first, and "
                                 "the authority's behind it",
                                 cert_file)
                     : error_set(error, STATUS_INVALID,
                                 "%s: the private key is not that of the certificate in %s",
                                 key_file, cert_file);
    } else if (SSL_CTX_use_PrivateKey(ctx, key) != 1) {
        status = file_error(error, "cannot use the private key", key_file, "PRIVATE KEY");
    }
    ERR_clear_error();
    EVP_PKEY_free(key);
    return status;
}
