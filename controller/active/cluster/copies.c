#include "controller/active/cluster/copies.h"

#include <string.h>

#include "base/array.h"
#include "controller/active/cluster/internal.h"

enum {
    EVERY_MS = 1000,
    REPORT_LIFE_MS = 5000,
    CONNECT_MS = 5000, /* after a registration, for the links to and from that broker */
};

/* The last BROKER_FAULTS of one group. */
struct report {
    uint64_t key, at_ms;
    Weir__BrokerFaults *faults;
};

struct reports {
    struct report *items; /* ascending by key */
    size_t count, capacity;
};

static struct reports *own(const struct controller *c)
{
    return duty_state(c, DUTY_COPIES);
}

/* ---- reports ---- */

static uint64_t key_of(uint32_t broker, uint32_t disk_gen)
{
    return (uint64_t)broker << 32 | disk_gen;
}

static uint32_t broker_of(const struct report *report)
{
    return (uint32_t)(report->key >> 32);
}

static size_t position(const struct reports *all, uint64_t key)
{
    ARRAY_SEARCH(size_t, at, all->count, all->items[at].key < key);
    return at;
}

static bool is_valid(const struct controller *c, const struct report *report)
{
    const struct client *client = brokers_client(c, broker_of(report));
    return client != NULL && client->boot == report->faults->boot &&
           controller_now(c) < report->at_ms + REPORT_LIFE_MS;
}

/* NULL: out of memory. */
static struct report *find_or_add(struct reports *all, uint64_t key)
{
    size_t at = position(all, key);
    if (at < all->count && all->items[at].key == key) {
        return &all->items[at];
    }
    Weir__BrokerFaults *empty = malloc(sizeof(*empty));
    if (empty == NULL || !ARRAY_ROOM(all->items, all->count, all->capacity)) {
        free(empty);
        return NULL;
    }
    weir__broker_faults__init(empty);
    memmove(all->items + at + 1, all->items + at, (all->count++ - at) * sizeof(*all->items));
    all->items[at] = (struct report){.key = key, .faults = empty};
    return &all->items[at];
}

/* A replica is not missing before it is made. Nor is it while a broker has still to tell restored
 * controllers where replicas have moved. */
static void correct_states(struct controller *c, Weir__BrokerFaults *in)
{
    uint32_t any;
    bool may_have_moved = in->n_copies > 0 && db_restored_each(c->db, &any, 1) > 0;
    for (size_t i = 0; i < in->n_copies; i++) {
        Weir__BrokerFaults__Copy *copy = in->copies[i];
        const struct db_shard *row = watch_shard(c->watch, copy->shard);
        if (row == NULL || copy->state >= COPY_STATES) {
            copy->state = COPY_BEHIND;
        } else if (copy->state == COPY_MISSING && replica_is_new(row, copy->broker, in->disk_gen)) {
            copy->state = COPY_CURRENT;
        } else if (copy->state == COPY_MISSING && may_have_moved) {
            copy->state = COPY_OFFLINE;
        }
    }
}

void handle_broker_faults(struct controller *c, struct session_call *call, Weir__BrokerFaults *in)
{
    const struct client *client = session_data(call->session);
    struct report *report = broker_counts(client, in->boot)
                                ? find_or_add(own(c), key_of(client->broker, in->disk_gen))
                                : NULL;
    if (report != NULL) {
        correct_states(c, in);
        for (size_t i = 0; i < in->n_links; i++) {
            in->links[i]->from = client->broker;
        }
        const Weir__BrokerFaults before = *report->faults; /* whoever frees `in` frees this one */
        *report->faults = *in;
        *in = before;
        report->at_ms = controller_now(c);
    }
    reply_empty(call);
}

/* NULL: it has made no report that still counts. */
static const Weir__BrokerFaults *faults_of(const struct controller *c, struct db_replica reporter)
{
    const struct reports *all = own(c);
    uint64_t key = key_of(reporter.broker, reporter.disk_gen);
    size_t index = position(all, key);
    if (index == all->count || all->items[index].key != key || !is_valid(c, &all->items[index])) {
        return NULL;
    }
    return all->items[index].faults;
}

const Weir__ShardRange *copies_next_damage(const struct controller *c, struct db_replica replica,
                                           uint64_t shard, uint64_t offset)
{
    const Weir__BrokerFaults *faults = faults_of(c, replica);
    if (faults == NULL) {
        return NULL;
    }
    Weir__ShardRange *const *all = faults->damage;
    ARRAY_SEARCH(size_t, at, faults->n_damage,
                 all[at]->shard < shard || (all[at]->shard == shard && all[at]->end <= offset));
    bool exists = at < faults->n_damage && all[at]->shard == shard && all[at]->begin < all[at]->end;
    return exists ? all[at] : NULL;
}

/* What the group of `reporter` says of the shard's replica on `broker`, or NULL. */
static const Weir__BrokerFaults__Copy *reported(const struct controller *c,
                                                struct db_replica reporter,
                                                const struct db_shard *row, uint32_t broker)
{
    const Weir__BrokerFaults *faults = faults_of(c, reporter);
    if (faults == NULL) {
        return NULL;
    }
    ARRAY_SEARCH(size_t, at, faults->n_copies, faults->copies[at]->shard < row->id);
    for (; at < faults->n_copies && faults->copies[at]->shard == row->id; at++) {
        if (faults->copies[at]->broker == broker && faults->copies[at]->epoch == row->epoch) {
            return faults->copies[at];
        }
    }
    return NULL;
}

/* ---- shards ---- */

static bool has_failed(const Weir__BrokerBeat *beat, uint32_t disk_gen)
{
    for (size_t i = 0; i < beat->n_disks; i++) {
        if (beat->disks[i]->disk_gen == disk_gen) {
            return strcmp(beat->disks[i]->state, "out") == 0;
        }
    }
    return strcmp(beat->disk_state, "out") == 0;
}

static enum copy_state state_of(const struct controller *c, const struct db_shard *row,
                                struct db_replica voter, const struct db_broker *broker)
{
    if (!db_broker_has_disk(broker, voter.disk_gen) || broker->mode == DB_BROKER_REMOVED) {
        return COPY_DISK_GONE;
    }
    const struct client *client = brokers_client(c, voter.broker);
    if (client == NULL || has_failed(client->beat, voter.disk_gen)) {
        return COPY_OFFLINE;
    }
    const Weir__BrokerFaults__Copy *copy = reported(c, voter, row, voter.broker);
    copy = copy != NULL ? copy : reported(c, row->leader, row, voter.broker);
    return copy != NULL ? (enum copy_state)copy->state : COPY_CURRENT;
}

bool copies_cannot_repair(const struct controller *c, const struct db_shard *row,
                          struct db_replica voter)
{
    const struct db_broker *broker = watch_broker(c->watch, voter.broker);
    enum copy_state state = state_of(c, row, voter, broker);
    Weir__BrokenLink *link = NULL;
    return state == COPY_DISK_GONE || state == COPY_MISSING ||
           (state == COPY_OFFLINE && broker->mode == DB_BROKER_REPLACED) ||
           (state == COPY_BEHIND && copies_next_damage(c, voter, row->id, 0) == NULL &&
            copies_broken_links(c, &link, 1) == 0);
}

static struct risk assess(const struct controller *c, const struct db_shard *row,
                          const struct db_config *config, struct copies *out)
{
    out->count = config->voter_count;
    for (uint32_t v = 0; v < out->count; v++) {
        const struct db_broker *broker = watch_broker(c->watch, config->voter[v].broker);
        out->state[v] = state_of(c, row, config->voter[v], broker);
        out->zone[v] = broker == NULL ? NULL : broker->zone;
    }
    return risk_assess(out, REPLICAS_PER_SHARD);
}

/* 0: none is. */
static uint32_t awaited_broker(const struct controller *c, const struct db_config *config)
{
    for (uint32_t v = 0; v < config->voter_count; v++) {
        if (liveness_is_awaited(&c->liveness, controller_now(c), config->voter[v].broker)) {
            return config->voter[v].broker;
        }
    }
    return 0;
}

enum status copies_assess(const struct controller *c, const struct db_shard *row,
                          struct copies *out, struct risk *out_risk, struct error *error)
{
    uint32_t awaited = awaited_broker(c, &row->cfg);
    awaited = awaited != 0 ? awaited : awaited_broker(c, &row->prev_cfg);
    if (awaited != 0) {
        return error_set(error, STATUS_BUSY,
                         "the controller has just become active, and waits for broker-%u", awaited);
    }
    struct risk risk = assess(c, row, &row->cfg, out);
    if (row->phase == DB_SHARD_ELECTING && row->prev_cfg.voter_count > 0) {
        struct copies previous;
        enum risk_level level = assess(c, row, &row->prev_cfg, &previous).level;
        level = level == RISK_LOST ? RISK_NEEDS_RECOVERY : level;
        risk.level = level >= RISK_DEGRADED && level > risk.level ? level : risk.level;
    }
    *out_risk = risk;
    return STATUS_OK;
}

/* R5. */
static bool is_better(const Weir__BrokerFaults__Copy *a, const Weir__BrokerFaults__Copy *b)
{
    return a->last_epoch != b->last_epoch ? a->last_epoch > b->last_epoch : a->end > b->end;
}

uint32_t copies_best_survivor(const struct controller *c, const struct db_shard *row,
                              const struct copies *copies)
{
    const Weir__BrokerFaults__Copy *best_log = NULL;
    uint32_t best = 0, running = 0, known = 0;
    for (uint32_t v = 0; v < copies->count; v++) {
        const struct db_replica voter = row->cfg.voter[v];
        const Weir__BrokerFaults__Copy *log = reported(c, voter, row, voter.broker);
        if (!copy_is_running(copies->state[v])) {
            continue;
        }
        if (voter.broker == row->leader.broker) {
            return voter.broker; /* it was elected for its log, even if it then halted */
        }
        running++;
        known += log != NULL;
        if (best_log == NULL || (log != NULL && is_better(log, best_log))) {
            best = voter.broker;
            best_log = log;
        }
    }
    return running == 1 || known == running ? best : 0;
}

/* ---- brokers ---- */

static bool should_be_linked(const struct controller *c, uint32_t broker)
{
    const struct liveness_broker *live = liveness_get(&c->liveness, broker);
    return live != NULL && live->here && !live->held &&
           controller_now(c) >= live->up_ms + CONNECT_MS;
}

/* Counts those that lead to `to`, or all if that is 0, and stores the first `capacity`. */
static size_t find_links(const struct controller *c, uint32_t to, Weir__BrokenLink **out,
                         size_t capacity)
{
    size_t count = 0;
    for (size_t r = 0; r < own(c)->count; r++) {
        const struct report *report = &own(c)->items[r];
        for (size_t i = 0; i < report->faults->n_links; i++) {
            Weir__BrokenLink *link = report->faults->links[i];
            if ((to == 0 || link->to == to) && should_be_linked(c, link->from) &&
                should_be_linked(c, link->to) && is_valid(c, report) && count++ < capacity) {
                out[count - 1] = link;
            }
        }
    }
    return count;
}

size_t copies_broken_links(const struct controller *c, Weir__BrokenLink **out, size_t capacity)
{
    size_t count = find_links(c, 0, out, capacity);
    return count < capacity ? count : capacity;
}

bool copies_broker_is_unreachable(const struct controller *c, uint32_t broker)
{
    size_t failing = find_links(c, broker, NULL, 0), others = 0;
    for (size_t i = 0; failing > 0 && i < c->liveness.count; i++) {
        others += c->liveness.broker[i].here && c->liveness.broker[i].id != broker;
    }
    return failing > others / 2;
}

uint64_t copies_exhausted_descriptors(const struct controller *c, uint32_t broker)
{
    const struct reports *all = own(c);
    for (size_t i = position(all, key_of(broker, 0));
         i < all->count && broker_of(&all->items[i]) == broker; i++) {
        if (all->items[i].faults->exhausted_descriptors != 0 && is_valid(c, &all->items[i])) {
            return all->items[i].faults->exhausted_descriptors;
        }
    }
    return 0;
}

/* ---- the duty ---- */

static uint64_t tick(struct controller *c)
{
    struct reports *all = own(c);
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        if (is_valid(c, &all->items[i])) {
            all->items[kept++] = all->items[i];
        } else {
            weir__broker_faults__free_unpacked(all->items[i].faults, NULL);
        }
    }
    all->count = kept;
    return controller_now(c) + EVERY_MS;
}

static void clear(struct controller *c)
{
    for (size_t i = 0; i < own(c)->count; i++) {
        weir__broker_faults__free_unpacked(own(c)->items[i].faults, NULL);
    }
    free(own(c)->items);
    *own(c) = (struct reports){0};
}

const struct duty copies_duty = {.state_bytes = sizeof(struct reports),
                                 .release = clear,
                                 .begin = tick,
                                 .tick = tick,
                                 .end = clear};
