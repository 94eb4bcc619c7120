/* A mark is a row of the table weir_delivery that says how far a shard's rows are stored. Its ID is
 * DELIVERY/TAG/SHARD/NUMBER, then /PART for a moved part. Errors as sql_query(). Private to this folder. */
#pragma once

#include "apps/delivery/database/connection.h"

/* Unless it exists. Outside a transaction. */
NODISCARD enum status mark_create_table(struct sql *sql, const struct target *target,
                                        struct error *error);
/* Marks the parcel's window as stored in the open transaction. Sets the receipt's is_absent,
 * rejected_earlier and may_lack_rows. */
NODISCARD enum status mark_set(struct sql *sql, const struct target *target,
                               const struct parcel *parcel, struct receipt *receipt,
                               struct error *error);
/* A pattern for LIKE: this ID with any tag, and any first digit of its number. */
void mark_write_pattern(const char *id, char out[MARK_BYTES]);
