#include "apps/status/judge.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/status/risks.h"
#include "apps/status/rules.h"
#include "apps/status/size.h"

enum {
    REPLICAS = 3,
    CLOCK_SET_MS = 1000,
    DISK_LOW_PERCENT = 10,
    NAMES_BYTES = 160,
};

static void add_name(char names[NAMES_BYTES], const char *name)
{
    size_t size = strlen(names);
    (void)snprintf(names + size, NAMES_BYTES - size, "%s%s", size > 0 ? ", " : "", name);
}

bool judge_is_away(const struct weir_cluster *cluster, const struct weir_broker_status *broker)
{
    /* Only the active controller has sessions with brokers. */
    bool is_known =
        cluster->active_controller != 0 && !weir_cluster_awaits_broker(cluster, broker->id);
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

/* Whether replicas are assigned to a disk that the broker no longer has in service. */
static bool lacks_a_disk(const struct weir_cluster *cluster, size_t broker)
{
    uint32_t disks = 0, present = 0;
    for (size_t i = 0; i < cluster->disk_count; i++) {
        const struct weir_disk *disk = &cluster->disks[i];
        if (disk->broker == cluster->brokers[broker].id) {
            disks++;
            present += strcmp(disk->state, "out") == 0 ? 0 : disk->assigned_replicas;
        }
    }
    return disks > 0 && cluster->broker_details != NULL &&
           present < cluster->broker_details[broker].assigned_replicas;
}

static void judge_lost_shards(struct judge *judge, const struct weir_cluster *cluster,
                              const Weir__Risks *risks, const struct away *away, uint32_t lost)
{
    char todo[JUDGE_TEXT_BYTES], which[64], lacking[NAMES_BYTES] = "";
    uint32_t all = cluster->shards;
    (void)snprintf(todo, sizeof(todo), "start %s again%s", away->names,
                   away->count > 1 ? ": each one restores some of the shards" : "");
    (void)snprintf(which, sizeof(which),
                   lost == all ? "none of %u shards takes" : "%u of %u shards take no",
                   lost == all ? all : lost, all);
    for (size_t i = 0; away->count == 0 && i < cluster->broker_count; i++) {
        if (lacks_a_disk(cluster, i)) {
            add_name(lacking, cluster->brokers[i].name);
        }
    }
    if (lacking[0] != '\0') {
        judge_add(
            judge, ABOUT(CODE(disks_missing), "cluster", "", "weirctl disk list"), OUTAGE,
            "check that every data-dir is mounted and works, and restart those brokers; if they "
            "ran without a mount, it may now hide their replicas. If the disks are lost, see "
            "weirctl shard force-recover --help",
            "%s records: disks with their replicas are missing on %s", which, lacking);
        return;
    }
    if (away->count == 0 && risks != NULL && risks->n_streams > 0) {
        judge_add(judge, ABOUT(CODE(replicas_lost), "cluster", ""), OUTAGE,
                  "see the findings on their streams and queues",
                  "%s records: replicas are damaged or missing", which);
        return;
    }
    if (away->count == 0) {
        judge_add(judge, ABOUT(CODE(brokers_partitioned), "cluster", ""), OUTAGE,
                  "see 'weirctl health': names that do not resolve, or a firewall",
                  "%s records: the brokers cannot reach each other%s", which,
                  risks == NULL ? ", or have lost replicas" : "");
        return;
    }
    judge_add(judge,
              ABOUT(CODE(shards_without_majority), "cluster", "", "systemctl start weir-broker"),
              OUTAGE, todo, "%s records: %s %s down", which, away->names,
              away->count == 1 ? "is" : "are");
}

/* Their shards are not judged, and may lack a majority unless only one broker is absent. */
static void judge_awaited(struct judge *judge, const struct weir_cluster *cluster)
{
    char names[NAMES_BYTES] = "";
    size_t absent = who_is_away(cluster).count;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        if (weir_cluster_awaits_broker(cluster, cluster->brokers[i].id)) {
            add_name(names, cluster->brokers[i].name);
            absent += !has_no_replicas(cluster, i);
            judge->has_unjudged_shards |= !has_no_replicas(cluster, i);
        }
    }
    if (names[0] != '\0') {
        judge_add(
            judge, ABOUT(CODE(brokers_awaited), "cluster", ""), absent > 1 ? PROBLEM : WARNING,
            "check again: it waits no longer than broker-timeout",
            "the controller has just become active, and waits for %s: the state of some replicas is not known",
            names);
    }
}

static void judge_shards(struct judge *judge, const struct weir_cluster *cluster,
                         const Weir__Risks *risks)
{
    const struct away away = who_is_away(cluster);
    char todo[JUDGE_TEXT_BYTES];
    if (cluster->shards_without_majority > 0) {
        judge_lost_shards(judge, cluster, risks, &away, cluster->shards_without_majority);
        return;
    }
    /* A broker whose failover is held keeps its leaderships, but one broker is no majority. */
    if (cluster->active_controller != 0 && cluster->shards > 0 && away.count > 1 &&
        away.count + 1 == cluster->broker_count && !away.is_reached) {
        judge_lost_shards(judge, cluster, risks, &away, cluster->shards);
        return;
    }
    if (cluster->shards_without_leader > 0) {
        judge_add(
            judge,
            ABOUT(CODE(shards_without_leader), "cluster", "",
                  away.held ? "weirctl cluster consent-failover" : NULL),
            OUTAGE,
            away.held
                ? "if the unreachable broker has really failed: weirctl cluster consent-failover"
                : "wait a few seconds; if it persists, see the log of the active controller",
            "%u of %u shards have no leader, and take no records", cluster->shards_without_leader,
            cluster->shards);
    }
    if (away.count == 1 && away.is_replaced) {
        judge_add(judge,
                  ABOUT(CODE(broker_being_replaced), "broker", away.names, "weirctl moves list"),
                  WARNING, "wait: weirctl moves list shows the progress, or what blocks it",
                  "%s is down and is being replaced: shards are under-replicated", away.names);
    } else if (away.count == 1) {
        (void)snprintf(todo, sizeof(todo),
                       "start it, or rebuild its replicas elsewhere: weirctl broker replace %s",
                       away.names);
        judge_add(judge, ABOUT(CODE(broker_down), "broker", away.names, "weirctl broker replace "),
                  WARNING, todo, "%s is down: shards are under-replicated", away.names);
    } else if (away.count > 1) {
        (void)snprintf(todo, sizeof(todo), "start %s again", away.names);
        judge_add(judge, ABOUT(CODE(brokers_down), "cluster", "", "systemctl start weir-broker"),
                  WARNING, todo,
                  "%s are down: shards are under-replicated, and another failure stops some",
                  away.names);
    }
}

/* Nothing is written to it any more. */
static bool is_drained(const struct weir_disk *disk)
{
    return disk->draining && disk->assigned_replicas == 0;
}

/* The broker's own state is only that of its best disk. */
static bool has_full_disk(const struct weir_cluster *cluster,
                          const struct weir_broker_status *broker)
{
    for (size_t i = 0; i < cluster->disk_count; i++) {
        const struct weir_disk *disk = &cluster->disks[i];
        if (disk->broker == broker->id && strcmp(disk->state, "full") == 0 && !is_drained(disk)) {
            return true;
        }
    }
    return strcmp(broker->disk_state, "full") == 0;
}

/* Shards go on without one broker. Without two, those with a replica on both stop. */
static enum severity severity_of_full_disk(const struct weir_cluster *cluster)
{
    size_t unable = 0;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *broker = &cluster->brokers[i];
        unable += !has_no_replicas(cluster, i) &&
                  (has_full_disk(cluster, broker) || strcmp(broker->disk_state, "out") == 0 ||
                   judge_is_away(cluster, broker));
    }
    return unable > 1 ? OUTAGE : PROBLEM;
}

static void judge_space(struct judge *judge, const struct weir_broker_status *broker,
                        uint64_t reserve_bytes, const struct weir_cluster *cluster)
{
    static const char todo[] =
        "free space on that disk, or lower disk-reserve; 'weirctl space' shows "
        "which streams, queues and topics fill it, and how to free them";
    char free_text[TEXT_SIZE_BYTES], reserve[TEXT_SIZE_BYTES];
    text_size(broker->disk_free_bytes, free_text);
    text_size(reserve_bytes, reserve);
    bool is_full = strcmp(broker->disk_state, "full") == 0;
    enum severity if_full = is_full ? severity_of_full_disk(cluster) : PROBLEM;
    if (is_full && reserve_bytes == 0) {
        judge_add(judge, ABOUT(CODE(disk_full), "broker", broker->name), if_full, todo,
                  "%s rejects records: its disk is full", broker->name);
    } else if (is_full && broker->disk_free_bytes >= reserve_bytes) {
        judge_add(judge, ABOUT(CODE(disk_full), "broker", broker->name), if_full,
                  "check the inodes (df -i) and the quota of that filesystem",
                  "%s rejects records: its filesystem refuses writes, though %s are free",
                  broker->name, free_text);
    } else if (is_full) {
        judge_add(judge, ABOUT(CODE(disk_full), "broker", broker->name), if_full, todo,
                  "%s rejects records: %s are free, disk-reserve is %s", broker->name, free_text,
                  reserve);
    } else if (broker->disk_free_bytes < reserve_bytes + reserve_bytes / 4) {
        judge_add(judge, ABOUT(CODE(disk_near_reserve), "broker", broker->name), WARNING, todo,
                  "%s will soon reject records: %s are free, disk-reserve is %s", broker->name,
                  free_text, reserve);
    } else if (broker->disk_free_bytes < broker->disk_bytes / 100 * DISK_LOW_PERCENT) {
        judge_add(judge, ABOUT(CODE(disk_low), "broker", broker->name), WARNING,
                  "free space on that disk, or add a broker; 'weirctl space' shows what fills it",
                  "%s has %" PRIu64 " percent of its disk free", broker->name,
                  broker->disk_free_bytes * 100 / broker->disk_bytes);
    }
}

static bool is_nearly_full(uint64_t free_bytes, uint64_t bytes)
{
    return free_bytes < bytes / 100 * DISK_LOW_PERCENT;
}

/* A disk that has turned read-only, or has lost its mount, still has its records. */
static const char *advice_for_failed_disk(bool may_wipe)
{
    return may_wipe
               ? "check its mount and the kernel's log, and restart the broker. Only if it is broken, replace the disk and start with an empty directory: other brokers have all its records"
               : "keep its data, which may be the only copy of some records. Check the kernel's log, repair the disk or mount it again, and restart the broker";
}

/* One of several disks, unless the same was said of its whole broker. */
static void judge_disk(struct judge *judge, const struct weir_cluster *cluster,
                       const struct weir_broker_status *broker, const struct weir_disk *disk,
                       bool may_wipe)
{
    static const char make_room[] =
        "free space on that disk ('weirctl space' shows what fills it), or move its replicas: "
        "weirctl disk drain";
    bool differs = strcmp(disk->state, broker->disk_state) != 0;
    bool is_full = strcmp(disk->state, "full") == 0;
    if (is_full && is_drained(disk)) {
        return;
    }
    if (differs && is_full) {
        enum severity severity = severity_of_full_disk(cluster);
        judge_add(
            judge, ABOUT(CODE(disk_full), "broker", broker->name, "weirctl disk list"), severity,
            make_room, "%s rejects records for %s: that disk is full%s", broker->name, disk->path,
            severity == OUTAGE ? ", and shards on two full or unavailable disks take no records"
                               : "");
    } else if (differs) {
        judge_add(judge, ABOUT(CODE(disk_lost), "broker", broker->name, "weirctl disk list"),
                  WARNING, advice_for_failed_disk(may_wipe), "%s runs without %s: %s", broker->name,
                  disk->path, disk->error[0] != '\0' ? disk->error : "a read or write failed");
    } else if (disk->slow && broker->unfit[0] == '\0') {
        judge_add(judge, ABOUT(CODE(disk_slow), "broker", broker->name, "weirctl disk list"),
                  WARNING, "check for other load on that disk", "%s has a slow disk: %s",
                  broker->name, disk->path);
    } else if (is_nearly_full(disk->free_bytes, disk->bytes) &&
               !is_nearly_full(broker->disk_free_bytes, broker->disk_bytes)) {
        judge_add(judge, ABOUT(CODE(disk_low), "broker", broker->name, "weirctl disk list"),
                  WARNING, make_room, "%s has %" PRIu64 " percent of %s free", broker->name,
                  disk->free_bytes * 100 / disk->bytes, disk->path);
    }
}

/* Further groups of a directory that are as its first group add nothing. */
static void judge_disks(struct judge *judge, const struct weir_cluster *cluster,
                        const struct weir_broker_status *broker, bool may_wipe)
{
    const struct weir_disk *last = NULL;
    for (size_t i = 0; i < cluster->disk_count; i++) {
        const struct weir_disk *disk = &cluster->disks[i];
        size_t length = last == NULL ? 0 : strlen(last->path);
        bool repeats = last != NULL && strncmp(disk->path, last->path, length) == 0 &&
                       disk->path[length] == '/' && strcmp(disk->state, last->state) == 0 &&
                       disk->slow == last->slow;
        if (disk->broker == broker->id && !repeats) {
            judge_disk(judge, cluster, broker, disk, may_wipe);
            last = disk;
        }
    }
}

static void judge_empty_broker(struct judge *judge, const struct weir_broker_status *broker,
                               bool leaves)
{
    char todo[JUDGE_TEXT_BYTES];
    (void)snprintf(todo, sizeof(todo), "%stake it out of the cluster: weirctl broker remove %s",
                   leaves ? "" : "start it, or ", broker->name);
    judge_add(judge,
              ABOUT(CODE(empty_broker_down), "broker", broker->name, "weirctl broker remove "),
              WARNING, todo, "%s is down and holds no replicas", broker->name);
}

static void judge_broker(struct judge *judge, const struct weir_cluster *cluster, size_t at,
                         bool may_wipe, uint64_t now_ms)
{
    const struct weir_broker_status *broker = &cluster->brokers[at];
    if (judge_is_away(cluster, broker) && has_no_replicas(cluster, at)) {
        judge_empty_broker(judge, broker, is_leaving(cluster, at));
    }
    if (judge_is_away(cluster, broker) || !broker->session) {
        return; /* said for all of them together */
    }
    if (judge_has_expired(cluster, at, now_ms)) {
        judge_add(judge, ABOUT(CODE(certificate_expired), "broker", broker->name), OUTAGE,
                  RENEW_CERTIFICATE,
                  "the certificate of %s has expired: new clients cannot connect to it",
                  broker->name);
    }
    if (strcmp(broker->disk_state, "out") == 0) {
        judge_add(judge, ABOUT(CODE(disk_lost), "broker", broker->name), WARNING,
                  advice_for_failed_disk(may_wipe), "%s has lost its disk: a read or write failed",
                  broker->name);
    } else {
        judge_space(
            judge, broker,
            cluster->broker_details == NULL ? 0 : cluster->broker_details[at].disk_reserve_bytes,
            cluster);
    }
    judge_disks(judge, cluster, broker, may_wipe);
    if (lacks_a_disk(cluster, at) && cluster->shards_without_majority == 0) {
        judge_add(
            judge, ABOUT(CODE(replicas_missing), "broker", broker->name, "weirctl moves list"),
            WARNING,
            "weirctl moves list shows the progress; if there is no room, add a disk or a broker",
            "the replicas of a lost disk of %s are not rebuilt yet: shards are under-replicated",
            broker->name);
    }
    if (strcmp(broker->unfit, "clock off") == 0) {
        /* It stays unfit for a while after its clock was set, and then nothing is left to do. */
        if (llabs(broker->clock_offset_ms) > CLOCK_SET_MS) {
            judge_add(judge, ABOUT(CODE(clock_off), "broker", broker->name), WARNING,
                      "set its clock and keep it synchronized (chrony, systemd-timesyncd)",
                      "%s: its clock is off by %" PRIi64 " ms, so it leads no shards", broker->name,
                      broker->clock_offset_ms);
        }
    } else if (broker->unfit[0] != '\0' && strcmp(broker->unfit, "disk full") != 0 &&
               strcmp(broker->unfit, "cert expired") != 0) {
        judge_add(judge, ABOUT(CODE(broker_unfit), "broker", broker->name), WARNING,
                  strcmp(broker->unfit, "unreachable") == 0
                      ? CHECK_NETWORK
                      : "check for other load on that machine or disk",
                  "%s leads nothing: %s", broker->name, broker->unfit);
    }
    if (broker->holes > 0) {
        judge_add(
            judge, ABOUT(CODE(replicas_damaged), "broker", broker->name), OUTAGE,
            "start the brokers that are down: their replicas may be intact. If all are up, another finding names a damaged stream. For queues, weirctl queue give-up LEDGER --damage --dry-run shows what a ledger has lost",
            "%s has %u damaged replicas that no other one can repair now", broker->name,
            broker->holes);
    }
}

static size_t count_zones(const struct weir_cluster *cluster, bool with_leaving)
{
    size_t zones = 0;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        bool counts = with_leaving || !is_leaving(cluster, i);
        for (size_t j = 0; j < i && counts; j++) {
            counts = (!with_leaving && is_leaving(cluster, j)) ||
                     strcmp(cluster->brokers[i].zone, cluster->brokers[j].zone) != 0;
        }
        zones += counts;
    }
    return zones;
}

static void judge_zones(struct judge *judge, const struct weir_cluster *cluster,
                        const Weir__Risks *risks)
{
    size_t zones = count_zones(cluster, true);
    if (zones >= REPLICAS && count_zones(cluster, false) < REPLICAS) {
        judge_add(
            judge, ABOUT(CODE(too_many_drained), "cluster", "", "weirctl moves list"), WARNING,
            "add a broker in the drained zone, or cancel a drain: weirctl broker undrain",
            "the brokers that are not drained are in fewer than three zones: new streams are rejected");
    }
    if (cluster->broker_count >= REPLICAS && zones < REPLICAS) {
        judge_add(judge, ABOUT(CODE(too_few_zones), "cluster", ""), WARNING,
                  "give the brokers of each rack or room a zone of their own",
                  "the brokers are in %zu zone%s: the loss of one may stop shards", zones,
                  zones == 1 ? "" : "s");
    } else if (cluster->broker_count < REPLICAS) {
        judge_add(judge, ABOUT(CODE(too_few_brokers), "cluster", ""), OUTAGE, "start more brokers",
                  "there are %zu brokers; a stream needs three", cluster->broker_count);
    } else {
        judge_placement(judge, cluster, risks);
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
        (void)snprintf(
            todo, sizeof(todo),
            "start %s again: a majority has to run. If one exits again, see its log and the free space of its disk",
            away[0] != '\0' ? away : "those that are down");
        judge_add(
            judge, ABOUT(CODE(no_controller), "cluster", "", "systemctl start weir-controller"),
            PROBLEM, todo,
            "no controller is active: brokers still take records, but nothing can be changed, and "
            "no shard gets a new leader");
    }
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_controller_status *controller = &cluster->controllers[i];
        if (cluster->active_controller != 0 && strcmp(controller->state, "unreachable") == 0) {
            judge_add(judge,
                      ABOUT(CODE(controller_down), "controller", controller->name,
                            "systemctl start weir-controller"),
                      WARNING, "start it, or replace it: weirctl controller replace",
                      "%s is down: another controller failure may block all changes",
                      controller->name);
        }
        if (controller->differs) {
            judge_add(judge, ABOUT(CODE(controller_diverged), "controller", controller->name),
                      WARNING, "replace it by a new one with an empty directory",
                      "%s has diverged from the active controller", controller->name);
        }
        if (controller->closed_secrets > 0) {
            judge_add(
                judge, ABOUT(CODE(wrong_cluster_key), "controller", controller->name), OUTAGE,
                "give it the cluster-key-file of the other controllers",
                "%s cannot decrypt %u secrets of the cluster: access keys and encrypted streams fail",
                controller->name, controller->closed_secrets);
        }
    }
}

void judge_cluster_at_risk(struct judge *judge, const struct weir_cluster *cluster,
                           const Weir__Risks *risks, uint64_t now_ms)
{
    judge_shards(judge, cluster, risks);
    judge_awaited(judge, cluster);
    judge_controllers(judge, cluster);
    for (size_t i = 0; i < cluster->broker_count; i++) {
        judge_broker(judge, cluster, i, risks_allow_wipe(risks, cluster, cluster->brokers[i].id),
                     now_ms);
    }
    if (risks != NULL) {
        judge_risks(judge, cluster, risks);
    }
    judge_zones(judge, cluster, risks);
}

void judge_cluster(struct judge *judge, const struct weir_cluster *cluster, uint64_t now_ms)
{
    judge_cluster_at_risk(judge, cluster, NULL, now_ms);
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

bool judge_knows_if_stopped(const struct judge *judge)
{
    return !judge->has_unjudged_shards || judge_stops(judge);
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
