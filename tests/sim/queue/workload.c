/* The workload of weir-queue-sim: what it needs of the world, and when a seed is complete. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/queue/sim.h"

enum { COVERING_SEEDS = 100, DAY_MS = 24 * 3600 * 1000 };

struct timer {
    void (*on_timer)(struct sim *sim, void *context);
    void *context;
};

static uint64_t covered[COVERAGE_COUNT]; /* by all seeds */

void cover(enum coverage what, bool has_happened)
{
    covered[what] += has_happened;
}

void *sim_take(struct sim *sim, size_t size)
{
    void *memory = arena_take(&sim->arena, size);
    CHECK(memory != NULL);
    return memory;
}

void sim_after(struct sim *sim, uint64_t delay_us, uint32_t endpoint,
               void (*on_timer)(struct sim *sim, void *context), void *context)
{
    struct timer *timer = sim_take(sim, sizeof(*timer));
    *timer = (struct timer){.on_timer = on_timer, .context = context};
    schedule(sim->w, delay_us,
             (struct event){.type = EVENT_WORKLOAD, .a = endpoint, .payload = timer});
}

static void fire(struct world *w, void *payload)
{
    const struct timer *timer = payload;
    timer->on_timer(w->workload, timer->context);
}

bool sim_fault(struct sim *sim, uint32_t per_1000)
{
    return !sim->w->healing && chance(sim->w, per_1000);
}

/* Ledgers are never split or trimmed by time, and exist only once all brokers know them. Their own
 * trims need the kind of world in which replicas move as learners. */
static void adjust_plan(struct world *w)
{
    struct plan *plan = &w->plan;
    plan->shards = (uint32_t)draw(w, 1, 3);
    plan->reshard_us = plan->keep_ms = 0;
    plan->one_version = plan->moves = true;
    plan->fault[FAULT_RETAIN] = plan->fault[FAULT_RECONFIGURE] = false;
    plan->knob[KNOB_BIG_BATCHES] = false;
}

static void start(struct world *w)
{
    struct sim *sim = sim_alloc(sizeof(*sim));
    w->workload = sim;
    sim->w = w;
    sim->call_faults = (uint32_t)draw(w, 0, 100);
    sim->cache_misses = chance(w, 500) ? (uint32_t)draw(w, 1, 500) : 0;
    sim->deduplication_ms = (uint32_t)draw(w, 100, chance(w, 600) ? 500 : 8000);
    sim->keep_ms = chance(w, 200) ? draw(w, 1, 1000) : 0;
    uint64_t skew_ms = chance(w, 400) ? 500 : 0;
    const struct ledger_options options = ledger_default_options();
    for (uint32_t id = 1; id <= w->plan.brokers; id++) {
        sim->skew_ms[id] = draw(w, 0, skew_ms);
        for (uint32_t s = 0; s < w->plan.shards; s++) {
            sim->leaders[id][s] = (struct leader){
                .sim = sim, .broker = &w->broker[id], .shard = s, .wake_us = UINT64_MAX};
        }
    }
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        sim->replayed[s] =
            storage_load(sim, &w->truth[s].log, 0, &options, &(struct ledger_hooks){0});
    }
    rows_start(sim);
    clients_start(sim);
}

/* NULL: nobody serves the shard's newest epoch. */
static struct leader *serving(struct sim *sim, uint32_t shard)
{
    const struct broker *b = leader_of(sim->w, shard);
    struct leader *l = b != NULL ? &sim->leaders[b->id][shard] : NULL;
    return l != NULL && l->epoch == sim->w->metadata.row[shard].epoch ? l : NULL;
}

/* Only its core may write to a ledger; that it can is seen when the queues drain. */
static void probe(struct world *w, uint32_t shard)
{
    if (serving(w->workload, shard) != NULL) {
        ending_on_acked(w, shard, w->ending.first_attempt);
    }
}

static const char *unfinished(struct world *w)
{
    struct sim *sim = w->workload;
    if (sim->pending > 0) {
        return "I16: a call has no reply";
    }
    for (uint32_t queue = 1; queue <= QUEUES; queue++) {
        for (const struct copy *c = sim->newest[queue]; c != NULL; c = c->older) {
            if (is_stored(c) && c->due_ms < true_ms(sim) + DAY_MS) {
                return "M15: consumers wait, and messages are left";
            }
        }
    }
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        struct leader *l = serving(sim, s);
        if (l == NULL || !leader_log_is_short(l)) {
            return "M9: a ledger is not trimmed";
        }
    }
    return NULL;
}

static void release(struct world *w)
{
    struct sim *sim = w->workload;
    bool is_intact = w->violation[0] == '\0'; /* a violation jumps out of the middle of a core */
    for (uint32_t s = 0; s < SHARDS_MAX; s++) {
        for (uint32_t id = 1; id <= BROKERS_MAX; id++) {
            ledger_free(is_intact ? sim->leaders[id][s].core : NULL);
            free(sim->leaders[id][s].slots);
        }
        ledger_free(is_intact ? sim->replayed[s] : NULL);
    }
    free(sim->batches);
    arena_release(&sim->arena);
    free(sim);
}

static bool summarize(uint64_t seeds)
{
#define X(name) #name,
    static const char *const names[] = {COVERAGE(X)};
#undef X
    bool is_covered = true;
    for (uint32_t i = 0; i < COVERAGE_COUNT; i++) {
        bool is_missing = covered[i] == 0 && seeds >= COVERING_SEEDS;
        printf("%s %" PRIu64 "%s%s", names[i], covered[i],
               is_missing ? " (FAILED: never reached)" : "", i + 1 < COVERAGE_COUNT ? ", " : "\n");
        is_covered = is_covered && !is_missing;
    }
    return is_covered;
}

const struct workload workload = {.program = "weir-queue-sim",
                                  .start = start,
                                  .probe = probe,
                                  .unfinished = unfinished,
                                  .adjust_plan = adjust_plan,
                                  .on_timer = fire,
                                  .on_step = leader_on_step,
                                  .on_first_commit = storage_on_commit,
                                  .on_tip = leader_on_tip,
                                  .release = release,
                                  .summarize = summarize};
