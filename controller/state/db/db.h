/* The controllers' state machine: one SQLite database, `state.db` (schema.c describes every
 * column).
 *
 * An entry of the Raft log is applied in one transaction, with its index; WAL with
 * synchronous=NORMAL, because what a power loss takes away is applied again from the log, which
 * does sync. Everything here is deterministic: no clock, no random(), and an ORDER BY wherever rows
 * meet code. Rows are changed only between db_begin() and db_commit(); what changed is gathered for
 * the watch.
 *
 * Failure is sticky: after an error of SQLite every read finds nothing, every write does nothing,
 * and db_commit() returns it with the sentence. The process must then end: the log has the truth.
 * Who only reads, and would take nothing for an answer, looks at db_error().
 *
 * Thread: one home thread, except db_copy(). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/hash_key.h"
#include "base/limits.h"
#include "base/replica_id.h"
#include "base/status.h"
#include "controller/state/db/archive.h"
#include "controller/state/db/disks.h"
#include "controller/state/db/events.h"
#include "controller/state/db/file.h"
#include "controller/state/db/queues.h"
#include "controller/state/db/rights.h"
#include "controller/state/db/secrets.h"
#include "controller/state/db/topics.h"
#include "lib/dynamodb/key.h"
#include "proto/schema/balance.pb-c.h"
#include "proto/schema/definition.pb-c.h"
#include "proto/schema/keyring.pb-c.h"
#include "proto/schema/metadata.pb-c.h"
#include "proto/schema/table.pb-c.h"

enum {
    DB_REQUEST_BYTES = 16,
    DB_REQUESTS_MAX = 65536,                 /* results kept for retries … */
    DB_REQUEST_AGE_MS = 24 * 60 * 60 * 1000, /* … and for how long, in cluster time */
    DB_PRODUCER_BLOCK = 1 << 20,             /* producer ids given out at a time */
    DB_LEASE_NAME_BYTES = 129,               /* of applications and workers, with their zero */
    DB_INCARNATION_BYTES = 16,
};

struct db;

/* Opens or creates. UNSUPPORTED: written by a newer version of Weir. CORRUPT: not a database of
 * ours. IO. */
NODISCARD enum status db_open(const char *path, struct db **out, struct error *error);
void db_close(struct db *db);

/* Once, before the process has other threads: it makes SQLite quicker. */
void db_prepare_library(void);

/* The first failure; its status is OK when there was none. */
const struct error *db_error(const struct db *db);

/* ---- the transaction of an entry ---- */

struct db_meta {
    uint64_t applied_index;
    uint64_t version;    /* of the metadata image: rises by one in an entry that changed it */
    uint64_t time_ms;    /* cluster time: the greatest that a command carried */
    uint64_t state_hash; /* of everything applied so far and its results, in this version's words */
    uint64_t next_producer;
    uint32_t next_stream;
    bool has_cluster;
    uint8_t cluster[CLUSTER_ID_BYTES];
};
const struct db_meta *db_meta(const struct db *db);

/* Around many reads: each for itself locks the file and looks for what is new in it. */
void db_reads_begin(struct db *db);
void db_reads_end(struct db *db);

void db_begin(struct db *db);
/* Stores `index` and ends the transaction. `mix` is a hash of the results, mixed into state_hash.
 * IO: the process must end. */
NODISCARD enum status db_commit(struct db *db, uint64_t index, uint32_t mix, struct error *error);

/* The entries between these two share one transaction: other connections, and whoever opens the file
 * after a crash, see all of them or none. Either may be called twice. A failure is in db_error(). */
void db_gather(struct db *db);
void db_gather_end(struct db *db);

/* Fails the database by a fault of the caller's (out of memory, say): db_commit() will not commit.
 */
void db_abort(struct db *db, enum status status, const char *text);

/* The version that this transaction makes of the changes so far; the present one without any. */
uint64_t db_next_version(const struct db *db);

/* What the last transactions changed, each id once, ascending; the caller clears it. */
struct db_ids {
    uint64_t *id;
    size_t count, capacity;
};
struct db_lease_key {
    uint64_t application, shard;
};
struct db_lease_keys { /* as they changed, also more than once */
    struct db_lease_key *key;
    size_t count, capacity;
};
struct db_changes {
    struct db_ids brokers, streams, shards, deleted_streams;
    struct db_ids applications;  /* itself, its streams or its workers: not in the image */
    struct db_lease_keys leases; /* ditto; those of a deleted application are not listed */
    bool drops;                  /* rows of db_drop_put() came or went */
    bool settings;               /* db_settings_put() */
    bool renewed;                /* db_renew_numbers(): all rows, and no version before counts */
    bool for_archive; /* not in the image, but a restore needs it: a key, or a new chain */
};
struct db_changes *db_changes(struct db *db);
bool db_changes_any(const struct db_changes *changes);
void db_changes_clear(struct db_changes *changes);

/* A count or time that bounds what is kept of the past: `usual`, divided by the divisor of the
 * newest command, and at least 1. Every command sets the divisor, so it is not stored. 0 means 1. */
uint64_t db_history_bound(const struct db *db, uint64_t usual);
void db_history_divide(struct db *db, uint32_t divisor);

void db_time_advance(struct db *db, uint64_t time_ms);
/* The time of the command that is applied. It is below the state's after a clock was ahead. */
uint64_t db_command_ms(const struct db *db);
void db_cluster_set(struct db *db, const uint8_t cluster[CLUSTER_ID_BYTES]);
uint32_t db_stream_id_take(struct db *db);
uint64_t db_producers_take(struct db *db, uint64_t count); /* the first of them */

/* The state is a backup that was restored, and this is its first entry: numbers that are given out
 * once have to jump, for those that were given out since the backup live on in brokers and clients.
 */
bool db_is_to_be_renewed(const struct db *db);
/* Stream and producer ids, the image's version and epochs go on from numbers that cluster time
 * gives, which grow faster than they are used up: for every second there are one stream, one
 * election of each shard, 2^26 producers and 2^20 versions. So they are new also when the same
 * backup is restored a second time. */
void db_renew_numbers(struct db *db);
/* When that last happened, in cluster time, estimated from the metadata's version; 0: never. */
uint64_t db_restored_about_ms(const struct db *db);
uint32_t db_renewed_epoch(const struct db *db, uint32_t epoch); /* after `epoch` */
/* The same for db_lease_number_take(), 2^16 for every second; before db_escrow_take_due(). False, and
 * nothing is done: a release up to bc0af23f has restored the backup, and its entry applies as it did. */
bool db_renew_lease_numbers(struct db *db);

/* No shard has been led since the restore: brokers may still tell which replicas have moved since
 * the backup. */
bool db_recalls(const struct db *db);
void db_recalls_end(struct db *db);

/* ---- rows. A get is false when there is no such row; a put inserts or replaces. ---- */

struct db_replica {
    uint32_t broker, disk_gen; /* broker 0: none */
    bool made; /* a voter that has reported to a fence: until then it may be made (R14) */
    bool
        is_presumed; /* not `made`, but it may have reported before the controllers were restored */
};

struct db_config {
    uint32_t version;
    uint32_t voter_count; /* 0: no configuration */
    struct db_replica voter[REPLICA_VOTERS_MAX];
};

/* The place of a broker's voter; voter_count: it has none. */
static inline uint32_t db_config_find(const struct db_config *config, uint32_t broker)
{
    uint32_t at = 0;
    while (at < config->voter_count && config->voter[at].broker != broker) {
        at++;
    }
    return at;
}

static inline bool db_config_has(const struct db_config *config, uint32_t broker)
{
    return db_config_find(config, broker) < config->voter_count;
}

/* The voter on that disk of the broker, or NULL. */
static inline const struct db_replica *db_config_voter(const struct db_config *config,
                                                       uint32_t broker, uint32_t disk_gen)
{
    for (uint32_t v = 0; v < config->voter_count; v++) {
        if (config->voter[v].broker == broker && config->voter[v].disk_gen == disk_gen) {
            return &config->voter[v];
        }
    }
    return NULL;
}

/* The numbers are those of proto/schema/moves.proto. */
enum db_broker_mode {
    DB_BROKER_NORMAL,
    DB_BROKER_DRAINING, /* its replicas move away, and none comes */
    DB_BROKER_REPLACED, /* dead, and its replicas are made anew elsewhere, until it is back */
    DB_BROKER_REMOVED,  /* without replicas; may come back with an empty disk only */
};

static inline const char *db_broker_mode_name(enum db_broker_mode mode)
{
    return mode == DB_BROKER_DRAINING   ? "draining"
           : mode == DB_BROKER_REPLACED ? "replaced"
           : mode == DB_BROKER_REMOVED  ? "removed"
                                        : "";
}

enum { DB_LISTENERS_BYTES = 2048 };

struct db_broker {
    uint64_t boot;
    uint64_t down_ms;      /* cluster time when it was found dead; 0: it is alive */
    uint32_t id, disk_gen; /* of its first group */
    struct db_disks disks;
    uint32_t replicas;  /* placed on it, over all shards */
    uint32_t preferred; /* shards that it should lead when all is well */
    enum db_broker_mode mode;
    uint16_t port;
    bool alive;
    bool was_draining; /* with DB_BROKER_REPLACED: it is drained again if it returns */
    uint8_t disk[DB_DISK_ID_BYTES];
    char zone[ZONE_BYTES];
    char label[ZONE_BYTES]; /* the zone that an administrator gave it; empty: its own word counts */
    char host[HOST_BYTES];
    char kafka_listeners[DB_LISTENERS_BYTES]; /* as in BrokerInfo */
};

/* `broker` may be NULL. */
static inline bool db_broker_has_disk(const struct db_broker *broker, uint32_t disk_gen)
{
    return broker != NULL && disk_set_has(&broker->disks.in_service, disk_gen);
}

enum db_stream_state {
    DB_STREAM_CREATING = 1,
    DB_STREAM_ACTIVE = 2,
    DB_STREAM_DELETING = 3,
    DB_STREAM_UPDATING = 4, /* ACTIVE, and a change of it is under way */
};

struct db_stream {
    uint32_t id;
    char name[STREAM_NAME_MAX + 1];
    enum db_stream_state state;
    uint64_t created_ms;
    uint32_t retention_hours;
    uint32_t shard_count; /* shards ever made */
    uint32_t waiting;     /* shards that have never been ACTIVE */
};

/* The numbers are those of proto/schema/metadata.proto. */
enum db_shard_phase {
    DB_SHARD_IDLE,
    DB_SHARD_ELECTING,
    DB_SHARD_ACTIVE,
    DB_SHARD_SEALED,
    DB_SHARD_NO_QUORUM,
    DB_SHARD_DELETED,
};

enum { DB_PARENTS_MAX = 2 };

/* Where a shard is in the life that splits and merges give it; its phase is that of its elections,
 * which go on: who leads a closed shard answers retries of what it has, and its readers. */
enum db_shard_state {
    DB_SHARD_OPEN,
    DB_SHARD_WAITING, /* takes no records before its parents are closed */
    DB_SHARD_SEALING, /* takes records until its SEAL is committed; all children have leaders */
    DB_SHARD_CLOSED,  /* its children are open */
};

struct db_lineage {
    enum db_shard_state state;
    uint32_t parent_count;
    uint32_t parent[DB_PARENTS_MAX]; /* numbers, the lower range first */
    uint64_t final_offset; /* SEALING: 0 until its SEAL is known as committed. Where that ends */
    uint64_t closed_ms;    /* with final_offset: no record is younger */
};

/* A replica on its way (controller/core/moves/move.h). */
struct db_move {
    uint32_t state; /* enum move_state; 0: none */
    struct db_replica from, to;
    uint64_t started_ms;
};

struct db_shard {
    uint64_t id; /* stream id << 32 | number */
    struct hash_range range;
    uint64_t created_s; /* second in its sequence numbers */
    enum db_shard_phase phase;
    bool granted; /* has ever been ACTIVE: until then no record can exist anywhere */
    uint32_t epoch;
    uint32_t generation;
    uint32_t preferred; /* broker that should lead */
    struct db_replica leader;
    uint64_t leader_boot;
    struct db_config cfg, prev_cfg;
    struct db_lineage lineage;
    struct db_move move;
};

static inline uint64_t db_shard_id(uint32_t stream, uint32_t number)
{
    return (uint64_t)stream << 32 | number;
}

bool db_broker_get(struct db *db, uint32_t id, struct db_broker *out);
void db_broker_put(struct db *db, const struct db_broker *broker);
/* Only its kafka_listeners; db_broker_put() leaves those. */
void db_broker_listeners_put(struct db *db, const struct db_broker *broker);
/* Ascending by id; the visitor must not change rows of the kind it visits. */
void db_broker_each(struct db *db, void (*visit)(const struct db_broker *broker, void *context),
                    void *context);
/* Adds to the counts of a broker's replicas and preferred leaderships; not a change for the watch.
 */
void db_broker_load_add(struct db *db, uint32_t id, int64_t replicas, int64_t preferred);

/* Only its mode, label and down_ms; db_broker_put() leaves those. */
void db_broker_plan_put(struct db *db, const struct db_broker *broker);
/* Whether numbers of replicas are being made even. */
bool db_rebalancing(struct db *db);
void db_rebalancing_set(struct db *db, bool rebalancing);
/* Ends a rebalance, and remembers that until db_rebalancing_set(). From command version 6. */
void db_rebalance_stop(struct db *db);
bool db_rebalance_is_stopped(struct db *db);

bool db_stream_get(struct db *db, uint32_t id, struct db_stream *out);
bool db_stream_find(struct db *db, const char *name, struct db_stream *out); /* never a ledger */
void db_stream_put(struct db *db, const struct db_stream *stream);
/* With all its shards. */
void db_stream_delete(struct db *db, uint32_t id);
void db_stream_each(struct db *db, void (*visit)(const struct db_stream *stream, void *context),
                    void *context);

bool db_shard_get(struct db *db, uint64_t id, struct db_shard *out);
void db_shard_put(struct db *db, const struct db_shard *shard); /* leaves its configurations */
void db_shard_configs_put(struct db *db, const struct db_shard *shard); /* only those */
void db_shard_lineage_put(struct db *db, const struct db_shard *shard); /* only that */
void db_shard_move_put(struct db *db, const struct db_shard *shard);    /* ditto */
/* How many replicas are on their way to the broker. */
uint32_t db_moves_to(struct db *db, uint32_t broker);
/* The first shard of the stream whose number is at least `from` and whose state is `state`. */
bool db_shard_in_state(struct db *db, uint32_t stream, uint32_t from, enum db_shard_state state,
                       uint32_t *out_number);

/* A stream is on its way to `target` shards with equal ranges; 0: only to what has been begun. */
bool db_reshard_get(struct db *db, uint32_t stream, uint32_t *out_target);
void db_reshard_put(struct db *db, uint32_t stream, uint32_t target);
void db_reshard_delete(struct db *db, uint32_t stream);
/* The replica exists from now on, whichever configuration it is in. */
void db_replica_made(struct db *db, uint64_t shard, uint32_t broker, uint32_t disk_gen);
/* Ascending by id; of one stream, or of all when `stream` is 0. The visitor may put shards. */
void db_shard_each(struct db *db, uint32_t stream,
                   void (*visit)(const struct db_shard *shard, void *context), void *context);

/* Shards that take records, or will: neither sealed nor deleted, nor of hidden streams. */
uint64_t db_shards_open(struct db *db);
/* Those that count against the quota while the controllers have that version of commands. */
uint64_t db_shards_in_quota(struct db *db, uint32_t command_version);

/* Messages as rows. A get gives an empty message when there is no row; it is the caller's to free,
 * and NULL when out of memory (then db_commit() will not commit). */
Weir__StreamAttributes *db_attributes_get(struct db *db, uint32_t stream);
void db_attributes_put(struct db *db, uint32_t stream, const Weir__StreamAttributes *attributes);
Weir__ClusterSettings *db_settings_get(struct db *db);
void db_settings_put(struct db *db, const Weir__ClusterSettings *settings);
/* Of automatic balancing: not in the image. */
Weir__BalanceSettings *db_balance_get(struct db *db);
void db_balance_put(struct db *db, const Weir__BalanceSettings *settings);

/* Brokers that have not told, since the state was restored from a backup, which shards they hold
 * that it does not have: until they have, no shard gets a new number. The version is the image's
 * that they must compare with, at least. */
bool db_restored_waits(struct db *db, uint32_t broker, uint64_t *out_version);
void db_restored_told(struct db *db, uint32_t broker);
/* Up to `max` of them, ascending; returns how many. */
size_t db_restored_each(struct db *db, uint32_t *out_brokers, size_t max);

/* ---- consumer leases (docs/using/leases.md) ---- */

/* The numbers are those of proto/schema/lease.proto. */
enum db_position_type {
    DB_TRIM_HORIZON,
    DB_LATEST,
    DB_AT_TIMESTAMP,
    DB_AT_OFFSET,
    DB_SHARD_END,
};

struct db_position {
    enum db_position_type type;
    uint64_t offset;       /* AT_OFFSET: records below are processed, … */
    uint32_t sub_sequence; /* … and so many user records of the one at it */
    uint64_t timestamp_ms; /* AT_TIMESTAMP */
};

struct db_application {
    uint64_t id;
    char name[DB_LEASE_NAME_BYTES];
    uint64_t created_ms;
};

struct db_lease_stream {
    uint32_t stream;
    struct db_position initial;
    uint32_t next_shard; /* shards below this number were leased, or need not be */
};

struct db_lease_worker {
    uint64_t id, application;
    char name[DB_LEASE_NAME_BYTES];
    uint8_t incarnation[DB_INCARNATION_BYTES];
    uint64_t joined_ms;
};

/* The gaps are those of LeaseGap: before a shard without a checkpoint, or at a finished one's end. */
enum { DB_LEASE_GAPS = 3, DB_LEASE_FROM_FIRST = 4, DB_LEASE_FLAG_BITS = 3 };

struct db_lease {
    uint64_t application, shard;
    uint64_t worker; /* 0: nobody */
    uint64_t counter;
    uint64_t owned_ms; /* cluster time when the tenure began */
    struct db_position checkpoint, pending;
    bool has_pending;
    uint32_t flags;  /* DB_LEASE_*; none with DB_AT_OFFSET, whose column they use */
    uint64_t origin; /* with DB_LEASE_FROM_FIRST, the first offset wanted; stored above the flags */
    uint64_t checkpoint_ms; /* 0: never */
};

/* Definitions (proto/schema/definition.proto). A row has no body: bodies are kept by version. Rows
 * are the caller's, to free; secrets in them are sealed. */
/* NULL: there is none, or out of memory (the database has failed then). */
Weir__Definition *db_definition_find(struct db *db, const char *kind, const char *name);
/* The first behind this kind and name, by both. */
Weir__Definition *db_definition_next(struct db *db, const char *kind, const char *name);
uint64_t db_definition_count(struct db *db, const char *kind);
void db_definition_put(struct db *db, const Weir__Definition *row);
void db_definition_delete(struct db *db, uint64_t id); /* with its bodies */
void db_definition_body_put(struct db *db, uint64_t id, uint32_t version, struct bytes body);
void db_definition_bodies_forget(struct db *db, uint64_t id, uint32_t below);
/* False: it is not kept. Appends to *out; NO_MEMORY shows there as `false`, too. */
bool db_definition_body_get(struct db *db, uint64_t id, uint32_t version, struct buf *out);

/* What the pending checkpoint of a lease says beside its place. Means nothing without one. */
enum { DB_LEASE_NOTE_BYTES = 256 };
/* No shard has this bit. With it, the note is the lease's memo (LeaseCheckpointItem.memo). */
#define DB_LEASE_MEMO (UINT64_C(1) << 31)
void db_lease_note_put(struct db *db, uint64_t application, uint64_t shard, struct bytes note);
/* How long it is; 0: there is none. */
size_t db_lease_note_get(struct db *db, uint64_t application, uint64_t shard,
                         uint8_t out[DB_LEASE_NOTE_BYTES]);

/* For applications, workers and counters alike: no number is ever given out twice. */
uint64_t db_lease_number_take(struct db *db);

bool db_application_get(struct db *db, uint64_t id, struct db_application *out);
bool db_application_find(struct db *db, const char *name, struct db_application *out);
void db_application_put(struct db *db, const struct db_application *application);
/* With all that belongs to it. */
void db_application_delete(struct db *db, uint64_t id);
/* By name. */
void db_application_each(struct db *db,
                         void (*visit)(const struct db_application *application, void *context),
                         void *context);
uint64_t db_application_count(struct db *db);

bool db_lease_stream_get(struct db *db, uint64_t application, uint32_t stream,
                         struct db_lease_stream *out);
void db_lease_stream_put(struct db *db, uint64_t application, const struct db_lease_stream *stream);
void db_lease_stream_delete(struct db *db, uint64_t application, uint32_t stream);
void db_lease_stream_each(struct db *db, uint64_t application,
                          void (*visit)(const struct db_lease_stream *stream, void *context),
                          void *context);
uint64_t db_lease_stream_count(struct db *db, uint64_t application);

bool db_lease_worker_get(struct db *db, uint64_t id, struct db_lease_worker *out);
bool db_lease_worker_find(struct db *db, uint64_t application, const char *name,
                          struct db_lease_worker *out);
void db_lease_worker_put(struct db *db, const struct db_lease_worker *worker);
/* Leaves its leases as they are. */
void db_lease_worker_delete(struct db *db, const struct db_lease_worker *worker);
/* By name; the visitor must not change workers. */
void db_lease_worker_each(struct db *db, uint64_t application,
                          void (*visit)(const struct db_lease_worker *worker, void *context),
                          void *context);
uint64_t db_lease_worker_count(struct db *db, uint64_t application);

bool db_lease_get(struct db *db, uint64_t application, uint64_t shard, struct db_lease *out);
/* The first that `worker` owns, of shards from `from` on. */
bool db_lease_of_worker(struct db *db, uint64_t application, uint64_t worker, uint64_t from,
                        struct db_lease *out);
void db_lease_put(struct db *db, const struct db_lease *lease);
void db_lease_delete(struct db *db, uint64_t application, uint64_t shard);
/* Those of shards in [first, end), ascending, until the visitor says false; it may change leases.
 */
void db_lease_each(struct db *db, uint64_t application, uint64_t first, uint64_t end,
                   bool (*visit)(const struct db_lease *lease, void *context), void *context);

/* A broker was told to delete its replica of a shard and has not confirmed it. These rows are the
 * positive record that a deletion needs (docs/internals/replication.md R16): they outlive the shard's. */
void db_drop_put(struct db *db, struct db_replica replica, uint64_t shard);
/* Whether it was there. Here and below, `disk_gen` is 0 unless the broker's disks are listed. */
bool db_drop_delete(struct db *db, uint32_t broker, uint32_t disk_gen, uint64_t shard);
void db_drops_forget(struct db *db); /* all of them */
/* Up to `max` shards that `broker` is to drop, ascending, above `after`. */
size_t db_drops_get(struct db *db, uint32_t broker, uint32_t disk_gen, uint64_t after,
                    uint64_t *out_shards, size_t max);
/* How many shards `broker` is to drop from its disks in service; with a shard: of that one. */
uint32_t db_drops_count(struct db *db, uint32_t broker, uint64_t shard);
/* Whether a broker that is alive has still to drop a shard of the stream. */
bool db_stream_has_drops(struct db *db, uint32_t stream);

/* The first result of a request; bounded by number and age. `text` and `body` are the caller's to
 * release. */
struct db_result {
    enum status status;
    char text[ERROR_TEXT_BYTES];
    struct buf body;
};
bool db_request_get(struct db *db, const uint8_t request[DB_REQUEST_BYTES], struct db_result *out);
void db_request_put(struct db *db, const uint8_t request[DB_REQUEST_BYTES],
                    const struct db_result *result);

/* ---- tables of items (proto/schema/table.proto): not in the image ---- */

enum {
    DB_TABLE_NAME_BYTES = 256,
    DB_DIGEST_BYTES = 16,              /* of a request */
    DB_ANSWER_AGE_MS = 10 * 60 * 1000, /* answers that are kept for retries, in cluster time */
};

/* Valid until this table is put or deleted, or the rows are replaced. Counts go on by themselves. */
struct db_table {
    uint64_t id;
    Weir__TableInfo *info;
    struct key_schema key; /* borrowed from it */
    uint64_t items, bytes;
    struct db_table *next; /* db's */
};
struct key_schema db_table_key(const Weir__TableKey *key);       /* borrows */
struct db_table *db_table_find(struct db *db, const char *name); /* NULL: there is none */
/* Inserts or replaces, by name. NULL: the database has failed. */
struct db_table *db_table_put(struct db *db, const Weir__TableInfo *info);
/* With its items. */
void db_table_delete(struct db *db, struct db_table *table);
uint64_t db_tables_count(struct db *db);
uint64_t db_tables_bytes(struct db *db); /* of all their items */
/* Names behind `after`, ascending, until the visitor returns false. */
void db_table_each(struct db *db, const char *after, bool (*visit)(const char *name, void *context),
                   void *context);

struct db_item {
    struct bytes item; /* as attribute_encode() has it */
    uint64_t size, time_ms;
    bool has_digest;
    uint8_t digest[DB_DIGEST_BYTES];
};
bool db_item_get(struct db *db, const struct db_table *table, struct bytes key, struct arena *arena,
                 struct db_item *out);
/* `before`: what there was; NULL: nothing. */
void db_item_put(struct db *db, struct db_table *table, struct bytes key,
                 const struct db_item *item, const struct db_item *before);
void db_item_delete(struct db *db, struct db_table *table, struct bytes key,
                    const struct db_item *before);

/* Entries of an index: its key of the item, and the item's own key behind it. */
void db_entry_put(struct db *db, const struct db_table *table, uint32_t index, struct bytes entry,
                  struct bytes key);
void db_entry_delete(struct db *db, const struct db_table *table, uint32_t index,
                     struct bytes entry);
void db_index_delete(struct db *db, const struct db_table *table, uint32_t index);

/* Items with from <= key < to, or with such entries of an index, until the visitor returns false.
 */
struct db_range {
    uint32_t index; /* 0: the table itself */
    bool backwards;
    struct bytes from, to;
};
struct db_row_of_item {
    struct bytes place, item; /* its key or entry; both for the visit only */
    uint64_t time_ms;         /* cluster time of its last write */
};
void db_items_each(struct db *db, const struct db_table *table, const struct db_range *range,
                   bool (*visit)(const struct db_row_of_item *row, void *context), void *context);

/* Answers of requests that cannot be given again otherwise. */
bool db_answer_get(struct db *db, const uint8_t digest[DB_DIGEST_BYTES], struct arena *arena,
                   struct bytes *out, uint64_t *out_time_ms);
void db_answer_put(struct db *db, const uint8_t digest[DB_DIGEST_BYTES], struct bytes answer);
