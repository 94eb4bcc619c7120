#include "base/system_cas.h"

#include <stdlib.h>
#include <unistd.h>

static const char *const files[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* their older releases */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",                                 /* Alpine */
    NULL};
static const char *const directories[] = {"/etc/ssl/certs", "/etc/pki/tls/certs", NULL};

static const char *first_readable(const char *const *paths)
{
    while (*paths != NULL && access(*paths, R_OK) != 0) {
        paths++;
    }
    return *paths;
}

struct system_cas system_cas_find(void)
{
    const char *file = first_readable((const char *[]){getenv("SSL_CERT_FILE"), NULL});
    const char *directory = getenv("SSL_CERT_DIR"); /* may be a list */
    bool has_directory = directory != NULL && directory[0] != '\0';
    struct system_cas found = {.file = file != NULL ? file : first_readable(files),
                               .directory =
                                   has_directory ? directory : first_readable(directories)};
    found.is_file_complete = file == NULL && !has_directory && found.file != NULL;
    return found;
}
