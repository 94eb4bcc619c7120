#include "lib/objects/exchange.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include <openssl/evp.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/sha256.h"
#include "base/text.h"
#include "base/url.h"
#include "lib/aws/sigv4_sign.h"
#include "lib/objects/credentials.h"
#include "lib/objects/web_identity.h"

enum {
    CONNECT_MS = 10000,
    SLOW_BYTES_PER_S = 1024,
    SLOW_S = 60,
    HEADER_BYTES = TARGET_TOKEN_BYTES + 64,
    LOGIN_BYTES = 2048,
    HOST_BYTES = 512,
    ANSWER_MAX = 1024 * 1024,
    SHOWN_MAX = 160,
    CLOCK_OFF_MS = 4 * 60 * 1000,
    LARGE_WRITE_BYTES = 256 * 1024, /* of a large body at a time: a quarter of the system calls */
};

enum status exchange_header(struct exchange *x, const char *name, const char *value)
{
    char line[HEADER_BYTES];
    int length = snprintf(line, sizeof(line), "%s: %s", name, value);
    if (length < 0 || (size_t)length >= sizeof(line) || strpbrk(line, "\r\n") != NULL) {
        return STATUS_INVALID;
    }
    struct curl_slist *longer = curl_slist_append(x->headers, line);
    x->headers = longer != NULL ? longer : x->headers;
    return longer != NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

/* By so much the clock of the server that this thread talks to is ahead of this machine's. */
static _Thread_local int64_t ahead_ms;

static int64_t server_ms(void)
{
    return (int64_t)clock_unix_ms() + ahead_ms;
}

/* Signatures count for 5 or 15 minutes by the server's clock. */
static bool learn_time(CURL *curl)
{
    struct curl_header *date = NULL;
    time_t said_s = curl_easy_header(curl, "Date", 0, CURLH_HEADER, -1, &date) == CURLHE_OK
                        ? curl_getdate(date->value, NULL)
                        : -1;
    int64_t off_ms = said_s <= 0 ? 0 : (int64_t)said_s * 1000 - server_ms();
    bool is_off = off_ms > CLOCK_OFF_MS || off_ms < -CLOCK_OFF_MS;
    ahead_ms += is_off ? off_ms : 0;
    return is_off;
}

/* As AWS's SDKs sign and send it: without the port that the scheme has by default. */
static void write_host(const char *url, const char *host, char out[HOST_BYTES])
{
    const char *port = strncmp(url, "https://", 8) == 0 ? ":443" : ":80";
    size_t length = strlen(host), tail = strlen(port);
    length -= length > tail && strcmp(host + length - tail, port) == 0 ? tail : 0;
    (void)snprintf(out, HOST_BYTES, "%.*s", (int)length, host);
}

/* Why this thread last had no credentials, for exchange_not_made(). */
static _Thread_local struct error no_credentials;

/* NULL: it has none. */
static const char *content_type_of(const struct exchange *x)
{
    static const char name[] = "Content-Type: ";
    for (const struct curl_slist *line = x->headers; line != NULL; line = line->next) {
        if (strncmp(line->data, name, strlen(name)) == 0) {
            return line->data + strlen(name);
        }
    }
    return NULL;
}

enum status exchange_sign(struct exchange *x, const struct target *target,
                          const struct exchange_place *place)
{
    char host[HOST_BYTES];
    struct sigv4_sign_header headers[SIGV4_SIGN_HEADERS_MAX] = {
        {"host", host}, {"content-type", content_type_of(x)}};
    const size_t first_new = headers[1].value != NULL ? 2 : 1;
    size_t count = first_new;
    AUTO(credentials_wipe) struct store_credentials keys;
    if (credentials_get(target, &keys, &no_credentials) != STATUS_OK) {
        return STATUS_UNAVAILABLE;
    }
    memcpy(x->signed_by, keys.access_key, sizeof(x->signed_by));
    write_host(x->url, place->host, host);
    const struct sigv4_sign_header optional[] = {
        {"x-amz-server-side-encryption", place->sse},
        {"x-amz-server-side-encryption-aws-kms-key-id", place->kms_key},
        {"x-amz-storage-class", place->storage_class},
        {"x-amz-meta-weir", place->range},
        {"content-md5", place->md5},
        {"x-amz-security-token", keys.session_token}};
    for (size_t i = 0; i < sizeof(optional) / sizeof(*optional); i++) {
        if (optional[i].value != NULL && optional[i].value[0] != '\0') {
            headers[count++] = optional[i];
        }
    }
    struct sigv4_signing signing = {.method = x->method,
                                    .path = place->path,
                                    .query = place->query,
                                    .region = target->region,
                                    .service = place->service,
                                    .access_key = keys.access_key,
                                    .secret = keys.secret,
                                    .now_ms = (uint64_t)server_ms(),
                                    .is_body_unsigned = place->md5 != NULL,
                                    .headers = headers,
                                    .header_count = count};
    struct sigv4_signed out;
    if (!signing.is_body_unsigned) {
        sha256_of(bytes_of(x->body.data, x->body.size), signing.body_hash);
    }
    enum status status = sigv4_sign(&signing, &out);
    const char *const own[][2] = {{"Host", host},
                                  {"x-amz-date", out.date},
                                  {"x-amz-content-sha256", out.body_hash},
                                  {"Authorization", out.authorization}};
    for (size_t i = 0; i < 4 && status == STATUS_OK; i++) {
        status = exchange_header(x, own[i][0], own[i][1]);
    }
    for (size_t i = first_new; i < count && status == STATUS_OK; i++) {
        status = exchange_header(x, headers[i].name, headers[i].value);
    }
    return status;
}

/* Amazon's domains of OpenSearch and Elasticsearch. */
static enum status sign_search(struct exchange *x, const struct target *target)
{
    const char *host = strstr(x->url, "://") + 3, *path = host + strcspn(host, "/");
    char name[HOST_BYTES];
    int length = snprintf(name, sizeof(name), "%.*s", (int)(path - host), host);
    const struct exchange_place place = {
        .service = "es", .host = name, .path = *path == '\0' ? "/" : path, .query = ""};
    return length < HOST_BYTES ? exchange_sign(x, target, &place) : STATUS_INVALID;
}

enum status exchange_login(struct exchange *x, const struct target *target)
{
    char plain[LOGIN_BYTES], line[2 * LOGIN_BYTES] = "Basic ";
    if (target_traits(target)->takes_api_keys && target->region[0] != '\0') {
        return sign_search(x, target);
    }
    if (target->access_key[0] != '\0') {
        _Static_assert(sizeof(plain) >= TARGET_KEY_BYTES + TARGET_SECRET_BYTES, "both fit");
        int length = snprintf(plain, sizeof(plain), "%s:%s", target->access_key, target->secret);
        base64_encode(bytes_of(plain, (size_t)length), (uint8_t *)line + strlen(line));
    } else if (target_traits(target)->takes_api_keys && target->secret[0] != '\0') {
        (void)snprintf(line, sizeof(line), "ApiKey %s", target->secret);
    } else {
        return STATUS_OK;
    }
    enum status status = exchange_header(x, "Authorization", line);
    explicit_bzero(plain, sizeof(plain));
    explicit_bzero(line, sizeof(line));
    return status;
}

enum status exchange_not_made(enum status status, const struct target *target, struct error *error)
{
    if (status == STATUS_UNAVAILABLE) {
        return error_set(error, status, "%s", no_credentials.text);
    }
    return error_set(
        error, status, "cannot create a request to %s: %s", url_shown(target->url).text,
        status == STATUS_INVALID ? "a key or token contains a line break" : status_text(status));
}

static size_t take_answer(char *data, size_t size, size_t count, void *context)
{
    struct exchange *x = context;
    size_t more = size * count, most = x->answer_max == 0 ? ANSWER_MAX : x->answer_max;
    bool good = x->answer.size + more <= most && buf_append(&x->answer, data, more) == STATUS_OK;
    return good ? more : 0;
}

static void set_options(CURL *curl, struct exchange *x)
{
    (void)curl_easy_setopt(curl, CURLOPT_URL, x->url);
    (void)curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, x->method);
    if (x->body.size > 0 || strcmp(x->method, "PUT") == 0 || strcmp(x->method, "POST") == 0) {
        (void)curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)x->body.size);
        (void)curl_easy_setopt(curl, CURLOPT_POSTFIELDS,
                               x->body.size == 0 ? "" : (const char *)x->body.data);
        if (x->body.size > LARGE_WRITE_BYTES) {
            (void)curl_easy_setopt(curl, CURLOPT_UPLOAD_BUFFERSIZE, (long)LARGE_WRITE_BYTES);
        }
    } else { /* else the body of the handle's request before would go again, which may be freed */
        (void)curl_easy_setopt(curl, CURLOPT_HTTPGET, 1L);
    }
    (void)curl_easy_setopt(curl, CURLOPT_HTTPHEADER, x->headers);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_answer);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEDATA, x);
    (void)curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
    if (x->limit_ms != 0) {
        (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)x->limit_ms);
    } else {
        (void)curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, (long)SLOW_BYTES_PER_S);
        (void)curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, (long)SLOW_S);
    }
}

/* As S3 and OpenSearch say that temporary credentials have ended. */
static bool rejects_token(const struct exchange *x)
{
    static const char *const signs[] = {"ExpiredToken", "InvalidToken", "InvalidAccessKeyId",
                                        "security token"};
    bool is_refused =
        (x->code == 400 || x->code == 403) && x->signed_by[0] != '\0' && x->answer.size > 0;
    for (size_t i = 0; is_refused && i < sizeof(signs) / sizeof(*signs); i++) {
        if (memmem(x->answer.data, x->answer.size, signs[i], strlen(signs[i])) != NULL) {
            return true;
        }
    }
    return false;
}

enum status exchange_run(CURL *curl, const struct target *target, struct exchange *x,
                         struct error *error)
{
    char text[CURL_ERROR_SIZE] = "";
    /* Without it some servers are asked for a permission that not all of them give. */
    if (x->runs++ == 0 && exchange_header(x, "Expect", "") != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    set_options(curl, x);
    (void)curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, text);
    x->answer.size = 0;
    CURLcode code = curl_easy_perform(curl);
    (void)curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, NULL);
    x->is_too_large = code == CURLE_WRITE_ERROR;
    if (x->is_too_large) {
        return error_set(error, STATUS_UNAVAILABLE, "the response of %s is larger than %zu bytes",
                         url_shown(target->url).text,
                         x->answer_max == 0 ? (size_t)ANSWER_MAX : x->answer_max);
    }
    if (code != CURLE_OK) {
        return error_set(error,
                         code == CURLE_ABORTED_BY_CALLBACK ? STATUS_CANCELLED : STATUS_UNAVAILABLE,
                         "%s: %s", url_shown(target->url).text,
                         text[0] != '\0' ? text : curl_easy_strerror(code));
    }
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &x->code);
    x->was_clock_off = (x->code == 400 || x->code == 403) && learn_time(curl);
    if (rejects_token(x)) {
        web_identity_note_rejection(x->signed_by);
    }
    return STATUS_OK;
}

enum status exchange_refused(const struct exchange *x, const struct target *target,
                             struct error *error)
{
    char shown[SHOWN_MAX + 1];
    size_t length = x->answer.size < SHOWN_MAX ? x->answer.size : SHOWN_MAX;
    (void)snprintf(shown, sizeof(shown), "%.*s", (int)length,
                   length > 0 ? (const char *)x->answer.data : "");
    if (x->code >= 300 && x->code < 400) {
        return error_set(
            error, STATUS_INVALID,
            "%s responded with a redirect (%ld), which is not followed: correct the target's address",
            url_shown(target->url).text, x->code);
    }
    enum status status = x->code == 401 || x->code == 403   ? STATUS_DENIED
                         : x->code == 404                   ? STATUS_NOT_FOUND
                         : x->code == 413                   ? STATUS_TOO_LARGE
                         : x->code == 429 || x->code >= 500 ? STATUS_UNAVAILABLE
                                                            : STATUS_INVALID;
    return error_set(error, status, "%s returned %ld: %s", url_shown(target->url).text, x->code,
                     shown);
}

void exchange_release(struct exchange *x)
{
    curl_slist_free_all(x->headers);
    buf_release(&x->answer);
    x->headers = NULL;
}
