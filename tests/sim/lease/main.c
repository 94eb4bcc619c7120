/* weir-lease-sim [--from SEED] [--count N] [--trace] [--stop-after FAILURES]; and of
 * weir-lease-sim-mutants and weir-consumer-sim [--mutant N] */
#include <errno.h>
#include <getopt.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tests/sim/lease/world.h"

static struct world world;

#ifdef WEIR_MUTANTS
int weir_mutant;

static void choose_mutant(const char *number)
{
    weir_mutant = (int)strtol(number, NULL, 10);
}
#else
static void choose_mutant(const char *number)
{
    (void)fprintf(stderr,
                  "weir-lease-sim: mutant %s: this program keeps all rules; "
                  "weir-lease-sim-mutants takes them out\n",
                  number);
    exit(2);
}
#endif

void violate(struct world *w, const char *rule, const char *format, ...)
{
    va_list arguments;
    int length = snprintf(w->violation, sizeof(w->violation),
                          "at %llu ms: %s: ", (unsigned long long)w->now_ms, rule);
    va_start(arguments, format);
    (void)vsnprintf(w->violation + length, sizeof(w->violation) - (size_t)length, format,
                    arguments);
    va_end(arguments);
    longjmp(w->on_violation, 1);
}

void note(struct world *w, const char *format, ...)
{
    va_list arguments;
    if (!w->trace) {
        return;
    }
    printf("%8llu ", (unsigned long long)w->now_ms);
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    printf("\n");
}

static void on_abort(int number)
{
    (void)number;
    /* NOLINTNEXTLINE(bugprone-signal-handler,cert-sig30-c): abort() interrupts no print */
    (void)snprintf(world.violation, sizeof(world.violation), "a CHECK failed, see standard error");
    longjmp(world.on_violation, 1);
}

static bool run_seed(uint64_t seed, bool trace)
{
    memset(&world, 0, sizeof(world));
    world.seed = seed;
    world.trace = trace;
    rng_init(&world.rng, seed);
    if (setjmp(world.on_violation) == 0) {
        world_run(&world);
    }
    if (world.violation[0] != '\0') {
        printf("seed %llu FAILED: %s\n  again: %s --from %llu --count 1 --trace\n",
               (unsigned long long)seed, world.violation, program_invocation_short_name,
               (unsigned long long)seed);
        (void)fflush(stdout);
        return false; /* the world is left as it is: a violation may have come from anywhere */
    }
    world_close(&world);
    return true;
}

int main(int argc, char **argv)
{
    static const struct option known[] = {{"from", required_argument, NULL, 'f'},
                                          {"count", required_argument, NULL, 'c'},
                                          {"stop-after", required_argument, NULL, 's'},
                                          {"mutant", required_argument, NULL, 'm'},
                                          {"trace", no_argument, NULL, 't'},
                                          {NULL, 0, NULL, 0}};
    uint64_t from = 1, count = 1, stop = UINT64_MAX, passed = 0, failed = 0, hash = 0;
    uint64_t commands = 0, moves = 0, takeovers = 0, reshards = 0, resets = 0;
    bool trace = false;
    for (int c; (c = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        switch (c) {
        case 'f':
            from = strtoull(optarg, NULL, 10);
            break;
        case 'c':
            count = strtoull(optarg, NULL, 10);
            break;
        case 's':
            stop = strtoull(optarg, NULL, 10);
            break;
        case 'm':
            choose_mutant(optarg);
            break;
        case 't':
            trace = true;
            break;
        default:
            (void)fprintf(stderr, "usage: weir-lease-sim [--from SEED] [--count N] [--trace] "
                                  "[--stop-after FAILURES]\n");
            return 2;
        }
    }
    (void)signal(SIGABRT, on_abort);
    for (uint64_t seed = from; seed < from + count && failed < stop; seed++) {
        *(run_seed(seed, trace) ? &passed : &failed) += 1;
        commands += world.commands;
        moves += world.moves;
        takeovers += world.takeovers;
        reshards += world.reshards;
        resets += world.resets;
        hash = hash * 31 + world.hash;
    }
    printf("commands %llu, moves %llu, active controllers %llu, splits and merges %llu, resets "
           "%llu, hash %016llx\n",
           (unsigned long long)commands, (unsigned long long)moves, (unsigned long long)takeovers,
           (unsigned long long)reshards, (unsigned long long)resets, (unsigned long long)hash);
    printf("%llu seeds passed, %llu failed\n", (unsigned long long)passed,
           (unsigned long long)failed);
    return failed == 0 ? 0 : 1;
}
