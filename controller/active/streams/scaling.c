/* Streams in on-demand mode: their load as the leaders report it, and the commands that follow. */
#include <stdlib.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/idmap.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/streams/internal.h"
#include "controller/active/teams/teams.h"
#include "controller/core/scaling/scaling.h"

enum { LOADS_MAX = 4000 /* of one message */, LOOK_MS_MAX = 1000, WARM_UNIT_BYTES = 1024 * 1024 };

enum {
    AWAKE_MS = 10000, /* a stream is judged in every tick for so long after a report or a change */
    STREAMS_PER_TICK = 100, /* of the others, in turn */
};

struct awake_stream {
    struct idmap_node node; /* by stream */
    uint64_t until_ms;
};

struct scalings {
    struct idmap awake;
    uint32_t swept; /* the last stream that had its turn; 0: none */
    uint64_t sweep_began_ms;
    struct scaling *core;
    uint64_t write_bytes; /* the brokers' limit for a shard; 0: none, or not known yet */
};

static struct scaling *core(const struct controller *c)
{
    const struct scalings *own = duty_state(c, DUTY_SCALING);
    return own->core;
}

/* Without memory it waits for its turn. */
static void keep_stream_awake(struct controller *c, uint32_t stream)
{
    struct scalings *own = duty_state(c, DUTY_SCALING);
    struct awake_stream *awake = (struct awake_stream *)idmap_find(&own->awake, stream);
    if (awake == NULL && (awake = calloc(1, sizeof(*awake))) != NULL) {
        awake->node.key = stream;
        idmap_insert(&own->awake, &awake->node);
    }
    if (awake != NULL) {
        awake->until_ms = controller_now(c) + AWAKE_MS;
    }
}

void handle_shard_loads(struct controller *c, struct client *client, Weir__ShardLoads *in)
{
    if (in->n_shards > LOADS_MAX) {
        session_close(client->session, STATUS_INVALID,
                      "a message with the loads of too many shards");
        return;
    }
    bool counts = broker_counts(client, in->boot);
    struct scalings *own = duty_state(c, DUTY_SCALING);
    own->write_bytes = counts ? in->write_bytes : own->write_bytes;
    for (size_t i = 0; counts && i < in->n_shards; i++) {
        const Weir__ShardLoad *load = in->shards[i];
        const struct db_shard *row = watch_shard(c->watch, load->shard);
        if (row == NULL || row->leader.broker != client->broker) {
            continue; /* a former leader */
        }
        struct scaling_report report = {
            .shard = load->shard, .permille = load->permille, .is_idle = load->is_idle};
        keep_stream_awake(c, (uint32_t)(load->shard >> 32));
        if (load->split.len == HASH_KEY_BYTES) {
            report.can_split = true;
            report.split = hash_key_from_bytes(load->split.data);
        }
        status_ignore(scaling_report(core(c), controller_now(c), &report),
                      "the next report follows soon");
    }
}

static uint64_t shards_needed(const struct controller *c, const Weir__StreamLimits *limits,
                              uint32_t mibps)
{
    const struct scalings *own = duty_state(c, DUTY_SCALING);
    uint64_t rate =
        limits != NULL && limits->write_bytes != 0 ? limits->write_bytes : own->write_bytes;
    /* A higher limit saves no shards: the limit of records may not have been raised with it. */
    rate = rate == 0 || rate > WARM_UNIT_BYTES ? WARM_UNIT_BYTES : rate;
    return ((uint64_t)mibps * WARM_UNIT_BYTES + rate - 1) / rate;
}

uint32_t scaling_warm_shards(const struct controller *c, const Weir__StreamLimits *limits,
                             uint32_t mibps)
{
    return (uint32_t)min_u64(shards_needed(c, limits, mibps),
                             min_u64(c->options.scaling.shards_max, SHARDS_PER_STREAM_MAX));
}

/* ---- commands ---- */

static void submit_count(struct controller *c, const struct db_stream *stream, uint32_t shards)
{
    Weir__Reshard__Count count = WEIR__RESHARD__COUNT__INIT;
    Weir__Reshard wanted = WEIR__RESHARD__INIT;
    Weir__CmdReshard reshard = WEIR__CMD_RESHARD__INIT;
    count.shards = shards;
    wanted.name = (char *)(uintptr_t)stream->name;
    wanted.stream = stream->id;
    wanted.kind_case = WEIR__RESHARD__KIND_COUNT;
    wanted.count = &count;
    reshard.reshard = &wanted;
    trace(TRACE_INFO, "scaling", "%s: its warm throughput needs %u equal shards", stream->name,
          shards);
    command_of_ours(c, &COMMAND(RESHARD, reshard, &reshard), shards);
}

static void submit(struct controller *c, const struct db_stream *stream,
                   const struct scaling_plan *plan)
{
    Weir__Reshard__Split split[SCALING_STEP_MAX], *splits[SCALING_STEP_MAX];
    Weir__Reshard__Merge merge[SCALING_STEP_MAX], *merges[SCALING_STEP_MAX];
    uint8_t at[SCALING_STEP_MAX][HASH_KEY_BYTES];
    Weir__CmdScale scale;
    weir__cmd_scale__init(&scale);
    scale.stream = stream->id;
    scale.splits = splits;
    scale.merges = merges;
    for (size_t i = 0; i < plan->split_count; i++) {
        weir__reshard__split__init(&split[i]);
        hash_key_to_bytes(plan->split[i].at, at[i]);
        split[i].shard = plan->split[i].shard;
        split[i].at = (ProtobufCBinaryData){.data = at[i], .len = HASH_KEY_BYTES};
        splits[scale.n_splits++] = &split[i];
    }
    for (size_t i = 0; i < plan->merge_count; i++) {
        weir__reshard__merge__init(&merge[i]);
        merge[i].shard = plan->merge[i].shard;
        merge[i].with = plan->merge[i].with;
        merges[scale.n_merges++] = &merge[i];
    }
    trace(TRACE_INFO, "scaling", "%s: %zu shards are split and %zu pairs merged", stream->name,
          plan->split_count, plan->merge_count);
    command_of_ours(c, &COMMAND(SCALE, scale, &scale),
                    (uint32_t)(2 * plan->split_count + plan->merge_count));
}

/* Where the stream's shards begin among all of them, which are ascending by id. */
static size_t first_shard(const struct db_shard *const *rows, size_t total, uint32_t stream)
{
    uint64_t id = db_shard_id(stream, 0);
    ARRAY_SEARCH(size_t, low, total, rows[low]->id < id);
    return low;
}

/* NULL: out of memory, and it is looked at again later. */
static struct reshard_shard *open_of(const struct controller *c, uint32_t stream, size_t *out_count)
{
    size_t total = 0, count = 0;
    const struct db_shard *const *rows = watch_shards(c->watch, &total);
    size_t first = first_shard(rows, total, stream), end = first;
    while (end < total && rows[end]->id >> 32 == stream) {
        end++;
    }
    struct reshard_shard *open = calloc(end - first + 1, sizeof(*open));
    for (size_t i = first; open != NULL && i < end; i++) {
        if (rows[i]->lineage.state == DB_SHARD_OPEN && rows[i]->phase != DB_SHARD_DELETED) {
            open[count++] =
                (struct reshard_shard){.number = (uint32_t)rows[i]->id, .range = rows[i]->range};
        }
    }
    *out_count = count;
    return open;
}

static void look(struct controller *c, const struct db_stream *stream)
{
    const Weir__StreamAttributes *attributes = watch_attributes(c->watch, stream->id);
    if (c->options.scaling.shards_max == 0 ||
        attributes->mode != WEIR__STREAM_MODE__STREAM_ON_DEMAND) {
        return;
    }
    uint64_t now_ms = controller_now(c);
    if (stream->state != DB_STREAM_ACTIVE) {
        scaling_rest(core(c), now_ms, stream->id); /* from when the change has ended */
        keep_stream_awake(c, stream->id);
        return;
    }
    size_t count = 0;
    AUTO(free_pointer) struct reshard_shard *open = open_of(c, stream->id, &count);
    uint32_t spare = teams_spare_shards(c, stream);
    uint32_t warm = (uint32_t)min_u64(
        scaling_warm_shards(c, attributes->limits, attributes->warm_mibps), count + spare);
    for (size_t i = 0; open != NULL && i < count; i++) {
        const struct db_shard *row = watch_shard(c->watch, db_shard_id(stream->id, open[i].number));
        scaling_extend_idle(core(c), now_ms, row->id,
                            row->phase == DB_SHARD_ACTIVE && disks_client(c, row->leader) != NULL);
    }
    struct scaling_plan plan;
    if (open == NULL || !scaling_judge(core(c), now_ms, stream->id, open, count, warm, &plan)) {
        return;
    }
    plan.split_count = min_u64(plan.split_count, spare + plan.merge_count);
    if (plan.equal_count > 0) {
        submit_count(c, stream, plan.equal_count);
    } else if (plan.split_count + plan.merge_count > 0) {
        submit(c, stream, &plan);
    }
}

static bool is_any_too_wide(const struct controller *c, uint32_t stream, uint64_t shards)
{
    size_t count = 0;
    AUTO(free_pointer) struct reshard_shard *open = open_of(c, stream, &count);
    for (size_t i = 0; open != NULL && i < count; i++) {
        if (hash_range_parts(open[i].range) < shards) {
            return true;
        }
    }
    return false;
}

static void scaling_metrics(const struct controller *c, struct metrics *m)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_ON_DEMAND, &count);
    metrics_family(m, "weir_stream_warm_shards_needed", METRIC_GAUGE,
                   "Shards that a stream's warm throughput needs, if it cannot get so many.");
    for (size_t i = 0; c->active && i < count; i++) {
        const Weir__StreamAttributes *a = watch_attributes(c->watch, streams[i]->id);
        uint64_t needed = shards_needed(c, a->limits, a->warm_mibps);
        if (needed > scaling_warm_shards(c, a->limits, a->warm_mibps) &&
            is_any_too_wide(c, streams[i]->id, needed)) {
            metrics_put(m, (double)needed, "stream", streams[i]->name, NULL);
        }
    }
}

static void judge_awake_streams(struct controller *c)
{
    struct scalings *own = duty_state(c, DUTY_SCALING);
    IDMAP_FOR_EACH (node, &own->awake) {
        const struct db_stream *stream = watch_stream(c->watch, (uint32_t)node->key);
        if (stream == NULL || ((struct awake_stream *)node)->until_ms <= controller_now(c)) {
            idmap_remove(&own->awake, node);
            free(node);
        } else {
            look(c, stream);
        }
    }
}

static void judge_next_streams(struct controller *c)
{
    struct scalings *own = duty_state(c, DUTY_SCALING);
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_ON_DEMAND, &count);
    ARRAY_SEARCH(size_t, first, count, streams[first]->id <= own->swept);
    for (size_t i = first; i < count && i < first + STREAMS_PER_TICK; i++) {
        own->swept = streams[i]->id;
        if (idmap_find(&own->awake, own->swept) == NULL) {
            look(c, streams[i]);
        }
    }
    if (first + STREAMS_PER_TICK >= count) {
        scaling_tidy(own->core, own->sweep_began_ms); /* every idle shard was extended since */
        own->sweep_began_ms = controller_now(c);
        own->swept = 0;
    }
}

static uint64_t tick(struct controller *c)
{
    uint64_t every_ms = c->options.scaling.window_ms / 4;
    judge_awake_streams(c);
    judge_next_streams(c);
    return controller_now(c) + (every_ms < LOOK_MS_MAX ? every_ms : LOOK_MS_MAX);
}

static void clear(struct controller *c)
{
    struct scalings *own = duty_state(c, DUTY_SCALING);
    idmap_free_nodes(&own->awake);
    scaling_clear(own->core);
}

static bool make(struct controller *c)
{
    struct scalings *own = duty_state(c, DUTY_SCALING);
    own->core = scaling_new(&c->options.scaling);
    return own->core != NULL;
}

static void release(struct controller *c)
{
    struct scalings *own = duty_state(c, DUTY_SCALING);
    idmap_free_nodes(&own->awake);
    scaling_free(own->core);
}

const struct duty scaling_duty = {
    .state_bytes = sizeof(struct scalings),
    .make = make,
    .release = release,
    .begin = tick,
    .tick = tick,
    .end = clear,
    .metrics = scaling_metrics,
};
