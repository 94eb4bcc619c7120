/* The columns of a delivery that has inferred them, as the table in PostgreSQL has them: the table states
 * their names and types. A missing table is created, and such a table gains and widens columns. Nobody
 * else's is changed. Private to this folder. */
#pragma once

#include "apps/delivery/database/connection.h"

/* Within a transaction, before any other lock on the table. *out, which is empty before, stays so if the
 * parcel's columns apply. Without a group it changes no type, so that a trial rewrites no table. It sets
 * the receipt's remedy and notices. INVALID, NO_MEMORY, and the errors of sql_query(). */
NODISCARD enum status table_follow(struct sql *sql, const struct target *target,
                                   const struct parcel *parcel, struct columns *out,
                                   struct receipt *receipt, struct error *error);
