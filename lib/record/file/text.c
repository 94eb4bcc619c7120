#include "lib/record/file/text.h"

#include "base/text.h"

enum { MAGIC_BYTES = 4, UTF8_BYTES_MAX = 4 };

void file_text_release(struct file_text *text)
{
    buf_release(&text->fed);
    buf_release(&text->unpacked);
    buf_release(&text->decoded);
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

/* ---- encodings ---- */

/* The buffer has room. */
static void append_utf8(struct buf *out, uint32_t code)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    out->data[out->size++] = (uint8_t)(leads[more] | code >> 6 * more);
    while (more-- > 0) {
        out->data[out->size++] = (uint8_t)(0x80 | (code >> 6 * more & 0x3f));
    }
}

enum status decode_windows_1252(struct bytes text, struct buf *out)
{
    enum { RUN_MAX = 3 }; /* other alphabets have whole words beyond ASCII */
    static const uint16_t from_0x80[] = u"€\0‚ƒ„…†‡ˆ‰Š‹Œ\0Ž\0\0‘’“”•–—˜™š›œ\0žŸ";
    out->size = 0;
    if (buf_reserve(out, UTF8_BYTES_MAX * text.size) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0, run = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        uint32_t code = byte >= 0x80 && byte < 0xa0 ? from_0x80[byte - 0x80] : byte;
        run = byte < 0x80 ? 0 : run + 1;
        if (code == 0 || run > RUN_MAX) {
            return STATUS_INVALID;
        }
        append_utf8(out, code);
    }
    return STATUS_OK;
}

/* Returns the bytes used. Half a surrogate pair becomes invalid UTF-8, which fails its row. */
static size_t decode_utf16(struct bytes from, bool is_little, struct buf *out)
{
    size_t at = 0;
    for (; at + 2 <= from.size; at += 2) {
        const uint8_t *unit = from.data + at;
        uint32_t code = (uint32_t)unit[is_little] << 8 | unit[!is_little];
        bool is_pair = (code & 0xfc00) == 0xd800;
        if (is_pair && at + 4 > from.size) {
            break;
        }
        if (is_pair && (unit[2 + is_little] & 0xfc) == 0xdc) {
            code = 0x10000 +
                   ((code & 0x3ff) << 10 | (unit[2 + is_little] & 3U) << 8 | unit[2 + !is_little]);
            at += 2;
        }
        append_utf8(out, code);
    }
    return at;
}

static void detect_encoding(struct file_text *text)
{
    static const struct {
        const char *magic, *why;
    } others[] = {
        {"\x28\xb5\x2f\xfd", "the file is compressed with zstd: pipe it through zstdcat"},
        {"\3757zX", "the file is compressed with xz: pipe it through xzcat"},
        {"BZh9", "the file is compressed with bzip2: pipe it through bzcat"},
        {"PK\3\4", "this is a ZIP file or a workbook: unpack it, or save it as CSV"},
        {"\xd0\xcf\x11\xe0", "this is a workbook: save it as CSV"},
    };
    uint8_t first[MAGIC_BYTES] = {1, 1, 1, 1};
    for (size_t i = 0; i < MAGIC_BYTES && i < text->unpacked.size; i++) {
        first[i] = text->unpacked.data[i];
    }
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        if (memcmp(first, others[i].magic, MAGIC_BYTES) == 0) {
            fail_text(text, STATUS_INVALID, others[i].why);
            text->unpacked.size = 0;
        }
    }
    bool is_little = memcmp(first, "\xff\xfe", 2) == 0 || (first[1] == 0 && first[3] == 0);
    bool is_big = memcmp(first, "\xfe\xff", 2) == 0 || (first[0] == 0 && first[2] == 0);
    text->encoding = is_little ? ENCODING_UTF16_LE : is_big ? ENCODING_UTF16_BE : ENCODING_BYTES;
}

/* ---- the window ---- */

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
static void decode_some(struct file_text *text)
{
    struct buf *to = &text->decoded;
    size_t used = text->unpacked.size;
    buf_consume(to, to->size - text->rest.size);
    if (buf_reserve(to, 2 * used + 1) != STATUS_OK) {
        fail_text(text, STATUS_NO_MEMORY, "");
    } else if (text->encoding != ENCODING_BYTES) {
        used = decode_utf16(buf_bytes(&text->unpacked), text->encoding == ENCODING_UTF16_LE, to);
    } else {
        status_ignore(buf_append(to, text->unpacked.data, used), "there is room");
    }
    buf_consume(&text->unpacked, used);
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
    if (text->encoding == ENCODING_UNKNOWN && (is_drained || text->unpacked.size >= MAGIC_BYTES)) {
        detect_encoding(text);
    }
    if (text->encoding != ENCODING_UNKNOWN) {
        decode_some(text);
    }
    if (is_drained && text->gzip != NULL && !gzip_stream_is_complete(text->gzip)) {
        fail_text(text, STATUS_INVALID, "the gzip data is cut off");
    } else if (is_drained && text->unpacked.size > 0) {
        fail_text(text, STATUS_INVALID, "the file ends within a character of UTF-16");
    }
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
