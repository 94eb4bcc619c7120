/* AWS Signature Version 4: who sent a request, proven by an HMAC over what they sent.
 *
 * The one verifier, called before anything else looks at a request; nobody else reads credentials.
 * In a request only the Authorization header counts: signatures in the query, of other versions and
 * of unsigned bodies are refused. Pure but for libcrypto's digests: the caller gives time and keys.
 * Any thread.
 *
 * docs/operating/security.md; AWS's "Signature Version 4 signing process". */
#pragma once

#include "base/credentials.h"
#include "lib/aws/api_error.h"
#include "lib/aws/services.h"

enum {
    SIGV4_KEY_BYTES = SIGNING_KEY_BYTES,
    SIGV4_DATE_BYTES = SIGNING_DATE_BYTES,
    SIGV4_ACCESS_KEY_MAX = 128,
    SIGV4_PRINCIPAL_BYTES = 256,
    SIGV4_REGION_MAX = 32,
    SIGV4_SIGNATURE_BYTES = 32,
    SIGV4_SKEW_DEFAULT_MS = 5 * 60 * 1000,
    SIGV4_PRESIGNED_SECONDS_MAX = 900,
};

struct sigv4_header {
    struct bytes name, value; /* name in lower case; HTTP/2's :authority under that name */
};

struct sigv4_request {
    struct bytes method, path, query;   /* raw, as received */
    const struct sigv4_header *headers; /* all, in their order */
    uint32_t header_count;
    uint8_t body_hash[32]; /* SHA-256 of the bytes that will be parsed */
};

struct sigv4_result {
    char access_key[SIGV4_ACCESS_KEY_MAX + 1];
    char principal[SIGV4_PRINCIPAL_BYTES]; /* as the key's owner is called; the lookup filled it */
    struct bytes token; /* of the session, as it was checked, borrowed; empty: none */
    /* For the ARNs of this request: the cluster's, or with `is_dev` the one that the client named. */
    char region[SIGV4_REGION_MAX + 1];
    bool is_foreign; /* only with `is_dev`: the cluster has not issued this access key */
    uint64_t signed_ms;
    uint8_t signature[SIGV4_SIGNATURE_BYTES];
};

enum sigv4_key {
    SIGV4_KEY_FOUND,
    SIGV4_KEY_UNKNOWN,     /* also: disabled, deleted, a token that is not of this key */
    SIGV4_KEY_EXPIRED,     /* the session's life is over */
    SIGV4_KEY_UNAVAILABLE, /* cannot be told now: 503 */
    SIGV4_KEY_OUTDATED,    /* the session was issued by a release without this service */
};

struct sigv4_rules {
    const char *region, *service;
    /* Some services have paths of plain characters beside "/", and bodies with a Content-Encoding.
     */
    bool any_path, any_encoding;
    bool any_query; /* a form may stand there */
    /* base/dev_cluster.h: any signature, time and region is accepted. Access keys of our own form
     * are still looked up; all others are DEV_USER's. */
    bool is_dev;
    uint64_t now_ms; /* the cluster's time */
    uint32_t skew_ms;
    /* The signing key of an access key for that day (and our region and service). `token` is the
     * session token, {NULL, 0} without one: the lookup decides whether it belongs to the key. On
     * FOUND it has filled `key` and may have filled `principal` (a C string; empty before). */
    enum sigv4_key (*lookup)(const char *access_key, const char *date, struct bytes token,
                             uint8_t key[SIGV4_KEY_BYTES], char principal[SIGV4_PRINCIPAL_BYTES],
                             void *data);
    void *data;
};

/* INVALID: *error says what AWS would. UNAVAILABLE: the lookup could not tell; NO_MEMORY: the
 * arena is full; *error is filled as well. */
NODISCARD enum status sigv4_verify(const struct sigv4_request *request,
                                   const struct sigv4_rules *rules, struct arena *arena,
                                   struct sigv4_result *out, struct api_error *error);

struct sigv4_presigned {
    struct sigv4_result caller; /* its token is in the arena */
    uint64_t expires_ms;        /* of the URL; 0 with `is_dev` */
    struct bytes claimed_key;   /* also after an error; any text, or empty */
    bool is_mismatch;           /* the error is that the key is unknown, or the signature wrong */
};

/* The same for a URL that is a credential, and is never requested: a presigned
 * "https://HOST/?Action=ACTION". Only its parameter User-Agent is not signed. */
NODISCARD enum status sigv4_verify_presigned(struct bytes url, const char *action,
                                             const struct sigv4_rules *rules, struct arena *arena,
                                             struct sigv4_presigned *out, struct api_error *error);

/* The service in the scope of an Authorization header, borrowed from it, before anything is
 * checked: whose request it is. {NULL, 0}: it names none. */
struct bytes sigv4_service(struct bytes authorization);
/* The same for its access key. */
struct bytes sigv4_access_key(struct bytes authorization);

/* "20150830" of a time; for those who keep keys by day. */
void sigv4_date(uint64_t unix_ms, char out[SIGV4_DATE_BYTES]);
