/* Command lines: words, and options that may stand anywhere among them. Pure. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

enum { ARGS_WORDS_MAX = 8, ARGS_GIVEN_MAX = 32 };

/* Exactly one of `flag` and `value` is set. */
struct arg_option {
    const char *name;   /* "--follow" */
    bool *flag;         /* set to true */
    const char **value; /* the word behind it, or what stands behind '=' */
    /* When this says so of its value, the word behind that belongs to it too. May be NULL. */
    bool (*wants_more)(const char *value);
    const char **more;
};

static inline struct arg_option args_flag(const char *name, bool *flag)
{
    return (struct arg_option){.name = name, .flag = flag};
}

static inline struct arg_option args_value(const char *name, const char **value)
{
    return (struct arg_option){.name = name, .value = value};
}

struct args {
    const char *words[ARGS_WORDS_MAX]; /* what is no option, in order */
    size_t word_count;
    const char *given[ARGS_GIVEN_MAX]; /* names of the options that were given */
    size_t given_count;
};

/* Borrows from argv; argv[0] is skipped. "--" ends the options.
 * INVALID with a sentence: unknown or repeated option, missing value, too many words or options. */
NODISCARD enum status args_parse(int argc, const char *const *argv,
                                 const struct arg_option *options, size_t option_count,
                                 struct args *out, struct error *error);

/* Whether `usage`, a line such as "stream delete STREAM [--no-wait]", names the option. */
bool args_usage_names(const char *usage, const char *option);

/* Decimal, from `low` to `high`. INVALID with a sentence that names `what`. */
NODISCARD enum status args_number(const char *text, const char *what, uint64_t low, uint64_t high,
                                  uint64_t *out, struct error *error);

/* Times and sizes, as base/quantity.h reads them. INVALID with a sentence that names `what`. */

/* A bare number is seconds; 1 ms to 24 days. */
NODISCARD enum status args_duration(const char *text, const char *what, uint32_t *out_ms,
                                    struct error *error);
/* A bare number is hours; only whole ones. */
NODISCARD enum status args_hours(const char *text, const char *what, uint64_t low, uint64_t high,
                                 uint64_t *out, struct error *error);
NODISCARD enum status args_bytes(const char *text, const char *what, uint64_t low, uint64_t high,
                                 uint64_t *out, struct error *error);
