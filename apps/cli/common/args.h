/* Command lines: words, and options that may stand anywhere among them. Pure. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

enum { ARGS_WORDS_MAX = 8, ARGS_GIVEN_MAX = 128 };

/* At most one of `flag` and `value` is set. With neither, the option is read with args_given(). */
struct arg_option {
    const char *name;   /* "--follow" */
    bool *flag;         /* set to true */
    const char **value; /* the word behind it, or what stands behind '=' */
    /* When this says so of its value, the word behind that belongs to it too. May be NULL. */
    bool (*wants_more)(const char *value);
    const char **more;
    bool takes_value;
    bool repeats; /* *value is then the last one */
};

static inline struct arg_option args_flag(const char *name, bool *flag)
{
    return (struct arg_option){.name = name, .flag = flag};
}

static inline struct arg_option args_value(const char *name, const char **value)
{
    return (struct arg_option){.name = name, .value = value, .takes_value = true};
}

struct args {
    const char *words[ARGS_WORDS_MAX]; /* what is no option, in order */
    size_t word_count;
    const char *given[ARGS_GIVEN_MAX];  /* names of the options that were given */
    const char *values[ARGS_GIVEN_MAX]; /* their values; "" for a flag */
    size_t given_count;
    const char *unknown; /* the unknown option at which parsing failed, or NULL */
};

/* Borrows from argv; argv[0] is skipped. "--" ends the options.
 * INVALID: unknown or repeated option, missing value, too many words or options; `out` then has what
 * came before. */
NODISCARD enum status args_parse(int argc, const char *const *argv,
                                 const struct arg_option *options, size_t option_count,
                                 struct args *out, struct error *error);

/* The value of the option's occurrence number `index`, from 0: "" for a flag, NULL if not given. */
const char *args_given(const struct args *args, const char *option, size_t index);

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
/* In milliseconds. Also in years of 365 days, "10y"; a bare number counts as `bare_ms` each. */
NODISCARD enum status args_period(const char *text, const char *what, uint64_t bare_ms,
                                  uint64_t low_ms, uint64_t high_ms, uint64_t *out_ms,
                                  struct error *error);
NODISCARD enum status args_bytes(const char *text, const char *what, uint64_t low, uint64_t high,
                                 uint64_t *out, struct error *error);
/* A bare number is seconds; 0 to `high_ms`. */
NODISCARD enum status args_delay(const char *text, const char *what, uint64_t high_ms,
                                 uint64_t *out_ms, struct error *error);
/* A bare number is days; only whole ones. */
NODISCARD enum status args_days(const char *text, const char *what, uint64_t low, uint64_t high,
                                uint64_t *out, struct error *error);
/* A bare number is MiB; other sizes are rounded up to whole MiB. */
NODISCARD enum status args_mebibytes(const char *text, const char *what, uint64_t low,
                                     uint64_t high, uint64_t *out, struct error *error);
