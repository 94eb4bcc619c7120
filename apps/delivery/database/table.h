/* Makes the rows of a COPY as the table in PostgreSQL wants them: asks the catalog which columns are
 * arrays or integers, and has the database evaluate the DEFAULT of members that are missing, which
 * COPY itself does not do before version 16. Private to this folder. */
#pragma once

#include "apps/delivery/database/connection.h"
#include "apps/delivery/database/rows.h"

/* As rows_make(), within a transaction and with a message; also the errors of sql_query(). A database
 * without PostgreSQL's catalog gets JSON for lists, and null for what is missing. */
NODISCARD enum status table_make_rows(struct sql *sql, const struct target *target,
                                      const struct parcel *parcel, struct rows *out,
                                      struct receipt *receipt, struct error *error);

/* Within a transaction. INVALID if a column of the table cannot store the type that the definition
 * declares for it; also the errors of sql_query(). */
NODISCARD enum status table_check_types(struct sql *sql, const struct target *target,
                                        const struct parcel *parcel, struct error *error);
