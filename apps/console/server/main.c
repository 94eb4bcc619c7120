/* weir-console: serves the web console of a cluster until SIGTERM or SIGINT. */
#include <libgen.h>
#include <malloc.h>
#include <stddef.h>
#include <stdio.h>

#include <curl/curl.h>

#include "apps/console/core/provider.h"
#include "apps/console/server/front.h"
#include "base/clock.h"
#include "base/trace.h"
#include "lib/process/daemon.h"
#include "lib/process/memory.h"
#include "proto/net/stream.h"

enum { SESSION_MS_MIN = 1000, SESSION_MS_MAX = 24 * 3600 * 1000, SWEEP_MS = 500 };

#define KEY(name, type, field, fallback, help)                             \
    {                                                                      \
        name, type, offsetof(struct console_config, field), fallback, help \
    }

static const struct config_key keys[] = {
    DAEMON_CLUSTER_KEYS("certificate for the cluster, with the role console (PEM)"),
    KEY("listen", CONFIG_STRING, listen, "127.0.0.1:7380", "HOST:PORT for browsers"),
    KEY("public-url", CONFIG_STRING, public_url, "",
        "the only URL by which browsers can open the console; empty: that of listen"),
    KEY("console-cert-file", CONFIG_STRING, console_cert_file, "",
        "certificate chain for browsers (PEM); empty: plain HTTP"),
    KEY("console-key-file", CONFIG_STRING, console_key_file, "",
        "private key of that certificate (PEM)"),
    KEY("trusted-proxies", CONFIG_STRING, trusted_proxies, "",
        "networks of proxies that may use plain HTTP and set X-Forwarded-For"),
    KEY("api-endpoint", CONFIG_STRING, api_endpoint, "",
        "URL of the cluster's AWS APIs, for the examples that pages show"),
    KEY("oidc-issuer", CONFIG_STRING, oidc_issuer, "",
        "URL of the OpenID Connect provider at which people sign in; empty: only access keys"),
    KEY("oidc-client-id", CONFIG_STRING, oidc_client_id, "",
        "the console's client ID at that provider"),
    KEY("oidc-client-secret-file", CONFIG_STRING, oidc_client_secret_file, "",
        "file with that client's secret; empty: a public client"),
    KEY("oidc-ca-file", CONFIG_STRING, oidc_ca_file, "",
        "CAs that verify the provider (PEM); empty: the system's"),
    KEY("oidc-roles", CONFIG_STRING, oidc_roles, "",
        "GROUP=ROLE or ROLE, separated by commas; a person gets the first that trusts them"),
    KEY("oidc-groups-claim", CONFIG_STRING, oidc_groups_claim, "groups",
        "claim of the ID token or UserInfo that lists a person's groups"),
    KEY("oidc-scopes", CONFIG_STRING, oidc_scopes, "openid profile email",
        "scopes to ask the provider for, separated by spaces"),
    KEY("oidc-sign-out-url", CONFIG_STRING, oidc_sign_out_url, "",
        "where signing out leads, to end the provider's session too"),
    KEY("price-list", CONFIG_STRING, price_list, "",
        "file with the prices for the page Usage; empty: it shows no costs"),
    KEY("session-idle", CONFIG_DURATION, session_idle_ms, "1h",
        "a session ends after this long without a visible tab"),
    KEY("session-life", CONFIG_DURATION, session_life_ms, "12h",
        "a session ends this long after sign-in; at most 24h"),
    KEY("read-only", CONFIG_BOOL, read_only, "false",
        "reject all changes, whatever the user's permissions"),
    PROCESS_CONFIG_KEYS,
};

static const struct config_spec spec = {
    .program = "weir-console",
    .summary = "Serves the web console of a cluster.",
    .version = WEIR_VERSION,
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
};

static enum status check_provider(const struct console_config *c, struct error *error)
{
    struct sso_roles roles;
    bool has_issuer = c->oidc_issuer[0] != '\0';
    if (has_issuer != (c->oidc_client_id[0] != '\0') || has_issuer != (c->oidc_roles[0] != '\0')) {
        return error_set(error, STATUS_INVALID,
                         "set oidc-issuer, oidc-client-id and oidc-roles together");
    }
    if ((has_issuer && strncmp(c->oidc_issuer, "https://", 8) != 0) ||
        (c->oidc_sign_out_url[0] != '\0' && strncmp(c->oidc_sign_out_url, "https://", 8) != 0)) {
        return error_set(error, STATUS_INVALID,
                         "oidc-issuer and oidc-sign-out-url must begin with https://");
    }
    if (strstr(c->oidc_scopes, "openid") == NULL) {
        return error_set(error, STATUS_INVALID, "oidc-scopes must include openid");
    }
    if (strcmp(c->oidc_groups_claim, "groups") != 0 && c->oidc_client_secret_file[0] == '\0') {
        return error_set(
            error, STATUS_INVALID,
            "oidc-groups-claim needs oidc-client-secret-file: trust policies see only the claim 'groups', "
            "so only the console may obtain tokens");
    }
    return sso_roles_parse(c->oidc_roles, &roles, error);
}

static enum status check(const void *config, struct error *error)
{
    const struct console_config *c = config;
    if (c->session_idle_ms < SESSION_MS_MIN || c->session_life_ms < SESSION_MS_MIN ||
        c->session_life_ms > SESSION_MS_MAX) {
        return error_set(error, STATUS_INVALID,
                         "session-idle must be at least 1s, and session-life from 1s to 24h");
    }
    if ((c->console_cert_file[0] == '\0') != (c->console_key_file[0] == '\0')) {
        return error_set(error, STATUS_INVALID,
                         "set both console-cert-file and console-key-file, or neither");
    }
    enum status status = check_provider(c, error);
    return status == STATUS_OK ? process_config_check(0, c->log_level, c->log_format, error)
                               : status;
}

struct program {
    struct console console;
    struct console_config scratch;
    struct console_front front;
    struct daemon daemon;
    struct weir_client *client;
};

static void write_metrics(void *context, struct metrics *m)
{
    struct program *p = context;
    metrics_one(m, "weir_console_sessions", METRIC_GAUGE, "Sessions of signed-in users.",
                (double)sessions_count(&p->console.sessions));
    metrics_one(m, "weir_console_calls", METRIC_GAUGE,
                "API requests, event streams, tails, searches and queries in progress.",
                p->front.calls);
}

/* With an administrator's certificate, a mistake in the console could do anything. */
static enum status check_role(const struct console_config *config, struct error *error)
{
    struct net_tls *tls = NULL;
    enum status status =
        net_tls_open(config->ca_file, config->cert_file, config->key_file, &tls, error);
    if (status != STATUS_OK) {
        return status;
    }
    bool is_console = net_tls_identity(tls)->role == RPC_ROLE_CONSOLE;
    net_tls_close(tls);
    return is_console ? STATUS_OK
                      : error_set(error, STATUS_INVALID, "%s does not have the role console",
                                  config->cert_file);
}

static enum status open_provider_files(const struct console_config *c, struct error *error)
{
    char secret[PROVIDER_SECRET_BYTES];
    if (c->oidc_ca_file[0] != '\0' && access(c->oidc_ca_file, R_OK) != 0) {
        return error_set(error, STATUS_INVALID, "oidc-ca-file: cannot read %s", c->oidc_ca_file);
    }
    return provider_read_secret(c, secret, error);
}

static enum status open_provider(struct console *console, struct error *error)
{
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != 0) {
        return error_set(error, STATUS_NO_MEMORY, "cannot start libcurl");
    }
    enum status status = sso_roles_parse(console->config.oidc_roles, &console->sso_roles, error);
    return status == STATUS_OK ? open_provider_files(&console->config, error) : status;
}

static enum status open_files(const void *config, struct error *error)
{
    const struct console_config *c = config;
    struct net_tls *tls = NULL;
    enum status status = check_role(c, error);
    if (status == STATUS_OK && c->console_cert_file[0] != '\0') {
        status = net_tls_open_public(c->console_cert_file, c->console_key_file, &tls, error);
    }
    net_tls_close(tls);
    return status == STATUS_OK ? open_provider_files(c, error) : status;
}

static struct process_config loader = {.spec = &spec,
                                       .check = check,
                                       .config_bytes = sizeof(struct console_config),
                                       .open_files = open_files};

static enum status open_all(struct program *p, struct error *error)
{
    struct console *console = &p->console;
    const struct console_config *config = &console->config;
    const struct daemon_options daemon = {.program = &loader,
                                          .config = config,
                                          .scratch = &p->scratch,
                                          .name = "console",
                                          .log_level = config->log_level,
                                          .metrics_listen = config->metrics_listen,
                                          .context = p,
                                          .metrics = write_metrics};
    struct weir_error why = {0};
    console->connection = (struct weir_options){.bootstrap = config->controllers,
                                                .ca_file = config->ca_file,
                                                .cert_file = config->cert_file,
                                                .key_file = config->key_file};
    if (readlink("/proc/self/exe", console->directory, sizeof(console->directory) - 1) > 0) {
        (void)dirname(console->directory);
    }
    sessions_init(&console->sessions, config->session_idle_ms);
    (void)unsetenv("WEIR_ACCESS_KEY_ID"); /* or the console's own handle would be that user's */
    enum status status = check_role(config, error);
    status = status == STATUS_OK ? open_provider(console, error) : status;
    if (status == STATUS_OK &&
        weir_client_open(&console->connection, &p->client, &why) != WEIR_OK) {
        status = error_set(error, (enum status)why.status, "%s", why.text);
    }
    status = status == STATUS_OK ? daemon_open(&p->daemon, &daemon, error) : status;
    return status == STATUS_OK ? console_front_open(&p->front, console, p->daemon.loop, error)
                               : status;
}

/* Closing a handle blocks, so this is not done on the loop. */
static void *sweep(void *context)
{
    struct console *console = context;
    while (!console->is_stopping) {
        sessions_sweep(&console->sessions, false);
        clock_sleep_ms(SWEEP_MS);
    }
    return NULL;
}

static enum status serve(struct program *p, struct error *error)
{
    struct console *console = &p->console;
    const struct health_options health = {.client = p->client,
                                          .bootstrap = console->config.controllers,
                                          .cert_file = console->config.cert_file};
    pthread_t sweeper;
    if (!collector_start(&console->collector, &health) ||
        pthread_create(&sweeper, NULL, sweep, console) != 0) {
        return error_set(error, STATUS_NO_MEMORY, "cannot start a thread");
    }
    trace(TRACE_INFO, "console", "ready at %s", console->site.origin);
    daemon_wait(&p->daemon);
    console_front_close(&p->front);
    (void)pthread_join(sweeper, NULL);
    sessions_sweep(&console->sessions, true);
    collector_stop(&console->collector);
    return STATUS_OK;
}

static enum status run(void *context, struct error *error)
{
    struct program *p = context;
    enum status status = open_all(p, error);
    status = status == STATUS_OK ? serve(p, error) : status;
    weir_client_close(p->client);
    return status;
}

int main(int argc, char **argv)
{
    static struct program program;
    (void)setenv("TZ", "UTC", 1); /* for times without a zone, as in child processes */
    /* Otherwise each of many threads keeps the memory of its largest reply. */
    (void)mallopt(M_ARENA_MAX, 2);
    process_keep_memory(1 << 20, 4 << 20);
    return daemon_main(&loader, argc, argv, &program.console.config, run, &program);
}
