/* weir-coordinator-sim [--from SEED] [--count N] [--trace] [--mutant N | --mutants]
 *
 * With --mutants it fails unless each rule of controller/core/coordinator/mutant.h is missed in one of
 * the seeds. */
#include <getopt.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "controller/core/coordinator/mutant.h"
#include "tests/sim/coordinator/world.h"

enum { FAULTS_MS = 120 * 1000, HEALING_MS = 90 * 1000, QUIET_FAILOVERS = 3 };

int weir_mutant;
static struct world world;

void violate(struct world *w, const char *format, ...)
{
    if (w->violation[0] != '\0') {
        return;
    }
    va_list arguments;
    int length =
        snprintf(w->violation, sizeof(w->violation), "at %llu ms: ", (unsigned long long)w->now_ms);
    va_start(arguments, format);
    (void)vsnprintf(w->violation + length, sizeof(w->violation) - (size_t)length, format,
                    arguments);
    va_end(arguments);
}

void note(const struct world *w, const char *format, ...)
{
    if (!w->trace) {
        return;
    }
    va_list arguments;
    printf("%8llu ", (unsigned long long)w->now_ms);
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    printf("\n");
}

/* `trouble_ms`: the mean time between two faults of clients. */
static void run_for(struct world *w, uint64_t duration_ms, uint64_t trouble_ms)
{
    w->has_faults = trouble_ms != 0;
    for (uint64_t end_ms = w->now_ms + duration_ms;
         w->now_ms < end_ms && w->violation[0] == '\0';) {
        w->now_ms += STEP_MS;
        if (rng_once_in(&w->rng, trouble_ms / STEP_MS)) {
            client_trouble(w, &w->clients[rng_below(&w->rng, CLIENTS)]);
        }
        if (w->has_faults && rng_once_in(&w->rng, 500 / STEP_MS)) {
            controller_commit_outside(w, (uint32_t)rng_below(&w->rng, GROUPS));
        }
        /* Mostly when it hurts. */
        if (w->has_faults && rng_once_in(&w->rng, list_empty(&w->stores) ? 4000 : 100)) {
            controller_fail(w);
        }
        for (uint32_t i = 0; i < CLIENTS; i++) {
            client_step(w, &w->clients[i]);
        }
        controller_step(w);
    }
}

/* As in Kafka, a rebalance does not end while all members are static and none of them rejoins. */
static bool waits_for_static_members(const struct world *w, uint32_t group)
{
    bool has_member = false;
    for (const struct client *c = w->clients; c < w->clients + CLIENTS; c++) {
        if (c->group != group || c->phase == CLIENT_DOWN) {
            continue;
        }
        if (c->instance[0] == '\0' || c->flaw != FLAW_NEVER_REJOINS ||
            c->phase != CLIENT_CONSUMES) {
            return false;
        }
        has_member = true;
    }
    return has_member;
}

static void heal(struct world *w)
{
    run_for(w, HEALING_MS, 0);
    for (struct client *c = w->clients; c < w->clients + CLIENTS; c++) {
        if (c->phase != CLIENT_DOWN && waits_for_static_members(w, c->group)) {
            c->flaw = FLAW_NONE;
            run_for(w, HEALING_MS, 0);
        }
    }
}

static void run_seed(struct world *w, uint64_t seed, bool trace)
{
    memset(w, 0, sizeof(*w));
    w->trace = trace;
    rng_init(&w->rng, seed);
    w->initial_delay_ms = rng_once_in(&w->rng, 2) ? 3000 : 0;
    w->rebalance_ms = rng_once_in(&w->rng, 2) ? SESSION_MS / 2 : 2 * SESSION_MS;
    w->slowest_log_ms = (uint32_t)rng_between(&w->rng, 20, 2000);
    for (uint32_t g = 0; g < GROUPS; g++) {
        (void)snprintf(w->groups[g].name, sizeof(w->groups[g].name), "g%u", g);
        memset(w->groups[g].acknowledged, 0xff, sizeof(w->groups[g].acknowledged));
    }
    controller_open(w);
    run_for(w, FAULTS_MS, rng_between(&w->rng, 300, 4000));
    heal(w);
    int32_t generations[GROUPS] = {0};
    for (uint32_t round = 0; round <= QUIET_FAILOVERS && w->violation[0] == '\0'; round++) {
        for (uint32_t g = 0; g < GROUPS; g++) {
            int32_t generation = check_stable(w, g);
            if (round > 0 && generation != generations[g]) {
                violate(w, "a failover has rebalanced group %s", w->groups[g].name);
            }
            generations[g] = generation;
        }
        controller_fail(w);
        run_for(w, w->active_ms - w->now_ms + 2 * SESSION_MS, 0);
    }
    controller_close(w);
}

/* Returns how many have failed. */
static uint64_t run_seeds(uint64_t from, uint64_t count, bool trace)
{
    unsigned long long failed = 0, generations = 0, committed = 0, overtaken = 0, failovers = 0;
    for (uint64_t seed = from; seed < from + count; seed++) {
        run_seed(&world, seed, trace);
        generations += world.generations;
        committed += world.committed;
        overtaken += world.overtaken;
        failovers += world.failovers;
        if (world.violation[0] != '\0') {
            printf("seed %llu FAILED: %s\n", (unsigned long long)seed, world.violation);
            failed++;
        }
        if (failed > 0 && weir_mutant != 0) {
            return failed;
        }
    }
    printf("generations %llu, commits %llu, overtaken commits %llu, failovers %llu\n", generations,
           committed, overtaken, failovers);
    printf("%llu passed, %llu failed\n", count - failed, failed);
    return failed;
}

static uint64_t run_mutants(uint64_t from, uint64_t count)
{
    unsigned survivors = 0;
    for (weir_mutant = 1; weir_mutant < COORDINATOR_MUTANT_COUNT; weir_mutant++) {
        printf("mutant %d: ", weir_mutant);
        survivors += run_seeds(from, count, false) == 0;
    }
    printf("%u passed, %u failed\n", COORDINATOR_MUTANT_COUNT - 1 - survivors, survivors);
    return survivors;
}

int main(int argc, char **argv)
{
    static const struct option known[] = {
        {"from", required_argument, NULL, 'f'},   {"count", required_argument, NULL, 'c'},
        {"mutant", required_argument, NULL, 'm'}, {"mutants", no_argument, NULL, 'a'},
        {"trace", no_argument, NULL, 't'},        {NULL, 0, NULL, 0}};
    uint64_t from = 1, count = 1;
    bool trace = false, has_all_mutants = false;
    for (int c; (c = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        if (c == '?') {
            (void)fprintf(stderr, "usage: weir-coordinator-sim [--from SEED] [--count N] [--trace] "
                                  "[--mutant N | --mutants]\n");
            return 2;
        }
        from = c == 'f' ? strtoull(optarg, NULL, 10) : from;
        count = c == 'c' ? strtoull(optarg, NULL, 10) : count;
        weir_mutant = c == 'm' ? (int)strtol(optarg, NULL, 10) : weir_mutant;
        has_all_mutants = has_all_mutants || c == 'a';
        trace = trace || c == 't';
    }
    return (has_all_mutants ? run_mutants(from, count) : run_seeds(from, count, trace)) != 0;
}
