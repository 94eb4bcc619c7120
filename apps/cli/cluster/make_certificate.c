#include "apps/cli/cluster/make_certificate.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/cleanup.h"
#include "base/date.h"
#include "base/random.h"
#include "base/text_file.h"

enum { PATH_BYTES = 1024, SERIAL_BYTES = 16, AUTHORITY_DAYS = 3650, VERSION_3 = 2 };

struct authority {
    X509 *certificate;
    EVP_PKEY *key;
};

static void close_file(FILE **file)
{
    if (*file != NULL) {
        (void)fclose(*file);
    }
}

static void free_certificate(X509 **certificate)
{
    X509_free(*certificate);
}

static void free_key(EVP_PKEY **key)
{
    EVP_PKEY_free(*key);
}

/* Writes the certificate, or without one the key. */
static enum status write_pem(const char *dir, const char *name, X509 *certificate, EVP_PKEY *key,
                             struct error *error)
{
    char path[PATH_BYTES], *text = NULL;
    (void)snprintf(path, sizeof(path), "%s/%s.%s", dir, name, certificate != NULL ? "crt" : "key");
    BIO *pem = BIO_new(BIO_s_secmem());
    bool is_encoded = pem != NULL &&
                      (certificate != NULL
                           ? PEM_write_bio_X509(pem, certificate)
                           : PEM_write_bio_PrivateKey(pem, key, NULL, NULL, 0, NULL, NULL)) == 1 &&
                      BIO_write(pem, "", 1) == 1 && BIO_get_mem_data(pem, &text) > 0;
    enum status status = is_encoded ? text_file_write(path, text, error)
                                    : error_set(error, STATUS_NO_MEMORY, "out of memory");
    BIO_free(pem);
    return status;
}

static enum status write_pair(const char *dir, const char *name, X509 *certificate, EVP_PKEY *key,
                              struct error *error)
{
    enum status status = write_pem(dir, name, NULL, key, error);
    return status == STATUS_OK ? write_pem(dir, name, certificate, NULL, error) : status;
}

static EVP_PKEY *read_key(const char *dir, const char *name)
{
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof(path), "%s/%s.key", dir, name);
    AUTO(close_file) FILE *file = fopen(path, "re");
    return file == NULL ? NULL : PEM_read_PrivateKey(file, NULL, NULL, NULL);
}

/* Less than a quarter of this validity is left. */
static bool is_due(const X509 *certificate, uint32_t validity_days)
{
    int days = 0, seconds = 0;
    return ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(certificate)) != 1 ||
           (int64_t)days * DAY_S + seconds < (int64_t)validity_days * DAY_S / 4;
}

static X509 *read_certificate(const char *dir, const char *name)
{
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof(path), "%s/%s.crt", dir, name);
    AUTO(close_file) FILE *file = fopen(path, "re");
    return file == NULL ? NULL : PEM_read_X509(file, NULL, NULL, NULL);
}

static bool add_extension(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    bool good = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return good;
}

/* With all but its extensions and signature; NULL: out of memory or randomness. */
static X509 *begin(const char *name, EVP_PKEY *key, uint32_t days)
{
    X509 *certificate = X509_new();
    uint8_t serial[SERIAL_BYTES] = {0};
    BIGNUM *number = NULL;
    X509_NAME *subject = certificate == NULL ? NULL : X509_get_subject_name(certificate);
    random_fill(serial, sizeof(serial));
    serial[0] &= 0x7f;
    number = subject != NULL ? BN_bin2bn(serial, sizeof(serial), NULL) : NULL;
    bool good = number != NULL && X509_set_version(certificate, VERSION_3) == 1 &&
                BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL &&
                X509_gmtime_adj(X509_getm_notBefore(certificate), -3600) != NULL &&
                X509_time_adj_ex(X509_getm_notAfter(certificate), (int)days, 0, NULL) != NULL &&
                X509_set_pubkey(certificate, key) == 1 &&
                X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const uint8_t *)name, -1,
                                           -1, 0) == 1;
    BN_free(number);
    if (!good) {
        X509_free(certificate);
        return NULL;
    }
    return certificate;
}

/* ---- the authority ---- */

static enum status make_authority(struct authority *authority, const char *dir, const char *cluster,
                                  struct error *error)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "weir %s", cluster);
    authority->key = EVP_EC_gen("P-256");
    authority->certificate =
        authority->key == NULL ? NULL : begin(name, authority->key, AUTHORITY_DAYS);
    X509 *own = authority->certificate;
    if (own == NULL || X509_set_issuer_name(own, X509_get_subject_name(own)) != 1 ||
        !add_extension(own, own, NID_basic_constraints, "critical,CA:TRUE") ||
        !add_extension(own, own, NID_key_usage, "critical,keyCertSign,cRLSign") ||
        !add_extension(own, own, NID_subject_key_identifier, "hash") ||
        X509_sign(own, authority->key, EVP_sha256()) == 0) {
        return error_set(error, STATUS_NO_MEMORY, "cannot create the CA certificate");
    }
    return write_pair(dir, "ca", own, authority->key, error);
}

/* With the same name and key, so the old and the new ca.crt verify the same certificates. A CA that
 * the operator has put there is left alone, and so is a file with several. */
static enum status extend_authority(struct authority *authority, const char *dir,
                                    const char *cluster, struct error *error)
{
    char path[PATH_BYTES], subject[128] = "";
    X509 *own = authority->certificate;
    (void)snprintf(path, sizeof(path), "%s/ca.crt", dir);
    (void)X509_NAME_oneline(X509_get_subject_name(own), subject, sizeof(subject));
    AUTO(text_file_free) char *text = text_file_read(path, error);
    if (text == NULL || strstr(text + 1, "-----BEGIN") != NULL ||
        strstr(subject, cluster) == NULL || X509_verify(own, authority->key) != 1) {
        return STATUS_OK;
    }
    uint64_t serial = 0;
    random_fill(&serial, sizeof(serial));
    if (ASN1_INTEGER_set_uint64(X509_get_serialNumber(own), serial) != 1 ||
        X509_time_adj_ex(X509_getm_notAfter(own), AUTHORITY_DAYS, 0, NULL) == NULL ||
        X509_sign(own, authority->key, EVP_sha256()) == 0) {
        return error_set(error, STATUS_NO_MEMORY, "cannot renew the CA certificate");
    }
    (void)fprintf(stderr, "%s is renewed: clients need it too, before the old one expires\n", path);
    return write_pem(dir, "ca", own, NULL, error);
}

enum status authority_open(const char *dir, const char *cluster, struct authority **out,
                           struct error *error)
{
    char path[PATH_BYTES];
    struct authority *authority = calloc(1, sizeof(*authority));
    if (authority == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    (void)snprintf(path, sizeof(path), "%s/ca.key", dir);
    enum status status = STATUS_OK;
    if (access(path, F_OK) != 0 && errno == ENOENT) {
        status = make_authority(authority, dir, cluster, error);
    } else {
        authority->key = read_key(dir, "ca");
        authority->certificate = read_certificate(dir, "ca");
        if (authority->key == NULL || authority->certificate == NULL) {
            status = error_set(error, STATUS_INVALID,
                               "cannot read %s, or ca.crt in the same directory", path);
        } else if (X509_check_private_key(authority->certificate, authority->key) != 1) {
            status = error_set(error, STATUS_INVALID,
                               "%s is not the key of the first certificate in ca.crt", path);
        } else if (is_due(authority->certificate, AUTHORITY_DAYS)) {
            status = extend_authority(authority, dir, cluster, error);
        }
    }
    if (status != STATUS_OK) {
        authority_close(authority);
        return status;
    }
    *out = authority;
    return STATUS_OK;
}

void authority_close(struct authority *authority)
{
    if (authority != NULL) {
        X509_free(authority->certificate);
        EVP_PKEY_free(authority->key);
        free(authority);
    }
}

/* ---- certificates ---- */

/* One that is there, is of this authority, and holds for long enough. */
static bool is_good(const struct authority *authority, const char *dir,
                    const struct certificate_wish *wish)
{
    AUTO(free_certificate) X509 *known = read_certificate(dir, wish->name);
    AUTO(free_key) EVP_PKEY *key = read_key(dir, wish->name);
    return known != NULL && key != NULL && X509_check_private_key(known, key) == 1 &&
           X509_verify(known, authority->key) == 1 && !is_due(known, wish->days);
}

enum status authority_issue(const struct authority *authority, const char *dir,
                            const struct certificate_wish *wish, bool *out_made,
                            struct error *error)
{
    if (wish->approve == NULL && is_good(authority, dir, wish)) {
        *out_made = false;
        return STATUS_OK;
    }
    AUTO(free_key) EVP_PKEY *key = EVP_EC_gen("P-256");
    AUTO(free_certificate) X509 *made = key == NULL ? NULL : begin(wish->name, key, wish->days);
    X509 *issuer = authority->certificate;
    if (made == NULL || X509_set_issuer_name(made, X509_get_subject_name(issuer)) != 1 ||
        !add_extension(made, issuer, NID_basic_constraints, "critical,CA:FALSE") ||
        !add_extension(made, issuer, NID_key_usage, "critical,digitalSignature") ||
        !add_extension(made, issuer, NID_ext_key_usage, "serverAuth,clientAuth") ||
        !add_extension(made, issuer, NID_authority_key_identifier, "keyid,issuer") ||
        !add_extension(made, issuer, NID_subject_alt_name, wish->alternatives) ||
        X509_sign(made, authority->key, EVP_sha256()) == 0) {
        return error_set(error, STATUS_INVALID, "cannot create a certificate for %s", wish->name);
    }
    enum status status =
        wish->approve == NULL ? STATUS_OK : wish->approve(made, wish->context, error);
    *out_made = status == STATUS_OK;
    return status == STATUS_OK ? write_pair(dir, wish->name, made, key, error) : status;
}
