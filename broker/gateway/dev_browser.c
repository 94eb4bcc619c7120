/* Keeps web pages out of `weir dev`. Loopback does not: the developer's browser runs there. */
#include <ctype.h>

#include "broker/gateway/private.h"

static bool ends_with(struct bytes text, const char *end)
{
    size_t size = strlen(end);
    return text.size >= size && memcmp(text.data + text.size - size, end, size) == 0;
}

static bool is_local_url(struct bytes url)
{
    static const char *const local[] = {"http://localhost",  "http://127.0.0.1",  "http://[::1]",
                                        "https://localhost", "https://127.0.0.1", "https://[::1]"};
    for (size_t i = 0; i < sizeof(local) / sizeof(*local); i++) {
        size_t size = strlen(local[i]);
        if (starts_with(url, local[i]) &&
            (url.size == size || url.data[size] == ':' || url.data[size] == '/')) {
            return true;
        }
    }
    return false;
}

/* Whether a stranger could own this name, and point it at this machine after a page has loaded. */
static bool is_public_host(struct bytes host)
{
    const uint8_t *colon = host.size == 0 ? NULL : memchr(host.data, ':', host.size);
    host.size = colon == NULL ? host.size : (size_t)(colon - host.data);
    return has_text(host, ".") && !isdigit(host.data[host.size - 1]) &&
           !ends_with(host, ".localhost") && !ends_with(host, ".localstack.cloud") &&
           !ends_with(host, ".internal") && !ends_with(host, ".local");
}

bool dev_is_foreign_page(const struct gateway_request *r)
{
    if (http_header_find(r->http, "origin", NULL) != NULL) {
        return !is_local_url(gateway_header(r, "origin"));
    }
    /* Browsers leave out Origin only for these. */
    if (!starts_with(r->http->method, "GET") && !starts_with(r->http->method, "HEAD")) {
        return false;
    }
    /* A script that calls its own origin can set most headers, but cannot remove this one. */
    if (http_header_find(r->http, "accept-language", NULL) != NULL &&
        is_public_host(gateway_header(r, "host"))) {
        return true;
    }
    if (sigv4_service(gateway_header(r, "authorization")).size > 0) {
        return false;
    }
    /* A link or an image. Its page can withhold Referer, and not every host gets Sec-Fetch-Site. */
    struct bytes referer = gateway_header(r, "referer"), agent = gateway_header(r, "user-agent");
    return referer.size > 0
               ? !is_local_url(referer)
               : gateway_header(r, "sec-fetch-site").size > 0 ||
                     (starts_with(agent, "Mozilla/") && !has_text(agent, "PowerShell"));
}
