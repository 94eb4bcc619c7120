/* Private to controller/state/command: brokers that are alive, and new shards on them. */
#pragma once

#include "controller/core/placement.h"
#include "controller/state/db/db.h"

struct place {
    struct db_broker *row;
    struct placement_broker *broker; /* what placement_choose() takes, and counts in */
    struct placement_disks *disks;   /* place_shard() counts in */
    uint32_t count, capacity;
    uint32_t dead_broker; /* is loaded as if it were alive; or 0 */
    bool frees_space;     /* for place_hidden(): it replaces a stream with a longer retention */
    bool failed;          /* out of memory */
};

/* A dead broker for the third replica if exactly two are alive, or else 0. */
uint32_t place_find_dead_third(struct db *db);
void place_load(struct db *db, struct place *place);
/* The same for one shard, without reading all others: a broker's disks take turns. */
void place_load_evenly(struct db *db, struct place *place);
void place_release(struct place *place);

/* Puts a new shard that is to be elected in its first epoch, on the brokers that were chosen; the
 * caller has filled in its id, range and creation. */
void place_shard(struct db *db, const struct place *place, const struct placement_choice *choice,
                 struct db_shard *shard);

/* The same on the brokers of another shard. */
void place_beside(struct db *db, const struct db_shard *other, struct db_shard *shard);

/* Adds what the choices have added to the counts of brokers: once, at the end. */
void place_loads(struct db *db, const struct place *place);

/* Whether the brokers that are not removed have too few zones for a shard's replicas. */
bool place_has_few_zones(struct db *db);

/* placement_choose() for ledgers and streams of topics. Their replicas share a zone only in a cluster
 * that has too few, not because one is down. Only what frees space may get a full disk, if it must:
 * otherwise the disk would stay full. */
NODISCARD enum status place_hidden(struct db *db, struct place *place, uint32_t shards,
                                   struct placement_choice *out, struct error *error);
/* Puts such a stream, without attributes. The caller has filled in its shards and retention. */
void place_hidden_stream(struct db *db, const struct place *place,
                         const struct placement_choice *choices, const char *prefix,
                         struct db_stream *stream);
