#include "lib/objects/proxy.h"

#include <string.h>
#include <strings.h>

#include "base/bytes.h"

#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

static const char *proxy_url = "", *proxy_hosts = "";

/* The next entry, without a leading "." or "*.". No data: there is none. */
static struct bytes next_domain(const char **list)
{
    const char *at = *list + strspn(*list, ", ");
    size_t length = strcspn(at, ", ");
    size_t skipped = strncmp(at, "*.", 2) == 0 ? 2 : at[0] == '.' ? 1 : 0;
    *list = at + length;
    return length == 0 ? (struct bytes){0} : bytes_of(at + skipped, length - skipped);
}

/* As libcurl reads it, for the caller to curl_free(). NULL: the URL is invalid, or has no such part. */
static char *url_part(const char *url, CURLUPart part)
{
    CURLU *parsed = curl_url();
    char *text = NULL;
    if (parsed != NULL && curl_url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK) {
        (void)curl_url_get(parsed, part, &text, 0);
    }
    curl_url_cleanup(parsed);
    return text;
}

enum status proxy_check(const char *url, const char *hosts, struct error *error)
{
    if ((url[0] == '\0') != (hosts[strspn(hosts, ", ")] == '\0')) {
        return error_set(error, STATUS_INVALID,
                         "proxy and proxy-hosts need each other: only the listed hosts, such as "
                         "amazonaws.com, are reached through the proxy");
    }
    char *port = url_part(url, CURLUPART_PORT);
    bool is_valid = url[0] == '\0' || (port != NULL && strncmp(url, "http://", 7) == 0);
    curl_free(port);
    if (!is_valid) {
        return error_set(error, STATUS_INVALID, "proxy must be http://[USER:PASSWORD@]HOST:PORT");
    }
    for (struct bytes domain; (domain = next_domain(&hosts)).data != NULL;) {
        if (domain.size == 0 || strspn((const char *)domain.data, HOST_CHARACTERS) != domain.size) {
            return error_set(error, STATUS_INVALID,
                             "proxy-hosts must list names such as amazonaws.com, not '%.*s'",
                             (int)domain.size, (const char *)domain.data);
        }
    }
    return STATUS_OK;
}

void proxy_configure(const char *url, const char *hosts)
{
    proxy_url = url;
    proxy_hosts = hosts;
}

static bool is_in_domain(const char *host, struct bytes domain)
{
    size_t length = strlen(host);
    if (length < domain.size) {
        return false;
    }
    const char *end = host + length - domain.size;
    /* An entry such as 0.1 must not stand for the address 127.0.0.1. */
    bool has_subdomains = host[strspn(host, "0123456789.")] != '\0';
    return strncasecmp(end, (const char *)domain.data, domain.size) == 0 &&
           (end == host || (has_subdomains && end[-1] == '.'));
}

bool proxy_serves(const char *url)
{
    char *host = proxy_url[0] == '\0' ? NULL : url_part(url, CURLUPART_HOST);
    const char *list = proxy_hosts;
    bool is_listed = false;
    if (host != NULL && host[strspn(host, HOST_CHARACTERS)] == '\0') {
        for (struct bytes domain; !is_listed && (domain = next_domain(&list)).data != NULL;) {
            is_listed = is_in_domain(host, domain);
        }
    }
    curl_free(host);
    return is_listed;
}

enum status proxy_apply(CURL *curl, bool is_used)
{
    (void)curl_easy_setopt(curl, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
    return curl_easy_setopt(curl, CURLOPT_PROXY, is_used ? proxy_url : "") == CURLE_OK &&
                   curl_easy_setopt(curl, CURLOPT_NOPROXY, "") == CURLE_OK
               ? STATUS_OK
               : STATUS_NO_MEMORY;
}
