/* Reads the whole HTTP/1.1 response of another server, in order to pass it on. Pure. */
#pragma once

#include "lib/http/http.h"

enum { HTTP_RESPONSE_HEADERS_MAX = 128 };

struct http_response {
    uint16_t status; /* 200 to 999 */
    /* They borrow from the input. Without Date and those of the connection; with Content-Length only
     * if there is no body. */
    struct http_header headers[HTTP_RESPONSE_HEADERS_MAX + 1];
    uint32_t header_count;
    struct bytes length; /* the value of Content-Length */
    bool is_chunked, has_body;
    struct buf body; /* the caller's, with its chunks joined */
};

/* `input` is all that came before the connection closed; `is_head`: after a HEAD request. False, with
 * nothing to release: it is incomplete or malformed, or memory ran out. */
NODISCARD bool http_response_parse(struct bytes input, bool is_head, struct http_response *out);

/* A header that concerns one connection, and is not passed on. */
bool http_is_hop_by_hop(struct bytes name);
