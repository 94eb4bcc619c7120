/* What a site's active controller and its archivist do in the store. */
#include "base/check.h"
#include "base/minmax.h"
#include "lib/archive/ready.h"
#include "lib/archive/wire.h"
#include "proto/schema/site_services.h"
#include "tests/sim/site/sim.h"

enum { STATE_MS = 2 * LAG_MS, PROOF_MS = 10 * LAG_MS, OFFER_MS = 3000, STARTING_MS = 30000 };

static void propose_action(struct site *site, Weir__CmdSite__Action action, uint64_t line)
{
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    command.action = action;
    command.line = line;
    propose(site, &command);
}

static bool reaches_store(const struct site *site)
{
    return world.now_ms >= site->archivist.down_until_ms && world.now_ms >= site->away_until_ms;
}

/* ---- the store ---- */

static struct stored_line *find_line(uint64_t line)
{
    for (size_t i = 0; i < world.line_count; i++) {
        if (world.lines[i].line == line) {
            return &world.lines[i];
        }
    }
    return NULL;
}

const struct stored_line *primary_line(void)
{
    const struct stored_line *best = NULL;
    struct claim rank = {0};
    for (const struct stored_line *l = world.lines; l < world.lines + world.line_count; l++) {
        const Weir__ClusterSettings *settings = l->newest.settings;
        const struct claim own = claim_standing_read(settings->site).rank;
        if (!site_is_unconfirmed(settings->site, settings->archive) &&
            (best == NULL || claim_is_above(own, rank))) {
            best = l;
            rank = own;
        }
    }
    return best;
}

/* The highest of that line, or with 0 of all. */
static const struct stored_claim *highest_claim(uint64_t line)
{
    const struct stored_claim *best = NULL;
    for (const struct stored_claim *c = world.claims; c < world.claims + world.claim_count; c++) {
        if ((line == 0 || c->claim.line == line) &&
            (best == NULL || claim_is_above(c->claim, best->claim))) {
            best = c;
        }
    }
    return best;
}

/* A takeover that knew only the first claim of another one must also beat its second. */
static void check_later_takeover(const struct site *site, size_t later, size_t second)
{
    const struct stored_claim *claims = world.claims;
    for (size_t i = 0; i < claims[later].after && claims[later].after <= second; i++) {
        if (claims[i].claim.line == claims[second].claim.line) {
            require(claims[later].claim.number > claims[second].claim.number, site,
                    "A73: a second claim is not below that of a later takeover");
            seen[SEEN_TAKEOVERS_OVERLAP]++;
        }
    }
}

static void put_claim(const struct site *site, struct stored_claim new)
{
    const struct stored_claim *last = highest_claim(new.claim.line);
    if (last != NULL && last->claim.number >= new.claim.number) {
        return;
    }
    require(!site->is_drill, site, "A74: a drill has written a claim");
    require(!(new.successor != NULL ? new.successor : site)->lacks_key, site,
            "A70: a claim stops the primary for a standby that cannot open its state");
    CHECK(world.claim_count < CLAIMS_MAX);
    world.claims[world.claim_count++] = new;
    note(site, "writes a claim");
    for (size_t i = 0; i + 1 < world.claim_count; i++) {
        check_later_takeover(site, i, world.claim_count - 1);
        check_later_takeover(site, world.claim_count - 1, i);
    }
}

static void save_state(struct site *site)
{
    uint64_t id = site->now.settings->archive->line;
    struct stored_line *line = find_line(id);
    CHECK(world.line_count < LINES_MAX);
    line = line != NULL ? line : &world.lines[world.line_count++];
    line->line = id;
    line->is_drill = site->is_drill;
    site->archivist.saved_ms = world.now_ms;
    state_set(&line->newest, &site->now);
}

static void delete_drill(struct site *site, uint64_t id)
{
    struct stored_line *line = find_line(id);
    if (line != NULL) {
        require(line->is_drill, site, "A74: a primary's line is deleted as a drill's");
        state_set(&line->newest, NULL);
        *line = world.lines[--world.line_count];
        world.lines[world.line_count] = (struct stored_line){0};
        seen[SEEN_DRILL_DELETED]++;
    }
    propose_action(site, ACTION(CLEANED), id);
}

/* ---- a cluster with an archive ---- */

static void propose_claim(struct site *site, Weir__CmdSite__Action action,
                          const struct stored_claim *stored)
{
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    Weir__FoundClaim claim = WEIR__FOUND_CLAIM__INIT;
    Weir__ClaimContent content = WEIR__CLAIM_CONTENT__INIT;
    claim.number = stored->claim.number;
    claim.line = stored->claim.line;
    content.lacks_ends = stored->lacks_ends;
    command.action = action;
    command.claim = &claim;
    command.content = &content;
    propose(site, &command);
}

static void write_own_claim(struct site *site)
{
    const Weir__Site *own = site->now.settings->site;
    if (site_was_handed_over(site->now.settings)) {
        uint64_t number = site_claim_number(max_u64(own->highest_number, own->known_number));
        put_claim(site, (struct stored_claim){{number, own->handover->id, true},
                                              .successor = &world.sites[own->handover->to[0] - 'a'],
                                              .handed = site->now.records});
    } else if (own->stage == SITE_STAGE(FINAL)) {
        put_claim(site,
                  (struct stored_claim){{own->number, own->line, true},
                                        .lacks_ends = site_is_taking_over(site->now.settings)});
    }
}

/* False: a claim replaces the cluster. */
static bool look_at_claims(struct site *site)
{
    const struct claim_standing standing = claim_standing_read(site->now.settings->site);
    const struct stored_claim *lowest = NULL;
    for (const struct stored_claim *c = world.claims; c < world.claims + world.claim_count; c++) {
        if (site_fence(site->now.settings) != SITE_FENCE(DRILL) &&
            claim_judge(&standing, c->claim, false) == CLAIM_REPLACES &&
            (lowest == NULL || claim_is_above(lowest->claim, c->claim))) {
            lowest = c;
        }
    }
    if (lowest != NULL) {
        propose_claim(site, ACTION(REPLACE), lowest);
        return false;
    }
    site->active.sight.has_looked = true;
    site->active.sight.looked_ms = world.now_ms;
    write_own_claim(site);
    return true;
}

static void tend_fence(struct site *site)
{
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    Weir__ClusterSettings settings = *site->now.settings;
    Weir__ArchiveSettings archive = *settings.archive;
    Weir__Site followed = *settings.site;
    followed.services = &(Weir__SiteServices){.of_some = SERVICE_FOLLOWED};
    archive.lag_ms = LAG_MS;
    archive.max_behind_ms = world.max_behind_ms;
    settings.archive = &archive;
    settings.site = &followed;
    command.action = ACTION(FENCE);
    command.from = site_fence(site->now.settings);
    command.to = site_fence_wanted(&settings, &site->active.sight, world.now_ms, STARTING_MS, 0);
    if (command.to != command.from && command.from <= SITE_FENCE(BEHIND)) {
        require(command.to != SITE_FENCE(OPEN) || site->active.sight.has_looked, site,
                "A44: a primary with a standby takes writes again without a look");
        propose(site, &command);
    }
}

bool standby_is_ready(const struct site *site, const struct site *standby)
{
    Weir__ArchiveStatus status = WEIR__ARCHIVE_STATUS__INIT;
    status.settings = site->now.settings->archive;
    status.site = site->now.settings->site;
    status.time_ms = world.now_ms;
    return standby->report.time_ms != 0 &&
           standby_judge(&status, &standby->report, true).troubles == 0;
}

static void tend_switch(struct site *site, const Weir__SiteHandover *handover)
{
    if (handover->stage != site->active.stage) {
        site->active.stage = handover->stage;
        site->active.stage_ms = world.now_ms;
        site->active.has_final_state = false;
        site->active.fenced_ms =
            handover->stage == SITE_HANDOVER(DRAINING) ? world.now_ms : site->active.fenced_ms;
    }
    const struct handover_facts facts = {
        .stage = (enum handover_stage)handover->stage,
        .stage_ms = world.now_ms - site->active.stage_ms,
        .fenced_ms = world.now_ms - site->active.fenced_ms,
        .is_inherited = handover->id == site->active.inherited_switch,
        .standby_is_ready = standby_is_ready(site, &world.sites[handover->to[0] - 'a']),
        .workers_rest = true,
        .shards_are_led = 2 * live_brokers(site) > MACHINES,
        .logs_are_stored = reaches_store(site),
        .state_is_stored = site->active.has_final_state};
    const struct handover_step step = handover_decide(&facts);
    Weir__SiteHandover next = *handover;
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    next.stage = (Weir__SiteHandover__Stage)step.stage;
    next.failure = step.failure;
    command.action = ACTION(HAND_OVER);
    command.handover = &next;
    command.from_stage = handover->stage;
    if (step.stage != facts.stage) {
        propose(site, &command);
    }
}

static void run_cluster(struct site *site, bool looks)
{
    const Weir__ClusterSettings *settings = site->now.settings;
    const Weir__SiteHandover *handover = site_handover(settings);
    if (site_is_replaced(settings)) {
        const struct stored_claim *claim = highest_claim(settings->site->replaced_by);
        if (looks && settings->site->lacks_ends && claim != NULL && !claim->lacks_ends) {
            propose_claim(site, ACTION(ENDS), claim);
        }
        return;
    }
    tend_fence(site);
    if (handover != NULL) {
        tend_switch(site, handover);
    } else {
        site->active.stage = SITE_HANDOVER(NONE);
    }
    if (looks && look_at_claims(site) && world.now_ms >= site->archivist.saved_ms + STATE_MS) {
        save_state(site);
        site->active.has_final_state = true; /* if this stage is SAVING */
        if (site_is_taking_over(settings)) {
            propose_action(site, ACTION(SETTLE), 0);
        }
    }
}

/* ---- a standby ---- */

/* True: by that report it can take over. */
static bool write_report(struct site *site, const Weir__SiteSurvey *survey)
{
    const Weir__ClusterSettings *settings = site->now.settings;
    Weir__SiteReport report = WEIR__SITE_REPORT__INIT;
    report.role = site_shown_role(settings->site, settings->archive).reported;
    report.time_ms = world.now_ms;
    report.silent_ms = report.time_ms + SILENT_MS;
    report.line = survey->line;
    report.obstacle = (char *)(uintptr_t)site_obstacle(survey, live_brokers(site));
    site->report = report;
    return standby_judge(&(Weir__ArchiveStatus){.time_ms = world.now_ms}, &report, true)
        .can_take_over;
}

static void send_survey(struct site *site)
{
    static char no_key[] = "the cluster key does not open the state";
    const Weir__Site *own = site->now.settings->site;
    const struct stored_line *line = primary_line();
    const struct stored_claim *claim = highest_claim(0);
    Weir__SiteSurvey survey = WEIR__SITE_SURVEY__INIT;
    require(!line->is_drill, site, "A70: a standby follows a drill");
    survey.line = line->line;
    survey.is_proven = site->archivist.proof == PROOF_PASSED;
    survey.error = site->archivist.proof == PROOF_FAILED ? no_key : survey.error;
    survey.highest_number = claim != NULL ? claim->claim.number : 0;
    bool can_take_over = write_report(site, &survey);

    Weir__SiteStart start = WEIR__SITE_START__INIT;
    if (claim != NULL && claim->successor == site && find_line(claim->claim.line) == NULL &&
        !site_start_is_binding(own->next)) {
        start.kind = START_KIND(TAKEOVER);
        start.step = START_STEP(NUMBERED);
        start.is_planned = true;
        start.line = claim->claim.line;
        start.claim_number = claim->claim.number;
        propose_start(site, ACTION(ASK), &start);
    }
    if (site_role(own) == ROLE_TAKING_OVER && own->next->step == START_STEP(ASKED) &&
        can_take_over) {
        start = *own->next;
        start.step = START_STEP(NUMBERED);
        start.claim_number = site_claim_number(survey.highest_number);
        start.safe_ms = world.claim_count; /* for the check in put_claim() */
        propose_start(site, ACTION(ADVANCE), &start);
    }
}

static void run_standby(struct site *site, bool looks)
{
    const Weir__Site *own = site->now.settings->site;
    if (looks) {
        send_survey(site);
    }
    if (reaches_store(site) && world.now_ms >= site->archivist.proof_ms && once_in(4)) {
        site->archivist.proof = site->lacks_key ? PROOF_FAILED : PROOF_PASSED;
        site->archivist.proof_ms = world.now_ms + PROOF_MS;
    }
    if (looks && own->home->drill_line != 0) {
        delete_drill(site, own->home->drill_line);
    }
}

/* ---- the next start ---- */

static void choose(struct site *site, const Weir__SiteStart *next)
{
    Weir__SiteStart start = *next;
    Weir__SiteHome home = next->home != NULL ? *next->home : *site->now.settings->site->home;
    struct site_given_up room;
    site_give_up(site->now.settings, &room, &home);
    start.step = START_STEP(CHOSEN);
    start.id = site->archivist.offer = new_id();
    start.home = &home;
    start.target = site_rig_target();
    site->archivist.offered_ms = world.now_ms;
    propose_start(site, ACTION(ADVANCE), &start);
}

/* False: the primary may not have seen it yet. */
static bool write_first_claim(struct site *site, const Weir__SiteStart *next)
{
    if (site->archivist.claimed_line != next->line) {
        put_claim(site, (struct stored_claim){{next->claim_number, next->line, true},
                                              .lacks_ends = true,
                                              .after = (size_t)next->safe_ms});
        site->archivist.claimed_line = next->line;
        site->archivist.claimed_ms = world.now_ms;
    }
    return world.now_ms >= site->archivist.claimed_ms + UINT64_C(2) * LAG_MS;
}

static void stage(struct site *site, const Weir__SiteStart *next)
{
    uint32_t stored = 0;
    for (struct sim_controller *c = site->controllers; c < site->controllers + MACHINES; c++) {
        if (controller_is_connected(site, c) && !once_in(4) &&
            (next->kind == START_KIND(FOLLOW) || !site->lacks_key)) {
            c->staged_id = next->id;
            state_set(&c->staged, &site->archivist.fetched);
            stored++;
        }
    }
    if (site_start_is_stored(stored, MACHINES)) {
        Weir__SiteStart start = *next;
        start.step = START_STEP(DECIDED);
        propose_start(site, ACTION(ADVANCE), &start);
    }
}

static void prepare_start(struct site *site, const Weir__SiteStart *next)
{
    bool has_state = next->kind != START_KIND(FOLLOW);
    bool needs_claim = next->step == START_STEP(NUMBERED) && !next->is_planned;
    if (next->step == START_STEP(CHOSEN) && (!has_state || site->archivist.offer == next->id)) {
        stage(site, next);
    } else if (!has_state) {
        choose(site, next);
    } else if ((next->kind == START_KIND(DRILL) || next->step != START_STEP(ASKED)) &&
               reaches_store(site) && world.now_ms >= site->archivist.offered_ms + OFFER_MS &&
               (!needs_claim || write_first_claim(site, next))) {
        state_set(&site->archivist.fetched, &primary_line()->newest);
        choose(site, next);
    }
}

void run_work(struct site *site)
{
    const Weir__ClusterSettings *settings = site->now.settings;
    const Weir__SiteStart *next = settings->site->next;
    if (!site->active.has_begun) {
        site->active.has_begun = true;
        site->active.sight =
            (struct site_sight){world.now_ms, world.now_ms, world.now_ms, world.now_ms, false};
        site->active.inherited_switch =
            site_handover(settings) != NULL ? site_handover(settings)->id : 0;
    }
    bool looks = reaches_store(site) && world.now_ms >= site->archivist.look_ms;
    site->archivist.look_ms = looks ? world.now_ms + LAG_MS : site->archivist.look_ms;
    if (settings->archive != NULL) {
        run_cluster(site, looks);
    } else {
        run_standby(site, looks);
    }
    if (looks && settings->archive != NULL && settings->site->home != NULL) {
        site->report.role = site_shown_role(settings->site, settings->archive).reported;
        if (settings->archive->owns_old_lines && settings->site->home->drill_line != 0) {
            delete_drill(site, settings->site->home->drill_line);
        }
    }
    if (next != NULL && next->step != START_STEP(DECIDED) &&
        world.now_ms >= site->archivist.down_until_ms) {
        prepare_start(site, next);
    }
}
