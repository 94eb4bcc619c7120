/* An application of Amazon's client library goes on as one of ours. */
#include <stdlib.h>
#include <string.h>

#include "controller/active/consumers/kcl.h"

struct adopting {
    struct arena *arena;
    const Weir__AppReply *app;
    Weir__AdoptedLease **leases;
    size_t count, capacity;
};

static int compare_shards(const void *key, const void *member)
{
    uint64_t a = *(const uint64_t *)key, b = (*(Weir__LeaseInfo *const *)member)->shard;
    return (a > b) - (a < b);
}

static bool is_unfinished(const struct adopting *a, uint64_t shard)
{
    for (size_t i = a->count; i > 0; i--) {
        if (a->leases[i - 1]->shard == shard) {
            return a->leases[i - 1]->checkpoint->type != WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END;
        }
    }
    return false;
}

/* Where the library goes on in a shard. It makes leases of children when their parents end, and
 * deletes those of shards that it has finished: so a closed shard without a lease is finished,
 * unless its parents are not. */
static Weir__LeasePosition position_in(const struct adopting *a, const struct db_shard *shard)
{
    Weir__LeasePosition to = WEIR__LEASE_POSITION__INIT;
    Weir__LeaseInfo *const *found =
        bsearch(&shard->id, (const void *)a->app->leases, a->app->n_leases, sizeof(*a->app->leases),
                compare_shards);
    if (found != NULL && (*found)->checkpoint != NULL) {
        const struct kcl_lease *lease = CONTAINER_OF(*found, struct kcl_lease, info);
        to = *lease->info.checkpoint;
        if (to.type == WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET &&
            lease->sub_done <= KCL_WHOLE_RECORD) {
            to.offset--; /* of that record some user records are done, or all */
            to.sub_sequence = lease->sub_done;
        } else if (to.type == WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP) {
            to.type =
                WEIR__LEASE_POSITION_TYPE__LEASE_TRIM_HORIZON; /* only its program knows when */
        }
        return to;
    }
    bool waits = false;
    for (uint32_t i = 0; i < shard->lineage.parent_count; i++) {
        waits = waits ||
                is_unfinished(a, (shard->id & ~(uint64_t)UINT32_MAX) | shard->lineage.parent[i]);
    }
    if (!waits && shard->lineage.state == DB_SHARD_CLOSED) {
        to.type = WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END;
    }
    return to;
}

static void add_shard(const struct db_shard *shard, void *context)
{
    struct adopting *a = context;
    Weir__AdoptedLease *lease = arena_take(a->arena, sizeof(*lease));
    Weir__LeasePosition *to = arena_take(a->arena, sizeof(*to));
    if (shard->phase == DB_SHARD_DELETED || lease == NULL || to == NULL) {
        return;
    }
    if (a->count == a->capacity) {
        size_t capacity = 2 * a->capacity + 64;
        Weir__AdoptedLease **grown = arena_take(a->arena, capacity * sizeof(*grown));
        if (grown == NULL) {
            return;
        }
        if (a->count > 0) {
            memcpy((void *)grown, (const void *)a->leases, a->count * sizeof(*grown));
        }
        a->leases = grown;
        a->capacity = capacity;
    }
    *to = position_in(a, shard);
    weir__adopted_lease__init(lease);
    lease->shard = shard->id;
    lease->checkpoint = to;
    a->leases[a->count++] = lease;
}

static void answer_adopt(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__app_reply__descriptor);
}

void kcl_adopt(struct controller *c, struct session_call *call, const Weir__AppControl *in,
               const Weir__AppReply *app, struct arena *arena)
{
    struct adopting a = {.arena = arena, .app = app};
    uint32_t last = 0;
    for (size_t i = 0; i < app->n_leases; i++) {
        uint32_t stream = (uint32_t)(app->leases[i]->shard >> 32);
        if (stream != last) {
            db_shard_each(c->db, stream, add_shard, &a);
            last = stream;
        }
    }
    if (arena->failed) {
        reply_no_memory(call);
        return;
    }
    if (a.count == 0) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL,
                            "application %s has not checkpointed a record yet, so its stream is "
                            "not known",
                            in->adopted);
        return;
    }
    Weir__AppControl control = *in;
    Weir__CmdAppControl body = WEIR__CMD_APP_CONTROL__INIT;
    control.leases = a.leases;
    control.n_leases = a.count;
    body.control = &control;
    Weir__Command command = COMMAND(APP_CONTROL, app_control, &body);
    command.request = in->request;
    command_for_call(c, call, &command, (uint32_t)a.count, answer_adopt);
}
