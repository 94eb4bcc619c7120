#include "lib/function/function.h"

#include "lib/delivery/event/event.h"

enum { CONNECT_MS = 10000 };

size_t invocation_receive(char *data, size_t size, size_t count, void *context)
{
    struct invocation *invocation = context;
    struct exchange *http = &invocation->http;
    size_t more = size * count;
    invocation->is_too_large = invocation->is_too_large ||
                               http->answer.size + more > http->answer_max ||
                               buf_append(&http->answer, data, more) != STATUS_OK;
    return invocation->is_too_large ? 0 : more;
}

enum status invocation_begin(struct invocation *invocation, CURL *curl,
                             const struct invocation_request *request)
{
    struct exchange *http = &invocation->http;
    if (exchange_header(http, "Content-Type", "application/json") != STATUS_OK ||
        exchange_header(http, "Expect", "") != STATUS_OK ||
        curl_easy_setopt(curl, CURLOPT_URL, request->url) != CURLE_OK ||
        (request->user[0] != '\0' &&
         (curl_easy_setopt(curl, CURLOPT_USERNAME, request->user) != CURLE_OK ||
          curl_easy_setopt(curl, CURLOPT_PASSWORD, request->password) != CURLE_OK))) {
        return STATUS_NO_MEMORY;
    }
    http->answer_max = http->answer_max != 0 ? http->answer_max : EVENT_BYTES_MAX;
    (void)curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_HTTPHEADER, http->headers);
    (void)curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->event.size);
    (void)curl_easy_setopt(curl, CURLOPT_POSTFIELDS, (const char *)request->event.data);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, invocation_receive);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEDATA, invocation);
    (void)curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
    (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)INVOCATION_MS);
    (void)curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE,
                           1L); /* firewalls forget silent connections */
    (void)curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, invocation->trouble);
    return STATUS_OK;
}

/* Of Lambda's Invoke, of its runtime API (a trailer if the response is streamed), and of AWS's APIs. */
static bool has_error_header(CURL *curl)
{
    static const char *const names[] = {"X-Amz-Function-Error",
                                        "Lambda-Runtime-Function-Error-Type", "X-Amzn-ErrorType"};
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        struct curl_header *header = NULL;
        if (curl_easy_header(curl, names[i], 0, CURLH_HEADER | CURLH_TRAILER, -1, &header) ==
            CURLHE_OK) {
            return true;
        }
    }
    return false;
}

enum status invocation_end(struct invocation *invocation, CURL *curl, CURLcode code,
                           const char *const *ids, size_t count, bool *failed, struct error *error)
{
    struct exchange *http = &invocation->http;
    (void)curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, NULL);
    if (invocation->is_too_large) {
        return error_set(error, STATUS_UNAVAILABLE, "the response is larger than %zu bytes",
                         http->answer_max);
    }
    if (code != CURLE_OK) {
        return error_set(
            error, code == CURLE_ABORTED_BY_CALLBACK ? STATUS_CANCELLED : STATUS_UNAVAILABLE, "%s",
            invocation->trouble[0] != '\0' ? invocation->trouble : curl_easy_strerror(code));
    }
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &http->code);
    invocation->is_refused = http->code / 100 != 2 || has_error_header(curl);
    return invocation->is_refused
               ? error_set(error, STATUS_INVALID, "the function failed with status %ld", http->code)
               : event_read_response(buf_bytes(&http->answer), ids, count, failed, error);
}
