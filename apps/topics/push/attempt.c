/* One POST in libcurl: its headers, the guard, and what its end means. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/topics/push/internal.h"
#include "lib/objects/proxy.h"
#include "lib/objects/trust.h"

enum {
    RESPONSE_BYTES_MAX = 64 * 1024,
    SMALL_RESULT_BYTES = 4096,
    RECEIVE_BUFFER_BYTES = 4096,
    SEND_BUFFER_BYTES = 16 * 1024,
};

static bool may_connect(struct push_attempt *attempt, const struct sockaddr *address)
{
    const struct push_endpoint *endpoint = attempt->request->endpoint;
    bool allowed = attempt->is_proxied ||
                   guard_allows(&endpoint->push->guard,
                                push_is_function(endpoint) ? endpoint->host->name : NULL, address);
    attempt->was_denied |= !allowed;
    attempt->was_allowed |= allowed;
    return allowed;
}

static curl_socket_t on_open_socket(void *context, curlsocktype purpose, struct curl_sockaddr *to)
{
    (void)purpose;
    struct push_attempt *attempt = context;
    if (!may_connect(attempt, &to->addr)) {
        return CURL_SOCKET_BAD;
    }
    attempt->request->endpoint->push->stats.connections++;
    return socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
}

/* The connection may have been opened for a function, which the guard allows more. */
static int on_connected(void *context, char *peer, char *local, int peer_port, int local_port)
{
    (void)local;
    (void)local_port;
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } address;
    bool is_known = uv_ip4_addr(peer, peer_port, &address.v4) == 0 ||
                    uv_ip6_addr(peer, peer_port, &address.v6) == 0;
    return is_known && may_connect(context, &address.any) ? CURL_PREREQFUNC_OK
                                                          : CURL_PREREQFUNC_ABORT;
}

/* Headers and body are read only so that the connection can be used again. */
static size_t on_response(char *data, size_t size, size_t count, void *context)
{
    (void)data;
    struct push_attempt *attempt = context;
    attempt->response_bytes += size * count;
    return attempt->response_bytes <= RESPONSE_BYTES_MAX ? size * count : 0;
}

/* A function's body is kept, since any part of it may report a failure. */
static size_t on_result(char *data, size_t size, size_t count, void *context)
{
    struct push_attempt *attempt = context;
    struct push *push = attempt->request->endpoint->push;
    struct list *readers = &attempt->request->endpoint->owner->readers;
    const struct buf *body = &attempt->invocation.http.answer;
    if (list_empty(&attempt->reading) && body->size + size * count > SMALL_RESULT_BYTES &&
        push->stats.response_bytes >= push->response_bytes_max) {
        list_push(readers, &attempt->reading);
    }
    if (!list_empty(&attempt->reading) && readers->next != &attempt->reading) {
        return CURL_WRITEFUNC_PAUSE;
    }
    push->stats.response_bytes -= body->capacity;
    size_t taken = invocation_receive(data, size, count, &attempt->invocation);
    push->stats.response_bytes += body->capacity;
    return taken;
}

static void stop_reading(struct push *push, struct push_attempt *attempt)
{
    struct list *readers = &attempt->request->endpoint->owner->readers;
    bool was_first = readers->next == &attempt->reading;
    push->stats.response_bytes -= attempt->invocation.http.answer.capacity;
    list_remove(&attempt->reading);
    if (was_first && !list_empty(readers)) {
        (void)curl_easy_pause(CONTAINER_OF(readers->next, struct push_attempt, reading)->curl,
                              CURLPAUSE_CONT);
    }
}

static void set_common_options(struct push_attempt *attempt)
{
    CURL *curl = attempt->curl;
    (void)curl_easy_setopt(curl, CURLOPT_PRIVATE, attempt);
    (void)curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    (void)curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, (long)RECEIVE_BUFFER_BYTES);
    (void)curl_easy_setopt(curl, CURLOPT_UPLOAD_BUFFERSIZE, (long)SEND_BUFFER_BYTES);
    (void)curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, on_open_socket);
    (void)curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, attempt);
    (void)curl_easy_setopt(curl, CURLOPT_PREREQFUNCTION, on_connected);
    (void)curl_easy_setopt(curl, CURLOPT_PREREQDATA, attempt);
    (void)curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, on_response);
    (void)curl_easy_setopt(curl, CURLOPT_HEADERDATA, attempt);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_response);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEDATA, attempt);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
    /* Else a timeout blocks the loop until the name's lookup has ended. */
    (void)curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L);
#endif
}

static bool set_text(CURL *curl, CURLoption option, const char *text)
{
    return text[0] == '\0' || curl_easy_setopt(curl, option, text) == CURLE_OK;
}

static bool set_subscriber_options(struct push_attempt *attempt)
{
    CURL *curl = attempt->curl;
    struct exchange *http = &attempt->invocation.http;
    const struct bytes body = attempt->request->body;
    const struct push_endpoint *endpoint = attempt->request->endpoint;
    const struct push_endpoint_options *options = &endpoint->options;
    (void)curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body.size);
    (void)curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body.size > 0 ? (const char *)body.data : "");
    (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)endpoint->window.limit_ms);
    const char *type =
        options->content_type[0] != '\0' ? options->content_type : "text/plain; charset=UTF-8";
    return exchange_header(http, "Content-Type", type) == STATUS_OK &&
           exchange_header(http, "Expect", "") == STATUS_OK &&
           curl_easy_setopt(curl, CURLOPT_HTTPHEADER, http->headers) == CURLE_OK &&
           set_text(curl, CURLOPT_URL, options->url) &&
           set_text(curl, CURLOPT_USERNAME, options->user) &&
           set_text(curl, CURLOPT_PASSWORD, options->password);
}

static bool set_request_options(const struct push *push, struct push_attempt *attempt)
{
    CURL *curl = attempt->curl;
    const struct push_endpoint *endpoint = attempt->request->endpoint;
    const struct push_endpoint_options *options = &endpoint->options;
    const struct invocation_request request = {.url = options->url,
                                               .user = options->user,
                                               .password = options->password,
                                               .function_arn = options->function_arn,
                                               .event = attempt->request->body};
    const struct trust trust = {
        .pem = options->ca_pem, .file = push->ca_file, .opens_many_connections = true};
    attempt->is_proxied = proxy_serves(options->url);
    return proxy_apply(curl, attempt->is_proxied) == STATUS_OK &&
           trust_apply(curl, trust) == STATUS_OK &&
           (push_is_function(endpoint)
                ? invocation_begin(&attempt->invocation, curl, &request) == STATUS_OK &&
                      curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_result) == CURLE_OK &&
                      curl_easy_setopt(curl, CURLOPT_WRITEDATA, attempt) == CURLE_OK
                : set_subscriber_options(attempt));
}

static bool set_headers(struct push_attempt *attempt)
{
    const struct push_request *request = attempt->request;
    /* The ARN is the secret with which one unsubscribes: only a confirmed endpoint gets it. */
    bool is_confirmed = request->type != ENVELOPE_SUBSCRIPTION_CONFIRMATION;
    const char *const headers[][2] = {
        {"User-Agent", "Amazon Simple Notification Service Agent"},
        {"x-amz-sns-message-type", envelope_type_name(request->type)},
        {"x-amz-sns-message-id", request->message_id},
        {"x-amz-sns-topic-arn", request->topic_arn},
        {"x-amz-sns-subscription-arn", is_confirmed ? request->subscription_arn : NULL},
        {"x-amz-sns-rawdelivery", request->is_raw ? "true" : NULL},
        {"X-Amzn-Trace-Id", request->trace_header},
    };
    for (size_t i = 0; i < sizeof(headers) / sizeof(*headers); i++) {
        const char *value = headers[i][1];
        if (value != NULL && value[0] != '\0' &&
            exchange_header(&attempt->invocation.http, headers[i][0], value) != STATUS_OK) {
            return false;
        }
    }
    return true;
}

void push_attempt_end(struct push *push, struct push_attempt *attempt)
{
    if (attempt->curl != NULL) {
        (void)curl_multi_remove_handle(push->multi, attempt->curl);
        curl_easy_cleanup(attempt->curl);
    }
    stop_reading(push, attempt);
    exchange_release(&attempt->invocation.http);
    free(attempt);
}

/* Each has a new handle, so that nothing passes from one subscriber's request to another's. */
struct push_attempt *push_attempt_start(struct push_request *request)
{
    struct push *push = request->endpoint->push;
    struct push_attempt *attempt = malloc(sizeof(*attempt));
    if (attempt == NULL) {
        return NULL;
    }
    *attempt = (struct push_attempt){.curl = curl_easy_init(), .request = request};
    list_init(&attempt->reading);
    if (attempt->curl != NULL) {
        set_common_options(attempt);
        if (set_headers(attempt) && set_request_options(push, attempt) &&
            curl_multi_add_handle(push->multi, attempt->curl) == CURLM_OK) {
            return attempt;
        }
    }
    push_attempt_end(push, attempt);
    return NULL;
}

/* A subscriber's status counts even if the rest of the response is too long or never comes. */
static struct push_result result_of(struct push_attempt *attempt, CURLcode code)
{
    bool is_function = push_is_function(attempt->request->endpoint), is_delivered;
    long status = 0;
    if (is_function) {
        struct error error = {0};
        is_delivered = invocation_end(&attempt->invocation, attempt->curl, code, NULL, 0, NULL,
                                      &error) == STATUS_OK;
        status = attempt->invocation.http.code;
    } else {
        (void)curl_easy_getinfo(attempt->curl, CURLINFO_RESPONSE_CODE, &status);
        is_delivered = status / 100 == 2;
    }
    struct push_result result = {.outcome = is_delivered ? PUSH_DELIVERED : PUSH_FAILED,
                                 .http_status = status >= 200 ? (uint32_t)status : 0,
                                 .is_away = status < 200 || status == 429 ||
                                            (status >= 502 && status <= 504)};
    if (is_function) {
        result.invocation = attempt->invocation.result;
        result.is_away = !invocation_has_run(result.invocation);
    } else if (status >= 300 && status < 500 && !result.is_away) {
        result.outcome = PUSH_REJECTED;
    }
    return result;
}

void push_attempt_conclude(struct push_attempt *attempt, CURLcode code)
{
    char text[ERROR_TEXT_BYTES] = "";
    struct push_result result = result_of(attempt, code);
    result.reason = text;
    if (attempt->was_denied && !attempt->was_allowed) {
        result.reason =
            "weir-delivery may not connect to the endpoint's address: add it to `allow`";
    } else if (result.http_status == 0) {
        (void)snprintf(text, sizeof(text), "no response%s: %s",
                       attempt->is_proxied ? " through the proxy" : "", curl_easy_strerror(code));
    } else if (result.http_status >= 300) {
        (void)snprintf(text, sizeof(text), "the endpoint returned status %u%s", result.http_status,
                       result.http_status < 400 ? "; redirects are not followed" : "");
    } else if (result.outcome != PUSH_DELIVERED) {
        result.reason = "the function reported an error";
    }
    push_finish_request(attempt->request, &result);
}
