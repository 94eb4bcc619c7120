/* The stores of rejected records, and their extents (proto/schema/rejected.proto). Rows are returned
 * in the arena; NULL: there is none. Errors are sticky, as in db.h. */
#pragma once

#include "base/arena.h"
#include "proto/schema/rejected.pb-c.h"

struct db;

Weir__RejectedStore *db_rejected_get(struct db *db, uint32_t id, struct arena *arena);
/* The one with the lowest id above `after`. */
Weir__RejectedStore *db_rejected_next(struct db *db, uint32_t after, struct arena *arena);
/* The same among those of one definition. */
Weir__RejectedStore *db_rejected_next_of(struct db *db, uint64_t owner, uint32_t after,
                                         struct arena *arena);
/* One of the two ids of the source is 0. */
Weir__RejectedStore *db_rejected_find(struct db *db, uint64_t owner, uint32_t source_stream,
                                      uint64_t source_queue, struct arena *arena);
void db_rejected_put(struct db *db, const Weir__RejectedStore *row);
/* With its extents. */
void db_rejected_delete(struct db *db, uint32_t id);

/* The name of the stream or queue; NULL: it is deleted. */
const char *db_rejected_source(struct db *db, uint32_t source_stream, uint64_t source_queue,
                               struct arena *arena);

/* All of the store, by their first id. The list has room for `spare` more. */
Weir__RejectedExtent **db_extents(struct db *db, const Weir__RejectedStore *store, size_t spare,
                                  struct arena *arena, size_t *out_count);
void db_extent_put(struct db *db, uint32_t store, const Weir__RejectedExtent *row);
void db_extent_delete(struct db *db, uint32_t store, const Weir__RejectedExtent *row);
