/* The process's outbound HTTP proxy. A proxy resolves names itself, so the guard cannot see where a
 * request through it ends. That is why it serves only the hosts that the operator has listed. All
 * others are reached directly, under the guard. Any thread, after proxy_configure(). */
#pragma once

#include <stdbool.h>

#include <curl/curl.h>

#include "base/status.h"

/* Of the configuration keys `proxy` and `proxy-hosts`. */
#define PROXY_HELP "HTTP proxy for the proxy-hosts: http://[USER:PASSWORD@]HOST:PORT"
#define PROXY_HOSTS_HELP \
    "the hosts, with their subdomains, that are reached through the proxy: amazonaws.com,store.example"

/* Both are "" if there is no proxy. INVALID, with a sentence that has no password. */
NODISCARD enum status proxy_check(const char *url, const char *hosts, struct error *error);
/* For the whole process, before its first request. Both have passed proxy_check(), and are borrowed. */
void proxy_configure(const char *url, const char *hosts);

/* Whether the host of this URL is listed. */
bool proxy_serves(const char *url);
/* Makes the handle use the proxy, or none, whatever the environment says. NO_MEMORY. */
NODISCARD enum status proxy_apply(CURL *curl, bool is_used);
