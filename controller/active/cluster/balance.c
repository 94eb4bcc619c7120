/* Automatic balancing (controller/core/balance): brokers' reports go in, plans are carried out:
 * hand-overs of leaderships, asked again while they take, and moves of replicas. Of the active
 * controller, in its memory; only what has come of it is in the rows. */
#include "controller/core/balance/balance.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "controller/active/cluster/balancer.h"
#include "controller/active/cluster/internal.h"
#include "controller/core/moves/plan.h"
#include "controller/state/row.h"

enum { TICK_MS = 250, ASK_MS = 300, GIVE_UP_MS = 10 * 1000, IDLE_MS_PER_SHARD = 1 };

static bool make(struct controller *c)
{
    balancer(c)->core = balance_new();
    return balancer(c)->core != NULL;
}

static void release(struct controller *c)
{
    balance_free(balancer(c)->core);
    free(balancer(c)->plan.brokers);
    free(balancer(c)->partial);
}

/* ---- settings ---- */

static uint32_t or_default(uint32_t value, uint32_t fallback)
{
    return value == 0 ? fallback : value;
}

void balancer_settings(struct controller *c, struct balance_settings *out)
{
    Weir__BalanceSettings *in = db_balance_get(c->db);
    struct balance_settings d = balance_defaults();
    *out = d;
    if (in == NULL) {
        return; /* out of memory: the database says so with the next entry */
    }
    out->leaders = !in->leaders_off;
    out->replicas = !in->replicas_off;
    out->interval_ms = or_default(in->interval_ms, d.interval_ms);
    out->rest_ms = or_default(in->rest_ms, d.rest_ms);
    out->leader_threshold = or_default(in->leader_threshold, d.leader_threshold);
    out->leader_lasts_ms = or_default(in->leader_lasts_ms, d.leader_lasts_ms);
    out->leader_moves = or_default(in->leader_moves, d.leader_moves);
    out->replica_threshold = or_default(in->replica_threshold, d.replica_threshold);
    out->replica_lasts_ms = or_default(in->replica_lasts_ms, d.replica_lasts_ms);
    out->replica_moves = or_default(in->replica_moves, d.replica_moves);
    weir__balance_settings__free_unpacked(in, NULL);
}

/* ---- reports ---- */

static struct balance_traffic traffic_of(const Weir__Traffic *in)
{
    return in == NULL
               ? (struct balance_traffic){0}
               : (struct balance_traffic){.in = in->in, .out = in->out, .requests = in->requests};
}

static void add_part(struct controller *c, const struct client *client, uint32_t disk_gen,
                     const struct balance_report *part)
{
    struct balancer *b = balancer(c);
    size_t at = 0;
    while (at < b->partial_count && b->partial[at].broker != client->broker) {
        at++;
    }
    if (at == b->partial_count) {
        if (!ARRAY_ROOM(b->partial, b->partial_count, b->partial_capacity)) {
            return;
        }
        b->partial[b->partial_count++] = (struct partial_report){.broker = client->broker};
    }
    struct partial_report *partial = &b->partial[at];
    if (disk_set_has(&client->disks, disk_gen) && !disk_set_has(&partial->disks, disk_gen)) {
        disk_set_add(&partial->disks, disk_gen);
        balance_sum_add(&partial->sum, part);
    }
    if (partial->disks.count >= client->disks.count) {
        partial->sum.report.shards = partial->sum.shards;
        status_ignore(balance_report(b->core, controller_now(c), &partial->sum.report),
                      "the next report follows soon");
        *partial = b->partial[--b->partial_count];
    }
}

static void take_report(struct controller *c, const struct client *client,
                        const Weir__BrokerLoad *in)
{
    uint32_t broker = client->broker;
    struct balance_report_shard shards[BALANCE_REPORT_SHARDS_MAX];
    struct balance_report report = {.broker = broker,
                                    .traffic = traffic_of(in->traffic),
                                    .led_bytes = in->led_bytes,
                                    .leaders = in->leaders,
                                    .shards = shards};
    for (size_t i = 0; i < in->n_shards; i++) {
        const struct db_shard *row = watch_shard(c->watch, in->shards[i]->shard);
        if (row == NULL || row->leader.broker != broker) {
            continue; /* a former leader */
        }
        shards[report.shard_count++] =
            (struct balance_report_shard){.shard = in->shards[i]->shard,
                                          .log_bytes = in->shards[i]->log_bytes,
                                          .traffic = traffic_of(in->shards[i]->traffic),
                                          .missing = in->shards[i]->missing};
    }
    balancer(c)->has_traffic |= report.traffic.in > 0 || report.traffic.out > 0;
    add_part(c, client, in->disk_gen != 0 ? in->disk_gen : client->disk_gen, &report);
}

void handle_broker_load(struct controller *c, struct session_call *call, Weir__BrokerLoad *in)
{
    const struct client *client = session_data(call->session);
    if (in->n_shards > BALANCE_REPORT_SHARDS_MAX) {
        reply_malformed(call);
        return;
    }
    if (broker_counts(client, in->boot)) {
        take_report(c, client, in);
        sizes_report(c, client->broker, in);
    }
    reply_empty(call);
}

/* ---- leaderships under way ---- */

/* Where leaderships were moved to, there they belong. */
static void prefer(struct controller *c, uint64_t shard, uint32_t broker)
{
    Weir__CmdPrefer message;
    Weir__CmdPrefer__Item item, *items[1] = {&item};
    weir__cmd_prefer__init(&message);
    weir__cmd_prefer__item__init(&item);
    item.shard = shard;
    item.broker = broker;
    message.items = items;
    message.n_items = 1;
    command_of_ours(c, &COMMAND(PREFER, prefer, &message), 1);
}

/* Whether it is over. */
static bool step(struct controller *c, struct balancer_move *m)
{
    const struct db_shard *row = watch_shard(c->watch, m->shard);
    uint64_t now_ms = controller_now(c);
    if (row == NULL || row->phase == DB_SHARD_DELETED) {
        return true;
    }
    bool led = row->phase == DB_SHARD_ACTIVE && elections_is_open(c, row->id);
    if (led && row->leader.broker == m->to) {
        trace(TRACE_INFO, "balance",
              "shard %s: broker-%u leads instead of broker-%u, after %llu ms", SHARD_NAME(row->id),
              m->to, m->from, (unsigned long long)(now_ms - m->asked_ms));
        balancer(c)->leaders_moved++;
        if (row->preferred != m->to) {
            prefer(c, row->id, m->to);
        }
        return true;
    }
    if (led && row->leader.broker != m->from) {
        return true; /* an election came between */
    }
    if (now_ms - m->began_ms >= GIVE_UP_MS) {
        trace(TRACE_INFO, "balance",
              "shard %s: leadership transfer from broker-%u to broker-%u failed: the target may "
              "be lagging",
              SHARD_NAME(row->id), m->from, m->to);
        return true;
    }
    if (led && now_ms >= m->asked_ms + ASK_MS && moves_send_handover(c, row, m->to)) {
        m->asked_ms = now_ms;
    }
    return false;
}

static void step_all(struct controller *c, uint64_t only)
{
    struct balancer *b = balancer(c);
    size_t kept = 0;
    for (size_t i = 0; i < b->move_count; i++) {
        if ((only != 0 && b->moves[i].shard != only) || !step(c, &b->moves[i])) {
            b->moves[kept++] = b->moves[i];
        }
    }
    b->move_count = kept;
}

void balance_opened(struct controller *c, uint64_t shard)
{
    step_all(c, shard);
}

/* ---- a look ---- */

static struct disk_set disks_that_may_lead(const struct controller *c, const struct db_broker *row)
{
    struct disk_set disks = {0};
    for (uint32_t i = 0; i < row->disks.in_service.count; i++) {
        const struct db_replica disk = {.broker = row->id,
                                        .disk_gen = row->disks.in_service.gen[i]};
        if (disks_may_lead(c, disk)) {
            disk_set_add(&disks, disk.disk_gen);
        }
    }
    return disks;
}

static void fill_brokers(const struct controller *c, struct balance_broker *out,
                         struct balance_input *in)
{
    size_t count = 0;
    const struct db_broker *rows = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count && in->broker_count < BALANCE_BROKERS_MAX; i++) {
        const struct client *client = brokers_client(c, rows[i].id);
        enum fitness_why unfit = brokers_fitness(c, rows[i].id);
        if (rows[i].mode == DB_BROKER_REMOVED) {
            continue;
        }
        out[in->broker_count++] = (struct balance_broker){
            .id = rows[i].id,
            .disks = disks_that_may_lead(c, &rows[i]),
            .boot = rows[i].boot,
            .zone = rows[i].zone,
            .here = rows[i].alive && client != NULL,
            .leaves = rows[i].mode != DB_BROKER_NORMAL,
            .unfit = unfit == FITNESS_WELL ? NULL : fitness_text(unfit),
            .disk_good = client != NULL && strcmp(client->beat->disk_state, "ok") == 0,
            .disk_bytes = client == NULL ? 0 : client->beat->disk_bytes,
            .free_bytes = client == NULL ? 0 : client->beat->disk_free_bytes,
        };
    }
    in->brokers = out;
}

/* Where its replicas will be. */
static struct replica_config config_after(const struct db_shard *row)
{
    struct replica_config cfg = replica_config_of(&row->cfg);
    for (uint32_t v = 0; row->move.state != 0 && v < cfg.voter_count; v++) {
        if (cfg.voter[v].broker == row->move.from.broker) {
            cfg.voter[v] = (struct replica_id){.broker = row->move.to.broker,
                                               .disk_gen = row->move.to.disk_gen};
        }
    }
    return cfg;
}

static void count_learner(struct balance_broker *brokers, size_t count, uint32_t id)
{
    for (size_t i = 0; i < count; i++) {
        brokers[i].learners += brokers[i].id == id ? 1 : 0;
    }
}

static void fill_shards(const struct controller *c, struct balance_broker *brokers,
                        struct balance_shard *out, struct balance_input *in)
{
    size_t count = 0;
    const struct db_shard *const *rows = watch_shards(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const struct db_shard *row = rows[i];
        if (row->phase == DB_SHARD_DELETED) {
            continue;
        }
        bool moves = row->move.state != 0;
        if (moves) {
            in->replicas_moving++;
            count_learner(brokers, in->broker_count, row->move.to.broker);
        }
        out[in->shard_count++] = (struct balance_shard){
            .shard = row->id,
            .free = row->phase == DB_SHARD_ACTIVE && row->prev_cfg.voter_count == 0 && !moves &&
                    elections_is_open(c, row->id),
            .preferred = row->preferred,
            .leader = {.broker = row->leader.broker, .disk_gen = row->leader.disk_gen},
            .cfg = config_after(row),
        };
    }
    in->shards = out;
}

static const char *why_replicas_wait(const struct controller *c)
{
    size_t count = 0;
    const struct db_broker *rows = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        if (!rows[i].alive && rows[i].replicas > 0 && rows[i].mode != DB_BROKER_REMOVED) {
            return "a broker that has replicas is not there";
        }
    }
    if (moves_missing(c) > 0) {
        return "replicas that are missing, or leave their brokers, come first";
    }
    return db_rebalancing(c->db) ? "weirctl rebalance is in progress" : NULL;
}

static void begin_leaders(struct controller *c, const struct balance_half *half)
{
    struct balancer *b = balancer(c);
    for (size_t i = 0; i < half->count && b->move_count < BALANCE_MOVES_MAX; i++) {
        const struct balance_move *m = &half->moves[i];
        trace(TRACE_INFO, "balance",
              "shard %s: transferring leadership from broker-%u (%u %% of the mean load) to "
              "broker-%u (%u %%)",
              SHARD_NAME(m->shard), m->from.broker, m->from_percent, m->to, m->to_percent);
        b->moves[b->move_count++] = (struct balancer_move){
            .shard = m->shard, .from = m->from.broker, .to = m->to, .began_ms = controller_now(c)};
    }
    step_all(c, 0);
}

/* At the index that the replica has now, if possible. 0: no disk takes it. */
static uint32_t target_disk(const struct controller *c, const struct balance_move *m)
{
    const struct db_broker *from = watch_broker(c->watch, m->from.broker);
    return moves_choose_disk(c, m->shard, m->to,
                             disk_set_find(&from->disks.in_service, m->from.disk_gen));
}

static void begin_replicas(struct controller *c, const struct balance_half *half)
{
    for (size_t i = 0; i < half->count; i++) {
        const struct balance_move *m = &half->moves[i];
        struct plan_move move = {.shard = m->shard,
                                 .from = m->from,
                                 .to = m->to,
                                 .to_disk_gen = target_disk(c, m),
                                 .reason = "to balance brokers"};
        if (move.to_disk_gen == 0) {
            continue;
        }
        trace(TRACE_INFO, "balance",
              "shard %s: its replica goes from broker-%u, which holds %u %% of the mean, to "
              "broker-%u, which holds %u %%",
              SHARD_NAME(m->shard), m->from.broker, m->from_percent, m->to, m->to_percent);
        balancer(c)->replicas_moved++;
        moves_propose(c, &(struct plan_output){.moves = &move, .count = 1});
    }
}

static void look(struct controller *c)
{
    struct balancer *b = balancer(c);
    size_t brokers = 0, shards = 0;
    (void)watch_brokers(c->watch, &brokers);
    (void)watch_shards(c->watch, &shards);
    AUTO(free_pointer) struct balance_broker *broker = calloc(brokers + 1, sizeof(*broker));
    AUTO(free_pointer) struct balance_shard *shard = calloc(shards + 1, sizeof(*shard));
    struct balance_state *states = calloc(brokers + 1, sizeof(*states));
    if (broker == NULL || shard == NULL || states == NULL) {
        free(states);
        return;
    }
    free(b->plan.brokers);
    b->plan.brokers = states;
    struct balance_input in = {.replicas_wait = why_replicas_wait(c)};
    fill_brokers(c, broker, &in);
    fill_shards(c, broker, shard, &in);
    if (balance_look(b->core, controller_now(c), &in, &b->plan) != STATUS_OK) {
        b->broker_count = 0;
        return;
    }
    b->broker_count = in.broker_count;
    b->looked_ms = controller_now(c);
    b->version = watch_version(c->watch);
    b->has_traffic = false;
    if (b->plan.leaders.now) {
        begin_leaders(c, &b->plan.leaders);
    }
    if (b->plan.replicas.now && b->plan.replicas.count > 0) {
        begin_replicas(c, &b->plan.replicas);
    }
}

void balancer_look(struct controller *c)
{
    struct balance_settings settings;
    balancer_settings(c, &settings);
    balance_configure(balancer(c)->core, &settings);
    balancer(c)->look_ms = controller_now(c) + settings.interval_ms;
    look(c);
}

/* A look reads all shards. While nothing happens, this keeps its cost per second constant. */
static bool may_postpone_look(const struct controller *c)
{
    const struct balancer *b = balancer(c);
    size_t shards = 0;
    (void)watch_shards(c->watch, &shards);
    return b->broker_count > 0 && b->plan.leaders.count + b->plan.replicas.count == 0 &&
           !b->has_traffic && b->version == watch_version(c->watch) &&
           controller_now(c) < b->looked_ms + shards * IDLE_MS_PER_SHARD;
}

static uint64_t tick(struct controller *c)
{
    step_all(c, 0);
    if (controller_now(c) >= balancer(c)->look_ms && !may_postpone_look(c)) {
        balancer_look(c);
    }
    return controller_now(c) + TICK_MS;
}

static uint64_t begin(struct controller *c)
{
    struct balancer *b = balancer(c);
    b->move_count = b->broker_count = b->partial_count = 0;
    b->leaders_moved = b->replicas_moved = 0;
    balance_clear(b->core);
    b->look_ms = controller_now(c) + DUTY_PATIENCE_MS;
    return controller_now(c) + TICK_MS;
}

static void end(struct controller *c)
{
    balancer(c)->move_count = 0;
}

static void balance_metrics(const struct controller *c, struct metrics *m)
{
    const struct balancer *b = balancer(c);
    bool known = c->active && b->broker_count > 0;
    metrics_one(m, "weir_balance_leader_moves_total", METRIC_COUNTER,
                "Leadership transfers by the balancer since this controller became active.",
                (double)b->leaders_moved);
    metrics_one(m, "weir_balance_replica_moves_total", METRIC_COUNTER,
                "Replica moves started by the balancer since this controller became active.",
                (double)b->replicas_moved);
    metrics_one(m, "weir_balance_leader_gap_ratio", METRIC_GAUGE,
                "Largest difference in leader load between brokers, relative to the mean.",
                known ? b->plan.leaders.percent / 100.0 : 0);
    metrics_one(m, "weir_balance_replica_gap_ratio", METRIC_GAUGE,
                "Largest difference in replica load between brokers, relative to the mean.",
                known ? b->plan.replicas.percent / 100.0 : 0);
}

const struct duty balance_duty = {
    .state_bytes = sizeof(struct balancer),
    .make = make,
    .release = release,
    .begin = begin,
    .tick = tick,
    .end = end,
    .metrics = balance_metrics,
};

void balance_touched(struct controller *c, uint64_t shard)
{
    balance_moved(balancer(c)->core, controller_now(c), shard);
}
