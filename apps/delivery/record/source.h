/* A window's records as their source has them, so that one which is rejected can be kept whole. Most
 * records are in a group unchanged, and then cost 32 bytes and their partition key here. Pure. */
#pragma once

#include <weir/details.h>

#include "apps/delivery/record/bundle.h"

/* Notes the record that record_add() has just been given. `details` may be NULL. NO_MEMORY. */
NODISCARD enum status source_note(const struct weir_read_record *record,
                                  const struct weir_record_details *details, struct bundle *bundle);

/* Begins as {.bundle = ...}. */
struct source_reader {
    const struct bundle *bundle;
    size_t at;
    /* The last one that was found. It borrows from the bundle, and `position` has only the generation
     * and the offset. */
    struct weir_read_record record;
    struct weir_record_details details;
    bool has_details; /* else it has those of a record that no Kafka producer wrote */
};
/* Moves to the record from which this item was made. Ask by rising positions. False: there is none. */
bool source_seek(struct source_reader *reader, const struct item *item);
