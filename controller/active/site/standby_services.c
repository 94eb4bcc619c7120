/* What this site serves, and when its directories that were set aside expire
 * (docs/internals/archive.md, A76 and A77). A primary keeps its services in its settings, so that they
 * reach its standbys with each state. */
#include "base/cleanup.h"
#include "base/json_reader.h"
#include "base/json_tree.h"
#include "base/limits.h"
#include "base/minmax.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/site/internal.h"
#include "lib/delivery/spec/heartbeat.h"
#include "proto/schema/command_version.h"
#include "proto/schema/site_services.h"

enum {
    SERVICES_TICK_MS = 1000,
    WORKER_RUNS_MS = 10000,        /* after its last heartbeat */
    WORKER_NEEDED_MS = 15 * 60000, /* likewise: an outage at the primary excuses no standby */
    BYTES_EVERY_MS = 10000,
    BYTES_STEP = 1 << 20, /* a smaller change is not stored, nor one of less than an eighth */
    EXPIRE_MS_MAX = 3600 * 1000,
};

static const struct {
    const char *program;
    enum site_service service;
} workers[] = {{"weir-delivery", SERVICE_DELIVERY}, {"weir-analyst", SERVICE_ANALYST}};

enum { WORKER_KINDS = sizeof(workers) / sizeof(workers[0]) };

/* Times are controller_now(). */
struct site_services {
    uint64_t began_ms, counted_ms;
    uint64_t heard_ms[WORKER_KINDS]; /* 0: never */
    Weir__SiteServices has;
};

static struct site_services *services_of(const struct controller *c)
{
    return duty_state(c, DUTY_SITE_SERVICES);
}

/* ---- what runs ---- */

void site_take_heartbeat(struct controller *c, struct bytes body)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct node *tree = NULL;
    if (body.size <= HEARTBEAT_ID_BYTES ||
        node_parse(&arena, bytes_of(body.data + HEARTBEAT_ID_BYTES, body.size - HEARTBEAT_ID_BYTES),
                   JSON_DEPTH_MAX, &tree, &(struct error){0}) != STATUS_OK) {
        return;
    }
    const struct node *program = node_get(tree, "program");
    for (size_t i = 0; program != NULL && i < WORKER_KINDS; i++) {
        if (bytes_equal(program->text, bytes_of_string(workers[i].program))) {
            services_of(c)->heard_ms[i] = controller_now(c);
        }
    }
}

static uint32_t running_workers(const struct controller *c)
{
    uint32_t running = 0;
    for (size_t i = 0; i < WORKER_KINDS; i++) {
        uint64_t heard_ms = services_of(c)->heard_ms[i];
        running |= heard_ms != 0 && controller_now(c) < heard_ms + WORKER_RUNS_MS
                       ? (uint32_t)workers[i].service
                       : 0;
    }
    return running;
}

/* Groups that share a filesystem count once. */
static uint64_t broker_room(const Weir__BrokerBeat *beat)
{
    uint64_t room = 0;
    for (size_t i = 0; i < beat->n_disks; i++) {
        const Weir__DiskStatus *disk = beat->disks[i];
        bool counts = strcmp(disk->state, "ok") == 0;
        for (size_t k = 0; k < i; k++) {
            counts &= beat->disks[k]->filesystem != disk->filesystem ||
                      strcmp(beat->disks[k]->state, "ok") != 0;
        }
        room += counts ? disk->free_bytes - min_u64(disk->free_bytes, disk->reserve_bytes) : 0;
    }
    return room;
}

/* A broker holds one replica of a shard at most. So brokers with 10, 10 and 1 GB have room for 1 GB. */
Weir__SiteServices *site_services_now(const struct controller *c)
{
    Weir__SiteServices *has = &services_of(c)->has;
    uint64_t total = 0, most = 0, second = 0;
    weir__site_services__init(has);
    has->of_all = UINT32_MAX;
    LIST_FOR_EACH (node, &c->clients) {
        const struct client *client = CONTAINER_OF(node, struct client, node);
        if (client->broker != 0 && client->beat->sequence != 0) {
            uint64_t room = broker_room(client->beat);
            has->of_some |= client->beat->protocols;
            has->of_all &= client->beat->protocols;
            total += room;
            second = max_u64(second, min_u64(most, room));
            most = max_u64(most, room);
        }
    }
    has->of_all &= has->of_some;
    has->of_some |= running_workers(c);
    has->bytes =
        min_u64(min_u64(total / REPLICAS_PER_SHARD, (total - most) / 2), total - most - second);
    return has;
}

/* ---- what a primary stores ---- */

static bool all_brokers_beat(const struct controller *c)
{
    size_t count = 0;
    const struct db_broker *rows = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const struct client *client = brokers_client(c, rows[i].id);
        if (rows[i].mode != DB_BROKER_REMOVED && (client == NULL || client->beat->sequence == 0)) {
            return false;
        }
    }
    return true;
}

static uint64_t held_bytes(const struct controller *c, uint64_t stored)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    uint64_t total = 0;
    bool is_whole = true;
    for (size_t i = 0; i < count; i++) {
        uint64_t bytes = 0;
        is_whole &= sizes_of_stream(c, streams[i], &bytes);
        total += bytes;
    }
    uint64_t step = max_u64(stored / 8, BYTES_STEP);
    return total > stored + step || (is_whole && total + step < stored) ? total : stored;
}

/* A44. A silent standby may take over too, so it counts until its report is deleted. */
static bool is_followed(const struct controller *c, const Weir__SiteServices *stored)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__ArchiveStatus status = WEIR__ARCHIVE_STATUS__INIT;
    standby_describe(c, &arena, &status);
    bool is_known =
        standby_survey(c, &(uint64_t){0}) != NULL && !status.reports_are_old && !arena.failed;
    bool has_standby = !is_known && (stored->of_some & SERVICE_FOLLOWED) != 0;
    for (size_t i = 0; i < status.n_reports; i++) {
        has_standby |= status.reports[i]->role != SITE_ROLE(PRIMARY);
    }
    return has_standby && status.settings != NULL && status.settings->max_behind_ms == 0;
}

bool standby_will_limit_writes(const struct controller *c)
{
    return archive_settings(c) != NULL && is_followed(c, &(Weir__SiteServices){0});
}

/* A service counts at once, and goes only when it is surely gone. */
static void store_services(struct controller *c, const Weir__SiteServices *stored)
{
    static const Weir__SiteServices none = WEIR__SITE_SERVICES__INIT;
    struct site_services *s = services_of(c);
    const Weir__SiteServices *old = stored != NULL ? stored : &none;
    Weir__SiteServices next = *site_services_now(c);
    if (!all_brokers_beat(c)) {
        next.of_some |= old->of_some & ~(uint32_t)(SERVICE_WORKERS | SERVICE_FOLLOWED);
        next.of_all = old->of_all;
    }
    for (size_t i = 0; i < WORKER_KINDS; i++) {
        if (controller_now(c) < max_u64(s->heard_ms[i], s->began_ms) + WORKER_NEEDED_MS) {
            next.of_some |= old->of_some & (uint32_t)workers[i].service;
        }
    }
    next.of_some |= is_followed(c, old) ? (uint32_t)SERVICE_FOLLOWED : 0;
    next.bytes = old->bytes;
    if (controller_now(c) >= s->counted_ms + BYTES_EVERY_MS) {
        s->counted_ms = controller_now(c);
        next.bytes = held_bytes(c, old->bytes);
    }
    if (stored == NULL || next.of_some != old->of_some || next.of_all != old->of_all ||
        next.bytes != old->bytes) {
        Weir__CmdSite command = WEIR__CMD_SITE__INIT;
        command.action = SITE_ACTION(SERVE);
        command.services = &next;
        site_propose(c, &command);
    }
}

/* ---- directories that were set aside ---- */

/* But for room, which those directories may be taking. */
static bool has_ready_standby(const struct controller *c)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__ArchiveStatus status = WEIR__ARCHIVE_STATUS__INIT;
    standby_describe(c, &arena, &status);
    Weir__SiteReport **reports = status.own_report != NULL ? &status.own_report : status.reports;
    for (size_t i = 0; i < (status.own_report != NULL ? 1 : status.n_reports); i++) {
        unsigned troubles =
            standby_judge(&status, reports[i], archive_has_working_worker(c)).troubles;
        if ((troubles & ~(unsigned)STANDBY_NO_ROOM) == 0 && !reports[i]->is_behind) {
            return true;
        }
    }
    return false;
}

static bool has_set_aside(const Weir__SiteHome *home)
{
    bool has = false;
    for (size_t i = 0; home != NULL && i < home->n_given_up; i++) {
        has |= home->given_up[i]->keeps_data;
    }
    return has;
}

static void expire_set_aside(struct controller *c, const Weir__Site *site)
{
    const Weir__SiteSurvey *survey = standby_survey(c, &(uint64_t){0});
    uint64_t keep_ms = archive_settings(c) != NULL ? archive_settings(c)->keep_ms
                       : survey != NULL            ? survey->keep_ms
                                                   : 0;
    uint64_t now_ms = controller_clock_ms(c), expired_ms = now_ms - min_u64(now_ms, keep_ms);
    if (keep_ms != 0 && has_set_aside(site->home) &&
        expired_ms > site->aside_expired_ms + min_u64(keep_ms / 4, EXPIRE_MS_MAX) &&
        expiry_clock_is_confirmed(c, now_ms) && has_ready_standby(c)) {
        Weir__CmdSite command = WEIR__CMD_SITE__INIT;
        command.action = SITE_ACTION(TIDY);
        command.aside_expired_ms = expired_ms;
        command_of_ours(c, &COMMAND(SITE, site, &command), 1);
    }
}

/* ---- the duty ---- */

static uint64_t services_tick(struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    const Weir__Site *site = settings->site;
    if (site == NULL || settings->command_version < COMMAND_VERSION_9) {
        return 0;
    }
    bool is_open = site->fence == SITE_FENCE(OPEN) && site_handover(settings) == NULL;
    if (is_open && site->line != 0) {
        store_services(c, site->services);
    }
    if ((is_open || site->fence == SITE_FENCE(STANDBY)) && !db_is_to_be_renewed(c->db)) {
        expire_set_aside(c, site);
    }
    return controller_now(c) + SERVICES_TICK_MS;
}

static uint64_t services_begin(struct controller *c)
{
    *services_of(c) = (struct site_services){.began_ms = controller_now(c)};
    return controller_now(c) + SERVICES_TICK_MS;
}

static void services_applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->settings || changes->renewed) {
        duty_by(c, DUTY_SITE_SERVICES, controller_now(c) + SERVICES_TICK_MS);
    }
}

const struct duty site_services_duty = {
    .state_bytes = sizeof(struct site_services),
    .begin = services_begin,
    .tick = services_tick,
    .applied = services_applied,
};
