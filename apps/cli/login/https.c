/* Requests to the provider. libcurl knows proxies and all of HTTP, but linking it would load some twenty
 * more shared libraries at each start of weir and weirctl. So it is loaded when it is needed. */
#include <dlfcn.h>
#include <pthread.h>

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>

#include "apps/cli/login/steps.h"
#include "base/cleanup.h"
#include "base/system_cas.h"

enum { HTTPS_MS = 15000, HTTPS_REPLY_MAX = 256 * 1024, HTTPS_REPLY_DEPTH = 16 };

static struct {
    CURL *(*init)(void);
    CURLcode (*set)(CURL *curl, CURLoption option, ...);
    CURLcode (*perform)(CURL *curl);
    CURLcode (*get)(CURL *curl, CURLINFO info, ...);
    void (*cleanup)(CURL *curl);
    bool is_loaded;
} libcurl;

static void load_libcurl(void)
{
    const struct {
        const char *name;
        void *function;
    } all[] = {{"curl_easy_init", &libcurl.init},
               {"curl_easy_setopt", &libcurl.set},
               {"curl_easy_perform", &libcurl.perform},
               {"curl_easy_getinfo", &libcurl.get},
               {"curl_easy_cleanup", &libcurl.cleanup}};
    void *library = dlopen("libcurl.so.4", RTLD_NOW);
    libcurl.is_loaded = library != NULL;
    for (size_t i = 0; libcurl.is_loaded && i < sizeof(all) / sizeof(*all); i++) {
        void *address = dlsym(library, all[i].name);
        memcpy(all[i].function, (const void *)&address, sizeof(address));
        libcurl.is_loaded = address != NULL;
    }
}

static size_t on_https_bytes(const char *data, size_t size, size_t count, void *context)
{
    struct buf *body = context;
    size *= count;
    return body->size + size <= HTTPS_REPLY_MAX && buf_append(body, data, size) == STATUS_OK ? size
                                                                                             : 0;
}

static void trust_provider(CURL *curl, const char *ca_file)
{
    const struct system_cas cas =
        ca_file[0] != '\0' ? (struct system_cas){.file = ca_file} : system_cas_find();
    (void)libcurl.set(curl, CURLOPT_CAINFO, cas.file);
    (void)libcurl.set(curl, CURLOPT_CAPATH, cas.directory);
}

bool https_ask(struct login *login, struct https_request *request)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, load_libcurl);
    CURL *curl = libcurl.is_loaded ? libcurl.init() : NULL;
    if (curl == NULL) {
        return LOGIN_FAIL(login, STATUS_UNSUPPORTED,
                          "signing in needs the library libcurl.so.4: install curl");
    }
    AUTO(buf_release) struct buf body = {0};
    char why[CURL_ERROR_SIZE] = "";
    trust_provider(curl, login->value[LOGIN_PROVIDER_CA]);
    (void)libcurl.set(curl, CURLOPT_URL, request->url);
    (void)libcurl.set(curl, CURLOPT_NOSIGNAL, 1L);
    (void)libcurl.set(curl, CURLOPT_TIMEOUT_MS, (long)HTTPS_MS);
    (void)libcurl.set(curl, CURLOPT_USERAGENT, "weirctl/" WEIR_VERSION);
    (void)libcurl.set(curl, CURLOPT_ERRORBUFFER, why);
    (void)libcurl.set(curl, CURLOPT_WRITEFUNCTION, on_https_bytes);
    (void)libcurl.set(curl, CURLOPT_WRITEDATA, &body);
    (void)libcurl.set(curl, CURLOPT_USERNAME, request->user);
    (void)libcurl.set(curl, CURLOPT_PASSWORD, request->password);
    if (request->form != NULL) {
        (void)libcurl.set(curl, CURLOPT_POSTFIELDS, request->form);
    }
    CURLcode code = libcurl.perform(curl);
    (void)libcurl.get(curl, CURLINFO_RESPONSE_CODE, &request->status);
    libcurl.cleanup(curl);
    if (code == CURLE_WRITE_ERROR) {
        return LOGIN_FAIL(
            login, STATUS_TOO_LARGE,
            "the provider's reply from %.90s has more than %d KiB, which is the limit",
            request->url, HTTPS_REPLY_MAX / 1024);
    }
    if (code != CURLE_OK) {
        return LOGIN_FAIL(
            login, STATUS_UNAVAILABLE, "cannot reach %.90s: %.110s%s", request->url, why,
            code == CURLE_PEER_FAILED_VERIFICATION ? " (--provider-ca names its CA)" : "");
    }
    if (node_parse(&login->arena, arena_copy(&login->arena, buf_bytes(&body)), HTTPS_REPLY_DEPTH,
                   &request->reply, &(struct error){0}) != STATUS_OK) {
        request->reply = NULL;
    }
    return true;
}
