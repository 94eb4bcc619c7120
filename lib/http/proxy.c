#include "lib/http/proxy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/http/http1.h"
#include "lib/http/response.h"
#include "proto/net/stream.h"

#define MARK "x-weir-forwarded" /* a header that reveals a loop */

struct proxy {
    struct http_request *request;
    struct stream *stream;
    struct buf received;
};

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
        if (http_name_equals(name, ":authority") &&
            http_header_find(request, "host", NULL) == NULL) {
            name = bytes_of_string("host");
        }
        if (http_is_token(name) && !http_is_hop_by_hop(name) &&
            !http_name_equals(name, "content-length")) {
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

/* False: `rest` is no complete response. */
static bool respond(struct http_request *request, struct bytes rest)
{
    struct http_response response;
    if (!http_response_parse(rest, bytes_equal(request->method, bytes_of_string("HEAD")),
                             &response)) {
        return false;
    }
    if (response.has_body) {
        http_respond(request, response.status, response.headers, response.header_count,
                     &response.body);
    } else {
        http_respond_begin(request, response.status, response.headers, response.header_count);
        http_stream_end(request, false);
    }
    return true;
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
