/* SITE_SWITCH, and the duty that takes a planned switch through its stages. It gathers the facts from which
 * lib/archive/handover.h decides (docs/internals/archive.md, A80 to A82). They are only in memory, so
 * another active controller gives the switch up. */
#include <stdlib.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/idmap.h"
#include "controller/active/archive/archive.h"
#include "controller/active/site/internal.h"
#include "controller/state/db/kafka_groups.h"
#include "lib/archive/handover.h"
#include "lib/delivery/spec/rest.h"

enum {
    SWITCH_TICK_MS = 100,
    SWITCH_WORKER_GONE_MS = 10000,
    SWITCH_NAME_MAX = 63,
};

struct frozen_log {
    struct idmap_node by_shard;
    Weir__FrozenLog log;
};

/* A weir-delivery that has polled since the switch began. */
struct pausing_worker {
    struct rest_report report;
    uint64_t heard_ms;
};

/* Times are controller_now(). */
struct site_switch {
    uint64_t id, inherited_id;
    Weir__SiteHandover__Stage stage;
    uint64_t stage_began_ms, fenced_ms;
    uint64_t stage_index; /* of the entry that began the stage */
    struct idmap logs;
    struct pausing_worker *workers;
    size_t worker_count, worker_capacity;
};

static struct site_switch *switch_of(const struct controller *c)
{
    return duty_state(c, DUTY_SITE_SWITCH);
}

/* ---- what workers report ---- */

void site_switch_take_rest(struct controller *c, struct bytes body)
{
    struct site_switch *s = switch_of(c);
    struct rest_report report;
    if (s->stage != SITE_HANDOVER(PAUSING) || body.size != sizeof(report)) {
        return;
    }
    memcpy(&report, body.data, sizeof(report));
    size_t at = 0;
    while (at < s->worker_count &&
           memcmp(s->workers[at].report.process, report.process, sizeof(report.process)) != 0) {
        at++;
    }
    if (at == s->worker_count && !ARRAY_ROOM(s->workers, s->worker_count, s->worker_capacity)) {
        return; /* it reports again */
    }
    s->worker_count += at == s->worker_count;
    s->workers[at] = (struct pausing_worker){report, controller_now(c)};
}

void site_switch_take_logs(struct controller *c, const Weir__ArchiveSync *in)
{
    struct site_switch *s = switch_of(c);
    if (s->stage != SITE_HANDOVER(FROZEN) || in->handover != s->id) {
        return;
    }
    for (size_t i = 0; i < in->n_frozen; i++) {
        const Weir__FrozenLog *told = in->frozen[i];
        struct idmap_node *node = idmap_find(&s->logs, told->shard);
        struct frozen_log *known = node != NULL ? CONTAINER_OF(node, struct frozen_log, by_shard)
                                                : calloc(1, sizeof(*known));
        if (known == NULL) {
            return; /* it reports again */
        }
        if (node == NULL) {
            known->by_shard.key = told->shard;
            idmap_insert(&s->logs, &known->by_shard);
        }
        weir__frozen_log__init(&known->log);
        known->log.shard = told->shard;
        known->log.epoch = told->epoch;
        known->log.end = told->end;
    }
}

/* ---- the facts ---- */

static bool switch_workers_rest(const struct controller *c)
{
    const struct site_switch *s = switch_of(c);
    for (size_t i = 0; i < s->worker_count; i++) {
        if (!s->workers[i].report.rests &&
            controller_now(c) < s->workers[i].heard_ms + SWITCH_WORKER_GONE_MS) {
            return false;
        }
    }
    return true;
}

static bool switch_shard_is_led(const struct controller *c, const struct db_shard *shard)
{
    const struct db_broker *leader = watch_broker(c->watch, shard->leader.broker);
    return (shard->phase == DB_SHARD_ACTIVE || shard->phase == DB_SHARD_SEALED) && leader != NULL &&
           leader->alive && leader->boot == shard->leader_boot &&
           (shard->lineage.state == DB_SHARD_OPEN || shard->lineage.state == DB_SHARD_CLOSED);
}

/* Shards that are not archived come back empty, whatever becomes of them here. */
static void switch_survey_shards(const struct controller *c, struct handover_facts *facts)
{
    size_t count = 0;
    const struct db_shard *const *shards = watch_shards(c->watch, &count);
    facts->shards_are_led = facts->logs_are_stored = true;
    for (size_t i = 0; i < count; i++) {
        const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(shards[i]->id >> 32));
        if (shards[i]->phase == DB_SHARD_DELETED || stream == NULL ||
            archive_local_s(c, stream) == 0) {
            continue;
        }
        struct idmap_node *node = idmap_find(&switch_of(c)->logs, shards[i]->id);
        facts->shards_are_led &= switch_shard_is_led(c, shards[i]);
        facts->logs_are_stored &=
            node != NULL &&
            CONTAINER_OF(node, struct frozen_log, by_shard)->log.epoch == shards[i]->epoch;
    }
}

/* NULL: it is, by the same reports as weirctl site status has. */
static const char *switch_why_standby_is_not_ready(const struct controller *c, const char *name,
                                                   bool reads_store)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__ArchiveStatus status = WEIR__ARCHIVE_STATUS__INIT;
    standby_describe(c, &arena, &status);
    for (size_t i = 0; i < status.n_reports; i++) {
        const Weir__SiteReport *report = status.reports[i];
        if (strcmp(report->name, name) == 0 && report->role != SITE_ROLE(PRIMARY)) {
            const struct readiness readiness = standby_judge(&status, report, reads_store);
            return readiness.troubles != 0 ? readiness.why : NULL;
        }
    }
    return !reads_store ? "no weir-archivist reaches the store: see weirctl archive status"
           : standby_survey(c, &(uint64_t){0}) == NULL
               ? "the active controller has not read the standbys' reports yet: retry"
               : "no standby of that name has reported yet: weirctl site status lists the standbys";
}

static struct handover_facts switch_gather(const struct controller *c,
                                           const Weir__SiteHandover *handover)
{
    const struct site_switch *s = switch_of(c);
    struct handover_facts facts = {
        .stage = (enum handover_stage)handover->stage,
        .stage_ms = controller_now(c) - s->stage_began_ms,
        .fenced_ms = controller_now(c) - s->fenced_ms,
        .is_inherited = handover->id == s->inherited_id,
        /* A switch under way outlasts a short failure of the store. */
        .standby_is_ready = switch_why_standby_is_not_ready(c, handover->to, true) == NULL,
        .workers_rest = switch_workers_rest(c),
        .has_consumers = db_application_count(c->db) > 0 || db_kafka_totals(c->db).groups > 0,
        .state_is_stored = archive_state_index(c) >= s->stage_index};
    switch_survey_shards(c, &facts);
    return facts;
}

/* ---- the duty ---- */

static void switch_propose(struct controller *c, const Weir__SiteHandover *handover,
                           struct handover_step step)
{
    const struct site_switch *s = switch_of(c);
    Weir__SiteHandover next = WEIR__SITE_HANDOVER__INIT;
    next.id = handover->id;
    next.stage = (Weir__SiteHandover__Stage)step.stage;
    next.failure = step.failure;
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    command.action = SITE_ACTION(HAND_OVER);
    command.handover = &next;
    command.from_stage = handover->stage;
    AUTO(free_pointer) void *logs = calloc((size_t)s->logs.count + 1, sizeof(Weir__FrozenLog *));
    if (logs == NULL) {
        return; /* until the next tick */
    }
    command.logs = logs;
    IDMAP_FOR_EACH (node, &s->logs) {
        if (step.stage == HANDOVER_SAVING) {
            command.logs[command.n_logs++] = &CONTAINER_OF(node, struct frozen_log, by_shard)->log;
        }
    }
    site_propose(c, &command);
}

static uint64_t switch_tick(struct controller *c)
{
    const Weir__SiteHandover *handover = site_handover(watch_settings(c->watch));
    if (handover == NULL || handover->stage == SITE_HANDOVER(HANDED)) {
        return 0;
    }
    const struct handover_facts facts = switch_gather(c, handover);
    const struct handover_step step = handover_decide(&facts);
    if (step.stage == facts.stage) {
        return controller_now(c) + SWITCH_TICK_MS;
    }
    switch_propose(c, handover, step);
    return controller_now(c) + (uint64_t)10 * SWITCH_TICK_MS; /* unless it is applied before */
}

static void switch_forget(struct controller *c)
{
    struct site_switch *s = switch_of(c);
    idmap_free_nodes(&s->logs);
    free(s->workers);
    *s = (struct site_switch){0};
}

static void switch_applied(struct controller *c, const struct db_changes *changes)
{
    struct site_switch *s = switch_of(c);
    const Weir__SiteHandover *handover = site_handover(watch_settings(c->watch));
    if (!changes->settings || (handover != NULL && handover->id == s->inherited_id)) {
        return;
    }
    if (handover == NULL || handover->id != s->id) {
        switch_forget(c);
    }
    if (handover != NULL && handover->stage != s->stage) {
        s->id = handover->id;
        s->stage = handover->stage;
        s->stage_began_ms = controller_now(c);
        s->stage_index = db_meta(c->db)->applied_index;
        s->fenced_ms = s->stage == SITE_HANDOVER(DRAINING) ? controller_now(c) : s->fenced_ms;
        duty_at(c, DUTY_SITE_SWITCH, controller_now(c));
    }
}

static uint64_t switch_begin_duty(struct controller *c)
{
    const Weir__SiteHandover *handover = site_handover(watch_settings(c->watch));
    switch_of(c)->inherited_id = handover != NULL ? handover->id : 0;
    return controller_now(c);
}

const struct duty site_switch_duty = {
    .state_bytes = sizeof(struct site_switch),
    .release = switch_forget,
    .begin = switch_begin_duty,
    .tick = switch_tick,
    .applied = switch_applied,
    .end = switch_forget,
};

/* ---- SITE_SWITCH ---- */

static bool switch_has_unarchived(const struct controller *c)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        if (streams[i]->state != DB_STREAM_DELETING && archive_local_s(c, streams[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* NULL: the switch may begin. */
static const char *switch_obstacle(const struct controller *c, const Weir__SiteSwitch *in)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    const Weir__ArchiveSettings *archive = settings->archive;
    if (site_is_standby(settings)) {
        return "this cluster is a standby: run the switch at the primary";
    }
    if (site_was_handed_over(settings)) {
        return "this site has already handed the cluster over: see weirctl site status at the other site";
    }
    if (site_handover(settings) != NULL) {
        return "a switch is already under way, and goes on by itself: see weirctl site status";
    }
    if (site_refusal(settings) != NULL) {
        return site_refusal(settings);
    }
    if (archive == NULL || !archive->covers_all || settings->site == NULL) {
        return "the archive does not cover everything: run weirctl archive set --all";
    }
    if (site_is_new(settings) || db_archive_count(c->db, ARCHIVE_RESTORING) > 0 ||
        (settings->site->is_restored && !site_has_claimed(settings))) {
        return "the cluster is not the primary yet: see weirctl site status";
    }
    if (!in->accept_loss && switch_has_unarchived(c)) {
        return "what weirctl site status names as unprotected would be empty at the other site: "
               "archive it, or pass --accept-loss";
    }
    return switch_why_standby_is_not_ready(c, in->to, archive_has_working_worker(c));
}

static void switch_answer(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    (void)body;
    reply_empty(call);
}

void handle_site_switch(struct controller *c, struct session_call *call, Weir__SiteSwitch *in)
{
    const Weir__Site *site = watch_settings(c->watch)->site;
    if (in->id == 0 || in->to[0] == '\0' || strlen(in->to) > SWITCH_NAME_MAX) {
        session_reply_error(call, STATUS_INVALID, NULL, "a site's name has 1 to %d characters",
                            SWITCH_NAME_MAX);
        return;
    }
    if (site != NULL && site->handover != NULL && site->handover->id == in->id) {
        reply_empty(call);
        return;
    }
    const char *obstacle = switch_obstacle(c, in);
    if (obstacle != NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "cannot switch to %s: %s", in->to,
                            obstacle);
        return;
    }
    Weir__SiteHandover handover = WEIR__SITE_HANDOVER__INIT;
    handover.id = in->id;
    handover.to = in->to;
    handover.stage = SITE_HANDOVER(PAUSING);
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    command.action = SITE_ACTION(HAND_OVER);
    command.handover = &handover;
    command_for_call(c, call, &COMMAND(SITE, site, &command), 1, switch_answer);
}
