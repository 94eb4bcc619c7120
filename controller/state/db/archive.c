#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/state/db/internal.h"
#include "lib/archive/wire.h"

const char *const db_schema_archive =
    "CREATE TABLE IF NOT EXISTS archive_totals ( -- empty in a cluster that never had an archive\n"
    "  id       INTEGER PRIMARY KEY CHECK (id = 1),\n"
    "  changed  INTEGER NOT NULL, -- of the row that changed last\n"
    "  removals INTEGER NOT NULL, -- rises when a row is removed, and with a restore\n"
    "  rows     INTEGER NOT NULL, -- count of archive_rows\n"
    "  resumes  INTEGER NOT NULL  -- count of archive_resumes\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS archive_rows (\n"
    "  shard       INTEGER PRIMARY KEY,\n"
    "  changed     INTEGER NOT NULL UNIQUE,\n"
    "  state       INTEGER NOT NULL, -- enum archive_state\n"
    "  since_ms    INTEGER NOT NULL,\n"
    "  bytes       INTEGER NOT NULL, -- that readers can reach\n"
    "  pieces      INTEGER NOT NULL, -- ditto\n"
    "  open_ms     INTEGER NOT NULL, -- tip.last_ms; the greatest number if it is sealed\n"
    "  has_problem INTEGER NOT NULL, -- a range of any kind but LINEAGE\n"
    "  has_garbage INTEGER NOT NULL, -- RESTORING: it was DROPPED before\n"
    "  row         BLOB NOT NULL     -- an ArchiveRow (proto/schema/archive.proto)\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS archive_by_state ON archive_rows (state, shard);\n"
    "CREATE INDEX IF NOT EXISTS archive_problems ON archive_rows (shard) WHERE has_problem;\n"

    "CREATE TABLE IF NOT EXISTS archive_resumes (\n"
    "  shard    INTEGER PRIMARY KEY,\n"
    "  closed   INTEGER NOT NULL, -- it needs its SEAL again\n"
    "  restored INTEGER NOT NULL, -- 0: it was recovered by force\n"
    "  point    BLOB NOT NULL     -- a ResumePoint (proto/schema/control.proto), or empty\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS archive_deleted (\n"
    "  stream     INTEGER PRIMARY KEY,\n"
    "  name       TEXT NOT NULL,\n"
    "  deleted_ms INTEGER NOT NULL,\n"
    "  saved      BLOB NOT NULL -- a DeletedStream (proto/schema/archive.proto)\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS archive_deleted_by_time ON archive_deleted (deleted_ms);\n";

/* ---- totals ---- */

void db_archive_totals_read(struct db *db)
{
    struct db_archive_totals t = {0};
    (void)DB_ONE(db, DB_USE(db, DB_ARCHIVE_TOTALS_GET), t.changed, t.removals, t.rows, t.resumes);
    db->archive = t;
}

static void write_totals(struct db *db)
{
    CHECK(db->in_transaction);
    const struct db_archive_totals *t = &db->archive;
    DB_RUN(db, DB_ARCHIVE_TOTALS_PUT, t->changed, t->removals, t->rows, t->resumes);
}

const struct db_archive_totals *db_archive_totals(const struct db *db)
{
    return &db->archive;
}

void db_archive_renew(struct db *db)
{
    db->archive.removals = max_u64(db->archive.removals + 1, db->meta.time_ms);
    write_totals(db);
}

bool db_archive_take_loss(struct db *db)
{
    DB_RUN(db, DB_RESTORED_DELETE, (int)DB_RESTORED_FROM_ARCHIVE);
    return db_has_changed_rows(db);
}

/* ---- rows ---- */

static bool read_row(struct db *db, sqlite3_stmt *get, struct archive_row *out)
{
    Weir__ArchiveRow *message = db_message(db, get, &weir__archive_row__descriptor, false);
    if (message == NULL) {
        return false;
    }
    bool is_good = archive_row_read(message, out);
    weir__archive_row__free_unpacked(message, NULL);
    if (!is_good) {
        db_abort(db, STATUS_CORRUPT, "a row of the archive is damaged");
    }
    return is_good;
}

bool db_archive_get(struct db *db, uint64_t shard, struct archive_row *out)
{
    return db->archive.rows > 0 && read_row(db, DB_USE(db, DB_ARCHIVE_GET, shard), out);
}

bool db_archive_next(struct db *db, uint64_t after, struct archive_row *out)
{
    return read_row(db, DB_USE(db, DB_ARCHIVE_NEXT, after), out);
}

bool db_archive_next_problem(struct db *db, uint64_t after, struct archive_row *out)
{
    return read_row(db, DB_USE(db, DB_ARCHIVE_NEXT_PROBLEM, after), out);
}

size_t db_archive_since(struct db *db, uint64_t since, struct arena *arena, Weir__ArchiveRow **out,
                        size_t max)
{
    size_t count = 0;
    while (count < max && since < db->archive.changed &&
           (out[count] = db_message_in(db, DB_USE(db, DB_ARCHIVE_SINCE, since),
                                       &weir__archive_row__descriptor, arena)) != NULL) {
        since = out[count++]->changed;
    }
    return count;
}

static uint64_t difference(uint64_t a, uint64_t b)
{
    return min_u64(a > b ? a - b : 0, INT64_MAX);
}

void db_archive_put(struct db *db, struct archive_row *row)
{
    AUTO(arena_release) struct arena arena = {0};
    row->changed = ++db->archive.changed;
    const Weir__ArchiveRow *message = archive_row_message(row, &arena);
    if (message == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    bool has_problem = false;
    for (uint32_t i = 0; i < row->range_count; i++) {
        has_problem = has_problem || row->ranges[i].kind != ARCHIVE_LINEAGE;
    }
    uint64_t open_ms = row->tip.is_sealed ? INT64_MAX : min_u64(row->tip.last_ms, INT64_MAX);
    db->archive.rows += DB_NUMBER(db, DB_ARCHIVE_HAS, row->shard) == 0 ? 1 : 0;
    DB_RUN(db, DB_ARCHIVE_PUT, row->shard, row->changed, row->state, row->since_ms,
           difference(row->tip.bytes, row->first.bytes),
           difference(row->tip.pieces, row->first.pieces), open_ms, has_problem, &message->base);
    write_totals(db);
}

void db_archive_delete(struct db *db, uint64_t shard)
{
    DB_RUN(db, DB_ARCHIVE_DELETE, shard);
    if (db_has_changed_rows(db)) {
        CHECK(db->archive.rows > 0);
        db->archive.rows--;
        db->archive.removals++;
        write_totals(db);
    }
}

void db_archive_set_has_garbage(struct db *db, uint64_t shard, bool has_garbage)
{
    DB_RUN(db, DB_ARCHIVE_GARBAGE_PUT, has_garbage, shard);
}

bool db_archive_has_garbage(struct db *db, uint64_t shard)
{
    return DB_NUMBER(db, DB_ARCHIVE_GARBAGE_GET, shard) != 0;
}

uint64_t db_archive_count(struct db *db, enum archive_state state)
{
    return DB_NUMBER(db, DB_ARCHIVE_COUNT, state);
}

bool db_archive_is_restoring(struct db *db, uint32_t stream)
{
    return db->archive.rows > 0 && DB_NUMBER(db, DB_ARCHIVE_ANY, ARCHIVE_RESTORING,
                                             db_shard_id(stream, 0), db_shard_id(stream + 1, 0));
}

struct db_archive_sums db_archive_sums(struct db *db, uint32_t stream)
{
    struct db_archive_sums sums = {.oldest_ms = INT64_MAX};
    sqlite3_stmt *get = DB_USE(db, DB_ARCHIVE_SUMS, db_shard_id(stream, 0),
                               db_shard_id(stream + 1, 0), ARCHIVE_DROPPED);
    (void)DB_ONE(db, get, sums.shards, sums.bytes, sums.pieces, sums.oldest_ms);
    return sums;
}

uint64_t db_archive_since_ms(struct db *db, uint32_t stream)
{
    return DB_NUMBER(db, DB_ARCHIVE_SINCE_MS, db_shard_id(stream, 0), db_shard_id(stream + 1, 0));
}

/* ---- shards that resume ---- */

bool db_resume_next(struct db *db, uint64_t after, struct db_resume *out)
{
    return db->archive.resumes > 0 && DB_ONE(db, DB_USE(db, DB_RESUME_NEXT, after), out->shard,
                                             out->point_bytes, out->is_closed, out->is_restored);
}

bool db_resume_get(struct db *db, uint64_t shard, struct db_resume *out)
{
    struct db_resume next;
    if (shard == 0 || !db_resume_next(db, shard - 1, &next) || next.shard != shard) {
        return false;
    }
    *out = next;
    return true;
}

Weir__ResumePoint *db_resume_point(struct db *db, uint64_t shard, struct arena *arena)
{
    return db_message_in(db, DB_USE(db, DB_RESUME_POINT, shard), &weir__resume_point__descriptor,
                         arena);
}

void db_resume_put(struct db *db, const struct db_resume *resume, const Weir__ResumePoint *point)
{
    static const Weir__ResumePoint none = WEIR__RESUME_POINT__INIT;
    struct db_resume before;
    db->archive.resumes += db_resume_get(db, resume->shard, &before) ? 0 : 1;
    DB_RUN(db, DB_RESUME_PUT, resume->shard, resume->is_closed, resume->is_restored,
           &(point != NULL ? point : &none)->base);
    write_totals(db);
}

void db_resume_delete(struct db *db, uint64_t shard)
{
    struct db_resume before;
    if (db_resume_get(db, shard, &before)) {
        DB_RUN(db, DB_RESUME_DELETE, shard);
        db->archive.resumes--;
        write_totals(db);
    }
}

uint64_t db_resumes_restored(struct db *db)
{
    return DB_NUMBER(db, DB_RESUMES_RESTORED);
}

/* ---- deleted streams ---- */

void db_deleted_put(struct db *db, const Weir__DeletedStream *deleted)
{
    DB_RUN(db, DB_DELETED_PUT, deleted->stream->id, deleted->stream->name, deleted->deleted_ms,
           &deleted->base);
}

Weir__DeletedStream *db_deleted_find(struct db *db, const char *name, struct arena *arena)
{
    return db_message_in(db, DB_USE(db, DB_DELETED_FIND, name), &weir__deleted_stream__descriptor,
                         arena);
}

Weir__DeletedStream *db_deleted_next(struct db *db, uint32_t stream, struct arena *arena)
{
    return db_message_in(db, DB_USE(db, DB_DELETED_NEXT, stream), &weir__deleted_stream__descriptor,
                         arena);
}

bool db_deleted_exists(struct db *db, uint32_t stream)
{
    return DB_NUMBER(db, DB_DELETED_COUNT, stream) > 0;
}

void db_deleted_remove(struct db *db, uint32_t stream)
{
    DB_RUN(db, DB_DELETED_REMOVE, stream);
}

void db_deleted_expire(struct db *db, uint64_t keep_ms)
{
    DB_RUN(db, DB_DELETED_EXPIRE, difference(db->meta.time_ms, keep_ms));
}

void db_archive_lose_disks(struct db *db)
{
    DB_RUN(db, DB_DISKS_LOSE, DB_BOOT_OF_LOST_DISK);
}
