#include "apps/console/request/guard.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "apps/console/request/routes.h"
#include "base/address.h"
#include "base/loopback.h"

static bool is_within(const char *network, const char *host)
{
    struct network outer, inner;
    return network_parse(bytes_of_string(network), &outer) &&
           network_parse(bytes_of_string(host), &inner) && network_has(&outer, &inner);
}

enum status site_parse(const char *url, struct site *out, struct error *error)
{
    *out =
        (struct site){.is_secure = strncasecmp(url, "https://", 8) == 0, .cookie = "__Host-weir"};
    const char *scheme = out->is_secure ? "https://" : "http://";
    const char *host = strncasecmp(url, scheme, strlen(scheme)) == 0 ? url + strlen(scheme) : "";
    size_t size = strcspn(host, "/?#@=,; ");
    unsigned default_port = out->is_secure ? 443 : 80;
    bool has_port = size > 0 && host[size - 1] != ']' && memchr(host, ':', size) != NULL;
    char text[HOST_BYTES + 16];
    const char *rest = text;
    struct address address;
    (void)snprintf(text, sizeof(text), "%.*s%s%.0u", (int)size, host, has_port ? "" : ":",
                   has_port ? 0 : default_port);
    if (size == 0 || size >= HOST_BYTES || host[size + (host[size] == '/')] != '\0' ||
        address_next(&rest, &address, error) != STATUS_OK) {
        return error_set(error, STATUS_INVALID,
                         "public-url must be like https://console.example:7380, without a path");
    }
    if (!out->is_secure && !host_is_loopback(address.host)) {
        return error_set(error, STATUS_INVALID,
                         "public-url must be https unless its host is a loopback address");
    }
    if (has_port && address.port == default_port) {
        size = (size_t)(strrchr(text, ':') - text);
    }
    for (size_t i = 0; i < strlen(scheme) + size; i++) {
        out->origin[i] = (char)tolower((unsigned char)url[i]);
    }
    if (!out->is_secure) { /* browsers share cookies between the ports of a host */
        (void)snprintf(out->cookie, sizeof(out->cookie), "weir-%u", (unsigned)address.port);
    }
    return STATUS_OK;
}

struct bytes guard_trim(struct bytes text)
{
    while (text.size > 0 && text.data[0] == ' ') {
        text = bytes_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && text.data[text.size - 1] == ' ') {
        text.size--;
    }
    return text;
}

static bool equals_any_case(struct bytes bytes, const char *text)
{
    return bytes.size == strlen(text) &&
           strncasecmp((const char *)bytes.data, text, bytes.size) == 0;
}

struct bytes guard_header(const struct http_request *request, const char *name)
{
    uint32_t count = 0;
    const struct http_header *header = http_header_find(request, name, &count);
    return count == 1 && header->value.size > 0 ? header->value : bytes_of_string("");
}

bool guard_host_matches(const struct site *site, const struct http_request *request)
{
    struct bytes authority = guard_header(request, ":authority");
    return equals_any_case(authority.size > 0 ? authority : guard_header(request, "host"),
                           strrchr(site->origin, '/') + 1);
}

const char *guard_cross_site(const struct site *site, const struct http_request *request)
{
    struct bytes origin = guard_header(request, "origin"),
                 type = guard_header(request, "content-type");
    struct bytes relation = guard_header(request, "sec-fetch-site");
    bool is_get = bytes_are(request->method, "GET");
    if (((origin.size > 0 || !is_get) && !bytes_are(origin, site->origin)) ||
        bytes_are(relation, "cross-site") || bytes_are(relation, "same-site")) {
        return "the request does not come from the console's own origin";
    }
    if (!is_get && !equals_any_case(guard_trim(bytes_split(&type, ';')), "application/json")) {
        return "the Content-Type must be application/json";
    }
    return NULL;
}

struct bytes guard_cookie(const struct site *site, const struct http_request *request)
{
    for (uint32_t i = 0; i < request->header_count; i++) {
        struct bytes rest = request->headers[i].value;
        while (bytes_are(request->headers[i].name, "cookie") && rest.size > 0) {
            struct bytes pair = guard_trim(bytes_split(&rest, ';'));
            if (bytes_are(bytes_split(&pair, '='), site->cookie)) {
                return pair;
            }
        }
    }
    return bytes_of_string("");
}

void guard_source(const struct networks *proxies, const struct http_request *request,
                  char out[HTTP_SOURCE_BYTES])
{
    (void)snprintf(out, HTTP_SOURCE_BYTES, "%s", request->source);
    for (uint32_t i = request->header_count; i-- > 0;) {
        struct bytes rest = request->headers[i].value;
        while (bytes_are(request->headers[i].name, "x-forwarded-for") && rest.size > 0) {
            const uint8_t *comma = memrchr(rest.data, ',', rest.size);
            size_t start = comma == NULL ? 0 : (size_t)(comma - rest.data) + 1;
            struct bytes last = guard_trim(bytes_of(rest.data + start, rest.size - start));
            struct network parsed;
            if (!networks_have(proxies, out) || memchr(last.data, '/', last.size) != NULL ||
                !network_parse(last, &parsed)) {
                return;
            }
            (void)snprintf(out, HTTP_SOURCE_BYTES, "%.*s", (int)last.size, (const char *)last.data);
            rest.size = start - (start > 0);
        }
    }
}

/* A new address replaces the one whose minute ends first. */
static struct throttle_source *source_of(struct throttle *throttle, const char *source,
                                         uint64_t now_ms)
{
    struct network key = {0};
    struct throttle_source *oldest = &throttle->sources[0];
    if (network_parse(bytes_of_string(source), &key) && !is_within("0.0.0.0/0", source)) {
        memset(key.address + NETWORK_BYTES / 2, 0, NETWORK_BYTES / 2);
    }
    for (size_t i = 0; i < THROTTLE_SOURCES; i++) {
        struct throttle_source *one = &throttle->sources[i];
        if (one->until_ms > now_ms && memcmp(one->address, key.address, NETWORK_BYTES) == 0) {
            return one;
        }
        oldest = one->until_ms < oldest->until_ms ? one : oldest;
    }
    *oldest = (struct throttle_source){.until_ms = now_ms + THROTTLE_MS};
    memcpy(oldest->address, key.address, NETWORK_BYTES);
    return oldest;
}

bool throttle_take(struct throttle *throttle, const char *source, uint64_t now_ms)
{
    struct throttle_source *one = source_of(throttle, source, now_ms);
    if (one->attempts == THROTTLE_ATTEMPTS) {
        return false;
    }
    if (one->attempts++ == 0) {
        one->until_ms = now_ms + THROTTLE_MS;
    }
    return true;
}

void throttle_refund(struct throttle *throttle, const char *source, uint64_t now_ms)
{
    struct throttle_source *one = source_of(throttle, source, now_ms);
    one->attempts -= one->attempts > 0;
}
