/* SITE_SYNC: gives one archivist the site's work in the store, and takes the steps of a start from what
 * that worker reports (docs/internals/archive.md, A70 to A75). Each step follows from the settings, so any
 * active controller and any archivist can take the next one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/random.h"
#include "controller/active/archive/archive.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/site/internal.h"
#include "controller/core/site/site.h"
#include "controller/state/secret/secret.h"
#include "lib/archive/site_name.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/in_arena.h"

enum {
    STANDBY_TICK_MS = 250,
    STANDBY_PASS_MS = 1500,     /* a worker with an error leaves its turn to others for so long */
    STANDBY_BROKERS_MS = 30000, /* a restore waits at most so long for the site's brokers */
    STANDBY_HEARD_MS = 3000,
    STANDBY_NEW_MS = 10000,
};

struct standby {
    char worker[ARCHIVE_WORKER_BYTES]; /* that has the turn */
    uint64_t passes_until_ms;          /* controller_now(): until then another may take it */
    Weir__SiteSurvey *survey;
    uint64_t survey_ms, revision; /* cluster time; of the definitions at that time */
    uint64_t began_ms;            /* controller_now() */
    char forget[SITE_NAME_BYTES];
};

static struct standby *standby_of(const struct controller *c)
{
    return duty_state(c, DUTY_STANDBY);
}

const Weir__SiteSurvey *standby_survey(const struct controller *c, uint64_t *out_ms)
{
    *out_ms = standby_of(c)->survey_ms;
    return standby_of(c)->survey;
}

void standby_forget(struct controller *c, const char *name)
{
    (void)snprintf(standby_of(c)->forget, SITE_NAME_BYTES, "%s", name);
}

bool standby_is_new(const struct controller *c)
{
    return controller_now(c) < standby_of(c)->began_ms + STANDBY_NEW_MS;
}

bool standby_awaits_brokers(const struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    return settings->site != NULL && settings->site->began != NULL && settings->archive != NULL &&
           settings->archive->generation_line != settings->archive->line &&
           db_archive_count(c->db, ARCHIVE_RESTORING) > 0 &&
           standby_live_brokers(c) < settings->site->began->brokers &&
           controller_now(c) < standby_of(c)->began_ms + STANDBY_BROKERS_MS;
}

static void standby_propose(struct controller *c, Weir__CmdSite__Action action,
                            const Weir__SiteStart *start)
{
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    command.action = action;
    command.start = (Weir__SiteStart *)(uintptr_t)start;
    command_of_ours(c, &COMMAND(SITE, site, &command), 1);
}

/* ---- choosing ---- */

/* A secret is sealed under the name of its definition, so it must be sealed again for another name. */
static bool standby_reseal(const struct controller *c, const Weir__Definition *from,
                           const Weir__Definition *to, Weir__DefinitionSecret *secret)
{
    uint8_t plain[SECRET_PLAIN_MAX], sealed[SECRET_SEALED_MAX];
    char old_name[DB_SECRET_NAME_BYTES], new_name[DB_SECRET_NAME_BYTES];
    size_t size = 0;
    db_secret_name(from, secret->name, old_name);
    db_secret_name(to, secret->name, new_name);
    bool is_sealed =
        c->options.secrets != NULL &&
        secret_open(c->options.secrets, PURPOSE_DEFINITION, old_name,
                    bytes_of(secret->value.data, secret->value.len), plain, &size) == STATUS_OK &&
        secret_seal(c->options.secrets, PURPOSE_DEFINITION, new_name, bytes_of(plain, size), sealed,
                    &size) == STATUS_OK &&
        size == secret->value.len;
    secret_wipe(plain, sizeof(plain));
    if (is_sealed) {
        memcpy(secret->value.data, sealed, size);
    }
    return is_sealed;
}

/* The site's target, packed under the name that it will have. Empty: it cannot be read. */
static ProtobufCBinaryData standby_pack_target(const struct controller *c, const char *own_name,
                                               const char *new_name, struct arena *arena)
{
    ProtobufCBinaryData packed = {0};
    Weir__Definition *row = db_definition_find(c->db, TARGET_KIND, own_name);
    if (row == NULL) {
        return packed;
    }
    Weir__Definition renamed = *row;
    renamed.name = (char *)(uintptr_t)new_name;
    bool is_whole = true;
    for (size_t i = 0; i < row->n_secrets; i++) {
        is_whole = is_whole && standby_reseal(c, row, &renamed, row->secrets[i]);
    }
    packed.data = arena_take_bytes(arena, weir__definition__get_packed_size(&renamed));
    packed.len =
        is_whole && packed.data != NULL ? weir__definition__pack(&renamed, packed.data) : 0;
    weir__definition__free_unpacked(row, NULL);
    return packed;
}

/* `offer` is NULL for a start without a state. */
static void standby_choose(struct controller *c, const Weir__SiteStart *offer, const char *target)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    const Weir__Site *site = settings->site;
    Weir__SiteStart start = *site->next;
    Weir__SiteHome home = offer == NULL ? *start.home : *site->home;
    struct site_given_up given_up;
    site_give_up(settings, &given_up, &home);
    if (offer != NULL) {
        start.state = offer->state;
        start.hash = offer->hash;
        start.safe_ms = offer->safe_ms;
    }
    start.step = START_STEP(CHOSEN);
    start.id = random_u64() | 1;
    start.brokers = standby_live_brokers(c);
    start.home = &home;
    start.target = standby_pack_target(c, home.target, target, &arena);
    if (start.target.len > 0) {
        standby_propose(c, SITE_ACTION(ADVANCE), &start);
    }
}

/* ---- what the worker reports ---- */

/* A primary that hands over has written the claim for its standby, and any successor's second claim says
 * where the shards have resumed. */
static void standby_take_claim(struct controller *c, const Weir__SiteSurvey *survey)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__Site *site = watch_settings(c->watch)->site;
    bool may_be_called = site->fence == SITE_FENCE(STANDBY) && !survey->claim_has_state &&
                         !site_start_is_binding(site->next);
    Weir__ClaimContent *content = survey->claim != NULL && (site->lacks_ends || may_be_called)
                                      ? site_read_claim(c, survey->claim, &arena)
                                      : NULL;
    if (content != NULL && site->lacks_ends && !content->lacks_ends) {
        Weir__CmdSite command = WEIR__CMD_SITE__INIT;
        Weir__FoundClaim named = *survey->claim;
        named.body = (ProtobufCBinaryData){0};
        command.action = SITE_ACTION(ENDS);
        command.claim = &named;
        command.content = content;
        command_of_ours(c, &COMMAND(SITE, site, &command), 1);
    } else if (content != NULL && may_be_called &&
               strcmp(content->successor, site->home->name) == 0) {
        Weir__SiteStart start = WEIR__SITE_START__INIT;
        start.kind = START_KIND(TAKEOVER);
        start.step = START_STEP(NUMBERED);
        start.is_planned = true;
        start.asked_ms = controller_clock_ms(c);
        start.line = survey->claim->line;
        start.claim_number = survey->claim->number;
        start.state = content->state;
        standby_propose(c, SITE_ACTION(ASK), &start);
    }
}

static void standby_take_survey(struct controller *c, Weir__SiteSync *in)
{
    struct standby *s = standby_of(c);
    const Weir__SiteStart *next = watch_settings(c->watch)->site->next;
    /* While the store fails, the standbys stay known by their last reports. */
    if (s->survey != NULL && in->survey->error[0] != '\0' &&
        in->survey->n_reports < s->survey->n_reports && archive_settings(c) != NULL) {
        const Weir__SiteSurvey failed = *in->survey;
        in->survey->reports = s->survey->reports;
        in->survey->n_reports = s->survey->n_reports;
        s->survey->reports = failed.reports;
        s->survey->n_reports = failed.n_reports;
    }
    weir__site_survey__free_unpacked(s->survey, NULL);
    s->survey = in->survey;
    in->survey = NULL;
    s->survey_ms = controller_clock_ms(c);
    s->passes_until_ms = s->survey->error[0] != '\0' ? controller_now(c) + STANDBY_PASS_MS : 0;
    if (standby_report(c, s->forget) == NULL) {
        s->forget[0] = '\0';
    }
    standby_take_claim(c, s->survey);
    if (next != NULL && next->kind == START_KIND(TAKEOVER) && next->step == START_STEP(ASKED) &&
        standby_own_readiness(c).can_take_over) {
        Weir__SiteStart start = *next;
        start.step = START_STEP(NUMBERED);
        start.claim_number = site_claim_number(s->survey->highest_number);
        standby_propose(c, SITE_ACTION(ADVANCE), &start);
    }
}

static bool standby_has_majority(const struct gate *members, const Weir__SiteSync *in)
{
    uint32_t staged = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        bool has_staged = false;
        for (size_t k = 0; k < in->n_staged; k++) {
            has_staged |= in->staged[k] == members->member[i].id;
        }
        staged += has_staged;
    }
    return site_start_is_stored(staged, members->count);
}

static void standby_take_progress(struct controller *c, const Weir__SiteSync *in)
{
    const Weir__Site *site = watch_settings(c->watch)->site;
    const Weir__SiteStart *next = site->next;
    const Weir__SiteSurvey *survey = standby_of(c)->survey;
    if (in->cleaned_line != 0 && site->home != NULL && in->cleaned_line == site->home->drill_line) {
        Weir__CmdSite command = WEIR__CMD_SITE__INIT;
        command.action = SITE_ACTION(CLEANED);
        command.line = in->cleaned_line;
        command_of_ours(c, &COMMAND(SITE, site, &command), 1);
    }
    if (next == NULL || next->step == START_STEP(DECIDED)) {
        return;
    }
    if (next->step == START_STEP(CHOSEN) && in->staged_id == next->id &&
        standby_has_majority(controller_members(c), in)) {
        Weir__SiteStart start = *next;
        start.step = START_STEP(DECIDED);
        standby_propose(c, SITE_ACTION(ADVANCE), &start);
    } else if (next->kind == START_KIND(FOLLOW) && next->step == START_STEP(ASKED)) {
        standby_choose(c, NULL, next->home->target);
    } else if (in->offer != NULL && in->offer->line == next->line && in->offer->hash.len == 0) {
        Weir__SiteStart stay = WEIR__SITE_START__INIT; /* there is no state of the drill's time */
        stay.home = site->home;
        standby_propose(c, SITE_ACTION(FOLLOW), &stay);
    } else if (in->offer != NULL && in->offer->line == next->line && survey != NULL &&
               next->kind != START_KIND(FOLLOW)) {
        standby_choose(c, in->offer, survey->primary_target);
    }
}

/* ---- the call ---- */

static bool standby_gives_turn(struct controller *c, const char *worker)
{
    struct standby *s = standby_of(c);
    size_t count = 0;
    const struct archive_worker *workers = archive_workers(c, &count);
    bool is_taken = false;
    for (size_t i = 0; i < count; i++) {
        is_taken |=
            strcmp(workers[i].name, s->worker) == 0 && archive_worker_is_here(c, &workers[i]);
    }
    if (strcmp(worker, s->worker) != 0 && (!is_taken || controller_now(c) < s->passes_until_ms)) {
        (void)snprintf(s->worker, sizeof(s->worker), "%s", worker);
        s->passes_until_ms = 0;
    }
    return strcmp(worker, s->worker) == 0;
}

/* A primary only replaces the report that it wrote as a standby. */
static bool standby_has_news(const struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    if (settings->site->home == NULL || site_is_replaced(settings)) {
        return false;
    }
    const Weir__SiteReport *stored = standby_report(c, settings->site->home->name);
    return site_is_standby(settings)
               ? standby_of(c)->survey != NULL
               : stored != NULL && stored->role != SITE_ROLE(PRIMARY) && standby_is_own(c, stored);
}

static bool standby_hears(const struct controller *c, uint32_t controller)
{
    LIST_FOR_EACH (node, &c->clients) {
        const struct client *client = CONTAINER_OF(node, struct client, node);
        const struct rpc_identity *who = session_peer(client->session);
        if (who->role == RPC_ROLE_CONTROLLER && who->id == controller &&
            controller_now(c) < client->heard_ms + STANDBY_HEARD_MS) {
            return true;
        }
    }
    return controller == c->options.id;
}

static void standby_reply(struct controller *c, struct session_call *call)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    const Weir__SiteStart *next = settings->site->next;
    uint32_t connected[RAFT_NODE_SERVERS_MAX];
    Weir__SiteSyncReply reply = WEIR__SITE_SYNC_REPLY__INIT;
    Weir__ArchiveSettings followed = WEIR__ARCHIVE_SETTINGS__INIT;
    Weir__SiteReport own;
    reply.has_turn = true;
    reply.site = settings->site;
    reply.place = settings->archive != NULL ? settings->archive : &followed;
    if (settings->archive == NULL) {
        followed.target = settings->site->home->target;
        followed.bucket = settings->site->home->bucket;
        followed.prefix = settings->site->home->prefix;
    }
    reply.definitions_revision = settings->definitions_revision;
    reply.time_ms = controller_clock_ms(c);
    reply.forget = standby_of(c)->forget;
    reply.controllers = connected;
    for (uint32_t i = 0; i < controller_members(c)->count; i++) {
        connected[reply.n_controllers] = controller_members(c)->member[i].id;
        reply.n_controllers += standby_hears(c, controller_members(c)->member[i].id);
    }
    if (standby_has_news(c)) {
        own = standby_own_report(c);
        reply.own = &own;
    }
    if (next != NULL && next->step == START_STEP(NUMBERED) && !next->is_planned) {
        reply.claim = site_write_first_claim(c, next, &arena);
    }
    if (arena.failed) {
        reply_no_memory(call);
    } else {
        reply_message(call, &reply.base);
    }
}

void handle_site_sync(struct controller *c, struct session_call *call, Weir__SiteSync *in)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    bool has_work = settings->site != NULL && !db_is_to_be_renewed(c->db) &&
                    (settings->archive != NULL || site_is_standby(settings));
    if (!has_work || !standby_gives_turn(c, in->worker)) {
        reply_empty(call);
        return;
    }
    if (in->survey != NULL) {
        standby_take_survey(c, in);
    }
    standby_take_progress(c, in);
    standby_reply(c, call);
}

/* ---- the duty ---- */

static void standby_drop_survey(struct controller *c)
{
    struct standby *s = standby_of(c);
    weir__site_survey__free_unpacked(s->survey, NULL);
    s->survey = NULL;
}

static uint64_t standby_tick(struct controller *c)
{
    if (standby_is_to_be_founded(c)) {
        standby_propose(c, SITE_ACTION(FOUND), c->options.start);
    } else if (!db_is_to_be_renewed(c->db) && site_is_taking_over(watch_settings(c->watch))) {
        uint64_t state_bytes = 0;
        (void)archive_state_lag_ms(c, &state_bytes);
        if (state_bytes > 0 && db_archive_count(c->db, ARCHIVE_RESTORING) == 0) {
            standby_propose(c, SITE_ACTION(SETTLE), NULL);
        }
    } else {
        return 0;
    }
    return controller_now(c) + STANDBY_TICK_MS;
}

static uint64_t standby_begin(struct controller *c)
{
    *standby_of(c) = (struct standby){.began_ms = controller_now(c),
                                      .survey_ms = controller_clock_ms(c),
                                      .revision = watch_settings(c->watch)->definitions_revision};
    return controller_now(c) + 1;
}

static void standby_applied(struct controller *c, const struct db_changes *changes)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    struct standby *s = standby_of(c);
    if (!changes->settings && !changes->renewed) {
        return;
    }
    if (settings->archive == NULL && settings->definitions_revision != s->revision) {
        standby_drop_survey(c); /* it may be of another store */
        s->survey_ms = controller_clock_ms(c);
    }
    s->revision = settings->definitions_revision;
    duty_by(c, DUTY_STANDBY, controller_now(c));
}

const struct duty standby_duty = {
    .state_bytes = sizeof(struct standby),
    .release = standby_drop_survey,
    .begin = standby_begin,
    .tick = standby_tick,
    .applied = standby_applied,
    .end = standby_drop_survey,
    .metrics = standby_metrics,
};
