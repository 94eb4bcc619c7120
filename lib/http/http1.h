/* HTTP/1.1 requests out of a stream of bytes: request lines through the packaged parser, fields and
 * framing by rules of our own that leave two readers nothing to disagree about (RFC 9112, section 11.2).
 *
 * Pure: no I/O, no clock. Strict where the standard lets a recipient be lenient: every line ends
 * with CRLF, no folded lines, no blanks around names, one Host, at most one Content-Length of
 * digits, Transfer-Encoding only "chunked" and never beside a Content-Length. Extensions of chunks
 * and trailers are checked in the same way, bounded, and dropped: no trailer becomes a header. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"
#include "lib/http/http.h"

/* What a head says; everything points into its buffer. */
struct http1_head {
    struct buf buf;
    struct bytes method;
    struct bytes target; /* without the scheme and host of an absolute form: "", "/...", "?..." */
    enum http_version version;
    struct http_header *headers; /* owned */
    uint32_t header_count;
    bool is_chunked, expects_continue, closes;
    uint64_t body_bytes; /* Content-Length; 0 without */
};
void http1_head_release(struct http1_head *head);

/* http1_head_*.c, one of them by what the distribution packages: fills method, target and version from
 * the request line, with its CRLF. INVALID */
NODISCARD enum status http1_line_parse(struct http1_head *head, struct bytes line);

/* Why a request is refused. */
struct http_refusal {
    uint16_t status;
    const char *why; /* a sentence; static */
};

/* Before a parser may stumble over it: whether the first line names a version that we speak. */
NODISCARD enum status http1_version_check(const struct http1_head *head,
                                          struct http_refusal *out_refusal);

/* Checks a parsed head and fills the rest of it. OK, or INVALID with *out_refusal. */
NODISCARD enum status http1_head_check(struct http1_head *head, const struct http_limits *limits,
                                       struct http_refusal *out_refusal);

/* Whether a request target (or HTTP/2's :path) is one that we serve. */
bool http_target_is_valid(struct bytes target);
bool http_is_token(struct bytes name);
/* The value without blanks around it. */
struct bytes http_trim(struct bytes value);
static inline bool http_name_equals(struct bytes name, const char *lower_case)
{
    return bytes_equal(name, bytes_of_string(lower_case));
}
/* 1 to 18 digits. */
bool http_parse_length(struct bytes text, uint64_t *out);

/* Appends a response's status line, Date and headers, but not its framing or the empty line. Control
 * characters in values become blanks. NO_MEMORY */
NODISCARD enum status http1_head_write(struct buf *out, uint16_t status, const char *date,
                                       const struct http_header *headers, uint32_t header_count);

enum http1_event {
    HTTP1_MORE,    /* everything was consumed; feed more */
    HTTP1_HEAD,    /* `head` is there; the caller may take it */
    HTTP1_BODY,    /* `piece` is the next of the body, borrowed from the input */
    HTTP1_END,     /* the request is complete */
    HTTP1_REFUSED, /* `refusal` says why; nothing more comes of this reader */
    HTTP1_FAILED,  /* out of memory */
};

struct http1 {
    const struct http_limits *limits; /* borrowed */
    uint8_t state;                    /* of http1.c */
    uint8_t digits;                   /* of a chunk's size */
    uint32_t line_bytes, head_lines;
    uint32_t dropped_bytes; /* of extensions and trailers */
    uint64_t left;          /* of the body, or of the chunk */
    bool has_skipped_line;
    struct http1_head head;
    struct bytes piece;
    struct http_refusal refusal;
};

void http1_init(struct http1 *http1, const struct http_limits *limits);
void http1_release(struct http1 *http1);

/* Consumes bytes from the front of *in up to the next event. */
enum http1_event http1_next(struct http1 *http1, struct bytes *in);

/* Nothing more comes of this reader: it has taken too long. */
void http1_stop(struct http1 *http1);

/* Whether a head has begun and is not complete. */
bool http1_is_in_head(const struct http1 *http1);
