/* A primary under load tries to hand the cluster over, while it loses its store, leaders and active
 * controller. It decides by the real lib/archive/handover.h; brokers and workers are a model. Each seed ends
 * with a restore: the standby's after a claim, or an operator's after a disaster. */
#include "tests/sim/archive/switches.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/rng.h"
#include "lib/archive/handover.h"

enum { SWITCH_SHARDS = 3, SWITCH_STEP_MS = 100, SWITCH_STEPS = 3000 };

struct switch_shard {
    uint64_t end, stored_end; /* acknowledged; in the store */
    uint32_t epoch;
    uint64_t down_until_ms;
    enum handover_stage known; /* to its leader, whose metadata are late */
    uint32_t told_epoch;       /* these two as a worker has reported them; 0: it has not */
    uint64_t told_end;
};

/* The controllers' state. */
struct switch_state {
    enum handover_stage stage;
    uint32_t attempt; /* as the handover's id */
    uint64_t checkpoint;
    uint64_t frozen_ends[SWITCH_SHARDS];
};

static struct {
    struct rng rng;
    uint64_t seed, now_ms;
    bool has_trace;
    struct switch_shard shards[SWITCH_SHARDS];
    struct switch_state state, stored;
    uint64_t stage_began_ms, fenced_ms, store_away_until_ms, workers_busy_until_ms;
    bool is_inherited;
    uint32_t claimed; /* the attempt whose claim is in the store */
} run;

static uint64_t outcomes[HANDOVER_STATE_LATE + 1], inexact_restores;

static void expect(bool holds, const char *text)
{
    if (!holds) {
        printf("seed %llu FAILED at %llu ms: %s\n", (unsigned long long)run.seed,
               (unsigned long long)run.now_ms, text);
        (void)fflush(stdout);
        _Exit(1);
    }
}

static bool happens(uint64_t odds)
{
    return rng_once_in(&run.rng, odds) != 0;
}

/* In the other seeds only the store fails, so that timeouts are reached. */
static bool has_faults(void)
{
    return run.seed % 3 != 0;
}

static bool store_is_there(void)
{
    return run.now_ms >= run.store_away_until_ms;
}

static void run_shard(struct switch_shard *shard)
{
    bool holds_elections = run.state.stage < HANDOVER_FROZEN;
    if (shard->down_until_ms == 0 && has_faults() && happens(800)) {
        shard->down_until_ms = run.now_ms + rng_below(&run.rng, happens(4) ? 120000 : 3000) + 1;
    } else if (shard->down_until_ms != 0 && run.now_ms >= shard->down_until_ms && holds_elections) {
        *shard = (struct switch_shard){.end = shard->end + 1, /* its EPOCH_START */
                                       .stored_end = shard->stored_end,
                                       .epoch = shard->epoch + 1,
                                       .known = run.state.stage};
    }
    if (shard->down_until_ms != 0) {
        return;
    }
    shard->known = happens(8) ? run.state.stage : shard->known;
    if (shard->known < HANDOVER_DRAINING || (shard->known == HANDOVER_DRAINING && happens(4))) {
        expect(run.claimed == 0, "A82: the primary takes a write after its claim for the standby");
        shard->end++;
    }
    shard->stored_end = store_is_there() && happens(10) ? shard->end : shard->stored_end;
    if (run.state.stage == HANDOVER_FROZEN && shard->known == HANDOVER_FROZEN &&
        shard->stored_end == shard->end) {
        shard->told_epoch = shard->epoch;
        shard->told_end = shard->end;
    }
}

static void enter(struct handover_step step)
{
    if (run.has_trace) {
        printf("%8llu stage %d, failure %d\n", (unsigned long long)run.now_ms, (int)step.stage,
               (int)step.failure);
    }
    outcomes[step.failure] += step.stage == HANDOVER_NONE || step.stage == HANDOVER_HANDED;
    run.state.stage = step.stage;
    run.stage_began_ms = run.now_ms;
    run.fenced_ms = step.stage == HANDOVER_DRAINING ? run.now_ms : run.fenced_ms;
    for (int i = 0; i < SWITCH_SHARDS; i++) {
        struct switch_shard *shard = &run.shards[i];
        if (step.stage == HANDOVER_SAVING) {
            run.state.frozen_ends[i] = shard->told_end;
        } else if (step.stage == HANDOVER_PAUSING) { /* nothing of an earlier attempt counts */
            shard->told_epoch = 0;
            shard->known = HANDOVER_NONE;
        }
    }
}

static void run_controller(void)
{
    if (run.state.stage == HANDOVER_NONE && happens(100)) {
        run.state.attempt++;
        run.is_inherited = false;
        run.workers_busy_until_ms = run.now_ms + rng_below(&run.rng, happens(6) ? 120000 : 2000);
        enter((struct handover_step){.stage = HANDOVER_PAUSING});
    }
    run.is_inherited |= has_faults() && happens(600);
    run.state.checkpoint += run.state.stage < HANDOVER_FROZEN;
    struct handover_facts facts = {.stage = run.state.stage,
                                   .stage_ms = run.now_ms - run.stage_began_ms,
                                   .fenced_ms = run.now_ms - run.fenced_ms,
                                   .is_inherited = run.is_inherited,
                                   .standby_is_ready = !has_faults() || !happens(2000),
                                   .workers_rest = run.now_ms >= run.workers_busy_until_ms,
                                   .has_consumers = run.seed % 2 == 0,
                                   .shards_are_led = true,
                                   .logs_are_stored = true,
                                   .state_is_stored = run.stored.attempt == run.state.attempt &&
                                                      run.stored.stage >= HANDOVER_SAVING};
    for (int i = 0; i < SWITCH_SHARDS; i++) {
        facts.shards_are_led &= run.shards[i].down_until_ms == 0;
        facts.logs_are_stored &= run.shards[i].told_epoch == run.shards[i].epoch;
    }
    const struct handover_step step = handover_decide(&facts);
    if (step.stage != run.state.stage) {
        enter(step);
    }
    bool may_resume = run.state.stage >= HANDOVER_DRAINING && run.state.stage < HANDOVER_HANDED;
    expect(!may_resume || run.now_ms <= run.fenced_ms + HANDOVER_FENCED_MS + SWITCH_STEP_MS,
           "A80: writes are refused for longer than the timeout");
}

static void run_workers(void)
{
    if (store_is_there() && happens(has_faults() || run.state.stage < HANDOVER_FROZEN ? 150 : 15)) {
        run.store_away_until_ms = run.now_ms + rng_below(&run.rng, happens(3) ? 120000 : 5000);
    }
    if (store_is_there() && run.state.stage != HANDOVER_HANDED && happens(10)) {
        run.stored = run.state;
    }
    if (store_is_there() && run.state.stage == HANDOVER_HANDED && happens(5)) {
        run.claimed = run.state.attempt;
    }
}

static void check_restore(void)
{
    bool has_arrived = run.stored.stage >= HANDOVER_SAVING && run.claimed == run.stored.attempt;
    expect(run.claimed == 0 || run.stored.checkpoint == run.state.checkpoint,
           "A81: a switch has lost a checkpoint");
    for (int i = 0; i < SWITCH_SHARDS; i++) {
        const struct switch_shard *shard = &run.shards[i];
        bool is_exact =
            handover_resumes_exactly(has_arrived, run.stored.frozen_ends[i], shard->stored_end);
        expect(run.claimed == 0 || is_exact, "A81: a switch has left a gap");
        expect(!is_exact || shard->stored_end == shard->end, "A83: an offset is given twice");
    }
    inexact_restores += run.claimed == 0 && run.stored.stage == HANDOVER_SAVING;
}

void switches_run_seed(uint64_t seed, bool has_trace)
{
    run = (__typeof__(run)){.seed = seed, .has_trace = has_trace};
    rng_init(&run.rng, seed);
    for (int i = 0; i < SWITCH_SHARDS; i++) {
        run.shards[i] = (struct switch_shard){.end = 1, .epoch = 1};
    }
    for (int step = 0; step < SWITCH_STEPS; step++) {
        run.now_ms += SWITCH_STEP_MS;
        for (int i = 0; i < SWITCH_SHARDS; i++) {
            run_shard(&run.shards[i]);
        }
        run_controller();
        run_workers();
        check_restore(); /* a disaster may come at any moment */
    }
}

bool switches_report(void)
{
    static const char *const names[] = {"switches",     "interrupted switches", "lost standbys",
                                        "busy workers", "unsettled shards",     "lost leaders",
                                        "late logs",    "late states"};
    bool has_all = inexact_restores > 0;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        printf("%s %llu\n", names[i], (unsigned long long)outcomes[i]);
        has_all &= outcomes[i] > 0;
    }
    return has_all;
}
