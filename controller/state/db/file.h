/* state.db as a whole: checkpoints, copies and digests of it. A part of db.h. */
#pragma once

#include <stdint.h>

#include "base/status.h"

struct Weir__SiteStart;
struct db;

/* Pages in the write-ahead log since its last checkpoint: who owns the loop runs db_checkpoint() on
 * another thread now and then (a checkpoint syncs, a commit must not). */
uint32_t db_wal_pages(const struct db *db);

/* Any thread, with a connection of its own. *out_pages, unless NULL: how many of the log's pages are
 * in the database now. A reader holds back those that are newer than its view. IO. */
NODISCARD enum status db_checkpoint(const char *path, uint32_t *out_pages, struct error *error);

/* ANY THREAD, while the home thread goes on: a consistent copy of the database at `path` in the new
 * file `target`, and the index that it has applied. IO, CORRUPT. */
NODISCARD enum status db_copy(const char *path, const char *target, uint64_t *out_index,
                              struct error *error);

/* Makes a copy whose state may be behind what was given out since (a backup) fit to begin with: the
 * applied index jumps over all that may be in use, by the same amount wherever it is done; other
 * numbers wait for the first entry (db_renew_numbers()), and those of shards until brokers have
 * told which they hold (db_restored_waits()). Not while it is open. IO, CORRUPT, UNSUPPORTED: of a
 * newer version. */
#define DB_RENEW_ENTRIES (UINT64_C(1) << 40)
NODISCARD enum status db_renew(const char *path, uint64_t *out_index, struct error *error);
/* After db_renew(): the brokers are lost too, and the first entry begins a restore from the archive.
 * Unless `cut_ms` is 0, Weir's own logs are restored only up to that time. INVALID: that cluster had
 * no archive. IO. */
NODISCARD enum status db_renew_from_archive(const char *path, uint64_t cut_ms, struct error *error);
/* After that: the restore is this takeover or drill of a standby. IO. */
NODISCARD enum status db_renew_for_site(const char *path, const struct Weir__SiteStart *start,
                                        struct error *error);

/* Replaces everything by the copy in `source` in one transaction: after a crash the old state or
 * the new one is there. Pending changes are forgotten: who has an image of the rows loads it again.
 * UNSUPPORTED: of a newer version. CORRUPT, IO. */
NODISCARD enum status db_restore(struct db *db, const char *source, struct error *error);

/* A digest of all rows, meta included: equal where the same entries were applied, in whatever order
 * the file has the rows, and whatever words the version has for its answers. begin() on the home
 * thread, outside a transaction: the digest is of the state as it is then; it costs little. run(),
 * which reads everything, may be on any thread while the home thread goes on. IO, CORRUPT,
 * NO_MEMORY. */
struct db_digest;
uint32_t db_digest_format(void); /* digests of different formats cannot be compared */
NODISCARD enum status db_digest_begin(const char *path, struct db_digest **out,
                                      struct error *error);
NODISCARD enum status db_digest_run(struct db_digest *digest, uint64_t *out_digest,
                                    struct error *error);
void db_digest_free(struct db_digest *digest);
