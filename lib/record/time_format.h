/* The TimestampFormats of Firehose's HiveJsonSerDe: "millis", or a pattern of Joda-Time such as
 * dd/MM/yyyy HH:mm. A format ends at a line end or a zero. times.h reads times by them. Pure, any
 * thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* A run of one letter, or a character that stands for itself (count 0). */
struct time_token {
    char letter;
    size_t count;
};

/* A pattern that is being read. Set `at` in a zeroed struct. */
struct time_format {
    const char *at;
    bool is_quoted;
};

/* False at the end of the pattern. */
bool time_format_next(struct time_format *p, struct time_token *out);
bool time_token_is_numeric(struct time_token token);
bool time_format_is_millis(const char *format);

/* NULL, or why the format is not supported (a static text). */
const char *time_format_check(const char *format);
