#include "apps/cli/cluster/judge.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/text.h"

enum {
    REPLICAS = 3,
    DISK_LOW_PERCENT = 10,
    CERTIFICATE_DAYS = 30,
    EXPIRY_PERCENT = 80, /* of the retention: an unread record of that age is a problem */
    NAMES_BYTES = 160,
    DURATION_BYTES = 32,
};

enum severity { WARNING, PROBLEM, OUTAGE };

static const char new_certificate[] =
    "renew it with weirctl certificates; processes reload it automatically";
static const double limit_near = 0.9;
static const uint64_t day_ms = UINT64_C(24) * 60 * 60 * 1000;

__attribute__((format(printf, 4, 5))) static void find(struct judge *judge, enum severity severity,
                                                       const char *todo, const char *format, ...)
{
    if (judge->count == JUDGE_FINDINGS_MAX) {
        judge->left_out++;
        return;
    }
    struct judge_finding *finding = &judge->finding[judge->count++];
    va_list arguments;
    va_start(arguments, format);
    finding->is_problem = severity != WARNING;
    finding->stops = severity == OUTAGE;
    (void)vsnprintf(finding->what, sizeof(finding->what), format, arguments);
    (void)snprintf(finding->todo, sizeof(finding->todo), "%s", todo);
    va_end(arguments);
}

static void add_name(char names[NAMES_BYTES], const char *name)
{
    size_t size = strlen(names);
    (void)snprintf(names + size, NAMES_BYTES - size, "%s%s", size > 0 ? ", " : "", name);
}

/* "13 s", "5 minutes", "9 days": in the largest unit of which there are two. */
static void duration_text(uint64_t ms, char out[DURATION_BYTES])
{
    static const struct {
        uint64_t ms;
        const char *name;
    } units[] = {{86400000, "days"}, {3600000, "hours"}, {60000, "minutes"}, {1000, "s"}};
    size_t i = 0;
    while (i + 1 < sizeof(units) / sizeof(units[0]) && ms < 2 * units[i].ms) {
        i++;
    }
    (void)snprintf(out, DURATION_BYTES, "%" PRIu64 " %s", ms / units[i].ms, units[i].name);
}

/* ---- the controllers' word ---- */

bool judge_is_away(const struct weir_cluster *cluster, const struct weir_broker_status *broker)
{
    /* Only the active controller has sessions with brokers. */
    bool is_known = cluster->active_controller != 0;
    return !broker->alive || (is_known && (!broker->session || broker->held));
}

bool judge_has_expired(const struct weir_cluster *cluster, size_t broker, uint64_t now_ms)
{
    uint64_t end_ms =
        cluster->broker_details == NULL ? 0 : cluster->broker_details[broker].certificate_end_ms;
    return end_ms != 0 && end_ms <= now_ms;
}

static bool has_no_replicas(const struct weir_cluster *cluster, size_t broker)
{
    return cluster->broker_details != NULL &&
           cluster->broker_details[broker].assigned_replicas == 0;
}

static bool is_leaving(const struct weir_cluster *cluster, size_t broker)
{
    return cluster->broker_details != NULL &&
           cluster->broker_details[broker].mode != WEIR_BROKER_NORMAL;
}

/* The brokers that are away and that shards miss. */
struct away {
    char names[NAMES_BYTES];
    size_t count;
    bool held, is_replaced;
    bool is_reached; /* one of them, by other brokers */
};

static struct away who_is_away(const struct weir_cluster *cluster)
{
    struct away away = {.names = ""};
    for (size_t i = 0; i < cluster->broker_count; i++) {
        if (judge_is_away(cluster, &cluster->brokers[i]) && !has_no_replicas(cluster, i)) {
            away.count++;
            away.is_replaced = cluster->broker_details != NULL &&
                               cluster->broker_details[i].mode == WEIR_BROKER_REPLACED;
            add_name(away.names, cluster->brokers[i].name);
            away.held = away.held || cluster->brokers[i].held;
            away.is_reached = away.is_reached || cluster->brokers[i].isolated_ms != 0;
        }
    }
    return away;
}

static void judge_lost_shards(struct judge *judge, const struct weir_cluster *cluster,
                              const struct away *away, uint32_t lost)
{
    char todo[JUDGE_TEXT_BYTES], which[64];
    uint32_t all = cluster->shards;
    (void)snprintf(todo, sizeof(todo), "start %s again%s", away->names,
                   away->count > 1 ? ": each one restores some of the shards" : "");
    (void)snprintf(which, sizeof(which),
                   lost == all ? "none of %u shards takes" : "%u of %u shards take no",
                   lost == all ? all : lost, all);
    if (away->count == 0) {
        find(judge, OUTAGE, "see 'weirctl health': names that do not resolve, or a firewall",
             "%s records: the brokers cannot reach each other", which);
        return;
    }
    find(judge, OUTAGE, todo, "%s records: %s %s down", which, away->names,
         away->count == 1 ? "is" : "are");
}

static void judge_shards(struct judge *judge, const struct weir_cluster *cluster)
{
    const struct away away = who_is_away(cluster);
    char todo[JUDGE_TEXT_BYTES];
    if (cluster->shards_without_majority > 0) {
        judge_lost_shards(judge, cluster, &away, cluster->shards_without_majority);
        return;
    }
    /* A broker whose failover is held keeps its leaderships, but one broker is no majority. */
    if (cluster->active_controller != 0 && cluster->shards > 0 && away.count > 1 &&
        away.count + 1 == cluster->broker_count && !away.is_reached) {
        judge_lost_shards(judge, cluster, &away, cluster->shards);
        return;
    }
    if (cluster->shards_without_leader > 0) {
        find(judge, OUTAGE,
             away.held
                 ? "if the unreachable broker has really failed: weirctl cluster consent-failover"
                 : "wait a few seconds; if it persists, see the log of the active controller",
             "%u of %u shards have no leader, and take no records", cluster->shards_without_leader,
             cluster->shards);
    }
    if (away.count == 1 && away.is_replaced) {
        find(judge, WARNING, "wait: weirctl moves list shows the progress, or what blocks it",
             "%s is down and is being replaced: shards are under-replicated", away.names);
    } else if (away.count == 1) {
        (void)snprintf(todo, sizeof(todo),
                       "start it, or rebuild its replicas elsewhere: weirctl broker replace %s",
                       away.names);
        find(judge, WARNING, todo, "%s is down: shards are under-replicated", away.names);
    } else if (away.count > 1) {
        (void)snprintf(todo, sizeof(todo), "start %s again", away.names);
        find(judge, WARNING, todo,
             "%s are down: shards are under-replicated, and another failure stops some",
             away.names);
    }
}

/* Shards go on without one broker. Without two, those with a replica on both stop. */
static enum severity severity_of_full_disk(const struct weir_cluster *cluster)
{
    size_t unable = 0;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *broker = &cluster->brokers[i];
        bool has_no_disk =
            strcmp(broker->disk_state, "full") == 0 || strcmp(broker->disk_state, "out") == 0;
        unable += has_no_disk || (judge_is_away(cluster, broker) && !has_no_replicas(cluster, i));
    }
    return unable > 1 ? OUTAGE : PROBLEM;
}

static void judge_space(struct judge *judge, const struct weir_broker_status *broker,
                        uint64_t reserve_bytes, enum severity if_full)
{
    static const char todo[] = "free space on that disk, or lower disk-reserve; if streams fill "
                               "it, shorten their retention or add a broker";
    char free_text[TEXT_SIZE_BYTES], reserve[TEXT_SIZE_BYTES];
    text_size(broker->disk_free_bytes, free_text);
    text_size(reserve_bytes, reserve);
    bool is_full = strcmp(broker->disk_state, "full") == 0;
    if (is_full && reserve_bytes == 0) {
        find(judge, if_full, todo, "%s rejects records: its disk is full", broker->name);
    } else if (is_full) {
        find(judge, if_full, todo, "%s rejects records: %s are free, disk-reserve is %s",
             broker->name, free_text, reserve);
    } else if (broker->disk_free_bytes < reserve_bytes + reserve_bytes / 4) {
        find(judge, WARNING, todo, "%s will soon reject records: %s are free, disk-reserve is %s",
             broker->name, free_text, reserve);
    } else if (broker->disk_free_bytes < broker->disk_bytes / 100 * DISK_LOW_PERCENT) {
        find(judge, WARNING, "free space on that disk, shorten retention, or add a broker",
             "%s has %" PRIu64 " percent of its disk free", broker->name,
             broker->disk_free_bytes * 100 / broker->disk_bytes);
    }
}

static void judge_empty_broker(struct judge *judge, const struct weir_broker_status *broker,
                               bool leaves)
{
    char todo[JUDGE_TEXT_BYTES];
    (void)snprintf(todo, sizeof(todo), "%stake it out of the cluster: weirctl broker remove %s",
                   leaves ? "" : "start it, or ", broker->name);
    find(judge, WARNING, todo, "%s is down and holds no replicas", broker->name);
}

static void judge_broker(struct judge *judge, const struct weir_cluster *cluster, size_t at,
                         uint64_t now_ms)
{
    const struct weir_broker_status *broker = &cluster->brokers[at];
    if (judge_is_away(cluster, broker) && has_no_replicas(cluster, at)) {
        judge_empty_broker(judge, broker, is_leaving(cluster, at));
    }
    if (judge_is_away(cluster, broker) || !broker->session) {
        return; /* said for all of them together */
    }
    if (judge_has_expired(cluster, at, now_ms)) {
        find(judge, OUTAGE, new_certificate,
             "the certificate of %s has expired: new clients cannot connect to it", broker->name);
    }
    if (strcmp(broker->disk_state, "out") == 0) {
        find(judge, WARNING, "replace the disk, and start the broker with an empty directory",
             "%s has lost its disk: a read or write failed", broker->name);
    } else {
        judge_space(
            judge, broker,
            cluster->broker_details == NULL ? 0 : cluster->broker_details[at].disk_reserve_bytes,
            severity_of_full_disk(cluster));
    }
    if (strcmp(broker->unfit, "clock off") == 0) {
        find(judge, WARNING, "set its clock and keep it synchronized (chrony, systemd-timesyncd)",
             "%s: its clock is off by %" PRIi64 " ms, so it leads no shards", broker->name,
             broker->clock_offset_ms);
    } else if (broker->unfit[0] != '\0' && strcmp(broker->unfit, "disk full") != 0 &&
               strcmp(broker->unfit, "cert expired") != 0) {
        find(judge, WARNING, "check for other load on that machine or disk", "%s leads nothing: %s",
             broker->name, broker->unfit);
    }
    if (broker->holes > 0) {
        find(judge, OUTAGE, "start the brokers that are down: their replicas may be intact",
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
        find(judge, WARNING, "give the brokers of each rack or room a zone of their own",
             "the brokers are in %zu zone%s: the loss of one may stop shards", zones,
             zones == 1 ? "" : "s");
    } else if (cluster->broker_count < REPLICAS) {
        find(judge, OUTAGE, "start more brokers", "there are %zu brokers; a stream needs three",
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
                       away[0] != '\0' ? away : "those that are down");
        find(judge, PROBLEM, todo,
             "no controller is active: brokers still take records, but nothing can be changed, and "
             "no shard gets a new leader");
    }
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_controller_status *controller = &cluster->controllers[i];
        if (cluster->active_controller != 0 && strcmp(controller->state, "unreachable") == 0) {
            find(judge, WARNING, "start it, or replace it: weirctl controller replace",
                 "%s is down: another controller failure may block all changes", controller->name);
        }
        if (controller->differs) {
            find(judge, WARNING, "replace it by a new one with an empty directory",
                 "%s has diverged from the active controller", controller->name);
        }
        if (controller->closed_secrets > 0) {
            find(
                judge, OUTAGE, "give it the cluster-key-file of the other controllers",
                "%s cannot decrypt %u secrets of the cluster: access keys and encrypted streams fail",
                controller->name, controller->closed_secrets);
        }
    }
}

void judge_cluster(struct judge *judge, const struct weir_cluster *cluster, uint64_t now_ms)
{
    judge_shards(judge, cluster);
    judge_controllers(judge, cluster);
    for (size_t i = 0; i < cluster->broker_count; i++) {
        judge_broker(judge, cluster, i, now_ms);
    }
    judge_zones(judge, cluster);
}

/* ---- what others say ---- */

bool judge_says_expired(const struct weir_error *error)
{
    return error->status != WEIR_OK && strstr(error->text, "certificate has expired") != NULL;
}

/* The text of the error without the name and the address that it begins with. */
static const char *reason_of(const struct weir_error *error, const char *name, const char *host,
                             unsigned port)
{
    char address[WEIR_HOST_BYTES + 8];
    (void)snprintf(address, sizeof(address), "%s:%u", host, port);
    const char *const prefixes[] = {name, address};
    const char *text = error->text;
    for (size_t i = 0; i < 2; i++) {
        size_t size = strlen(prefixes[i]);
        if (strncmp(text, prefixes[i], size) == 0 && strncmp(text + size, ": ", 2) == 0) {
            text += size + 2;
        }
    }
    return text[0] != '\0' ? text : weir_status_text(error->status);
}

void judge_bootstrap(struct judge *judge, const struct weir_process_ask *asks,
                     const struct weir_process_answer *answers, size_t count)
{
    size_t answered = 0, expired = 0;
    for (size_t i = 0; i < count; i++) {
        answered += answers[i].error.status == WEIR_OK ? 1 : 0;
        expired += judge_says_expired(&answers[i].error) ? 1 : 0;
    }
    find(
        judge, PROBLEM,
        expired > 0     ? new_certificate
        : answered == 0 ? "start the controllers: a majority has to run"
                        : "try again in a few seconds; start the controllers that do not respond",
        "no %scontroller responds: running brokers still take records from Kinesis clients and from connected native clients, but new native clients cannot connect, nothing can be changed, and no shard gets a new leader",
        answered == 0 ? "" : "active ");
    for (size_t i = 0; i < count; i++) {
        const struct weir_error *error = &answers[i].error;
        if (error->status != WEIR_OK) {
            find(judge, PROBLEM,
                 judge_says_expired(error) ? new_certificate
                                           : "start it; if it is running, check the network",
                 "the controller at %s:%u does not respond (%s)", asks[i].host,
                 (unsigned)asks[i].port,
                 reason_of(error, asks[i].name, asks[i].host, asks[i].port));
        }
    }
}

void judge_process(struct judge *judge, const char *name, const char *host, unsigned port,
                   const struct weir_process_answer *answer)
{
    bool is_broker = strncmp(name, "broker", 6) == 0;
    if (judge_says_expired(&answer->error)) {
        find(judge, is_broker ? OUTAGE : PROBLEM, new_certificate,
             "the certificate of %s has expired: new clients cannot connect to it", name);
    } else if (answer->error.status != WEIR_OK) {
        find(
            judge, is_broker ? OUTAGE : WARNING,
            answer->error.status == WEIR_DENIED
                ? "its certificate and this client's must be valid and from the same CA, and this client needs permission to read metrics"
                : "check that it is running, that its advertised address resolves here, and that no firewall blocks it",
            "%s cannot be reached from here at %s:%u: %s", name, host, port,
            reason_of(&answer->error, name, host, port));
    } else if (!answer->ready) {
        find(judge, WARNING, "it may still be starting; otherwise see its log",
             "%s is not ready: %s", name, answer->why);
    }
}

void judge_backlog(struct judge *judge, const struct judge_backlog *backlog)
{
    const struct weir_app *app = backlog->app;
    char todo[JUDGE_TEXT_BYTES], left[DURATION_BYTES];
    bool is_delivery = strncmp(app->name, "delivery.", strlen("delivery.")) == 0;
    (void)snprintf(todo, sizeof(todo),
                   is_delivery ? "see weirctl delivery list: resume it, or start a weir-delivery"
                               : "start its workers, or delete it: weirctl app delete %s",
                   app->name);
    duration_text(backlog->retention_ms > backlog->age_ms ? backlog->retention_ms - backlog->age_ms
                                                          : 0,
                  left);
    if (backlog->retention_ms > 0 &&
        backlog->age_ms >= backlog->retention_ms / 100 * EXPIRY_PERCENT) {
        find(
            judge, PROBLEM,
            "start or add workers, or increase the retention (weirctl stream retention); if it is unused: weirctl app delete",
            "application %s has not read records of %s that expire in %s", app->name,
            backlog->stream, left);
    } else if (backlog->idle_shards > 0) {
        find(judge, WARNING, todo,
             "application %s is not reading %u of %u shards: %" PRIu64 " record%s", app->name,
             backlog->idle_shards, app->leases, backlog->idle_records,
             backlog->idle_records == 1 ? " waits" : "s wait");
    } else if (backlog->unknown_shards > 0) {
        find(judge, WARNING, "see weirctl app describe",
             "application %s is not reading %u of %u shards; its backlog is unknown", app->name,
             backlog->unknown_shards, app->leases);
    }
}

void judge_certificate(struct judge *judge, const char *whose, uint64_t end_ms, uint64_t now_ms)
{
    char left[DURATION_BYTES];
    if (end_ms <= now_ms) {
        find(judge, OUTAGE, new_certificate, "the certificate of %s has expired", whose);
    } else if (end_ms - now_ms < CERTIFICATE_DAYS * day_ms) {
        duration_text(end_ms - now_ms, left);
        find(judge, WARNING, new_certificate, "the certificate of %s expires in %s", whose, left);
    }
}

void judge_ledger(struct judge *judge, const struct weir_cluster *cluster,
                  const struct weir_queue_ledger *ledger)
{
    char queues[JUDGE_TEXT_BYTES];
    if (ledger->queue[0] != '\0') {
        (void)snprintf(queues, sizeof(queues), "queue %s", ledger->queue);
    } else {
        (void)snprintf(queues, sizeof(queues), "%u queue%s", ledger->parts,
                       ledger->parts == 1 ? "" : "s");
    }
    bool has_leader = false; /* a broker whose failover is suspended is still listed as one */
    for (size_t i = 0; i < cluster->broker_count; i++) {
        has_leader |= cluster->brokers[i].id == ledger->leader &&
                      !judge_is_away(cluster, &cluster->brokers[i]);
    }
    if (ledger->parts > 0 && !has_leader) {
        find(judge, PROBLEM,
             "start the brokers that are down; weirctl shard list LEDGER shows its replicas",
             "%s cannot be used: ledger %s has no leader", queues, ledger->name);
    } else if (ledger->parts > 0 && ledger->error[0] != '\0') {
        find(judge, PROBLEM, "see the log of that broker, and weirctl queue ledgers",
             "%s cannot be used: ledger %s at broker-%u: %s", queues, ledger->name, ledger->leader,
             ledger->error);
    }
    if (ledger->orphans > 0) {
        find(judge, WARNING, "recover them before their messages expire: weirctl queue adopt",
             "ledger %s has %u parts of queues that the controllers do not know", ledger->name,
             ledger->orphans);
    }
}

void judge_topics(struct judge *judge, const struct weir_topic_stream *stream)
{
    enum { LATE_MS = 5 * 60 * 1000 };
    uint64_t at_risk_ms = (uint64_t)stream->retention_hours * 3600 * 1000 / 4 * 3;
    char lag[DURATION_BYTES];
    duration_text(stream->behind_ms, lag);
    if (stream->unowned_leases > 0 && stream->behind_messages > 0) {
        find(judge, PROBLEM,
             "start a weir-delivery; if one has just failed, another takes over within seconds",
             "topics in %s are not delivered: shards have no worker", stream->name);
    } else if (stream->behind_ms >= LATE_MS) {
        find(judge, stream->behind_ms >= at_risk_ms ? PROBLEM : WARNING,
             "see the log of weir-delivery; add workers, or use weirctl topic isolate",
             "topics in %s are delivered %s late", stream->name, lag);
    }
    duration_text(stream->cursor_behind_ms, lag);
    if (stream->cursor_behind_ms >= LATE_MS) {
        find(judge, stream->cursor_behind_ms >= at_risk_ms ? PROBLEM : WARNING,
             "fix or unsubscribe it: weirctl topic describe TOPIC --behind",
             "a subscriber of a topic in %s is %s behind; messages are kept for %u hours",
             stream->name, lag, stream->retention_hours);
    }
}

void judge_limit(struct judge *judge, const char *where, const char *limit, double used)
{
    if (used < limit_near) {
        return;
    }
    /* The other limits refuse new shards, keys, applications and items, but no records. */
    enum severity at_the_limit = strstr(limit, "connections") != NULL ? OUTAGE : PROBLEM;
    char todo[JUDGE_TEXT_BYTES];
    if (strcmp(limit, "shard-limit") == 0) {
        (void)snprintf(
            todo, sizeof(todo),
            "merge shards or delete streams: at the limit the Kinesis API cannot create shards");
    } else {
        (void)snprintf(todo, sizeof(todo),
                       "use less of it, or raise %s (docs/reference/configuration.md)", limit);
    }
    find(judge, used >= 1 ? at_the_limit : WARNING, todo, "%s: %.0f percent of %s are used", where,
         used * 100, limit);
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

bool judge_worst(const struct weir_cluster *cluster, uint64_t now_ms, char *out, size_t size)
{
    static struct judge judge; /* too large for the stack */
    judge = (struct judge){0};
    judge_cluster(&judge, cluster, now_ms);
    bool stops = judge_stops(&judge);
    for (size_t i = 0; i < judge.count; i++) {
        if (stops ? judge.finding[i].stops : judge.finding[i].is_problem) {
            (void)snprintf(out, size, "%s: %s", judge.finding[i].what, judge.finding[i].todo);
            return true;
        }
    }
    return false;
}
