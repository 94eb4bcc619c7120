#include "apps/cli/common/print.h"

#include <stdatomic.h>

#include "base/cleanup.h"
#include "base/printable.h"

enum status print_append(struct buf *out, struct bytes text, enum print_layout layout)
{
    enum status status = STATUS_OK;
    while (text.size > 0 && status == STATUS_OK) {
        char escape[PRINTABLE_ESCAPE_BYTES];
        const uint8_t *first = text.data;
        bool is_layout = *first == '\n' || *first == '\t' ||
                         (*first == '\r' && text.size > 1 && first[1] == '\n');
        struct bytes piece = printable_next(&text, escape);
        piece = is_layout && layout == PRINT_LINES ? bytes_of(first, 1) : piece;
        status = buf_append(out, piece.data, piece.size);
    }
    return status;
}

static bool write_exactly(FILE *to, struct bytes text)
{
    return text.size == 0 || fwrite(text.data, 1, text.size, to) == text.size;
}

/* How long the result of a format's first `size` bytes is. They must end outside a conversion. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* it is a copy of one that was checked */
static int measure_start(char *format, size_t size, va_list arguments)
{
    va_list copy;
    char kept = format[size];
    va_copy(copy, arguments);
    format[size] = '\0';
    int length = vsnprintf(NULL, 0, format, copy);
    format[size] = kept;
    va_end(copy);
    return length;
}
#pragma GCC diagnostic pop

/* For each control character of the format, what precedes it there tells its place in the result.
 * With "%s\n" and "a\nb", "%s" gives three bytes, so only the line break at 3 is ours. */
int print_format_list(FILE *to, const char *format, va_list arguments)
{
    AUTO(free_pointer) char *text = NULL;
    AUTO(free_pointer) char *start = strdup(format);
    AUTO(buf_release) struct buf shown = {0};
    if (to != stdout && to != stderr) {
        return (vfprintf)(to, format, arguments);
    }
    va_list copy;
    va_copy(copy, arguments);
    int size = vasprintf(&text, format, copy), done = 0;
    va_end(copy);
    text = size < 0 ? NULL : text;
    bool is_good = text != NULL && start != NULL;
    for (size_t i = 0; is_good && done < size; i++) {
        if (format[i] != '\0' && (unsigned char)format[i] >= ' ') {
            continue;
        }
        int place = format[i] == '\0' ? size : measure_start(start, i, arguments);
        is_good = place >= done && place <= size &&
                  print_append(&shown, bytes_of(text + done, (size_t)(place - done)),
                               PRINT_ONE_LINE) == STATUS_OK &&
                  (format[i] == '\0' || buf_append(&shown, format + i, 1) == STATUS_OK);
        done = place + 1;
    }
    return is_good && write_exactly(to, buf_bytes(&shown)) ? (int)shown.size : -1;
}

int print_format(FILE *to, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = print_format_list(to, format, arguments);
    va_end(arguments);
    return size;
}

bool print_lines(FILE *to, struct bytes text)
{
    AUTO(buf_release) struct buf shown = {0};
    return print_append(&shown, text, PRINT_LINES) == STATUS_OK &&
           write_exactly(to, buf_bytes(&shown));
}

bool print_is_to_terminal(void)
{
    static _Atomic int known = -1; /* asked for each record */
    if (known < 0) {
        known = isatty(STDOUT_FILENO) != 0;
    }
    return known == 1;
}

bool print_data(struct bytes data)
{
    return print_is_to_terminal() ? print_lines(stdout, data) : write_exactly(stdout, data);
}
