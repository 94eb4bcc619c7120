#include "apps/delivery/catalog/request.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/url.h"
#include "lib/objects/connector.h"

enum {
    REQUEST_MS = 60 * 1000,
    RESPONSE_BYTES_MAX = 128 * 1024 * 1024,
    TOKEN_LIFE_S = 3600, /* at most, and if the server does not say */
};

static void forget_token(struct catalog_session *session)
{
    if (session->authorization != NULL) {
        explicit_bzero(session->authorization, strlen(session->authorization));
    }
    free(session->authorization);
    session->authorization = NULL;
}

void catalog_session_release(struct catalog_session *session)
{
    forget_token(session);
    free(session->base_url);
    *session = (struct catalog_session){0};
}

/* ---- texts; each is "" once the arena has failed ---- */

static const char *or_empty(struct bytes text)
{
    return text.data == NULL ? "" : (const char *)text.data;
}

static const char *percent_encoded(struct arena *arena, struct bytes text, bool keeps_slashes)
{
    AUTO(buf_release) struct buf out = {0};
    arena->failed |= url_encode(text, keeps_slashes, &out) != STATUS_OK;
    return or_empty(arena_copy(arena, buf_bytes(&out)));
}

static const char *form_value(struct arena *arena, const char *text)
{
    return percent_encoded(arena, bytes_of_string(text), false);
}

static const char *api_url(struct arena *arena, const struct target *target, const char *path,
                           const char *more)
{
    size_t length = strlen(target->url);
    length -= target->url[length - 1] == '/';
    return or_empty(arena_format(arena, "%.*s/v1%s%s", (int)length, target->url, path, more));
}

/* NULL: it is no JSON. */
static const struct node *response_json(struct arena *arena, const struct exchange *x)
{
    const struct node *root = NULL;
    return x->answer.size > 0 && node_parse(arena, buf_bytes(&x->answer), JSON_DEPTH_MAX, &root,
                                            &(struct error){0}) == STATUS_OK
               ? root
               : NULL;
}

/* ---- one exchange ---- */

static enum status run_exchange(const struct catalog *catalog, const struct target *server,
                                struct exchange *x, struct error *error)
{
    struct connector *http = objects_connector(catalog->storage.objects);
    x->limit_ms = REQUEST_MS;
    enum status status = connector_prepare(http, server, error);
    status = status == STATUS_OK ? exchange_run(http->curl, server, x, error) : status;
    return connector_explain(http, server, status, error);
}

static enum status explain_refusal(const struct catalog *catalog, const struct exchange *x,
                                   struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes message = iceberg_text(node_get(response_json(&arena, x), "error"), "message");
    if (x->code == 401) { /* its body may repeat the token */
        return error_set(error, STATUS_DENIED,
                         "%s returned 401: check the target's --auth and credentials",
                         catalog->target->url);
    }
    AUTO(exchange_release) struct exchange shown = {.code = x->code};
    bool has_message =
        message.size > 0 && buf_append(&shown.answer, message.data, message.size) == STATUS_OK;
    enum status status = exchange_refused(has_message ? &shown : x, catalog->target, error);
    if (x->code == 403) {
        const struct error cause = *error;
        const char *path = x->url + strlen(api_url(&arena, catalog->target, "", ""));
        (void)error_set(error, status, "%s /v1%.*s was denied: %s", x->method,
                        (int)strcspn(path, "?"), path, cause.text);
    }
    return x->code == 409 ? STATUS_STALE : status == STATUS_TOO_LARGE ? STATUS_INVALID : status;
}

/* ---- authentication ---- */

static enum status keep_token(struct catalog_session *session, const struct exchange *x,
                              struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct node *response = response_json(&arena, x);
    struct bytes token = iceberg_text(response, "access_token");
    if (x->code != 200 || token.size == 0) {
        return error_set(error,
                         x->code >= 500 || x->code == 408 || x->code == 429 ? STATUS_UNAVAILABLE
                                                                            : STATUS_DENIED,
                         "%s returned %ld and no OAuth2 token: %.40s", url_shown(x->url).text,
                         x->code, percent_encoded(&arena, iceberg_text(response, "error"), false));
    }
    struct bytes header =
        arena_format(&arena, "Bearer %.*s", (int)token.size, (const char *)token.data);
    uint64_t life_s = (uint64_t)iceberg_integer(response, "expires_in", TOKEN_LIFE_S);
    forget_token(session);
    session->authorization = header.data == NULL ? NULL : strdup((const char *)header.data);
    session->renew_ms = clock_steady_ms() + min_u64(life_s, TOKEN_LIFE_S) * 1000 / 2;
    return session->authorization != NULL ? STATUS_OK
                                          : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

static enum status renew_token(const struct catalog *catalog, struct error *error)
{
    const struct target *target = catalog->target;
    if (target->auth != TARGET_AUTH_OAUTH2 || (catalog->session->authorization != NULL &&
                                               clock_steady_ms() < catalog->session->renew_ms)) {
        return STATUS_OK;
    }
    AUTO(arena_release) struct arena arena = {0};
    AUTO(exchange_release) struct exchange x = {.method = "POST"};
    struct target *server = arena_take(&arena, sizeof(*server));
    x.url = target->oauth_url[0] != '\0' ? target->oauth_url
                                         : api_url(&arena, target, "/oauth/tokens", "");
    x.body = arena_format(
        &arena, "grant_type=client_credentials&client_id=%s&client_secret=%s&scope=%s",
        form_value(&arena, target->access_key), form_value(&arena, target->secret),
        form_value(&arena, target->oauth_scope[0] != '\0' ? target->oauth_scope : "catalog"));
    if (arena.failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    server->is_given = target->is_given;
    memcpy(server->authority, target->authority, sizeof(server->authority));
    (void)snprintf(server->url, sizeof(server->url), "%s", x.url);
    enum status status = run_exchange(catalog, server, &x, error);
    return status == STATUS_OK ? keep_token(catalog->session, &x, error) : status;
}

/* Services other than S3 sign a path that is encoded twice. */
static enum status sign_request(const struct target *target, struct exchange *x,
                                struct arena *arena)
{
    const char *host = strstr(x->url, "://") + 3, *path = host + strcspn(host, "/");
    size_t length = strcspn(path, "?");
    const struct exchange_place place = {
        .service = target->signing_name,
        .host = or_empty(arena_copy(arena, bytes_of(host, (size_t)(path - host)))),
        .path = percent_encoded(arena, bytes_of(path, length), true),
        .query = path + length + (path[length] == '?')};
    return exchange_sign(x, target, &place);
}

static enum status add_headers(const struct catalog *catalog, struct exchange *x,
                               struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct target *target = catalog->target;
    enum status status = exchange_header(x, "Content-Type", "application/json");
    if (status != STATUS_OK) {
        return exchange_not_made(status, target, error);
    }
    if (target->auth == TARGET_AUTH_BEARER) {
        status = exchange_header(
            x, "Authorization", or_empty(arena_format(&arena, "Bearer %s", target->session_token)));
    } else if (target->auth == TARGET_AUTH_OAUTH2) {
        status = exchange_header(x, "Authorization", catalog->session->authorization);
    } else if (target->auth == TARGET_AUTH_SIGV4 && target->access_key[0] == '\0' &&
               target->grant.name[0] == '\0') {
        return error_set(
            error, STATUS_DENIED,
            "the store %s does not sign for the catalog: it needs credentials, no --buckets, and the catalog in any --share-with",
            target->store);
    } else if (target->auth == TARGET_AUTH_SIGV4) {
        status = sign_request(target, x, &arena);
    }
    status = arena.failed ? STATUS_NO_MEMORY : status;
    return status == STATUS_OK ? status : exchange_not_made(status, target, error);
}

/* ---- requests ---- */

static enum status request_once(const struct catalog *catalog, const char *url,
                                const struct json *body, struct exchange *x, struct error *error)
{
    struct connector *http = objects_connector(catalog->storage.objects);
    exchange_release(x);
    *x = (struct exchange){.method = body == NULL ? "GET" : "POST",
                           .url = url,
                           .body = body == NULL ? (struct bytes){0} : buf_bytes(&body->out),
                           .answer_max = RESPONSE_BYTES_MAX};
    enum status status = renew_token(catalog, error);
    status = status == STATUS_OK ? add_headers(catalog, x, error) : status;
    http->requests = 0;
    status = status == STATUS_OK ? run_exchange(catalog, catalog->target, x, error) : status;
    if (status == STATUS_OK && x->code / 100 == 2) {
        return STATUS_OK;
    }
    /* libcurl repeats a request by itself when a connection that it has reused is closed. */
    unsigned rejected = status == STATUS_OK && x->code < 500 && x->code != 408;
    status = status == STATUS_OK ? explain_refusal(catalog, x, error) : status;
    return body != NULL && http->requests > rejected ? STATUS_UNCERTAIN : status;
}

static enum status request_url(const struct catalog *catalog, const char *url,
                               const struct json *body, struct exchange *x, struct error *error)
{
    enum status status = request_once(catalog, url, body, x, error);
    bool has_expired =
        catalog->target->auth == TARGET_AUTH_OAUTH2 && (x->code == 401 || x->code == 419);
    if (status != STATUS_UNCERTAIN && (has_expired || x->was_clock_off)) {
        forget_token(catalog->session);
        status = request_once(catalog, url, body, x, error);
    }
    x->url = NULL;
    return status;
}

/* Catalogs send it as it belongs into a URL. */
static bool is_usable_prefix(const char *prefix)
{
    return strpbrk(prefix, "?#\\") == NULL && strstr(prefix, "..") == NULL &&
           strcasestr(prefix, "%2e") == NULL;
}

static enum status fetch_configuration(const struct catalog *catalog, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(exchange_release) struct exchange x = {0};
    const struct target *target = catalog->target;
    const char *url =
        api_url(&arena, target, target->warehouse[0] != '\0' ? "/config?warehouse=" : "/config",
                form_value(&arena, target->warehouse));
    enum status status = arena.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                      : request_url(catalog, url, NULL, &x, error);
    const struct node *response = response_json(&arena, &x);
    if (status == STATUS_NOT_FOUND || (status == STATUS_OK && response == NULL)) {
        return error_set(
            error, STATUS_INVALID,
            "%s is not an Iceberg REST catalog, or does not have the --warehouse: /v1/config returned %ld",
            target->url, x.code);
    }
    if (status != STATUS_OK) {
        return status;
    }
    struct bytes given = iceberg_text(node_get(response, "overrides"), "prefix");
    given = given.size > 0 ? given : iceberg_text(node_get(response, "defaults"), "prefix");
    const char *prefix = or_empty(arena_copy(&arena, given));
    if (!is_usable_prefix(prefix)) {
        return error_set(error, STATUS_INVALID, "%s names a prefix that leads out of its path",
                         target->url);
    }
    url = api_url(&arena, target, prefix[0] != '\0' ? "/" : "", prefix);
    catalog->session->base_url = arena.failed ? NULL : strdup(url);
    return catalog->session->base_url != NULL ? STATUS_OK
                                              : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

enum status catalog_request(const struct catalog *catalog, const char *path,
                            const struct json *body, struct exchange *x, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct catalog_session *session = catalog->session;
    x->code = 0;
    enum status status =
        session->base_url == NULL ? fetch_configuration(catalog, error) : STATUS_OK;
    if (status != STATUS_OK) {
        return status;
    }
    const char *url = or_empty(arena_format(&arena, "%s/%s", session->base_url, path));
    if (arena.failed || (body != NULL && body->failed)) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    status = request_url(catalog, url, body, x, error);
    if (status == STATUS_NOT_FOUND) { /* a warehouse that is created again may get another prefix */
        free(session->base_url);
        session->base_url = NULL;
    }
    return status;
}
