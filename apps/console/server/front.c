#include "apps/console/server/front.h"

#include <stdio.h>

#include <uv.h>

#include "apps/console/api/api.h"
#include "apps/console/server/manual.h"
#include "apps/console/web/assets.h"
#include "base/address.h"
#include "base/loopback.h"
#include "lib/gzip/gzip.h"
#include "proto/net/stream.h"

enum {
    CALLS_MAX = 1024,
    CALLS_PER_SESSION = 48,
    CALLS_PER_USER = CALLS_MAX / 2,
    SIGN_INS_MAX = 32,
    SIGN_IN_BYTES_MAX = 16 * 1024,
    STACK_BYTES = 1 << 20,
    ASSET_BYTES_MAX = 16 << 20,
    CERTIFICATE_CHECK_MS = 60000,
};

typedef void handler_fn(struct call *call);

/* In the order of api_routes. */
static handler_fn *const handlers[] = {
#define SECTION(title)
#define ROUTE(id, ...) handle_##id,
#define COMMAND(...)   handle_command,
#include "apps/console/api.def"
};

struct job {
    struct console_front *front;
    const struct http_request *request; /* until the call has replied */
    struct call call;
    pthread_t thread;
    bool has_thread;
    struct net_mail done;
};

static bool starts_with(struct bytes text, const char *prefix)
{
    return text.size >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

static struct bytes api_path(const struct http_request *request)
{
    size_t skipped = starts_with(request->path, API_PREFIX) ? strlen(API_PREFIX) : 0;
    return bytes_of(request->path.data + skipped, request->path.size - skipped);
}

static bool accepts_gzip(const struct http_request *request)
{
    struct bytes accepted = guard_header(request, "accept-encoding");
    return memmem(accepted.data, accepted.size, "gzip", 4) != NULL;
}

static void respond_text(struct http_request *request, uint16_t status, const char *text)
{
    struct buf body = {0};
    status_ignore(buf_append(&body, text, strlen(text)), "the status says enough");
    respond_now(request, &(const struct response_head){.status = status, .type = "text/plain"},
                &body);
}

/* ---- API calls ---- */

static void on_job_done(struct net_mail *mail)
{
    struct job *job = CONTAINER_OF(mail, struct job, done);
    struct call *call = &job->call;
    if (job->has_thread) {
        (void)pthread_join(job->thread, NULL);
        job->front->sign_ins -= call->route->access == API_PUBLIC;
    }
    if (call->session != NULL) {
        call->session->calls--;
    }
    job->front->calls--;
    response_release(&call->response);
    json_release(&call->json);
    arena_release(&call->arena);
    free(job);
}

static void finish_job(struct job *job)
{
    call_reply(&job->call);
    job->done.run = on_job_done;
    net_mailbox_send(job->call.console->mailbox, &job->done);
}

static void wipe(struct bytes secret)
{
    if (secret.size > 0) {
        explicit_bzero((void *)(uintptr_t)secret.data, secret.size);
    }
}

static void *run_job(void *context)
{
    struct job *job = context;
    struct call *call = &job->call;
    const struct http_request *request = job->request;
    bool is_public = call->route->access == API_PUBLIC;
    struct error error;
    call_renew(call);
    if (!is_public && !user_session_verify(call->session)) {
        call_fail(call, FAULT_UNAUTHENTICATED, SESSION_ENDED);
    } else if (params_parse(call->route, api_path(request),
                            bytes_are(request->method, "GET") ? request->query : request->body,
                            &call->arena, &call->params, &error) != STATUS_OK) {
        call_fail(call, FAULT_INVALID, "%s", error.text);
    } else {
        handlers[call->route - api_routes](call);
        decoder_release(&call->decoder);
    }
    if (is_public) {
        wipe(request->body);
        wipe(params_bytes(&call->params, "secret_access_key"));
    }
    finish_job(job);
    return NULL;
}

static void check_session(struct call *call, const struct http_request *request)
{
    if (call->session == NULL) {
        call_fail(call, FAULT_UNAUTHENTICATED, "you are not signed in");
    } else if (!bytes_are(request->method, "GET") &&
               !token_equals(call->session->csrf, guard_header(request, "x-weir-csrf"))) {
        call_fail(call, FAULT_FORBIDDEN, "the request lacks the session's X-Weir-Csrf token");
    } else if (call->route->access == API_CHANGE && call->console->config.read_only) {
        call_fail(call, FAULT_READ_ONLY, "this console is read-only");
    } else if (call->session->calls > CALLS_PER_SESSION) {
        call_fail(call, FAULT_TOO_MANY, "this session has %d requests in progress: close some tabs",
                  CALLS_PER_SESSION);
    } else if (sessions_owner_calls(&call->console->sessions, call->session) > CALLS_PER_USER) {
        call_fail(call, FAULT_TOO_MANY, "this user has %d requests in progress: close some tabs",
                  CALLS_PER_USER);
    } else if (strcmp(call->route->path, "/health") != 0) { /* which hidden tabs go on asking for */
        call->session->used_ms = clock_steady_ms();
    }
}

static bool admit(const struct console_front *front, struct call *call,
                  const struct http_request *request)
{
    const char *cross_site = guard_cross_site(&call->console->site, request);
    if (call->route == NULL) {
        call_fail(call, FAULT_NOT_FOUND, "there is no such route");
        return false;
    }
    if (cross_site != NULL) {
        call_fail(call, FAULT_FORBIDDEN, "%s", cross_site);
    } else if (front->calls > CALLS_MAX ||
               (call->route->access == API_PUBLIC && front->sign_ins >= SIGN_INS_MAX)) {
        call_fail(call, FAULT_TOO_MANY, "the console is busy: try again in a moment");
    } else if (call->route->access != API_PUBLIC) {
        check_session(call, request);
    } else if (request->body.size > SIGN_IN_BYTES_MAX) {
        call_fail(call, FAULT_INVALID, "the request is too large");
    }
    return call->fault == FAULT_NONE;
}

static void start_thread(struct job *job)
{
    pthread_attr_t attributes;
    (void)pthread_attr_init(&attributes);
    (void)pthread_attr_setstacksize(&attributes, STACK_BYTES);
    job->has_thread = pthread_create(&job->thread, &attributes, run_job, job) == 0;
    (void)pthread_attr_destroy(&attributes);
    if (job->has_thread) {
        job->front->sign_ins += job->call.route->access == API_PUBLIC;
    } else {
        call_fail(&job->call, FAULT_UNAVAILABLE, "the console cannot start a thread");
    }
}

static void serve_api(struct console_front *front, struct http_request *request)
{
    struct console *console = front->console;
    struct job *job = calloc(1, sizeof(*job));
    if (job == NULL) {
        respond_text(request, 503, "out of memory\n");
        return;
    }
    struct user_session *session =
        sessions_find(&console->sessions, guard_cookie(&console->site, request));
    if (session == NULL && bytes_are(request->method, "GET") &&
        bytes_are(api_path(request), "/session") && bytes_are(request->query, "optional=true")) {
        free(job);
        respond_text(request, 204, "");
        return;
    }
    job->front = front;
    job->request = request;
    job->call = (struct call){.console = console,
                              .collector = &console->collector,
                              .route = api_route_find(request->method, api_path(request)),
                              .session = session,
                              .client = session == NULL ? NULL : session->client,
                              .accepts_gzip = accepts_gzip(request),
                              .arena.limit = ARENA_REQUEST_LIMIT,
                              .json.compact = true,
                              .as_of_ms = clock_unix_ms()};
    guard_source(&console->proxies, request, job->call.source);
    response_init(&job->call.response, request, console->mailbox);
    json_object_begin(&job->call.json, NULL);
    front->calls++;
    if (session != NULL) {
        status_ignore(http_request_verified(request, session->identity->name),
                      "it only spares the connection the limits for strangers");
    }
    if (admit(front, &job->call, request)) {
        start_thread(job);
    }
    if (!job->has_thread) {
        finish_job(job);
    }
}

/* ---- the page ---- */

static const struct web_asset *find_asset(struct bytes path)
{
    for (size_t i = 0; i < web_asset_count; i++) {
        if (bytes_are(path, web_assets[i].path)) {
            return &web_assets[i];
        }
    }
    return NULL;
}

static void serve_asset(struct http_request *request)
{
    AUTO(buf_release) struct buf body = {0};
    const struct web_asset *asset = find_asset(request->path);
    if (asset == NULL &&
        !starts_with(request->path, "/assets/")) { /* the page has its own routes */
        asset = find_asset(bytes_of_string("/index.html"));
    }
    if (asset == NULL ||
        !(bytes_are(request->method, "GET") || bytes_are(request->method, "HEAD"))) {
        respond_text(request, 404, "not found\n");
        return;
    }
    const struct response_head head = {.status = 200,
                                       .type = asset->type,
                                       .is_gzip = accepts_gzip(request),
                                       .cache = asset->immutable ? "max-age=31536000, immutable"
                                                                 : "no-cache"};
    enum status status =
        head.is_gzip ? buf_append(&body, asset->gzip, asset->gzip_size)
                     : gzip_unpack(bytes_of(asset->gzip, asset->gzip_size), ASSET_BYTES_MAX, &body);
    if (status == STATUS_OK) {
        respond_now(request, &head, &body);
    } else {
        respond_text(request, 503, "out of memory\n");
    }
}

static void on_request(struct http_request *request, void *data)
{
    struct console_front *front = data;
    const struct console *console = front->console;
    if (bytes_are(request->path, "/healthz")) {
        respond_text(request, 200, "ok\n");
    } else if (front->needs_proxy && !networks_have(&console->proxies, request->source) &&
               !host_is_loopback(request->source)) {
        respond_text(request, 403, "Plain HTTP is served to trusted-proxies only.\n");
    } else if (!guard_host_matches(&console->site, request)) {
        char text[sizeof(console->site.origin) + 128];
        (void)snprintf(
            text, sizeof(text),
            "Open this console at its public-url, %s\nA proxy must pass the Host header on unchanged.\n",
            console->site.origin);
        respond_text(request, 421, text);
    } else if (starts_with(request->path, "/api/")) {
        serve_api(front, request);
    } else if (starts_with(request->path, MANUAL_PREFIX)) {
        manual_serve(request, console->directory);
    } else {
        serve_asset(request);
    }
}

/* ---- opening and closing ---- */

static enum status read_addresses(struct console_front *front, struct address *out,
                                  struct error *error)
{
    struct console *console = front->console;
    const struct console_config *config = &console->config;
    bool has_tls = config->console_cert_file[0] != '\0';
    const char *rest = config->listen;
    char url[sizeof(console->site.origin)];
    struct error why;
    if (address_next(&rest, out, &why) != STATUS_OK || out->host[0] == '\0') {
        return error_set(error, STATUS_INVALID, "listen must be HOST:PORT, not '%.60s'",
                         config->listen);
    }
    if (networks_parse(config->trusted_proxies, &console->proxies, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "trusted-proxies: %s", why.text);
    }
    front->needs_proxy = !has_tls && !host_is_loopback(out->host);
    if (front->needs_proxy && console->proxies.count == 0) {
        return error_set(
            error, STATUS_INVALID,
            "listen is not a loopback address: set console-cert-file and console-key-file, or trusted-proxies");
    }
    if (config->public_url[0] == '\0' && out->host[strspn(out->host, "0.:")] == '\0') {
        return error_set(error, STATUS_INVALID, "listen is a wildcard address: set public-url");
    }
    (void)snprintf(url, sizeof(url), "http%s://%s", has_tls ? "s" : "", config->listen);
    return site_parse(config->public_url[0] != '\0' ? config->public_url : url, &console->site,
                      error);
}

enum status console_front_open(struct console_front *front, struct console *console,
                               struct net_loop *loop, struct error *error)
{
    static const struct http_handlers http_handlers = {.requested = on_request};
    const struct console_config *config = &console->config;
    struct http_options options = {
        .loop = loop, .limits = http_limits_default, .handlers = &http_handlers, .data = front};
    struct address address;
    *front = (struct console_front){.console = console, .loop = loop};
    enum status status = read_addresses(front, &address, error);
    if (status == STATUS_OK && config->console_cert_file[0] != '\0') {
        status = net_tls_open_public(config->console_cert_file, config->console_key_file,
                                     &front->tls, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    options.limits.connections_max = 2 * CALLS_MAX;
    options.limits.unverified_total = 2 * options.limits.unverified_per_source;
    front->server = http_server_open(&options);
    console->mailbox = net_mailbox_open(loop);
    if (front->server == NULL || console->mailbox == NULL ||
        net_reload_start(&front->reload, loop, CERTIFICATE_CHECK_MS) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (front->tls != NULL) {
        net_reload_add(&front->reload, front->tls);
    }
    return http_server_listen(front->server, address.host, address.port, front->tls, NULL, NULL,
                              error);
}

void console_front_close(struct console_front *front)
{
    front->console->is_stopping = true;
    net_reload_stop(&front->reload);
    http_server_close(front->server);
    do {
        (void)uv_run(net_loop_uv(front->loop), front->calls > 0 ? UV_RUN_ONCE : UV_RUN_NOWAIT);
    } while (front->calls > 0);
}
