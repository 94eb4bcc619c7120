/* Where this machine keeps the certificate authorities that it trusts. The paths that libraries were
 * built with are those of one distribution, and the programs also run on others. Any thread. */
#pragma once

#include <stdbool.h>

/* Each is NULL if there is none. They live as long as the process. */
struct system_cas {
    const char *file;      /* a PEM bundle: SSL_CERT_FILE, or the distribution's */
    const char *directory; /* of files named by their hash: SSL_CERT_DIR, or the distribution's */
    bool is_file_complete; /* both are the distribution's, so the directory only repeats the file */
};

/* Looks at the file system each time. */
struct system_cas system_cas_find(void);
