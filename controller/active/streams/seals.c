/* Shards that were split or merged, or whose number was changed: their leaders are asked to close
 * them until they have. */
#include <stdlib.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "controller/active/streams/internal.h"
#include "controller/context/flows.h"

enum { RESEND_MS = 100, AT_ONCE_MAX = 4000 };

/* Its log is sealed, but its row is open: a restore has lost its children. */
struct childless {
    uint64_t shard;
    uint32_t generation;
};

struct seals {
    struct childless *childless; /* by shard */
    size_t count, capacity;
    uint64_t asked; /* the last shard that its leader was asked again to close */
};

static struct seals *own(const struct controller *c)
{
    return duty_state(c, DUTY_SEALS);
}

static bool awaits_first_seal(const struct db_shard *shard)
{
    return shard->lineage.state == DB_SHARD_SEALING && shard->lineage.final_offset == 0 &&
           shard->phase != DB_SHARD_DELETED;
}

/* Its partition still ends with it. For a closed shard that is so only if a restore has combined its row
 * with the topic of a moment before. */
static bool is_last_link(const struct controller *c, const struct db_shard *shard)
{
    const Weir__StreamAttributes *stream = watch_attributes(c->watch, (uint32_t)(shard->id >> 32));
    const Weir__KafkaTopic *topic = stream == NULL ? NULL : stream->kafka;
    for (size_t p = 0; topic != NULL && p < topic->n_shards; p++) {
        if (topic->shards[p] == (uint32_t)shard->id) {
            return true;
        }
    }
    return false;
}

static bool awaits_seal(const struct controller *c, const struct db_shard *shard)
{
    return awaits_first_seal(shard) || (shard->lineage.state == DB_SHARD_CLOSED &&
                                        shard->phase != DB_SHARD_DELETED && is_last_link(c, shard));
}

uint64_t seal_ordinal_end(const struct controller *c, const struct db_shard *shard,
                          const Weir__SealedShard *in)
{
    return is_last_link(c, shard) ? in->ordinal_end : 0;
}

static bool is_to_close(const struct controller *c, const struct db_shard *shard)
{
    return awaits_seal(c, shard) || resumes_needs_seal(c, shard);
}

/* Without a leader it is asked again when there is one. */
static void ask_to_close(struct controller *c, const uint64_t *shards, size_t count)
{
    for (size_t i = 0; count > 0 && i < c->liveness.count; i++) {
        const struct liveness_broker *broker = &c->liveness.broker[i];
        AUTO(free_pointer) uint64_t *led = calloc(count, sizeof(*led));
        size_t led_count = 0;
        for (size_t s = 0; broker->here && led != NULL && s < count; s++) {
            const struct db_shard *row = watch_shard(c->watch, shards[s]);
            if (row != NULL && row->phase == DB_SHARD_ACTIVE && row->leader.broker == broker->id) {
                led[led_count++] = row->id;
            }
        }
        if (led_count > 0) {
            const struct client *client = broker->session;
            Weir__SealShards message = WEIR__SEAL_SHARDS__INIT;
            message.shards = led;
            message.n_shards = led_count;
            status_ignore(session_send(client->session, RPC_SEAL_SHARDS,
                                       (struct session_payload){.body = &message.base}),
                          "it is asked again");
        }
    }
}

/* Shards that are to be closed; whether there is one. Begins behind the last one that was asked
 * for: those that cannot be closed hold up no others. */
static bool ask_all(struct controller *c)
{
    uint64_t shards[AT_ONCE_MAX];
    size_t count = 0, total = 0, first = 0;
    const struct db_shard *const *rows = watch_shards_in(c->watch, WATCH_NOT_OPEN, &total);
    while (first < total && rows[first]->id <= own(c)->asked) {
        first++;
    }
    for (size_t i = 0; i < total && count < AT_ONCE_MAX; i++) {
        const struct db_shard *row = rows[(first + i) % total];
        if (is_to_close(c, row)) {
            own(c)->asked = shards[count++] = row->id;
        }
    }
    ask_to_close(c, shards, count);
    return count > 0;
}

static uint64_t tick(struct controller *c)
{
    return ask_all(c) ? controller_now(c) + RESEND_MS : 0;
}

/* Now, because writers wait for it, and again until it is done. */
static void applied(struct controller *c, const struct db_changes *changes)
{
    for (size_t i = 0; i < changes->shards.count; i++) {
        const struct db_shard *shard = watch_shard(c->watch, changes->shards.id[i]);
        if (shard != NULL && is_to_close(c, shard)) {
            ask_to_close(c, &shard->id, 1);
            duty_by(c, DUTY_SEALS, controller_now(c) + RESEND_MS);
        }
    }
}

static void note_childless(struct seals *s, const struct db_shard *row)
{
    ARRAY_SEARCH(size_t, at, s->count, s->childless[at].shard < row->id);
    if ((at == s->count || s->childless[at].shard != row->id) &&
        ARRAY_ROOM(s->childless, s->count, s->capacity)) {
        memmove(s->childless + at + 1, s->childless + at,
                (s->count++ - at) * sizeof(*s->childless));
        s->childless[at] = (struct childless){row->id, row->generation};
    }
}

void flows_sample_seals(struct controller *c)
{
    struct seals *s = own(c);
    size_t kept = 0;
    for (size_t i = 0; i < s->count; i++) {
        uint64_t id = s->childless[i].shard;
        const struct db_shard *row = watch_shard(c->watch, id);
        const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(id >> 32));
        if (row != NULL && stream != NULL && row->lineage.state == DB_SHARD_OPEN &&
            row->generation == s->childless[i].generation) {
            struct error why;
            (void)error_set(
                &why, STATUS_SEALED,
                "shard %u of %s takes no records: it was split or merged after the restored backup",
                (uint32_t)id, stream->name);
            flows_add_failure(c, FLOW_ROLE_RESHARD, stream->name, id, why.text);
            s->childless[kept++] = s->childless[i];
        }
    }
    s->count = kept;
}

static void end(struct controller *c)
{
    free(own(c)->childless);
    *own(c) = (struct seals){0};
}

const struct duty seals_duty = {
    .state_bytes = sizeof(struct seals),
    .begin = tick,
    .tick = tick,
    .applied = applied,
    .end = end,
};

void handle_shards_sealed(struct controller *c, struct client *client, Weir__ShardsSealed *in)
{
    bool counts = broker_counts(client, in->boot);
    AUTO(free_pointer)
    Weir__CmdShardsSealed__Shard *items = calloc(in->n_shards + 1, sizeof(*items));
    AUTO(free_pointer)
    Weir__CmdShardsSealed__Shard **pointers =
        calloc(in->n_shards + 1, sizeof(Weir__CmdShardsSealed__Shard *));
    size_t count = 0;
    for (size_t i = 0; counts && items != NULL && pointers != NULL && i < in->n_shards; i++) {
        const struct db_shard *row = watch_shard(c->watch, in->shards[i]->shard);
        if (row != NULL && row->lineage.state == DB_SHARD_OPEN &&
            row->epoch == in->shards[i]->epoch && !controller_awaits_escrow(c)) {
            note_childless(own(c), row);
        }
        if (row != NULL && awaits_seal(c, row) && !resumes_needs_seal(c, row)) {
            weir__cmd_shards_sealed__shard__init(&items[count]);
            items[count].shard = in->shards[i]->shard;
            items[count].end = in->shards[i]->end;
            items[count].time_ms = in->shards[i]->time_ms;
            items[count].ordinal_end = seal_ordinal_end(c, row, in->shards[i]);
            pointers[count] = &items[count];
            count++;
        }
    }
    if (counts) {
        resumes_sealed(c, in);
    }
    if (count > 0) {
        Weir__CmdShardsSealed sealed = WEIR__CMD_SHARDS_SEALED__INIT;
        sealed.n_shards = count;
        sealed.shards = pointers;
        command_of_ours(c, &COMMAND(SHARDS_SEALED, shards_sealed, &sealed), (uint32_t)count);
    }
}
