#include "controller/state/db/erasures.h"

#include "controller/state/db/internal.h"

const char *const db_schema_erasures =
    "CREATE TABLE IF NOT EXISTS erasures (\n"
    "  id      INTEGER PRIMARY KEY,\n"
    "  is_open INTEGER NOT NULL,\n"
    "  row     BLOB NOT NULL -- an Erasure\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS erasures_open ON erasures (id) WHERE is_open;\n";

Weir__Erasure *db_erasure_next(struct db *db, uint64_t after, struct arena *arena)
{
    return db_message_in(db, DB_USE(db, DB_ERASURE_NEXT, after), &weir__erasure__descriptor, arena);
}

Weir__Erasure *db_erasure_next_open(struct db *db, uint64_t after, struct arena *arena)
{
    return db_message_in(db, DB_USE(db, DB_ERASURE_NEXT_OPEN, after), &weir__erasure__descriptor,
                         arena);
}

Weir__Erasure *db_erasure_last(struct db *db, struct arena *arena)
{
    return db_message_in(db, DB_USE(db, DB_ERASURE_LAST, 0), &weir__erasure__descriptor, arena);
}

Weir__Erasure *db_erasure_queued(struct db *db, uint32_t stream, struct arena *arena)
{
    Weir__Erasure *found = NULL;
    FOR_EACH_OPEN_ERASURE(row, db, arena)
    {
        found = row->stream == stream && row->stage == ERASURE_STAGE(QUEUED) ? row : found;
    }
    return found;
}

void db_erasure_put(struct db *db, const Weir__Erasure *row)
{
    DB_RUN(db, DB_ERASURE_PUT, row->id, (uint32_t)(row->stage != ERASURE_STAGE(ENDED)), &row->base);
}

void db_erasures_forget(struct db *db, uint32_t kept)
{
    DB_RUN(db, DB_ERASURES_FORGET, kept);
}
