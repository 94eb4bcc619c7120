#include "base/encoding.h"

#include <errno.h>
#include <inttypes.h>

#include "base/cleanup.h"
#include "base/text.h"

enum { MAGIC_BYTES = 4, CHARACTER_BYTES_MAX = 4, STEP_BYTES = 64 * 1024 };

static const char NOT_UTF8[] = "the text is not UTF-8: give its encoding, such as --encoding "
                               "windows-1252 or --encoding utf-16le";

void encoding_release(struct encoding *encoding)
{
    if (encoding->state == ENCODING_CONVERTS) {
        (void)iconv_close(encoding->converter);
    }
    encoding->state = ENCODING_AT_START;
}

NODISCARD static enum status open_converter(const char *name, iconv_t *out, struct error *error)
{
    /* To iconv, "" is the locale's encoding, and "//IGNORE" drops what is wrong. */
    if (name[0] == '\0' || strchr(name, '/') != NULL ||
        (intptr_t)(*out = iconv_open("UTF-8", name)) == -1) {
        return error_set(error, STATUS_INVALID,
                         "this system has no encoding '%.40s': 'iconv -l' lists the names for "
                         "--encoding, which come with glibc's gconv modules",
                         name);
    }
    return STATUS_OK;
}

enum status encoding_check_name(const char *name, struct error *error)
{
    iconv_t converter = NULL;
    enum status status = open_converter(name, &converter, error);
    if (status == STATUS_OK) {
        (void)iconv_close(converter);
    }
    return status;
}

NODISCARD static enum status begin_file(struct encoding *encoding, struct bytes first,
                                        struct error *error)
{
    static const struct {
        const char *magic;
        size_t size;
        const char *marked, *refusal;
    } beginnings[] = {
        {"\xef\xbb\xbf", 3, "UTF-8", NULL},
        {"\xff\xfe\0\0", 4, "UTF-32LE", NULL},
        {"\0\0\xfe\xff", 4, "UTF-32BE", NULL},
        {"\xff\xfe", 2, "UTF-16LE", NULL},
        {"\xfe\xff", 2, "UTF-16BE", NULL},
        {"\x1f\x8b\x08", 3, NULL, "the file is compressed with gzip: pipe it through zcat"},
        {"\x28\xb5\x2f\xfd", 4, NULL, "the file is compressed with zstd: pipe it through zstdcat"},
        {"\3757zX", 4, NULL, "the file is compressed with xz: pipe it through xzcat"},
        {"BZh9", 4, NULL, "the file is compressed with bzip2: pipe it through bzcat"},
        {"PK\3\4", 4, NULL, "this is a ZIP file or a workbook: unpack it, or save it as CSV"},
        {"\xd0\xcf\x11\xe0", 4, NULL, "this is a workbook: save it as CSV"},
    };
    for (size_t i = 0; i < sizeof(beginnings) / sizeof(beginnings[0]); i++) {
        if (first.size >= beginnings[i].size &&
            memcmp(first.data, beginnings[i].magic, beginnings[i].size) == 0) {
            if (beginnings[i].refusal != NULL) {
                return error_set(error, STATUS_INVALID, "%s", beginnings[i].refusal);
            }
            encoding->marked = beginnings[i].marked;
            break;
        }
    }
    const char *name = encoding->marked != NULL ? encoding->marked : encoding->name;
    if (name == NULL || utf8_mark(first) > 0) {
        encoding->state = ENCODING_IS_UTF8;
        return STATUS_OK;
    }
    enum status status = open_converter(name, &encoding->converter, error);
    encoding->state = status == STATUS_OK ? ENCODING_CONVERTS : ENCODING_AT_START;
    return status;
}

/* UTF-16 without a mark can be valid UTF-8, as "k\0\n\0" is. Its first line end gives it away, with
 * a zero byte before or after it. Returns how much of `text` precedes such a byte. */
static size_t before_zero_in_head(struct encoding *encoding, struct bytes text)
{
    bool is_after_line = encoding->line_feeds > 0;
    for (size_t i = 0; i < text.size && !encoding->is_past_head; i++) {
        if (text.data[i] == 0) {
            return i;
        }
        encoding->is_past_head = is_after_line;
        is_after_line = text.data[i] == '\n';
    }
    return text.size;
}

/* *out_size bytes at the start of `from` are text, also if it fails. */
NODISCARD static enum status check_utf8(struct encoding *encoding, struct bytes from, bool is_last,
                                        size_t *out_size, struct error *error)
{
    size_t valid = encoding->leaves_checks ? from.size : utf8_valid(from);
    *out_size =
        encoding->leaves_checks ? valid : before_zero_in_head(encoding, bytes_of(from.data, valid));
    bool may_go_on = !is_last && from.size - valid < CHARACTER_BYTES_MAX;
    if (*out_size == valid && (valid == from.size || may_go_on)) {
        return STATUS_OK;
    }
    return error_set(error, STATUS_INVALID, "%s",
                     encoding->marked == NULL
                         ? NOT_UTF8
                         : "the text is not UTF-8, which its byte order mark says: correct it, or "
                           "remove the mark and give --encoding");
}

NODISCARD static enum status convert_some(struct encoding *encoding, struct bytes *from,
                                          bool is_last, struct buf *to, struct error *error)
{
    char *in = (char *)(uintptr_t)from->data;
    for (bool is_flushed = false; !is_flushed && (from->size > 0 || is_last);) {
        if (buf_reserve(to, STEP_BYTES) != STATUS_OK) {
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
        char *out = (char *)to->data + to->size;
        size_t room = STEP_BYTES;
        is_flushed =
            from->size == 0; /* Windows-1258 holds a letter back, since an accent may follow */
        size_t result =
            iconv(encoding->converter, is_flushed ? NULL : &in, &from->size, &out, &room);
        from->data = (const uint8_t *)in;
        to->size += STEP_BYTES - room;
        if (result != (size_t)-1 || errno == E2BIG) {
            continue;
        }
        if (errno == EINVAL && !is_last) {
            break;
        }
        bool is_marked = encoding->marked != NULL;
        return error_set(error, STATUS_INVALID, "the text is not %.40s, which %s says",
                         is_marked ? encoding->marked : encoding->name,
                         is_marked ? "its byte order mark" : "--encoding");
    }
    return STATUS_OK;
}

static uint64_t count_line_feeds(const uint8_t *text, size_t from, size_t until)
{
    uint64_t count = 0;
    for (size_t i = from; i < until; i++) {
        count += text[i] == '\n';
    }
    return count;
}

enum status encoding_decode(struct encoding *encoding, struct bytes *from, bool is_last,
                            struct buf *to, struct error *error)
{
    enum status status = STATUS_OK;
    size_t before = to->size, size = 0;
    if (encoding->state == ENCODING_AT_START && (is_last || from->size >= MAGIC_BYTES)) {
        status = begin_file(encoding, *from, error);
    }
    if (encoding->state == ENCODING_CONVERTS) {
        status = convert_some(encoding, from, is_last, to, error);
    } else if (encoding->state == ENCODING_IS_UTF8 && from->size > 0) {
        status = check_utf8(encoding, *from, is_last, &size, error);
        if (buf_append(to, from->data, size) != STATUS_OK) {
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
        *from = bytes_of(from->data + size, from->size - size);
    }
    if (!encoding->leaves_checks) {
        encoding->line_feeds += count_line_feeds(to->data, before, to->size);
    }
    return status;
}

enum status encoding_decode_all(struct encoding *encoding, struct buf *file, struct error *error)
{
    AUTO(buf_release) struct buf text = {0};
    struct bytes from = buf_bytes(file);
    struct error why;
    size_t size = 0;
    enum status status = begin_file(encoding, from, &why);
    if (status != STATUS_OK) {
        return error_set(error, status, "%s", why.text);
    }
    if (encoding->state == ENCODING_IS_UTF8) { /* no copy: a reference table can have 1 GiB */
        status = check_utf8(encoding, from, true, &size, &why);
    } else {
        status = convert_some(encoding, &from, true, &text, &why);
        struct buf raw = *file;
        *file = text;
        text = raw;
        size = file->size;
    }
    return status == STATUS_OK ? status
                               : error_set(error, status, "line %" PRIu64 ": %s",
                                           count_line_feeds(file->data, 0, size) + 1, why.text);
}
