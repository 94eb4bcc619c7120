/* weir-delivery-sim [--from SEED] [--count N] [--trace]; and of weir-delivery-sim-mutants
 * [--mutant N]
 *
 * The real core of deliveries (apps/delivery/window) on hundreds of records, some of them aggregated: with
 * workers that die, freeze and go on after another one has their shard, requests that arrive at any
 * later time, changes of the definition, rewinds, short memory and the end of the shard. At the end
 * each record is in exactly one object of its run, and the objects have them in order. Every other
 * version has a function, which returns other partition keys at each call. */
#include <getopt.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/window/window.h"
#include "base/check.h"
#include "base/rng.h"

enum {
    RECORDS = 400,
    WORKERS = 6,
    PARTS = 3, /* partition keys of the records */
    OBJECTS = 16384,
    NET = 4096,
    STEPS_MAX = 400000,
    QUIET_STEP = 20000, /* from then on nothing fails any more */
};

/* An object's name follows from where its window begins, and from nothing that happens later. */
struct object {
    uint32_t run, version, part;
    struct window_mark from;
    unsigned first, end; /* its records: those of its part among [first, end) */
    uint32_t call;       /* of the function, whose results it has; 0: none */
};

struct worker {
    bool there, frozen;
    uint64_t lease; /* that it believes to have */
    struct window window;
    unsigned fed;   /* the next record that it is given */
    unsigned acked; /* parts of .sent, as bits */
    uint32_t call;  /* of the function for .sent; 0: none yet */
};

struct world {
    struct rng rng;
    uint64_t seed, now_ms, step, lease;
    bool trace, quiet, finished;
    struct window_mark behind[RECORDS + 1]; /* each record: [0] is the beginning */
    struct worker worker[WORKERS];
    struct window_mark checkpoint, pending;
    bool is_pending;
    struct window_note note, newest;
    struct object object[OBJECTS], net[NET];
    size_t objects, on_the_way, takeovers, repeated;
};

static struct world world;

#ifdef WEIR_MUTANTS
int weir_mutant;
#endif

__attribute__((format(printf, 2, 3))) static void note(const struct world *w, const char *format,
                                                       ...)
{
    va_list arguments;
    if (w->trace) {
        printf("%8llu ", (unsigned long long)w->step);
        va_start(arguments, format);
        (void)vprintf(format, arguments);
        va_end(arguments);
        printf("\n");
    }
}

/* ---- records ---- */

static unsigned part_of(unsigned record, uint32_t call)
{
    return (record * 7 / 3 + (call >> record % 16)) % PARTS;
}

/* How many records lie below the mark. */
static unsigned index_of(const struct world *w, struct window_mark mark)
{
    unsigned at = 0;
    while (at < RECORDS && window_mark_compare(w->behind[at + 1], mark) <= 0) {
        at++;
    }
    return at;
}

static void make_records(struct world *w)
{
    uint64_t offset = 0;
    uint32_t left = 0, sub_sequence = 0;
    for (unsigned i = 1; i <= RECORDS; i++) {
        if (left == 0 && rng_once_in(&w->rng, 10)) {
            left = (uint32_t)rng_between(&w->rng, 2, 9);
            sub_sequence = 0;
        }
        if (left > 0) { /* one of several in the record at `offset` */
            w->behind[i] = (struct window_mark){offset, ++sub_sequence};
            offset += --left == 0;
        } else {
            w->behind[i] = (struct window_mark){++offset, 0};
        }
    }
}

/* ---- objects ---- */

static bool same_name(const struct object *a, const struct object *b)
{
    return a->run == b->run && a->version == b->version && a->part == b->part &&
           window_mark_compare(a->from, b->from) == 0;
}

/* What a store has after a PUT: the last one counts. */
static void put(struct world *w, const struct object *object)
{
    for (size_t i = 0; i < w->objects; i++) {
        if (same_name(&w->object[i], object)) {
            w->repeated++;
            w->object[i] = *object;
            return;
        }
    }
    CHECK(w->objects < OBJECTS);
    w->object[w->objects++] = *object;
}

static void arrive_late(struct world *w)
{
    if (w->on_the_way > 0) {
        size_t which = rng_below(&w->rng, w->on_the_way);
        put(w, &w->net[which]);
        w->net[which] = w->net[--w->on_the_way];
    }
}

/* ---- workers ---- */

static const struct window_limits limits = {.bytes = 60, .records = 25, .interval_ms = 40};

/* One step towards the results that are sent. True: it has them. The number of a call stands for its
 * stored results. */
static bool settle_results(struct world *w, struct worker *worker)
{
    struct window_note *own = &worker->window.sent.note;
    if (window_has_results(&own->results)) {
        worker->call = get_u32(own->results.ref);
    }
    if (own->function != WINDOW_NO_FUNCTION && worker->call == 0) {
        worker->call = (uint32_t)rng_between(&w->rng, 1, INT32_MAX);
    } else if (window_may_send(own)) {
        return true;
    } else if (worker->lease == w->lease) {
        put_u32(own->results.ref, worker->call);
        w->note = *own;
    } else {
        worker->there = false;
    }
    return false;
}

static void deliver(struct world *w, struct worker *worker)
{
    const struct window_span *sent = &worker->window.sent;
    unsigned first = index_of(w, sent->from), end = index_of(w, sent->to);
    for (unsigned part = 0; part < PARTS; part++) {
        const struct object object = {.run = sent->note.run,
                                      .version = sent->note.version,
                                      .part = part,
                                      .from = sent->from,
                                      .first = first,
                                      .end = end,
                                      .call = worker->call};
        if ((worker->acked >> part & 1) != 0) {
            continue;
        }
        if (!w->quiet && rng_once_in(&w->rng, 6)) { /* it hangs, and is tried again */
            if (w->on_the_way < NET) {
                w->net[w->on_the_way++] = object;
            }
            return;
        }
        put(w, &object);
        worker->acked |= 1U << part;
        if (!w->quiet && rng_once_in(&w->rng, 4)) {
            return; /* others take a step in between */
        }
    }
    worker->acked = worker->call = 0;
    (void)window_step(&worker->window, w->now_ms, &(struct window_input){.type = WINDOW_DONE});
}

static void store(struct world *w, struct worker *worker)
{
    const struct window *window = &worker->window;
    enum window_order order = window->under_way;
    if (worker->lease != w->lease) {
        (void)window_step(&worker->window, w->now_ms, &(struct window_input){.type = WINDOW_LOST});
        worker->there = false;
        return;
    }
    if (order == WINDOW_FINISH) {
        w->finished = true;
    } else if (order != WINDOW_PREPARE) {
        w->checkpoint = window->done.to;
        w->is_pending = false;
    }
    if (order == WINDOW_PREPARE || order == WINDOW_ADVANCE) {
        w->pending = window->sent.to;
        w->note = window->sent.note;
        w->is_pending = true;
    }
    (void)window_step(&worker->window, w->now_ms, &(struct window_input){.type = WINDOW_DONE});
}

/* Records come all the time until it becomes quiet. */
static unsigned arrived(const struct world *w)
{
    uint64_t count = w->step * RECORDS / (QUIET_STEP - QUIET_STEP / 10);
    return count < RECORDS ? (unsigned)count : RECORDS;
}

static void gather(struct world *w, struct worker *worker)
{
    uint64_t count = rng_between(&w->rng, 1, 12);
    for (; count > 0 && worker->fed < arrived(w); count--) {
        const struct window_input record = {
            .type = WINDOW_RECORD, .at = w->behind[worker->fed + 1], .bytes = 1 + worker->fed % 5};
        if (window_step(&worker->window, w->now_ms, &record).refused) {
            return;
        }
        worker->fed++;
    }
    if (worker->fed == RECORDS && !worker->window.ended) {
        (void)window_step(&worker->window, w->now_ms, &(struct window_input){.type = WINDOW_ENDED});
    }
}

static void work(struct world *w, struct worker *worker)
{
    if (worker->window.newest.version != w->newest.version && rng_once_in(&w->rng, 5)) {
        const struct window_input update = {.type = WINDOW_UPDATE,
                                            .note = {.version = w->newest.version,
                                                     .run = worker->window.newest.run,
                                                     .function = w->newest.function},
                                            .limits = limits};
        (void)window_step(&worker->window, w->now_ms, &update);
    }
    if (!w->quiet && rng_once_in(&w->rng, 50)) {
        (void)window_step(&worker->window, w->now_ms, &(struct window_input){.type = WINDOW_CUT});
    }
    if (rng_once_in(&w->rng, 2)) {
        gather(w, worker);
    } else if (worker->window.under_way == WINDOW_WAIT) {
        (void)window_step(&worker->window, w->now_ms, &(struct window_input){.type = WINDOW_TICK});
    } else if (worker->window.under_way == WINDOW_DELIVER) {
        if (settle_results(w, worker)) {
            deliver(w, worker);
        }
    } else {
        store(w, worker);
    }
}

/* Another worker gets the shard, whatever the one that had it is doing. */
static void take_over(struct world *w)
{
    struct worker *worker = &w->worker[rng_below(&w->rng, WORKERS)];
    const struct window_input update = {.type = WINDOW_UPDATE, .note = w->newest, .limits = limits};
    const struct window_input begin = {.type = WINDOW_BEGIN,
                                       .at = w->checkpoint,
                                       .pending = w->is_pending,
                                       .end = w->pending,
                                       .note = w->note};
    *worker =
        (struct worker){.there = true, .lease = ++w->lease, .fed = index_of(w, w->checkpoint)};
    (void)window_step(&worker->window, w->now_ms, &update);
    (void)window_step(&worker->window, w->now_ms, &begin);
    w->takeovers++;
    note(w, "lease %llu begins at record %u%s", (unsigned long long)w->lease, worker->fed,
         w->is_pending ? ", with a prepared window" : "");
}

/* ---- what happens ---- */

static void operate(struct world *w)
{
    if (rng_once_in(&w->rng, 400)) {
        w->newest.version++;
        w->newest.function = w->newest.version % 2 == 0 ? WINDOW_SAME_RESULTS : WINDOW_NO_FUNCTION;
        note(w, "version %u", w->newest.version);
    }
    if (rng_once_in(&w->rng, 6000)) { /* with the lease's position, in one step */
        w->newest.run++;
        w->lease++;
        w->checkpoint = (struct window_mark){0};
        w->is_pending = w->finished = false;
        note(w, "run %u", w->newest.run);
    }
    if (rng_once_in(&w->rng, 60)) {
        struct worker *worker = &w->worker[rng_below(&w->rng, WORKERS)];
        worker->frozen = !worker->frozen;
        worker->there = worker->there && !rng_once_in(&w->rng, 2);
    }
    if (rng_once_in(&w->rng, 20)) {
        arrive_late(w);
    }
}

static bool has_owner(const struct world *w)
{
    for (unsigned i = 0; i < WORKERS; i++) {
        if (w->worker[i].there && w->worker[i].lease == w->lease && !w->worker[i].frozen) {
            return true;
        }
    }
    return false;
}

/* A sentence, or NULL. */
static const char *check(const struct world *w)
{
    static unsigned char seen[RECORDS];
    memset(seen, 0, sizeof(seen));
    for (size_t i = 0; i < w->objects; i++) {
        const struct object *object = &w->object[i];
        for (unsigned r = object->first; r < object->end && object->run == w->newest.run; r++) {
            seen[r] = (unsigned char)(seen[r] + (part_of(r, object->call) == object->part));
        }
    }
    for (unsigned r = 0; r < RECORDS; r++) {
        if (seen[r] != 1) {
            note(w, "record %u is in %u objects", r, seen[r]);
            return seen[r] == 0 ? "a record is missing" : "a record is in two objects";
        }
    }
    return NULL;
}

static const char *run(struct world *w)
{
    w->newest = (struct window_note){.version = 1, .run = 1};
    make_records(w);
    for (w->step = 0; !w->finished || !w->quiet; w->step++) {
        if (w->step == STEPS_MAX) {
            return "it never ends";
        }
        w->now_ms += rng_below(&w->rng, 4);
        w->quiet = w->step >= QUIET_STEP;
        if (!w->quiet) {
            operate(w);
        }
        if (!w->finished && (!has_owner(w) ? rng_once_in(&w->rng, 30) != 0
                                           : !w->quiet && rng_once_in(&w->rng, 300))) {
            take_over(w);
        }
        struct worker *worker = &w->worker[rng_below(&w->rng, WORKERS)];
        if (worker->there && !worker->frozen && worker->window.leased) {
            work(w, worker);
        }
    }
    while (w->on_the_way > 0) {
        arrive_late(w);
    }
    return check(w);
}

int main(int argc, char **argv)
{
    static const struct option known[] = {{"from", required_argument, NULL, 'f'},
                                          {"count", required_argument, NULL, 'c'},
                                          {"mutant", required_argument, NULL, 'm'},
                                          {"trace", no_argument, NULL, 't'},
                                          {NULL, 0, NULL, 0}};
    uint64_t from = 1, count = 1, failed = 0, takeovers = 0, repeated = 0;
    bool trace = false;
    for (int c; (c = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        uint64_t number = optarg == NULL ? 0 : strtoull(optarg, NULL, 10);
        from = c == 'f' ? number : from;
        count = c == 'c' ? number : count;
        trace = trace || c == 't';
#ifdef WEIR_MUTANTS
        weir_mutant = c == 'm' ? (int)number : weir_mutant;
#endif
        if (c == '?') {
            (void)fprintf(stderr, "usage: weir-delivery-sim [--from SEED] [--count N] [--trace]\n");
            return 2;
        }
    }
    for (uint64_t seed = from; seed < from + count; seed++) {
        memset(&world, 0, sizeof(world));
        world.seed = seed;
        world.trace = trace;
        rng_init(&world.rng, seed);
        const char *wrong = run(&world);
        if (wrong != NULL) {
            printf("seed %llu FAILED: %s\n", (unsigned long long)seed, wrong);
            failed++;
        }
        takeovers += world.takeovers;
        repeated += world.repeated;
    }
    printf("leases %llu, objects written again %llu\n%llu seeds passed, %llu failed\n",
           (unsigned long long)takeovers, (unsigned long long)repeated,
           (unsigned long long)(count - failed), (unsigned long long)failed);
    return failed == 0 ? 0 : 1;
}
