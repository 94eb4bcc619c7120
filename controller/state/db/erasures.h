/* Erasures (proto/schema/erasure.proto). Rows are returned in the arena; NULL: there is none. Errors are
 * sticky, as in db.h. */
#pragma once

#include "base/arena.h"
#include "proto/schema/erasure.pb-c.h"

#define ERASURE_STAGE(name) WEIR__ERASURE__STAGE__##name

struct db;

/* The one with the lowest id above `after`; and the same among those that have not ended. */
Weir__Erasure *db_erasure_next(struct db *db, uint64_t after, struct arena *arena);
Weir__Erasure *db_erasure_next_open(struct db *db, uint64_t after, struct arena *arena);
Weir__Erasure *db_erasure_last(struct db *db, struct arena *arena);
/* The newest of the stream that is QUEUED. */
Weir__Erasure *db_erasure_queued(struct db *db, uint32_t stream, struct arena *arena);
void db_erasure_put(struct db *db, const Weir__Erasure *row);
/* Deletes those that have ended, but for the newest `kept` rows. */
void db_erasures_forget(struct db *db, uint32_t kept);

/* NOLINTBEGIN(bugprone-macro-parentheses): `row` is a name to declare */
#define FOR_EACH_OPEN_ERASURE(row, db, arena)                                  \
    for (Weir__Erasure *row = db_erasure_next_open(db, 0, arena); row != NULL; \
         row = db_erasure_next_open(db, row->id, arena))
/* NOLINTEND(bugprone-macro-parentheses) */
