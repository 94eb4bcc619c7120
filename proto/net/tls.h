/* Certificates, and what OpenSSL needs to work on our buffers instead of on a socket. */
#pragma once

#include <openssl/bio.h>
#include <openssl/ssl.h>

#include "base/lock.h"
#include "proto/net/act_as.h"
#include "proto/net/tls_guard.h"

/* What a file was when it was read: another one is read again. */
struct tls_stamp {
    uint64_t device, inode, bytes, changed_ns;
};

enum { TLS_CA, TLS_CERT, TLS_KEY, TLS_FILES };

struct tls_credentials {
    char access_key[ACCESS_KEY_ID_BYTES], secret[SIGNING_SECRET_MAX + 1];
    char token[ACT_AS_TOKEN_MAX + 1], source[NET_SOURCE_BYTES];
};

struct net_tls {
    struct lock lock;             /* for `ctx`, which a reload replaces while other loops use it */
    SSL_CTX *ctx;                 /* of new connections; those that are open keep theirs */
    _Atomic uint32_t reloads;     /* rises after `ctx` was replaced */
    _Atomic int64_t end_s;        /* of its certificate, in Unix time; 0: it has none */
    BIO_METHOD *bio;              /* of conn_bio_new() in conn.c */
    struct rpc_identity identity; /* a user without a name if there is no certificate */
    struct tls_credentials *credentials; /* NULL: sessions send no ACT_AS */
    _Atomic uint32_t renewals;           /* of the credentials, which change under the lock */
    bool is_public;                      /* of net_tls_open_public(): no authority, no identity */
    char *file[TLS_FILES];
    struct tls_stamp stamp[TLS_FILES];
    bool has_failed_reload; /* the files of `stamp` are not those in use */
    bool has_pipe;          /* one of them can be read only once */
};

enum { TLS_REASON_BYTES = 160 };

/* What a certificate says: its one SAN URI of our form. INVALID with a sentence. */
NODISCARD enum status tls_identity_of(X509 *certificate, struct rpc_identity *out,
                                      struct error *error);

/* `identity` is what tls_identity_of() has found. NO_MEMORY. */
NODISCARD enum status tls_describe(const X509 *certificate, const struct rpc_identity *identity,
                                   struct certificate *out, struct error *error);

/* For a new connection, on any thread. NULL when out of memory. */
SSL *tls_new_ssl(struct net_tls *tls);

/* Why the last OpenSSL call of this thread failed; empties its queue of errors. */
void tls_reason(char out[TLS_REASON_BYTES]);

/* For tls.c and tls_public.c, which open certificates: the method of our BIOs (NULL when out of
 * memory), and the dates of the certificate that was loaded, whose end is noted. */
BIO_METHOD *tls_bio_method(void);
NODISCARD enum status tls_check_dates(struct net_tls *tls, const char *file, struct error *error);

/* tls_files.c: what connections go by, from files in PEM form. A key with a pass phrase is refused;
 * nobody is asked for it. INVALID names the file and what is wrong with it. */
NODISCARD enum status tls_load_authority(SSL_CTX *ctx, const char *file, struct error *error);
NODISCARD enum status tls_load_pair(SSL_CTX *ctx, const char *cert_file, const char *key_file,
                                    struct error *error);

/* tls_reload.c: notes the files' names and stamps. NO_MEMORY. */
NODISCARD enum status tls_files_note(struct net_tls *tls, const char *ca_file,
                                     const char *cert_file, const char *key_file,
                                     struct error *error);

/* tls_reload.c: reads and checks the files of `tls`. *out is for net_tls_close(), also after an error. */
NODISCARD enum status tls_open_again(const struct net_tls *tls, struct net_tls **out,
                                     struct error *error);

/* Names OpenSSL's call back for a conn's input and output (conn.c). */
int conn_bio_read(BIO *bio, char *data, int size);
int conn_bio_write(BIO *bio, const char *data, int size);
