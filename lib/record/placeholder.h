/* PostgreSQL does not log a large value that an update leaves unchanged, so Debezium's event has a
 * placeholder there. A row with one must not replace the row of its key. Pure, any thread. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

#define PLACEHOLDER "__debezium_unavailable_value"
/* It follows `column "name" `. */
#define PLACEHOLDER_REASON \
    "is unavailable in the Debezium event: give its table REPLICA IDENTITY FULL"

/* Whether a string or bytes are the placeholder, in any of its spellings. */
bool placeholder_is(struct bytes text);
/* Whether the JSON value that `json` begins with is the placeholder, or has it at any depth. An array of
 * numbers has the placeholder's bytes as its elements. */
bool placeholder_in_json(struct bytes json);
