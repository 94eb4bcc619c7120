/* A site's Raft log, and how its controllers and brokers start over (A71, A72). */
#include <string.h>

#include "base/check.h"
#include "proto/schema/command_version.h"
#include "proto/schema/origin.h"
#include "tests/sim/site/sim.h"

void state_set(struct state *state, const struct state *from)
{
    site_rig_free(state->settings);
    *state = from != NULL ? *from : (struct state){0};
    state->settings = state->settings != NULL ? site_rig_copy(state->settings) : NULL;
}

/* ---- the log ---- */

void propose(struct site *site, const Weir__CmdSite *command)
{
    uint8_t packed[2048];
    CHECK(weir__cmd_site__get_packed_size(command) <= sizeof(packed));
    if (site->proposal_count < PROPOSALS_MAX) {
        site->proposals[site->proposal_count++] =
            weir__cmd_site__unpack(NULL, weir__cmd_site__pack(command, packed), packed);
    }
}

void propose_start(struct site *site, Weir__CmdSite__Action action, const Weir__SiteStart *start)
{
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    command.action = action;
    command.start = (Weir__SiteStart *)(uintptr_t)start;
    propose(site, &command);
}

static void drop_proposals(struct site *site)
{
    while (site->proposal_count > 0) {
        weir__cmd_site__free_unpacked(site->proposals[--site->proposal_count], NULL);
    }
}

static void apply(struct site *site, const Weir__CmdSite *command)
{
    const Weir__Site *old = site->now.settings->site;
    enum site_role before = site_role(old);
    uint64_t chosen = old != NULL && old->next != NULL ? old->next->id : 0;
    bool lacked_ends = old != NULL && old->lacks_ends;
    site_rig_command(&site->now.settings, command);
    const Weir__Site *now = site->now.settings->site;
    enum site_role after = site_role(now);
    if (site_rig_events[0] != '\0') {
        note(site, site_rig_events);
    }
    seen[SEEN_START_CANCELLED] += before == ROLE_TAKING_OVER && after == ROLE_STANDBY;
    seen[SEEN_SWITCH_FAILED] += before == ROLE_SWITCHING && after == ROLE_PRIMARY;
    seen[SEEN_BEHIND] += before != after && after == ROLE_BEHIND;
    seen[SEEN_ENDS_TOLD] += lacked_ends && !now->lacks_ends;
    seen[SEEN_CHOSEN_AGAIN] +=
        command->action == ACTION(ADVANCE) && chosen != 0 && now->next->id != chosen;
}

void lose_active_controller(struct site *site)
{
    drop_proposals(site);
    memset(&site->active, 0, sizeof(site->active));
}

void lose_archivist(struct site *site, uint64_t down_ms)
{
    state_set(&site->archivist.fetched, NULL);
    memset(&site->archivist, 0, sizeof(site->archivist));
    site->archivist.down_until_ms = world.now_ms + down_ms;
}

/* ---- controllers ---- */

static uint64_t origin_of(const struct site *site)
{
    return site->now.settings->origin->founding;
}

bool controller_is_connected(const struct site *site, const struct sim_controller *controller)
{
    return world.now_ms >= controller->down_until_ms && controller->origin == origin_of(site);
}

/* The checks have their own order of claims. */
static bool is_outranked(const Weir__Site *site)
{
    uint64_t number = site->stage == SITE_STAGE(FINAL) ? site->number : 0;
    for (size_t i = 0; i < world.claim_count; i++) {
        const struct claim claim = world.claims[i].claim;
        if (claim.number > number || (claim.number == number && claim.line > site->line)) {
            return true;
        }
    }
    return false;
}

static void check_arrival(const struct site *site)
{
    for (size_t i = 0; i < world.claim_count; i++) {
        const struct stored_claim *claim = &world.claims[i];
        if (claim->claim.line == site->now.settings->site->line && claim->successor != NULL) {
            require(memcmp(&claim->handed, &site->now.records, sizeof(claim->handed)) == 0, site,
                    "A83: a switch has lost records");
            seen[SEEN_SWITCH]++;
        }
    }
}

/* A majority has begun with the start, so the new log has its first entry. */
static void begin_metadata(struct site *site, const struct state *staged)
{
    Weir__ClusterSettings *old = site->now.settings;
    const Weir__SiteStart *start = old->site->next;
    require(old->archive == NULL || site->is_drill || is_outranked(old->site), site,
            "A75: the primary has started over");
    seen[SEEN_WAY_BACK] += site_is_replaced(old);
    seen[SEEN_TAKEOVER_FROM_DRILL] += site->is_drill && start->then_takes_over;
    seen[SEEN_TAKEOVER] += start->kind == START_KIND(TAKEOVER) && !start->is_planned;
    site->is_drill = start->kind == START_KIND(DRILL);
    seen[SEEN_DRILL] += site->is_drill;
    site->has_restarted = false;
    lose_active_controller(site);
    lose_archivist(site, LAG_MS);
    site->now = (struct state){0};
    note(site, "starts over");
    if (start->kind == START_KIND(FOLLOW)) {
        Weir__ClusterSettings empty = WEIR__CLUSTER_SETTINGS__INIT;
        Weir__CmdSite found = WEIR__CMD_SITE__INIT;
        empty.command_version = COMMAND_VERSION_8;
        found.action = ACTION(FOUND);
        found.start = old->site->next;
        site->now.settings = site_rig_copy(&empty);
        apply(site, &found);
    } else {
        state_set(&site->now, staged);
        site_rig_restore(&site->now.settings, start, 0);
        site->now.settings->origin->founding = start->id;
        note(site, site_rig_events);
        if (site_has_arrived(site->now.settings)) {
            check_arrival(site);
        }
    }
    site_rig_free(old);
}

/* One that has stored the state begins when it applies the decision, or meets one that has begun. */
static void start_controllers_over(struct site *site, const Weir__SiteStart *next)
{
    const struct sim_controller *begun = NULL;
    uint32_t count = 0;
    for (struct sim_controller *c = site->controllers; c < site->controllers + MACHINES; c++) {
        bool runs = world.now_ms >= c->down_until_ms;
        c->origin = runs && c->staged_id == next->id && once_in(2) ? next->id : c->origin;
        if (runs && c->origin == next->id) {
            begun = c;
            count++;
        }
    }
    if (2 * count > MACHINES && begun != NULL) {
        begin_metadata(site, &begun->staged);
    }
}

static const Weir__GivenUp *given_up(const struct site *site, uint64_t origin)
{
    const Weir__Site *own = site->now.settings->site;
    return own == NULL || own->home == NULL
               ? NULL
               : origin_given_up((struct origin){.founding = origin}, own->home->given_up,
                                 own->home->n_given_up);
}

static bool run_controllers(struct site *site)
{
    const Weir__Site *own = site->now.settings->site;
    if (own != NULL && own->next != NULL && own->next->step == START_STEP(DECIDED)) {
        start_controllers_over(site, own->next);
    }
    uint32_t connected = 0;
    for (size_t i = 0; i < MACHINES; i++) {
        connected += controller_is_connected(site, &site->controllers[i]);
    }
    if (2 * connected <= MACHINES) {
        lose_active_controller(site);
        return false;
    }
    for (struct sim_controller *c = site->controllers; c < site->controllers + MACHINES; c++) {
        if (world.now_ms >= c->down_until_ms && given_up(site, c->origin) != NULL) {
            c->origin = origin_of(site);
            seen[SEEN_CONTROLLER_MISSED_START]++;
        }
    }
    /* Meanwhile, the same step may be proposed again. */
    while (site->proposal_count > 0 && !once_in(3)) {
        apply(site, site->proposals[0]);
        weir__cmd_site__free_unpacked(site->proposals[0], NULL);
        site->proposal_count--;
        memmove(site->proposals, site->proposals + 1,
                site->proposal_count * sizeof(Weir__CmdSite *));
    }
    return true;
}

/* ---- brokers ---- */

uint32_t live_brokers(const struct site *site)
{
    uint32_t count = 0;
    for (const struct sim_broker *b = site->brokers; b < site->brokers + MACHINES; b++) {
        count += world.now_ms >= b->down_until_ms && b->origin == origin_of(site);
    }
    return count;
}

static void register_broker(struct site *site, struct sim_broker *broker)
{
    const struct site *wrong = &world.sites[rng_below(&world.rng, world.site_count)];
    require(wrong == site || given_up(wrong, broker->origin) == NULL, site,
            "A72: a wrong address would empty a broker");
    const Weir__GivenUp *entry = given_up(site, broker->origin);
    if (entry != NULL) {
        require(entry->keeps_data || !broker->has_acknowledged, site,
                "A72: a broker has deleted records that it had acknowledged");
        seen[SEEN_BROKER_MISSED_TWO_STARTS] += entry != site->now.settings->site->home->given_up[0];
        *broker = (struct sim_broker){.origin = origin_of(site)};
    }
    if (site->has_restarted && broker->origin == origin_of(site)) {
        site->has_restarted = site->active.sight.has_looked = false;
        site->active.sight.fenced_ms = world.now_ms;
        site_rig_restart(&site->now.settings);
        seen[SEEN_RESTART_IN_DRILL] += site->is_drill;
    }
}

static void put_record(struct site *site)
{
    if (site_refusal(site->now.settings) != NULL || 2 * live_brokers(site) <= MACHINES ||
        world.record_count == (uint64_t)RECORD_WORDS * 64) {
        return;
    }
    require(!site->is_drill, site, "A74: a drill has acknowledged a record");
    require(site->now.settings->archive != NULL, site, "A70: a standby has acknowledged a record");
    uint64_t id = world.record_count++;
    site->now.records.word[id / 64] |= UINT64_C(1) << id % 64;
    for (struct sim_broker *b = site->brokers; b < site->brokers + MACHINES; b++) {
        b->has_acknowledged |= world.now_ms >= b->down_until_ms && b->origin == origin_of(site);
    }
}

bool run_machines(struct site *site)
{
    if (!run_controllers(site)) {
        return false;
    }
    for (struct sim_broker *b = site->brokers; b < site->brokers + MACHINES; b++) {
        if (world.now_ms >= b->down_until_ms) {
            register_broker(site, b);
        }
    }
    if (once_in(3)) {
        put_record(site);
    }
    return true;
}
