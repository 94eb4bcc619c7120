/* Expires the old snapshots of a table with CATALOG_EXPIRE_PROPERTY, since every commit carries all of
 * them. It deletes their manifest lists and the manifests that only they had. Of the data and delete files
 * that only they had, it deletes those that Weir wrote. */
#pragma once

#include "apps/delivery/catalog/catalog.h"

enum {
    EXPIRE_KEPT_DEFAULT = 100,                  /* history.expire.min-snapshots-to-keep */
    EXPIRE_AGE_DEFAULT_MS = 6 * 60 * 60 * 1000, /* history.expire.max-snapshot-age-ms */
    EXPIRE_YOUNG_MAX = 1000,                    /* that the default age keeps */
    EXPIRE_REPLACED_MS =
        7 * 24 * 60 * 60 * 1000, /* the default count keeps a replaced one so long */
    EXPIRE_BATCH_MIN = 10,
    EXPIRE_BATCH_MAX = 100,
    EXPIRE_ATTEMPTS = 10, /* after so many failures in a row, the backlog is given up */
};

/* The snapshots that may have expired, and whose files are not deleted yet. A zeroed struct is empty. */
struct expire_backlog {
    char uuid[64];    /* of their table */
    struct buf lists; /* the URIs of their manifest lists, each with a zero */
    int64_t last_sequence_number;
    bool has_leaf; /* one of them had no child, so no later list tells what became of its files */
    unsigned attempts;
};
void expire_backlog_release(struct expire_backlog *backlog); /* leaves it empty */

/* Whether Weir expires the table's snapshots. */
bool expire_is_on(const struct iceberg_metadata *table);

/* The IDs of the snapshots that may expire now, oldest first. Returns their count. Pure. */
size_t expire_choose(const struct iceberg_metadata *table, int64_t now_ms,
                     int64_t out[EXPIRE_BATCH_MAX]);

/* Waits until `least` of them may expire; with 0 it finishes the backlog even if none may.
 * `table` has all snapshots. What a failure leaves in `backlog` is deleted by the next expiry. Blocks.
 * Fails as catalog_commit() and iceberg_list_read(). */
NODISCARD enum status expire_snapshots(const struct catalog *catalog,
                                       const struct iceberg_metadata *table, size_t least,
                                       struct expire_backlog *backlog, struct error *error);
