/* weir-model: breadth first through all that can happen within the bounds.
 *
 * A state is kept as the action that led to it from its parent, 8 bytes, and its fingerprint, 16
 * bytes; to go on from it, it is made again from its parent. */
#include <errno.h>
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "tests/model/model.h"

struct node {
    uint32_t parent;
    uint16_t action, depth;
};

/* The last state of one depth that was made. Breadth first, ancestors are asked for in their order,
 * so that most of a path is still there. */
struct made {
    uint32_t node;
    struct world *world; /* NULL: none yet */
};

enum { DEPTH_MAX = 1024 };

struct search {
    struct fingerprint *seen; /* open addressing; {0, 0} is empty */
    uint64_t seen_capacity, seen_count;
    struct node *node;
    uint64_t count, capacity, limit;
    uint64_t transitions;
    struct made made[DEPTH_MAX];
    struct world now; /* what comes of the state that is gone on from */
    uint32_t current;
    uint16_t trying;
    bool found;
};

static struct search search;

static void *must_have(void *memory)
{
    if (memory == NULL) {
        fprintf(stderr, "weir-model: out of memory at %llu states; try smaller bounds\n",
                (unsigned long long)search.count);
        exit(3);
    }
    return memory;
}

static bool insert(struct fingerprint *table, uint64_t capacity, struct fingerprint f)
{
    uint64_t at = f.low & (capacity - 1);
    while (table[at].low != 0 || table[at].high != 0) {
        if (table[at].low == f.low && table[at].high == f.high) {
            return false;
        }
        at = (at + 1) & (capacity - 1);
    }
    table[at] = f;
    return true;
}

static void seen_grow(void)
{
    uint64_t capacity = search.seen_capacity == 0 ? 1 << 16 : search.seen_capacity * 2;
    struct fingerprint *table = must_have(calloc(capacity, sizeof *table));
    for (uint64_t i = 0; i < search.seen_capacity; i++) {
        if (search.seen[i].low != 0 || search.seen[i].high != 0) {
            insert(table, capacity, search.seen[i]);
        }
    }
    free(search.seen);
    search.seen = table;
    search.seen_capacity = capacity;
}

static bool is_new(const struct world *w)
{
    if (search.seen_count * 4 >= search.seen_capacity * 3) {
        seen_grow();
    }
    if (!insert(search.seen, search.seen_capacity, world_fingerprint(w))) {
        return false;
    }
    search.seen_count++;
    return true;
}

static void add_node(uint32_t parent, uint16_t action)
{
    if (search.count == search.capacity) {
        search.capacity = search.capacity == 0 ? 1 << 16 : search.capacity * 2;
        search.node = must_have(realloc(search.node, search.capacity * sizeof *search.node));
    }
    uint16_t depth = search.count == 0 ? 0 : (uint16_t)(search.node[parent].depth + 1);
    search.node[search.count++] = (struct node){.parent = parent, .action = action, .depth = depth};
}

/* ---- paths ---- */

static uint32_t path_of(uint32_t node, uint16_t *action)
{
    uint32_t length = search.node[node].depth;
    for (uint32_t i = length; i > 0; i--) {
        action[i - 1] = search.node[node].action;
        node = search.node[node].parent;
    }
    return length;
}

static const struct world *make(uint32_t node)
{
    const struct node *n = &search.node[node];
    CHECK(n->depth < DEPTH_MAX);
    struct made *made = &search.made[n->depth];
    if (made->world != NULL && made->node == node) {
        return made->world;
    }
    if (made->world == NULL) {
        made->world = must_have(calloc(1, sizeof *made->world));
    }
    if (n->depth == 0) {
        world_init(made->world);
    } else {
        world_copy(made->world, make(n->parent));
        CHECK(action_apply(made->world, n->action));
    }
    made->node = node;
    return made->world;
}

static void print_step(const struct world *before, uint32_t number, uint16_t action)
{
    char text[200];
    action_describe(before, action, text, sizeof text);
    printf("    %3u. %s\n", number, text);
}

/* Ends with the action that was tried when it was found. */
static void print_path(void)
{
    uint16_t action[UINT16_MAX];
    uint32_t length = path_of(search.current, action);
    struct world *w = &search.now;
    world_init(w);
    for (uint32_t i = 0; i < length; i++) {
        print_step(w, i + 1, action[i]);
        CHECK(action_apply(w, action[i]));
    }
    print_step(w, length + 1, search.trying);
}

static const char *const usage =
    "usage: weir-model [--replicas 3|4] [--epochs N] [--records N] [--crashes N] [--corruptions N]\n"
    "                  [--disks N] [--reconfigurations N] [--holes N] [--retries N] [--sequences]\n"
    "                  [--learner] [--seal] [--trim] [--tell] [--timeouts] [--settled] [--prompt]\n"
    "                  [--bare] [--two-disks] [--limit MILLIONS] [--path]\n"
    "\n"
    "Searches every state of one shard's replicas within the bounds, with the real cores of\n"
    "replication and elections. Ends with \"exhausted\", \"limit\" or \"VIOLATION\" (exit status 1).\n"
    "\n"
    "  --epochs N            elections, up to 5 (2)\n"
    "  --records N           records proposed, beside each epoch's EPOCH_START (1)\n"
    "  --crashes N           of any broker; each keeps any prefix of its unsynced writes (0)\n"
    "  --corruptions N       crashes that damage the last one or two synced records (0)\n"
    "  --disks N             disks replaced by empty ones (0)\n"
    "  --reconfigurations N  one voter replaced, with 4 replicas (0)\n"
    "  --holes N             synced batches that become unreadable (0)\n"
    "  --retries N           records that clients send again, known by their tokens (0)\n"
    "  --sequences           they are known by their producer's numbers instead\n"
    "  --learner             the fourth replica may be fed as a learner\n"
    "  --two-disks           it is on a second disk of the third broker; --disks at most 1\n"
    "  --seal, --trim        the shard may be sealed; its log may be trimmed once\n"
    "  --tell                a commit may be told by itself, not only by the next append\n"
    "  --timeouts            leaders ask again for what nobody answered\n"
    "  --bare                an append may also come without its batches, as a probe does\n"
    "  --settled             begin when epoch 1 is open and all is known to all\n"
    "  --prompt              every write is synced at once: larger bounds, no torn writes\n"
    "  --limit MILLIONS      stop after so many states (100)\n"
    "  --path                print how a violation came about\n";

static bool want_path;

static void report_violation(const char *what)
{
    /* NOLINTNEXTLINE(bugprone-signal-handler,cert-sig30-c): see on_abort() */
    printf("VIOLATION after %u steps, %llu states: %s\n", search.node[search.current].depth + 1u,
           (unsigned long long)search.count, what);
}

/* A CHECK of the core failed: what the search has is whole, and the process ends here. */
static void on_abort(int signal)
{
    (void)signal;
    report_violation("a CHECK of the core");
    fflush(stdout); /* NOLINT(bugprone-signal-handler,cert-sig30-c): no print was cut short */
    _Exit(1);
}

/* ---- the search ---- */

static void try_action(void *context, uint16_t action)
{
    if (search.found || search.count >= search.limit) {
        return;
    }
    search.trying = action;
    world_copy(&search.now, context);
    if (!action_apply(&search.now, action)) {
        return;
    }
    search.transitions++;
    if (violation != NULL) {
        search.found = true;
        return;
    }
    if (is_new(&search.now)) {
        add_node(search.current, action);
    }
}

static void run(void)
{
    static struct world first;
    world_init(&first);
    is_new(&first);
    add_node(0, 0);
    for (uint64_t i = 0; i < search.count && !search.found && search.count < search.limit; i++) {
        search.current = (uint32_t)i;
        const struct world *at = make((uint32_t)i);
        action_each(at, try_action, (void *)(uintptr_t)at);
        if (i % 1000000 == 999999) {
            fprintf(stderr, "weir-model: depth %u, %llu states, %llu to go\n", search.node[i].depth,
                    (unsigned long long)search.count, (unsigned long long)(search.count - i));
        }
    }
}

static uint32_t number(const char *text, uint32_t highest)
{
    char *end;
    errno = 0;
    unsigned long value = strtoul(text, &end, 10);
    if (errno != 0 || *text == '\0' || *end != '\0' || value > highest) {
        fprintf(stderr, "weir-model: '%s' is no number from 0 to %u\n", text, highest);
        exit(2);
    }
    return (uint32_t)value;
}

/* One knob of the bounds: a number up to `highest`, or a switch where `flag` is set. */
struct knob {
    const char *name;
    uint32_t *value, highest;
    bool *flag;
};

static uint32_t limit_millions = 100;

#ifdef WEIR_MUTANTS
int weir_mutant;
static uint32_t mutant;
#endif

static const struct knob knobs[] = {
    {"replicas", &bounds.replicas, MODEL_REPLICAS, NULL},
    {"epochs", &bounds.epochs, MODEL_EPOCHS - 1, NULL},
    {"records", &bounds.records, 2, NULL},
    {"crashes", &bounds.crashes, 7, NULL},
    {"corruptions", &bounds.corruptions, 3, NULL},
    {"disks", &bounds.disks, 3, NULL},
    {"reconfigurations", &bounds.reconfigurations, 7, NULL},
    {"holes", &bounds.holes, 7, NULL},
    {"retries", &bounds.retries, 7, NULL},
    {"sequences", NULL, 0, &bounds.sequences},
    {"limit", &limit_millions, 4000, NULL},
    {"learner", NULL, 0, &bounds.learner},
    {"two-disks", NULL, 0, &bounds.two_disks},
    {"seal", NULL, 0, &bounds.seal},
    {"trim", NULL, 0, &bounds.trim},
    {"tell", NULL, 0, &bounds.tell},
    {"timeouts", NULL, 0, &bounds.timeouts},
    {"bare", NULL, 0, &bounds.bare},
    {"settled", NULL, 0, &bounds.settled},
    {"prompt", NULL, 0, &bounds.prompt},
    {"path", NULL, 0, &want_path},
#ifdef WEIR_MUTANTS
    {"mutant", &mutant, 99, NULL},
#endif
};
enum { KNOBS = sizeof knobs / sizeof knobs[0] };

static void read_options(int argc, char **argv)
{
    struct option options[KNOBS + 2] = {{0}};
    for (int i = 0; i < KNOBS; i++) {
        options[i] = (struct option){knobs[i].name, knobs[i].flag == NULL, NULL, 256 + i};
    }
    options[KNOBS] = (struct option){"help", 0, NULL, 'h'};
    bounds = (struct bounds){.replicas = 3, .epochs = 2, .records = 1};
    int option;
    while ((option = getopt_long(argc, argv, "h", options, NULL)) != -1) {
        if (option < 256) {
            fputs(usage, option == 'h' ? stdout : stderr);
            exit(option == 'h' ? 0 : 2);
        }
        const struct knob *knob = &knobs[option - 256];
        if (knob->flag != NULL) {
            *knob->flag = true;
        } else {
            *knob->value = number(optarg, knob->highest);
        }
    }
#ifdef WEIR_MUTANTS
    weir_mutant = (int)mutant;
#endif
    search.limit = limit_millions * 1000000ull;
    if (bounds.two_disks && (bounds.replicas < 4 || bounds.disks > 1)) {
        fprintf(stderr, "weir-model: --two-disks needs 4 replicas, and --disks at most 1\n");
        exit(2);
    }
    bool four = bounds.learner || bounds.reconfigurations > 0;
    if (bounds.replicas < 3 || (bounds.replicas < 4 && four)) {
        fprintf(stderr, "weir-model: 3 replicas, or 4 with --learner or --reconfigurations\n");
        exit(2);
    }
}

int main(int argc, char **argv)
{
    read_options(argc, argv);
    signal(SIGABRT, on_abort);
    run();
    if (search.found) {
        report_violation(violation);
        if (want_path) {
            print_path();
        }
        return 1;
    }
    printf("%s: %llu states, %llu steps, depth %u, no violation, %ld CPU s\n",
           search.count < search.limit ? "exhausted" : "limit", (unsigned long long)search.count,
           (unsigned long long)search.transitions, search.node[search.count - 1].depth,
           (long)(clock() / CLOCKS_PER_SEC));
    return 0;
}
