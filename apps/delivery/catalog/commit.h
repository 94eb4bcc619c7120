/* Adds the files of several windows to an Iceberg table in one snapshot, each window once
 * (docs/decisions/0104-iceberg-commits.md). Every attempt takes these steps in this order:
 *
 *     1. Load the table.
 *     2. Leave out the windows whose marks it has, and those whose leases may have ended.
 *     3. Commit files and marks, on the condition that the table's head is the one of step 1.
 *
 * One thread at a time. Blocks. */
#pragma once

#include "apps/delivery/catalog/expire.h"
#include "apps/delivery/catalog/marks.h"
#include "apps/delivery/catalog/upkeep.h"
#include "apps/delivery/iceberg/cache.h"

struct commit_window {
    struct commit_window *next;
    const struct iceberg_writer *writer;
    const struct iceberg_files *files;
    struct table_mark mark;
    bool (*is_leased)(const void *lease); /* NULL: it needs none */
    const void *lease;

    enum status status; /* OK: the table has it. STALE: the files do not fit the table any more */
    struct error error;
    bool is_uncertain; /* a request may have committed it, or may still do so; never cleared */
};

struct commit {
    const struct catalog *catalog;
    struct commit_window *windows;  /* of different shards */
    struct expire_backlog *backlog; /* is kept from one commit to the next */
    struct iceberg_cache *cache;    /* ditto */
    bool has_unique_keys;
    /* Called between steps 2 and 3 if the table is to get a further mark. Moves the marks that no window
     * can need again to the front, and returns their count. */
    size_t (*find_obsolete)(void *context, struct table_mark *marks, size_t count);
    void *context;

    uint64_t snapshots, manifests; /* set to those of the table if it gets a snapshot */
};

/* Sets the results of all windows. Conflicts are retried for a while. After a commit it expires
 * snapshots, if that is due. */
void commit_run(struct commit *commit);
