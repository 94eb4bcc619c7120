/* How commands print. The build includes this header in all their files, so that printf() is safe
 * with anybody's text: on standard output and error, only its format can break a line or move the
 * cursor. What its arguments insert is made printable (base/printable.h).
 *
 *     printf("group %s\n", "a\nb");    prints    group a\u000ab
 *
 * So line breaks and colours belong in the format, or go through fputs(), which is for our own
 * text. Records and documents go through print_data(). Any thread. */
#pragma once

#include <stdarg.h>
#include <stdio.h>

#include "base/bytes.h"

/* They return the bytes written, or -1. Other files get the text as it is. */
int print_format(FILE *to, const char *format, ...) __attribute__((format(printf, 2, 3)));
int print_format_list(FILE *to, const char *format, va_list arguments)
    __attribute__((format(printf, 2, 0)));

#undef printf
#undef fprintf
#undef vprintf
#undef vfprintf
#define printf(...)                     print_format(stdout, __VA_ARGS__)
#define fprintf(to, ...)                print_format(to, __VA_ARGS__)
#define vprintf(format, arguments)      print_format_list(stdout, format, arguments)
#define vfprintf(to, format, arguments) print_format_list(to, format, arguments)

enum print_layout {
    PRINT_ONE_LINE,
    PRINT_LINES, /* LF, CR LF and tabs stay */
};

/* Appends the printable form of the text. NO_MEMORY. */
NODISCARD enum status print_append(struct buf *out, struct bytes text, enum print_layout layout);

/* A message of several lines. False: it could not be written. */
bool print_lines(FILE *to, struct bytes text);

/* What a program may read back, such as a record, JSON, SQL or a policy: to standard output, exactly,
 * except that a terminal gets it as from print_lines(). */
bool print_data(struct bytes data);

bool print_is_to_terminal(void); /* standard output is one */
