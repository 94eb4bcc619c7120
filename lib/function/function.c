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
        (request->function_arn[0] != '\0' &&
         exchange_header(http, "Lambda-Runtime-Invoked-Function-Arn", request->function_arn) !=
             STATUS_OK) ||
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

/* It is a trailer if the response is streamed. */
static bool has_header(CURL *curl, const char *name)
{
    struct curl_header *header = NULL;
    return curl_easy_header(curl, name, 0, CURLH_HEADER | CURLH_TRAILER, -1, &header) == CURLHE_OK;
}

static enum invocation_result result_of_head(CURL *curl, long status)
{
    enum invocation_result result = invocation_result_of_status(status);
    bool has_failed = has_header(curl, "X-Amz-Function-Error") ||
                      has_header(curl, "Lambda-Runtime-Function-Error-Type") ||
                      (result == INVOCATION_SUCCEEDED && has_header(curl, "X-Amzn-ErrorType"));
    bool is_throttled = invocation_is_declined(result) && has_header(curl, "Retry-After");
    return has_failed ? INVOCATION_FAILED : is_throttled ? INVOCATION_NOT_STARTED : result;
}

static enum invocation_result result_without_response(CURL *curl, CURLcode code)
{
    long sent = 0;
    curl_off_t took_us = 0;
    (void)curl_easy_getinfo(curl, CURLINFO_REQUEST_SIZE, &sent);
    (void)curl_easy_getinfo(curl, CURLINFO_TOTAL_TIME_T, &took_us);
    if (code == CURLE_OPERATION_TIMEDOUT && took_us / 1000 > INVOCATION_MS - CONNECT_MS) {
        return INVOCATION_FAILED;
    }
    return sent > 0 ? INVOCATION_UNCERTAIN : INVOCATION_NOT_STARTED;
}

enum status invocation_end(struct invocation *invocation, CURL *curl, CURLcode code,
                           const char *const *ids, size_t count, bool *failed, struct error *error)
{
    struct exchange *http = &invocation->http;
    (void)curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, NULL);
    if (invocation->is_too_large) {
        invocation->result = INVOCATION_FAILED;
        return error_set(error, STATUS_UNAVAILABLE, "the response is larger than %zu bytes",
                         http->answer_max);
    }
    if (code != CURLE_OK) {
        invocation->result = result_without_response(curl, code);
        return error_set(
            error, code == CURLE_ABORTED_BY_CALLBACK ? STATUS_CANCELLED : STATUS_UNAVAILABLE, "%s",
            invocation->trouble[0] != '\0' ? invocation->trouble : curl_easy_strerror(code));
    }
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &http->code);
    invocation->result = result_of_head(curl, http->code);
    invocation->is_refused = invocation->result != INVOCATION_SUCCEEDED;
    if (invocation->is_refused) {
        return error_set(error, STATUS_INVALID, "the function failed with status %ld", http->code);
    }
    enum status status = event_read_response(buf_bytes(&http->answer), ids, count, failed, error);
    invocation->result = status == STATUS_OK ? INVOCATION_SUCCEEDED : INVOCATION_FAILED;
    return status;
}
