/* Inserts, replaces and deletes the rows of a PostgreSQL table by their key (decision 0102). All calls
 * belong to one transaction, and block as sql_query() does. Private to this folder. */
#pragma once

#include "apps/delivery/database/connection.h"
#include "apps/delivery/database/rows.h"

/* A zeroed struct is empty. */
struct upsert {
    struct sql *sql;
    const struct target *target;
    const struct parcel *parcel;
    struct arena arena;
    bool *is_key;             /* for each column of the definition */
    bool refers_to_itself;    /* the table, by a foreign key */
    bool lacks_delete_policy; /* row-level security would hide all rows from a DELETE */
    bool checks_deletions;    /* it may hide some */
    const char **parameters;
    const char *insert, *delete_reinserted, *delete_others; /* statements */
};

/* Writes the statements for the parcel's table, whose quoted name is `table`, and locks it against
 * ALTER TABLE. Borrows the first three arguments. Errors as sql_query(). */
NODISCARD enum status upsert_open(struct sql *sql, const struct target *target,
                                  const struct parcel *parcel, const char *table,
                                  struct upsert *out, struct error *error);
void upsert_release(struct upsert *upsert);

/* Leaves the table as if `count` rows from `first` on were applied one by one. After a failure the
 * caller rolls back; fewer rows at a time may then succeed. Errors as sql_query(). */
NODISCARD enum status upsert_apply(const struct upsert *upsert, const struct rows *rows,
                                   size_t first, size_t count, struct error *error);

/* Runs the statements without rows, so that only a fault of the table can fail them. */
NODISCARD enum status upsert_check(const struct upsert *upsert, bool with_deletions,
                                   struct error *error);
