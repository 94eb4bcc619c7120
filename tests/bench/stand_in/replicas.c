/* The messages of orders.c, loads.c and held.c of the broker, for simulated replicas. */
#include "base/check.h"
#include "base/cleanup.h"
#include "broker/server/held.h"
#include "broker/server/loads.h"
#include "proto/schema/balance.pb-c.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/moves.pb-c.h"
#include "tests/bench/stand_in/stand_in.h"

enum { LOG_RECORDS = 1000, LOG_BYTES = 1 << 20 };

struct simulated {
    struct idmap_node node;
    uint32_t promised;
    uint64_t leads; /* the registration in which it last reported that it does; 0: it does not */
};

static void *take(struct arena *arena, size_t count, size_t size)
{
    void *items = arena_take(arena, (count + 1) * size);
    CHECK(items != NULL);
    return items;
}

static struct simulated *replica_of(struct stand_in *s, uint64_t shard)
{
    struct simulated *replica = (struct simulated *)idmap_find(&s->replicas, shard);
    if (replica == NULL) {
        replica = calloc(1, sizeof(*replica));
        CHECK(replica != NULL);
        replica->node.key = shard;
        idmap_insert(&s->replicas, &replica->node);
    }
    return replica;
}

static void set_leads(struct stand_in *s, struct simulated *replica, bool leads)
{
    s->own->leaders += (uint64_t)leads - (replica->leads != 0);
    s->own->confirmed += (uint64_t)leads - (replica->leads == s->own->registrations);
    replica->leads = leads ? s->own->registrations : 0;
}

/* ---- orders ---- */

static void reply(const struct stand_in *s, enum rpc_method method, const ProtobufCMessage *body)
{
    status_ignore(session_send(controllers_session(s->controllers), method,
                               (struct session_payload){.body = body}),
                  "the controllers ask again");
}

static void on_fence(struct stand_in *s, const Weir__Fence *in, struct arena *arena)
{
    Weir__FenceReport out = WEIR__FENCE_REPORT__INIT;
    Weir__ReportShard *row = take(arena, in->n_shards, sizeof(*row));
    out.boot = s->options.boot;
    out.shards = take(arena, in->n_shards, sizeof(void *));
    for (size_t i = 0; i < in->n_shards; i++) {
        const Weir__FenceShard *order = in->shards[i];
        struct simulated *replica = replica_of(s, order->shard);
        if (order->epoch > replica->promised) {
            replica->promised = order->epoch;
            set_leads(s, replica, false);
        }
        weir__report_shard__init(row);
        row->shard = order->shard;
        row->epoch = order->epoch;
        row->replica = order->replica;
        row->ok = order->epoch == replica->promised;
        row->certain = true;
        row->promised = replica->promised;
        row->last_epoch = order->epoch - 1;
        row->end = row->commit_hint = order->epoch == 1 ? 0 : LOG_RECORDS;
        out.shards[out.n_shards++] = row++;
    }
    reply(s, RPC_FENCE_REPORT, &out.base);
}

static void on_grant(struct stand_in *s, const Weir__Grant *in, struct arena *arena)
{
    Weir__Leading out = WEIR__LEADING__INIT;
    Weir__LeadingShard *row = take(arena, in->n_shards, sizeof(*row));
    out.boot = s->options.boot;
    out.shards = take(arena, in->n_shards, sizeof(void *));
    for (size_t i = 0; i < in->n_shards; i++) {
        const Weir__GrantShard *order = in->shards[i];
        struct simulated *replica = replica_of(s, order->shard);
        if (order->boot == out.boot && order->epoch >= replica->promised) {
            CHECK(order->epoch == replica->promised); /* no grant without a fence */
            set_leads(s, replica, true);
            weir__leading_shard__init(row);
            row->shard = order->shard;
            row->epoch = order->epoch;
            out.shards[out.n_shards++] = row++;
        }
    }
    reply(s, RPC_LEADING, &out.base);
}

static void on_handover(struct stand_in *s, const Weir__Handover *in, struct arena *arena)
{
    Weir__Resign out = WEIR__RESIGN__INIT;
    Weir__ResignShard *row = take(arena, in->n_shards, sizeof(*row));
    out.boot = s->options.boot;
    out.shards = take(arena, in->n_shards, sizeof(void *));
    for (size_t i = 0; i < in->n_shards; i++) {
        weir__resign_shard__init(row);
        row->shard = in->shards[i]->shard;
        row->epoch = in->shards[i]->epoch;
        row->heir = in->shards[i]->heir->broker;
        out.shards[out.n_shards++] = row++;
    }
    reply(s, RPC_RESIGN, &out.base);
}

/* Moves of replicas, seals and deletions are not simulated: their orders stay unanswered. */
void replicas_obey(void *stand_in, enum rpc_method method, struct bytes body)
{
    struct stand_in *s = stand_in;
    AUTO(arena_release) struct arena arena = {0};
    if (controllers_session(s->controllers) == NULL) {
        return;
    }
    if (method == RPC_FENCE) {
        on_fence(s, weir__fence__unpack(IN_ARENA(&arena), body.size, body.data), &arena);
    } else if (method == RPC_GRANT) {
        on_grant(s, weir__grant__unpack(IN_ARENA(&arena), body.size, body.data), &arena);
    } else if (method == RPC_HANDOVER) {
        on_handover(s, weir__handover__unpack(IN_ARENA(&arena), body.size, body.data), &arena);
    }
}

/* ---- periodic reports ---- */

static void on_answered(struct session_request *request, const struct session_reply *answer)
{
    (void)answer;
    CONTAINER_OF(request, struct call, request)->is_pending = false;
}

static void report(const struct stand_in *s, struct call *call, enum rpc_method method,
                   const ProtobufCMessage *body, uint32_t timeout_ms)
{
    call->is_pending =
        call->is_pending || session_call(controllers_session(s->controllers), method,
                                         (struct session_payload){.body = body}, timeout_ms,
                                         &call->request, on_answered) == STATUS_OK;
}

/* With the sizes of all shards, as a broker sends them when all are being written. */
void replicas_report_load(struct stand_in *s)
{
    static Weir__ShardSize size[LOADS_IN_MESSAGE], *sizes[LOADS_IN_MESSAGE];
    Weir__LoadedShard large[TRAFFIC_LARGE_MAX], *larges[TRAFFIC_LARGE_MAX];
    Weir__Traffic idle = WEIR__TRAFFIC__INIT;
    Weir__BrokerLoad out = WEIR__BROKER_LOAD__INIT;
    uint64_t wall_ms = net_wall_ms();
    out.boot = s->options.boot;
    out.disk_gen = s->options.disks->disk[0].disk_gen;
    out.traffic = &idle;
    out.shards = larges;
    out.sizes = sizes;
    IDMAP_FOR_EACH (node, &s->replicas) {
        if (((struct simulated *)node)->leads == 0) {
            continue;
        }
        out.led_bytes += LOG_BYTES;
        if (out.n_shards < TRAFFIC_LARGE_MAX) {
            Weir__LoadedShard *row = &large[out.n_shards];
            weir__loaded_shard__init(row);
            row->shard = node->key;
            row->traffic = &idle;
            row->log_bytes = LOG_BYTES;
            larges[out.n_shards++] = row;
        }
        if (out.leaders++ >= s->sizes_from && out.n_sizes < LOADS_IN_MESSAGE) {
            Weir__ShardSize *row = &size[out.n_sizes];
            weir__shard_size__init(row);
            row->shard = node->key;
            row->end = row->records = LOG_RECORDS;
            row->bytes = LOG_BYTES;
            row->written_ms = wall_ms;
            sizes[out.n_sizes++] = row;
        }
    }
    s->sizes_from = s->sizes_from + out.n_sizes < out.leaders ? s->sizes_from + out.n_sizes : 0;
    report(s, &s->load, RPC_BROKER_LOAD, &out.base, TRAFFIC_EVERY_MS);
}

void replicas_report_held(struct stand_in *s)
{
    Weir__HeldShards out = WEIR__HELD_SHARDS__INIT;
    out.boot = s->options.boot;
    out.disk_gen = s->options.disks->disk[0].disk_gen;
    out.version = route_version(s->options.view.route);
    report(s, &s->held, RPC_HELD_SHARDS, &out.base, HELD_EVERY_MS);
}
