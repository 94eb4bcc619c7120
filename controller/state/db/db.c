#include "controller/state/db/db.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/formats.h"
#include "base/minmax.h"
#include "controller/state/db/internal.h"

/* ---- failures ---- */

void db_fail(struct db *db, const char *what)
{
    if (!db->failed) {
        db->failed = true;
        int code = sqlite3_errcode(db->sql);
        enum status status = code == SQLITE_FULL                               ? STATUS_DISK_FULL
                             : code == SQLITE_NOMEM                            ? STATUS_NO_MEMORY
                             : code == SQLITE_CORRUPT || code == SQLITE_NOTADB ? STATUS_CORRUPT
                                                                               : STATUS_IO;
        /* The reason first: a statement may be longer than the text. */
        (void)error_set(&db->error, status, "%s: %s: %s", db->path, sqlite3_errmsg(db->sql), what);
    }
}

const struct error *db_error(const struct db *db)
{
    return &db->error;
}

void db_abort(struct db *db, enum status status, const char *text)
{
    CHECK(status != STATUS_OK);
    if (!db->failed) {
        db->failed = true;
        (void)error_set(&db->error, status, "%s: %s", db->path, text);
    }
}

/* ---- changes ---- */

bool db_ids_insert(struct db_ids *ids, uint64_t id)
{
    ARRAY_SEARCH(size_t, low, ids->count, ids->id[low] < id);
    if (low < ids->count && ids->id[low] == id) {
        return true;
    }
    if (!ARRAY_ROOM(ids->id, ids->count, ids->capacity)) {
        return false;
    }
    memmove(ids->id + low + 1, ids->id + low, (ids->count - low) * sizeof(*ids->id));
    ids->id[low] = id;
    ids->count++;
    return true;
}

void db_note(struct db *db, enum db_kind kind, uint64_t id)
{
    CHECK(db->in_transaction);
    struct db_ids *ids = kind == DB_KIND_BROKER   ? &db->changes.brokers
                         : kind == DB_KIND_STREAM ? &db->changes.streams
                         : kind == DB_KIND_SHARD  ? &db->changes.shards
                                                  : &db->changes.deleted_streams;
    db->changed = true;
    if (kind != DB_KIND_BROKER) {
        db_counts_before_change(db, (uint32_t)(kind == DB_KIND_SHARD ? id >> 32 : id));
    }
    if (!db_ids_insert(ids, id)) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    }
}

struct db_changes *db_changes(struct db *db)
{
    return &db->changes;
}

bool db_changes_any(const struct db_changes *changes)
{
    return changes->brokers.count > 0 || changes->streams.count > 0 || changes->shards.count > 0 ||
           changes->deleted_streams.count > 0 || changes->drops || changes->settings ||
           changes->renewed;
}

void db_changes_clear(struct db_changes *changes)
{
    changes->brokers.count = changes->streams.count = 0;
    changes->shards.count = changes->deleted_streams.count = 0;
    changes->drops = changes->settings = changes->renewed = changes->for_archive = false;
    changes->applications.count = changes->leases.count = 0;
}

static void changes_release(struct db_changes *changes)
{
    free(changes->brokers.id);
    free(changes->streams.id);
    free(changes->shards.id);
    free(changes->deleted_streams.id);
    free(changes->applications.id);
    free(changes->leases.key);
}

/* ---- the transaction and the meta row ---- */

const struct db_meta *db_meta(const struct db *db)
{
    return &db->meta;
}

static void meta_write(struct db *db)
{
    const struct db_meta *m = &db->meta;
    DB_RUN(db, DB_META_PUT, DB_FORMAT, m->applied_index, m->version, m->time_ms, m->state_hash,
           m->next_producer, m->next_stream,
           bytes_of(m->cluster, m->has_cluster ? CLUSTER_ID_BYTES : 0));
}

static void meta_read(struct db *db)
{
    struct db_meta m = {.next_producer = 1, .next_stream = 1};
    (void)DB_ONE(db, DB_USE(db, DB_META_GET), m.applied_index, m.version, m.time_ms, m.state_hash,
                 m.next_producer, m.next_stream, m.has_cluster, m.cluster);
    db->meta = m;
    db_queue_totals_read(db);
    db_topic_totals_read(db);
    db_archive_totals_read(db);
    uint64_t version = 0;
    db->recalls = db_restored_waits(db, 0, &version);
    db->is_to_be_renewed = db->recalls && version == 0;
}

void db_begin(struct db *db)
{
    CHECK(!db->in_transaction);
    db->in_transaction = true;
    db->changed = false;
    if (!db->is_gathered) {
        DB_RUN(db, DB_BEGIN);
    }
}

void db_gather(struct db *db)
{
    if (!db->is_gathered) {
        db_begin(db);
        db->in_transaction = false;
        db->is_gathered = true;
    }
}

void db_gather_end(struct db *db)
{
    CHECK(!db->in_transaction);
    if (db->is_gathered) {
        db->is_gathered = false;
        DB_RUN(db, DB_COMMIT);
    }
}

void db_reads_begin(struct db *db)
{
    CHECK(!db->in_transaction);
    if (!db->is_gathered) {
        DB_RUN(db, DB_BEGIN_READS);
    }
}

void db_reads_end(struct db *db)
{
    CHECK(!db->in_transaction);
    if (!db->is_gathered) {
        DB_RUN(db, DB_COMMIT);
    }
}

uint64_t db_mixed(uint64_t x)
{
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9u;
    x = (x ^ x >> 27) * 0x94d049bb133111ebu;
    return x ^ x >> 31;
}

enum status db_commit(struct db *db, uint64_t index, uint32_t mix, struct error *error)
{
    CHECK(db->in_transaction);
    CHECK(index > db->meta.applied_index);
    db->meta.applied_index = index;
    db->meta.version += db->changed ? 1 : 0;
    db->meta.state_hash = db_mixed(db_mixed(db->meta.state_hash ^ index) + mix);
    meta_write(db);
    if (!db->is_gathered) {
        DB_RUN(db, DB_COMMIT);
    }
    db->in_transaction = false;
    if (db->failed) {
        return error_set(error, db->error.status, "%s", db->error.text);
    }
    return STATUS_OK;
}

uint64_t db_next_version(const struct db *db)
{
    return db->meta.version + (db->changed ? 1 : 0);
}

uint64_t db_history_bound(const struct db *db, uint64_t usual)
{
    return max_u64(usual / max_u64(db->history_divisor, 1), 1);
}

void db_history_divide(struct db *db, uint32_t divisor)
{
    db->history_divisor = divisor;
}

void db_time_advance(struct db *db, uint64_t time_ms)
{
    CHECK(db->in_transaction);
    /* SQLite's integers are signed. */
    if (time_ms > db->meta.time_ms && time_ms <= INT64_MAX) {
        db->meta.time_ms = time_ms;
    }
    db->command_ms = time_ms < db->meta.time_ms ? time_ms : db->meta.time_ms;
}

uint64_t db_command_ms(const struct db *db)
{
    return db->command_ms;
}

void db_cluster_set(struct db *db, const uint8_t cluster[CLUSTER_ID_BYTES])
{
    CHECK(db->in_transaction);
    db->meta.has_cluster = true;
    memcpy(db->meta.cluster, cluster, CLUSTER_ID_BYTES);
    db->changed = true;
}

uint32_t db_stream_id_take(struct db *db)
{
    CHECK(db->in_transaction);
    CHECK(db->meta.next_stream < INT32_MAX); /* a shard's id is a positive number for SQLite */
    return db->meta.next_stream++;
}

uint64_t db_producers_take(struct db *db, uint64_t count)
{
    CHECK(db->in_transaction);
    CHECK(count <= INT64_MAX - db->meta.next_producer);
    uint64_t first = db->meta.next_producer;
    db->meta.next_producer += count;
    return first;
}

/* ---- open and close ---- */

void db_prepare_library(void)
{
    (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0); /* counting takes a lock at each allocation */
}

enum status db_connect(const char *path, enum db_use use, sqlite3 **out, struct error *error)
{
    sqlite3 *sql = NULL;
    int flags =
        SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX | (use == DB_USE_HOME ? SQLITE_OPEN_CREATE : 0);
    int code = sqlite3_open_v2(path, &sql, flags, NULL);
    if (code == SQLITE_OK) {
        (void)sqlite3_busy_timeout(sql, DB_BUSY_MS);
        code = sqlite3_exec(sql,
                            "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;"
                            "PRAGMA wal_autocheckpoint = 0; PRAGMA trusted_schema = OFF;",
                            NULL, NULL, NULL);
    }
    if (code == SQLITE_OK) {
        /* In KiB. The larger holds ten thousand leases and more. */
        const char *cache =
            use == DB_USE_HOME ? "PRAGMA cache_size = -32768" : "PRAGMA cache_size = -256";
        code = sqlite3_exec(sql, cache, NULL, NULL, NULL);
    }
    if (code != SQLITE_OK) {
        enum status status =
            code == SQLITE_NOTADB || code == SQLITE_CORRUPT ? STATUS_CORRUPT : STATUS_IO;
        status = error_set(error, status, "%s: cannot open the database: %s", path,
                           sql == NULL ? sqlite3_errstr(code) : sqlite3_errmsg(sql));
        (void)sqlite3_close(sql);
        return status;
    }
    *out = sql;
    return STATUS_OK;
}

static int on_wal(void *data, sqlite3 *sql, const char *name, int pages)
{
    (void)sql;
    (void)name;
    ((struct db *)data)->wal_pages = (uint32_t)pages;
    return SQLITE_OK;
}

enum status db_upgrade(struct db *db, struct error *error)
{
    char sql[128];
    (void)snprintf(sql, sizeof(sql), "PRAGMA application_id = %d; PRAGMA user_version = %d;",
                   DB_APPLICATION_ID, DB_FORMAT);
    const char *const steps[] = {"BEGIN",
                                 db_schema,
                                 db_schema_account,
                                 db_schema_lineage,
                                 db_schema_leases,
                                 db_schema_moves,
                                 db_schema_disks,
                                 db_schema_balance,
                                 db_schema_definitions,
                                 db_schema_tables,
                                 db_schema_events,
                                 db_schema_queues,
                                 db_schema_topics,
                                 db_schema_archive,
                                 db_schema_flows,
                                 db_schema_rejected,
                                 db_schema_erasures,
                                 db_schema_usage,
                                 db_schema_mentions,
                                 db_schema_kafka_groups,
                                 sql,
                                 "COMMIT"};
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        if (sqlite3_exec(db->sql, steps[i], NULL, NULL, NULL) != SQLITE_OK) {
            return error_set(error, STATUS_IO, "%s: cannot create the tables: %s", db->path,
                             sqlite3_errmsg(db->sql));
        }
    }
    return STATUS_OK;
}

/* Those that are not prepared yet. False: a table is missing, or the file is damaged. */
static bool prepare_statements(struct db *db)
{
    for (size_t i = 0; i < DB_STATEMENT_COUNT; i++) {
        if (db->statement[i] == NULL &&
            sqlite3_prepare_v3(db->sql, db_statements[i], -1, SQLITE_PREPARE_PERSISTENT,
                               &db->statement[i], NULL) != SQLITE_OK) {
            return false;
        }
    }
    return true;
}

/* Makes the tables of a new file; refuses a file of somebody else or of a later version. */
static enum status prepare_tables(struct db *db, struct error *error)
{
    uint64_t application = 0, format = 0;
    const char *const pragmas[] = {"PRAGMA application_id", "PRAGMA user_version"};
    uint64_t *const values[] = {&application, &format};
    for (size_t i = 0; i < 2; i++) {
        sqlite3_stmt *get = NULL;
        if (sqlite3_prepare_v2(db->sql, pragmas[i], -1, &get, NULL) == SQLITE_OK &&
            sqlite3_step(get) == SQLITE_ROW) {
            *values[i] = (uint64_t)sqlite3_column_int64(get, 0);
        }
        (void)sqlite3_finalize(get);
    }
    if (application != 0 && application != DB_APPLICATION_ID) {
        return error_set(error, STATUS_CORRUPT, "%s: is not a database of Weir", db->path);
    }
    if (format > DB_FORMAT || (format != 0 && format < OLDEST_STATE)) {
        return format_refuse(error, db->path, format, DB_FORMAT, OLDEST_STATE);
    }
    /* A format gains the tables and indexes that an older program does not need. */
    if (format < DB_FORMAT ||
        sqlite3_exec(db->sql,
                     "SELECT 1 FROM key_uses, broker_disks, archive_rows, archive_deleted, "
                     "broker_listeners, flow_counts, flow_lanes, flow_minutes, flow_losses, "
                     "usage_resources, usage_rows, usage_amounts, usage_marks, "
                     "kafka_groups, kafka_members, kafka_offsets, kafka_totals, "
                     "streams INDEXED BY streams_by_state WHERE streams.state = 0 LIMIT 0; "
                     "SELECT 1 " DB_FROM_PASSWORDS " LIMIT 0; "
                     "SELECT 1 " DB_FROM_MENTIONS("topics", "row") " LIMIT 0",
                     NULL, NULL, NULL) != SQLITE_OK ||
        !prepare_statements(db)) {
        enum status status = db_upgrade(db, error);
        if (status != STATUS_OK) {
            return status;
        }
        if (!prepare_statements(db)) {
            return error_set(error, STATUS_CORRUPT, "%s: %s", db->path, sqlite3_errmsg(db->sql));
        }
    }
    return STATUS_OK;
}

enum status db_open(const char *path, struct db **out, struct error *error)
{
    struct db *db = calloc(1, sizeof(*db));
    if (db == NULL || (db->path = strdup(path)) == NULL || (db->told = db_told_new()) == NULL) {
        if (db != NULL) {
            free(db->path);
        }
        free(db);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = db_connect(path, DB_USE_HOME, &db->sql, error);
    if (status == STATUS_OK) {
        (void)sqlite3_wal_hook(db->sql, on_wal, db);
        status = prepare_tables(db, error);
    }
    if (status == STATUS_OK) {
        meta_read(db);
        if (db->failed) {
            status = error_set(error, db->error.status, "%s", db->error.text);
        }
    }
    if (status != STATUS_OK) {
        db_close(db);
        return status;
    }
    *out = db;
    return STATUS_OK;
}

void db_close(struct db *db)
{
    if (db == NULL) {
        return;
    }
    for (size_t i = 0; i < DB_STATEMENT_COUNT; i++) {
        (void)sqlite3_finalize(db->statement[i]);
    }
    (void)sqlite3_close(db->sql);
    changes_release(&db->changes);
    db_tables_forget(db);
    db_counts_forget(db);
    free(db->path);
    free(db->told);
    free(db);
}

uint32_t db_wal_pages(const struct db *db)
{
    return db->wal_pages;
}

void db_reload(struct db *db)
{
    db_changes_clear(&db->changes);
    db_tables_forget(db);
    db_counts_forget(db);
    meta_read(db);
}
