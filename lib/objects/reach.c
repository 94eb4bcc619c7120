#include "lib/objects/reach.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/url.h"
#include "lib/objects/proxy.h"

static enum status connect_only(struct connector *connector, const struct target *target,
                                struct error *error)
{
    CURL *curl = connector->curl;
    (void)curl_easy_setopt(curl, CURLOPT_URL, target->url);
    (void)curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)REACH_TIMEOUT_MS);
    CURLcode code = curl_easy_perform(curl);
    enum status status = code == CURLE_OK
                             ? STATUS_OK
                             : error_set(error, STATUS_UNAVAILABLE, "%s: %s",
                                         url_shown(target->url).text, curl_easy_strerror(code));
    return connector_explain(connector, target, status, error);
}

enum status reach_target(const struct guard *guard, const atomic_bool *stop,
                         const struct target *target, const char *ca_file, struct error *error)
{
    AUTO(connector_release)
    struct connector connector = {.guard = guard, .stop = stop, .ca_file = ca_file};
    enum status status = connector_prepare(&connector, target, error);
    return status == STATUS_OK ? connect_only(&connector, target, error) : status;
}

enum status reach_url(const struct guard *guard, const atomic_bool *stop, const char *url,
                      const char *ca_file, struct error *error)
{
    AUTO(connector_release)
    struct connector connector = {.guard = guard, .stop = stop, .ca_file = ca_file};
    struct target target = {.type = TARGET_HTTP};
    (void)snprintf(target.url, sizeof(target.url), "%s", url);
    enum status status = connector_prepare(&connector, &target, error);
    connector.in_clear = false;
    connector.is_proxied = proxy_serves(url);
    if (status == STATUS_OK && proxy_apply(connector.curl, connector.is_proxied) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return status == STATUS_OK ? connect_only(&connector, &target, error) : status;
}
