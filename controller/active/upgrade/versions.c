/* The end of an upgrade: records the version of commands that the cluster writes from then on.
 *
 * That closes the way back, and lets the release's breaks take effect. So it happens by itself only
 * if nothing of the earlier release remains, no controller has hold-upgrade, and no break affects
 * this cluster (breaks.h). Otherwise it waits for UPGRADE_FINISH. */
#include <string.h>

#include "base/cleanup.h"
#include "base/config.h"
#include "base/formats.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"
#include "controller/active/site/site.h"
#include "controller/active/upgrade/breaks.h"
#include "controller/active/upgrade/upgrade.h"
#include "controller/context/rights.h"
#include "proto/schema/command_version.h"
#include "proto/schema/upgrade.pb-c.h"

#define STAGE(name) WEIR__UPGRADE_STATUS__STAGE__##name

enum {
    CHECK_EVERY_MS = 250,
    SURVEY_EVERY_MS = 2000,
    SETTLE_MS = 10000, /* in which a worker finds a new active controller, or starts again */
    REMAINING_MAX = 64,
};

struct versions {
    uint64_t hindered_ms; /* when something last kept the upgrade from finishing by itself */
};

static uint32_t recorded_version(const struct controller *c)
{
    return watch_settings(c->watch)->command_version;
}

bool versions_reach_oldest(struct controller *c)
{
    if (!db_meta(c->db)->has_cluster || recorded_version(c) >= OLDEST_PEER_COMMANDS) {
        return true;
    }
    if (!commands_are_under_way(c)) {
        trace(TRACE_INFO, "upgrade",
              "migrating the metadata: releases before 1.3 cannot use it afterwards");
        settings_propose_version(c, OLDEST_PEER_COMMANDS);
    }
    return false;
}

/* ---- what keeps an upgrade from finishing ---- */

struct survey {
    struct arena arena;
    Weir__UpgradeStatus status;
    uint32_t older[RAFT_NODE_SERVERS_MAX], holding[RAFT_NODE_SERVERS_MAX];
    char *remaining[REMAINING_MAX];
};

static void survey_release(struct survey *s)
{
    arena_release(&s->arena);
}

/* A worker has several sessions, and is named once. */
static void add_remaining(struct survey *s, struct bytes sentence)
{
    char *text = (char *)(uintptr_t)sentence.data;
    bool is_new = text != NULL && s->status.n_remaining < REMAINING_MAX;
    for (size_t i = 0; is_new && i < s->status.n_remaining; i++) {
        is_new = strcmp(s->remaining[i], text) != 0;
    }
    if (is_new) {
        s->remaining[s->status.n_remaining++] = text;
    }
}

static void survey_controllers(const struct controller *c, struct survey *s)
{
    const struct gate *gate = controller_members(c);
    Weir__UpgradeStatus *status = &s->status;
    for (uint32_t i = 0; i < gate->count; i++) {
        status->newest = (uint32_t)max_u64(status->newest, gate->member[i].version);
    }
    for (uint32_t i = 0; i < gate->count; i++) {
        const struct gate_member *member = &gate->member[i];
        if (member->id == gate->self ? FORMAT_COMMAND < status->newest
                                     : gate_is_older(gate, member, status->newest)) {
            s->older[status->n_older++] = member->id;
        }
        if (member->holds) {
            s->holding[status->n_holding++] = member->id;
        }
    }
}

/* False: one that runs has the earlier release, or has not said which it has. */
static bool survey_brokers(const struct controller *c, struct survey *s)
{
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    bool have_all_been_new = watch_settings(c->watch)->brokers_version >= FORMAT_COMMAND;
    for (size_t i = 0; i < count; i++) {
        const struct client *client = brokers_client(c, brokers[i].id);
        if (client != NULL ? session_commands(client->session) < FORMAT_COMMAND
                           : brokers[i].alive) {
            return false;
        }
        if (client == NULL && brokers[i].mode != DB_BROKER_REMOVED && !have_all_been_new) {
            add_remaining(s, arena_format(&s->arena,
                                          "broker-%u is down, and may have the earlier release",
                                          brokers[i].id));
        }
    }
    return true;
}

/* `release` is a number such as "1.3.0", which other words may follow. */
static bool is_earlier(const struct controller *c, const char *release)
{
    return c->options.spec != NULL && strverscmp(release, c->options.spec->version) < 0;
}

static void survey_workers(const struct controller *c, struct survey *s)
{
    LIST_FOR_EACH (node, &c->clients) {
        const struct session *session = CONTAINER_OF(node, struct client, node)->session;
        const char *software = session_software(session);
        const char *release = software + strcspn(software, "0123456789");
        if (session_peer(session)->role == RPC_ROLE_WORKER && is_earlier(c, release)) {
            add_remaining(s, arena_format(&s->arena, "worker %s runs release %s",
                                          session_peer(session)->name, release));
        }
    }
}

static void survey_standbys(const struct controller *c, struct survey *s)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    const Weir__SiteSurvey *found = standby_survey(c, &(uint64_t){0});
    if (settings->archive == NULL || site_is_standby(settings)) {
        return;
    }
    if (found == NULL || (found->error[0] != '\0' && found->n_reports == 0)) {
        add_remaining(s, bytes_of_string("no weir-archivist has looked for standbys in the store"));
        return;
    }
    for (size_t i = 0; i < found->n_reports; i++) {
        const Weir__SiteReport *report = found->reports[i];
        if (report->role != SITE_ROLE(PRIMARY) && !standby_is_own(c, report) &&
            is_earlier(c, report->release)) {
            add_remaining(s, arena_format(&s->arena, "the standby %s runs release %s", report->name,
                                          report->release));
        }
    }
}

static void survey_take(struct controller *c, struct survey *s)
{
    Weir__UpgradeStatus *status = &s->status;
    weir__upgrade_status__init(status);
    status->reached = recorded_version(c);
    status->newest = FORMAT_COMMAND;
    status->older = s->older;
    status->holding = s->holding;
    status->remaining = s->remaining;
    survey_controllers(c, s);
    if (status->reached >= FORMAT_COMMAND) {
        status->stage = status->reached >= status->newest ? STAGE(FINISHED) : STAGE(SERVERS);
        return;
    }
    bool are_servers_new = survey_brokers(c, s) && status->n_older == 0;
    survey_workers(c, s);
    survey_standbys(c, s);
    const struct breaks breaks = breaks_find(c, &s->arena);
    status->breaks = breaks.list;
    status->n_breaks = breaks.listed;
    status->break_count = breaks.count;
    bool asks = status->n_holding + status->n_remaining + breaks.count > 0 || s->arena.failed;
    status->stage = !are_servers_new ? STAGE(SERVERS) : asks ? STAGE(ASKS) : STAGE(SETTLES);
}

/* ---- the duty ---- */

static uint64_t tick(struct controller *c)
{
    struct versions *versions = duty_state(c, DUTY_VERSIONS);
    uint64_t now = controller_now(c);
    if (recorded_version(c) >= FORMAT_COMMAND) {
        return 0;
    }
    if (!db_meta(c->db)->has_cluster) {
        return now + CHECK_EVERY_MS;
    }
    AUTO(survey_release) struct survey survey = {0};
    survey_take(c, &survey);
    /* A restored backup may still lack resources that a break affects. */
    if (survey.status.stage != STAGE(SETTLES) || controller_awaits_escrow(c)) {
        versions->hindered_ms = now;
    } else if (now >= versions->hindered_ms + SETTLE_MS) {
        settings_propose_version(c, FORMAT_COMMAND);
    }
    return now + SURVEY_EVERY_MS;
}

static uint64_t begin(struct controller *c)
{
    struct versions *versions = duty_state(c, DUTY_VERSIONS);
    versions->hindered_ms = controller_now(c);
    command_version_reach(c, recorded_version(c));
    return controller_now(c) + 1;
}

static void on_applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->settings) {
        command_version_reach(c, recorded_version(c));
    }
}

const struct duty versions_duty = {.state_bytes = sizeof(struct versions),
                                   .begin = begin,
                                   .tick = tick,
                                   .applied = on_applied};

/* ---- the calls ---- */

void handle_upgrade_status(struct controller *c, struct session_call *call, Weir__Empty *in)
{
    (void)in;
    AUTO(survey_release) struct survey survey = {0};
    survey_take(c, &survey);
    if (survey.arena.failed) {
        reply_no_memory(call);
        return;
    }
    if (!rights_probe(c, call, ACCESS_weir_OperateCluster, access_cluster)) {
        survey.status.n_breaks = 0; /* they name everybody's resources */
    }
    reply_message(call, &survey.status.base);
}

/* True: a server could not follow the newest formats, and the call has been answered. */
static bool refuses_for_older_server(struct controller *c, struct session_call *call)
{
    const struct gate *gate = controller_members(c);
    for (uint32_t i = 0; i < gate->count; i++) {
        if (gate->member[i].version > FORMAT_COMMAND) {
            session_reply_error(call, STATUS_UNSUPPORTED, NULL,
                                "controller-%u runs an older version: upgrade it first",
                                gate->self);
            return true;
        }
    }
    const struct gate_member *holder = gate_holder(gate, FORMAT_COMMAND);
    if (holder != NULL && gate_is_older(gate, holder, FORMAT_COMMAND)) {
        char why[GATE_TEXT_BYTES];
        gate_text(gate, FORMAT_COMMAND, why);
        session_reply_error(call, STATUS_UNSUPPORTED, NULL, "%s", why);
        return true;
    }
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const struct client *client = brokers_client(c, brokers[i].id);
        if (client != NULL && session_commands(client->session) < FORMAT_COMMAND) {
            session_reply_error(call, STATUS_UNSUPPORTED, NULL,
                                "broker-%u runs an older version: upgrade it first", brokers[i].id);
            return true;
        }
        if (client == NULL && brokers[i].alive) { /* it is about to register */
            session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                                "broker-%u has not yet said which version it runs", brokers[i].id);
            return true;
        }
    }
    return false;
}

static void answer_finished(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    (void)body;
    reply_empty(call);
}

void handle_upgrade_finish(struct controller *c, struct session_call *call, Weir__Empty *in)
{
    (void)in;
    if (refuses_for_older_server(c, call)) {
        return;
    }
    if (recorded_version(c) >= FORMAT_COMMAND) {
        reply_empty(call);
        return;
    }
    Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
    reached.version = FORMAT_COMMAND;
    command_for_call(c, call, &COMMAND(VERSION_REACHED, version_reached, &reached), 1,
                     answer_finished);
}
