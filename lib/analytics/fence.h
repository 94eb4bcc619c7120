/* Workers up to bc0af23f would run any stored SQL under their own rules. So from this revision of the
 * definition on, the SQL ends with a statement that they reject. Clients of those releases can still
 * read the definition and write it back. Pure. */
#pragma once

#include "base/arena.h"

#define SQL_FENCE "\n;NEEDS_A_NEWER_WEIR_ANALYST\n"
enum { SQL_FENCE_REVISION = 2 };

/* An empty text stays empty. The caller checks the arena for failure. */
static inline struct bytes sql_with_fence(struct arena *arena, struct bytes sql)
{
    uint8_t *both = sql.size > 0 ? arena_take_bytes(arena, sql.size + sizeof(SQL_FENCE)) : NULL;
    if (!both) {
        return sql;
    }
    memcpy(both, sql.data, sql.size);
    memcpy(both + sql.size, SQL_FENCE, sizeof(SQL_FENCE));
    return bytes_of(both, sql.size + sizeof(SQL_FENCE) - 1);
}

static inline struct bytes sql_without_fence(struct bytes sql)
{
    size_t size = sizeof(SQL_FENCE) - 1;
    bool has_fence = sql.size >= size && memcmp(sql.data + sql.size - size, SQL_FENCE, size) == 0;
    return has_fence ? bytes_of(sql.data, sql.size - size) : sql;
}
