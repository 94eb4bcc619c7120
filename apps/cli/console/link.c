/* One HTTP request, over OpenSSL's sockets. libcurl would load some twenty more shared libraries at
 * each start of weir and weirctl. */
#include "apps/cli/console/link.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include <openssl/http.h>
#include <openssl/ssl.h>

#include "base/cleanup.h"
#include "base/json.h"
#include "base/json_reader.h"
#include "base/json_tree.h"
#include "base/system_cas.h"

enum { RESPONSE_BYTES = 8192 };

struct exchange {
    struct arena arena;
    int is_secure;
    char *host, *port;     /* OpenSSL's; an IPv6 address without brackets */
    const char *authority; /* as a browser writes it */
    SSL_CTX *tls;
    BIO *bio;
};

static void exchange_release(struct exchange *x)
{
    BIO_free_all(x->bio);
    SSL_CTX_free(x->tls);
    OPENSSL_free(x->host);
    OPENSSL_free(x->port);
    arena_release(&x->arena);
}

static bool is_loopback(const char *host)
{
    uint8_t address[4];
    return strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
           (inet_pton(AF_INET, host, address) == 1 && address[0] == 127);
}

NODISCARD static enum status parse_url(struct exchange *x, const char *url, struct error *error)
{
    char *lower = (char *)(uintptr_t)arena_copy(&x->arena, bytes_of_string(url)).data;
    for (char *at = lower; at != NULL && *at != '\0'; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    if (lower == NULL || strstr(lower, "://") == NULL || strpbrk(lower, " \r\n") != NULL ||
        OSSL_HTTP_parse_url(lower, &x->is_secure, NULL, &x->host, &x->port, NULL, NULL, NULL,
                            NULL) != 1) {
        return error_set(error, STATUS_INVALID,
                         "'%.100s' is not a URL like https://console.example:7380", url);
    }
    bool has_port = strcmp(x->port, x->is_secure ? "443" : "80") != 0;
    x->authority = (const char *)arena_format(&x->arena, "%s%s%s", x->host, has_port ? ":" : "",
                                              has_port ? x->port : "")
                       .data;
    if (x->host[0] == '[') {
        x->host[strlen(x->host) - 1] = '\0';
        memmove(x->host, x->host + 1, strlen(x->host));
    }
    if (!x->is_secure && !is_loopback(x->host)) {
        return error_set(error, STATUS_INVALID,
                         "%.100s: a secret is sent only over https, or to a loopback address", url);
    }
    return x->authority != NULL ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

NODISCARD static enum status open_socket(struct exchange *x, uint32_t timeout_ms,
                                         struct error *error)
{
    const struct timeval limit = {.tv_sec = timeout_ms / 1000,
                                  .tv_usec = timeout_ms % 1000 * 1000L};
    struct addrinfo *all = NULL;
    int failure =
            getaddrinfo(x->host, x->port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all),
        cause = 0;
    if (failure != 0) {
        return error_set(error, STATUS_UNAVAILABLE, "%s: %s", x->host, gai_strerror(failure));
    }
    for (const struct addrinfo *at = all; at != NULL && x->bio == NULL; at = at->ai_next) {
        int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
            setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) == 0 &&
            connect(fd, at->ai_addr, at->ai_addrlen) == 0) {
            x->bio = BIO_new_socket(fd, BIO_CLOSE);
        }
        if (x->bio == NULL) {
            cause = errno == EINPROGRESS ? ETIMEDOUT : errno;
            close_fd(&fd);
        }
    }
    freeaddrinfo(all);
    return x->bio != NULL ? STATUS_OK
                          : error_set(error, STATUS_UNAVAILABLE, "no console at %s: %s",
                                      x->authority, strerror(cause));
}

NODISCARD static enum status start_tls(struct exchange *x, const char *ca_file, struct error *error)
{
    SSL *ssl = NULL;
    x->tls = SSL_CTX_new(TLS_client_method());
    BIO *filter = x->tls == NULL ? NULL : BIO_new_ssl(x->tls, 1);
    if (filter == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    x->bio = BIO_push(filter, x->bio);
    const struct system_cas system = system_cas_find();
    (void)SSL_CTX_load_verify_locations(x->tls, system.file, system.directory);
    if (ca_file != NULL && SSL_CTX_load_verify_file(x->tls, ca_file) != 1) {
        return error_set(error, STATUS_INVALID, "%s: cannot read the CA certificate", ca_file);
    }
    (void)BIO_get_ssl(filter, &ssl);
    SSL_set_verify(ssl, SSL_VERIFY_PEER, NULL);
    bool is_named =
        X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), x->host) == 1 ||
        (SSL_set1_host(ssl, x->host) == 1 && SSL_set_tlsext_host_name(ssl, x->host) == 1);
    if (is_named && BIO_do_handshake(x->bio) == 1) {
        return STATUS_OK;
    }
    long verdict = SSL_get_verify_result(ssl);
    return verdict == X509_V_OK
               ? error_set(error, STATUS_UNAVAILABLE, "%s does not answer with TLS", x->authority)
               : error_set(error, STATUS_DENIED,
                           "the certificate of %s is not accepted: %s (--ca names its CA)",
                           x->authority, X509_verify_cert_error_string(verdict));
}

static bool send_request(struct exchange *x, const struct weir_credentials *credentials)
{
    AUTO(json_release) struct json body = {.compact = true};
    json_object_begin(&body, NULL);
    json_string(&body, "access_key_id", credentials->access_key_id);
    json_string(&body, "secret_access_key", credentials->secret_access_key);
    if (credentials->session_token != NULL && credentials->session_token[0] != '\0') {
        json_string(&body, "session_token", credentials->session_token);
    }
    json_object_end(&body);
    (void)signal(SIGPIPE, SIG_IGN);
    return !body.failed &&
           BIO_printf(
               x->bio,
               "POST /api/v1/links HTTP/1.1\r\nHost: %s\r\nOrigin: %s://%s\r\nConnection: close\r\n"
               "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%.*s",
               x->authority, x->is_secure ? "https" : "http", x->authority, body.out.size,
               (int)body.out.size, (const char *)body.out.data) > 0;
}

NODISCARD static enum status read_response(struct exchange *x, char out[CONSOLE_LINK_BYTES],
                                           struct error *error)
{
    char text[RESPONSE_BYTES] = "";
    size_t size = 0;
    for (size_t got = 0; size + 1 < sizeof(text) &&
                         BIO_read_ex(x->bio, text + size, sizeof(text) - 1 - size, &got) == 1;) {
        size += got;
    }
    const char *body = strstr(text, "\r\n\r\n");
    if (body == NULL || strncmp(text, "HTTP/1.", strlen("HTTP/1.")) != 0) {
        return error_set(error, STATUS_UNAVAILABLE, "%s does not answer with HTTP", x->authority);
    }
    long code = strtol(text + strlen("HTTP/1.1"), NULL, 10);
    const char *first = strchr(body, '{'), *last = strrchr(body, '}'); /* also within a chunk */
    const struct node *tree = NULL;
    if (first == NULL || last == NULL || last < first ||
        node_parse(&x->arena, bytes_of(first, (size_t)(last - first) + 1), JSON_DEPTH_MAX, &tree,
                   error) != STATUS_OK) {
        tree = NULL;
    }
    const struct node *url = node_get(tree, "url"), *message = node_get(tree, "message");
    if (code / 100 == 2 && url != NULL) {
        (void)snprintf(out, CONSOLE_LINK_BYTES, "%.*s", (int)url->text.size,
                       (const char *)url->text.data);
        return STATUS_OK;
    }
    struct bytes why =
        message != NULL ? message->text : bytes_of(body + 4, strcspn(body + 4, "\r\n"));
    enum status status = code >= 500                  ? STATUS_UNAVAILABLE
                         : code == 429                ? STATUS_THROTTLED
                         : code == 401 || code == 403 ? STATUS_DENIED
                                                      : STATUS_INVALID;
    return error_set(error, status, "%s answers %ld: %.*s", x->authority, code, (int)why.size,
                     (const char *)why.data);
}

enum status console_link(const struct console_site *site,
                         const struct weir_credentials *credentials, char out[CONSOLE_LINK_BYTES],
                         struct error *error)
{
    AUTO(exchange_release) struct exchange x = {0};
    enum status status = parse_url(&x, site->url, error);
    status = status == STATUS_OK ? open_socket(&x, site->timeout_ms, error) : status;
    status = status == STATUS_OK && x.is_secure ? start_tls(&x, site->ca_file, error) : status;
    if (status == STATUS_OK && !send_request(&x, credentials)) {
        status = error_set(error, STATUS_UNAVAILABLE, "%s closed the connection", x.authority);
    }
    return status == STATUS_OK ? read_response(&x, out, error) : status;
}
