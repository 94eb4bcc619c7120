/* weir-queue-worker-sim [--from SEED] [--count N] [--mutant N] */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mutant.h"
#include "tests/sim/queue_worker/world.h"

int weir_mutant;
struct world world;

void require(bool holds, const char *rule)
{
    if (!holds) {
        (void)fprintf(stderr, "seed %" PRIu64 " broke a rule at %" PRIu64 " ms: %s\n", world.seed,
                      world.now_ms, rule);
        _Exit(1);
    }
}

bool happens(uint64_t one_in)
{
    return world.now_ms < FAULTS_END_MS && rng_once_in(&world.rng, one_in);
}

bool fault(uint64_t one_in)
{
    return world.is_rough && happens(one_in);
}

static uint32_t between(uint32_t low, uint32_t high)
{
    return (uint32_t)rng_between(&world.rng, low, high);
}

static void create_world(uint64_t seed)
{
    world = (struct world){.seed = seed};
    rng_init(&world.rng, seed);
    world.is_rough = !happens(3);
    world.is_fifo = happens(2);
    world.max_receives = happens(2) ? between(1, 5) : 0;
    world.ms_per_message = happens(3) ? between(1, 400) : 0;
    world.options.threads = between(1, THREADS_MAX);
    world.options.max_held = between(world.options.threads, HELD_MAX);
    world.options.visibility_ms = between(1000, 8000);
    world.options.retry_delay_ms = happens(2) ? between(400, 3000) : 0;
    world.options.until_empty = happens(5);
    uint32_t groups = between(1, GROUPS_MAX), sent_ms = 0;
    for (size_t i = 0; i < MESSAGES; i++) {
        sent_ms += happens(8) ? between(0, 12000) : 0;
        world.messages[i].sent_ms = sent_ms;
        world.messages[i].group = between(0, groups - 1);
        world.messages[i].is_bad = happens(20);
    }
}

/* NULL: the queue is empty. */
static struct message *oldest(void)
{
    for (size_t i = 0; i < MESSAGES; i++) {
        if (!world.messages[i].is_gone) {
            return &world.messages[i];
        }
    }
    return NULL;
}

/* Returns whether it runs, or will again. Workers of a deleted queue must end by themselves. */
static bool operate(struct worker *worker, bool is_empty)
{
    if (!worker->is_running) {
        if (is_empty || world.is_deleted) {
            return false;
        }
        if (rng_once_in(&world.rng, 25)) {
            worker_open(worker);
        }
        return true;
    }
    if (!worker->is_stopped && (is_empty || happens(400))) {
        worker_stop(worker);
    }
    if (fault(500)) {
        worker->paused_until_ms = world.now_ms + between(0, 12000);
    }
    worker_tick(worker);
    return true;
}

static void run(uint64_t seed)
{
    create_world(seed);
    uint32_t workers = between(1, WORKERS_MAX);
    for (bool goes_on = true; goes_on; world.now_ms += TICK_MS) {
        require(world.now_ms < END_MS, "the queue drains, and its workers end");
        struct message *first = oldest();
        if (first != NULL && fault(1000)) {
            first->is_gone = true; /* past its retention */
        }
        world.is_deleted |= fault(30000);
        goes_on = false;
        for (size_t i = 0; i < workers; i++) {
            goes_on |= operate(&world.workers[i], first == NULL);
        }
    }
    require(world.replies == 0, "every reply is freed");
}

int main(int argc, char **argv)
{
    uint64_t from = 1, count = 1, mutant = 0;
    for (int i = 1; i < argc; i += 2) {
        uint64_t *value = strcmp(argv[i], "--from") == 0     ? &from
                          : strcmp(argv[i], "--count") == 0  ? &count
                          : strcmp(argv[i], "--mutant") == 0 ? &mutant
                                                             : NULL;
        if (value == NULL || i + 1 == argc) {
            (void)fputs("usage: weir-queue-worker-sim [--from SEED] [--count N] [--mutant N]\n",
                        stderr);
            return 2;
        }
        *value = strtoull(argv[i + 1], NULL, 10);
    }
    weir_mutant = (int)mutant;
    for (uint64_t seed = from; seed < from + count; seed++) {
        run(seed);
    }
    (void)printf("%" PRIu64 " passed, 0 failed\n", count);
    return 0;
}
