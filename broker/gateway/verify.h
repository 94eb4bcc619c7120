/* Whose request it is, for all services of the port: the signature is checked before anything else
 * looks at what somebody has sent. */
#pragma once

#include "lib/aws/sigv4.h"
#include "lib/http/http.h"

/* What a broker knows of keys and of time. */
struct verify_source {
    uint64_t (*wall_ms)(void *context); /* the cluster's time */
    /* As struct sigv4_rules has it, for a service. */
    enum sigv4_key (*signing_key)(enum signing_service service, const char *access_key,
                                  const char *date, struct bytes token,
                                  uint8_t key[SIGV4_KEY_BYTES],
                                  char principal[SIGV4_PRINCIPAL_BYTES], void *context);
    /* The image of the metadata is as new as the cluster was when this broker came. Until then
     * requests wait: what a client asks for may be there and not be known here. */
    bool (*knows_metadata)(void *context);
    /* The key is unknown, and may be a new one: true while it is being asked for. */
    bool (*ask_keys)(void *context);
    /* A request has been verified. May be NULL. */
    void (*key_used)(const struct sigv4_result *caller, const char *service, void *context);
    uint32_t skew_ms; /* how far clients' clocks may be off */
    void *context;
};

struct verify_rules {
    enum signing_service service;
    const char *region;
    bool any_path, any_query, any_encoding, is_dev; /* as struct sigv4_rules has them */
    bool is_rest; /* any path and query, which are signed in their canonical form */
};

/* As sigv4_verify(). `body_hash` (SHA-256) may be NULL. */
NODISCARD enum status verify_request(const struct verify_source *source,
                                     const struct verify_rules *rules,
                                     const struct http_request *http, struct arena *arena,
                                     uint8_t body_hash[32], struct sigv4_result *out,
                                     struct api_error *error);

/* How often a request has waited for the metadata, and for its key. Zeroed at first. */
struct verify_patience {
    uint32_t image_tries, key_tries;
};

enum { VERIFY_WAIT_MS = 50 }; /* between two tries */

/* Whether it makes sense to wait for the metadata that are not there yet. */
bool verify_may_wait(struct verify_patience *patience);
/* A key may have been made a moment ago, or the broker has just started: the controllers are asked
 * before it is refused. What strangers can make of that is one question a second. */
bool verify_key_may_come(struct verify_patience *patience, const struct verify_source *source,
                         const struct api_error *error);

/* A fresh x-amzn-RequestId. */
void request_id_make(char out[37]);
