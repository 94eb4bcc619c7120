/* The lane that does a site's work in the store, whenever the active controller gives this worker the turn
 * (docs/internals/archive.md, A70 to A75). A primary only reads the reports of its standbys. A standby also
 * follows the primary's line, has its controllers prove a state, and fetches the one for a start.
 *
 * It decides nothing, and stores nothing that a next worker would need. Times are steady. */
#include "apps/archivist/server/standby.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/sha256.h"
#include "base/trace.h"
#include "client/admin/admin.h"
#include "lib/archive/site_name.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/site_rules.h"

enum {
    STANDBY_IDLE_MS = 500,
    STANDBY_HURRY_MS = 100,     /* while the site is about to start over */
    STANDBY_CLAIMS_MS = 1000,   /* while a switch or a start is under way */
    STANDBY_SWITCH_MS = 120000, /* from a hint to the switch's claim, at most */
    STANDBY_HINT_MS = 2000,
    STANDBY_LOOK_LAGS = 3,
    STANDBY_LIST_MS = 60000, /* for further standbys, once there is one */
    STANDBY_LOOK_MS_MIN = 2000,
    STANDBY_LOOK_MS_MAX = 15000,
    STANDBY_PROOF_LAGS = 30,
    STANDBY_PROOF_MS_MIN = 10000,
    STANDBY_PROOF_MS_MAX = 600000,
    STANDBY_PROOF_SHARE = 50, /* early proofs take at most this part of the time */
    STANDBY_RETRY_MS = 3000,
    STANDBY_SLACK_MS = 15000, /* before it counts as silent */
    STANDBY_CONTROLLERS_MAX = 16,
    STANDBY_CLAIM_WAIT_LAGS = 2,
};

/* The last error of each kind of work, until that work succeeds again. */
enum standby_work { WORK_LOOK, WORK_PROOF, WORK_START, WORK_REPORT, STANDBY_WORKS };

struct standby {
    struct lane *lane;
    const Weir__SiteSyncReply *reply; /* of this round */
    uint64_t revision;                /* of the lane's location, plus 1; 0: it has none */
    struct error errors[STANDBY_WORKS];
    struct standby_lines lines;
    struct standby_names names;

    /* What it has found, and when it looks again. */
    Weir__SiteSurvey survey;
    struct arena claim_arena, report_arena;
    char release[STANDBY_RELEASE_BYTES];
    uint64_t claims_ms, look_ms, proof_ms, report_ms, clean_ms, start_ms;
    uint64_t proven_ms, proof_took_ms;
    uint64_t proven_index; /* of the newest state at the last proof */
    uint64_t list_ms, hint_ms, hurries_until_ms, handover; /* A78 */
    Weir__SiteServices needs;
    uint64_t stored_ms, stored_gist; /* when it has last stored a report, and of what */
    uint64_t reported_ms; /* the time_ms of the report that it has last stored; 0: not known */
    uint64_t twin_ms;     /* until then it reports that another standby has its name */

    /* For the next start. */
    uint64_t claimed_line, claimed_ms, offered_ms;
    struct fetched_state state;
    uint8_t hash[SHA256_BYTES];
    Weir__SiteStart offer;
    uint32_t staged[STANDBY_CONTROLLERS_MAX];

    Weir__SiteSync request; /* what is new for the controller */
};

static void standby_forget_all(struct standby *s)
{
    free(s->lines.all);
    arena_release(&s->claim_arena);
    arena_release(&s->report_arena);
    buf_release(&s->state.file);
    *s = (struct standby){.lane = s->lane,
                          .reply = s->reply,
                          .survey = WEIR__SITE_SURVEY__INIT,
                          .request = WEIR__SITE_SYNC__INIT};
    (void)snprintf(s->release, sizeof(s->release), "%s", WEIR_VERSION);
}

static bool standby_note(struct standby *s, enum standby_work work, enum status status,
                         const struct error *error)
{
    struct error *last = &s->errors[work];
    if (status != STATUS_OK && status != STATUS_CANCELLED && last->status != status) {
        trace(s->reply->site->fence == SITE_FENCE(STANDBY) ? TRACE_WARNING : TRACE_DEBUG, "site",
              "%s", error->text);
    }
    *last = status == STATUS_OK ? (struct error){0} : *error;
    last->status = status;
    return status == STATUS_OK;
}

static uint64_t standby_lag_ms(const struct standby *s)
{
    return s->lines.primary != NULL ? s->lines.primary->lag_ms : s->reply->place->lag_ms;
}

static uint64_t standby_look_pause_ms(const struct standby *s)
{
    uint64_t lags = s->reply->site->fence == SITE_FENCE(STANDBY) ? STANDBY_LOOK_LAGS : 1;
    return min_u64(max_u64(lags * standby_lag_ms(s), STANDBY_LOOK_MS_MIN), STANDBY_LOOK_MS_MAX);
}

/* ---- the survey ---- */

static void standby_send_survey(struct standby *s)
{
    const struct standby_line *primary = s->lines.primary;
    Weir__SiteSurvey *survey = &s->survey;
    survey->line = primary != NULL ? primary->line : 0;
    survey->primary_release = admin_text(primary != NULL ? primary->release : "");
    survey->primary_target = admin_text(primary != NULL ? primary->target : "");
    if (primary != NULL) {
        survey->lag_ms = primary->lag_ms;
        survey->newest_ms =
            max_u64(archive_name_time(primary->cut.text), archive_name_time(primary->state.text));
        survey->oldest_ms = standby_oldest_ms(&s->lines, survey->newest_ms);
        survey->safe_ms = primary->whole_ms;
        survey->primary_commands = primary->commands;
        survey->keep_ms = primary->keep_ms;
        s->needs = primary->services;
        survey->needs = primary->has_services ? &s->needs : NULL;
    }
    survey->release = s->release;
    survey->is_proven = s->proven_ms != 0;
    survey->proof_age_ms = survey->is_proven ? clock_steady_ms() - s->proven_ms : 0;
    survey->pause_ms = 3 * standby_look_pause_ms(s) + 2 * s->proof_took_ms + STANDBY_SLACK_MS;
    survey->error = admin_text("");
    for (size_t i = 0; i < STANDBY_WORKS && survey->error[0] == '\0'; i++) {
        survey->error = s->errors[i].text;
    }
    s->request.survey = survey;
}

/* The text of a claim matters only until its line has a state. */
static enum status standby_look_at_claims(struct standby *s, struct error *error)
{
    const Weir__Site *site = s->reply->site;
    const Weir__FoundClaim *last = s->survey.claim;
    const struct claim before = {last != NULL ? last->number : 0, last != NULL ? last->line : 0,
                                 true};
    s->survey.claim_has_state = false;
    for (size_t i = 0; i < s->lines.count; i++) {
        s->survey.claim_has_state |=
            s->lines.all[i].line == before.line && s->lines.all[i].state.text[0] != '\0';
    }
    arena_release(&s->claim_arena);
    s->claim_arena = (struct arena){0};
    enum status status = standby_read_claims(s->lane, site->lacks_ends ? site->replaced_by : 0,
                                             &s->claim_arena, &s->survey, error);
    const Weir__FoundClaim *claim = s->survey.claim;
    if (claim != NULL && (claim->number != before.number || claim->line != before.line) &&
        site->fence == SITE_FENCE(STANDBY)) {
        s->survey.claim_has_state = true; /* until the lines have been listed after it */
        s->claims_ms = s->proof_ms = 0;
        status = status == STATUS_OK ? standby_find_primary(s->lane, &s->lines, error) : status;
    }
    return status;
}

static enum status standby_look_at_line(struct standby *s, struct error *error)
{
    enum status status =
        s->lines.primary != NULL ? STATUS_OK : standby_find_primary(s->lane, &s->lines, error);
    return status == STATUS_OK ? standby_follow_line(s->lane, s->lines.primary, error) : status;
}

/* A listing costs twelve times as much as a read. */
static enum status standby_look_at_reports(struct standby *s, struct error *error)
{
    bool has_standby = false;
    for (size_t i = 0; i < s->survey.n_reports; i++) {
        const Weir__SiteReport *report = s->survey.reports[i];
        has_standby |= report->role != SITE_ROLE(PRIMARY) && report->silent_ms > s->reply->time_ms;
    }
    bool lists =
        !has_standby || s->errors[WORK_LOOK].status != STATUS_OK || clock_steady_ms() >= s->list_ms;
    s->list_ms = lists ? clock_steady_ms() + STANDBY_LIST_MS : s->list_ms;
    arena_release(&s->report_arena);
    s->report_arena = (struct arena){0};
    return standby_read_reports(s->lane, &s->names, lists, &s->report_arena, &s->survey, error);
}

/* A78: a primary announces its switch, so that an idle standby need not list the claims each second. */
static void standby_exchange_hint(struct standby *s)
{
    const Weir__Site *site = s->reply->site;
    const Weir__SiteHandover *handover =
        site_handover(&(Weir__ClusterSettings){.site = s->reply->site});
    if (clock_steady_ms() < s->hint_ms) {
        return;
    }
    if (handover != NULL && handover->id != s->handover && site->fence != SITE_FENCE(REPLACED)) {
        const struct standby_hint hint = {s->reply->place->line, handover->id};
        s->handover =
            standby_put_hint(s->lane, hint, &(struct error){0}) == STATUS_OK ? hint.handover : 0;
        s->hint_ms = clock_steady_ms() + STANDBY_HINT_MS;
    } else if (site->fence == SITE_FENCE(STANDBY) && s->lines.primary != NULL) {
        const struct standby_hint hint = standby_read_hint(s->lane);
        if (hint.line == s->lines.primary->line && hint.handover != s->handover) {
            s->handover = hint.handover;
            s->hurries_until_ms = clock_steady_ms() + STANDBY_SWITCH_MS;
        } else if (hint.line != 0 && hint.line != s->lines.primary->line) {
            s->hurries_until_ms = 0; /* that switch is over */
        }
        s->hint_ms = clock_steady_ms() + STANDBY_HINT_MS;
    }
}

static void standby_look(struct standby *s)
{
    const Weir__Site *site = s->reply->site;
    bool follows = site->fence == SITE_FENCE(STANDBY);
    uint64_t now_ms = clock_steady_ms();
    bool looks = now_ms >= s->look_ms;
    /* A primary without services may run release 1.3, which writes no hints. */
    bool hurries = !follows || site->next != NULL || now_ms < s->hurries_until_ms ||
                   s->survey.needs == NULL || s->claims_ms == 0;
    bool reads_claims =
        (follows || site->lacks_ends) && (looks || (hurries && now_ms >= s->claims_ms));
    if (!looks && !reads_claims) {
        return;
    }
    struct error error = {0};
    s->claims_ms = now_ms + STANDBY_CLAIMS_MS;
    enum status status = reads_claims ? standby_look_at_claims(s, &error) : STATUS_OK;
    if (looks) {
        status = status == STATUS_OK && follows ? standby_look_at_line(s, &error) : status;
        status = status == STATUS_OK ? standby_look_at_reports(s, &error) : status;
        s->look_ms = now_ms + standby_look_pause_ms(s);
    }
    if (looks || status != STATUS_OK) {
        (void)standby_note(s, WORK_LOOK, status, &error);
    }
    standby_send_survey(s);
}

/* ---- states ---- */

static enum status standby_fetch_newest(struct standby *s, const char *name, struct error *error)
{
    buf_release(&s->state.file);
    s->state = (struct fetched_state){0};
    memset(s->hash, 0, sizeof(s->hash));
    enum status status = standby_find_primary(s->lane, &s->lines, error);
    status = status == STATUS_OK ? standby_fetch(s->lane, s->lines.primary, name, &s->state, error)
                                 : status;
    return status == STATUS_OK ? standby_follow_line(s->lane, s->lines.primary, error) : status;
}

/* Tries all connected controllers, and returns the last error. */
static enum status standby_stage_all(struct standby *s, uint64_t start_id, struct error *error)
{
    enum status status = STATUS_OK;
    s->request.n_staged = 0;
    s->request.staged = s->staged;
    s->request.staged_id = start_id;
    (void)snprintf(s->release, sizeof(s->release), "%s", WEIR_VERSION);
    for (size_t i = 0; i < s->reply->n_controllers && i < STANDBY_CONTROLLERS_MAX; i++) {
        char release[STANDBY_RELEASE_BYTES];
        enum status own = standby_stage(s->lane->worker, s->reply->controllers[i], start_id,
                                        buf_bytes(&s->state.file), release, error);
        if (own != STATUS_OK) {
            status = own;
            continue;
        }
        s->staged[s->request.n_staged++] = s->reply->controllers[i];
        if (strverscmp(release, s->release) < 0) {
            memcpy(s->release, release, sizeof(release));
        }
    }
    return status;
}

/* The controller has not heard of the last change yet, or still checks another worker's state. */
static bool standby_is_early(enum status status)
{
    return status == STATUS_STALE || status == STATUS_BUSY;
}

static uint64_t standby_newest_index(const struct standby *s)
{
    return s->lines.primary != NULL ? archive_name_index(s->lines.primary->state.text) : 0;
}

/* A changed state may revoke a certificate, so it is proven early if that is cheap. */
static bool standby_proof_is_due(const struct standby *s, uint64_t now_ms)
{
    uint64_t pause_ms = max_u64(STANDBY_PROOF_MS_MIN, STANDBY_PROOF_SHARE * s->proof_took_ms);
    return now_ms >= s->proof_ms || (s->proven_ms != 0 && now_ms >= s->proven_ms + pause_ms &&
                                     standby_newest_index(s) != s->proven_index);
}

static void standby_prove(struct standby *s)
{
    uint64_t began_ms = clock_steady_ms();
    if (!standby_proof_is_due(s, began_ms)) {
        return;
    }
    struct error error = {0};
    s->proven_index = standby_newest_index(s);
    enum status status = standby_fetch_newest(s, "", &error);
    status = status == STATUS_OK ? standby_stage_all(s, 0, &error) : status;
    buf_release(&s->state.file);
    uint64_t now_ms = clock_steady_ms();
    if (standby_is_early(status)) {
        s->proof_ms = now_ms + STANDBY_IDLE_MS;
        return;
    }
    s->proven_ms = standby_note(s, WORK_PROOF, status, &error) ? now_ms : 0;
    s->proof_took_ms = now_ms - began_ms;
    uint64_t pause_ms = min_u64(STANDBY_PROOF_LAGS * standby_lag_ms(s), STANDBY_PROOF_MS_MAX);
    pause_ms = status == STATUS_OK ? max_u64(pause_ms, STANDBY_PROOF_MS_MIN) : STANDBY_RETRY_MS;
    s->proof_ms = now_ms + max_u64(pause_ms, 2 * s->proof_took_ms);
    standby_send_survey(s);
}

/* ---- the next start ---- */

/* MORE: a primary that still runs may not have seen the claim yet. */
static enum status standby_claim(struct standby *s, struct error *error)
{
    const Weir__FoundClaim *claim = s->reply->claim;
    if (s->claimed_line != claim->line) {
        char name[CLAIM_NAME_BYTES];
        claim_name((struct claim){claim->number, claim->line, true}, name);
        /* The primary's newest state tells whether it can read an encrypted claim. */
        enum status status = standby_look_at_line(s, error);
        if (status == STATUS_OK) {
            status = standby_put(s->lane, name, bytes_of(claim->body.data, claim->body.len), error);
        }
        if (status != STATUS_OK) {
            return status;
        }
        s->claimed_line = claim->line;
        s->claimed_ms = clock_steady_ms();
    }
    const Weir__ArchiveSettings archive = {.longest_lag_ms = standby_lag_ms(s)};
    bool is_silent = s->lines.primary != NULL &&
                     s->reply->time_ms > s->survey.newest_ms + archive_watch_ms(&archive);
    return is_silent ||
                   clock_steady_ms() >= s->claimed_ms + STANDBY_CLAIM_WAIT_LAGS * standby_lag_ms(s)
               ? STATUS_OK
               : STATUS_MORE;
}

/* An offer without a state ends the drill. As an error it would be in the way of a takeover. */
static void standby_decline(struct standby *s, const Weir__SiteStart *next)
{
    weir__site_start__init(&s->offer);
    s->offer.line = next->line;
    s->request.offer = &s->offer;
    s->offered_ms = clock_steady_ms();
}

static enum status standby_offer(struct standby *s, const Weir__SiteStart *next,
                                 struct error *error)
{
    enum status status = s->reply->claim != NULL ? standby_claim(s, error) : STATUS_OK;
    if (status != STATUS_OK) {
        return status == STATUS_MORE ? STATUS_OK : status;
    }
    status = standby_fetch_newest(s, next->is_planned ? next->state : "", error);
    if (status == STATUS_OK && next->at_ms != 0) {
        status = standby_stage_all(s, 0, error); /* an old state lacks the latest revocations */
        if (status != STATUS_OK) {
            return standby_is_early(status) ? STATUS_OK : status;
        }
        status = standby_fetch_at(s->lane, &s->lines, next->at_ms, &s->state, error);
        if (status == STATUS_KEY_DENIED || status == STATUS_NOT_FOUND || status == STATUS_CORRUPT) {
            standby_decline(s, next);
            return STATUS_OK;
        }
    }
    if (status == STATUS_OK) {
        sha256_of(buf_bytes(&s->state.file), s->hash);
        weir__site_start__init(&s->offer);
        s->offer.line = next->line;
        s->offer.state = s->state.name;
        s->offer.safe_ms = s->state.safe_ms;
        s->offer.hash = (ProtobufCBinaryData){.len = sizeof(s->hash), .data = s->hash};
        s->request.offer = &s->offer;
        s->offered_ms = clock_steady_ms();
        standby_send_survey(s);
    }
    return status;
}

static void standby_prepare_start(struct standby *s, const Weir__SiteStart *next)
{
    struct error error = {0};
    enum status status = STATUS_OK;
    bool has_state = next->kind != START_KIND(FOLLOW);
    bool has_chosen = next->hash.len == sizeof(s->hash) && s->state.file.size > 0 &&
                      memcmp(next->hash.data, s->hash, sizeof(s->hash)) == 0;
    if (clock_steady_ms() < s->start_ms || next->step == START_STEP(DECIDED)) {
        return;
    }
    if (next->step == START_STEP(CHOSEN) && (has_chosen || !has_state)) {
        status = standby_stage_all(s, next->id, &error);
        s->start_ms = status == STATUS_OK ? clock_steady_ms() + STANDBY_RETRY_MS : 0;
    } else if ((next->kind == START_KIND(DRILL) || next->step != START_STEP(ASKED)) &&
               clock_steady_ms() >=
                   s->offered_ms + STANDBY_RETRY_MS) { /* else it is being chosen */
        status = standby_offer(s, next, &error);
    }
    if (!standby_is_early(status) && !standby_note(s, WORK_START, status, &error)) {
        s->start_ms = clock_steady_ms() + STANDBY_RETRY_MS;
        standby_send_survey(s);
    }
}

/* ---- writing and deleting ---- */

/* Two standbys of one name would both take over in a planned switch to that name. Each notices that the
 * other overwrites its report, and says so there, so that the primary refuses the switch. */
static bool standby_has_twin(struct standby *s, const Weir__SiteReport *own)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__SiteReport *stored = NULL;
    struct error ignored;
    if (s->reported_ms != 0 && own->role != SITE_ROLE(PRIMARY) &&
        standby_read_report(s->lane, own->name, &arena, &stored, &ignored) == STATUS_OK &&
        stored != NULL && stored->role != SITE_ROLE(PRIMARY) && stored->time_ms != s->reported_ms) {
        s->twin_ms = clock_steady_ms() + 3 * standby_look_pause_ms(s);
    }
    return clock_steady_ms() < s->twin_ms;
}

/* Nothing is written to a place without the cluster's states, which may be the wrong one. */
static void standby_report(struct standby *s)
{
    const Weir__SiteReport *own = s->reply->own;
    if (own == NULL || clock_steady_ms() < s->report_ms ||
        (s->reply->site->fence == SITE_FENCE(STANDBY) && s->lines.primary == NULL &&
         !s->lines.is_locked)) {
        return;
    }
    Weir__SiteReport report = *own;
    if (standby_has_twin(s, own)) {
        report.obstacle = admin_text(
            "two standbys have this name: stop one, or run weirctl site follow --name NAME there");
    }
    uint64_t gist = standby_gist(report), pause_ms = standby_look_pause_ms(s);
    s->report_ms = clock_steady_ms() + STANDBY_LOOK_MS_MIN;
    if (gist == s->stored_gist && s->reported_ms != 0 && own->role != SITE_ROLE(PRIMARY) &&
        clock_steady_ms() >= s->twin_ms &&
        clock_steady_ms() < s->stored_ms + min_u64(2 * pause_ms, STANDBY_LOOK_MS_MAX)) {
        return;
    }
    char name[ARCHIVE_NAME_BYTES];
    struct error error = {0};
    AUTO(free_pointer) uint8_t *packed = malloc(weir__site_report__get_packed_size(&report) + 1);
    (void)snprintf(name, sizeof(name), SITE_REPORT_PREFIX "%s", own->name);
    enum status status =
        packed == NULL
            ? error_set(&error, STATUS_NO_MEMORY, "out of memory")
            : standby_put(s->lane, name, bytes_of(packed, weir__site_report__pack(&report, packed)),
                          &error);
    s->reported_ms = standby_note(s, WORK_REPORT, status, &error) ? own->time_ms : 0;
    s->stored_ms = clock_steady_ms();
    s->stored_gist = gist;
}

/* A restore reads the lines of other restores, so nothing is deleted under it. A failure stops no start. */
static void standby_clean(struct standby *s)
{
    const Weir__Site *site = s->reply->site;
    struct error error = {0};
    uint64_t line = site->home != NULL ? site->home->drill_line : 0;
    bool may_delete = site->fence == SITE_FENCE(STANDBY) ||
                      (site->fence == SITE_FENCE(OPEN) && s->reply->place->owns_old_lines);
    if (site_name_is_good(s->reply->forget)) {
        char name[ARCHIVE_NAME_BYTES];
        (void)snprintf(name, sizeof(name), SITE_REPORT_PREFIX "%s", s->reply->forget);
        status_ignore(standby_delete(s->lane, name, &error), "weirctl sees that it stays");
        s->look_ms = 0;
    }
    if (line == 0 || !may_delete || clock_steady_ms() < s->clean_ms) {
        return;
    }
    enum status status = standby_delete_line(s->lane, line, &error);
    s->request.cleaned_line = status == STATUS_OK ? line : 0;
    if (status != STATUS_OK && status != STATUS_MORE) {
        trace(TRACE_WARNING, "site", "the objects of the last drill stay: %s", error.text);
        s->clean_ms = clock_steady_ms() + STANDBY_PROOF_MS_MAX;
    } else if (status == STATUS_MORE) {
        s->clean_ms = clock_steady_ms() + (site->next != NULL ? STANDBY_PROOF_MS_MAX : 0);
    }
}

/* ---- the lane ---- */

static bool standby_knows_place(struct standby *s)
{
    if (s->revision == s->reply->definitions_revision + 1 &&
        s->reply->site->fence == SITE_FENCE(STANDBY)) {
        return true;
    }
    struct worker *worker = s->lane->worker;
    if (s->reply->site->fence != SITE_FENCE(STANDBY)) {
        struct archive_job job;
        worker_lock(worker);
        bool is_known = lane_begin(s->lane, NULL, &job);
        worker_unlock(worker);
        return is_known;
    }
    struct error error = {0};
    standby_forget_all(s);
    s->lane->location_version = 0;
    explicit_bzero(&s->lane->location, sizeof(s->lane->location));
    if (!standby_note(s, WORK_LOOK,
                      sync_fetch_location(worker, s->reply->place, &s->lane->location, &error),
                      &error)) {
        standby_send_survey(s);
        return false;
    }
    s->revision = s->reply->definitions_revision + 1;
    return true;
}

static void standby_work(struct standby *s)
{
    const Weir__Site *site = s->reply->site;
    const Weir__SiteStart *next = site->next;
    if (next != NULL && next->kind == START_KIND(FOLLOW)) {
        standby_prepare_start(s, next); /* it needs no store */
        return;
    }
    if (!standby_knows_place(s)) {
        return;
    }
    standby_exchange_hint(s);
    standby_report(s);
    standby_clean(s);
    standby_look(s);
    if (site->fence == SITE_FENCE(STANDBY) &&
        (next == NULL || (next->step == START_STEP(ASKED) && s->proven_ms == 0))) {
        standby_prove(s);
    }
    if (next != NULL) {
        standby_prepare_start(s, next);
    } else {
        s->errors[WORK_START] = (struct error){0};
    }
}

/* Returns how long to pause. */
static uint64_t standby_round(struct standby *s)
{
    struct worker *worker = s->lane->worker;
    AUTO(arena_release) struct arena arena = {0};
    struct admin_read call = {.method = RPC_SITE_SYNC,
                              .body = &s->request.base,
                              .reply_type = &weir__site_sync_reply__descriptor,
                              .arena = &arena};
    s->request.worker = worker->name;
    enum weir_status status = admin_read(worker->client, &call, CALL_MS, NULL);
    weir__site_sync__init(&s->request);
    s->reply = status == WEIR_OK ? call.reply : NULL;
    if (s->reply == NULL || !s->reply->has_turn || s->reply->site == NULL ||
        s->reply->place == NULL) {
        if (s->reply != NULL) {
            standby_forget_all(s);
        }
        return STANDBY_IDLE_MS;
    }
    standby_work(s);
    return s->reply->site->next != NULL || s->request.survey != NULL ? STANDBY_HURRY_MS
                                                                     : STANDBY_IDLE_MS;
}

void standby_run(struct lane *lane)
{
    struct worker *worker = lane->worker;
    struct standby s = {.lane = lane};
    standby_forget_all(&s);
    while (!worker_is_stopping(worker)) {
        const struct timespec until = clock_after_ms(standby_round(&s));
        worker_lock(worker);
        while (!worker_is_stopping(worker) && clock_wait(&worker->synced, &worker->lock, until)) {
        }
        worker_unlock(worker);
    }
    standby_forget_all(&s);
}
