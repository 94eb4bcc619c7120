/* Notices that PostgreSQL has lost a commit, as after a failover to an asynchronous standby
 * (docs/decisions/0140-lost-commits.md). Private to this folder. */
#pragma once

#include "apps/delivery/database/connection.h"

/* The open transaction has the parcel's mark under this ID. */
void commits_note_mark(struct sql *sql, const struct target *target, const struct parcel *parcel,
                       const char id[MARK_BYTES]);
/* After its COMMIT, whose outcome is unknown unless it `is_confirmed`. */
void commits_note_end(struct sql *sql, bool is_confirmed);
/* In a transaction, before it sets a mark. A loss is no error. As sql_query(). */
NODISCARD enum status commits_check(struct sql *sql, const struct target *target,
                                    struct error *error);
