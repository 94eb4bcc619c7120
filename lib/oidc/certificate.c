#include "lib/oidc/certificate.h"

#include <string.h>

#include <openssl/err.h>
#include <openssl/pem.h>

#include "base/hex.h"

bool oidc_thumbprint(const char *pem, char out[OIDC_THUMBPRINT_DIGITS + 1])
{
    char no_password[] = "";
    uint8_t digest[EVP_MAX_MD_SIZE];
    BIO *in = BIO_new_mem_buf(pem, -1);
    X509 *certificate = in == NULL ? NULL : PEM_read_bio_X509(in, NULL, NULL, no_password);
    bool is_good = certificate != NULL && X509_digest(certificate, EVP_sha1(), digest, NULL) == 1;
    if (is_good) {
        hex_write(digest, OIDC_THUMBPRINT_DIGITS / 2, out);
    }
    X509_free(certificate);
    BIO_free(in);
    ERR_clear_error();
    return is_good;
}

bool oidc_is_ca(const char *pem)
{
    char thumbprint[OIDC_THUMBPRINT_DIGITS + 1];
    return strstr(pem, "PRIVATE KEY") == NULL && oidc_thumbprint(pem, thumbprint);
}
