/* Single disks of brokers that have several, as their heartbeats describe them. One that has failed
 * goes out of service, so its replicas are rebuilt. One that is full or slow loses its leaderships.
 * And the free space of every disk, for moves and for the placement of new shards. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/active/cluster/internal.h"
#include "controller/state/row.h"

enum {
    EVERY_MS = 500,
    LOW_PERCENT = 10,          /* of the space above the reserve */
    AMPLE_PERCENT = 12,        /* from which a disk is no longer low */
    HANDOVERS_MAX = 64,        /* in one tick */
    NOTE_EVERY_MS = 60 * 1000, /* a disk that hovers at its reserve must not flood the events */
};

struct disks {
    uint64_t asked; /* the last shard whose leader was asked to hand over */
};

struct client *disks_client(const struct controller *c, struct db_replica replica)
{
    struct client *client = brokers_client(c, replica.broker);
    return client != NULL && disk_set_has(&client->disks, replica.disk_gen) ? client : NULL;
}

/* NULL for a broker's only disk, which is the business of fitness.c. */
static const Weir__DiskStatus *status_of(const struct client *client, uint32_t disk_gen)
{
    for (size_t i = 0; client != NULL && client->beat->n_disks > 1 && i < client->beat->n_disks;
         i++) {
        if (client->beat->disks[i]->disk_gen == disk_gen) {
            return client->beat->disks[i];
        }
    }
    return NULL;
}

static bool is_unwell(const Weir__DiskStatus *status)
{
    return status != NULL && (status->slow || strcmp(status->state, "ok") != 0);
}

bool disks_may_lead(const struct controller *c, struct db_replica replica)
{
    const struct client *client = disks_client(c, replica);
    return client != NULL && brokers_may_lead(c, replica.broker) &&
           !is_unwell(status_of(client, replica.disk_gen));
}

struct disk_space disks_space(const struct controller *c, struct db_replica disk)
{
    const struct client *client = disks_client(c, disk);
    const Weir__DiskStatus *status = status_of(client, disk.disk_gen);
    if (client == NULL) {
        return (struct disk_space){0};
    }
    const Weir__BrokerBeat *beat = client->beat;
    if (status == NULL) {
        return (struct disk_space){.bytes = beat->disk_bytes,
                                   .free_bytes = beat->disk_free_bytes,
                                   .reserve_bytes = beat->disk_reserve_bytes,
                                   .is_full = strcmp(beat->disk_state, "full") == 0};
    }
    return (struct disk_space){.bytes = status->bytes,
                               .free_bytes = status->free_bytes,
                               .reserve_bytes = status->filesystem != 0
                                                    ? status->reserve_bytes
                                                    : beat->disk_reserve_bytes / beat->n_disks,
                               .filesystem = status->filesystem,
                               .is_full = strcmp(status->state, "full") == 0};
}

/* Up to where weirctl health begins to warn. */
static uint64_t room_of(struct disk_space space)
{
    uint64_t kept = space.reserve_bytes + space.reserve_bytes / 4;
    return space.bytes == 0 ? UINT64_MAX : space.free_bytes - min_u64(space.free_bytes, kept);
}

/* A disk that is not reported stays as the rows have it. */
static enum placement_space judge_space(const struct controller *c, struct db_replica disk,
                                        struct disk_space space)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    enum placement_space was =
        placement_space_of(settings->low_disks, settings->n_low_disks, disk.broker, disk.disk_gen);
    if (space.bytes == 0) {
        return was;
    }
    if (space.is_full || (was == PLACEMENT_FULL && room_of(space) == 0)) {
        return PLACEMENT_FULL;
    }
    uint64_t percent = (space.bytes - min_u64(space.bytes, space.reserve_bytes)) / 100;
    return space.free_bytes < space.reserve_bytes +
                                  percent * (was == PLACEMENT_AMPLE ? LOW_PERCENT : AMPLE_PERCENT)
               ? PLACEMENT_LOW
               : PLACEMENT_AMPLE;
}

/* If all its disks are slow, they still take replicas, as a broker's only disk does. */
void disks_describe(const struct controller *c, const struct db_broker *row,
                    struct placement_disks *out)
{
    const struct client *client = brokers_client(c, row->id);
    placement_disks_of(row, out);
    for (uint32_t i = 0; i < out->count; i++) {
        const struct db_replica disk = {.broker = row->id, .disk_gen = out->disk[i].disk_gen};
        const struct disk_space space = disks_space(c, disk);
        out->disk[i].space = judge_space(c, disk, space);
        out->disk[i].filesystem = space.filesystem;
        out->disk[i].room_bytes = room_of(space);
        const Weir__DiskStatus *status = status_of(client, out->disk[i].disk_gen);
        if (status != NULL) {
            out->disk[i].replicas = status->replicas;
            out->disk[i].is_unwell =
                strcmp(status->state, "ok") != 0 || (status->slow && client->beat->unfit == 0);
        }
    }
}

/* ---- registration ---- */

bool disks_reject(struct controller *c, struct session_call *call,
                  const Weir__CmdRegisterBroker *in)
{
    if (!c->active) {
        return false;
    }
    struct db_result result = {0};
    uint64_t restored = command_restored_disks(c->db, in, &result);
    if (restored != 0) {
        char hint[32];
        (void)snprintf(hint, sizeof(hint), "restored-%llx", (unsigned long long)restored);
        session_reply_error(call, STATUS_STALE, hint, "%s", result.text);
        return true;
    }
    return false;
}

/* ---- health ---- */

static void propose_failure(struct controller *c, const struct client *client, uint32_t disk_gen)
{
    Weir__CmdBrokerDown down = WEIR__CMD_BROKER_DOWN__INIT;
    down.broker = client->broker;
    down.boot = client->boot;
    down.disk_gen = disk_gen;
    command_of_ours(c, &COMMAND(BROKER_DOWN, broker_down, &down), 1);
}

static void note_unwell(struct controller *c, struct client *client, const Weir__DiskStatus *status)
{
    if (!disk_set_has(&client->unwell_disks, status->disk_gen) &&
        (client->disks_noted_ms == 0 ||
         controller_now(c) >= client->disks_noted_ms + NOTE_EVERY_MS)) {
        client->disks_noted_ms = controller_now(c);
        command_note(c, "disk %u of broker-%u is %s: other replicas lead its shards",
                     status->disk_gen, client->broker, status->slow ? "slow" : status->state);
    }
}

/* Whether any is unwell. */
static bool check_disks(struct controller *c, struct client *client)
{
    struct disk_set unwell = {0};
    for (uint32_t i = 0; client->disks.count > 1 && i < client->disks.count; i++) {
        const Weir__DiskStatus *status = status_of(client, client->disks.gen[i]);
        if (!is_unwell(status)) {
            continue;
        }
        if (strcmp(status->state, "out") == 0) {
            propose_failure(c, client, status->disk_gen);
        } else {
            note_unwell(c, client, status);
            disk_set_add(&unwell, status->disk_gen);
        }
    }
    client->unwell_disks = unwell;
    elections_feed(c, &(struct election_input){
                          .type = ELECTION_DISKS_FIT, .broker = client->broker, .disks = &unwell});
    return unwell.count > 0;
}

/* Begins behind the last one that was asked: one that cannot move does not hold up the others. */
static void move_leaders(struct controller *c)
{
    struct disks *own = duty_state(c, DUTY_DISKS);
    size_t count = 0;
    const struct db_shard *const *rows = watch_shards(c->watch, &count);
    ARRAY_SEARCH(size_t, first, count, rows[first]->id <= own->asked);
    for (size_t i = 0, asked = 0; i < count && asked < HANDOVERS_MAX; i++) {
        const struct db_shard *row = rows[(first + i) % count];
        const struct client *leader = disks_client(c, row->leader);
        if (leader != NULL && disk_set_has(&leader->unwell_disks, row->leader.disk_gen) &&
            elections_is_open(c, row->id) && moves_send_handover(c, row, fitness_heir_of(c, row))) {
            own->asked = row->id;
            asked++;
        }
    }
}

/* Commands place new shards, and see only the rows. */
static void record_low_disks(struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    size_t count = 0;
    const struct db_broker *rows = watch_brokers(c->watch, &count);
    AUTO(free_pointer) uint64_t *entries = calloc(count * DISKS_MAX + 1, sizeof(*entries));
    if (entries == NULL || settings == NULL) {
        return;
    }
    Weir__CmdLowDisks low = WEIR__CMD_LOW_DISKS__INIT;
    low.disks = entries;
    for (size_t i = 0; i < count; i++) {
        struct placement_disks disks;
        disks_describe(c, &rows[i], &disks);
        for (uint32_t d = 0; rows[i].alive && d < disks.count; d++) {
            if (disks.disk[d].space != PLACEMENT_AMPLE) {
                entries[low.n_disks++] =
                    placement_low_disk(rows[i].id, disks.disk[d].disk_gen, disks.disk[d].space);
            }
        }
    }
    if (!bytes_equal(bytes_of(entries, low.n_disks * sizeof(*entries)),
                     bytes_of(settings->low_disks, settings->n_low_disks * sizeof(*entries)))) {
        command_of_ours(c, &COMMAND(LOW_DISKS, low_disks, &low), 1);
    }
}

static uint64_t tick(struct controller *c)
{
    bool any_unwell = false;
    for (size_t i = 0; i < c->liveness.count; i++) {
        if (c->liveness.broker[i].here) {
            any_unwell = check_disks(c, c->liveness.broker[i].session) || any_unwell;
        }
    }
    if (any_unwell) {
        move_leaders(c);
    }
    record_low_disks(c);
    return controller_now(c) + EVERY_MS;
}

const struct duty disks_duty = {.state_bytes = sizeof(struct disks), .begin = tick, .tick = tick};
