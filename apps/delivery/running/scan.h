/* Reads all shards of a delivery's stream, from its checkpoints on, in the order of arrival. A child
 * follows its parent. One thread; the functions block for up to some seconds. */
#pragma once

#include <weir/app.h>
#include <weir/reader.h>

#include "apps/analytics/live/merge.h"
#include "apps/delivery/window/precedence.h"

/* The owner sets the first two fields, which are borrowed, and zeroes the others. */
struct scan {
    struct weir_client *client;
    const char *stream;
    struct merge merge;
    struct scanned_shard *shards; /* by their numbers in `merge` */
    size_t shard_capacity;
    uint64_t round;
};
/* It can begin again afterwards. */
void scan_close(struct scan *scan);

/* Adds the shard of a lease that is neither finished nor waits for its parents. */
NODISCARD enum status scan_add(struct scan *scan, const struct weir_app_lease *lease,
                               struct error *error);

/* Reads until the next record is known. BUSY: none is, for now; `error` names the shard that may still
 * get an earlier one. After other errors the scan must be closed. */
NODISCARD enum status scan_read(struct scan *scan, struct error *error);
/* Notes all that can be noted without reading. Does not block. NO_MEMORY. */
NODISCARD enum status scan_note(struct scan *scan, struct precedence *precedence);

/* Behind the record, as a checkpoint says it. */
struct window_mark record_mark(const struct weir_read_record *record);
