/* Handles that authenticate with an access key, and what their user is allowed to do. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <weir/client.h>

#ifdef __cplusplus
extern "C" {
#endif

/* All strings are borrowed until weir_client_open_as() returns. */
struct weir_credentials {
    const char *access_key_id, *secret_access_key;
    const char *session_token; /* of temporary credentials; else NULL or "" */
    /* The user's IP address, for aws:SourceIp and the audit log. It needs a certificate of the role
     * `console`. NULL: the address of the connection. */
    const char *source_address;
    /* "host:port,host:port": up to 16 brokers to get the metadata from if no controller answers; or NULL. */
    const char *brokers;
};

/* As weir_client_open(), but the handle has the permissions of the credentials, and none of its
 * certificate. options->cert_file and key_file may both be NULL. The secret is never sent. Wrong
 * credentials show in the first call, as DENIED; so does a key that is disabled later. */
WEIR_NODISCARD enum weir_status weir_client_open_as(const struct weir_options *options,
                                                    const struct weir_credentials *credentials,
                                                    struct weir_client **out,
                                                    struct weir_error *error);

/* Replaces the access key, secret and session token of a handle; the other fields are not read. Call
 * it before temporary credentials expire, or an old key is disabled. Every later request uses the new
 * ones: the handle reconnects, while producers, readers and consumers continue and keep their leases.
 * Passing the current credentials does nothing. It does not block or contact the cluster, so wrong
 * credentials show later, as DENIED. Any thread; the strings are copied.
 *
 * INVALID  a part is missing or too long, or the handle was opened without an access key */
WEIR_NODISCARD enum weir_status weir_client_set_credentials(
    struct weir_client *client, const struct weir_credentials *credentials,
    struct weir_error *error);

enum { WEIR_PERMISSIONS_MAX = 256 };

struct weir_permission {
    const char *action; /* "kinesis:PutRecords" */
    /* "*", an ARN, or KIND/NAME with the kind stream, queue, topic, application, delivery, target,
     * schema or sql. The tags and the policy of a resource count only in that last form. */
    const char *resource;
};

/* The caller's, with all that it points to, until weir_identity_free(). */
struct weir_identity {
    const char *name; /* of the user or certificate, or "ROLE/SESSION" */
    const char *arn, *account, *region;
    uint64_t time_ms;    /* the cluster's, in Unix milliseconds */
    size_t count;        /* of the permissions that were asked about */
    const bool *allowed; /* in their order */
};
void weir_identity_free(struct weir_identity *identity); /* NULL is fine */

/* Who the handle's user is, and which of `count` permissions it has (0 is fine). Any controller
 * answers, or else a broker. Nothing is written to the audit log.
 * DENIED: the credentials are wrong, disabled or expired. UNAVAILABLE, INVALID. */
WEIR_NODISCARD enum weir_status weir_identity_get(struct weir_client *client,
                                                  const struct weir_permission *permissions,
                                                  size_t count, uint32_t timeout_ms,
                                                  struct weir_identity **out,
                                                  struct weir_error *error);

#ifdef __cplusplus
}
#endif
