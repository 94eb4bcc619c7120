/* A record that is empty or `null` deletes the row that its partition key names. Pure. */
#pragma once

#include "base/json.h"
#include "lib/delivery/spec/spec.h"

/* Whether the record is such a deletion for this delivery. */
bool tombstone_applies(const struct spec *spec, struct bytes record);

/* Whether it looks like what kafka_record_convert() makes of a key that is binary or too long. */
bool tombstone_key_is_substitute(struct bytes partition_key);

/* Writes the deletion as lib/record/change.h has it. The partition key is the value of the only unique
 * key, or a JSON object with all of them, as Debezium sends it. VALIDATION with a reason; NO_MEMORY. */
NODISCARD enum status tombstone_write(const struct spec *spec, struct bytes partition_key,
                                      struct json *out, struct error *error);
