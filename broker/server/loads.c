#include "broker/server/loads.h"

#include <stdlib.h>

#include "base/cleanup.h"
#include "base/gaps.h"
#include "base/tick.h"
#include "broker/stream/api/partition.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/due.h"
#include "proto/schema/balance.pb-c.h"
#include "proto/schema/control.pb-c.h"

struct part {
    struct api_load load[LOADS_IN_MESSAGE];
    Weir__ShardLoad message[LOADS_IN_MESSAGE], *messages[LOADS_IN_MESSAGE];
    uint8_t split[LOADS_IN_MESSAGE][HASH_KEY_BYTES];
};

static void send_part(const struct api *api, struct part *part, uint32_t count,
                      struct session *session, uint64_t boot)
{
    Weir__ShardLoads loads;
    weir__shard_loads__init(&loads);
    for (uint32_t i = 0; i < count; i++) {
        Weir__ShardLoad *m = part->messages[i] = &part->message[i];
        weir__shard_load__init(m);
        m->shard = part->load[i].shard;
        m->permille = part->load[i].permille;
        m->is_idle = part->load[i].is_idle;
        if (part->load[i].can_split) {
            hash_key_to_bytes(part->load[i].split, part->split[i]);
            m->split = (ProtobufCBinaryData){.data = part->split[i], .len = HASH_KEY_BYTES};
        }
    }
    loads.boot = boot;
    loads.write_bytes = api_limits_of(api, 0).write_bytes;
    loads.shards = part->messages;
    loads.n_shards = count;
    status_ignore(
        session_send(session, RPC_SHARD_LOADS, (struct session_payload){.body = &loads.base}),
        "the next report follows soon");
}

void loads_send(struct api *api, struct session *session, uint64_t boot)
{
    uint64_t cursor = 0;
    AUTO(free_pointer) struct part *part = malloc(sizeof(*part));
    if (session == NULL || part == NULL) {
        return;
    }
    do {
        uint32_t count = api_loads(api, &cursor, part->load, LOADS_IN_MESSAGE);
        if (count > 0) {
            send_part(api, part, count, session, boot);
        }
    } while (cursor != 0);
}

static void repeat_idle_shards(struct loads *l, uint64_t now_ms)
{
    if (l->sweep_left == 0) {
        uint32_t leading;
        api_tidy_loads(l->api, l->sweep_began_ms);
        l->sweep_began_ms = now_ms;
        l->sweep_left = shards_count(l->shards, &leading) / LOADS_IDLE_PER_REPORT + 1;
    }
    l->sweep_left--;
    shards_sweep(l->shards, SHARD_TASK_SCALING, LOADS_IDLE_PER_REPORT);
}

/* ---- traffic ---- */

enum { RECORD_WEIGHT = 128, GAP_VALUES_IN_MESSAGE = 16 * GAPS_VALUES_MAX };
enum {
    ARRIVAL_VALUES_MAX = 2 * ARRIVALS_MAX,
    ARRIVAL_VALUES_IN_MESSAGE = 256 * ARRIVAL_VALUES_MAX
};

struct ranked {
    struct shard *shard;
    uint64_t rank;
    Weir__Traffic traffic;
};

/* Keeps the greatest, in order. */
static void rank(struct ranked *list, uint32_t *count, uint32_t max, struct ranked one)
{
    uint64_t value = one.rank;
    if (value == 0 || (*count == max && list[max - 1].rank >= value)) {
        return;
    }
    uint32_t at = *count < max ? (*count)++ : max - 1;
    for (; at > 0 && list[at - 1].rank < value; at--) {
        list[at] = list[at - 1];
    }
    list[at] = one;
}

struct traffic {
    Weir__BrokerLoad message;
    Weir__Traffic all;
    struct ranked busy[TRAFFIC_BUSY_MAX], large[TRAFFIC_LARGE_MAX];
    uint32_t busy_count, large_count;
    struct traffic_shard {
        Weir__LoadedShard shard;
        Weir__Traffic traffic;
    } shard[TRAFFIC_BUSY_MAX + TRAFFIC_LARGE_MAX];
    Weir__LoadedShard *shards[TRAFFIC_BUSY_MAX + TRAFFIC_LARGE_MAX];
    Weir__ShardSize size[LOADS_IN_MESSAGE], *sizes[LOADS_IN_MESSAGE], *refusals[LOADS_IN_MESSAGE];
    size_t size_count;
    uint64_t gaps[GAP_VALUES_IN_MESSAGE];
    size_t gap_values;
    uint64_t *arrivals; /* NULL until a shard needs it */
    size_t arrival_values;
    uint64_t read_budget_bytes; /* for the arrivals before this process */
    uint64_t elapsed_ms;
};

static void rate(const struct traffic *t, const struct shard *shard, Weir__Traffic *out)
{
    weir__traffic__init(out);
    out->in = shard->traffic.in_bytes * 1000 / t->elapsed_ms;
    out->out = shard->traffic.out_bytes * 1000 / t->elapsed_ms;
    out->requests = shard->traffic.records * 1000 / t->elapsed_ms;
}

static void add_shard(struct traffic *t, const struct ranked *ranked)
{
    const struct shard *shard = ranked->shard;
    for (size_t i = 0; i < t->message.n_shards; i++) {
        if (t->shards[i]->shard == shard->id) {
            return; /* it is busy and large */
        }
    }
    struct shard_lack lack;
    struct traffic_shard *out = &t->shard[t->message.n_shards];
    shard_lack(shard, &lack);
    out->traffic = ranked->traffic;
    weir__loaded_shard__init(&out->shard);
    out->shard.shard = shard->id;
    out->shard.traffic = &out->traffic;
    out->shard.log_bytes = shard_log_segment_bytes(shard->log);
    out->shard.missing = lack.missing;
    t->shards[t->message.n_shards++] = &out->shard;
}

static void rank_by_size(struct traffic *t, struct shard *shard)
{
    struct ranked one = {.shard = shard, .rank = shard_log_segment_bytes(shard->log)};
    rate(t, shard, &one.traffic);
    rank(t->large, &t->large_count, TRAFFIC_LARGE_MAX, one);
}

/* The more shards there are, the less often all of them are compared. */
static void find_large(struct loads *l, struct traffic *t)
{
    l->credit += SHARDS_PER_SWEEP;
    if (l->credit < shards_count(l->shards, &t->message.leaders)) {
        for (uint32_t i = 0; i < l->large_count; i++) {
            struct shard *shard = shards_find(l->shards, l->large[i]);
            if (shard != NULL && shard->open) {
                rank_by_size(t, shard);
            }
        }
        return;
    }
    l->credit = l->led_bytes = 0;
    for (struct shard *shard = shards_next(l->shards, NULL); shard != NULL;
         shard = shards_next(l->shards, shard)) {
        if (shard->open) {
            l->led_bytes += shard_log_segment_bytes(shard->log);
            rank_by_size(t, shard);
        }
    }
    for (l->large_count = 0; l->large_count < t->large_count; l->large_count++) {
        l->large[l->large_count] = t->large[l->large_count].shard->id;
    }
}

/* Takes what the shards have counted since the last time. */
static void measure(struct loads *l, struct traffic *t)
{
    find_large(l, t);
    t->message.led_bytes = l->led_bytes;
    FOR_EACH_DUE (shard, l->shards, SHARD_TASK_TRAFFIC) {
        Weir__Traffic one;
        rate(t, shard, &one);
        shard->traffic.in_bytes = shard->traffic.out_bytes = shard->traffic.records = 0;
        if (shard->open) {
            t->all.in += one.in;
            t->all.out += one.out;
            t->all.requests += one.requests;
            rank(t->busy, &t->busy_count, TRAFFIC_BUSY_MAX,
                 (struct ranked){shard, 2 * one.in + one.out + RECORD_WEIGHT * one.requests, one});
        }
    }
    for (uint32_t i = 0; i < t->busy_count; i++) {
        add_shard(t, &t->busy[i]);
    }
    for (uint32_t i = 0; i < t->large_count; i++) {
        add_shard(t, &t->large[i]);
    }
}

static void answered(struct session_request *request, const struct session_reply *reply)
{
    struct loads *l = CONTAINER_OF(request, struct loads, request);
    l->is_asked = false;
    l->has_failed = reply->status != STATUS_OK;
}

/* After a restore the controllers may take a sealed shard for open. */
static void report_unknown_seal(const struct loads *l, const struct shard *shard)
{
    const struct route_shard *row =
        shard->sealed ? route_shard(l->orders->options.route, shard->id) : NULL;
    if (row != NULL && row->open && !row->sealing) {
        orders_sealed(l->orders, shard, shard->seal_end, shard->last_ms);
    }
}

/* Once in a round, so that a new controller knows the age of older records. */
static void add_arrivals(const struct loads *l, struct traffic *t, struct shard *shard,
                         Weir__ShardSize *out)
{
    if (shard->arrivals_round == l->round || out->records == 0) {
        return;
    }
    if (t->arrivals == NULL) {
        t->arrivals = malloc(ARRIVAL_VALUES_IN_MESSAGE * sizeof(*t->arrivals));
    }
    if (t->arrivals == NULL) {
        return;
    }
    struct arrivals known;
    shard_log_arrivals(shard->log, &known);
    out->arrivals = t->arrivals + t->arrival_values;
    for (size_t i = 0; i < known.count; i++) {
        out->arrivals[out->n_arrivals++] = known.moment[i].end;
        out->arrivals[out->n_arrivals++] = known.moment[i].ms;
    }
    t->arrival_values += out->n_arrivals;
    if (!shard_log_read_arrivals(shard->log, shard->last_ms, &t->read_budget_bytes)) {
        shard->arrivals_round = l->round;
    }
}

static Weir__ShardSize *begin_size(struct traffic *t, const struct shard *shard)
{
    const struct shard_refusal refusal = shard_last_refusal(shard);
    Weir__ShardSize *out = &t->size[t->size_count++];
    weir__shard_size__init(out);
    out->shard = shard->id;
    out->refused_offset = refusal.offset;
    out->refused_ordinal = refusal.ordinal;
    out->refused_ms = refusal.ms;
    return out;
}

/* Followers serve reads too, such as a reader's first one if the follower connects before the leader. */
static void add_refusal(struct traffic *t, const struct shard *shard)
{
    enum { RECENT_MS = 30 * 1000 };
    const struct shard_refusal refusal = shard_last_refusal(shard);
    if ((refusal.offset != 0 || refusal.ordinal != 0) && refusal.ms < RECENT_MS) {
        t->refusals[t->message.n_refusals++] = begin_size(t, shard);
    }
}

/* Of the shards that have changed, and of idle ones in turn. */
static void add_sizes(struct loads *l, struct traffic *t)
{
    enum { READ_BUDGET_BYTES = 8 * 1024 * 1024 };
    t->read_budget_bytes = READ_BUDGET_BYTES;
    t->message.sizes = t->sizes;
    t->message.refusals = t->refusals;
    l->round += l->has_failed;
    shards_sweep(l->shards, SHARD_TASK_SIZES, l->has_failed ? UINT32_MAX : SHARDS_PER_SWEEP);
    FOR_EACH_DUE (shard, l->shards, SHARD_TASK_SIZES) {
        if (!shard->open) {
            add_refusal(t, shard);
            if (t->size_count == LOADS_IN_MESSAGE) {
                return;
            }
            continue;
        }
        report_unknown_seal(l, shard);
        Weir__ShardSize *out = begin_size(t, shard);
        struct log_records records = shard_log_records(shard->log, shard->commit, shard->seal_end);
        out->start = shard_first(shard);
        out->local_start = shard->log_start;
        out->knows_local_start = true;
        out->end = records.end;
        out->records = shard_count_records(shard, out->start, shard->commit);
        out->gaps = t->gaps + t->gap_values;
        out->n_gaps = shard_list_gaps(shard, out->gaps, GAPS_VALUES_MAX);
        t->gap_values += out->n_gaps;
        out->bytes = shard_log_segment_bytes(shard->log);
        out->written_ms = shard->record_ms != 0 ? shard->record_ms : shard->last_ms;
        struct partition_bounds bounds = {0};
        out->has_ordinals = api_partition_bounds(l->api, shard, &bounds);
        out->first_ordinal = bounds.first;
        out->next_ordinal = bounds.next;
        out->removed_end = shard_removed_end(shard);
        add_arrivals(l, t, shard, out);
        t->sizes[t->message.n_sizes++] = out;
        if (t->size_count == LOADS_IN_MESSAGE ||
            t->arrival_values + ARRIVAL_VALUES_MAX > ARRIVAL_VALUES_IN_MESSAGE ||
            t->gap_values + GAPS_VALUES_MAX > GAP_VALUES_IN_MESSAGE) {
            return;
        }
    }
}

static void send_traffic(struct loads *l, uint64_t now_ms)
{
    struct session *session = orders_session(l->orders);
    AUTO(free_pointer) struct traffic *t = calloc(1, sizeof(*t));
    if (t == NULL) {
        return;
    }
    t->elapsed_ms = now_ms - l->traffic_ms;
    weir__broker_load__init(&t->message);
    weir__traffic__init(&t->all);
    t->message.boot = l->boot;
    t->message.disk_gen = l->orders->disk_gen;
    t->message.traffic = &t->all;
    t->message.shards = t->shards;
    measure(l, t);
    if (l->traffic_ms != 0 && session != NULL && !l->is_asked) {
        add_sizes(l, t);
        l->is_asked = session_call(session, RPC_BROKER_LOAD,
                                   (struct session_payload){.body = &t->message.base},
                                   TRAFFIC_EVERY_MS, &l->request, answered) == STATUS_OK;
        l->has_failed = !l->is_asked;
        free(t->arrivals);
    }
    l->traffic_ms = now_ms;
}

void loads_run(struct loads *l, uint64_t now_ms)
{
    if (now_ms >= l->next_ms) {
        l->next_ms = now_ms + LOADS_EVERY_MS;
        repeat_idle_shards(l, now_ms);
        loads_send(l->api, orders_session(l->orders), l->boot);
    }
    if (tick_has_passed(l->traffic_ms, now_ms, TRAFFIC_EVERY_MS)) {
        send_traffic(l, now_ms);
    }
}
