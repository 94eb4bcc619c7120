#include "controller/state/db/rejected.h"

#include "controller/state/db/internal.h"
#include "controller/state/db/queues.h"
#include "proto/schema/in_arena.h"

const char *const db_schema_rejected =
    "CREATE TABLE IF NOT EXISTS rejected_stores (\n"
    "  id    INTEGER PRIMARY KEY, -- of its stream\n"
    "  owner INTEGER NOT NULL,\n"
    "  row   BLOB NOT NULL        -- a RejectedStore\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS rejected_stores_by_owner ON rejected_stores (owner, id);\n"

    "CREATE TABLE IF NOT EXISTS rejected_extents (\n"
    "  store INTEGER NOT NULL,\n"
    "  first INTEGER NOT NULL,\n"
    "  row   BLOB NOT NULL -- a RejectedExtent\n"
    ") STRICT;\n"
    "CREATE UNIQUE INDEX IF NOT EXISTS rejected_extents_by_first ON rejected_extents (store, first);\n";

Weir__RejectedStore *db_rejected_get(struct db *db, uint32_t id, struct arena *arena)
{
    return db_message_in(db, DB_USE(db, DB_REJECTED_GET, id), &weir__rejected_store__descriptor,
                         arena);
}

Weir__RejectedStore *db_rejected_next(struct db *db, uint32_t after, struct arena *arena)
{
    return db_message_in(db, DB_USE(db, DB_REJECTED_NEXT, after), &weir__rejected_store__descriptor,
                         arena);
}

Weir__RejectedStore *db_rejected_next_of(struct db *db, uint64_t owner, uint32_t after,
                                         struct arena *arena)
{
    return db_message_in(db, DB_USE(db, DB_REJECTED_NEXT_OF, owner, after),
                         &weir__rejected_store__descriptor, arena);
}

Weir__RejectedStore *db_rejected_find(struct db *db, uint64_t owner, uint32_t source_stream,
                                      uint64_t source_queue, struct arena *arena)
{
    Weir__RejectedStore *row = db_rejected_next_of(db, owner, 0, arena);
    while (row != NULL &&
           (row->source_stream != source_stream || row->source_queue != source_queue)) {
        row = db_rejected_next_of(db, owner, row->id, arena);
    }
    return row;
}

void db_rejected_put(struct db *db, const Weir__RejectedStore *row)
{
    DB_RUN(db, DB_REJECTED_PUT, row->id, row->owner, &row->base);
}

void db_rejected_delete(struct db *db, uint32_t id)
{
    DB_RUN(db, DB_REJECTED_DELETE, id);
    DB_RUN(db, DB_EXTENTS_DELETE, id);
}

const char *db_rejected_source(struct db *db, uint32_t source_stream, uint64_t source_queue,
                               struct arena *arena)
{
    if (source_queue != 0) {
        const Weir__QueueRow *queue = db_queue_find(db, source_queue, "", arena);
        return queue != NULL ? queue->name : NULL;
    }
    struct db_stream stream;
    return db_stream_get(db, source_stream, &stream) && stream.state != DB_STREAM_DELETING
               ? (const char *)arena_copy(arena, bytes_of_string(stream.name)).data
               : NULL;
}

Weir__RejectedExtent **db_extents(struct db *db, const Weir__RejectedStore *store, size_t spare,
                                  struct arena *arena, size_t *out_count)
{
    Weir__RejectedExtent **rows = arena_take(arena, (store->extents + spare + 1) * sizeof(*rows));
    sqlite3_stmt *all = DB_USE(db, DB_EXTENTS, store->id);
    struct bytes packed = {0};
    for (*out_count = 0; DB_NEXT(db, all, packed);) {
        if (!arena->failed) {
            CHECK(*out_count < store->extents);
            rows[*out_count] =
                weir__rejected_extent__unpack(IN_ARENA(arena), packed.size, packed.data);
            *out_count += rows[*out_count] != NULL;
        }
    }
    return rows;
}

void db_extent_put(struct db *db, uint32_t store, const Weir__RejectedExtent *row)
{
    DB_RUN(db, DB_EXTENT_PUT, store, row->open->first, &row->base);
}

void db_extent_delete(struct db *db, uint32_t store, const Weir__RejectedExtent *row)
{
    DB_RUN(db, DB_EXTENT_DELETE, store, row->open->first);
}
