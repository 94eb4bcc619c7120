/* Redshift's COPY of staged files, and its log of the rows that it could not load. Blocks; one thread
 * at a time for each connection. */
#pragma once

#include "apps/delivery/database/sql.h"

/* Where `keyword` is in the options of a COPY, in any case and outside of quotes; or NULL. Pure. */
const char *copy_option(const char *options, const char *keyword);
/* Whether these options make Redshift skip bad rows. Pure. */
bool copy_skips_errors(const char *options);

/* Loads parcel->manifest in the open transaction, and fills parcel->skipped. As sql_send(). */
NODISCARD enum status copy_files(struct sql *sql, const struct target *target,
                                 const struct parcel *parcel, struct error *error);
