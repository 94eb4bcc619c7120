#include "lib/http/proxy.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "lib/http/http1.h"
#include "proto/net/stream.h"

#define MARK "x-weir-forwarded" /* a header that reveals a loop */

enum { RESPONSE_HEADERS_MAX = 128 };

struct proxy {
    struct http_request *request;
    struct stream *stream;
    struct buf received;
};

struct response {
    uint16_t status;
    struct http_header headers[RESPONSE_HEADERS_MAX + 1];
    uint32_t header_count;
    struct bytes length; /* the value of Content-Length */
    bool is_chunked;
};

static bool is(struct bytes text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

static bool is_of_connection(struct bytes name)
{
    return is(name, "connection") || is(name, "keep-alive") || is(name, "transfer-encoding") ||
           is(name, "expect") || is(name, "upgrade") || is(name, "te");
}

static void fail(struct http_request *request, const char *why)
{
    const struct http_header type = {bytes_of_string("Content-Type"), bytes_of_string("text/xml")};
    char text[512];
    struct buf body = {0};
    (void)snprintf(text, sizeof(text),
                   "<Error><Code>BadGateway</Code><Message>Weir cannot forward the request: "
                   "%.400s</Message></Error>\n",
                   why);
    status_ignore(buf_append(&body, text, strlen(text)), "the status says enough");
    http_respond(request, 502, &type, 1, &body);
}

/* ---- the request ---- */

static void send_with(struct stream *stream, struct bytes text, const char *suffix)
{
    stream_send(stream, text);
    stream_send(stream, bytes_of_string(suffix));
}

static void on_opened(struct stream *stream)
{
    const struct proxy *proxy = stream_data(stream);
    const struct http_request *request = proxy->request;
    send_with(stream, request->method, " ");
    send_with(stream, request->path, request->query.size > 0 ? "?" : "");
    send_with(stream, request->query, " HTTP/1.1\r\nconnection: close\r\n" MARK ": 1\r\n");
    for (uint32_t i = 0; i < request->header_count; i++) {
        struct bytes name = request->headers[i].name;
        if (is(name, ":authority") && http_header_find(request, "host", NULL) == NULL) {
            name = bytes_of_string("host");
        }
        if (http_is_token(name) && !is_of_connection(name) && !is(name, "content-length")) {
            send_with(stream, name, ": ");
            send_with(stream, request->headers[i].value, "\r\n");
        }
    }
    char length[48];
    (void)snprintf(length, sizeof(length), "content-length: %zu\r\n", request->body.size);
    send_with(stream, bytes_of_string(length), "\r\n");
    stream_send(stream, request->body);
}

/* ---- the response ---- */

/* False: the line is incomplete. */
static bool take_line(struct bytes *rest, struct bytes *out)
{
    const uint8_t *end = rest->size == 0 ? NULL : memmem(rest->data, rest->size, "\r\n", 2);
    if (end == NULL) {
        return false;
    }
    *out = bytes_of(rest->data, (size_t)(end - rest->data));
    *rest = bytes_of(end + 2, rest->size - out->size - 2);
    return true;
}

static bool add_header(struct response *response, struct bytes line)
{
    const uint8_t *colon = memchr(line.data, ':', line.size);
    if (colon == NULL || response->header_count == RESPONSE_HEADERS_MAX) {
        return false;
    }
    struct bytes name = bytes_of(line.data, (size_t)(colon - line.data));
    struct bytes value = http_trim(bytes_of(colon + 1, line.size - name.size - 1));
    if (is(name, "content-length")) {
        response->length = value;
    } else if (is(name, "transfer-encoding")) {
        response->is_chunked = is(value, "chunked");
    } else if (!is_of_connection(name) && !is(name, "date")) {
        response->headers[response->header_count++] = (struct http_header){name, value};
    }
    return http_is_token(name);
}

static bool take_head(struct bytes *rest, struct response *out)
{
    enum { STATUS_AT = sizeof("HTTP/1.1"), STATUS_DIGITS = 3 };
    struct bytes line;
    uint64_t status;
    if (!take_line(rest, &line) || line.size < STATUS_AT + STATUS_DIGITS ||
        !http_parse_length(bytes_of(line.data + STATUS_AT, STATUS_DIGITS), &status)) {
        return false;
    }
    *out = (struct response){.status = (uint16_t)status};
    while (take_line(rest, &line) && line.size > 0 && add_header(out, line)) {
    }
    return line.size == 0;
}

static bool join_chunks(struct bytes rest, struct buf *out)
{
    struct bytes line;
    while (take_line(&rest, &line)) {
        char digits[17], *end;
        (void)snprintf(digits, sizeof(digits), "%.*s", (int)line.size, (const char *)line.data);
        size_t size = strtoull(digits, &end, 16);
        if (size == 0) {
            return end != digits;
        }
        if (size > rest.size || rest.size - size < 2 ||
            buf_append(out, rest.data, size) != STATUS_OK) {
            return false;
        }
        rest = bytes_of(rest.data + size + 2, rest.size - size - 2);
    }
    return false;
}

static bool read_body(const struct response *response, struct bytes rest, struct buf *out)
{
    uint64_t size = rest.size;
    if (response->is_chunked) {
        return join_chunks(rest, out);
    }
    return (response->length.size == 0 || http_parse_length(response->length, &size)) &&
           size <= rest.size && buf_append(out, rest.data, size) == STATUS_OK;
}

/* False: `rest` is no complete response. */
static bool respond(struct http_request *request, struct bytes rest)
{
    struct response response;
    do {
        if (!take_head(&rest, &response)) {
            return false;
        }
    } while (response.status < 200);
    if (is(request->method, "HEAD") || response.status == 204 || response.status == 304) {
        if (response.length.size > 0) { /* of the body that a GET would have */
            response.headers[response.header_count++] =
                (struct http_header){bytes_of_string("Content-Length"), response.length};
        }
        http_respond_begin(request, response.status, response.headers, response.header_count);
        http_stream_end(request, false);
        return true;
    }
    struct buf body = {0};
    bool is_complete = read_body(&response, rest, &body);
    if (is_complete) {
        http_respond(request, response.status, response.headers, response.header_count, &body);
    }
    buf_release(&body);
    return is_complete;
}

/* ---- the connection ---- */

static size_t on_received(struct stream *stream, struct bytes bytes)
{
    struct proxy *proxy = stream_data(stream);
    if (proxy->received.size + bytes.size > HTTP_PROXY_BODY_MAX ||
        buf_append(&proxy->received, bytes.data, bytes.size) != STATUS_OK) {
        buf_release(&proxy->received);
        stream_close(stream, STATUS_TOO_LARGE, "the response is too large");
    }
    return bytes.size;
}

static void on_drained(struct stream *stream)
{
    (void)stream; /* the whole request was queued at once */
}

static void on_closed(struct stream *stream, const struct error *why)
{
    struct proxy *proxy = stream_data(stream);
    proxy->request->cancelled = NULL;
    if (!respond(proxy->request, buf_bytes(&proxy->received))) {
        fail(proxy->request, why->text);
    }
    buf_release(&proxy->received);
    free(proxy);
}

static void on_cancelled(struct http_request *request)
{
    const struct proxy *proxy = request->data;
    stream_close(proxy->stream, STATUS_CANCELLED, "the client has gone");
}

void http_proxy(struct net_loop *loop, const struct address *server, struct http_request *request)
{
    static const struct stream_handlers handlers = {
        .opened = on_opened, .received = on_received, .drained = on_drained, .closed = on_closed};
    if (http_header_find(request, MARK, NULL) != NULL) {
        fail(request, "the other server is Weir, too");
        return;
    }
    struct proxy *proxy = malloc(sizeof(*proxy));
    struct stream *stream =
        proxy == NULL ? NULL : stream_dial(loop, server->host, server->port, &handlers, proxy);
    if (stream == NULL) {
        free(proxy);
        fail(request, "out of memory");
        return;
    }
    *proxy = (struct proxy){.request = request, .stream = stream};
    request->data = proxy;
    request->cancelled = on_cancelled;
}
