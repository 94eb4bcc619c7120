/* What is left to be learnt after a backup was restored (db_renew()), and the settings of automatic
 * balancing: rows that no other row refers to. */
#include "controller/state/db/internal.h"

const char *const db_schema_balance =
    "CREATE TABLE IF NOT EXISTS balance (\n"
    "  id       INTEGER PRIMARY KEY CHECK (id = 1),\n"
    "  settings BLOB NOT NULL        -- a BalanceSettings (proto/schema/balance.proto)\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS restored (\n"
    "  broker  INTEGER PRIMARY KEY, -- has not told what it holds since a backup was restored;\n"
    "                               -- 0: no shard has been led since; -1: all brokers are lost\n"
    "  version INTEGER NOT NULL     -- of the metadata image that it must know; 0: none yet\n"
    ") STRICT;\n";

#define SINCE_MS UINT64_C(1767225600000) /* 2026 began */
enum { SECONDS_MAX = 1 << 30 /* in 2060; later, and with a clock that is far off, numbers jump */ };

bool db_is_to_be_renewed(const struct db *db)
{
    return db->is_to_be_renewed;
}

static uint64_t renewed(const struct db *db, uint64_t old, int shift, uint64_t jump, uint64_t max)
{
    uint64_t time_ms = db->meta.time_ms;
    uint64_t seconds = time_ms > SINCE_MS ? (time_ms - SINCE_MS) / 1000 : 0;
    uint64_t now = seconds < SECONDS_MAX ? seconds << shift : 0;
    return now > old ? now : old < max - jump ? old + jump : old;
}

void db_renew_numbers(struct db *db)
{
    CHECK(db->in_transaction && db->is_to_be_renewed);
    struct db_meta *m = &db->meta;
    m->next_stream = (uint32_t)renewed(db, m->next_stream, 0, 1 << 12, INT32_MAX);
    m->next_producer = renewed(db, m->next_producer, 26, UINT64_C(1) << 40, INT64_MAX);
    m->version = renewed(db, m->version, 20, UINT64_C(1) << 40, INT64_MAX);
    DB_RUN(db, DB_RESTORED_RENEW, m->version);
    db->is_to_be_renewed = false;
    db->changed = db->changes.renewed = true;
}

uint64_t db_restored_about_ms(const struct db *db)
{
    if (db->meta.applied_index < DB_RENEW_ENTRIES) {
        return 0;
    }
    uint64_t ms = SINCE_MS + (db->meta.version >> 20) * 1000;
    return ms < db->meta.time_ms ? ms : db->meta.time_ms;
}

bool db_renew_lease_numbers(struct db *db)
{
    uint64_t version;
    if (!DB_ONE(db, DB_USE(db, DB_RESTORED_GET, (int)DB_RESTORED_WITH_ESCROW), version)) {
        return false;
    }
    uint64_t next = renewed(db, db_lease_number_take(db), 16, UINT64_C(1) << 32, INT64_MAX);
    DB_RUN(db, DB_LEASE_NUMBER_SET, next);
    return true;
}

bool db_escrow_take_due(struct db *db)
{
    uint64_t version;
    DB_RUN(db, DB_RESTORED_DELETE, (int)DB_RESTORED_WITH_ESCROW);
    return db_has_changed_rows(db) &&
           !DB_ONE(db, DB_USE(db, DB_RESTORED_GET, (int)DB_RESTORED_FROM_ARCHIVE), version);
}

void db_permissions_clear(struct db *db)
{
    db->changes.for_archive = true;
    DB_RUN(db, DB_RIGHTS_CLEAR);
    DB_RUN(db, DB_KEY_CLEAR);
    DB_RUN(db, DB_RING_CLEAR);
}

void db_key_uses_drop_orphans(struct db *db)
{
    DB_RUN(db, DB_KEY_USE_ORPHANS);
}

bool db_recalls(const struct db *db)
{
    return db->recalls;
}

void db_recalls_end(struct db *db)
{
    if (db->recalls) {
        db_restored_told(db, 0);
        db->recalls = false;
    }
}

uint32_t db_renewed_epoch(const struct db *db, uint32_t epoch)
{
    return (uint32_t)renewed(db, epoch, 0, 1 << 20, UINT32_MAX);
}

bool db_restored_waits(struct db *db, uint32_t broker, uint64_t *out_version)
{
    return DB_ONE(db, DB_USE(db, DB_RESTORED_GET, broker), *out_version);
}

void db_restored_told(struct db *db, uint32_t broker)
{
    DB_RUN(db, DB_RESTORED_DELETE, broker);
}

size_t db_restored_each(struct db *db, uint32_t *out_brokers, size_t max)
{
    sqlite3_stmt *each = DB_USE(db, DB_RESTORED_EACH);
    size_t count = 0;
    while (count < max && DB_NEXT(db, each, out_brokers[count])) {
        count++;
    }
    (void)sqlite3_reset(each);
    return count;
}
