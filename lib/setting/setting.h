/* A setting's row, and its value as text. The tables are lib/setting/stream.def and
 * lib/delivery/spec/options.def. Pure; any thread.
 *
 * A value is a number of the row's units. With .unit = 1024, "2MiB" and "2 MiB" are both 2048, and
 * that is written as "2MiB". So two texts mean the same if they are equal after reading and writing. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

enum { SETTING_TEXT_BYTES = 2049, SETTING_WORDS_MAX = 2 };

enum setting_type {
    SETTING_TEXT,     /* no number: whoever owns the table reads and writes it */
    SETTING_FLAG,     /* "false" or "true" */
    SETTING_CHOICE,   /* the place of a word in `value`: "none|gzip" */
    SETTING_NUMBER,   /* decimal */
    SETTING_SIZE,     /* rounded up to whole units */
    SETTING_DURATION, /* only whole units */
    SETTING_METRICS,  /* bits of base/shard_metrics.h: "IncomingBytes,OutgoingBytes" */
};

struct setting {
    const char *name;  /* the option without "--" */
    const char *value; /* in the help: "SIZE|none"; "" for a flag */
    enum setting_type type;
    const char *label; /* in the console */
    const char *help;
    const char *fallback;   /* the default as text; "": there is no value */
    const char *low, *high; /* as text; NULL: no bound */
    uint64_t unit;          /* bytes or milliseconds; 0: one */
    uint64_t bare;          /* what a number without a unit counts; 0: bytes, or seconds */
    uint64_t zero;          /* the value of "0", if a word has the value 0 */
    struct setting_word {
        const char *word;
        uint64_t value;
    } words[SETTING_WORDS_MAX]; /* further values, outside the bounds */
};

/* The first columns of a table's row, as initializers. */
#define SETTING_ROW(name_, value_, type_, fallback_, label_, help_)          \
    .row.name = (name_), .row.value = (value_), .row.type = SETTING_##type_, \
    .row.fallback = (fallback_), .row.label = (label_), .row.help = (help_)

/* Neither is for SETTING_TEXT. INVALID with a sentence that names the option and what it takes. */
NODISCARD enum status setting_read(const struct setting *row, const char *text, uint64_t *out,
                                   struct error *error);
void setting_write(const struct setting *row, uint64_t value, char out[SETTING_TEXT_BYTES]);

/* Whether setting_read() can give this value. INVALID as above. */
NODISCARD enum status setting_check(const struct setting *row, uint64_t value, struct error *error);

/* As quantity_duration(), and in years of 365 days: "10y", "1.5 years". */
NODISCARD enum status setting_duration(const char *text, uint64_t bare_ms, uint64_t *out_ms,
                                       struct error *error);
