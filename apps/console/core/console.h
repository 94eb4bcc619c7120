/* What all threads of weir-console share. docs/internals/console.md has the design. */
#pragma once

#include <limits.h>

#include "apps/console/core/collector.h"
#include "apps/console/core/sessions.h"
#include "apps/console/request/sso.h"

struct console_config {
    char *controllers, *ca_file, *cert_file, *key_file;
    char *listen, *public_url, *console_cert_file, *console_key_file, *trusted_proxies;
    char *api_endpoint, *price_list;
    char *oidc_issuer, *oidc_client_id, *oidc_client_secret_file, *oidc_ca_file, *oidc_scopes;
    char *oidc_roles, *oidc_groups_claim, *oidc_sign_out_url;
    uint64_t session_idle_ms, session_life_ms;
    bool read_only;
    char *metrics_listen, *log_level, *log_format;
};

struct console {
    /* Constant once requests are served. */
    struct console_config config;
    struct weir_options connection;
    struct site site;
    struct networks proxies;
    struct sso_roles sso_roles;
    char directory[PATH_MAX];    /* of this program */
    struct net_mailbox *mailbox; /* of the HTTP server's loop */

    struct collector collector;
    struct sessions sessions;
    atomic_uint commands, queries; /* child processes that are running */
    atomic_uint provider_requests;
    atomic_bool is_stopping;
};

/* Adds one to a counter unless it has reached `most`. The caller subtracts it again. */
static inline bool quota_take(atomic_uint *used, unsigned most)
{
    unsigned now = atomic_load(used);
    while (now < most && !atomic_compare_exchange_weak(used, &now, now + 1)) {
    }
    return now < most;
}
