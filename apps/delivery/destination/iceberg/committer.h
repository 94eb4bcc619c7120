/* Commits the windows of a delivery's shards to an Iceberg table together, since only one of several
 * simultaneous commits succeeds. One of the lanes that wait commits for all of them. */
#pragma once

#include "apps/delivery/catalog/commit.h"
#include "apps/delivery/transfer/transfer.h"

/* The mark of the parcel's window. */
struct table_mark committer_mark(const struct transfer *transfer, const struct parcel *parcel);

/* Before a window's files are written. If its interval has passed, the other shards' windows are cut. */
void committer_announce(const struct transfer *transfer);

/* Keeps the delivery's other lanes from creating the table. Blocks. False: the transfer is stopped. */
NODISCARD bool committer_lock(const struct transfer *transfer);
void committer_unlock(const struct transfer *transfer);

/* Sets the window's result, as commit_run(). Blocks. */
void committer_submit(const struct sending *s, const struct catalog *catalog,
                      struct commit_window *window);

/* Whether the table's upkeep is due, and no lane commits. Then none does until committer_end_upkeep(),
 * which takes what upkeep_run() has said. */
bool committer_begin_upkeep(struct delivery *delivery, struct committed_table *table);
void committer_end_upkeep(struct delivery *delivery, struct committed_table *table,
                          enum status status);
