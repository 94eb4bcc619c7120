#include "apps/cli/common/input.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/encoding.h"
#include "base/text.h"

enum { STEP_BYTES = 64 * 1024 };

enum status input_read(const char *path, size_t most, struct buf *out)
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "rbe");
    if (file == NULL) {
        return STATUS_NOT_FOUND;
    }
    enum status status = STATUS_OK;
    size_t got = 1;
    while (status == STATUS_OK && got > 0 && out->size < most) {
        size_t want = most - out->size < STEP_BYTES ? most - out->size : STEP_BYTES;
        status = buf_reserve(out, want);
        if (status == STATUS_OK) {
            got = fread(out->data + out->size, 1, want, file);
            out->size += got;
        }
    }
    status = status == STATUS_OK && ferror(file) != 0 ? STATUS_IO : status;
    if (file != stdin) {
        (void)fclose(file);
    }
    return status;
}

NODISCARD static enum status fail_with_errno(const char *path, enum status status,
                                             struct error *error)
{
    return error_set(error, status, "%s cannot be read: %s", path, strerror(errno));
}

enum status input_read_text(const struct program *program, const char *path, size_t most,
                            struct buf *out, struct error *error)
{
    AUTO(encoding_release)
    struct encoding encoding = {.name = args_given(&program->args, INPUT_ENCODING, 0)};
    struct error why;
    const char *given = program_text(program, path);
    if (given != NULL) {
        return buf_append(out, given, strnlen(given, most)) == STATUS_OK
                   ? STATUS_OK
                   : error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = input_read(path, most, out);
    if (status != STATUS_OK || out->size == most) {
        return status == STATUS_OK ? status : fail_with_errno(path, status, error);
    }
    size_t size = out->size;
    bool is_utf8 = encoding.name != NULL && utf8_is_valid(buf_bytes(out)) &&
                   utf8_length(buf_bytes(out)) < (int64_t)size;
    status = encoding_decode_all(&encoding, out, &why);
    /* One option serves a SQL file and its reference tables, which different programs wrote. */
    if (is_utf8 && (status == STATUS_INVALID || out->size != size)) {
        return error_set(
            error, STATUS_INVALID,
            "%s is valid UTF-8, which --encoding would garble: leave the option out, or "
            "save this file with a byte order mark",
            path);
    }
    return status == STATUS_OK ? status : error_set(error, status, "%s: %s", path, why.text);
}

/* Reads `file` to its end. If its text is converted, *out_copy is a temporary file with the result. */
NODISCARD static enum status decode_file(struct encoding *encoding, const char *path, FILE *file,
                                         bool needs_copy, FILE **out_copy, struct error *error)
{
    AUTO(buf_release) struct buf text = {0};
    uint8_t raw[STEP_BYTES] = {0};
    struct bytes left = bytes_of(raw, 0);
    for (bool is_last = false; !is_last; text.size = 0) {
        struct error why;
        memmove(raw, left.data, left.size);
        left = bytes_of(raw, left.size + fread(raw + left.size, 1, sizeof(raw) - left.size, file));
        is_last = feof(file) != 0;
        if (ferror(file) != 0) {
            return fail_with_errno(path, STATUS_IO, error);
        }
        enum status status = encoding_decode(encoding, &left, is_last, &text, &why);
        if (status != STATUS_OK) {
            return error_set(error, status, "%s: line %" PRIu64 ": %s", path,
                             encoding->line_feeds + 1, why.text);
        }
        if ((needs_copy || encoding->state == ENCODING_CONVERTS) &&
            ((*out_copy == NULL && (*out_copy = tmpfile()) == NULL) ||
             (text.size > 0 && fwrite(text.data, 1, text.size, *out_copy) < text.size) ||
             fflush(*out_copy) != 0)) {
            return error_set(error, STATUS_IO, "%s cannot be converted in a temporary file: %s",
                             path, strerror(errno));
        }
    }
    return STATUS_OK;
}

enum status input_open_text(const struct program *program, const char *path, FILE **out,
                            struct error *error)
{
    AUTO(encoding_release)
    struct encoding encoding = {.name = args_given(&program->args, INPUT_ENCODING, 0)};
    AUTO(input_close) FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "rbe");
    AUTO(input_close) FILE *copy = NULL;
    struct stat about;
    if (file == NULL || fstat(fileno(file), &about) != 0) {
        return fail_with_errno(path, STATUS_NOT_FOUND, error);
    }
    if (S_ISREG(about.st_mode) || encoding.name != NULL) {
        off_t start = ftello(file);
        enum status status =
            decode_file(&encoding, path, file, !S_ISREG(about.st_mode), &copy, error);
        if (status != STATUS_OK) {
            return status;
        }
        if (copy != NULL ? fseeko(copy, 0, SEEK_SET) != 0 : fseeko(file, start, SEEK_SET) != 0) {
            return fail_with_errno(path, STATUS_IO, error);
        }
    }
    FILE **chosen = copy != NULL ? &copy : &file;
    *out = *chosen;
    *chosen = NULL;
    return STATUS_OK;
}

void input_close(FILE **file)
{
    if (*file != NULL && *file != stdin) {
        (void)fclose(*file);
    }
}
