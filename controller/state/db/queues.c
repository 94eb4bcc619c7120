#include "controller/state/db/queues.h"

#include "base/minmax.h"
#include "controller/state/db/internal.h"
#include "proto/schema/in_arena.h"

const char *const db_schema_queues =
    "CREATE TABLE IF NOT EXISTS queues (\n"
    "  version     INTEGER PRIMARY KEY, -- of all queues, when this one last changed\n"
    "  id          INTEGER NOT NULL UNIQUE,\n"
    "  name        TEXT UNIQUE,         -- NULL: it is deleted\n"
    "  stream      INTEGER NOT NULL,    -- that it is over; 0: none\n"
    "  dead_letter TEXT NOT NULL,       -- the name of its dead-letter queue\n"
    "  drops       INTEGER NOT NULL,    -- parts that leaders have still to drop\n"
    "  key_status  INTEGER NOT NULL,    -- why its key could not be used\n"
    "  due_ms      INTEGER NOT NULL,    -- when a layout can be dropped; 0: none can\n"
    "  row         BLOB NOT NULL        -- a QueueRow (proto/schema/queue_rows.proto)\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS queues_by_stream ON queues (stream, name) WHERE stream > 0;\n"
    "CREATE INDEX IF NOT EXISTS queues_by_suffix ON queues (substr(name, instr(name, '/')))\n"
    "  WHERE stream > 0;\n"
    "CREATE INDEX IF NOT EXISTS queues_by_dead_letter ON queues (dead_letter, name)\n"
    "  WHERE dead_letter <> '';\n"
    "CREATE INDEX IF NOT EXISTS queues_by_due ON queues (due_ms) WHERE due_ms > 0;\n"
    "CREATE INDEX IF NOT EXISTS queues_with_drops ON queues (version) WHERE drops > 0;\n"
    "CREATE INDEX IF NOT EXISTS queues_without_key ON queues (version) WHERE key_status > 0;\n"
    "CREATE INDEX IF NOT EXISTS queues_gone ON queues (version) WHERE name IS NULL AND drops = 0;\n"

    "CREATE TABLE IF NOT EXISTS queue_totals ( -- struct db_queue_totals\n"
    "  id         INTEGER PRIMARY KEY CHECK (id = 1),\n"
    "  version    INTEGER NOT NULL,\n"
    "  forgotten  INTEGER NOT NULL,\n"
    "  count      INTEGER NOT NULL,\n"
    "  bytes      INTEGER NOT NULL,\n"
    "  tombstones INTEGER NOT NULL\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS ledgers ( -- struct db_ledger\n"
    "  stream    INTEGER PRIMARY KEY,\n"
    "  keep_s    INTEGER NOT NULL,\n"
    "  queue     INTEGER NOT NULL,\n"
    "  unused_ms INTEGER NOT NULL,\n"
    "  parts     INTEGER NOT NULL,\n"
    "  encrypted INTEGER NOT NULL,\n"
    "  restored  INTEGER NOT NULL,\n"
    "  key       TEXT NOT NULL\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS ledgers_by_kind ON ledgers (queue, key, keep_s);\n";

/* ---- totals ---- */

const struct db_queue_totals *db_queue_totals(const struct db *db)
{
    return &db->queues;
}

void db_queue_totals_read(struct db *db)
{
    struct db_queue_totals t = {0};
    (void)DB_ONE(db, DB_USE(db, DB_QUEUE_TOTALS_GET), t.version, t.forgotten, t.count, t.bytes,
                 t.tombstones);
    db->queues = t;
}

void db_queue_totals_write(struct db *db)
{
    const struct db_queue_totals *t = &db->queues;
    DB_RUN(db, DB_QUEUE_TOTALS_PUT, t->version, t->forgotten, t->count, t->bytes, t->tombstones);
}

/* Versions go on from the time in microseconds, which no count of changes has reached: not even one
 * that a restored backup lacks. */
static void restart_versions(struct db *db)
{
    db->queues.version = max_u64(db->queues.version + 1, db->meta.time_ms * 1000);
    db->queues.forgotten = db->queues.version;
}

uint64_t db_queue_version_take(struct db *db)
{
    if (db->queues.version == 0) {
        restart_versions(db);
    }
    return ++db->queues.version;
}

void db_queues_renew(struct db *db)
{
    if (db->queues.version != 0) { /* else an older release may apply this entry too */
        restart_versions(db);
        db_queue_totals_write(db);
        DB_RUN(db, DB_LEDGERS_RESTORED);
    }
}

void db_queues_clear(struct db *db, uint64_t version, uint64_t subscriptions)
{
    DB_RUN(db, DB_SUBSCRIPTIONS_CLEAR, subscriptions);
    if (sqlite3_exec(db->sql,
                     "DELETE FROM queues; DELETE FROM ledgers; DELETE FROM topics;"
                     "DELETE FROM topic_counts;"
                     "DELETE FROM topic_streams; UPDATE topic_totals SET topics = 0,"
                     "fifo_topics = 0, subscriptions = 0, pending = 0, bytes = 0",
                     NULL, NULL, NULL) != SQLITE_OK) {
        db_fail(db, "clearing the queues");
    }
    db_topic_totals_read(db);
    db->queues = (struct db_queue_totals){.version = max_u64(db->queues.version, version)};
    db_queues_renew(db);
}

/* ---- queues ---- */

void *db_message_in(struct db *db, sqlite3_stmt *statement,
                    const ProtobufCMessageDescriptor *descriptor, struct arena *arena)
{
    struct bytes packed = {0};
    if (!DB_NEXT(db, statement, packed)) {
        return NULL;
    }
    void *row = protobuf_c_message_unpack(descriptor, IN_ARENA(arena), packed.size, packed.data);
    (void)sqlite3_reset(statement);
    if (row == NULL && !(arena->failed && arena->limit != 0)) { /* a request's limit is no fault */
        db_abort(db, STATUS_NO_MEMORY, "a row is damaged, or out of memory");
    }
    return row;
}

static Weir__QueueRow *read_row(struct db *db, sqlite3_stmt *statement, struct arena *arena)
{
    return db_message_in(db, statement, &weir__queue_row__descriptor, arena);
}

Weir__QueueRow *db_queue_get(struct db *db, uint64_t id, struct arena *arena)
{
    return read_row(db, DB_USE(db, DB_QUEUE_GET, id), arena);
}

Weir__QueueRow *db_queue_find(struct db *db, uint64_t id, const char *name, struct arena *arena)
{
    Weir__QueueRow *row = id != 0 ? db_queue_get(db, id, arena)
                                  : read_row(db, DB_USE(db, DB_QUEUE_FIND, name), arena);
    return row == NULL || row->deleted || (id == 0 && row->topic != 0) ? NULL : row;
}

Weir__QueueRow *db_queue_next(struct db *db, const char *from, const char *after,
                              struct arena *arena)
{
    return read_row(db, DB_USE(db, DB_QUEUE_NEXT, from, after), arena);
}

Weir__QueueRow *db_queue_next_source(struct db *db, const char *dead_letter_queue,
                                     const char *after, struct arena *arena)
{
    return read_row(db, DB_USE(db, DB_QUEUE_NEXT_SOURCE, dead_letter_queue, after), arena);
}

Weir__QueueRow *db_queue_over(struct db *db, uint32_t stream, struct arena *arena)
{
    return read_row(db, DB_USE(db, DB_QUEUE_OVER, stream), arena);
}

bool db_queue_has_suffix(struct db *db, const char *suffix)
{
    return DB_NUMBER(db, DB_QUEUE_HAS_SUFFIX, suffix) != 0;
}

Weir__QueueRow *db_queue_due(struct db *db, uint64_t now_ms, struct arena *arena)
{
    return read_row(db, DB_USE(db, DB_QUEUE_DUE, now_ms), arena);
}

Weir__QueueRow *db_queue_since(struct db *db, enum db_queue_filter filter, uint64_t version,
                               struct arena *arena)
{
    static const enum db_statement statements[] = {
        [DB_QUEUES_ALL] = DB_QUEUE_SINCE,
        [DB_QUEUES_WITH_DROPS] = DB_QUEUE_WITH_DROPS,
        [DB_QUEUES_WITHOUT_KEY] = DB_QUEUE_WITHOUT_KEY,
        [DB_QUEUES_WITH_DUE] = DB_QUEUE_WITH_DUE,
    };
    return read_row(db, DB_USE(db, statements[filter], version), arena);
}

uint64_t db_queues_with_drops(struct db *db)
{
    return DB_NUMBER(db, DB_QUEUE_DROPS_COUNT);
}

void db_queue_put(struct db *db, Weir__QueueRow *row, uint64_t due_ms)
{
    struct db_queue_totals *t = &db->queues;
    bool was_live = false, was_tombstone = false;
    uint64_t old_bytes = 0;
    (void)DB_ONE(db, DB_USE(db, DB_QUEUE_COUNTED, row->id), was_live, was_tombstone, old_bytes);
    t->count -= was_live;
    t->bytes -= was_live ? old_bytes : 0;
    t->tombstones -= was_tombstone;

    row->version = db_queue_version_take(db);
    DB_RUN(db, DB_QUEUE_PUT, row->version, row->id, row->deleted ? "" : row->name,
           row->deleted ? 0 : row->stream, row->deleted ? "" : row->settings->dead_letter_queue,
           row->n_dropped, row->deleted ? 0 : row->key_status, due_ms, &row->base);
    t->count += !row->deleted;
    t->bytes += row->deleted ? 0 : weir__queue_row__get_packed_size(row);
    t->tombstones += row->deleted && row->n_dropped == 0;

    if (t->tombstones > db_history_bound(db, DB_QUEUE_TOMBSTONES_MAX)) {
        uint64_t oldest = DB_NUMBER(db, DB_QUEUE_OLDEST_GONE);
        DB_RUN(db, DB_QUEUE_FORGET, oldest);
        t->forgotten = max_u64(t->forgotten, oldest);
        t->tombstones--;
    }
    db_queue_totals_write(db);
}

/* ---- ledgers ---- */

static bool read_ledger(struct db *db, sqlite3_stmt *statement, struct db_ledger *out)
{
    return DB_ONE(db, statement, out->stream, out->keep_s, out->queue, out->unused_ms, out->parts,
                  out->is_encrypted, out->is_restored, out->key);
}

bool db_ledger_get(struct db *db, uint32_t stream, struct db_ledger *out)
{
    return read_ledger(db, DB_USE(db, DB_LEDGER_GET, stream), out);
}

bool db_ledger_next(struct db *db, uint32_t after, struct db_ledger *out)
{
    return read_ledger(db, DB_USE(db, DB_LEDGER_NEXT, after), out);
}

uint32_t db_ledger_emptiest(struct db *db, struct db_ledger *ledger)
{
    uint32_t count = 0, stream = 0;
    (void)DB_ONE(db,
                 DB_USE(db, DB_LEDGER_EMPTIEST, ledger->key, ledger->keep_s, ledger->is_encrypted),
                 count, stream);
    return count > 0 && db_ledger_get(db, stream, ledger) ? count : 0;
}

uint32_t db_ledger_unused(struct db *db, uint64_t since_ms)
{
    return (uint32_t)DB_NUMBER(db, DB_LEDGER_UNUSED, since_ms);
}

uint32_t db_ledger_count(struct db *db)
{
    return (uint32_t)DB_NUMBER(db, DB_LEDGER_COUNT);
}

void db_ledger_put(struct db *db, const struct db_ledger *ledger)
{
    db_counts_before_change(db, ledger->stream);
    DB_RUN(db, DB_LEDGER_PUT, ledger->stream, ledger->keep_s, ledger->queue, ledger->unused_ms,
           ledger->parts, ledger->is_encrypted, ledger->is_restored, ledger->key);
}

void db_ledger_delete(struct db *db, uint32_t stream)
{
    db_counts_before_change(db, stream);
    DB_RUN(db, DB_LEDGER_DELETE, stream);
}
