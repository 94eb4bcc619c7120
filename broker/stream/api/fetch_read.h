/* The reads of Fetch. One that is slow outlives its request, and is kept with its result for the next
 * Fetch of that ordinal. Otherwise a partition in the archive would never be read beside one that
 * always has records. Private. */
#pragma once

#include "broker/stream/api/partition_read.h"

/* What a read has found: batches of which one reaches the ordinal, or else an error as of struct
 * fetch_item. */
struct fetch_result {
    enum status status;
    struct stored_batches batches;
};

/* An ordinal of a shard's own. */
struct fetch_place {
    uint64_t shard, ordinal;
};

struct fetch_read {
    struct idmap_node node; /* in api->partitions.kept, while it has no item */
    struct partition_read read;
    uint64_t began_ms;
    struct fetch_item *item; /* NULL: its Fetch has ended */
    void (*on_result)(struct fetch_item *item, const struct fetch_result *result);

    /* Private. */
    bool is_forwarded, follows_loss;
    struct list finished; /* on api->partitions.finished, oldest first; then these are set */
    uint64_t finished_ms;
    enum status status;
    struct buf batches;
};

/* Begins to read at a place below the commit, or takes over a read that was kept. Another shard than
 * the item's is read at its own leader. item->read is set until `on_result` is called, which may be before this returns.
 * False: too many reads are under way. */
NODISCARD bool fetch_read_start(struct api *api, struct fetch_item *item, struct fetch_place place,
                                uint32_t max_bytes,
                                void (*on_result)(struct fetch_item *item,
                                                  const struct fetch_result *result));
/* `on_result` will not come. */
void fetch_read_leave(struct fetch_item *item);

void fetch_reads_close(struct api *api);
