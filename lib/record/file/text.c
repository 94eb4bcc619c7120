#include "lib/record/file/text.h"

enum { MAGIC_BYTES = 4 };

void file_text_release(struct file_text *text)
{
    buf_release(&text->fed);
    buf_release(&text->unpacked);
    buf_release(&text->decoded);
    encoding_release(&text->encoding);
    gzip_stream_free(text->gzip);
    *text = (struct file_text){0};
}

static void fail_text(struct file_text *text, enum status status, const char *why)
{
    if (text->failure.status == STATUS_OK) {
        status_ignore(error_set(&text->failure, status, "%s",
                                status == STATUS_NO_MEMORY ? "out of memory" : why),
                      "it is kept");
    }
}

void file_text_feed(struct file_text *text, struct bytes piece)
{
    buf_consume(&text->fed, text->fed_used);
    text->fed_used = 0;
    text->is_all_fed = piece.size == 0;
    if (buf_append(&text->fed, piece.data, piece.size) != STATUS_OK) {
        fail_text(text, STATUS_NO_MEMORY, "");
    }
}

/* From `fed` to `unpacked`. False: nothing has moved. */
static bool unpack_some(struct file_text *text)
{
    size_t before = text->unpacked.size, left = text->fed.size - text->fed_used;
    struct bytes fed = left > 0 ? bytes_of(text->fed.data + text->fed_used, left) : bytes_of("", 0);
    enum status status = text->gzip != NULL ? gzip_stream_unpack(text->gzip, &fed, &text->unpacked)
                                            : buf_append(&text->unpacked, fed.data, fed.size);
    text->fed_used = text->fed.size - (text->gzip != NULL ? fed.size : 0);
    if (status != STATUS_OK) {
        fail_text(text, status == STATUS_CORRUPT ? STATUS_INVALID : status,
                  "the gzip data is damaged");
    }
    return text->unpacked.size > before || fed.size < left;
}

/* From `unpacked` to `rest`. */
static void decode_some(struct file_text *text, bool is_last)
{
    struct buf *to = &text->decoded;
    struct bytes from = buf_bytes(&text->unpacked);
    struct error why;
    buf_consume(to, to->size - text->rest.size);
    enum status status = buf_reserve(to, 1); /* `rest` is never NULL */
    status =
        status == STATUS_OK ? encoding_decode(&text->encoding, &from, is_last, to, &why) : status;
    if (status != STATUS_OK) {
        text->is_undecodable = text->failure.status == STATUS_OK && status == STATUS_INVALID;
        fail_text(text, status, why.text);
    }
    buf_consume(&text->unpacked, text->unpacked.size - from.size);
    text->rest = buf_bytes(to);
}

bool file_text_extend(struct file_text *text)
{
    if (!text->has_begun && (text->fed.size >= MAGIC_BYTES || text->is_all_fed)) {
        text->has_begun = true;
        if (gzip_is_packed(buf_bytes(&text->fed)) && (text->gzip = gzip_stream_new()) == NULL) {
            fail_text(text, STATUS_NO_MEMORY, "");
        }
    }
    if (!text->has_begun || text->failure.status != STATUS_OK) {
        return false;
    }
    bool is_drained = !unpack_some(text);
    if (is_drained && !text->is_all_fed) {
        return false;
    }
    if (is_drained && text->gzip != NULL && !gzip_stream_is_complete(text->gzip)) {
        fail_text(text, STATUS_INVALID, "the gzip data is cut off");
    }
    decode_some(text, is_drained);
    text->is_over = is_drained && text->failure.status == STATUS_OK;
    return true;
}

struct bytes file_text_consume(struct file_text *text, size_t size)
{
    struct bytes taken = bytes_of(text->rest.data, size);
    if (size > 0) {
        text->rest = bytes_of(text->rest.data + size, text->rest.size - size);
        text->lines += count_line_ends(taken);
    }
    return taken;
}

uint64_t count_line_ends(struct bytes text)
{
    uint64_t count = 0;
    for (size_t i = 0; i < text.size; i++) {
        count += text.data[i] == '\n' ||
                 (text.data[i] == '\r' && (i + 1 == text.size || text.data[i + 1] != '\n'));
    }
    return count;
}

size_t first_line_size(struct bytes text)
{
    size_t at = 0;
    while (at < text.size && text.data[at] != '\n' && text.data[at] != '\r') {
        at++;
    }
    at += at < text.size && text.data[at] == '\r';
    return at + (at < text.size && text.data[at] == '\n');
}
