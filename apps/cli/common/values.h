/* Reads the values of a command's options one after another, and keeps the first error. */
#pragma once

#include "apps/cli/common/program.h"

struct values {
    const struct program *program;
    struct error error;
};

/* NULL if the option is not given; "" for a flag. */
const char *values_text(const struct values *values, const char *option);

/* These return `fallback` if the option is not given, or after an error. */
uint64_t values_number(struct values *values, const char *option, uint64_t low, uint64_t high,
                       uint64_t fallback);
uint64_t values_bytes(struct values *values, const char *option, uint64_t low, uint64_t high,
                      uint64_t fallback);
/* In milliseconds; a bare number is seconds. */
uint64_t values_duration(struct values *values, const char *option, uint64_t high_ms,
                         uint64_t fallback);
/* In Unix milliseconds. */
uint64_t values_time(struct values *values, const char *option, uint64_t fallback);

/* Records an error unless `holds`. */
void values_require(struct values *values, bool holds, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void values_exclusive(struct values *values, const char *option, const char *other);

/* Prints the error, if there is one. Returns the exit code. */
int values_finish(const struct values *values);
