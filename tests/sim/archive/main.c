/* weir-archive-sim [--from SEED] [--count N] [--mutant N] [--ledgers] [--trace]
 *
 * Each seed has a time of faults, then a quiet time in which everything must settle, and then the
 * stream is deleted. It stops at the first seed that fails. world.h describes the world. */
#include <getopt.h>
#include <stdarg.h>
#include <stdio.h>

#include "tests/sim/archive/world.h"

enum {
    STEPS = 12000,
    STEP_MS = 20, /* at most */
    SETTLE_MS = 4 * KEEP_MS,
    RESTORES_MAX = 6,
    SEEDS_FOR_ALL_SITUATIONS = 200,
};

struct world world;
uint64_t seen[SITUATIONS];
int weir_mutant;

void note(const char *format, ...)
{
    va_list arguments;
    if (world.has_trace) {
        printf("%8llu ", (unsigned long long)world.now_ms);
        va_start(arguments, format);
        (void)vprintf(format, arguments);
        va_end(arguments);
        printf("\n");
    }
}

void fail(const char *format, ...)
{
    va_list arguments;
    printf("seed %llu FAILED at %llu ms: ", (unsigned long long)world.seed,
           (unsigned long long)world.now_ms);
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    printf("\n");
    (void)fflush(stdout);
    _Exit(1);
}

/* ---- what happens ---- */

/* Each happens in one step of so many; 0: not in this seed. */
struct odds {
    uint32_t append, split, recovery, backup, restore_all, damage, outage, freeze, kill, rival;
};

static uint32_t maybe(uint32_t odds)
{
    return once_in(2) ? odds : 0;
}

static struct odds choose_odds(void)
{
    struct odds odds = {.append = once_in(3)   ? 200
                                  : once_in(2) ? 8
                                               : 4,
                        .split = maybe(STEPS / 2),
                        .recovery = maybe(1500)};
    odds.outage = maybe(2000);
    odds.freeze = maybe(300);
    odds.kill = maybe(500);
    odds.rival = once_in(2) ? 4 : 40;
    if (world.has_ledgers) {
        odds.split = odds.recovery = 0;
        odds.restore_all = world.seed % 2 == 0 ? 3000 : 700;
    } else if (once_in(4)) { /* a second disaster may cost more than the damaged piece */
        odds.damage = STEPS / 3;
    } else {
        odds.backup = maybe(2000);
        odds.restore_all = maybe(2500);
    }
    return odds;
}

static void run_brokers(const struct odds *odds)
{
    uint32_t shard = (uint32_t)rng_below(&world.rng, world.cluster.shard_count);
    if (!world.logs[shard].is_up) {
        return;
    }
    bool is_idle = ledgers_turn() == TURN_IDLE;
    if (!is_idle && once_in(odds->append)) {
        log_append(shard);
    }
    if (!is_idle && world.has_ledgers) {
        ledger_run(shard);
    }
    if (once_in(10)) {
        log_commit(shard);
    }
    if (once_in(20)) {
        log_trim(shard);
    }
    if (once_in(400)) {
        log_elect(shard);
    }
    if (once_in(odds->recovery)) {
        log_recover(shard);
    }
    if (once_in(400)) {
        check_shard(shard);
    }
}

static void run_disasters(const struct odds *odds)
{
    if (once_in(odds->split)) {
        controllers_split();
    }
    if (once_in(odds->outage)) {
        world.store_away_until_ms = world.now_ms + rng_below(&world.rng, 30000);
        note("the store is away until %llu", (unsigned long long)world.store_away_until_ms);
    }
    if (once_in(odds->backup)) {
        world.backup = world.cluster;
    }
    if (once_in(odds->backup) && world.restores < RESTORES_MAX) {
        controllers_restore_backup();
    }
    if (once_in(odds->restore_all) &&
        (world.has_ledgers ? ledgers_may_be_lost() : world.restores < RESTORES_MAX)) {
        (void)controllers_restore_all();
    }
    if (once_in(odds->damage) && world.damaged_shard == 0) {
        (void)store_damage();
    }
    if (once_in(1000)) {
        world.cluster.owns_old_lines = true;
    }
    if (once_in(300)) {
        store_deliver_late();
        controllers_deliver_late();
    }
}

/* The first worker does most of the work, unless it is frozen. */
static void run_workers(const struct odds *odds)
{
    bool is_rival = once_in(odds->rival) || world.workers[0].frozen_until_ms > world.now_ms;
    uint64_t which = is_rival ? rng_below(&world.rng, WORKERS) : 0;
    struct worker *worker = &world.workers[which];
    if (worker->frozen_until_ms > world.now_ms) {
        return;
    }
    if (once_in(odds->freeze)) {
        worker->frozen_until_ms = world.now_ms + rng_below(&world.rng, UINT64_C(3) * KEEP_MS);
        note("worker %llu is frozen", (unsigned long long)which);
    } else if (once_in(odds->kill)) {
        worker_start(worker);
    } else if (once_in(10)) {
        worker_sync(worker);
    } else {
        task_step(&world.tasks[which][rng_below(&world.rng, LANES)]);
    }
}

void settle(void)
{
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; world.now_ms < until_ms;) {
        world.now_ms += rng_between(&world.rng, 1, UINT64_C(2) * STEP_MS);
        run_workers(&(struct odds){0});
    }
}

void end_faults(void)
{
    world.is_quiet = world.cluster.owns_old_lines = true;
    world.store_away_until_ms = world.workers[0].frozen_until_ms = 0;
    for (uint32_t i = 0; i < WORKERS * LANES; i++) {
        struct task *task = &world.tasks[i / LANES][i % LANES];
        while (task->is_running) {
            task_step(task);
        }
    }
    while (world.late_count > 0) {
        store_deliver_late();
    }
    controllers_deliver_late();
}

static void run_seed(void)
{
    const struct odds odds = choose_odds();
    world.now_ms = 1000000;
    world.retention_ms = once_in(2) ? rng_between(&world.rng, 10000, 60000) : 1000000;
    world.fault_odds = once_in(3) ? 15 : 150;
    world.has_cuts = world.has_ledgers || world.seed % 3 == 0;
    world.retention_ms = world.has_ledgers ? UINT32_MAX : world.retention_ms;
    controllers_begin();
    for (uint32_t i = 0; i < WORKERS; i++) {
        worker_start(&world.workers[i]);
    }
    for (uint32_t step = 0; step < STEPS; step++) {
        world.now_ms += rng_between(&world.rng, 1, STEP_MS);
        run_brokers(&odds);
        run_disasters(&odds);
        run_workers(&odds);
    }
    end_faults();
    check_shard(0);
    if (world.damaged_shard == 0 && !world.has_ledgers &&
        !controllers_are_restoring(&world.cluster) && once_in(2)) {
        losses_run();
        return;
    }
    settle();
    if (world.damaged_shard != 0) { /* the operator gives up what could not be repaired */
        seen[SEEN_SKIP] += archive_row_skip(&world.cluster.rows[0]);
        controllers_changed(&world.cluster.rows[0]);
    }
    world.keeps_all = true;
    settle();
    check_settled();
    for (uint32_t shard = 0; shard < world.cluster.shard_count; shard++) {
        archive_row_drop(&world.cluster.rows[shard], ++world.cluster.lease);
        controllers_changed(&world.cluster.rows[shard]);
    }
    settle();
    settle();
    check_settled();
}

static void release_world(void)
{
    for (uint32_t i = 0; i < WORKERS * LANES; i++) {
        free(world.tasks[i / LANES][i % LANES].stack);
        archive_shelf_release(&world.tasks[i / LANES][i % LANES].shelf);
    }
    store_release();
    brokers_release();
    memset(&world, 0, sizeof(world));
}

/* False: one of them has never happened. Those of ledgers come last. */
static bool print_situations(bool of_ledgers)
{
    static const char *const names[SITUATIONS] = {"pieces",
                                                  "trees of three levels",
                                                  "fenced changes",
                                                  "expiries",
                                                  "new chains",
                                                  "late requests",
                                                  "reads",
                                                  "recoveries at the tip",
                                                  "adopted heads",
                                                  "restored packs",
                                                  "repairs",
                                                  "skipped ranges",
                                                  "surviving batches",
                                                  "lost batches",
                                                  "rows full of ranges",
                                                  "batches beyond a cut",
                                                  "joined packs",
                                                  "deletions of replaced packs",
                                                  "floors that first has followed",
                                                  "ledgers that began anew",
                                                  "restored transfers"};
    bool has_all = true;
    for (size_t i = 0; i < SITUATIONS; i++) {
        printf("%s %llu%s", names[i], (unsigned long long)seen[i],
               i + 1 < SITUATIONS ? ", " : "\n");
        has_all &= seen[i] > 0 || (i >= SEEN_FLOOR) != of_ledgers;
    }
    return has_all;
}

int main(int argc, char **argv)
{
    static const struct option known[] = {{"from", required_argument, NULL, 'f'},
                                          {"count", required_argument, NULL, 'c'},
                                          {"mutant", required_argument, NULL, 'm'},
                                          {"long-repairs", no_argument, NULL, 'l'},
                                          {"trace", no_argument, NULL, 't'},
                                          {"ledgers", no_argument, NULL, 'q'},
                                          {NULL, 0, NULL, 0}};
    uint64_t values[128] = {['f'] = 1, ['c'] = 1};
    for (int c; (c = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        values[c] = optarg == NULL ? 1 : strtoull(optarg, NULL, 10);
    }
    if (values['?'] != 0) {
        (void)fprintf(
            stderr,
            "usage: weir-archive-sim [--from SEED] [--count N] [--mutant N] [--long-repairs] [--ledgers] [--trace]\n");
        return 2;
    }
    weir_mutant = (int)values['m'];
    for (uint64_t seed = values['f']; seed < values['f'] + values['c']; seed++) {
        world.seed = seed;
        world.has_long_repairs = values['l'] != 0;
        world.has_ledgers = values['q'] != 0;
        world.has_trace = values['t'] != 0;
        rng_init(&world.rng, seed);
        run_seed();
        release_world();
    }
    if (!print_situations(values['q'] != 0) && values['c'] >= SEEDS_FOR_ALL_SITUATIONS) {
        printf("a situation has never happened\n");
        return 1;
    }
    printf("%llu seeds passed, 0 failed\n", (unsigned long long)values['c']);
    return 0;
}
