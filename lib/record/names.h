/* Compares names of members and columns without case, in the Latin, Greek, Cyrillic and Armenian
 * alphabets. It does not use the locale, so all workers agree. Bytes that are not UTF-8 equal only
 * themselves. Pure, any thread. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

bool names_match(struct bytes a, struct bytes b);
/* Equal for names that match. */
uint32_t names_hash(struct bytes name);

/* Ignores punctuation, spaces and the case of ASCII: the heading "Customer ID" names customer_id. */
bool names_match_loosely(struct bytes field, struct bytes name);

/* Whether a list such as "day(ts), `first name`" has this name as a whole word, in any case of ASCII. */
bool names_mention(const char *list, struct bytes name);
