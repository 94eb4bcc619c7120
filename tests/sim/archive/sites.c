/* weir-sites-sim [--from SEED] [--count N] [--mutant N] [--trace]
 *
 * Clusters that share an archive lose their power, return, are restored, drilled and adopted, and lose
 * their way to the store. They run the real look at the claims (apps/archivist/core/claims.h) and the real
 * rules (lib/archive/claim.h); what the controllers do with a verdict is a model. Each seed also runs the
 * planned switches of switches.c. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/archivist/core/claims.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/rng.h"
#include "tests/sim/archive/switches.h"

enum {
    SITES_MAX = 6,
    CLAIMS_MAX = 64,
    STEP_MS = 100,
    STEPS = 4000,
    SETTLE_STEPS = 1200,
    LAG_MS = 1000,
    STATE_MS = 5 * LAG_MS,
    STARTING_MS = 30000,
    SEEDS_FOR_ALL_SITUATIONS = 200,
};

enum site_state { SITE_DOWN, SITE_STARTING, SITE_OPEN, SITE_REPLACED };
enum site_stage { STAGE_UNADOPTED, STAGE_ANNOUNCED, STAGE_FINAL };

struct site {
    uint64_t line;
    uint32_t ancestors; /* bit N: it was restored from site N, or from a descendant */
    enum site_state state;
    enum site_stage stage;
    bool is_drill;
    struct claim_standing standing;
    struct claim known; /* its rank without an own claim */
    uint64_t began_ms, started_ms, away_until_ms;
    uint64_t saved_ms, looked_ms,
        watching_ms;         /* its last state and look; since when it has seen all */
    bool had_claim_at_start; /* an announcement that it has never seen running */
};

enum situation { REPLACED, REPLACED_EARLY, OUTLIVED, REVOKED, TIED, PRECEDED, SITUATIONS };

static struct {
    struct rng rng;
    uint64_t seed, now_ms;
    bool has_trace;
    struct site sites[SITES_MAX];
    uint32_t site_count;
    struct stored_claim {
        struct claim claim;
        uint64_t put_ms;
        const struct site *site;
    } claims[CLAIMS_MAX];
    uint32_t claim_count;
} world;
static uint64_t seen[SITUATIONS];
int weir_mutant;

static void note(const struct site *site, const char *text)
{
    if (world.has_trace) {
        printf("%8llu site %td %s\n", (unsigned long long)world.now_ms, site - world.sites, text);
    }
}

static void require(bool holds, const struct site *site, const char *text)
{
    if (!holds) {
        printf("seed %llu FAILED at %llu ms: site %td: %s\n", (unsigned long long)world.seed,
               (unsigned long long)world.now_ms, site - world.sites, text);
        (void)fflush(stdout);
        _Exit(1);
    }
}

static bool once_in(uint64_t odds)
{
    return rng_once_in(&world.rng, odds) != 0;
}

/* The checks have their own order, which no mutant changes. */
static bool outranks(struct claim claim, struct claim other)
{
    return claim.number > other.number || (claim.number == other.number && claim.line > other.line);
}

/* ---- the store ---- */

static enum status list(void *context, const char *prefix, archive_visit *visit, void *visitor,
                        struct error *error)
{
    (void)prefix;
    const struct site *site = context;
    if (world.now_ms < site->away_until_ms) {
        return error_set(error, STATUS_UNAVAILABLE, "the store is away");
    }
    enum status status = STATUS_OK;
    uint64_t first = rng_below(&world.rng, CLAIMS_MAX);
    for (uint32_t i = 0; i < world.claim_count && status == STATUS_OK; i++) {
        char name[CLAIM_NAME_BYTES];
        claim_name(world.claims[(first + i) % world.claim_count].claim, name);
        status = visit(visitor, name, 1);
    }
    return status;
}

static enum status get(void *context, const char *name, uint64_t from, uint64_t size,
                       struct buf *out, struct error *error)
{
    (void)context, (void)from, (void)size, (void)error;
    return buf_append(out, name, strlen(name));
}

static const struct stored_claim *find_claim(struct claim claim)
{
    for (uint32_t i = 0; i < world.claim_count; i++) {
        const struct claim stored = world.claims[i].claim;
        if (stored.number == claim.number && stored.line == claim.line &&
            stored.is_final == claim.is_final) {
            return &world.claims[i];
        }
    }
    return NULL;
}

/* ---- a cluster ---- */

static void replace(struct site *site, struct claim claim)
{
    const struct stored_claim *stored = find_claim(claim);
    require(!stored->site->is_drill, site, "A40, A42: a drill has stopped it");
    require(stored->put_ms >= site->began_ms, site,
            "A40: a claim from before its restore has stopped it");
    seen[claim.is_final ? REPLACED : REPLACED_EARLY]++;
    seen[TIED] += claim.number == site->standing.rank.number;
    site->state = SITE_REPLACED;
    note(site, "is replaced");
}

static void judge(struct site *site, const struct archive_claims *claims)
{
    const struct claim_standing before = site->standing;
    for (size_t i = 0; i < claims->count && site->state != SITE_REPLACED; i++) {
        const struct claim claim = claims->found[i].claim;
        enum claim_verdict verdict = claim_judge(&before, claim, site->state == SITE_STARTING);
        if (verdict == CLAIM_REPLACES) {
            replace(site, claim);
        } else if (verdict == CLAIM_PRECEDES && claim.is_final &&
                   claim_is_above(claim, site->known)) {
            site->known = site->standing.rank = claim;
        }
        if (verdict != CLAIM_IGNORED) {
            site->standing.highest_number = max_u64(site->standing.highest_number, claim.number);
        }
        seen[OUTLIVED] += verdict == CLAIM_OUTLIVED;
        seen[PRECEDED] += verdict == CLAIM_PRECEDES;
    }
    site->standing.line = site->line;
}

/* A26 ends its adoption, or A40 makes that final. Its operator has given the other restores up. */
static void watch_old_lines(struct site *site)
{
    uint64_t written_ms = 0;
    for (uint32_t i = 0; i < world.site_count; i++) {
        written_ms =
            max_u64(written_ms, (site->ancestors >> i & 1) != 0 ? world.sites[i].saved_ms : 0);
    }
    uint64_t quiet_ms = world.now_ms - max_u64(written_ms, site->watching_ms);
    const struct claim_watch watch = {LAG_MS, quiet_ms, 0, true};
    if (site->stage == STAGE_ANNOUNCED && written_ms > site->watching_ms && quiet_ms <= LAG_MS) {
        site->stage = STAGE_UNADOPTED;
        site->standing.rank = site->known;
        site->looked_ms = 0; /* its last look has passed over the claims below its own */
        seen[REVOKED]++;
        note(site, "is no longer adopted");
    } else if (site->stage == STAGE_ANNOUNCED && claim_may_be_final(&watch)) {
        site->stage = STAGE_FINAL;
        site->standing.rank.is_final = true;
        note(site, "makes its claim final");
    }
}

static void look(struct site *site)
{
    const struct archive_io io = {.context = site, .list = list, .get = get};
    struct archive_job job = {.io = &io};
    AUTO(archive_claims_release) struct archive_claims claims = {0};
    if (archive_claims_look(&job, &site->standing, &claims) != STATUS_OK) {
        site->watching_ms = world.now_ms;
        return;
    }
    judge(site, &claims);
    if (site->state == SITE_REPLACED) {
        return;
    }
    require(site->state != SITE_STARTING || !site->had_claim_at_start, site,
            "A42: it takes writes after a restart, although its successor is adopted");
    site->state = SITE_OPEN;
    site->looked_ms = world.now_ms;
    if (site->stage != STAGE_UNADOPTED && !claims.has_own && world.claim_count < CLAIMS_MAX) {
        world.claims[world.claim_count++] =
            (struct stored_claim){site->standing.rank, world.now_ms, site};
    }
    watch_old_lines(site);
}

static void delete_object(const struct site *site)
{
    for (uint32_t i = 0; i < world.claim_count; i++) {
        const struct stored_claim *stored = &world.claims[i];
        require(!stored->claim.is_final || stored->site == site ||
                    !outranks(stored->claim, site->standing.rank) ||
                    world.now_ms <= stored->put_ms + UINT64_C(2) * LAG_MS,
                site, "A41: it deletes an object long after it was replaced");
    }
}

static void run_site(struct site *site)
{
    if (site->state == SITE_STARTING && world.now_ms >= site->started_ms + STARTING_MS) {
        site->state = SITE_OPEN;
    }
    bool has_store = world.now_ms >= site->away_until_ms;
    if (site->state == SITE_OPEN && has_store && site->looked_ms != 0 &&
        claim_allows_deletion(world.now_ms - site->looked_ms, LAG_MS)) {
        delete_object(site);
    }
    if (site->state == SITE_STARTING ||
        (site->state == SITE_OPEN && world.now_ms >= site->looked_ms + LAG_MS)) {
        look(site);
    }
    if (site->state == SITE_OPEN && has_store && world.now_ms >= site->saved_ms + STATE_MS) {
        site->saved_ms = world.now_ms;
    }
}

/* ---- what happens ---- */

static void restore(const struct site *from, bool is_drill)
{
    struct site *site = &world.sites[world.site_count++];
    *site = (struct site){.line = rng_between(&world.rng, 1, UINT32_MAX),
                          .ancestors = from->ancestors | 1U << (from - world.sites),
                          .state = SITE_OPEN,
                          .is_drill = is_drill,
                          .began_ms = world.now_ms,
                          .watching_ms = world.now_ms};
    note(site, is_drill ? "is a drill" : "is restored");
}

static void adopt(struct site *site)
{
    if (site->state == SITE_OPEN && site->stage == STAGE_UNADOPTED && site->ancestors != 0 &&
        site->standing.line != 0) {
        site->stage = STAGE_ANNOUNCED;
        site->standing.rank = (struct claim){++site->standing.highest_number, site->line, false};
        note(site, "is adopted");
    }
}

static void restart(struct site *site)
{
    site->state = SITE_STARTING;
    site->started_ms = site->watching_ms = world.now_ms;
    site->had_claim_at_start = false;
    for (uint32_t i = 0; i < world.claim_count && site->standing.line != 0; i++) {
        site->had_claim_at_start |= world.claims[i].claim.number > site->standing.highest_number;
    }
    note(site, "has power again");
}

/* Production keeps its power and its store, and operators adopt the drills by mistake. */
static void run_drills(struct site *site)
{
    if (world.site_count < SITES_MAX && once_in(300)) {
        restore(&world.sites[0], true);
    } else if (once_in(50)) {
        adopt(site);
    } else if (site->is_drill && once_in(300)) {
        site->away_until_ms = world.now_ms + rng_below(&world.rng, 60000);
    }
}

/* Now and then two operators restore the same site, and adopt at the same moment. */
static void run_disasters(struct site *site)
{
    if (site->state == SITE_DOWN && world.site_count < SITES_MAX && once_in(60)) {
        restore(site, false);
    } else if (site->state == SITE_DOWN && once_in(150)) {
        restart(site);
    } else if (site->state == SITE_OPEN && once_in(400)) {
        site->state = SITE_DOWN;
        note(site, "loses its power");
    } else if (once_in(400)) {
        site->away_until_ms = world.now_ms + rng_below(&world.rng, 60000);
    } else if (once_in(60)) {
        adopt(site);
        adopt(&world.sites[world.site_count - 1]);
    }
}

/* Of the sites that take writes, only the one with the highest claim is the original or adopted. */
static void check_settled(void)
{
    const struct site *primary = NULL;
    for (uint32_t i = 0; i < world.site_count; i++) {
        const struct site *site = &world.sites[i];
        if (site->state == SITE_OPEN && (i == 0 || site->stage == STAGE_FINAL)) {
            require(primary == NULL, site, "A40: two primaries take writes");
            primary = site;
        }
    }
}

static void run_seed(void)
{
    bool has_drills = once_in(3);
    world.now_ms = 1000000;
    world.sites[world.site_count++] = (struct site){.line = 1, .state = SITE_OPEN};
    look(&world.sites[0]);
    for (uint32_t step = 0; step < STEPS + SETTLE_STEPS; step++) {
        world.now_ms += STEP_MS;
        struct site *chosen = &world.sites[rng_below(&world.rng, world.site_count)];
        if (step < STEPS) {
            (has_drills ? run_drills : run_disasters)(chosen);
        } else if (chosen->state == SITE_DOWN) {
            restart(chosen);
        }
        for (uint32_t i = 0; i < world.site_count; i++) {
            run_site(&world.sites[i]);
        }
    }
    check_settled();
}

int main(int argc, char **argv)
{
    static const struct option known[] = {{"from", required_argument, NULL, 'f'},
                                          {"count", required_argument, NULL, 'c'},
                                          {"mutant", required_argument, NULL, 'm'},
                                          {"trace", no_argument, NULL, 't'},
                                          {NULL, 0, NULL, 0}};
    static const char *const names[SITUATIONS] = {
        "replaced by a claim",    "replaced by an announcement",
        "outlived announcements", "revoked adoptions",
        "equal numbers",          "earlier claims"};
    uint64_t first = 1, count = 1;
    bool has_trace = false, has_all = true;
    for (int c; (c = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        if (c == '?') {
            (void)fprintf(
                stderr, "usage: weir-sites-sim [--from SEED] [--count N] [--mutant N] [--trace]\n");
            return 2;
        }
        uint64_t value = optarg == NULL ? 0 : strtoull(optarg, NULL, 10);
        first = c == 'f' ? value : first;
        count = c == 'c' ? value : count;
        weir_mutant = c == 'm' ? (int)value : weir_mutant;
        has_trace |= c == 't';
    }
    for (uint64_t seed = first; seed < first + count; seed++) {
        memset(&world, 0, sizeof(world));
        world.seed = seed;
        world.has_trace = has_trace;
        rng_init(&world.rng, seed);
        run_seed();
        switches_run_seed(seed, has_trace);
    }
    has_all &= switches_report() || count < SEEDS_FOR_ALL_SITUATIONS;
    for (size_t i = 0; i < SITUATIONS; i++) {
        printf("%s %llu\n", names[i], (unsigned long long)seen[i]);
        has_all &= seen[i] > 0 || count < SEEDS_FOR_ALL_SITUATIONS;
    }
    printf(has_all ? "%llu seeds passed, 0 failed\n"
                   : "in %llu seeds, a situation has never happened\n",
           (unsigned long long)count);
    return has_all ? 0 : 1;
}
