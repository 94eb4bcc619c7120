/* Where reading begins or ends, as it is typed: the words of Weir, of AWS and of Kafka, a moment, or
 * a sequence number. */
#pragma once

#include <weir/reader.h>

#include "base/status.h"

struct read_place {
    enum weir_from from;
    uint64_t timestamp_ms;         /* AT_TIMESTAMP */
    const char *sequence_number;   /* borrowed; AT_ and AFTER_SEQUENCE_NUMBER */
    struct weir_position position; /* which one that is */
};

/* Whether the word needs another one behind it: "at-timestamp TIME". */
bool place_wants_more(const char *word);

/* `more` is that other word, or NULL. INVALID with a sentence. */
NODISCARD enum status place_read(const char *word, const char *more, struct read_place *out,
                                 struct error *error);
