/* What a table whose snapshots Weir expires needs even when no records come, so that deleted rows leave
 * its files. A *purge* rewrites each of Weir's data files that has a row deleted by position. The old
 * files go when their snapshots expire. One thread at a time. Blocks. */
#pragma once

#include "apps/delivery/catalog/expire.h"
#include "apps/delivery/iceberg/cache.h"

/* Table properties: how often it is purged; and when the last whole purge began, which Weir sets. */
#define UPKEEP_INTERVAL_PROPERTY "weir.purge-interval-ms"
#define UPKEEP_PURGED_PROPERTY   "weir.purged-ms"
enum { UPKEEP_INTERVAL_DEFAULT_MS = 7 * 24 * 60 * 60 * 1000 };

/* The purge that is under way. A zeroed struct has none. */
struct upkeep {
    uint64_t began_ms; /* Unix */
    int64_t upto; /* the table's last sequence number then; later files wait for the next purge */
};

/* All is borrowed. */
struct upkeep_step {
    const struct catalog *catalog;        /* with `loads_all` */
    const struct iceberg_metadata *table; /* as it was just loaded */
    const struct iceberg_writer *writer;  /* for that; NULL: there is none */
    struct iceberg_cache *cache;
    struct expire_backlog *backlog;
};

/* Commits at most once. MORE: load the table, and call again. Fails as catalog_commit() and
 * iceberg_list_upsert(). */
NODISCARD enum status upkeep_run(struct upkeep *upkeep, const struct upkeep_step *step,
                                 struct error *error);
