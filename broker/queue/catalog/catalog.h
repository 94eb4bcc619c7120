/* A broker's copy of the rows of queues and topics (proto/schema/queue_rows.proto).
 *
 * It follows the active controller, and stays as it is while there is none. Rows are borrowed until
 * the catalog changes, which it does only between callbacks of the loop: keep a queue's id, not its
 * row. Every row that is returned has settings and a layout, and every layout has a part. Queues
 * with equal settings share them, policies included.
 *
 * No I/O, no clock. The loop's thread only. */
#pragma once

#include "base/bytes.h"
#include "base/list.h"
#include "base/status.h"
#include "proto/schema/queue_rows.pb-c.h"

struct catalog;

/* NULL when out of memory. */
struct catalog *catalog_new(void);
void catalog_free(struct catalog *catalog); /* NULL is fine */

/* Whether all rows have arrived once. Until then a missing row means nothing. */
bool catalog_is_loaded(const struct catalog *catalog);
/* It has every change up to this version; 0 until it is loaded. So a queue that is missing here,
 * and whose row was seen elsewhere with at most this version, is gone. */
uint64_t catalog_version(const struct catalog *catalog);
size_t catalog_count(const struct catalog *catalog);

/* ---- queues; NULL: there is none ---- */

const Weir__QueueRow *catalog_get(const struct catalog *catalog, uint64_t id);
/* "NAME", or "STREAM/NAME". */
const Weir__QueueRow *catalog_find(const struct catalog *catalog, struct bytes name);
/* In the byte order of names, all kinds together: the first at or after `name`, and the one after
 * `row`. Each takes logarithmic time. */
const Weir__QueueRow *catalog_seek(const struct catalog *catalog, struct bytes name);
const Weir__QueueRow *catalog_next(const struct catalog *catalog, const Weir__QueueRow *row);
/* The same among the queues that have one dead-letter queue, by an index. */
const Weir__QueueRow *catalog_seek_source(const struct catalog *catalog,
                                          const char *dead_letter_queue, struct bytes name);
const Weir__QueueRow *catalog_next_source(const struct catalog *catalog, const Weir__QueueRow *row);

/* ---- parts ---- */

struct catalog_part {
    uint64_t id, queue, ledger;
    /* Its leader has to drop it, and to report that (QueueLoads). Then the rest is not set. */
    bool is_dropped;
    bool is_dormant; /* with it: but not yet, since that can still be undone */
    const Weir__QueueRow *row;
    const Weir__QueueLayout *layout; /* the part is closed if this has a closed_ms */
    uint32_t index;                  /* among the layout's parts */
};

/* False: no row lists it. That is no order to drop it: it may be newer than a restored backup. */
bool catalog_part(const struct catalog *catalog, uint64_t id, struct catalog_part *out);

/* Visits the parts of a ledger (0: of all) for which a leader has work without a request: those that
 * are dropped, and all of a queue with a closed layout, an unread part, a task under way or a
 * topic. Other queues cost nothing here. */
void catalog_each_pending(const struct catalog *catalog, uint64_t ledger,
                          void (*visit)(void *context, const struct catalog_part *part),
                          void *context);

/* ---- topics, as queues above. Each has settings and a place. Listeners do not hear of them ---- */

/* Also a deleted FIFO topic, as long as its entrance exists. */
const Weir__TopicRow *catalog_topic_get(const struct catalog *catalog, uint64_t id);
const Weir__TopicRow *catalog_topic_find(const struct catalog *catalog, struct bytes name);
const Weir__TopicRow *catalog_topic_seek(const struct catalog *catalog, struct bytes name);
const Weir__TopicRow *catalog_topic_next(const struct catalog *catalog, const Weir__TopicRow *row);
/* The PEM text of a certificate of signatures, or NULL. */
const char *catalog_certificate(const struct catalog *catalog, struct bytes id);

/* ---- changes ---- */

/* Embedded in its owner. list_remove(&node) ends it. */
struct catalog_listener {
    struct list node;
    /* The catalog has the change already. `before` is NULL for a new queue, `after` for one that is
     * gone; never both. catalog_part() tells whether a part that `after` lacks is to be dropped. */
    void (*on_change)(struct catalog_listener *listener, const Weir__QueueRow *before,
                      const Weir__QueueRow *after);
};
void catalog_listen(struct catalog *catalog, struct catalog_listener *listener);

/* Asks the active controller whether there are newer rows, and waits for them: call it once before
 * you report that a queue does not exist. Concurrent calls share one request.
 *
 * `on_synced` comes once, never from inside the call, and within about two seconds. `is_current` is
 * false if no controller replied. list_remove(&node) cancels it. */
struct catalog_sync {
    struct list node;
    void (*on_synced)(struct catalog_sync *sync, bool is_current);
};
void catalog_sync(struct catalog *catalog, struct catalog_sync *sync);

/* Another broker has this version. Times are milliseconds of a monotonic clock. */
void catalog_on_peer_version(struct catalog *catalog, uint64_t version, uint64_t now_ms);
/* Whether it has lacked a peer's version for so long that a change may have been acknowledged without
 * it. Messages of topics must not get its version then. */
bool catalog_is_behind(const struct catalog *catalog, uint64_t now_ms);

/* ---- for the feed (broker/cluster/controllers) ---- */

/* Embedded in the feed, which queues the syncs and completes them. */
struct catalog_source {
    void (*on_sync)(struct catalog_source *source, struct catalog_sync *sync);
};
void catalog_set_source(struct catalog *catalog, struct catalog_source *source);

/* Fills in where the next reply has to begin. */
void catalog_position(const struct catalog *catalog, Weir__GetQueues *out);
/* INVALID: a malformed row. NO_MEMORY. The rows before that one were applied. */
NODISCARD enum status catalog_apply(struct catalog *catalog, const Weir__QueueRows *reply);
