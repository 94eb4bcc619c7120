#include "lib/http/response.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "lib/http/http1.h"

static bool is(struct bytes text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

bool http_is_hop_by_hop(struct bytes name)
{
    return is(name, "connection") || is(name, "keep-alive") || is(name, "transfer-encoding") ||
           is(name, "expect") || is(name, "upgrade") || is(name, "te");
}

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

static bool add_header(struct http_response *response, struct bytes line)
{
    const uint8_t *colon = memchr(line.data, ':', line.size);
    if (colon == NULL || response->header_count == HTTP_RESPONSE_HEADERS_MAX) {
        return false;
    }
    struct bytes name = bytes_of(line.data, (size_t)(colon - line.data));
    struct bytes value = http_trim(bytes_of(colon + 1, line.size - name.size - 1));
    if (is(name, "content-length")) {
        response->length = value;
    } else if (is(name, "transfer-encoding")) {
        response->is_chunked = is(value, "chunked");
    } else if (!http_is_hop_by_hop(name) && !is(name, "date")) {
        response->headers[response->header_count++] = (struct http_header){name, value};
    }
    return http_is_token(name);
}

static bool take_head(struct bytes *rest, struct http_response *out)
{
    enum { STATUS_AT = sizeof("HTTP/1.1"), STATUS_DIGITS = 3 };
    struct bytes line;
    uint64_t status;
    if (!take_line(rest, &line) || line.size < STATUS_AT + STATUS_DIGITS ||
        memcmp(line.data, "HTTP/1.", strlen("HTTP/1.")) != 0 ||
        !http_parse_length(bytes_of(line.data + STATUS_AT, STATUS_DIGITS), &status)) {
        return false;
    }
    *out = (struct http_response){.status = (uint16_t)status};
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

static bool read_body(const struct http_response *response, struct bytes rest, struct buf *out)
{
    uint64_t size = rest.size;
    if (response->is_chunked) {
        return join_chunks(rest, out);
    }
    return (response->length.size == 0 || http_parse_length(response->length, &size)) &&
           size <= rest.size && buf_append(out, rest.data, size) == STATUS_OK;
}

bool http_response_parse(struct bytes input, bool is_head, struct http_response *out)
{
    do {
        if (!take_head(&input, out)) {
            return false;
        }
    } while (out->status < 200);
    out->has_body = !is_head && out->status != 204 && out->status != 304;
    if (out->has_body && !read_body(out, input, &out->body)) {
        buf_release(&out->body);
        return false;
    }
    if (!out->has_body && out->length.size > 0) { /* of the body that a GET would have */
        out->headers[out->header_count++] =
            (struct http_header){bytes_of_string("Content-Length"), out->length};
    }
    return true;
}
