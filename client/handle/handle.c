#include "client/handle/handle.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <weir/identity.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/random.h"
#include "base/text_file.h"
#include "base/thread.h"
#include "client/handle/foreign.h"
#include "proto/net/act_as.h"

void handle_timer(struct weir_client *client, struct net_timer *timer, uint64_t at_ms,
                  void (*fire)(struct net_timer *timer))
{
    if (at_ms == UINT64_MAX) {
        net_timer_stop(client->loop, timer);
        return;
    }
    uint64_t now = clock_steady_ms();
    uint64_t left = at_ms > now ? at_ms - now : 0;
    status_ignore(net_timer_start(client->loop, timer, net_now_ms(client->loop) + left, fire),
                  "the next event looks again");
}

enum weir_status handle_error(struct weir_error *error, enum status status, const char *format, ...)
{
    if (error != NULL) {
        error->status = public_status(status);
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(error->text, sizeof(error->text), format, arguments);
        va_end(arguments);
    }
    return public_status(status);
}

/* Whose callbacks come on this thread: one handle's, and inside of them those of another that they
 * close. */
struct running {
    const struct weir_client *client;
    const struct running *outer;
};
static _Thread_local const struct running *running;

bool handle_is_own_thread(const struct weir_client *client)
{
    const struct running *r = running;
    while (r != NULL && r->client != client) {
        r = r->outer;
    }
    return r != NULL;
}

static enum weir_status refuse_inherited(const struct weir_client *client, struct weir_error *error)
{
    return handle_error(
        error, STATUS_INVALID, "%s",
        client->forks != host_forks()
            ? "the handle belongs to the parent process: open a new one after fork()"
            : "the process is exiting, and OpenSSL has shut down");
}

enum weir_status handle_check_blocking(const struct weir_client *client, struct weir_error *error)
{
    if (handle_is_inherited(client)) {
        return refuse_inherited(client, error);
    }
    if (!client->own_thread) {
        return handle_error(error, STATUS_INVALID,
                            "a handle on the caller's loop has no blocking functions: use the one "
                            "that ends in _async");
    }
    if (handle_is_own_thread(client)) {
        return handle_error(error, STATUS_INVALID,
                            "a callback may not block: use the function that ends in _async");
    }
    return WEIR_OK;
}

/* ---- waiting ---- */

void waiter_init(struct waiter *waiter)
{
    *waiter = (struct waiter){.done = false};
    CHECK(pthread_mutex_init(&waiter->lock, NULL) == 0);
    CHECK(pthread_cond_init(&waiter->over, NULL) == 0);
}

void waiter_wake(struct waiter *waiter, void *result, const struct weir_error *error)
{
    (void)pthread_mutex_lock(&waiter->lock);
    waiter->result = result;
    if (error != NULL) {
        waiter->error = *error;
    }
    waiter->done = true;
    (void)pthread_cond_signal(&waiter->over);
    (void)pthread_mutex_unlock(&waiter->lock);
}

enum weir_status waiter_wait(struct waiter *waiter, void **out, struct weir_error *error)
{
    (void)pthread_mutex_lock(&waiter->lock);
    while (!waiter->done) {
        (void)pthread_cond_wait(&waiter->over, &waiter->lock);
    }
    (void)pthread_mutex_unlock(&waiter->lock);
    (void)pthread_cond_destroy(&waiter->over);
    (void)pthread_mutex_destroy(&waiter->lock);
    if (waiter->error.status != WEIR_OK) {
        if (error != NULL) {
            *error = waiter->error;
        }
    } else if (out != NULL) {
        *out = waiter->result;
    }
    return waiter->error.status;
}

enum weir_status waiter_wait_begun(struct waiter *waiter, enum status begun,
                                   const struct error *why, void **out, struct weir_error *error)
{
    if (begun != STATUS_OK) {
        struct weir_error refused;
        (void)handle_error(&refused, begun, "%s",
                           why->text[0] != '\0' ? why->text : status_text(begun));
        waiter_wake(waiter, NULL, &refused);
    }
    return waiter_wait(waiter, out, error);
}

void waiter_done(const struct weir_error *error, void *context)
{
    waiter_wake(context, NULL, error);
}

/* ---- opening and closing ---- */

/* NULL if it is empty. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value == NULL || value[0] == '\0' ? NULL : value;
}

/* Its access_key_id is NULL if there are none. */
static struct weir_credentials credentials_from_env(bool has_certificate)
{
    if (variable("WEIR_ACCESS_KEY_ID") != NULL || has_certificate) {
        return (struct weir_credentials){variable("WEIR_ACCESS_KEY_ID"),
                                         variable("WEIR_SECRET_ACCESS_KEY"),
                                         variable("WEIR_SESSION_TOKEN"),
                                         variable("WEIR_SOURCE_ADDRESS"), variable("WEIR_BROKERS")};
    }
    return (struct weir_credentials){variable("AWS_ACCESS_KEY_ID"),
                                     variable("AWS_SECRET_ACCESS_KEY"),
                                     variable("AWS_SESSION_TOKEN"), NULL, variable("WEIR_BROKERS")};
}

/* False: the environment has none. */
static bool token_file_from_env(struct token_file_options *out)
{
    *out = (struct token_file_options){variable("AWS_WEB_IDENTITY_TOKEN_FILE"),
                                       variable("AWS_ROLE_ARN"), variable("AWS_ROLE_SESSION_NAME")};
    return out->path != NULL;
}

enum weir_status weir_options_from_env(struct weir_options *out, struct weir_error *error)
{
    struct weir_options options = {0};
    const struct {
        const char *name, **value;
    } variables[] = {{"WEIR_BOOTSTRAP", &options.bootstrap},
                     {"WEIR_CA", &options.ca_file},
                     {"WEIR_CERT", &options.cert_file},
                     {"WEIR_KEY", &options.key_file}};
    struct token_file_options web;
    bool has_key_only =
        variable("WEIR_CERT") == NULL && variable("WEIR_KEY") == NULL &&
        (credentials_from_env(false).access_key_id != NULL || token_file_from_env(&web));
    for (size_t i = 0; i < (has_key_only ? 2 : 4); i++) {
        *variables[i].value = variable(variables[i].name);
        if (*variables[i].value == NULL) {
            return handle_error(error, STATUS_INVALID,
                                "%s is not set in the environment (for a local cluster: "
                                "eval \"$(weir-local env --dir DIR)\")",
                                variables[i].name);
        }
    }
    *out = options;
    return WEIR_OK;
}

static void *thread_main(void *data)
{
    struct weir_client *client = data;
    const struct running here = {.client = client};
    running = &here;
    net_loop_run(client->loop);
    running = NULL;
    return NULL;
}

/* Accepts a half-opened client. */
static void release(struct weir_client *client)
{
    client->closing = true;
    fetchers_close(client);
    if (client->mailbox != NULL) {
        net_mailbox_close(client->mailbox);
    }
    process_lines_close(client);
    if (client->cluster != NULL) {
        cluster_close(client->cluster);
    }
    if (client->loop != NULL) {
        net_loop_free(client->loop);
    }
    cluster_free(client->cluster);
    if (client->tls != NULL) {
        net_tls_close(client->tls);
    }
    free(client);
}

NODISCARD static enum status open_tls(const struct weir_options *options,
                                      const struct weir_credentials *given, struct net_tls **out,
                                      struct error *error)
{
    if (given->access_key_id == NULL) {
        return net_tls_open(options->ca_file, options->cert_file, options->key_file, out, error);
    }
    const struct net_credentials credentials = {
        given->access_key_id, given->secret_access_key,
        given->session_token != NULL ? given->session_token : "",
        given->source_address != NULL ? given->source_address : ""};
    return net_tls_open_as(options->ca_file, options->cert_file, options->key_file, &credentials,
                           out, error);
}

/* What only some handles have. */
struct extras {
    const struct token_file_options *web;  /* or NULL */
    const struct net_dial_filter *foreign; /* of client_open_foreign(); or NULL */
};

NODISCARD static enum weir_status start(struct weir_client *client,
                                        const struct weir_options *options,
                                        const struct weir_credentials *credentials,
                                        struct extras extras, struct weir_error *error)
{
    struct endpoint endpoints[BOOTSTRAP_MAX], brokers[BOOTSTRAP_MAX];
    size_t count, broker_count = 0;
    struct error why = {0};
    enum status status = bootstrap_parse(options->bootstrap, endpoints, &count, &why);
    if (status == STATUS_OK && credentials->brokers != NULL && credentials->brokers[0] != '\0') {
        status = bootstrap_parse(credentials->brokers, brokers, &broker_count, &why);
    }
    if (status == STATUS_OK) {
        status = open_tls(options, credentials, &client->tls, &why);
    }
    if (status != STATUS_OK) {
        return handle_error(error, status, "%s",
                            why.text[0] != '\0' ? why.text : status_text(status));
    }
    uint64_t seed = random_u64();
    client->loop = net_loop_new(options->loop);
    client->mailbox = client->loop != NULL ? net_mailbox_open(client->loop) : NULL;
    if (client->mailbox != NULL) {
        struct cluster_options cluster = {.loop = client->loop,
                                          .tls = client->tls,
                                          .bootstrap = endpoints,
                                          .bootstrap_count = count,
                                          .brokers = brokers,
                                          .broker_count = broker_count,
                                          .seed = seed,
                                          .token_file = extras.web,
                                          .is_foreign = extras.foreign != NULL};
        if (extras.foreign != NULL) {
            net_loop_filter_dials(client->loop, *extras.foreign);
        }
        client->cluster = cluster_open(&cluster);
    }
    if (client->cluster == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    client->own_thread = options->loop == NULL;
    if (client->own_thread && thread_start(&client->thread, thread_main, client) != 0) {
        return handle_error(error, STATUS_NO_MEMORY, "no thread can be started");
    }
    return WEIR_OK;
}

NODISCARD static enum weir_status open_client(const struct weir_options *options,
                                              const struct weir_credentials *credentials,
                                              struct extras extras, struct weir_client **out,
                                              struct weir_error *error)
{
    bool has_certificate = options->cert_file != NULL;
    if (options->bootstrap == NULL || options->ca_file == NULL ||
        has_certificate != (options->key_file != NULL) ||
        (!has_certificate && credentials->access_key_id == NULL)) {
        return handle_error(
            error, STATUS_INVALID,
            "the bootstrap list, CA, certificate and key must all be given, or an access key for the last two");
    }
    struct weir_client *client = calloc(1, sizeof(*client));
    if (client == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    list_init(&client->idle_lines);
    client->forks = host_forks();
    enum weir_status status = host_prepare(error);
    if (status == WEIR_OK) {
        status = start(client, options, credentials, extras, error);
    }
    if (status != WEIR_OK) {
        release(client);
        return status;
    }
    *out = client;
    return WEIR_OK;
}

NODISCARD static enum weir_status open_by_token(const struct weir_options *options,
                                                const struct token_file_options *web,
                                                struct weir_client **out, struct weir_error *error)
{
    static const struct weir_credentials none_yet = {.access_key_id = "", .secret_access_key = ""};
    struct error why;
    AUTO(text_file_free) char *token = text_file_read(web->path, &why);
    if (token == NULL) {
        return handle_error(error, STATUS_INVALID, "AWS_WEB_IDENTITY_TOKEN_FILE: %s", why.text);
    }
    if (web->role_arn == NULL) {
        return handle_error(error, STATUS_INVALID,
                            "AWS_WEB_IDENTITY_TOKEN_FILE is set, but AWS_ROLE_ARN is not");
    }
    return open_client(options, &none_yet, (struct extras){.web = web}, out, error);
}

enum weir_status weir_client_open(const struct weir_options *options, struct weir_client **out,
                                  struct weir_error *error)
{
    const struct weir_credentials credentials = credentials_from_env(options->cert_file != NULL);
    struct token_file_options web;
    if (credentials.access_key_id == NULL && options->cert_file == NULL &&
        token_file_from_env(&web)) {
        return open_by_token(options, &web, out, error);
    }
    return credentials.access_key_id != NULL
               ? weir_client_open_as(options, &credentials, out, error)
               : open_client(options, &credentials, (struct extras){0}, out, error);
}

enum weir_status weir_client_open_as(const struct weir_options *options,
                                     const struct weir_credentials *credentials,
                                     struct weir_client **out, struct weir_error *error)
{
    if (credentials->access_key_id == NULL || credentials->secret_access_key == NULL) {
        return handle_error(error, STATUS_INVALID,
                            "an access key needs both its id and its secret");
    }
    return open_client(options, credentials, (struct extras){0}, out, error);
}

enum weir_status client_open_foreign(const struct weir_options *options,
                                     const struct weir_credentials *credentials,
                                     struct net_dial_filter filter, struct weir_client **out,
                                     struct weir_error *error)
{
    CHECK(credentials->access_key_id != NULL && credentials->secret_access_key != NULL);
    return open_client(options, credentials, (struct extras){.foreign = &filter}, out, error);
}

enum weir_status weir_client_set_credentials(struct weir_client *client,
                                             const struct weir_credentials *credentials,
                                             struct weir_error *error)
{
    if (handle_is_inherited(client)) {
        return refuse_inherited(client, error);
    }
    if (!net_tls_has_credentials(client->tls)) {
        return handle_error(error, STATUS_INVALID, "the handle was opened without an access key");
    }
    const struct net_credentials next = {
        credentials->access_key_id, credentials->secret_access_key,
        credentials->session_token != NULL ? credentials->session_token : "", ""};
    if (next.access_key == NULL || next.access_key[0] == '\0' || next.secret == NULL ||
        next.secret[0] == '\0') {
        return handle_error(error, STATUS_INVALID,
                            "an access key needs both its id and its secret");
    }
    struct error why;
    uint32_t before = net_tls_renewals(client->tls);
    if (net_tls_renew(client->tls, &next, &why) != STATUS_OK) {
        return handle_error(error, why.status, "%s", why.text);
    }
    if (net_tls_renewals(client->tls) != before) {
        client_log(TRACE_INFO, "credentials", "now using access key %s", next.access_key);
    }
    return WEIR_OK;
}

void weir_client_close(struct weir_client *client)
{
    if (client == NULL || handle_is_inherited(client)) {
        return;
    }
    if (!client->own_thread) {
        release(client);
        return;
    }
    CHECK(!handle_is_own_thread(client));
    net_loop_stop(client->loop);
    (void)pthread_join(client->thread, NULL);
    const struct running here = {.client = client, .outer = running};
    running = &here; /* the last callbacks come here, and may not block either */
    release(client);
    running = here.outer;
}
