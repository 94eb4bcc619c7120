/* Consumer applications, their workers and their leases (docs/using/leases.md). None of it is in the
 * image that everybody watches. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "controller/state/db/internal.h"

const char *const db_schema_leases =
    "CREATE TABLE IF NOT EXISTS lease_numbers (\n"
    "  id   INTEGER PRIMARY KEY CHECK (id = 1),\n"
    "  next INTEGER NOT NULL -- ids and counters below were given out: none is ever used twice\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS lease_applications (\n"
    "  id         INTEGER PRIMARY KEY,\n"
    "  name       TEXT NOT NULL UNIQUE,\n"
    "  created_ms INTEGER NOT NULL\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS lease_streams (\n"
    "  application  INTEGER NOT NULL,\n"
    "  stream       INTEGER NOT NULL,\n"
    "  type         INTEGER NOT NULL, -- enum db_position_type: where the application began\n"
    "  timestamp_ms INTEGER NOT NULL,\n"
    "  next_shard   INTEGER NOT NULL, -- shards below were leased, or need not be\n"
    "  PRIMARY KEY (application, stream)\n"
    ") STRICT, WITHOUT ROWID;\n"

    "CREATE TABLE IF NOT EXISTS lease_workers (\n"
    "  id          INTEGER PRIMARY KEY,\n"
    "  application INTEGER NOT NULL,\n"
    "  name        TEXT NOT NULL,\n"
    "  incarnation BLOB NOT NULL,\n"
    "  joined_ms   INTEGER NOT NULL,\n"
    "  UNIQUE (application, name)\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS leases (\n"
    "  application   INTEGER NOT NULL,\n"
    "  shard         INTEGER NOT NULL, -- stream << 32 | number\n"
    "  worker        INTEGER NOT NULL, -- its owner; 0: none\n"
    "  counter       INTEGER NOT NULL, -- of this tenure alone\n"
    "  owned_ms      INTEGER NOT NULL, -- when it began\n"
    "  type          INTEGER NOT NULL, -- enum db_position_type: the checkpoint\n"
    "  record        INTEGER NOT NULL, -- offset\n"
    "  sub_sequence  INTEGER NOT NULL,\n"
    "  timestamp_ms  INTEGER NOT NULL,\n"
    "  pending_type  INTEGER NOT NULL, -- the pending checkpoint; -1: none\n"
    "  pending_record       INTEGER NOT NULL,\n"
    "  pending_sub_sequence INTEGER NOT NULL,\n"
    "  checkpoint_ms INTEGER NOT NULL, -- when; 0: never\n"
    "  PRIMARY KEY (application, shard)\n"
    ") STRICT, WITHOUT ROWID;\n"
    "CREATE INDEX IF NOT EXISTS leases_of_workers ON leases (application, worker, shard);\n"

    "CREATE TABLE IF NOT EXISTS lease_notes (\n"
    "  application INTEGER NOT NULL,\n"
    "  shard       INTEGER NOT NULL,\n"
    "  note        BLOB NOT NULL,    -- of the pending checkpoint, if the lease has one\n"
    "  PRIMARY KEY (application, shard)\n"
    ") STRICT, WITHOUT ROWID;\n";

uint64_t db_lease_number_take(struct db *db)
{
    uint64_t number = 1;
    (void)DB_ONE(db, DB_USE(db, DB_LEASE_NUMBER_TAKE), number);
    return number;
}

static void note_application(struct db *db, uint64_t id)
{
    if (!db_ids_insert(&db->changes.applications, id)) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    }
}

static void note_lease(struct db *db, uint64_t application, uint64_t shard)
{
    struct db_lease_keys *keys = &db->changes.leases;
    if (!ARRAY_ROOM(keys->key, keys->count, keys->capacity)) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    keys->key[keys->count++] = (struct db_lease_key){.application = application, .shard = shard};
}

/* ---- applications ---- */

static bool read_application(struct db *db, sqlite3_stmt *get, struct db_application *out)
{
    struct db_application row = {0};
    if (!DB_NEXT(db, get, row.id, row.name, row.created_ms)) {
        return false;
    }
    *out = row;
    return true;
}

bool db_application_get(struct db *db, uint64_t id, struct db_application *out)
{
    sqlite3_stmt *get = DB_USE(db, DB_APPLICATION_GET, id);
    return db_done(get, read_application(db, get, out));
}

bool db_application_find(struct db *db, const char *name, struct db_application *out)
{
    sqlite3_stmt *get = DB_USE(db, DB_APPLICATION_FIND, name);
    return db_done(get, read_application(db, get, out));
}

void db_application_put(struct db *db, const struct db_application *application)
{
    note_application(db, application->id);
    DB_RUN(db, DB_APPLICATION_PUT, application->id, application->name, application->created_ms);
}

void db_application_delete(struct db *db, uint64_t id)
{
    note_application(db, id);
    static const enum db_statement steps[] = {DB_LEASES_DELETE, DB_LEASE_NOTES_DELETE,
                                              DB_LEASE_WORKERS_DELETE, DB_LEASE_STREAMS_DELETE,
                                              DB_APPLICATION_DELETE};
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        DB_RUN(db, steps[i], id);
    }
}

void db_application_each(struct db *db,
                         void (*visit)(const struct db_application *application, void *context),
                         void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_APPLICATION_EACH);
    for (struct db_application application; read_application(db, each, &application);) {
        visit(&application, context);
    }
}

uint64_t db_application_count(struct db *db)
{
    return DB_NUMBER(db, DB_APPLICATION_COUNT);
}

/* ---- streams of an application ---- */

static bool read_stream(struct db *db, sqlite3_stmt *get, struct db_lease_stream *out)
{
    struct db_lease_stream row = {0};
    if (!DB_NEXT(db, get, row.stream, row.initial.type, row.initial.timestamp_ms, row.next_shard)) {
        return false;
    }
    *out = row;
    return true;
}

bool db_lease_stream_get(struct db *db, uint64_t application, uint32_t stream,
                         struct db_lease_stream *out)
{
    sqlite3_stmt *get = DB_USE(db, DB_LEASE_STREAM_GET, application, stream);
    return db_done(get, read_stream(db, get, out));
}

void db_lease_stream_put(struct db *db, uint64_t application, const struct db_lease_stream *stream)
{
    note_application(db, application);
    DB_RUN(db, DB_LEASE_STREAM_PUT, application, stream->stream, stream->initial.type,
           stream->initial.timestamp_ms, stream->next_shard);
}

void db_lease_stream_delete(struct db *db, uint64_t application, uint32_t stream)
{
    note_application(db, application);
    DB_RUN(db, DB_LEASE_STREAM_DELETE, application, stream);
}

void db_lease_stream_each(struct db *db, uint64_t application,
                          void (*visit)(const struct db_lease_stream *stream, void *context),
                          void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_LEASE_STREAM_EACH, application);
    for (struct db_lease_stream stream; read_stream(db, each, &stream);) {
        visit(&stream, context);
    }
}

uint64_t db_lease_stream_count(struct db *db, uint64_t application)
{
    return DB_NUMBER(db, DB_LEASE_STREAM_COUNT, application);
}

/* ---- workers ---- */

static bool read_worker(struct db *db, sqlite3_stmt *get, struct db_lease_worker *out)
{
    struct db_lease_worker row = {0};
    if (!DB_NEXT(db, get, row.id, row.application, row.name, row.incarnation, row.joined_ms)) {
        return false;
    }
    *out = row;
    return true;
}

bool db_lease_worker_get(struct db *db, uint64_t id, struct db_lease_worker *out)
{
    sqlite3_stmt *get = DB_USE(db, DB_LEASE_WORKER_GET, id);
    return db_done(get, read_worker(db, get, out));
}

bool db_lease_worker_find(struct db *db, uint64_t application, const char *name,
                          struct db_lease_worker *out)
{
    sqlite3_stmt *get = DB_USE(db, DB_LEASE_WORKER_FIND, application, name);
    return db_done(get, read_worker(db, get, out));
}

void db_lease_worker_put(struct db *db, const struct db_lease_worker *worker)
{
    note_application(db, worker->application);
    DB_RUN(db, DB_LEASE_WORKER_PUT, worker->id, worker->application, worker->name,
           bytes_of(worker->incarnation, sizeof(worker->incarnation)), worker->joined_ms);
}

void db_lease_worker_delete(struct db *db, const struct db_lease_worker *worker)
{
    note_application(db, worker->application);
    DB_RUN(db, DB_LEASE_WORKER_DELETE, worker->id);
}

void db_lease_worker_each(struct db *db, uint64_t application,
                          void (*visit)(const struct db_lease_worker *worker, void *context),
                          void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_LEASE_WORKER_EACH, application);
    for (struct db_lease_worker worker; read_worker(db, each, &worker);) {
        visit(&worker, context);
    }
}

uint64_t db_lease_worker_count(struct db *db, uint64_t application)
{
    return DB_NUMBER(db, DB_LEASE_WORKER_COUNT, application);
}

/* ---- leases ---- */

/* The first with a shard in [first, end). The statement is reset before this returns, so that the
 * caller may change rows. */
static bool lease_next(struct db *db, uint64_t application, uint64_t first, uint64_t end,
                       struct db_lease *out)
{
    struct db_lease l = {0};
    struct db_position *at = &l.checkpoint, pending = {0};
    int64_t pending_type = -1;
    if (!DB_ONE(db, DB_USE(db, DB_LEASE_NEXT, application, first, end), l.application, l.shard,
                l.worker, l.counter, l.owned_ms, at->type, at->offset, at->sub_sequence,
                at->timestamp_ms, pending_type, pending.offset, pending.sub_sequence,
                l.checkpoint_ms)) {
        return false;
    }
    if (at->type != DB_AT_OFFSET) {
        l.flags = (uint32_t)(at->offset & ((1U << DB_LEASE_FLAG_BITS) - 1));
        l.origin = at->offset >> DB_LEASE_FLAG_BITS;
        at->offset = 0;
    }
    l.has_pending = pending_type >= 0;
    if (l.has_pending) {
        l.pending = pending;
        l.pending.type = (enum db_position_type)pending_type;
    }
    *out = l;
    return true;
}

bool db_lease_get(struct db *db, uint64_t application, uint64_t shard, struct db_lease *out)
{
    return shard < INT64_MAX && lease_next(db, application, shard, shard + 1, out);
}

bool db_lease_of_worker(struct db *db, uint64_t application, uint64_t worker, uint64_t from,
                        struct db_lease *out)
{
    uint64_t shard = 0;
    return DB_ONE(db, DB_USE(db, DB_LEASE_OF_WORKER, application, worker, from), shard) &&
           db_lease_get(db, application, shard, out);
}

void db_lease_put(struct db *db, const struct db_lease *lease)
{
    const struct db_position *at = &lease->checkpoint, none = {0};
    const struct db_position *pending = lease->has_pending ? &lease->pending : &none;
    int64_t pending_type = lease->has_pending ? (int64_t)pending->type : -1;
    uint64_t offset = at->type != DB_AT_OFFSET && lease->flags != 0
                          ? lease->origin << DB_LEASE_FLAG_BITS | lease->flags
                          : at->offset;
    note_lease(db, lease->application, lease->shard);
    DB_RUN(db, DB_LEASE_PUT, lease->application, lease->shard, lease->worker, lease->counter,
           lease->owned_ms, at->type, offset, at->sub_sequence, at->timestamp_ms, pending_type,
           pending->offset, pending->sub_sequence, lease->checkpoint_ms);
}

void db_lease_delete(struct db *db, uint64_t application, uint64_t shard)
{
    note_lease(db, application, shard);
    DB_RUN(db, DB_LEASE_DELETE, application, shard);
    const uint64_t memo = shard | DB_LEASE_MEMO;
    DB_RUN(db, DB_LEASE_NOTE_DELETE, application, memo);
    DB_RUN(db, DB_LEASE_NOTE_DELETE, application, shard);
}

void db_lease_note_put(struct db *db, uint64_t application, uint64_t shard, struct bytes note)
{
    CHECK(note.size <= DB_LEASE_NOTE_BYTES);
    if (note.size == 0) {
        DB_RUN(db, DB_LEASE_NOTE_DELETE, application, shard);
        return;
    }
    DB_RUN(db, DB_LEASE_NOTE_PUT, application, shard, note);
}

size_t db_lease_note_get(struct db *db, uint64_t application, uint64_t shard,
                         uint8_t out[DB_LEASE_NOTE_BYTES])
{
    sqlite3_stmt *get = DB_USE(db, DB_LEASE_NOTE_GET, application, shard);
    struct bytes note = {0};
    size_t size = DB_NEXT(db, get, note) && note.size <= DB_LEASE_NOTE_BYTES ? note.size : 0;
    if (size > 0) {
        memcpy(out, note.data, size);
    }
    (void)sqlite3_reset(get);
    return size;
}

void db_lease_each(struct db *db, uint64_t application, uint64_t first, uint64_t end,
                   bool (*visit)(const struct db_lease *lease, void *context), void *context)
{
    struct db_lease lease;
    while (first < end && lease_next(db, application, first, end, &lease) &&
           visit(&lease, context)) {
        first = lease.shard + 1;
    }
}
