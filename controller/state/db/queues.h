/* Queues and their ledgers (proto/schema/queue_rows.proto): a part of db.h. Not in the image, but
 * for the streams of ledgers.
 *
 * Rows are unpacked into the caller's arena. NULL: there is none, or the database has failed. */
#pragma once

#include "base/arena.h"
#include "proto/schema/queue_rows.pb-c.h"

struct db;

enum {
    DB_QUEUE_TOMBSTONES_MAX = 10000,
    DB_RING_ID_BYTES = 37, /* of a key of the key ring, a uuid, with its zero */
};

struct db_queue_totals {
    uint64_t version;      /* of the newest change; 0: there never was a queue */
    uint64_t forgotten;    /* whoever has an older version may have missed a deletion */
    uint64_t count, bytes; /* of the queues that are not deleted */
    uint64_t tombstones;   /* deleted queues that have no parts to drop */
};
const struct db_queue_totals *db_queue_totals(const struct db *db);

/* Also one that is deleted. */
Weir__QueueRow *db_queue_get(struct db *db, uint64_t id, struct arena *arena);
/* By its id, or by its name if that is 0. Never a deleted one, nor a topic's entrance by name. */
Weir__QueueRow *db_queue_find(struct db *db, uint64_t id, const char *name, struct arena *arena);
/* By name, the first that is after `after` and not before `from`. */
Weir__QueueRow *db_queue_next(struct db *db, const char *from, const char *after,
                              struct arena *arena);
/* By name, the first after `after` that has this dead-letter queue. */
Weir__QueueRow *db_queue_next_source(struct db *db, const char *dead_letter_queue,
                                     const char *after, struct arena *arena);
/* The first queue over this stream. */
Weir__QueueRow *db_queue_over(struct db *db, uint32_t stream, struct arena *arena);
/* Whether the name of a queue over any stream ends with this "/NAME". */
bool db_queue_has_suffix(struct db *db, const char *suffix);
/* The one whose `due_ms` has passed longest ago. */
Weir__QueueRow *db_queue_due(struct db *db, uint64_t now_ms, struct arena *arena);

enum db_queue_filter {
    DB_QUEUES_ALL,
    DB_QUEUES_WITH_DROPS,
    DB_QUEUES_WITHOUT_KEY,
    DB_QUEUES_WITH_DUE
};
/* The first whose version is above `version`, deleted or not. */
Weir__QueueRow *db_queue_since(struct db *db, enum db_queue_filter filter, uint64_t version,
                               struct arena *arena);

uint64_t db_queues_with_drops(struct db *db);

/* Gives the row the next version. `due_ms`: when a layout or an undo of it can be dropped; 0: none can. */
void db_queue_put(struct db *db, Weir__QueueRow *row, uint64_t due_ms);
/* After the restore of a backup: brokers need all rows again, and ledgers may have unknown parts. */
void db_queues_renew(struct db *db);
/* True once: the backup was restored by a release with the escrow, and its brokers are not lost. */
bool db_escrow_take_due(struct db *db);
/* Removes all queues, ledgers, topics and rows of topics' streams, and up to so many subscriptions.
 * Versions go on above `version`. */
void db_queues_clear(struct db *db, uint64_t version, uint64_t subscriptions);

/* ---- ledgers ---- */

struct db_ledger {
    uint32_t stream;
    uint32_t keep_s;
    uint64_t queue;     /* whose own it is; 0: it is shared */
    uint64_t unused_ms; /* since when it has no parts */
    uint32_t parts;     /* in layouts */
    bool is_encrypted;
    bool is_restored;           /* it may have parts that no row lists */
    char key[DB_RING_ID_BYTES]; /* "": the cluster's own */
};

bool db_ledger_get(struct db *db, uint32_t stream, struct db_ledger *out);
/* The first whose stream is above `after`. */
bool db_ledger_next(struct db *db, uint32_t after, struct db_ledger *out);
/* How many shared ledgers have the key, encryption and `keep` of *ledger. If there are any, *ledger
 * becomes the one with the fewest parts. A restored one counts only with a leader: it may have been
 * deleted since the backup. */
uint32_t db_ledger_emptiest(struct db *db, struct db_ledger *ledger);
/* The stream of one that has had no parts since this time, and is not restored; or 0. */
uint32_t db_ledger_unused(struct db *db, uint64_t since_ms);
uint32_t db_ledger_count(struct db *db);
void db_ledger_put(struct db *db, const struct db_ledger *ledger);
void db_ledger_delete(struct db *db, uint32_t stream);
