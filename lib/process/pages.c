#include "lib/process/pages.h"

#include <stdlib.h>
#include <string.h>

#include "base/config.h"
#include "base/loopback.h"
#include "lib/http/http.h"

enum { ADDRESS_BYTES = HOST_BYTES + 8 };

struct pages {
    struct pages_options options;
    struct http_server *server;
    uint16_t port;
    bool is_private; /* other machines get only the statuses of the health checks */
};

static struct http_limits page_limits(void)
{
    struct http_limits limits = http_limits_default;
    limits.connections_max = PAGES_CONNECTIONS_MAX;
    limits.connection_ms = PAGES_MS;
    limits.never_evicts = limits.head_only = true;
    limits.request_line_max = limits.head_max = limits.headers_max = PAGE_HEAD_MAX;
    return limits;
}

static bool has_body(const struct http_request *request)
{
    const struct http_header *length = http_header_find(request, "content-length", NULL);
    return http_header_find(request, "transfer-encoding", NULL) != NULL ||
           (length != NULL && !bytes_equal(length->value, bytes_of_string("0")));
}

/* The status to reject the request with; 0: it asks for a page. */
static uint16_t rejection(const struct http_request *request)
{
    if (request->path.data[0] != '/') {
        return 400;
    }
    if (!bytes_equal(request->method, bytes_of_string("GET")) &&
        !bytes_equal(request->method, bytes_of_string("HEAD"))) {
        return 405;
    }
    if (request->path.size >= PAGE_PATH_BYTES) {
        return 414;
    }
    return has_body(request) ? 400 : 0;
}

static void send_page(struct http_request *request, struct page *page)
{
    const char *reason = http_reason(page->status);
    const char *type = page->type == NULL ? "text/plain; charset=utf-8" : page->type;
    struct http_header headers[3] = {
        {bytes_of_string("Content-Type"), bytes_of_string(type)},
        {bytes_of_string("Cache-Control"), bytes_of_string("no-store")},
    };
    uint32_t count = 2;
    if (page->status == 405) {
        headers[count++] =
            (struct http_header){bytes_of_string("Allow"), bytes_of_string("GET, HEAD")};
    } else if (page->code != NULL) {
        headers[count++] =
            (struct http_header){bytes_of_string("Weir-Reason"), bytes_of_string(page->code)};
    }
    if (page->body.size == 0 && (buf_append(&page->body, reason, strlen(reason)) != STATUS_OK ||
                                 buf_append(&page->body, "\n", 1) != STATUS_OK)) {
        buf_release(&page->body); /* the status says enough */
    }
    http_respond(request, page->status, headers, count, &page->body);
}

static void answer_other_machine(const struct pages *pages, const char *path, struct page *out)
{
    static const char refusal[] = "Only the process's own machine may read this page. To allow "
                                  "others, add an address to its metrics-listen.\n";
    if (strcmp(path, "/healthz") == 0 || strcmp(path, "/serving") == 0 ||
        strcmp(path, "/readyz") == 0) {
        pages->options.answer(pages->options.data, path, out);
        buf_release(&out->body); /* a reason can have names */
    } else {
        out->status = 403;
        status_ignore(buf_append(&out->body, refusal, strlen(refusal)), "the status says enough");
    }
}

static void on_request(struct http_request *request, void *data)
{
    const struct pages *pages = data;
    struct page page = {.status = rejection(request)};
    if (page.status == 0) {
        char path[PAGE_PATH_BYTES] = "";
        memcpy(path, request->path.data, request->path.size);
        page.status = 404;
        if (pages->is_private && !host_is_loopback(request->source)) {
            answer_other_machine(pages, path, &page);
        } else {
            pages->options.answer(pages->options.data, path, &page);
        }
    }
    send_page(request, &page);
}

static const struct http_handlers handlers = {.requested = on_request};

NODISCARD static enum status split_address(const char *address, char host[ADDRESS_BYTES],
                                           uint16_t *out_port)
{
    const char *colon = strrchr(address, ':'), *digits = colon == NULL ? address : colon + 1;
    const char *begin = colon == NULL ? "127.0.0.1" : colon == address ? "0.0.0.0" : address;
    size_t size = begin != address ? strlen(begin) : (size_t)(colon - address);
    struct error why;
    if (size >= 2 && begin[0] == '[' && begin[size - 1] == ']') {
        begin++;
        size -= 2;
    } else if (memchr(begin, ':', size) != NULL) {
        return STATUS_INVALID;
    }
    if (size == 0 || size >= ADDRESS_BYTES || digits[0] == '\0' ||
        config_value_parse(CONFIG_PORT, digits, out_port, &why) != STATUS_OK) {
        return STATUS_INVALID;
    }
    memcpy(host, begin, size);
    host[size] = '\0';
    return STATUS_OK;
}

enum status pages_open(const struct pages_options *options, const char *address, struct pages **out,
                       struct error *error)
{
    char host[ADDRESS_BYTES];
    uint16_t port = 0;
    if (split_address(address, host, &port) != STATUS_OK) {
        return error_set(error, STATUS_INVALID,
                         "'%.100s' is not HOST:PORT, such as 127.0.0.1:9311 or [::1]:9311",
                         address);
    }
    struct pages *pages = calloc(1, sizeof(*pages));
    if (pages == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    pages->options = *options;
    pages->is_private = address[0] == ':';
    pages->server = http_server_open(&(struct http_options){
        .loop = options->loop, .limits = page_limits(), .handlers = &handlers, .data = pages});
    enum status status = pages->server == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                               : http_server_listen(pages->server, host, port, NULL,
                                                                    NULL, &pages->port, error);
    if (status != STATUS_OK) {
        pages_close(pages);
        return status;
    }
    *out = pages;
    return STATUS_OK;
}

uint16_t pages_port(const struct pages *pages)
{
    return pages->port;
}

void pages_close(struct pages *pages)
{
    if (pages != NULL) {
        http_server_close(pages->server);
        free(pages);
    }
}
