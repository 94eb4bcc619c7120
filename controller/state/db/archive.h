/* The archive's tables (docs/internals/archive.md): a row for each shard, and the points at which
 * recovered shards resume. Neither is in the metadata image. Part of controller/state/db/db.h. */
#pragma once

#include "base/arena.h"
#include "lib/archive/row.h"
#include "proto/schema/archive.pb-c.h"
#include "proto/schema/control.pb-c.h"

struct db;

struct db_archive_totals {
    uint64_t changed;  /* of the row that changed last */
    uint64_t removals; /* rises when a row is removed, and with a restore */
    uint64_t rows, resumes;
};
const struct db_archive_totals *db_archive_totals(const struct db *db);
/* After a restore: `removals` gets a value that it has not had since the backup. */
void db_archive_renew(struct db *db);
/* Whether the restored backup is that of a cluster that was lost whole; clears the mark. */
bool db_archive_take_loss(struct db *db);

/* ---- rows ---- */

bool db_archive_get(struct db *db, uint64_t shard, struct archive_row *out);
/* The first one after that shard. */
bool db_archive_next(struct db *db, uint64_t after, struct archive_row *out);
/* The same among those with a range of any kind but LINEAGE. */
bool db_archive_next_problem(struct db *db, uint64_t after, struct archive_row *out);
/* Up to `max` rows whose `changed` is greater than `since`, in that order. Returns their number. */
size_t db_archive_since(struct db *db, uint64_t since, struct arena *arena, Weir__ArchiveRow **out,
                        size_t max);
/* Sets row->changed. */
void db_archive_put(struct db *db, struct archive_row *row);
void db_archive_delete(struct db *db, uint64_t shard);

/* A restore needs the row of every live shard, also one that was DROPPED. This flag remembers that
 * its objects are still to be deleted. */
void db_archive_set_has_garbage(struct db *db, uint64_t shard, bool has_garbage);
bool db_archive_has_garbage(struct db *db, uint64_t shard);

uint64_t db_archive_count(struct db *db, enum archive_state state);
bool db_archive_is_restoring(struct db *db, uint32_t stream); /* any of its rows */

struct db_archive_sums {
    uint64_t shards, bytes, pieces; /* that readers can reach */
    uint64_t oldest_ms; /* the least tip.last_ms of unsealed shards; INT64_MAX: there is none */
};
struct db_archive_sums db_archive_sums(struct db *db, uint32_t stream);
/* The greatest since_ms of its rows, dropped ones included. */
uint64_t db_archive_since_ms(struct db *db, uint32_t stream);

/* ---- shards that resume (A21, A24) ---- */

struct db_resume {
    uint64_t shard;
    uint64_t point_bytes; /* packed; 0: its leader needs no install */
    bool is_closed;       /* it needs its SEAL again */
    bool is_restored;     /* else it was recovered by force */
};
/* Without a query when there is none at all. */
bool db_resume_get(struct db *db, uint64_t shard, struct db_resume *out);
bool db_resume_next(struct db *db, uint64_t after, struct db_resume *out);
/* NULL: it has none, or the arena or the database has failed. */
Weir__ResumePoint *db_resume_point(struct db *db, uint64_t shard, struct arena *arena);
/* `point` may be NULL; point_bytes is ignored. */
void db_resume_put(struct db *db, const struct db_resume *resume, const Weir__ResumePoint *point);
void db_resume_delete(struct db *db, uint64_t shard);
uint64_t db_resumes_restored(struct db *db);

/* ---- deleted streams that can come back (A32) ---- */

void db_deleted_put(struct db *db, const Weir__DeletedStream *deleted);
/* The last one of that name. NULL: there is none, or the arena or the database has failed. */
Weir__DeletedStream *db_deleted_find(struct db *db, const char *name, struct arena *arena);
/* The same for the lowest id above `stream`. */
Weir__DeletedStream *db_deleted_next(struct db *db, uint32_t stream, struct arena *arena);
bool db_deleted_exists(struct db *db, uint32_t stream);
void db_deleted_remove(struct db *db, uint32_t stream);
/* Removes those that were deleted at least so long ago. */
void db_deleted_expire(struct db *db, uint64_t keep_ms);

/* Gives all disks this boot id, so that none of a lost cluster registers again. */
#define DB_BOOT_OF_LOST_DISK ((uint64_t)INT64_MAX)
void db_archive_lose_disks(struct db *db);
