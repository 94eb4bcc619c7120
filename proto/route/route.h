/* Which shard, which broker: the image of the metadata that brokers and clients watch
 * (docs/internals/architecture.md).
 *
 * Rows replace rows with the same id; the image only moves forward. It stays as it was while no
 * controller can be reached: the data path never asks for more. Pointers that look-ups return stay
 * valid until the next route_apply().
 *
 * No I/O, no clock. One home thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/disk_set.h"
#include "base/hash_key.h"
#include "base/limits.h"
#include "base/replica_id.h"
#include "base/status.h"
#include "proto/schema/metadata.pb-c.h"

enum { ROUTE_LISTENERS_BYTES = 2048 };
enum { ROUTE_PARENTS_MAX = 2, ROUTE_VOTERS_MAX = 2 * REPLICAS_PER_SHARD };

/* The replicas that vote. */
struct route_config {
    uint32_t version, count;
    uint32_t broker[REPLICAS_PER_SHARD], disk_gen[REPLICAS_PER_SHARD];
};

struct route;

/* A row that the image does not fill stays zero. */
struct route_broker {
    uint32_t id;
    char name[NODE_NAME_BYTES], zone[ZONE_BYTES], host[HOST_BYTES];
    char kafka_listeners[ROUTE_LISTENERS_BYTES]; /* as in BrokerInfo */
    uint16_t port;
    uint64_t boot;
    struct disk_set disks; /* in service */
    bool has_groups;       /* it runs several: a HELLO names the disk that it wants */
    bool alive;
};

struct route_controller {
    uint32_t id;
    char name[NODE_NAME_BYTES], host[HOST_BYTES];
    uint16_t port;
};

struct route_voter {
    uint32_t broker, disk_gen;
};

struct route_shard {
    uint64_t shard; /* stream id << 32 | number */
    struct hash_range range;
    uint64_t created_s;
    Weir__ShardPhase phase;
    uint32_t epoch, leader_broker, leader_disk_gen, generation;
    struct route_config config, previous; /* previous: count 0 unless both are possible (R15) */
    bool open;    /* takes records: neither closed nor waiting for its parents to be */
    bool waiting; /* for its parents to be closed: nothing is put there, and nobody sees it yet */
    bool sealing; /* about to be closed */
    uint32_t parent_count; /* 0, 1, or two neighbours, the lower range first */
    uint32_t parents[ROUTE_PARENTS_MAX];
    uint64_t final_offset, closed_ms; /* closed: where its SEAL ends, and when */
};

struct route_stream {
    uint32_t id;
    char name[STREAM_NAME_MAX + 1];
    Weir__StreamState state;
    uint32_t retention_hours;
    uint64_t created_ms;
    const Weir__StreamAttributes *attributes; /* never NULL */
    uint32_t shard_count; /* rows of `shards`: shards ever made; a row not seen yet is zero */
    struct route_shard *shards;
};

/* NULL when out of memory. An empty image has version 0. `cluster`: whose metadata are taken; NULL:
 * of whichever cluster an image is. */
struct route *route_new(const uint8_t cluster[CLUSTER_ID_BYTES]);
void route_free(struct route *route);

/* Takes an image or the changes that follow the version we have.
 *
 * STALE          it does not follow our version: watch again from version 0
 * WRONG_CLUSTER  it is another cluster's
 * INVALID        a row is not well formed; NO_MEMORY
 * On INVALID and NO_MEMORY a part of it may have been taken and the version is 0, so that the next
 * thing accepted is a fresh image.
 *
 * What comes in parts is kept aside until the last one is there, and seen at once: a shard that is
 * missing is one that has gone, to those who look. */
NODISCARD enum status route_apply(struct route *route, const Weir__MetadataUpdate *update,
                                  struct error *error);

/* Takes from `update` (an image of some streams, at a newer version than ours) only newer
 * leaderships of shards that are known. True when something changed. */
bool route_apply_leaders(struct route *route, const Weir__MetadataUpdate *update);

/* What an image says that replaced another one, and what that one knew better: controllers that
 * were restored from a backup do not know to where replicas have moved since. It stays until it is
 * forgotten. */
struct route_recalled {
    uint64_t shard;
    struct route_config config, previous;
};
const struct route_recalled *route_recalled(const struct route *route, size_t *out_count);
void route_recalled_forget(struct route *route);

/* How many images were taken that replaced all rows. */
uint32_t route_images(const struct route *route);

/* What to watch from: 0 until the first image is complete. */
uint64_t route_version(const struct route *route);

/* Of the last image. */
const uint8_t *route_cluster(const struct route *route);
uint32_t route_active_controller(const struct route *route); /* 0: unknown */

/* NULL: not in the image. */
const struct route_stream *route_stream(const struct route *route, uint32_t id);
const struct route_stream *route_stream_by_name(const struct route *route, const char *name);
const struct route_shard *route_shard(const struct route *route, uint64_t shard);
const struct route_broker *route_broker(const struct route *route, uint32_t id);

/* It is there, and not being deleted. */
const struct route_stream *route_stream_alive(const struct route *route, uint32_t id);

/* The open shard of the stream that takes this hash key; NULL while none is known. */
const struct route_shard *route_find(const struct route_stream *stream, struct hash_key key);

/* The next shard that has `parent` (a number) as a parent and is or was open, after *previous in
 * the order of numbers; NULL for both at the ends. */
const struct route_shard *route_next_child(const struct route_stream *stream, uint32_t parent,
                                           const struct route_shard *previous);

/* The child of shard `parent` that takes this hash key; NULL while there is none to be seen. */
const struct route_shard *route_child_of(const struct route_stream *stream, uint32_t parent,
                                         struct hash_key key);
/* Its children have taken over, and it can still be read. */
bool route_is_closed(const struct route_shard *shard);
/* Whether another broker leads it, or nobody, and this one has a replica. `shard` may be NULL. */
bool route_is_follower(const struct route_shard *shard, uint32_t broker);
bool route_has_parent(const struct route_shard *child, uint32_t parent);

/* Every row of its shards has come, and the open ones cover the hash keys without a hole. */
bool route_is_whole(const struct route_stream *stream);

/* The broker's voter, of the current configuration if that has one. Disk generation 0: it has none. */
struct replica_id route_replica_on(const struct route_shard *shard, uint32_t broker);
/* Broker 0: no leader is known. */
struct replica_id route_leader(const struct route_shard *shard);

/* Who votes in one configuration or the other, each once. Returns how many. */
uint32_t route_voters(const struct route_shard *shard, struct route_voter out[ROUTE_VOTERS_MAX]);

/* What holds for all of the cluster; a default one until the controllers have sent it. */
const Weir__ClusterSettings *route_settings(const struct route *route);

/* Streams in the order of their ids. */
uint32_t route_stream_count(const struct route *route);
const struct route_stream *route_stream_at(const struct route *route, uint32_t index);

/* Name of the broker that leads the shard, "" while nobody is known to: the hint of NOT_LEADER. */
const char *route_leader_name(const struct route *route, uint64_t shard);

/* Brokers in the order of their ids. */
uint32_t route_broker_count(const struct route *route);
const struct route_broker *route_broker_at(const struct route *route, uint32_t index);

/* Controllers in the order of their ids. */
uint32_t route_controller_count(const struct route *route);
const struct route_controller *route_controller_at(const struct route *route, uint32_t index);
