/* What is decided from the head of a request: its site, its cookie and its sender. Pure. */
#pragma once

#include "base/limits.h"
#include "lib/http/http.h"

/* The address by which browsers reach the console. */
struct site {
    char origin[HOST_BYTES + 32]; /* as a browser sends it: lower case, without a default port */
    char cookie[16];              /* its name */
    bool is_secure;
};

/* INVALID with a sentence: it is no origin, or plain HTTP beyond loopback. */
NODISCARD enum status site_parse(const char *url, struct site *out, struct error *error);

/* The value of a header that occurs once; else "". */
struct bytes guard_header(const struct http_request *request, const char *name);
bool guard_host_matches(const struct site *site, const struct http_request *request);
/* Why another site may have caused this API request, or NULL. */
const char *guard_cross_site(const struct site *site, const struct http_request *request);
/* Without the spaces at its ends. */
struct bytes guard_trim(struct bytes text);
/* The value of the session cookie, or "". */
struct bytes guard_cookie(const struct site *site, const struct http_request *request);
/* The browser's address. X-Forwarded-For is believed as far as trusted proxies wrote it. */
void guard_source(const struct networks *proxies, const struct http_request *request,
                  char out[HTTP_SOURCE_BYTES]);

enum { THROTTLE_ATTEMPTS = 10, THROTTLE_MS = 60000, THROTTLE_SOURCES = 4096 };

/* Failed sign-ins by address; of IPv6, by /64. A zeroed struct is empty. */
struct throttle {
    struct throttle_source {
        uint8_t address[NETWORK_BYTES];
        uint64_t until_ms;
        uint32_t attempts;
    } sources[THROTTLE_SOURCES];
};

/* Counts an attempt before it is made, so that parallel ones count too. False: there were too many. */
bool throttle_take(struct throttle *throttle, const char *source, uint64_t now_ms);
/* The attempt was no wrong guess. */
void throttle_refund(struct throttle *throttle, const char *source, uint64_t now_ms);
