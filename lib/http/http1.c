#include "lib/http/http1.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/hex.h"

enum state {
    START,      /* before a request line */
    START_LF,   /* the LF of an empty line there */
    LINE,       /* in the request line */
    LINE_LF,    /* the LF at the end of a line of the head */
    FIELD,      /* at the beginning of a line behind the first */
    NAME,       /* in a field's name */
    VALUE,      /* in its value */
    LAST_LF,    /* the LF of the empty line that ends the head */
    BODY,       /* `left` bytes of it to come */
    CHUNK_SIZE, /* in the digits of a chunk's size */
    CHUNK_GAP,  /* in blanks before an extension */
    CHUNK_MORE, /* in extensions, which nobody needs */
    CHUNK_LF,   /* the LF behind them */
    CHUNK,      /* `left` bytes of the chunk to come */
    CHUNK_CR,   /* the CRLF behind it */
    CHUNK_END,
    LAST_CHUNK_CR, /* at the beginning of a line behind the last chunk: a trailer, or the end */
    LAST_CHUNK_END,
    TRAILER_NAME,
    TRAILER_VALUE,
    TRAILER_LF,
    DONE, /* END is due */
    REFUSED,
};

enum { CHUNK_DIGITS_MAX = 8 };

/* Each character of a token (RFC 9110, 5.6.2) in lower case, and 0 for all others. */
static const char token_chars[UINT8_MAX + 1] =
    "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
    "\0!\0#$%&'\0\0*+\0-.\0"
    "0123456789\0\0\0\0\0\0"
    "\0abcdefghijklmnopqrstuvwxyz\0\0\0^_"
    "`abcdefghijklmnopqrstuvwxyz\0|\0~";

static bool is_tchar(uint8_t c)
{
    return token_chars[c] != 0;
}

bool http_is_token(struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        if (!is_tchar(name.data[i])) {
            return false;
        }
    }
    return name.size > 0;
}

/* In a value of a field: no other control character, so that nobody else finds a line's end. */
static bool is_text(uint8_t c)
{
    return c == '\t' || (c >= 0x20 && c != 0x7f);
}

static enum http1_event refuse(struct http1 *http1, uint16_t status, const char *why)
{
    http1->state = REFUSED;
    http1->refusal = (struct http_refusal){.status = status, .why = why};
    return HTTP1_REFUSED;
}

/* ---- the head, line by line ---- */

/* Takes note of one byte of the head and moves on. False when it must not stand there. */
static bool step_head(struct http1 *http1, uint8_t c)
{
    switch ((enum state)http1->state) {
    case LINE:
        http1->state = c == '\r' ? LINE_LF : LINE;
        return c == '\r' || (c >= 0x20 && c < 0x7f);
    case LINE_LF:
        http1->state = FIELD;
        return c == '\n';
    case FIELD:
        http1->state = c == '\r' ? LAST_LF : NAME;
        return c == '\r' || is_tchar(c); /* a blank would fold the line onto the one before */
    case NAME:
        http1->state = c == ':' ? VALUE : NAME;
        return c == ':' || is_tchar(c);
    case VALUE:
        http1->state = c == '\r' ? LINE_LF : VALUE;
        return c == '\r' || is_text(c);
    case LAST_LF:
        return c == '\n';
    case START:
    case START_LF:
    case BODY:
    case CHUNK_SIZE:
    case CHUNK_GAP:
    case CHUNK_MORE:
    case CHUNK_LF:
    case CHUNK:
    case CHUNK_CR:
    case CHUNK_END:
    case LAST_CHUNK_CR:
    case LAST_CHUNK_END:
    case TRAILER_NAME:
    case TRAILER_VALUE:
    case TRAILER_LF:
    case DONE:
    case REFUSED:
        break;
    }
    UNREACHABLE();
}

/* `at` is the first of `count` lines that step_head() has accepted: each is a token, a colon, and
 * text up to its CRLF. Names get lower case in place. */
static void split_fields(struct http1_head *head, uint8_t *at, uint32_t count)
{
    const uint8_t *end = head->buf.data + head->buf.size;
    for (uint32_t i = 0; i < count; i++) {
        const uint8_t *name = at;
        for (; *at != ':'; at++) {
            *at = (uint8_t)token_chars[*at];
        }
        uint8_t *line_end = memchr(at, '\r', (size_t)(end - at));
        CHECK(line_end != NULL);
        head->headers[i] =
            (struct http_header){.name = bytes_of(name, (size_t)(at - name)),
                                 .value = http_trim(bytes_of(at + 1, (size_t)(line_end - at - 1)))};
        at = line_end + 2;
    }
    head->header_count = count;
}

static enum http1_event head_is_complete(struct http1 *http1)
{
    struct http1_head *head = &http1->head;
    head->headers = calloc(http1->head_lines + 1, sizeof(*head->headers));
    if (head->headers == NULL) {
        return HTTP1_FAILED;
    }
    struct http_refusal refusal;
    if (http1_version_check(head, &refusal) != STATUS_OK) {
        return refuse(http1, refusal.status, refusal.why);
    }
    if (http1_line_parse(head, bytes_of(head->buf.data, http1->line_bytes)) != STATUS_OK) {
        return refuse(http1, 400, "The request's head is not well formed.");
    }
    split_fields(head, head->buf.data + http1->line_bytes, http1->head_lines);
    if (http1_head_check(head, http1->limits, &refusal) != STATUS_OK) {
        return refuse(http1, refusal.status, refusal.why);
    }
    if (http1->limits->head_only) {
        head->closes = true;
        head->is_chunked = head->expects_continue = false;
        head->body_bytes = 0;
    }
    if (!head->is_chunked && head->body_bytes > http1->limits->body_max) {
        return refuse(http1, 413, "The request's body is too large.");
    }
    http1->left = head->body_bytes;
    http1->state = head->is_chunked ? CHUNK_SIZE : http1->left > 0 ? BODY : DONE;
    http1->digits = 0;
    http1->dropped_bytes = 0;
    return HTTP1_HEAD;
}

/* The number of header lines is known by the time of the last. */
static enum http1_event check_head_limits(struct http1 *http1, size_t head_bytes)
{
    const struct http_limits *limits = http1->limits;
    if (http1->state == LINE || http1->head_lines == 0) {
        if (http1->line_bytes > limits->request_line_max) {
            return refuse(http1, 414, "The request line is too long.");
        }
    }
    if (head_bytes - http1->line_bytes > limits->head_max ||
        http1->head_lines > limits->headers_max) {
        return refuse(http1, 431, "The request's headers are too large or too many.");
    }
    return HTTP1_MORE;
}

/* Whether all eight bytes are from 0x20 to 0x7e. Adding 0x60 sets the top bit of a byte from 0x20 on,
 * and adding 1 that of 0x7f. Only a byte whose own top bit is set can carry into the next. */
static bool is_printable(const uint8_t *at)
{
    const uint64_t ones = UINT64_MAX / 0xff, tops = 0x80 * ones;
    uint64_t word;
    memcpy(&word, at, sizeof(word));
    return ((word | (word + ones) | ~(word + 0x60 * ones)) & tops) == 0;
}

/* Most of a head are names and values, whose bytes change no state. */
static inline size_t skip_within_field(enum state state, struct bytes in, size_t at)
{
    while (state == NAME && at < in.size && is_tchar(in.data[at])) {
        at++;
    }
    while (state == VALUE && in.size - at >= sizeof(uint64_t) && is_printable(in.data + at)) {
        at += sizeof(uint64_t);
    }
    while (state == VALUE && at < in.size && is_text(in.data[at])) {
        at++;
    }
    return at;
}

/* Takes the whole fields from `at` on that step_head() would accept. What is unusual, cut off or too
 * much is left to it. */
static size_t skip_fields(struct http1 *http1, struct bytes in, size_t at, size_t begin)
{
    const struct http_limits *limits = http1->limits;
    while (http1->state == FIELD && http1->head_lines < limits->headers_max) {
        size_t colon = skip_within_field(NAME, in, at);
        if (colon == at || colon == in.size || in.data[colon] != ':') {
            break;
        }
        size_t end = skip_within_field(VALUE, in, colon + 1) + 2;
        if (end > in.size || memcmp(in.data + end - 2, "\r\n", 2) != 0 ||
            begin + end - http1->line_bytes > limits->head_max) {
            break;
        }
        http1->head_lines++;
        at = end;
    }
    return at;
}

static enum http1_event next_of_head(struct http1 *http1, struct bytes *in)
{
    struct http1_head *head = &http1->head;
    size_t begin = head->buf.size, taken = 0;
    bool is_complete = false;
    enum http1_event event = HTTP1_MORE;
    while (taken < in->size && !is_complete && event == HTTP1_MORE) {
        uint8_t c = in->data[taken++];
        enum state before = http1->state;
        if (!step_head(http1, c)) {
            return refuse(http1, 400, "The request's head is not well formed.");
        }
        http1->line_bytes += http1->head_lines == 0 && before <= LINE_LF;
        http1->head_lines += before == FIELD && c != '\r';
        is_complete = before == LAST_LF;
        taken = skip_within_field(http1->state, *in, taken);
        event = check_head_limits(http1, begin + taken);
        taken = skip_fields(http1, *in, taken, begin);
    }
    if (event != HTTP1_MORE) {
        return event;
    }
    if (buf_append(&head->buf, in->data, taken) != STATUS_OK) {
        return HTTP1_FAILED;
    }
    *in = bytes_of(in->data + taken, in->size - taken);
    return is_complete ? head_is_complete(http1) : HTTP1_MORE;
}

/* One empty line in front of a request is somebody's extra line end (RFC 9112, 2.2); HTTP1_END
 * means that a request begins here. */
static enum http1_event skip_empty_line(struct http1 *http1, struct bytes *in)
{
    while (in->size > 0) {
        uint8_t c = in->data[0];
        if (http1->state == START && (c != '\r' || http1->has_skipped_line)) {
            http1->state = LINE;
            http1->line_bytes = http1->head_lines = 0;
            http1->has_skipped_line = false;
            return c == '\r' ? refuse(http1, 400, "The request line is missing.") : HTTP1_END;
        }
        if (http1->state == START_LF) {
            if (c != '\n') {
                return refuse(http1, 400, "The request line is missing.");
            }
            http1->has_skipped_line = true;
        }
        http1->state = http1->state == START ? START_LF : START;
        *in = bytes_of(in->data + 1, in->size - 1);
    }
    return HTTP1_MORE;
}

/* ---- the body ---- */

static enum http1_event next_piece(struct http1 *http1, struct bytes *in, enum state then)
{
    size_t take = in->size < http1->left ? in->size : (size_t)http1->left;
    if (take == 0) {
        return HTTP1_MORE;
    }
    http1->piece = bytes_of(in->data, take);
    *in = bytes_of(in->data + take, in->size - take);
    http1->left -= take;
    if (http1->left == 0) {
        http1->state = (uint8_t)then;
    }
    return HTTP1_BODY;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t';
}

static bool step_size(struct http1 *http1, uint8_t c)
{
    int digit = hex_value(c);
    if (http1->digits > 0 && (c == '\r' || c == ';' || is_blank(c))) {
        http1->state = c == '\r' ? CHUNK_LF : c == ';' ? CHUNK_MORE : CHUNK_GAP;
        return true;
    }
    if (digit < 0 || http1->digits == CHUNK_DIGITS_MAX) {
        return false;
    }
    http1->left = http1->left << 4 | (uint64_t)digit;
    http1->digits++;
    return true;
}

/* One byte of what is dropped. False when it must not stand there. */
static bool step_dropped(struct http1 *http1, uint8_t c)
{
    const enum state state = http1->state;
    http1->dropped_bytes++;
    if (state == CHUNK_GAP) {
        http1->state = c == ';' ? CHUNK_MORE : CHUNK_GAP;
        return c == ';' || is_blank(c);
    }
    if (state == TRAILER_NAME) {
        http1->state = c == ':' ? TRAILER_VALUE : TRAILER_NAME;
        return c == ':' || is_tchar(c);
    }
    if (state == TRAILER_LF) {
        http1->state = LAST_CHUNK_CR;
        return c == '\n';
    }
    CHECK(state == CHUNK_MORE || state == TRAILER_VALUE);
    if (c == '\r') {
        http1->state = state == CHUNK_MORE ? CHUNK_LF : TRAILER_LF;
    }
    return c == '\r' || is_text(c);
}

/* One byte around the chunks. False when it must not stand there. */
static bool step_chunk(struct http1 *http1, uint8_t c)
{
    switch ((enum state)http1->state) {
    case CHUNK_SIZE:
        return step_size(http1, c);
    case CHUNK_GAP:
    case CHUNK_MORE:
    case TRAILER_NAME:
    case TRAILER_VALUE:
    case TRAILER_LF:
        return step_dropped(http1, c);
    case CHUNK_LF:
        http1->state = http1->left > 0 ? CHUNK : LAST_CHUNK_CR;
        return c == '\n';
    case CHUNK_CR:
        http1->state = CHUNK_END;
        return c == '\r';
    case CHUNK_END:
        http1->state = CHUNK_SIZE;
        http1->digits = 0;
        return c == '\n';
    case LAST_CHUNK_CR:
        http1->state = c == '\r' ? LAST_CHUNK_END : TRAILER_NAME;
        return c == '\r' || is_tchar(c);
    case LAST_CHUNK_END:
        http1->state = DONE;
        return c == '\n';
    case START:
    case START_LF:
    case LINE:
    case LINE_LF:
    case FIELD:
    case NAME:
    case VALUE:
    case LAST_LF:
    case BODY:
    case CHUNK:
    case DONE:
    case REFUSED:
        break;
    }
    UNREACHABLE();
}

static enum http1_event next_of_chunks(struct http1 *http1, struct bytes *in)
{
    while (in->size > 0 && http1->state != CHUNK && http1->state != DONE) {
        if (!step_chunk(http1, in->data[0])) {
            return refuse(http1, 400, "The chunks of the request's body are not well formed.");
        }
        if (http1->dropped_bytes > http1->limits->head_max) {
            return refuse(http1, 431, "The request's extensions and trailers are too large.");
        }
        *in = bytes_of(in->data + 1, in->size - 1);
    }
    return HTTP1_MORE;
}

/* ---- responses ---- */

static uint8_t *put_text(uint8_t *at, const char *text)
{
    return mempcpy(at, text, strlen(text));
}

/* A control character would end the line, and let whoever wrote the value write headers. */
static uint8_t *put_value(uint8_t *at, struct bytes value)
{
    size_t i = 0;
    for (; value.size - i >= sizeof(uint64_t) && is_printable(value.data + i);
         i += sizeof(uint64_t)) {
        memcpy(at + i, value.data + i, sizeof(uint64_t));
    }
    for (; i < value.size; i++) {
        at[i] = value.data[i] < 0x20 || value.data[i] == 0x7f ? ' ' : value.data[i];
    }
    return at + i;
}

enum status http1_head_write(struct buf *out, uint16_t status, const char *date,
                             const struct http_header *headers, uint32_t header_count)
{
    enum { FRAMING_BYTES = 64 }; /* that usually follow */
    const char *reason = http_reason(status);
    size_t size = sizeof("HTTP/1.1 200 \r\nDate: \r\n") + strlen(reason) + strlen(date);
    for (uint32_t i = 0; i < header_count; i++) {
        CHECK(http_is_token(headers[i].name));
        size += headers[i].name.size + headers[i].value.size + strlen(": \r\n");
    }
    if (buf_reserve(out, size + FRAMING_BYTES) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    uint8_t *at = put_text(out->data + out->size, "HTTP/1.1 ");
    for (unsigned unit = 100; unit > 0; unit /= 10) {
        *at++ = (uint8_t)('0' + status / unit % 10);
    }
    at = put_text(put_text(at, " "), reason);
    at = put_text(put_text(at, "\r\nDate: "), date);
    for (uint32_t i = 0; i < header_count; i++) {
        at = mempcpy(put_text(at, "\r\n"), headers[i].name.data, headers[i].name.size);
        at = put_value(put_text(at, ": "), headers[i].value);
    }
    out->size = (size_t)(put_text(at, "\r\n") - out->data);
    return STATUS_OK;
}

/* ---- the reader ---- */

void http1_init(struct http1 *http1, const struct http_limits *limits)
{
    *http1 = (struct http1){.limits = limits};
}

void http1_head_release(struct http1_head *head)
{
    buf_release(&head->buf);
    free(head->headers);
    *head = (struct http1_head){0};
}

void http1_release(struct http1 *http1)
{
    http1_head_release(&http1->head);
}

void http1_stop(struct http1 *http1)
{
    http1->state = REFUSED;
}

bool http1_is_in_head(const struct http1 *http1)
{
    return http1->state >= START_LF && http1->state <= LAST_LF;
}

enum http1_event http1_next(struct http1 *http1, struct bytes *in)
{
    for (;;) {
        enum http1_event event = HTTP1_MORE;
        enum state before = http1->state;
        if (before == START || before == START_LF) {
            event = skip_empty_line(http1, in);
            if (event == HTTP1_END) {
                http1_head_release(&http1->head);
                continue;
            }
            return event;
        }
        if (before <= LAST_LF) {
            return next_of_head(http1, in);
        }
        if (before == DONE) {
            http1->state = START;
            return HTTP1_END;
        }
        if (before == REFUSED) {
            return HTTP1_REFUSED;
        }
        if (before == BODY) {
            return next_piece(http1, in, DONE);
        }
        if (before == CHUNK) {
            return next_piece(http1, in, CHUNK_CR);
        }
        event = next_of_chunks(http1, in);
        if (event != HTTP1_MORE || in->size == 0) {
            if (event == HTTP1_MORE && http1->state == DONE) {
                continue;
            }
            return event;
        }
    }
}
