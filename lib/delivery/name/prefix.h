/* The prefixes of objects, with the expressions of Firehose: "raw/!{timestamp:yyyy/MM/dd}/".
 *
 *     !{timestamp:PATTERN}             the arrival of the object's first record, lib/delivery/name/pattern.h
 *     !{firehose:random-string}        11 letters and digits, others for each instance
 *     !{firehose:error-output-type}    of an error prefix only
 *     !{partitionKeyFromQuery:KEY}     !{partitionKeyFromLambda:KEY}
 *
 * A prefix without any gets yyyy/MM/dd/HH/ behind it, an error prefix the error's type before that.
 * Pure. */
#pragma once

#include "lib/delivery/name/zone.h"

enum { PREFIX_BYTES_MAX = 1024, PREFIX_NOISE_BYTES = 32 };

/* A partition key of the records in the object. */
struct prefix_key {
    const char *name;
    struct bytes value;
};

struct prefix_facts {
    const struct zone *zone;
    uint64_t first_ms;      /* Unix: the arrival of the first record */
    const uint8_t *noise;   /* PREFIX_NOISE_BYTES that belong to this object alone */
    const char *error_type; /* "processing-failed"; NULL: the objects' own prefix */
    const struct prefix_key *keys;
    size_t key_count;
    bool exact;            /* nothing is put behind a prefix without expressions */
    bool keys_are_folders; /* a key's value may be several folders: "logs/2026/02/" */
};

struct prefix_rules {
    bool is_error;   /* it is an ErrorOutputPrefix */
    bool partitions; /* dynamic partitioning is on */
};

/* Whether there are any expressions. */
bool prefix_has_expressions(const char *prefix);

/* INVALID with a sentence. */
NODISCARD enum status prefix_check(const char *prefix, const struct prefix_rules *rules,
                                   struct error *error);

/* Appends the prefix with its expressions evaluated. What a key's value would do to a path (a slash
 * unless `keys_are_folders`, dots alone, control characters) is percent-encoded. NOT_FOUND: a partition key that is not there;
 * INVALID as prefix_check(); NO_MEMORY. */
NODISCARD enum status prefix_write(const char *prefix, const struct prefix_facts *facts,
                                   struct buf *out);

/* Whether the times in a valid prefix read differently for these two Unix times. */
bool prefix_separates(const char *prefix, const struct zone *zone, uint64_t a_ms, uint64_t b_ms);
