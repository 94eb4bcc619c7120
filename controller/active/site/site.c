/* Decides from the workers' looks at the store whether this cluster is replaced, makes its own claim after
 * an adoption, and raises and lifts the fence (docs/internals/archive.md, A40 to A43). */
#include <stdio.h>

#include "base/minmax.h"
#include "base/random.h"
#include "base/trace.h"
#include "controller/active/archive/archive.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/site/internal.h"
#include "controller/core/site/site.h"
#include "lib/archive/cut.h"
#include "lib/archive/wire.h"

enum {
    SITE_TICK_MS = 500,
    STARTING_MS = 30000,      /* A42: writes wait for a look at most so long */
    STARTING_ALONE_MS = 3000, /* or so long, if no look is to be expected */
    BROKERS_RETURN_MS = 3000, /* to a controller that has just become active */
    STATE_PACE_MS = 5000,     /* changed positions may wait so long for the next state */
};

/* Times are controller_now(). */
struct site_watch {
    Weir__Site__Fence fence; /* as it was last applied */
    struct site_sight sight;
    uint64_t token; /* of the looks that have begun since the fence has last changed */
    char doubtful[CLAIM_NAME_BYTES];
};

static struct site_watch *site_of(const struct controller *c)
{
    return duty_state(c, DUTY_SITE);
}

static bool site_has_claims(const struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    return settings != NULL && settings->archive != NULL && !db_is_to_be_renewed(c->db);
}

void site_propose(struct controller *c, Weir__CmdSite *command)
{
    if (site_has_claims(c)) {
        command_of_ours(c, &COMMAND(SITE, site, command), 1);
    }
}

static void site_propose_action(struct controller *c, Weir__CmdSite__Action action)
{
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    command.action = action;
    site_propose(c, &command);
}

uint64_t site_fenced_ms(const struct controller *c)
{
    return site_of(c)->sight.fenced_ms;
}

const char *site_doubtful_claim(const struct controller *c)
{
    return site_of(c)->doubtful;
}

/* ---- looks ---- */

static struct claim claim_of_found(const Weir__FoundClaim *found)
{
    return (struct claim){found->number, found->line, found->is_final};
}

/* A83. It is applied before any shard resumes, since workers wait for their first look. */
static void site_note_arrival(struct controller *c, const Weir__ClaimContent *content)
{
    if (content->handover != NULL &&
        content->handover->id == site_arrival(watch_settings(c->watch))) {
        Weir__CmdSite command = WEIR__CMD_SITE__INIT;
        command.action = SITE_ACTION(ARRIVE);
        command.handover = content->handover;
        site_propose(c, &command);
    }
}

/* Sums the claims of a look up as one command. The lowest claim that replaces the cluster is that of its
 * direct successor, which knows where the cluster's shards have ended. */
static void site_judge_claims(struct controller *c, const Weir__ClaimsLook *look, bool was_down,
                              struct arena *arena, Weir__CmdSite *out)
{
    const struct claim_standing standing = claim_standing_read(watch_settings(c->watch)->site);
    site_of(c)->doubtful[0] = '\0';
    for (size_t i = 0; i < look->n_claims; i++) {
        const struct claim claim = claim_of_found(look->claims[i]);
        enum claim_verdict verdict = claim_judge(&standing, claim, was_down);
        Weir__ClaimContent *content =
            verdict == CLAIM_IGNORED ? NULL : site_read_claim(c, look->claims[i], arena);
        if (content == NULL) {
            if (verdict != CLAIM_IGNORED) {
                claim_name(claim, site_of(c)->doubtful);
            }
            continue;
        }
        site_note_arrival(c, content);
        bool is_lapsed = !claim.is_final && controller_clock_ms(c) > content->until_ms;
        bool is_above = out->claim == NULL || claim_is_above(claim, claim_of_found(out->claim));
        out->highest_number = max_u64(out->highest_number, claim.number);
        if (verdict == CLAIM_PRECEDES) {
            out->claim = claim.is_final && is_above ? look->claims[i] : out->claim;
        } else if (verdict == CLAIM_REPLACES && !is_lapsed && (out->claim == NULL || !is_above)) {
            out->action = SITE_ACTION(REPLACE);
            out->claim = look->claims[i];
            out->content = content;
        } else if (out->action == SITE_ACTION(NONE)) {
            out->action = SITE_ACTION(OUTLIVE);
        }
    }
}

/* True: the look is judged, and no claim in it replaces the cluster. */
static bool site_judge_look(struct controller *c, const Weir__ClaimsLook *look, struct arena *arena)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    const struct site_watch *w = site_of(c);
    bool is_starting = w->fence == SITE_FENCE(STARTING), has_brokers = brokers_are_here(c);
    if (w->fence == SITE_FENCE(DRILL)) {
        return true; /* it acknowledges and deletes nothing anyway */
    }
    if (look->n_claims > 0 && !site_is_new(settings) && !is_starting && !has_brokers &&
        controller_now(c) < w->sight.began_ms + BROKERS_RETURN_MS) {
        return false; /* it cannot tell yet whether they run */
    }
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    command.action = site_is_new(settings) ? SITE_ACTION(BEGIN) : SITE_ACTION(NONE);
    command.line = look->line;
    site_judge_claims(c, look, is_starting || !has_brokers, arena, &command);
    if (arena->failed) {
        return false;
    }
    Weir__FoundClaim named = command.claim != NULL ? *command.claim : (Weir__FoundClaim){0};
    named.body = (ProtobufCBinaryData){0};
    command.claim = command.claim != NULL ? &named : NULL;
    if (command.action != SITE_ACTION(NONE)) {
        site_propose(c, &command);
    }
    return command.action != SITE_ACTION(REPLACE);
}

Weir__ClaimsReply *site_take_look(struct controller *c, const Weir__ClaimsLook *look,
                                  struct arena *arena)
{
    struct site_watch *w = site_of(c);
    Weir__ClaimsReply *reply = site_has_claims(c) ? arena_take(arena, sizeof(*reply)) : NULL;
    if (reply == NULL) {
        return NULL;
    }
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    weir__claims_reply__init(reply);
    reply->site = settings->site;
    reply->token = w->token;
    if (look == NULL || settings->site == NULL || look->line != settings->archive->line ||
        site_is_replaced(settings) || !site_judge_look(c, look, arena)) {
        return reply;
    }
    reply->is_judged = true;
    w->sight.looked_ms =
        max_u64(w->sight.looked_ms, controller_now(c) - min_u64(controller_now(c), look->age_ms));
    w->sight.has_looked |= look->token == w->token;
    if (site_was_handed_over(settings) ||
        (look->lacks_own && settings->site->stage != SITE_STAGE(UNCLAIMED))) {
        reply->own = site_write_claim(c, arena);
    }
    if (w->fence != SITE_FENCE(OPEN)) {
        duty_at(c, DUTY_SITE, controller_now(c));
    }
    return reply;
}

/* ---- its own claim ---- */

static bool site_may_finalize(const struct controller *c, const Weir__Site *site)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    const struct archive_neighbors seen = archive_neighbors(c);
    const struct claim_watch watch = {.lag_ms = max_u64(archive->lag_ms, archive->longest_lag_ms),
                                      .old_quiet_ms = seen.old_quiet_ms,
                                      .all_quiet_ms = seen.all_quiet_ms,
                                      .overrides_others = site->overrides_others};
    return !seen.is_old && claim_may_be_final(&watch);
}

static void site_tend_claim(struct controller *c, const Weir__Site *site)
{
    if (!site->is_restored || !archive_settings(c)->owns_old_lines) {
        return;
    }
    if (site->stage == SITE_STAGE(UNCLAIMED)) {
        site_propose_action(c, SITE_ACTION(ANNOUNCE));
    } else if (site->stage == SITE_STAGE(ANNOUNCED) && site_may_finalize(c, site)) {
        site_propose_action(c, SITE_ACTION(FINALIZE));
    }
}

/* ---- the fence ---- */

/* What a restore would lose. A first upload does not count, nor does the time for which it holds a
 * state back (A23). */
static uint64_t site_unsaved_ms(const struct controller *c)
{
    uint64_t now_ms = controller_clock_ms(c), unused = 0, state_pace_ms = STATE_PACE_MS;
    uint64_t behind_ms = 0;
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_ARCHIVED, &count);
    for (size_t i = 0; i < count; i++) {
        if (archive_local_s(c, streams[i]) == 0 || db_archive_is_restoring(c->db, streams[i]->id)) {
            continue;
        }
        if (watch_attributes(c->watch, streams[i]->id)->archive_is_catching_up) {
            state_pace_ms =
                STATE_PACE_MS + 6 * archive_settings(c)->lag_ms + 2 * (uint64_t)ARCHIVE_STUCK_MS;
        } else {
            uint64_t safe_ms = archive_safe_ms(c, streams[i], &unused);
            behind_ms = max_u64(behind_ms, now_ms - min_u64(now_ms, safe_ms));
        }
    }
    uint64_t state_ms = archive_state_lag_ms(c, &unused);
    return max_u64(behind_ms, state_ms - min_u64(state_ms, state_pace_ms));
}

/* A cluster that archives as in release 1.2 must serve after a restart also without its store or its
 * workers, as it did then. Only an archive of everything and --max-behind ask for the long wait. */
static uint64_t site_starting_ms(const struct controller *c)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    return archive_needs_claims(archive) || archive_has_working_worker(c) ? STARTING_MS
                                                                          : STARTING_ALONE_MS;
}

static void site_tend_fence(struct controller *c)
{
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    command.action = SITE_ACTION(FENCE);
    command.from = site_of(c)->fence;
    command.to = site_fence_wanted(
        watch_settings(c->watch), &site_of(c)->sight, controller_now(c), site_starting_ms(c),
        archive_max_behind_ms(archive_settings(c)) != 0 ? site_unsaved_ms(c) : 0);
    if (command.from == SITE_FENCE(STARTING) && command.to == SITE_FENCE(OPEN) &&
        !site_of(c)->sight.has_looked) {
        trace(TRACE_WARNING, "site", "%s, so writes go on without a look at the claims",
              site_starting_ms(c) == STARTING_MS ? "30 s have passed"
                                                 : "no worker reaches the store");
    }
    if (command.to != command.from) {
        site_propose(c, &command);
    }
}

/* ---- the duty ---- */

static uint64_t site_tick(struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    if (!site_has_claims(c) || site_is_replaced(settings)) {
        return 0;
    }
    if (settings->site == NULL) { /* its archive is from an earlier release */
        site_propose_action(c, SITE_ACTION(NONE));
    } else {
        if (settings->site->fence != SITE_FENCE(SWITCHING) && !site_is_standby(settings)) {
            site_tend_fence(c);
        }
        site_tend_claim(c, settings->site);
        if (settings->site->loss == WEIR__SITE__LOSS__UNTOLD && site_loss_is_open(c)) {
            (void)site_propose_loss(c, SITE_ACTION(TELL));
        }
    }
    return controller_now(c) + SITE_TICK_MS;
}

static void site_follow_fence(struct controller *c)
{
    struct site_watch *w = site_of(c);
    w->fence = site_fence(watch_settings(c->watch));
    w->sight.fenced_ms = w->sight.timely_ms = controller_now(c);
    w->token = random_u64() | 1;
    w->sight.has_looked = false;
    if (w->fence != SITE_FENCE(OPEN)) {
        bool is_planned = w->fence == SITE_FENCE(STARTING) || w->fence == SITE_FENCE(SWITCHING) ||
                          site_is_standby(watch_settings(c->watch));
        trace(is_planned ? TRACE_INFO : TRACE_ERROR, "site", "writes are refused: %s",
              site_fence_text(w->fence));
    }
}

static uint64_t site_begin_duty(struct controller *c)
{
    *site_of(c) = (struct site_watch){
        .sight = {.began_ms = controller_now(c), .looked_ms = controller_now(c)}};
    site_follow_fence(c);
    return controller_now(c);
}

static void site_applied(struct controller *c, const struct db_changes *changes)
{
    if (!changes->settings && !changes->renewed) {
        return;
    }
    if (!site_has_claims(c) || site_is_new(watch_settings(c->watch))) {
        site_of(c)->sight.looked_ms = controller_now(c); /* no look is overdue */
    }
    if (site_fence(watch_settings(c->watch)) != site_of(c)->fence) {
        site_follow_fence(c);
    }
    duty_by(c, DUTY_SITE, controller_now(c));
}

const struct duty site_duty = {
    .state_bytes = sizeof(struct site_watch),
    .begin = site_begin_duty,
    .tick = site_tick,
    .applied = site_applied,
};
