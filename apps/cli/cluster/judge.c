#include "apps/cli/cluster/judge.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { REPLICAS = 3, DISK_LOW_PERCENT = 10, CERTIFICATE_DAYS = 30, NAMES_BYTES = 160 };

static const double limit_near = 0.9;
static const uint64_t day_ms = UINT64_C(24) * 60 * 60 * 1000;

__attribute__((format(printf, 4, 5))) static void find(struct judge *judge, bool stops,
                                                       const char *todo, const char *format, ...)
{
    if (judge->count == JUDGE_FINDINGS_MAX) {
        judge->left_out++;
        return;
    }
    struct judge_finding *finding = &judge->finding[judge->count++];
    va_list arguments;
    va_start(arguments, format);
    finding->stops = stops;
    (void)vsnprintf(finding->what, sizeof(finding->what), format, arguments);
    (void)snprintf(finding->todo, sizeof(finding->todo), "%s", todo);
    va_end(arguments);
}

static void add_name(char names[NAMES_BYTES], const char *name)
{
    size_t size = strlen(names);
    (void)snprintf(names + size, NAMES_BYTES - size, "%s%s", size > 0 ? ", " : "", name);
}

/* ---- the controllers' word ---- */

bool judge_is_away(const struct weir_cluster *cluster, const struct weir_broker_status *broker)
{
    /* Only the active controller has sessions with brokers. */
    bool is_known = cluster->active_controller != 0;
    return !broker->alive || (is_known && (!broker->session || broker->held));
}

/* "X is away", "X, Y are away"; "" when nobody is. */
struct away {
    char names[NAMES_BYTES];
    size_t count;
    bool held;
};

static struct away who_is_away(const struct weir_cluster *cluster)
{
    struct away away = {.names = ""};
    for (size_t i = 0; i < cluster->broker_count; i++) {
        if (judge_is_away(cluster, &cluster->brokers[i])) {
            away.count++;
            add_name(away.names, cluster->brokers[i].name);
            away.held = away.held || cluster->brokers[i].held;
        }
    }
    return away;
}

static void judge_lost_shards(struct judge *judge, const struct weir_cluster *cluster,
                              const struct away *away)
{
    char todo[JUDGE_TEXT_BYTES], which[64];
    uint32_t lost = cluster->shards_without_majority, all = cluster->shards;
    (void)snprintf(todo, sizeof(todo), "start %s again%s", away->names,
                   away->count > 1 ? ": each one that is back brings back some of them" : "");
    (void)snprintf(which, sizeof(which),
                   lost == all ? "none of %u shards takes" : "%u of %u shards take no",
                   lost == all ? all : lost, all);
    if (away->count == 0) {
        find(judge, true, "see 'weirctl health': names that do not resolve, or a firewall",
             "%s records: the brokers do not reach each other", which);
        return;
    }
    find(judge, true, todo, "%s records: %s %s away", which, away->names,
         away->count == 1 ? "is" : "are");
}

static void judge_shards(struct judge *judge, const struct weir_cluster *cluster)
{
    const struct away away = who_is_away(cluster);
    char todo[JUDGE_TEXT_BYTES];
    if (cluster->shards_without_majority > 0) {
        judge_lost_shards(judge, cluster, &away);
        return;
    }
    if (cluster->shards_without_leader > 0) {
        find(judge, true,
             away.held ? "if the silent broker is dead for good: weirctl cluster consent-failover"
                       : "wait some seconds; if it stays, see the log of the active controller",
             "%u of %u shards have no leader, and take no records", cluster->shards_without_leader,
             cluster->shards);
    }
    if (away.count == 1) {
        (void)snprintf(todo, sizeof(todo),
                       "start it, or have its replicas made elsewhere: weirctl broker replace %s",
                       away.names);
        find(judge, false, todo, "%s is away: shards lack a replica", away.names);
    } else if (away.count > 1) {
        (void)snprintf(todo, sizeof(todo), "start %s again", away.names);
        find(judge, false, todo, "%s are away: shards lack a replica, and one more loss stops some",
             away.names);
    }
}

static void judge_disk(struct judge *judge, const struct weir_broker_status *broker)
{
    if (strcmp(broker->disk_state, "full") == 0) {
        find(judge, true, "shorten the retention of a large stream, or add a broker",
             "%s refuses records: its disk is full", broker->name);
    } else if (strcmp(broker->disk_state, "out") == 0) {
        find(judge, false, "replace the disk, and start the broker with an empty directory",
             "%s has lost its disk: a read or write failed", broker->name);
    } else if (broker->disk_bytes > 0 &&
               broker->disk_free_bytes < broker->disk_bytes / 100 * DISK_LOW_PERCENT) {
        find(judge, false, "shorten the retention of a large stream, or add a broker",
             "%s has %" PRIu64 " percent of its disk free", broker->name,
             broker->disk_free_bytes * 100 / broker->disk_bytes);
    }
}

static void judge_broker(struct judge *judge, const struct weir_cluster *cluster,
                         const struct weir_broker_status *broker)
{
    if (judge_is_away(cluster, broker) || !broker->session) {
        return; /* said for all of them together */
    }
    judge_disk(judge, broker);
    if (strcmp(broker->unfit, "clock off") == 0) {
        find(judge, false, "set its clock, and have it kept (chrony, systemd-timesyncd)",
             "%s: its clock is off by %" PRIi64 " ms, so it leads nothing", broker->name,
             broker->clock_offset_ms);
    } else if (broker->unfit[0] != '\0' && strcmp(broker->unfit, "disk full") != 0) {
        find(judge, false, "look for what else uses that machine or disk", "%s leads nothing: %s",
             broker->name, broker->unfit);
    }
    if (broker->holes > 0) {
        find(judge, true, "start the brokers that are away: theirs may be whole",
             "%s has %u damaged replicas that no other one can repair now", broker->name,
             broker->holes);
    }
}

static void judge_zones(struct judge *judge, const struct weir_cluster *cluster)
{
    size_t zones = 0;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        bool known = false;
        for (size_t j = 0; j < i; j++) {
            known = known || strcmp(cluster->brokers[i].zone, cluster->brokers[j].zone) == 0;
        }
        zones += known ? 0 : 1;
    }
    if (cluster->broker_count >= REPLICAS && zones < REPLICAS) {
        find(judge, false, "give the brokers of each rack or room a zone of their own",
             "the brokers are in %zu zone%s: the loss of one may stop shards", zones,
             zones == 1 ? "" : "s");
    } else if (cluster->broker_count < REPLICAS) {
        find(judge, true, "start more brokers", "there are %zu brokers; a stream needs three",
             cluster->broker_count);
    }
}

static void judge_controllers(struct judge *judge, const struct weir_cluster *cluster)
{
    if (cluster->active_controller == 0) {
        char todo[JUDGE_TEXT_BYTES], away[NAMES_BYTES] = "";
        for (size_t i = 0; i < cluster->controller_count; i++) {
            if (strcmp(cluster->controllers[i].state, "unreachable") == 0) {
                add_name(away, cluster->controllers[i].name);
            }
        }
        (void)snprintf(todo, sizeof(todo), "start %s again: a majority has to run",
                       away[0] != '\0' ? away : "those that are away");
        find(judge, true, todo,
             "no controller is active: nothing can be changed, and no shard gets a new leader");
    }
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_controller_status *controller = &cluster->controllers[i];
        if (cluster->active_controller != 0 && strcmp(controller->state, "unreachable") == 0) {
            find(judge, false, "start it, or replace it: weirctl controller replace",
                 "%s is away: after one more loss nothing may be changed", controller->name);
        }
        if (controller->differs) {
            find(judge, false, "replace it by a new one with an empty directory",
                 "%s has another state than the active controller", controller->name);
        }
        if (controller->closed_secrets > 0) {
            find(judge, true, "give it the cluster-key-file of the other controllers",
                 "%s does not open %u secrets of the cluster: access keys and encrypted streams "
                 "fail",
                 controller->name, controller->closed_secrets);
        }
    }
}

void judge_cluster(struct judge *judge, const struct weir_cluster *cluster)
{
    judge_shards(judge, cluster);
    judge_controllers(judge, cluster);
    for (size_t i = 0; i < cluster->broker_count; i++) {
        judge_broker(judge, cluster, &cluster->brokers[i]);
    }
    judge_zones(judge, cluster);
}

/* ---- what others say ---- */

void judge_process(struct judge *judge, const char *name, const char *host, unsigned port,
                   const struct weir_process_answer *answer)
{
    if (answer->error.status != WEIR_OK) {
        find(judge, strncmp(name, "broker", 6) == 0,
             "clients have to reach every broker: its advertised-host must resolve here, and no "
             "firewall may be between",
             "%s cannot be reached from here at %s:%u: %s", name, host, port,
             answer->error.text[0] != '\0' ? answer->error.text
                                           : weir_status_text(answer->error.status));
    } else if (!answer->ready) {
        find(judge, false, "it may only have started; else its log says more",
             "%s is not ready: %s", name, answer->why);
    }
}

void judge_apps(struct judge *judge, const struct weir_apps *apps)
{
    for (size_t i = 0; i < apps->app_count; i++) {
        const struct weir_app *app = &apps->apps[i];
        if (app->unowned > 0) {
            find(judge, true,
                 "start its workers, or forget it: weirctl app delete; records go when their "
                 "retention is over",
                 "application %s reads nothing of %u of %u shards: it has %u workers", app->name,
                 app->unowned, app->leases, app->workers);
        }
    }
}

void judge_certificate(struct judge *judge, const char *whose, uint64_t end_ms, uint64_t now_ms)
{
    if (end_ms <= now_ms) {
        find(judge, true, "make a new one: weirctl certificates", "the certificate of %s has ended",
             whose);
    } else if (end_ms - now_ms < CERTIFICATE_DAYS * day_ms) {
        find(judge, false, "make a new one: weirctl certificates; processes read it by themselves",
             "the certificate of %s ends in %" PRIu64 " days", whose, (end_ms - now_ms) / day_ms);
    }
}

void judge_limit(struct judge *judge, const char *where, const char *limit, double used)
{
    if (used >= limit_near) {
        char todo[JUDGE_TEXT_BYTES];
        (void)snprintf(todo, sizeof(todo), "use less of it, or raise %s (docs/configuration.md)",
                       limit);
        find(judge, used >= 1, todo, "%s: %.0f percent of %s are used", where, used * 100, limit);
    }
}

bool judge_stops(const struct judge *judge)
{
    for (size_t i = 0; i < judge->count; i++) {
        if (judge->finding[i].stops) {
            return true;
        }
    }
    return false;
}

bool judge_worst(const struct weir_cluster *cluster, char *out, size_t size)
{
    static struct judge judge; /* too large for the stack */
    judge = (struct judge){0};
    judge_cluster(&judge, cluster);
    size_t i = 0;
    while (i < judge.count && !judge.finding[i].stops) {
        i++;
    }
    if (i < judge.count) {
        (void)snprintf(out, size, "%s: %s", judge.finding[i].what, judge.finding[i].todo);
    }
    return i < judge.count;
}
