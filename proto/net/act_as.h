/* Sessions that authenticate with an access key (docs/decisions/0034-acting-as-a-user.md).
 *
 * After the HELLOs the dialler sends ACT_AS, with a signature over a value that only the two ends of
 * this TLS connection know. The session then opens with the role `user`, whatever certificate the
 * dialler has, and its calls carry the user. The listener keeps checking the key: once it is disabled
 * or expired, calls that wait for data end, and all new ones are denied. */
#pragma once

#include "base/certificate.h"
#include "base/credentials.h"
#include "proto/net/net.h"

enum { SESSION_PRINCIPAL_BYTES = 256, SESSION_REGION_BYTES = 33, ACT_AS_TOKEN_MAX = 8 * 1024 };

/* Brokers verify with the signing key of "kinesis", and controllers with one that brokers lack. */
#define ACT_AS_CONTROLLER_SERVICE "sts"

/* ---- diallers ---- */

struct net_credentials {
    const char *access_key, *secret;
    const char *token, *source; /* "": none */
};

/* As net_tls_open(), for sessions that act as the owner of the credentials, which are copied.
 * `cert_file` and `key_file` may both be NULL. */
NODISCARD enum status net_tls_open_as(const char *ca_file, const char *cert_file,
                                      const char *key_file,
                                      const struct net_credentials *credentials,
                                      struct net_tls **out, struct error *error);
bool net_tls_has_credentials(const struct net_tls *tls);

/* Replaces them, but for `source`; any thread. A session that was opened with the old ones closes with
 * UNAVAILABLE when it is next used or denied something, so its owner dials again. INVALID. */
NODISCARD enum status net_tls_renew(struct net_tls *tls, const struct net_credentials *credentials,
                                    struct error *error);
bool session_is_outdated(const struct session *session);
/* How often they have changed. */
uint32_t net_tls_renewals(const struct net_tls *tls);

/* ---- listeners ---- */

/* Immutable, and without pointers: a copy has sizeof() + token_size bytes. */
struct session_user {
    char principal[SESSION_PRINCIPAL_BYTES]; /* "ann", or "ROLE/SESSION" */
    char access_key[ACCESS_KEY_ID_BYTES];
    char source[NET_SOURCE_BYTES];
    char console[NODE_NAME_BYTES]; /* that acts for the user; "": none */
    uint32_t token_size;
    uint8_t token[];
};

static inline struct bytes session_user_token(const struct session_user *user)
{
    return bytes_of(user->token, user->token_size);
}

/* The user's whole name, or the certificate's. */
static inline const char *session_caller_name(const struct session_call *call)
{
    return call->user != NULL ? call->user->principal : call->caller.name;
}

/* Writes it as addresses of connections are written: IPv4 as such. False: it is no IP address. */
bool act_as_read_source(const char *text, char out[NET_SOURCE_BYTES]);
#define ACT_AS_SOURCE_TEXT \
    "a source address must be an IP address, and needs a certificate of the role console"

/* For the audit log: the code of the AWS APIs for a key that session_keys.note() calls refused. */
#define ACT_AS_REFUSED_CODE "UnrecognizedClientException"

struct session_key_scope {
    char region[SESSION_REGION_BYTES], date[SIGNING_DATE_BYTES];
    uint64_t version; /* changes whenever a key does */
};

struct session_key {
    uint8_t key[SIGNING_KEY_BYTES];
    char principal[SESSION_PRINCIPAL_BYTES];
};

/* The peer's, once the session is open, and as long as it exists. NULL: it has shown none. */
const struct certificate *session_certificate(const struct session *session);
/* Our own, of new connections. Any thread. False: there is none, or no memory. */
NODISCARD bool net_tls_certificate(struct net_tls *tls, struct certificate *out);

/* How a server finds signing keys and revocations. Also called before `opened`, with the listener's data. */
struct session_keys {
    /* False: the server does not know its cluster's settings yet. */
    bool (*scope)(struct session *session, struct session_key_scope *out);
    /* By user->access_key and the token. DENIED: unknown, disabled or expired. UNAVAILABLE. */
    enum status (*find)(struct session *session, const struct session_user *user, const char *date,
                        struct session_key *out);
    /* A key was presented, or is still used by an open session: then this is repeated every few
     * seconds. `refusal` is NULL if it is accepted. May be NULL. */
    void (*note)(struct session *session, const struct session_user *user, const char *refusal);
    /* Asked at the HELLO, before each call, and twice a second. May be NULL. */
    bool (*is_revoked)(struct session *session, const struct certificate *certificate);
};
