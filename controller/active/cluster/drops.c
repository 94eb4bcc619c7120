/* Replicas of deleted shards: brokers are asked to drop theirs until they have confirmed it. */
#include <string.h>

#include "controller/active/cluster/internal.h"

enum { FRAME_SHARDS_MAX = 2000, RESEND_MS = 1000 };

/* As drops name it: 0 unless the broker's disks are listed. */
static uint32_t named_disk(const struct controller *c, const struct client *client,
                           uint32_t disk_gen)
{
    const struct db_broker *row = watch_broker(c->watch, client->broker);
    return row != NULL && row->disks.are_listed ? disk_gen : 0;
}

/* The next shards that the broker owes on this disk; whether it owes any. */
static bool send_drops(struct controller *c, struct client *client, uint32_t index)
{
    uint32_t disk_gen = named_disk(c, client, client->disks.gen[index]);
    uint64_t shards[FRAME_SHARDS_MAX];
    /* Once it has confirmed the last that it was sent, older streams need not wait for a tick. */
    uint64_t last = client->dropped_up_to[index];
    if (last != 0 && db_drops_get(c->db, client->broker, disk_gen, last - 1, shards, 1) == 0) {
        client->dropped_up_to[index] = 0;
    }
    size_t count = db_drops_get(c->db, client->broker, disk_gen, client->dropped_up_to[index],
                                shards, FRAME_SHARDS_MAX);
    if (count == 0) {
        return client->dropped_up_to[index] != 0;
    }
    Weir__DropShards message = WEIR__DROP_SHARDS__INIT;
    message.disk_gen = disk_gen;
    message.shards = shards;
    message.n_shards = count;
    if (session_send(client->session, RPC_DROP_SHARDS,
                     (struct session_payload){.body = &message.base}) == STATUS_OK) {
        client->dropped_up_to[index] = shards[count - 1];
    }
    return true;
}

void drops_send(struct controller *c)
{
    bool any = false;
    for (size_t i = 0; i < c->liveness.count; i++) {
        const struct liveness_broker *broker = &c->liveness.broker[i];
        struct client *client = broker->session;
        for (uint32_t disk = 0; broker->here && disk < client->disks.count; disk++) {
            any = send_drops(c, client, disk) || any;
        }
    }
    if (any) {
        duty_by(c, DUTY_DROPS, controller_now(c) + RESEND_MS);
    }
}

/* All of them once more. */
static uint64_t tick(struct controller *c)
{
    LIST_FOR_EACH (node, &c->clients) {
        struct client *client = CONTAINER_OF(node, struct client, node);
        memset(client->dropped_up_to, 0, sizeof(client->dropped_up_to));
    }
    drops_send(c);
    return 0;
}

static void applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->drops) {
        drops_send(c);
    }
}

const struct duty drops_duty = {.tick = tick, .applied = applied};

void handle_shards_dropped(struct controller *c, struct client *client, Weir__ShardsDropped *in)
{
    if (!c->active || client->broker == 0 || in->n_shards == 0) {
        return;
    }
    Weir__CmdShardsDropped drop = WEIR__CMD_SHARDS_DROPPED__INIT;
    drop.broker = client->broker;
    drop.disk_gen = named_disk(c, client, in->disk_gen);
    drop.shards = in->shards;
    drop.n_shards = in->n_shards;
    uint32_t weight = in->n_shards > UINT32_MAX ? UINT32_MAX : (uint32_t)in->n_shards;
    command_of_ours(c, &COMMAND(SHARDS_DROPPED, shards_dropped, &drop), weight);
}
