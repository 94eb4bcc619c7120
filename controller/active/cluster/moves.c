/* Replicas that move: the active controller looks at the rows a few times a second, plans what is
 * missing (controller/core/moves), feeds what is under way, and has learners join. All that must
 * survive is in the rows, so that whoever is active next goes on. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "controller/active/cluster/internal.h"
#include "controller/core/lag/lag.h"
#include "controller/core/moves/plan.h"
#include "controller/state/row.h"

enum {
    EVERY_MS = 200,
    PLAN_SHARDS_PER_MS = 50, /* a plan reads all shards, so a large cluster makes fewer */
    SOON_MS = 5,             /* after a change; by then a learner exists when its leader asks */
    CHANGED_MAX = 64,
    WAIT_TEXT_BYTES = 160,
    SETTLE_MS =
        10 * 1000, /* until a copy has left the journal, and heartbeats show its space as used */
};

/* A replica that is on its way to a disk, or has just arrived. */
struct arrival {
    uint64_t shard;
    struct db_replica to;
    uint64_t until_ms;
};

struct moves {
    uint64_t from_ms; /* no plan is made before, ... */
    size_t under_way; /* ... unless fewer moves than these are left */
    uint32_t missing; /* replicas that should move and do not yet */
    bool may_spread;  /* replicas may share a zone that need not */
    char waits_for[WAIT_TEXT_BYTES];
    /* Small replicas would spend most of their moves waiting for the next tick. */
    uint64_t tick_ms, soon_ms;     /* the next regular look, and an earlier one; 0: none */
    uint64_t replan_ms;            /* an earlier one makes no plan before */
    uint64_t changed[CHANGED_MAX]; /* shards whose leaders it tells of their learners */
    size_t changed_count;
    size_t moving;    /* rows, after the last entry */
    bool has_ended;   /* a move, since the last plan */
    bool is_proposed; /* that plan, and not applied yet */

    struct arrival *arrivals;
    size_t arrival_count, arrival_capacity;
};

static struct moves *own(const struct controller *c)
{
    return duty_state(c, DUTY_MOVES);
}

/* ---- room ---- */

static uint64_t bytes_of_shard(const struct controller *c, uint64_t shard)
{
    const struct lag_shard *size = lag_find(sizes_lag(c), shard);
    return size == NULL ? 0 : size->bytes;
}

/* Its leader reports it within seconds. One that lists no disks may be too old for that. */
static bool awaits_size(const struct controller *c, const struct db_shard *row)
{
    const struct client *leader =
        lag_find(sizes_lag(c), row->id) == NULL ? disks_client(c, row->leader) : NULL;
    return leader != NULL && leader->beat->n_disks > 0 && elections_is_open(c, row->id);
}

static void note_arrival(struct controller *c, uint64_t shard, struct db_replica to)
{
    struct moves *m = own(c);
    for (size_t i = m->arrival_count; i-- > 0;) {
        const struct arrival *old = &m->arrivals[i];
        if (old->until_ms <= controller_now(c) ||
            (old->shard == shard && old->to.broker == to.broker)) {
            m->arrivals[i] = m->arrivals[--m->arrival_count];
        }
    }
    if (ARRAY_ROOM(m->arrivals, m->arrival_count, m->arrival_capacity)) {
        m->arrivals[m->arrival_count++] =
            (struct arrival){shard, to, controller_now(c) + SETTLE_MS};
    }
}

/* An arrival counts whole, however much of it has been copied. */
static void describe_disks(const struct controller *c, const struct db_broker *broker,
                           struct placement_disks *out)
{
    disks_describe(c, broker, out);
    for (size_t i = 0; i < own(c)->arrival_count; i++) {
        const struct arrival *arrival = &own(c)->arrivals[i];
        if (arrival->to.broker == broker->id && arrival->until_ms > controller_now(c)) {
            uint64_t bytes = bytes_of_shard(c, arrival->shard);
            placement_use_room(out, arrival->to.disk_gen, bytes + placement_margin(bytes));
        }
    }
}

uint32_t moves_choose_disk(const struct controller *c, uint64_t shard, uint32_t broker,
                           uint32_t index)
{
    struct placement_disks disks;
    describe_disks(c, watch_broker(c->watch, broker), &disks);
    const struct placement_disk *disk =
        placement_choose_disk(&disks, index, bytes_of_shard(c, shard));
    return disk == NULL ? 0 : disk->disk_gen;
}

/* ---- commands ---- */

void moves_propose(struct controller *c, const struct plan_output *plan)
{
    AUTO(free_pointer) Weir__CmdMoveBegin__Item *items = calloc(plan->count, sizeof(*items));
    AUTO(free_pointer) Weir__ReplicaId *from = calloc(plan->count, sizeof(*from));
    AUTO(free_pointer)
    Weir__CmdMoveBegin__Item **pointers = calloc(plan->count, sizeof(Weir__CmdMoveBegin__Item *));
    if (items == NULL || from == NULL || pointers == NULL) {
        return;
    }
    for (size_t i = 0; i < plan->count; i++) {
        const struct plan_move *move = &plan->moves[i];
        weir__cmd_move_begin__item__init(&items[i]);
        weir__replica_id__init(&from[i]);
        from[i].broker = move->from.broker;
        from[i].disk_gen = move->from.disk_gen;
        items[i].shard = move->shard;
        items[i].from = &from[i];
        const struct db_broker *to = watch_broker(c->watch, move->to);
        items[i].to = move->to;
        items[i].to_disk_gen = to != NULL && to->disks.are_listed ? move->to_disk_gen : 0;
        pointers[i] = &items[i];
        note_arrival(c, move->shard,
                     (struct db_replica){.broker = move->to, .disk_gen = move->to_disk_gen});
        if (move->from.broker == 0) {
            trace(TRACE_INFO, "moves", "shard %s: one more replica on broker-%u: %s",
                  SHARD_NAME(move->shard), move->to, move->reason);
            continue;
        }
        trace(TRACE_INFO, "moves", "shard %s: its replica on broker-%u goes to broker-%u: %s",
              SHARD_NAME(move->shard), move->from.broker, move->to, move->reason);
    }
    Weir__CmdMoveBegin begin;
    weir__cmd_move_begin__init(&begin);
    begin.n_items = plan->count;
    begin.items = pointers;
    begin.by_bytes = true;
    command_of_ours(c, &COMMAND(MOVE_BEGIN, move_begin, &begin), (uint32_t)plan->count);
}

static void propose_end(struct controller *c, const struct db_shard *row, const char *why)
{
    trace(TRACE_WARNING, "moves", "shard %s: cancelling the replica move to broker-%u: %s",
          SHARD_NAME(row->id), row->move.to.broker, why);
    uint64_t shard = row->id;
    Weir__CmdMoveEnd end;
    weir__cmd_move_end__init(&end);
    end.n_shards = 1;
    end.shards = &shard;
    command_of_ours(c, &COMMAND(MOVE_END, move_end, &end), 1);
    moves_send_learn(c, row->leader.broker, row, NULL, false);
}

static void propose_join(struct controller *c, const struct db_shard *row)
{
    Weir__CmdMoveJoin join;
    Weir__CmdMoveJoin__Item item, *items[1] = {&item};
    Weir__ReplicaId to;
    weir__cmd_move_join__init(&join);
    weir__cmd_move_join__item__init(&item);
    weir__replica_id__init(&to);
    to.broker = row->move.to.broker;
    to.disk_gen = row->move.to.disk_gen;
    item.shard = row->id;
    item.epoch = row->epoch;
    item.to = &to;
    join.n_items = 1;
    join.items = items;
    command_of_ours(c, &COMMAND(MOVE_JOIN, move_join, &join), 1);
}

/* ---- one look at everything ---- */

/* The next leader of a shard whose leader's replica moves. Fitness comes first: a replica on a full or
 * slow disk may never catch up. */
static uint32_t other_leader(const struct controller *c, const struct db_shard *row)
{
    uint32_t best = 0, best_rank = 0;
    for (uint32_t v = 0; v < row->cfg.voter_count; v++) {
        const struct db_replica voter = row->cfg.voter[v];
        const struct db_broker *broker = watch_broker(c->watch, voter.broker);
        if (voter.broker == row->move.from.broker || broker == NULL ||
            disks_client(c, voter) == NULL) {
            continue;
        }
        uint32_t rank = (disks_may_lead(c, voter) ? 4U : 0) +
                        (voter.broker == row->preferred ? 2U : 0) +
                        (broker->mode == DB_BROKER_NORMAL ? 1U : 0);
        if (rank >= best_rank) {
            best = voter.broker;
            best_rank = rank;
        }
    }
    return best;
}

static bool disk_takes_replicas(const struct controller *c, const struct db_broker *broker,
                                uint32_t disk_gen)
{
    struct placement_disks disks;
    disks_describe(c, broker, &disks);
    const struct placement_disk *disk = placement_find_disk(&disks, disk_gen);
    const struct disk_space space =
        disks_space(c, (struct db_replica){.broker = broker->id, .disk_gen = disk_gen});
    return disk != NULL && placement_disk_takes(disk) &&
           space.free_bytes >= space.reserve_bytes + space.reserve_bytes / 8;
}

static void feed_one(struct controller *c, const struct db_shard *row)
{
    struct move move = move_of(row);
    struct election_row seen = election_row_of(row);
    if (move.state != MOVE_COPYING || move_next(&move, &seen) == MOVE_WAIT) {
        return; /* the election goes on by itself */
    }
    const struct db_broker *to = watch_broker(c->watch, move.to.broker);
    if (!db_broker_has_disk(to, move.to.disk_gen) || !to->alive) {
        propose_end(c, row, "that broker is dead, or its disk is gone");
    } else if (to->mode != DB_BROKER_NORMAL) {
        propose_end(c, row, "that broker is not to have replicas");
    } else if (!disk_takes_replicas(c, to, move.to.disk_gen)) {
        propose_end(c, row, "that disk is drained, slow or nearly full");
    } else if (move_next(&move, &seen) != MOVE_COPY) {
        propose_end(c, row, "there is nothing left to replace");
    } else {
        moves_send_learn(c, move.to.broker, row, &row->move.to, true);
        moves_send_learn(c, row->leader.broker, row, &row->move.to, false);
    }
}

static bool is_full(const struct controller *c, uint32_t broker)
{
    const struct client *client = brokers_client(c, broker);
    return client == NULL || strcmp(client->beat->disk_state, "ok") != 0;
}

static void fill_brokers(const struct controller *c, struct plan_input *in)
{
    size_t count = 0;
    const struct db_broker *rows = watch_brokers(c->watch, &count);
    uint64_t wall_ms = controller_clock_ms(c);
    for (size_t i = 0; i < count; i++) {
        const struct db_broker *row = &rows[i];
        const struct client *client = brokers_client(c, row->id);
        bool here = row->alive && client != NULL;
        struct placement_disks disks = {0};
        describe_disks(c, row, &disks);
        for (uint32_t d = 0; d < disks.count; d++) {
            disks.disk[d].replicas = 0; /* counted from the rows */
        }
        in->brokers[i] = (struct plan_broker){
            .id = row->id,
            .disks = disks,
            .zone = row->zone,
            .alive = row->alive,
            .is_unreported = client == NULL || client->beat->disk_state[0] == '\0',
            .takes = here && row->mode == DB_BROKER_NORMAL && !is_full(c, row->id) &&
                     placement_choose_disk(&disks, PLACEMENT_ANY_INDEX, 0) != NULL,
            .leaves = row->mode != DB_BROKER_NORMAL,
            .dead_ms = row->alive || row->down_ms == 0 || wall_ms < row->down_ms
                           ? 0
                           : wall_ms - row->down_ms + 1,
        };
    }
    in->broker_count = count;
}

static struct plan_broker *find(const struct plan_input *in, uint32_t id)
{
    ARRAY_SEARCH(size_t, at, in->broker_count, in->brokers[at].id < id);
    return at < in->broker_count && in->brokers[at].id == id ? &in->brokers[at] : NULL;
}

/* False: some cannot move until their size is known. */
static bool fill_shards(const struct controller *c, struct plan_input *in,
                        struct plan_shard *shards)
{
    size_t count = 0, used = 0;
    bool has_sizes = true;
    const struct db_shard *const *rows = watch_shards(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const struct db_shard *row = rows[i];
        if (row->phase == DB_SHARD_DELETED) {
            continue;
        }
        bool moves = row->move.state != 0;
        const struct replica_config cfg = replica_config_of(&row->cfg);
        uint64_t bytes = bytes_of_shard(c, row->id);
        for (uint32_t v = 0; v < cfg.voter_count; v++) {
            struct plan_broker *broker = find(in, cfg.voter[v].broker);
            plan_count(in, cfg.voter[v], 1);
            if (broker != NULL) {
                placement_use_room(&broker->disks, cfg.voter[v].disk_gen, placement_margin(bytes));
            }
        }
        const struct move move = move_of(row);
        if (moves && !replica_config_has(&cfg, move.to)) { /* it is as good as there */
            plan_count(in, move.to, 1);
            plan_count(in, move.from, -1);
        }
        if (moves) {
            struct plan_broker *to = find(in, move.to.broker);
            if (to != NULL) {
                to->learners++;
                to->learning_bytes += bytes;
            }
            in->under_way++;
        }
        bool is_awaited = awaits_size(c, row);
        has_sizes = has_sizes && !is_awaited;
        shards[used++] = (struct plan_shard){
            .shard = row->id,
            .bytes = bytes,
            .free = row->phase == DB_SHARD_ACTIVE && row->prev_cfg.voter_count == 0 && !moves &&
                    !is_awaited,
            .cfg = cfg,
        };
    }
    in->shards = shards;
    in->shard_count = used;
    return has_sizes;
}

/* Whether any replica should move, without reading the shards. */
static bool has_work(const struct controller *c, const struct plan_input *in)
{
    size_t few = 0, count = 0;
    const struct watch_disk *disks = watch_disks(c->watch, &count);
    (void)watch_shards_in(c->watch, WATCH_FEW_VOTERS, &few);
    bool has = in->rebalance || in->spread || few > 0;
    for (size_t i = 0; i < count && !has; i++) {
        has = disks[i].voters > 0 && plan_vacates(in, disks[i].id);
    }
    return has;
}

static void make_plan(struct controller *c)
{
    size_t brokers = 0, shards = 0;
    (void)watch_brokers(c->watch, &brokers);
    (void)watch_shards(c->watch, &shards);
    uint32_t at_once = c->options.moves_at_once;
    AUTO(free_pointer) struct plan_broker *broker = calloc(brokers + 1, sizeof(*broker));
    if (broker == NULL) {
        return;
    }
    struct plan_input in = {.brokers = broker,
                            .replace_after_ms = c->options.replace_after_ms,
                            .rebalance = db_rebalancing(c->db),
                            .spread = own(c)->may_spread,
                            .at_once = at_once};
    fill_brokers(c, &in);
    if (!has_work(c, &in)) {
        own(c)->missing = 0;
        own(c)->waits_for[0] = '\0';
        return;
    }
    AUTO(free_pointer) struct plan_shard *shard = calloc(shards + 1, sizeof(*shard));
    AUTO(free_pointer) struct plan_move *moves = calloc(at_once, sizeof(*moves));
    if (shard == NULL || moves == NULL) {
        return;
    }
    struct plan_output out = {.moves = moves};
    bool has_sizes = fill_shards(c, &in, shard);
    plan_moves(&in, &out);
    own(c)->from_ms = controller_now(c) + shards / PLAN_SHARDS_PER_MS;
    own(c)->replan_ms = controller_now(c) + shards / PLAN_SHARDS_PER_MS / 4;
    own(c)->is_proposed = out.count > 0;
    own(c)->under_way = in.under_way + out.count;
    own(c)->missing = out.missing;
    own(c)->may_spread = out.can_spread;
    (void)snprintf(own(c)->waits_for, sizeof(own(c)->waits_for), "%s", out.waits_for);
    if (out.count > 0) {
        moves_propose(c, &out);
    } else if (in.rebalance && out.even && has_sizes) {
        Weir__CmdRebalanced rebalanced = WEIR__CMD_REBALANCED__INIT;
        command_of_ours(c, &COMMAND(REBALANCED, rebalanced, &rebalanced), 1);
        trace(TRACE_INFO, "moves", "brokers carry even numbers of replicas");
    }
}

static void look_at_all(struct controller *c)
{
    size_t count = 0;
    const struct db_shard *const *rows = watch_shards_in(c->watch, WATCH_MOVING, &count);
    for (size_t i = 0; i < count; i++) {
        note_arrival(c, rows[i]->id, rows[i]->move.to);
        feed_one(c, rows[i]);
    }
    if (controller_now(c) >= own(c)->from_ms || count < own(c)->under_way) {
        own(c)->under_way = 0;
        own(c)->has_ended = own(c)->is_proposed = false;
        make_plan(c);
    }
}

static void look_at_changes(struct controller *c)
{
    struct moves *m = own(c);
    for (size_t i = 0; i < m->changed_count; i++) {
        const struct db_shard *row = watch_shard(c->watch, m->changed[i]);
        if (row != NULL) {
            feed_one(c, row);
        }
    }
    if (m->has_ended && !m->is_proposed && controller_now(c) >= m->replan_ms) {
        m->has_ended = false;
        make_plan(c);
    }
}

static uint64_t tick(struct controller *c)
{
    struct moves *m = own(c);
    if (controller_now(c) >= m->tick_ms) {
        look_at_all(c);
        m->tick_ms = controller_now(c) + EVERY_MS;
    } else {
        look_at_changes(c);
    }
    m->changed_count = m->soon_ms = 0;
    return m->has_ended && !m->is_proposed ? min_u64(m->replan_ms, m->tick_ms) : m->tick_ms;
}

/* A controller that has just become active lets the brokers come first. */
static uint64_t begin(struct controller *c)
{
    own(c)->under_way = own(c)->moving = own(c)->tick_ms = 0;
    own(c)->has_ended = false;
    own(c)->may_spread = true;
    own(c)->from_ms = own(c)->replan_ms = controller_now(c) + DUTY_PATIENCE_MS;
    return tick(c);
}

static bool shares_a_zone(const struct controller *c, const struct db_config *config)
{
    const char *zones[REPLICA_VOTERS_MAX] = {0};
    for (uint32_t v = 0; v < config->voter_count; v++) {
        const struct db_broker *broker = watch_broker(c->watch, config->voter[v].broker);
        zones[v] = broker == NULL ? "" : broker->zone;
    }
    return plan_zones(zones, config->voter_count) < config->voter_count;
}

static void follow_moves(struct controller *c, const struct db_changes *changes)
{
    struct moves *m = own(c);
    size_t moving = 0;
    (void)watch_shards_in(c->watch, WATCH_MOVING, &moving);
    m->has_ended |= moving < m->moving;
    m->is_proposed &= moving <= m->moving;
    m->moving = moving;
    for (size_t i = 0; moving > 0 && i < changes->shards.count; i++) {
        const struct db_shard *row = watch_shard(c->watch, changes->shards.id[i]);
        if (row != NULL && row->move.state == MOVE_COPYING && row->phase == DB_SHARD_ACTIVE &&
            m->changed_count < CHANGED_MAX) {
            moves_send_learn(c, row->move.to.broker, row, &row->move.to, true);
            m->changed[m->changed_count++] = row->id;
        }
    }
    if ((m->changed_count > 0 || m->has_ended) && m->soon_ms == 0) {
        m->soon_ms = min_u64(controller_now(c) + SOON_MS, m->tick_ms);
        duty_at(c, DUTY_MOVES, m->soon_ms);
    }
}

static void applied(struct controller *c, const struct db_changes *changes)
{
    follow_moves(c, changes);
    own(c)->may_spread |= changes->brokers.count > 0;
    for (size_t i = 0; i < changes->shards.count && !own(c)->may_spread; i++) {
        const struct db_shard *row = watch_shard(c->watch, changes->shards.id[i]);
        own(c)->may_spread = row != NULL && shares_a_zone(c, &row->cfg);
    }
}

static void release(struct controller *c)
{
    free(own(c)->arrivals);
}

const struct duty moves_duty = {.state_bytes = sizeof(struct moves),
                                .release = release,
                                .begin = begin,
                                .tick = tick,
                                .applied = applied};

uint32_t moves_missing(const struct controller *c)
{
    return own(c)->missing;
}

const char *moves_wait_for(const struct controller *c)
{
    return own(c)->waits_for;
}

/* ---- what brokers report ---- */

static void learned(struct controller *c, const Weir__LearnedShard *in)
{
    const struct db_shard *row = watch_shard(c->watch, in->shard);
    if (row == NULL || in->learner == NULL || row->move.state != MOVE_COPYING ||
        row->epoch != in->epoch || row->move.to.broker != in->learner->broker ||
        row->move.to.disk_gen != in->learner->disk_gen) {
        return;
    }
    struct move move = move_of(row);
    struct election_row seen = election_row_of(row);
    if (move_may_join(&move, &seen)) {
        propose_join(c, row);
    } else if (move_next(&move, &seen) == MOVE_COPY) { /* its leader leaves: another one first */
        uint32_t heir = other_leader(c, row);
        if (heir != 0) {
            (void)moves_send_handover(c, row, heir);
        }
    }
}

void handle_learned(struct controller *c, struct client *client, Weir__Learned *in)
{
    for (size_t i = 0; broker_counts(client, in->boot) && i < in->n_shards; i++) {
        learned(c, in->shards[i]);
    }
}
