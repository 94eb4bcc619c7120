/* A record that is empty or `null` deletes the row that its partition key names. Pure. */
#pragma once

#include "base/json.h"
#include "lib/delivery/spec/spec.h"
#include "lib/record/key.h"

/* Whether the record is such a deletion for this delivery. */
bool tombstone_applies(const struct spec *spec, struct bytes record);

/* Writes the deletion as lib/record/change.h has it. VALIDATION with a reason; NO_MEMORY. */
NODISCARD enum status tombstone_write(const struct spec *spec, struct record_key key,
                                      struct json *out, struct error *error);
