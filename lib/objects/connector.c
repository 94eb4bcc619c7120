#include "lib/objects/connector.h"

#include <string.h>

#include "base/url.h"
#include "lib/objects/proxy.h"
#include "lib/objects/trust.h"

void connector_release(struct connector *connector)
{
    curl_easy_cleanup(connector->curl);
    connector->curl = NULL;
}

static curl_socket_t open_socket(void *context, curlsocktype purpose, struct curl_sockaddr *address)
{
    struct connector *connector = context;
    (void)purpose;
    const char *named = connector->named[0] != '\0' ? connector->named : NULL;
    bool allowed = connector->in_clear ? guard_lists(connector->guard, &address->addr)
                                       : guard_allows(connector->guard, named, &address->addr);
    if (!allowed && !connector->is_proxied) {
        connector->refused = true;
        return CURL_SOCKET_BAD;
    }
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

static int should_stop(void *context, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
    const struct connector *connector = context;
    (void)a, (void)b, (void)c, (void)d;
    return atomic_load(connector->stop) ? 1 : 0;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl's type */
static int on_request(void *context, char *address, char *own_address, int port, int own_port)
{
    struct connector *connector = context;
    (void)address, (void)own_address, (void)port, (void)own_port;
    connector->requests++;
    return CURL_PREREQFUNC_OK;
}

/* The host in an address, without its port. */
static void take_host(const char *url, char out[CONNECTOR_HOST_BYTES])
{
    const char *host = strstr(url, "://");
    host = host == NULL ? url : host + 3;
    size_t length = host[0] == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":/");
    length = length >= CONNECTOR_HOST_BYTES ? 0 : length;
    memcpy(out, host, length);
    out[length] = '\0';
}

enum status connector_prepare(struct connector *connector, const struct target *target,
                              struct error *error)
{
    if (connector->curl == NULL && (connector->curl = curl_easy_init()) == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    connector->named[0] = '\0';
    if (target->is_given) {
        take_host(target->url, connector->named);
    }
    connector->refused = false;
    connector->in_clear = !target->is_given && strncmp(target->url, "https://", 8) != 0;
    connector->is_proxied = !connector->in_clear && proxy_serves(target->url);
    curl_easy_reset(connector->curl);
    (void)curl_easy_setopt(connector->curl, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(connector->curl, CURLOPT_FOLLOWLOCATION, 0L);
    (void)curl_easy_setopt(connector->curl, CURLOPT_PROTOCOLS_STR, "http,https");
    (void)curl_easy_setopt(connector->curl, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    (void)curl_easy_setopt(connector->curl, CURLOPT_OPENSOCKETDATA, connector);
    (void)curl_easy_setopt(connector->curl, CURLOPT_XFERINFOFUNCTION, should_stop);
    (void)curl_easy_setopt(connector->curl, CURLOPT_XFERINFODATA, connector);
    (void)curl_easy_setopt(connector->curl, CURLOPT_NOPROGRESS, 0L);
    (void)curl_easy_setopt(connector->curl, CURLOPT_PREREQFUNCTION, on_request);
    (void)curl_easy_setopt(connector->curl, CURLOPT_PREREQDATA, connector);
    const struct trust trust = {.pem = target->authority, .file = connector->ca_file};
    return trust_apply(connector->curl, trust) == STATUS_OK &&
                   proxy_apply(connector->curl, connector->is_proxied) == STATUS_OK
               ? STATUS_OK
               : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

enum status connector_explain(const struct connector *connector, const struct target *target,
                              enum status status, struct error *error)
{
    if (status != STATUS_OK && status != STATUS_NO_MEMORY) {
        url_scrub(target->url, error->text);
    }
    if (status == STATUS_UNAVAILABLE && connector->is_proxied) {
        const struct error cause = *error;
        (void)error_set(error, status, "through the proxy: %s", cause.text);
    }
    return status != STATUS_OK && connector->refused
               ? error_set(error, STATUS_DENIED, GUARD_REFUSES, url_shown(target->url).text)
               : status;
}

uint64_t connector_retry_after_ms(const struct connector *connector)
{
    curl_off_t seconds = 0;
    if (connector->curl != NULL) {
        (void)curl_easy_getinfo(connector->curl, CURLINFO_RETRY_AFTER, &seconds);
    }
    return seconds > 0 ? (uint64_t)seconds * 1000 : 0;
}
