/* Where reading begins or ends, as it is typed: the words of Weir, of AWS and of Kafka, a moment, a
 * sequence number or an offset. */
#pragma once

#include <weir/reader.h>

#include "base/status.h"

struct read_place {
    enum weir_from from;
    uint64_t timestamp_ms;         /* AT_TIMESTAMP */
    const char *sequence_number;   /* borrowed; AT_ and AFTER_SEQUENCE_NUMBER */
    struct weir_position position; /* which one that is */
    bool is_offset;       /* AT_SEQUENCE_NUMBER, but only position.offset is known so far */
    uint64_t bare_number; /* AT_TIMESTAMP, typed as a number that a long shard has as an offset */
    bool is_in_aggregate; /* "NUMBER:3" or "offset 5 (user record 3)"; it needs place_locate() */
    uint32_t user_record;
};

/* Whether the word needs another one behind it: "at-timestamp TIME". */
bool place_wants_more(const char *word);

/* `more` is that other word, or NULL; both may also be in `word`. INVALID with a sentence, also for an
 * offset or a user record. */
NODISCARD enum status place_read(const char *word, const char *more, struct read_place *out,
                                 struct error *error);
/* The same for a command that can be about one shard, and then calls place_locate(). It takes an
 * offset, so a bare number that would be a time before the year 2000 is INVALID. */
NODISCARD enum status place_read_in_shard(const char *word, const char *more,
                                          struct read_place *out, struct error *error);

struct place_in_shard {
    char sequence_number[WEIR_SEQUENCE_NUMBER_BYTES];
    bool has_end; /* the shard's leader has answered */
    uint64_t end; /* the offset of its next record */
};

/* Asks the cluster about the shard, and gives an offset its sequence number, which is in *out.
 * The place after a user record becomes that of the next one.
 * INVALID: a sequence number of another stream, or a bare number that is also an offset there. */
WEIR_NODISCARD enum weir_status place_locate(struct weir_client *client, const char *stream,
                                             uint32_t shard, uint32_t timeout_ms,
                                             struct read_place *place, struct place_in_shard *out,
                                             struct weir_error *error);
/* The sentence for a bare number that is also an offset. */
void place_write_ambiguity(const struct read_place *place, char out[WEIR_ERROR_TEXT_BYTES]);
