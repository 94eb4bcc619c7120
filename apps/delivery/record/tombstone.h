/* A record that is empty or `null` deletes the row that its key names. Pure. */
#pragma once

#include "base/json.h"
#include "lib/delivery/spec/spec.h"
#include "lib/record/key.h"

/* Whether the record is such a deletion for this delivery. */
bool tombstone_applies(const struct spec *spec, struct bytes record);

/* How many unique keys a deletion takes from its record's key: those that are no metadata columns. */
size_t tombstone_key_count(const struct spec *spec);

/* Writes the deletion as lib/record/change.h has it, without the unique keys that are metadata columns.
 * VALIDATION with a reason; NO_MEMORY. */
NODISCARD enum status tombstone_write(const struct spec *spec, struct record_key key,
                                      struct json *out, struct error *error);

/* A text column may hold a key verbatim although record_key_read() reads it otherwise or refuses it:
 * "a" with its quotes, for example. For such a key, this writes a further deletion of that row, and
 * returns true. */
bool tombstone_write_verbatim(const struct spec *spec, struct record_key key, struct json *out);
/* Whether the row is such a deletion. A table whose key column cannot hold its text leaves it out. */
bool tombstone_is_verbatim(struct bytes row);
