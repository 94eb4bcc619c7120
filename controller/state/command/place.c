#include "controller/state/command/place.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/internal.h"
#include "controller/state/row.h"
#include "proto/schema/command_version.h"

static void add_alive(const struct db_broker *broker, void *context)
{
    struct place *place = context;
    if ((!broker->alive && broker->id != place->dead_broker) || broker->mode != DB_BROKER_NORMAL ||
        place->failed) {
        return;
    }
    if (!ARRAY_ROOM(place->row, place->count, place->capacity)) {
        place->failed = true;
        return;
    }
    place->row[place->count++] = *broker;
}

struct census {
    uint32_t alive_count, dead_broker;
};

static void count_broker(const struct db_broker *broker, void *context)
{
    struct census *census = context;
    if (broker->mode == DB_BROKER_NORMAL && broker->alive) {
        census->alive_count++;
    } else if (broker->mode == DB_BROKER_NORMAL && broker->disks.in_service.count > 0 &&
               broker->id > census->dead_broker) {
        census->dead_broker = broker->id;
    }
}

uint32_t place_find_dead_third(struct db *db)
{
    struct census census = {0};
    db_broker_each(db, count_broker, &census);
    return census.alive_count == REPLICAS_PER_SHARD - 1 ? census.dead_broker : 0;
}

void place_release(struct place *place)
{
    free(place->row);
    free(place->broker);
    free(place->disks);
}

static struct placement_disks *disks_of(const struct place *place, uint32_t broker)
{
    ARRAY_SEARCH(uint32_t, at, place->count, place->row[at].id < broker);
    return at < place->count && place->row[at].id == broker ? &place->disks[at] : NULL;
}

static void add_disk_load(const struct db_disk_load *load, void *context)
{
    struct placement_disks *disks = disks_of(context, load->broker);
    struct placement_disk *disk = disks == NULL ? NULL : placement_find_disk(disks, load->disk_gen);
    if (disk != NULL) {
        disk->replicas = load->replicas;
        disk->preferred = load->preferred;
    }
}

void command_low_disks(struct db *db, const Weir__Command *command, struct db_result *result)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
        return;
    }
    Weir__ClusterSettings changed = *settings;
    changed.low_disks = command->low_disks->disks;
    changed.n_low_disks = command->low_disks->n_disks;
    db_settings_put(db, &changed);
}

static void load_space(const Weir__ClusterSettings *settings, struct placement_broker *broker,
                       struct placement_disks *disks)
{
    for (uint32_t d = 0; d < disks->count; d++) {
        disks->disk[d].space = placement_space_of(settings->low_disks, settings->n_low_disks,
                                                  broker->id, disks->disk[d].disk_gen);
    }
    const struct placement_disk *best = placement_choose_disk(disks, PLACEMENT_ANY_INDEX, 0);
    broker->space = (best != NULL ? best : disks->disk)->space;
}

static void load_brokers(struct db *db, struct place *place)
{
    CHECK(place->count == 0); /* zeroed by the caller */
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    db_broker_each(db, add_alive, place);
    place->broker = calloc((size_t)place->count + 1, sizeof(*place->broker));
    place->disks = calloc((size_t)place->count + 1, sizeof(*place->disks));
    place->failed =
        place->failed || settings == NULL || place->broker == NULL || place->disks == NULL;
    for (uint32_t i = 0; i < place->count && !place->failed; i++) {
        place->broker[i] = (struct placement_broker){
            .id = place->row[i].id,
            .zone = place->row[i].zone,
            .replicas = place->row[i].replicas,
            .preferred = place->row[i].preferred,
            .may_lead_all = settings->command_version < COMMAND_VERSION_6,
        };
        placement_disks_of(&place->row[i], &place->disks[i]);
        load_space(settings, &place->broker[i], &place->disks[i]);
    }
}

void place_load(struct db *db, struct place *place)
{
    load_brokers(db, place);
    if (!place->failed && db_has_groups(db)) {
        db_disk_load_each(db, add_disk_load, place);
    }
}

/* Leaves of a broker's best disks the one whose turn it is. It leads every third of its replicas, so
 * with a multiple of three disks each round begins one disk later. */
static void take_turn(const struct placement_broker *broker, struct placement_disks *disks)
{
    uint32_t count = 0;
    for (uint32_t d = 0; d < disks->count; d++) {
        if (placement_disk_takes(&disks->disk[d]) && disks->disk[d].space == broker->space) {
            disks->disk[count++] = disks->disk[d];
        }
    }
    if (count > 0) {
        uint32_t shift = count % REPLICAS_PER_SHARD == 0 ? broker->replicas / count : 0;
        disks->disk[0] = disks->disk[(broker->replicas + shift) % count];
        disks->count = 1;
    }
}

void place_load_evenly(struct db *db, struct place *place)
{
    bool takes_turns = command_has_reached(db, COMMAND_VERSION_5);
    load_brokers(db, place);
    for (uint32_t i = 0; i < place->count && !place->failed; i++) {
        struct placement_disks *disks = &place->disks[i];
        if (takes_turns) {
            take_turn(&place->broker[i], disks);
        }
        for (uint32_t d = 0; d < disks->count; d++) {
            uint32_t rest = disks->count - 1 - d;
            disks->disk[d].replicas = (place->row[i].replicas + rest) / disks->count;
            disks->disk[d].preferred = (place->row[i].preferred + rest) / disks->count;
        }
    }
}

/* *index: that of the shard's first replica on a broker with groups. */
static uint32_t take_disk(const struct place *place, uint32_t broker, bool leads, uint32_t *index)
{
    struct placement_disks *disks = disks_of(place, broker);
    CHECK(disks != NULL);
    struct placement_disk *disk = placement_choose_disk(disks, *index, 0);
    disk = disk == NULL ? &disks->disk[0] : disk; /* only draining disks are left: it moves on */
    disk->replicas++;
    disk->preferred += leads ? 1 : 0;
    if (*index == PLACEMENT_ANY_INDEX && disks->count > 1) {
        *index = (uint32_t)(disk - disks->disk);
    }
    return disk->disk_gen;
}

static void put_new(struct db *db, struct db_shard *shard)
{
    shard->phase = DB_SHARD_ELECTING;
    shard->epoch = 1;
    db_shard_put(db, shard);
    db_shard_configs_put(db, shard);
}

void place_shard(struct db *db, const struct place *place, const struct placement_choice *choice,
                 struct db_shard *shard)
{
    CHECK(!place->failed && choice->broker[0] != 0);
    shard->preferred = choice->broker[0];
    shard->cfg = (struct db_config){.version = 1, .voter_count = REPLICAS_PER_SHARD};
    uint32_t index = PLACEMENT_ANY_INDEX;
    for (uint32_t r = 0; r < REPLICAS_PER_SHARD; r++) {
        shard->cfg.voter[r] =
            (struct db_replica){.broker = choice->broker[r],
                                .disk_gen = take_disk(place, choice->broker[r], r == 0, &index)};
    }
    put_new(db, shard);
}

void place_beside(struct db *db, const struct db_shard *other, struct db_shard *shard)
{
    CHECK(other->cfg.voter_count > 0 && other->cfg.voter_count <= REPLICA_VOTERS_MAX);
    shard->preferred = other->preferred;
    shard->cfg = other->cfg;
    shard->cfg.version = 1;
    for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
        shard->cfg.voter[v].made = shard->cfg.voter[v].is_presumed = false;
        db_broker_load_add(db, shard->cfg.voter[v].broker, 1, 0);
    }
    db_broker_load_add(db, shard->preferred, 0, 1);
    put_new(db, shard);
}

void place_loads(struct db *db, const struct place *place)
{
    for (uint32_t i = 0; i < place->count; i++) {
        uint32_t replicas = place->broker[i].replicas - place->row[i].replicas;
        uint32_t preferred = place->broker[i].preferred - place->row[i].preferred;
        if (replicas != 0 || preferred != 0) {
            db_broker_load_add(db, place->row[i].id, replicas, preferred);
        }
    }
}

/* ---- hidden streams ---- */

struct zones {
    char name[REPLICAS_PER_SHARD][ZONE_BYTES];
    size_t count;
};

static void count_zone(const struct db_broker *broker, void *context)
{
    struct zones *zones = context;
    size_t at = 0;
    while (at < zones->count && strcmp(zones->name[at], broker->zone) != 0) {
        at++;
    }
    if (at == zones->count && at < REPLICAS_PER_SHARD && broker->mode != DB_BROKER_REMOVED) {
        memcpy(zones->name[zones->count++], broker->zone, ZONE_BYTES);
    }
}

bool place_has_few_zones(struct db *db)
{
    struct zones zones = {0};
    db_broker_each(db, count_zone, &zones);
    return zones.count < REPLICAS_PER_SHARD;
}

enum status place_hidden(struct db *db, struct place *place, uint32_t shards,
                         struct placement_choice *out, struct error *error)
{
    if (place->failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    bool fewer_zones = place_has_few_zones(db);
    if (place->frees_space &&
        placement_choose(place->broker, place->count, 0, fewer_zones, NULL, NULL) != STATUS_OK) {
        for (uint32_t i = 0; i < place->count; i++) {
            struct placement_broker *broker = &place->broker[i];
            broker->space = broker->space == PLACEMENT_FULL ? PLACEMENT_LOW : PLACEMENT_AMPLE;
        }
    }
    return placement_choose(place->broker, place->count, shards, fewer_zones, out, error);
}

void place_hidden_stream(struct db *db, const struct place *place,
                         const struct placement_choice *choices, const char *prefix,
                         struct db_stream *stream)
{
    stream->id = db_stream_id_take(db);
    stream->state = DB_STREAM_CREATING;
    stream->created_ms = db_meta(db)->time_ms;
    stream->waiting = stream->shard_count;
    (void)snprintf(stream->name, sizeof(stream->name), "%s%u", prefix, stream->id);
    db_stream_put(db, stream);
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        struct db_shard shard = {.id = db_shard_id(stream->id, i),
                                 .range = hash_range_of(i, stream->shard_count),
                                 .created_s = stream->created_ms / 1000};
        place_shard(db, place, &choices[i], &shard);
    }
}
