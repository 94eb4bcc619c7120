/* Private to controller/state/watch. */
#pragma once

#include "base/idmap.h"
#include "base/ring.h"
#include "controller/state/watch/watch.h"

/* Pointers to rows, ascending by id. It does not own them. A zeroed struct is empty. */
struct rows {
    uint64_t *id;
    void **row;
    size_t count, capacity;
};

/* The first whose id is not below `id`; count when there is none. */
size_t rows_lower(const struct rows *rows, uint64_t id);
void *rows_get(const struct rows *rows, uint64_t id); /* NULL */
/* Adds or replaces it; NULL removes it. False: out of memory, and nothing has changed. */
NODISCARD bool rows_set(struct rows *rows, uint64_t id, void *row);
/* Takes over all of `more`, none of which is there yet, and empties it: what lies behind them moves
 * once, not for each. False as above. */
NODISCARD bool rows_merge(struct rows *rows, struct rows *more);
/* Removes those in [first, end). */
void rows_delete(struct rows *rows, uint64_t first, uint64_t end);
void rows_release(struct rows *rows);

struct stream_row {
    struct db_stream row;
    struct idmap_node by_name;
    Weir__StreamAttributes *attributes; /* ours; without the keys that encrypt its records */
};

struct shard_row {
    struct db_shard row;
    uint8_t packed_size; /* 0: not packed since it changed, or too long */
    uint8_t packed[127]; /* its ShardInfo */
};

enum change_kind {
    CHANGE_BROKER,
    CHANGE_STREAM,
    CHANGE_SHARD,
    CHANGE_DELETED,
    CHANGE_SETTINGS,
    CHANGE_KINDS
};

/* A row that changed in a version. */
struct change {
    uint64_t version, id;
    enum change_kind kind;
};

/* A ring of the newest changes. */
struct history {
    struct change *change;
    struct ring ring;
    uint64_t floor; /* changes of later versions are all here */
};

/* Forgets the oldest versions to stay within `count_max` changes, which is at least 1. */
NODISCARD enum status history_add(struct history *history, uint64_t count_max,
                                  struct change change);
/* Forgets everything: changes after `version` will be here. */
void history_reset(struct history *history, uint64_t version);

/* Ids of the kind that changed after `from`, ascending, each once; the caller frees them. */
NODISCARD enum status history_ids(const struct history *history, uint64_t from,
                                  enum change_kind kind, uint64_t **out_ids, size_t *out_count);

struct watch {
    uint64_t version, access_version;
    bool has_cluster;
    uint8_t cluster[CLUSTER_ID_BYTES];
    struct db_broker *brokers;
    size_t broker_count, broker_capacity;
    struct rows streams, shards; /* ours: of struct stream_row and struct shard_row */
    struct rows made; /* shards that the entry at hand has made: not among the others yet */
    struct rows stream_sets[WATCH_STREAM_SETS], shard_sets[WATCH_SHARD_SETS];
    struct idmap names;
    struct watch_disk *disks;
    size_t disk_count, disk_capacity;
    Weir__ClusterSettings *settings; /* NULL before the first load */
    struct history history;
    struct watch_controller controller[WATCH_CONTROLLERS_MAX];
    size_t controller_count;
    uint32_t active;
};

/* index.c: rows are copied. False: out of memory, and the image is unusable. */
NODISCARD bool watch_put_broker(struct watch *watch, const struct db_broker *broker);
/* Takes the attributes over, also if it fails. */
NODISCARD bool watch_put_stream(struct watch *watch, const struct db_stream *stream,
                                Weir__StreamAttributes *attributes);
/* A new one goes to watch->made. */
NODISCARD bool watch_put_shard(struct watch *watch, const struct db_shard *shard);
void watch_delete_stream(struct watch *watch, uint32_t id); /* with its shards */
void watch_clear(struct watch *watch);

/* keys.c: replaces the data keys with ring_key and former_keys. False when out of memory. */
NODISCARD bool watch_describe_keys(struct db *db, const struct db_stream *stream,
                                   Weir__StreamAttributes *a);
