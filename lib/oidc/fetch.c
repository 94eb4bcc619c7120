#include "lib/oidc/fetch.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <strings.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/thread.h"
#include "lib/objects/trust.h"
#include "lib/oidc/certificate.h"
#include "lib/oidc/jwks.h"

enum { POLL_MS = 50, DEPTH_MAX = 16 };

struct oidc_fetch {
    pthread_t thread;
    atomic_bool must_stop, is_over;
    uint64_t until_ms; /* clock_steady_ms() */
    struct arena arena;
    struct oidc_source source;
    const char *bearer; /* for the next request; or NULL */
    const char *result;
    struct error error;
};

/* ---- requests ---- */

static size_t on_body(char *data, size_t size, size_t count, void *context)
{
    struct buf *body = context;
    size *= count;
    return body->size + size <= JWKS_TEXT_MAX && buf_append(body, data, size) == STATUS_OK ? size
                                                                                           : 0;
}

static void curl_release(CURL **curl)
{
    curl_easy_cleanup(*curl);
}

static CURL *request_new(const struct oidc_fetch *fetch, const char *url)
{
    uint64_t now_ms = clock_steady_ms();
    CURL *curl = curl_easy_init();
    if (curl == NULL || curl_easy_setopt(curl, CURLOPT_URL, url) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "https") != CURLE_OK) {
        curl_easy_cleanup(curl);
        return NULL;
    }
    (void)curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_USERAGENT, "weir-controller");
    (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS,
                           fetch->until_ms > now_ms ? (long)(fetch->until_ms - now_ms) : 1L);
#if LIBCURL_VERSION_NUM >= 0x075700
    (void)curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L); /* do not wait for a name server */
#endif
    return curl;
}

/* As curl_easy_perform(), but it can be stopped. */
static CURLcode perform(const struct oidc_fetch *fetch, CURL *curl)
{
    CURLM *multi = curl_multi_init();
    CURLcode code = CURLE_OUT_OF_MEMORY;
    if (multi != NULL && curl_multi_add_handle(multi, curl) == CURLM_OK) {
        int running = 1, left;
        while (curl_multi_perform(multi, &running) == CURLM_OK && running > 0 &&
               !fetch->must_stop) {
            (void)curl_multi_poll(multi, NULL, 0, POLL_MS, NULL);
        }
        const CURLMsg *message = curl_multi_info_read(multi, &left);
        code = message != NULL ? message->data.result : CURLE_ABORTED_BY_CALLBACK;
        (void)curl_multi_remove_handle(multi, curl);
    }
    (void)curl_multi_cleanup(multi);
    return code;
}

static bool has_thumbprint(const struct oidc_source *source, const char *pem)
{
    char own[OIDC_THUMBPRINT_DIGITS + 1];
    size_t count = oidc_thumbprint(pem, own) ? source->thumbprint_count : 0;
    for (size_t i = 0; i < count; i++) {
        if (strcasecmp(own, source->thumbprints[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* The certificate of the server's chain that has one of the thumbprints, or NULL. Nothing is sent over
 * this unverified connection: the next one must be verified by that certificate. */
static const char *find_pinned(struct oidc_fetch *fetch, const char *url)
{
    static const char label[] = "Cert:";
    AUTO(curl_release) CURL *curl = request_new(fetch, url);
    struct curl_certinfo *chain = NULL;
    if (curl == NULL || curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_CERTINFO, 1L) != CURLE_OK ||
        perform(fetch, curl) != CURLE_OK ||
        curl_easy_getinfo(curl, CURLINFO_CERTINFO, &chain) != CURLE_OK) {
        return NULL;
    }
    for (int i = 0; chain != NULL && i < chain->num_of_certs; i++) {
        for (const struct curl_slist *at = chain->certinfo[i]; at != NULL; at = at->next) {
            if (strncmp(at->data, label, strlen(label)) == 0 &&
                has_thumbprint(&fetch->source, at->data + strlen(label))) {
                struct bytes pem = bytes_of_string(at->data + strlen(label));
                return (const char *)arena_copy(&fetch->arena, pem).data;
            }
        }
    }
    return NULL;
}

/* DENIED: `ca` does not verify the server. */
static enum status get_trusting(struct oidc_fetch *fetch, const char *url, const char *ca,
                                struct bytes *out)
{
    char why[CURL_ERROR_SIZE] = "";
    AUTO(buf_release) struct buf body = {0};
    AUTO(curl_release) CURL *curl = request_new(fetch, url);
    long http = 0;
    if (curl == NULL || trust_apply(curl, (struct trust){.pem = ca}) != STATUS_OK) {
        return error_set(&fetch->error, STATUS_NO_MEMORY, "out of memory");
    }
    (void)curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, why);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEDATA, &body);
    if (fetch->bearer != NULL) {
        (void)curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        (void)curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, fetch->bearer);
    }
    CURLcode code = perform(fetch, curl);
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &http);
    if (code != CURLE_OK) {
        return error_set(&fetch->error,
                         code == CURLE_PEER_FAILED_VERIFICATION ? STATUS_DENIED : STATUS_IO,
                         "%.120s: %.130s", url,
                         code == CURLE_WRITE_ERROR ? "the response is longer than 256 KiB"
                         : why[0] != '\0'          ? why
                                                   : curl_easy_strerror(code));
    }
    if (http != 200) {
        return error_set(&fetch->error, STATUS_IO, "%.120s: HTTP status %ld%s", url, http,
                         http == 401 || http == 403 ? "; it is not public, so give its keys" : "");
    }
    *out = arena_copy(&fetch->arena, buf_bytes(&body));
    return STATUS_OK;
}

static enum status get(struct oidc_fetch *fetch, struct bytes url, struct bytes *out)
{
    if (url.data == NULL) {
        return error_set(&fetch->error, STATUS_NO_MEMORY, "out of memory");
    }
    const char *text = (const char *)url.data;
    enum status status = get_trusting(fetch, text, fetch->source.ca, out);
    const char *pinned = status == STATUS_DENIED && fetch->source.thumbprint_count > 0
                             ? find_pinned(fetch, text)
                             : NULL;
    return pinned != NULL ? get_trusting(fetch, text, pinned, out) : status;
}

/* ---- the steps ---- */

static enum status discover(struct oidc_fetch *fetch, const char *member, struct bytes *out_url)
{
    struct arena *arena = &fetch->arena;
    const char *name = fetch->source.name;
    const char *slash = name[strlen(name) - 1] == '/' ? "" : "/";
    struct bytes body = {0};
    const struct node *root = NULL;
    enum status status = get(
        fetch, arena_format(arena, OIDC_SCHEME "%s%s.well-known/openid-configuration", name, slash),
        &body);
    if (status != STATUS_OK) {
        return status;
    }
    if (node_parse(arena, body, DEPTH_MAX, &root, &fetch->error) != STATUS_OK ||
        jwt_text(root, member).size == 0) {
        return error_set(&fetch->error, STATUS_INVALID,
                         "its discovery document is not JSON with a %s", member);
    }
    struct bytes issuer = jwt_text(root, "issuer");
    if (!bytes_equal(issuer, arena_format(arena, OIDC_SCHEME "%s", name))) {
        return error_set(&fetch->error, STATUS_INVALID,
                         "its discovery document names another issuer, '%.*s'", (int)issuer.size,
                         (const char *)issuer.data);
    }
    *out_url = arena_copy(arena, jwt_text(root, member));
    return STATUS_OK;
}

static void *run(void *data)
{
    struct oidc_fetch *fetch = data;
    struct bytes url = {0}, body = {0}, keys;
    struct error why;
    if (fetch->source.access_token != NULL) {
        enum status status = discover(fetch, "userinfo_endpoint", &url);
        fetch->bearer = fetch->source.access_token;
        if (status == STATUS_OK && get(fetch, url, &body) == STATUS_OK) {
            fetch->result = (const char *)body.data;
        }
    } else if (discover(fetch, "jwks_uri", &url) == STATUS_OK &&
               get(fetch, url, &body) == STATUS_OK) {
        if (jwks_normalize(body, &fetch->arena, &keys, &why) == STATUS_OK) {
            fetch->result = (const char *)keys.data;
        } else {
            (void)error_set(&fetch->error, why.status, "%.120s: %.130s", (const char *)url.data,
                            why.text);
        }
    }
    fetch->is_over = true;
    return NULL;
}

static char *copy_text(struct arena *arena, const char *text)
{
    return (char *)(uintptr_t)arena_copy(arena, bytes_of_string(text)).data;
}

static void start_curl(void)
{
    (void)curl_global_init(CURL_GLOBAL_DEFAULT); /* if it fails, so do the requests */
}

struct oidc_fetch *oidc_fetch_start(const struct oidc_source *source)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, start_curl);
    struct oidc_fetch *fetch = calloc(1, sizeof(*fetch));
    if (fetch == NULL) {
        return NULL;
    }
    struct arena *arena = &fetch->arena;
    char **thumbprints = arena_take(arena, (source->thumbprint_count + 1) * sizeof(char *));
    for (size_t i = 0; thumbprints != NULL && i < source->thumbprint_count; i++) {
        thumbprints[i] = copy_text(arena, source->thumbprints[i]);
    }
    fetch->source = (struct oidc_source){
        copy_text(arena, source->name), copy_text(arena, source->ca), thumbprints,
        source->thumbprint_count,
        source->access_token == NULL ? NULL : copy_text(arena, source->access_token)};
    fetch->until_ms = clock_steady_ms() + OIDC_FETCH_MS;
    if (arena->failed || thread_start(&fetch->thread, run, fetch) != 0) {
        arena_release(arena);
        free(fetch);
        return NULL;
    }
    return fetch;
}

bool oidc_fetch_is_over(const struct oidc_fetch *fetch)
{
    return fetch->is_over;
}

const char *oidc_fetch_result(const struct oidc_fetch *fetch, struct error *error)
{
    *error = fetch->error;
    return fetch->result;
}

void oidc_fetch_free(struct oidc_fetch *fetch)
{
    if (fetch != NULL) {
        fetch->must_stop = true;
        (void)pthread_join(fetch->thread, NULL);
        arena_release(&fetch->arena);
        free(fetch);
    }
}
