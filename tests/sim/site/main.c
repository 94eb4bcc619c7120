/* weir-standby-sim [--from SEED] [--count N] [--mutant N | --mutants] [--trace]
 *
 * In each seed an operator gives commands at any site and at any time, while things fail. Then all is
 * repaired, and the sites must settle. With --mutants, each mutant must break its own rule in some seed. */
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/archive/mutant.h"
#include "proto/schema/command_version.h"
#include "tests/sim/site/sim.h"

enum { STEPS = 1200, SETTLE_STEPS = 800, SEEDS_FOR_ALL_SITUATIONS = 100 };

struct world world;
uint64_t seen[SITUATION_COUNT];
int weir_mutant;

void note(const struct site *site, const char *text)
{
    if (world.has_trace) {
        printf("%8" PRIu64 " %s %.*s\n", world.now_ms, site->name, (int)strcspn(text, "\n"), text);
    }
}

void require(bool holds, const struct site *site, const char *text)
{
    if (!holds && world.failure == NULL) {
        world.failure = text;
        note(site, text);
    }
}

bool once_in(uint64_t odds)
{
    return rng_once_in(&world.rng, odds) != 0;
}

uint64_t new_id(void)
{
    return rng_next(&world.rng) | 1;
}

/* ---- the operator, who does not look at the role first: the table must refuse what is wrong ---- */

static Weir__SiteHome home_of(struct site *site)
{
    static char target[] = "store";
    const Weir__Site *own = site->now.settings->site;
    Weir__SiteHome home = WEIR__SITE_HOME__INIT;
    home = own != NULL && own->home != NULL ? *own->home : home;
    home.name = site->name;
    home.target = target;
    return home;
}

static void ask(struct site *site, Weir__SiteStart__Kind kind)
{
    Weir__SiteStart start = WEIR__SITE_START__INIT;
    Weir__SiteHome home = home_of(site);
    start.then_takes_over = kind == START_KIND(TAKEOVER) && site->is_drill;
    start.kind = start.then_takes_over ? START_KIND(FOLLOW) : kind;
    start.line = new_id();
    start.home = start.kind == START_KIND(FOLLOW) ? &home : NULL;
    bool stays = kind == START_KIND(FOLLOW) && site->now.settings->archive == NULL;
    propose_start(site, stays ? ACTION(FOLLOW) : ACTION(ASK), &start);
}

static void ask_to_switch(struct site *site, struct site *standby)
{
    Weir__SiteHandover handover = WEIR__SITE_HANDOVER__INIT;
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    handover.id = new_id();
    handover.to = standby->name;
    handover.stage = SITE_HANDOVER(PAUSING);
    command.action = ACTION(HAND_OVER);
    command.handover = &handover;
    if (standby != site && standby_is_ready(site, standby)) {
        propose(site, &command);
    }
}

static void operate(struct site *site)
{
    if (once_in(site_is_replaced(site->now.settings) || site->is_drill ? 30 : 100)) {
        ask(site, START_KIND(FOLLOW));
    } else if (once_in(120)) {
        ask(site, START_KIND(TAKEOVER));
    } else if (once_in(150)) {
        ask(site, START_KIND(DRILL));
    } else if (once_in(40)) {
        ask_to_switch(site, &world.sites[rng_below(&world.rng, world.site_count)]);
    }
}

/* ---- faults ---- */

static uint64_t outage_ms(void)
{
    return rng_below(&world.rng, once_in(4) ? 60000 : 5000);
}

static void cut_power(struct site *site)
{
    uint64_t down_ms = STEP_MS + outage_ms();
    note(site, "loses its power");
    for (size_t i = 0; i < MACHINES; i++) {
        site->controllers[i].down_until_ms = world.now_ms + down_ms;
        site->brokers[i].down_until_ms = world.now_ms + down_ms;
    }
    site->has_restarted = true;
    lose_archivist(site, down_ms);
}

/* Most of all while the site starts over or switches. */
static void disturb(struct site *site)
{
    const Weir__Site *own = site->now.settings->site;
    uint64_t odds = own->next != NULL || site_handover(site->now.settings) != NULL ? 100 : 600;
    size_t which = (size_t)rng_below(&world.rng, MACHINES);
    if (once_in(odds)) {
        site->controllers[which].down_until_ms = world.now_ms + outage_ms();
        if (once_in(2)) {
            lose_active_controller(site);
        }
    } else if (once_in(odds)) {
        site->brokers[which].down_until_ms = world.now_ms + outage_ms();
    } else if (once_in(odds)) {
        lose_archivist(site, outage_ms());
    } else if (once_in(2 * odds)) {
        site->away_until_ms = world.now_ms + outage_ms();
    } else if (once_in(2 * odds)) {
        cut_power(site);
    }
    site->lacks_key &= !once_in(500);
}

/* ---- a seed ---- */

static void found_sites(void)
{
    world.site_count = once_in(2) ? 2 : 3;
    for (size_t i = 0; i < world.site_count; i++) {
        struct site *site = &world.sites[i];
        Weir__ClusterSettings settings = WEIR__CLUSTER_SETTINGS__INIT;
        Weir__Origin origin = WEIR__ORIGIN__INIT;
        origin.founding = new_id();
        settings.origin = &origin;
        settings.command_version = COMMAND_VERSION_8;
        site->name[0] = (char)('a' + i);
        site->now.settings = site_rig_copy(&settings);
        site->lacks_key = i > 0 && once_in(4);
        for (size_t k = 0; k < MACHINES; k++) {
            site->controllers[k].origin = site->brokers[k].origin = origin.founding;
        }
        Weir__CmdSite command = WEIR__CMD_SITE__INIT;
        Weir__SiteStart start = WEIR__SITE_START__INIT;
        Weir__SiteHome home = home_of(site);
        start.home = &home;
        command.action = i == 0 ? ACTION(BEGIN) : ACTION(FOLLOW);
        command.line = new_id();
        command.start = &start;
        if (i == 0) {
            site_rig_set_archive(&site->now.settings, command.line);
        }
        site_rig_command(&site->now.settings, &command);
    }
    run_work(&world.sites[0]); /* the first state */
}

/* NULL: one site is the primary, and all others are its ready standbys. */
static const char *why_unsettled(void)
{
    const struct site *primary = NULL, *end = world.sites + world.site_count;
    for (const struct site *site = world.sites; site < end; site++) {
        const Weir__Site *own = site->now.settings->site;
        if (own->next != NULL && own->next->step == START_STEP(DECIDED)) {
            return "A71: a start that is decided never happens";
        }
        if (live_brokers(site) < MACHINES) {
            return "A72: a broker never starts over";
        }
        if (site_role(own) == ROLE_PRIMARY && primary != NULL) {
            return "A40: two primaries take writes";
        }
        primary = site_role(own) == ROLE_PRIMARY ? site : primary;
    }
    if (primary == NULL) {
        return "A71: a claim has stopped the primary, and no site takes its place";
    }
    for (const struct site *site = world.sites; site < end; site++) {
        if (site != primary && !standby_is_ready(primary, site)) {
            return "A75: a site never becomes a ready standby";
        }
    }
    for (size_t i = 0; i < world.line_count; i++) {
        if (world.lines[i].is_drill) {
            return "A74: a drill's line is never deleted";
        }
    }
    return site_is_taking_over(primary->now.settings) ? "A73: the second claim is never made"
                                                      : NULL;
}

static void run_step(bool is_stormy)
{
    world.now_ms += STEP_MS;
    for (struct site *site = world.sites; site < world.sites + world.site_count; site++) {
        if (is_stormy) {
            disturb(site);
        }
        site->lacks_key &= is_stormy;
        if (!run_machines(site)) {
            continue;
        }
        run_work(site);
        enum site_role role = site_role(site->now.settings->site);
        if (is_stormy) {
            operate(site);
        } else if (role == ROLE_REPLACED || role == ROLE_DRILL) {
            ask(site, START_KIND(FOLLOW));
        }
    }
}

static void release_world(void)
{
    for (struct site *site = world.sites; site < world.sites + world.site_count; site++) {
        lose_active_controller(site);
        lose_archivist(site, 0);
        state_set(&site->now, NULL);
        for (size_t i = 0; i < MACHINES; i++) {
            state_set(&site->controllers[i].staged, NULL);
        }
    }
    for (size_t i = 0; i < world.line_count; i++) {
        state_set(&world.lines[i].newest, NULL);
    }
}

/* Returns the failure, or NULL. */
static const char *run_seed(uint64_t seed, bool has_trace)
{
    world = (struct world){.now_ms = 1000000, .has_trace = has_trace};
    rng_init(&world.rng, seed);
    world.max_behind_ms = seed % 2 == 0 ? 0 : 30000;
    found_sites();
    for (uint32_t step = 0; step < STEPS + SETTLE_STEPS && world.failure == NULL; step++) {
        run_step(step < STEPS);
    }
    const char *failure = world.failure != NULL ? world.failure : why_unsettled();
    release_world();
    return failure;
}

static bool run_seeds(uint64_t first, uint64_t count, bool has_trace)
{
#define AS_NAME(name) #name,
    static const char *const names[] = {SITUATIONS(AS_NAME)};
    bool has_all = true;
    for (uint64_t seed = first; seed < first + count; seed++) {
        const char *failure = run_seed(seed, has_trace);
        if (failure != NULL) {
            printf("seed %" PRIu64 " FAILED: %s\n", seed, failure);
            return false;
        }
    }
    for (size_t i = 0; i < SITUATION_COUNT; i++) {
        printf("%s %" PRIu64 "\n", names[i], seen[i]);
        has_all &= seen[i] > 0 || count < SEEDS_FOR_ALL_SITUATIONS;
    }
    printf("%" PRIu64 " seeds passed%s\n", count,
           has_all ? "" : ", but a situation never happened");
    return has_all;
}

static bool run_mutants(uint64_t first, uint64_t count)
{
#define OF_RULE(rule, name)                \
    {                                      \
        rule, #name, ARCHIVE_MUTANT_##name \
    }
    static const struct {
        const char *rule, *name;
        int number;
    } mutants[] = {OF_RULE("A70", READY_UNPROVEN),        OF_RULE("A71", DECIDED_BY_MINORITY),
                   OF_RULE("A71", START_TAKEN_BACK),      OF_RULE("A72", ORIGINS_FORGOTTEN),
                   OF_RULE("A72", REPLACED_DATA_DELETED), OF_RULE("A73", CLAIM_WITHOUT_GAP),
                   OF_RULE("A74", DRILL_UNFENCED),        OF_RULE("A75", PRIMARY_RETURNS)};
    bool all_died = true;
    for (size_t i = 0; i < sizeof(mutants) / sizeof(mutants[0]); i++) {
        const char *failure = NULL;
        uint64_t seed = first;
        weir_mutant = mutants[i].number;
        while (seed < first + count && failure == NULL) {
            failure = run_seed(seed++, false);
            failure = failure != NULL && strncmp(failure, mutants[i].rule, 3) == 0 ? failure : NULL;
        }
        printf("%s, seed %" PRIu64 ": %s\n", mutants[i].name, seed - 1,
               failure != NULL ? failure : "it has SURVIVED");
        all_died &= failure != NULL;
    }
    return all_died;
}

int main(int argc, char **argv)
{
    static const struct option known[] = {
        {"from", required_argument, NULL, 'f'},   {"count", required_argument, NULL, 'c'},
        {"mutant", required_argument, NULL, 'm'}, {"mutants", no_argument, NULL, 'a'},
        {"trace", no_argument, NULL, 't'},        {NULL, 0, NULL, 0}};
    uint64_t first = 1, count = 1;
    bool has_trace = false, has_mutants = false;
    for (int c; (c = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        if (c == '?') {
            (void)fprintf(stderr, "usage: weir-standby-sim [--from SEED] [--count N] "
                                  "[--mutant N | --mutants] [--trace]\n");
            return 2;
        }
        uint64_t value = optarg == NULL ? 0 : strtoull(optarg, NULL, 10);
        first = c == 'f' ? value : first;
        count = c == 'c' ? value : count;
        weir_mutant = c == 'm' ? (int)value : weir_mutant;
        has_trace |= c == 't';
        has_mutants |= c == 'a';
    }
    site_rig_open();
    bool has_passed = has_mutants ? run_mutants(first, count) : run_seeds(first, count, has_trace);
    site_rig_close();
    return has_passed ? 0 : 1;
}
