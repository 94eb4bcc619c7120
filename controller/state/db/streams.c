#include "base/stream_name.h"
#include "controller/state/db/internal.h"

static bool read_stream(struct db *db, sqlite3_stmt *row, struct db_stream *out)
{
    struct db_stream s = {0};
    if (!DB_NEXT(db, row, s.id, s.name, s.state, s.created_ms, s.retention_hours, s.shard_count,
                 s.waiting)) {
        return false;
    }
    *out = s;
    return true;
}

bool db_stream_get(struct db *db, uint32_t id, struct db_stream *out)
{
    sqlite3_stmt *get = DB_USE(db, DB_STREAM_GET, id);
    return db_done(get, read_stream(db, get, out));
}

bool db_stream_find(struct db *db, const char *name, struct db_stream *out)
{
    if (stream_is_ledger(name)) {
        return false;
    }
    sqlite3_stmt *get = DB_USE(db, DB_STREAM_FIND, name);
    return db_done(get, read_stream(db, get, out));
}

void db_stream_put(struct db *db, const struct db_stream *stream)
{
    db_note(db, DB_KIND_STREAM, stream->id);
    DB_RUN(db, DB_STREAM_PUT, stream->id, stream->name, stream->state, stream->created_ms,
           stream->retention_hours, stream->shard_count, stream->waiting);
}

void db_stream_delete(struct db *db, uint32_t id)
{
    db_note(db, DB_KIND_DELETED_STREAM, id);
    const enum db_statement statements[] = {DB_SHARDS_DELETE, DB_REPLICAS_DELETE_RANGE,
                                            DB_LINEAGES_DELETE, DB_MOVES_DELETE};
    for (size_t i = 0; i < 4; i++) {
        DB_RUN(db, statements[i], db_shard_id(id, 0), db_shard_id(id + 1, 0));
    }
    DB_RUN(db, DB_STREAM_DELETE, id);
    DB_RUN(db, DB_ATTRIBUTES_DELETE, id);
    DB_RUN(db, DB_RESHARD_DELETE, id);
}

void db_stream_each(struct db *db, void (*visit)(const struct db_stream *stream, void *context),
                    void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_STREAM_EACH);
    for (struct db_stream stream; read_stream(db, each, &stream);) {
        visit(&stream, context);
    }
}

void db_stream_each_in_state(struct db *db, enum db_stream_state state,
                             void (*visit)(const struct db_stream *stream, void *context),
                             void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_STREAM_IN_STATE, state);
    for (struct db_stream stream; read_stream(db, each, &stream);) {
        visit(&stream, context);
    }
}

/* ---- deletions that brokers owe ---- */

void db_drop_put(struct db *db, struct db_replica replica, uint64_t shard)
{
    db->changes.drops = true;
    if (DB_NUMBER(db, DB_DISKS_ARE_LISTED, replica.broker) != 0) {
        DB_RUN(db, DB_DISK_DROP_PUT, replica.broker, replica.disk_gen, shard);
    } else {
        DB_RUN(db, DB_DROP_PUT, replica.broker, shard);
    }
}

bool db_drop_delete(struct db *db, uint32_t broker, uint32_t disk_gen, uint64_t shard)
{
    db_run(db, disk_gen == 0 ? DB_USE(db, DB_DROP_DELETE, broker, shard)
                             : DB_USE(db, DB_DISK_DROP_DELETE, broker, disk_gen, shard));
    bool was_there = db_has_changed_rows(db);
    db->changes.drops = db->changes.drops || was_there;
    return was_there;
}

void db_drops_forget(struct db *db)
{
    db->changes.drops = true;
    DB_RUN(db, DB_DROPS_FORGET);
    DB_RUN(db, DB_DISK_DROPS_FORGET);
}

size_t db_drops_get(struct db *db, uint32_t broker, uint32_t disk_gen, uint64_t after,
                    uint64_t *out_shards, size_t max)
{
    sqlite3_stmt *get = disk_gen == 0 ? DB_USE(db, DB_DROPS_GET, broker, after, max)
                                      : DB_USE(db, DB_DISK_DROPS_GET, broker, disk_gen, after, max);
    size_t count = 0;
    while (count < max && DB_NEXT(db, get, out_shards[count])) {
        count++;
    }
    (void)sqlite3_reset(get);
    return count;
}

bool db_stream_has_drops(struct db *db, uint32_t stream)
{
    uint64_t first = db_shard_id(stream, 0), end = db_shard_id(stream + 1, 0);
    return DB_NUMBER(db, DB_DROPS_OF_STREAM, first, end) != 0 ||
           DB_NUMBER(db, DB_DISK_DROPS_OF_STREAM, first, end) != 0;
}

/* ---- results of requests ---- */

bool db_request_get(struct db *db, const uint8_t request[DB_REQUEST_BYTES], struct db_result *out)
{
    sqlite3_stmt *get = DB_USE(db, DB_REQUEST_GET, bytes_of(request, DB_REQUEST_BYTES));
    struct db_result result = {0};
    struct bytes body = {0};
    uint32_t wire = 0;
    if (!DB_NEXT(db, get, wire, result.text, body)) {
        return false;
    }
    result.status = status_from_wire(wire);
    enum status status = buf_append(&result.body, body.data, body.size);
    (void)sqlite3_reset(get);
    if (status != STATUS_OK) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return false;
    }
    *out = result;
    return true;
}

void db_request_put(struct db *db, const uint8_t request[DB_REQUEST_BYTES],
                    const struct db_result *result)
{
    DB_RUN(db, DB_REQUEST_PUT, bytes_of(request, DB_REQUEST_BYTES), db->meta.time_ms,
           result->status, result->text, buf_bytes(&result->body));

    uint64_t kept = db_history_bound(db, DB_REQUESTS_MAX);
    DB_RUN(db, DB_REQUEST_TRIM, kept);
    if (db->meta.time_ms > DB_REQUEST_AGE_MS) {
        DB_RUN(db, DB_REQUEST_EXPIRE, db->meta.time_ms - DB_REQUEST_AGE_MS);
    }
}
