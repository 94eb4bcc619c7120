#include "apps/console/api/sns.h"

#include <curl/curl.h>
#include <openssl/sha.h>

#include "lib/aws/sigv4_sign.h"
#include "lib/objects/trust.h"

enum { RESPONSE_BYTES_MAX = 64 * 1024 };

static size_t on_data(char *data, size_t size, size_t count, void *context)
{
    struct buf *response = context;
    return response->size < RESPONSE_BYTES_MAX &&
                   buf_append(response, data, size * count) == STATUS_OK
               ? size * count
               : 0;
}

static const char *element_text(struct call *call, const char *xml, const char *name)
{
    static const char *const entities[] = {"&lt;", "&gt;", "&amp;", "&quot;", "&apos;", NULL};
    const char *tag = call_format(call, "<%s>", name), *at = strstr(xml, tag);
    char *text = at == NULL ? NULL : call_take(call, strlen(at), 1), *end = text;
    if (text == NULL) {
        return "";
    }
    for (at += strlen(tag); *at != '\0' && *at != '<';) {
        size_t i = 0;
        while (entities[i] != NULL && strncmp(at, entities[i], strlen(entities[i])) != 0) {
            i++;
        }
        *end++ = (char)(entities[i] == NULL ? *at : "<>&\"'"[i]);
        at += entities[i] == NULL ? 1 : strlen(entities[i]);
    }
    return text;
}

/* A list in the call's arena. NULL: out of memory. */
static struct curl_slist *sign(struct call *call, const char *host, struct bytes form)
{
    const struct user_credentials *user = &call->session->credentials;
    const struct sigv4_sign_header headers[] = {{"host", host},
                                                {"x-amz-security-token", user->token}};
    struct sigv4_signing signing = {.method = "POST",
                                    .path = "/",
                                    .query = "",
                                    .region = call->session->identity->region,
                                    .service = "sns",
                                    .access_key = user->id,
                                    .secret = user->secret,
                                    .now_ms = clock_unix_ms(),
                                    .headers = headers,
                                    .header_count = 2};
    struct sigv4_signed made;
    if (SHA256(form.data, form.size, signing.body_hash) == NULL ||
        sigv4_sign(&signing, &made) != STATUS_OK) {
        return NULL;
    }
    const struct sigv4_sign_header all[] = {headers[0],
                                            headers[1],
                                            {"x-amz-date", made.date},
                                            {"x-amz-content-sha256", made.body_hash},
                                            {"authorization", made.authorization}};
    enum { COUNT = sizeof(all) / sizeof(all[0]) };
    struct curl_slist *list = call_take(call, COUNT, sizeof(*list));
    for (size_t i = 0; list != NULL && i < COUNT; i++) {
        list[i].data = (char *)(uintptr_t)call_format(call, "%s: %s", all[i].name, all[i].value);
        list[i].next = i + 1 < COUNT ? &list[i + 1] : NULL;
    }
    return list;
}

static void post(struct call *call, CURL *curl, struct curl_slist *headers, struct bytes form,
                 struct buf *response)
{
    const struct console_config *config = &call->console->config;
    long status = 0, sent = 0;
    (void)curl_easy_setopt(curl, CURLOPT_URL, config->api_endpoint);
    (void)curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    (void)curl_easy_setopt(curl, CURLOPT_PROXY, "");
    (void)curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)call_left_ms(call));
    (void)curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    (void)curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long)form.size);
    (void)curl_easy_setopt(curl, CURLOPT_POSTFIELDS, (const char *)form.data);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEDATA, response);
    const struct trust trust = {.file = config->api_ca_file[0] != '\0' ? config->api_ca_file
                                                                       : config->ca_file,
                                .adds_system = config->api_ca_file[0] == '\0'};
    CURLcode code =
        trust_apply(curl, trust) == STATUS_OK ? curl_easy_perform(curl) : CURLE_OUT_OF_MEMORY;
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    (void)curl_easy_getinfo(curl, CURLINFO_REQUEST_SIZE, &sent);
    if (code != CURLE_OK) {
        call_fail(call, sent > 0 ? FAULT_UNCERTAIN : FAULT_UNAVAILABLE, "%s: %s",
                  config->api_endpoint, curl_easy_strerror(code));
    } else if (status != 200) {
        const char *message = element_text(call, call_copy(call, buf_bytes(response)), "Message");
        call_fail(call, status >= 500 ? FAULT_UNCERTAIN : fault_of_http((unsigned)status), "%s",
                  message[0] != '\0' ? message
                                     : call_format(call, "%s responded with status %ld",
                                                   config->api_endpoint, status));
    }
}

const char *sns_request(struct call *call, struct bytes form, const char *element)
{
    AUTO(buf_release) struct buf response = {0};
    const char *host = strstr(call->console->config.api_endpoint, "://");
    if (host == NULL) {
        call_fail(
            call, FAULT_FAILED,
            "to publish, set the console's api-endpoint to the URL of the cluster's AWS APIs");
        return "";
    }
    struct curl_slist *headers =
        sign(call, call_copy(call, bytes_of(host + 3, strcspn(host + 3, "/"))), form);
    CURL *curl = headers == NULL ? NULL : curl_easy_init();
    if (curl == NULL) {
        call_fail(call, FAULT_UNAVAILABLE, "out of memory");
        return "";
    }
    post(call, curl, headers, form, &response);
    curl_easy_cleanup(curl);
    return element_text(call, call_copy(call, buf_bytes(&response)), element);
}
