/* Patterns of Java's DateTimeFormatter (locale en-US), which the prefixes of Firehose are made of:
 * "yyyy/MM/dd/HH". Pure. */
#pragma once

#include "lib/delivery/name/zone.h"

/* INVALID with a sentence: a letter that has no meaning, too many of one, an open quote. */
NODISCARD enum status pattern_check(struct bytes pattern, struct error *error);

/* Appends the moment as the pattern says it. INVALID as pattern_check(); NO_MEMORY. */
NODISCARD enum status pattern_write(struct bytes pattern, const struct zone *zone, uint64_t unix_ms,
                                    struct buf *out);
