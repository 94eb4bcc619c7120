#include "apps/status/risks.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "apps/status/rules.h"
#include "base/stream_name.h"
#include "client/admin/admin.h"

enum weir_status risks_get(struct weir_client *client, uint32_t timeout_ms, struct arena *arena,
                           Weir__Risks **out, struct weir_error *error)
{
    Weir__Empty request = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_RISKS, &request.base, &weir__risks__descriptor, arena, NULL};
    enum weir_status status = admin_read(client, &read, timeout_ms, error);
    *out = status == WEIR_OK ? read.reply : NULL;
    return status;
}

/* NULL also if its brokers are in several zones, as those of a cluster on one machine are. */
static const char *zone_of_host(const struct weir_cluster *cluster, const char *host)
{
    const char *zone = NULL;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *broker = &cluster->brokers[i];
        if (strcmp(broker->host, host) != 0) {
            continue;
        }
        if (zone != NULL && strcmp(zone, broker->zone) != 0) {
            return NULL;
        }
        zone = broker->zone;
    }
    return zone;
}

struct risk risks_of_controllers(const struct weir_cluster *cluster)
{
    struct copies voters = {0};
    for (size_t i = 0; i < cluster->controller_count && voters.count < RISK_COPIES_MAX; i++) {
        const struct weir_controller_status *controller = &cluster->controllers[i];
        if (controller->voter) {
            voters.zone[voters.count] = zone_of_host(cluster, controller->host);
            voters.state[voters.count++] =
                strcmp(controller->state, "unreachable") == 0 ? COPY_OFFLINE : COPY_CURRENT;
        }
    }
    return risk_of_controllers(&voters);
}

bool risks_allow_wipe(const Weir__Risks *risks, const struct weir_cluster *cluster, uint32_t broker)
{
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *one = &cluster->brokers[i];
        if ((one->id == broker ? one->unlisted : one->holes) > 0) {
            return false; /* it may have the only copy of those records */
        }
    }
    for (size_t i = 0; risks != NULL && i < risks->n_brokers; i++) {
        if (risks->brokers[i]->id == broker) {
            return risks->brokers[i]->needed == 0;
        }
    }
    return false;
}

/* ---- findings ---- */

#define DISKS_FIRST \
    "bring back any failed or unmounted disk. Only if the replicas are lost for good, "

static bool has_quarantined(const struct weir_cluster *cluster)
{
    for (size_t i = 0; i < cluster->broker_count; i++) {
        if (cluster->brokers[i].reclaimed > 0) {
            return true;
        }
    }
    return false;
}

static void judge_stream(struct judge *judge, const struct weir_cluster *cluster,
                         const Weir__Risks__Stream *stream)
{
    const char *name = stream->name[0] != '\0' ? stream->name : "(hidden)";
    const char *way = stream->is_archived ? "--from-archive" : "--empty";
    const char *plural = stream->shards == 1 ? "" : "s";
    char todo[JUDGE_TEXT_BYTES] =
        "bring back the brokers and disks that are down, and check again: the best replica is not known yet";
    if (stream->level == RISK_NEEDS_RECOVERY) {
        if (stream->survivor != 0) {
            (void)snprintf(
                todo, sizeof(todo),
                DISKS_FIRST
                "recover each shard, beginning with: weirctl shard force-recover %s %u --survivor broker-%u --accept-loss",
                name, stream->first, stream->survivor);
        }
        judge_add(
            judge, ABOUT(CODE(shards_need_recovery), "cluster", stream->name, "weirctl disk list"),
            OUTAGE, todo,
            "stream %s has %u shard%s with too few usable replicas: the others have lost segments or their disks",
            name, stream->shards, plural);
    } else if (stream_is_ledger(name) && !stream->is_archived) {
        return; /* judge_ledger() names its queues */
    } else if (stream->is_missing && has_quarantined(cluster)) {
        judge_add(
            judge,
            ABOUT(CODE(stream_without_replicas), "cluster", stream->name, "weirctl broker list"),
            OUTAGE,
            "keep the stream, and copy the brokers' quarantine directories: their logs say which shards are there",
            "stream %s has no replica in service, but may have some in quarantine", name);
    } else if (stream->is_missing && !stream->is_archived && !stream_is_hidden(name)) {
        (void)snprintf(
            todo, sizeof(todo),
            "brokers may run on old copies: bring back any unmounted disk, with an empty file accept-copy if it is rejected. "
            "Only if you deleted the stream after a restored backup: weirctl stream delete %s. "
            "If its disks are lost: weirctl shard force-recover %s %u %s --dry-run",
            strlen(name) > 64 ? "NAME" : name, name, stream->first, way); /* a long one fits once */
        judge_add(judge, ABOUT(CODE(stream_without_replicas), "cluster", stream->name), OUTAGE,
                  todo, "stream %s is in the metadata, but no broker has a replica of it", name);
    } else {
        (void)snprintf(
            todo, sizeof(todo),
            "bring back any failed or unmounted disk, or else old copies, each with an empty file accept-copy. Only if the replicas are lost for good, "
            "recover each shard, beginning with: weirctl shard force-recover %s %u %s --dry-run",
            name, stream->first, way);
        judge_add(
            judge,
            ABOUT(CODE(shards_without_survivor), "cluster", stream->name, "weirctl disk list"),
            OUTAGE, todo, "stream %s has no replica left of %u shard%s", name, stream->shards,
            plural);
    }
}

static void judge_damage(struct judge *judge, const Weir__Risks__Damage *damage)
{
    const char *name = damage->stream[0] != '\0' ? damage->stream : "(hidden)";
    if (damage->records == 0) {
        judge_add(
            judge, ABOUT(CODE(skipped_damage_remains), "cluster", damage->stream), PROBLEM,
            "brokers replace it within a minute if they can. Otherwise keep the shard's disks until those records expire, or copy the stream's records to a new stream and delete it",
            "shard %u of stream %s still has damage that was given up: its replicas cannot be rebuilt, moved or archived",
            damage->shard, name);
        return;
    }
    char todo[JUDGE_TEXT_BYTES];
    (void)snprintf(
        todo, sizeof(todo),
        "bring back any failed or unmounted disk. Otherwise give these records up, beginning with: weirctl shard skip %s %u --dry-run",
        name, damage->shard);
    judge_add(judge, ABOUT(CODE(records_damaged), "cluster", damage->stream), OUTAGE, todo,
              "shard %u of stream %s has %" PRIu64
              " records that are damaged on all replicas: readers stop there, and puts may fail",
              damage->shard, name, damage->records);
}

static void judge_reported(struct judge *judge, const Weir__Risks__Broker *broker, bool may_wipe)
{
    char name[WEIR_NODE_NAME_BYTES];
    (void)snprintf(name, sizeof(name), "broker-%u", broker->id);
    if (broker->exhausted_descriptors != 0) {
        judge_add(
            judge, ABOUT(CODE(descriptors_exhausted), "broker", name), OUTAGE, RAISE_DESCRIPTORS,
            "%s has used up its %" PRIu64 " file descriptors: it opens no new connections or files",
            name, broker->exhausted_descriptors);
    }
    if (broker->unusable > 0) {
        judge_add(
            judge, ABOUT(CODE(replicas_unusable), "broker", name), WARNING,
            may_wipe
                ? "see its log. Its shards have two current replicas elsewhere: to rebuild it, move its data directory aside and restart it. If another broker may have started from a snapshot, preserve that directory: it can have records that the snapshot lacked"
                : "see its log, and keep its data: it may have the only copies of some records",
            "%s has %u replicas that are halted or missing: shards are under-replicated", name,
            broker->unusable);
    }
}

void judge_risks(struct judge *judge, const struct weir_cluster *cluster, const Weir__Risks *risks)
{
    for (size_t i = 0; i < risks->n_brokers; i++) {
        const Weir__Risks__Broker *broker = risks->brokers[i];
        judge_reported(judge, broker,
                       broker->unusable > 0 && risks_allow_wipe(risks, cluster, broker->id));
    }
    for (size_t i = 0; i < risks->n_streams; i++) {
        judge_stream(judge, cluster, risks->streams[i]);
    }
    for (size_t i = 0; i < risks->n_damage; i++) {
        judge_damage(judge, risks->damage[i]);
    }
    for (size_t i = 0; i < risks->n_links; i++) {
        const Weir__BrokenLink *link = risks->links[i];
        char name[WEIR_NODE_NAME_BYTES];
        (void)snprintf(name, sizeof(name), "broker-%u", link->to);
        if (!judge_has(judge, CODE(descriptors_exhausted), name)) {
            judge_add(judge, ABOUT(CODE(link_down), "broker", name), PROBLEM, CHECK_NETWORK,
                      "broker-%u cannot reach %s, though both run: %s", link->from, name,
                      link->why);
        }
    }
}

/* It has no vote although it runs: 'controller add' was interrupted, or it is still catching up. */
static void judge_learners(struct judge *judge, const struct weir_cluster *cluster)
{
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_controller_status *one = &cluster->controllers[i];
        if (!one->voter && strcmp(one->state, "unreachable") != 0) {
            char todo[JUDGE_TEXT_BYTES];
            (void)snprintf(
                todo, sizeof(todo),
                "if this persists, repeat the interrupted 'controller replace', or run: weirctl controller add %u=%s:%u",
                one->id, one->host, (unsigned)one->port);
            judge_add(judge,
                      ABOUT(CODE(controller_not_voting), "controller", one->name,
                            "weirctl controller list"),
                      WARNING, todo,
                      "%s does not vote yet, so it cannot stand in for a failed controller",
                      one->name);
        }
    }
}

void judge_placement(struct judge *judge, const struct weir_cluster *cluster,
                     const Weir__Risks *risks)
{
    if (risks != NULL && risks->in_one_zone > 0) {
        judge_add(
            judge, ABOUT(CODE(replicas_share_zone), "cluster", "", "weirctl moves list"), WARNING,
            "wait: they are moved apart if a broker in a third zone has room (weirctl moves list)",
            "%u shards have most of their replicas in one zone: the loss of zone %s would stop some",
            risks->in_one_zone, risks->zone);
    }
    const struct risk controllers = risks_of_controllers(cluster);
    if (controllers.level == RISK_ZONE) {
        judge_add(
            judge, ABOUT(CODE(controllers_share_zone), "cluster", "", "weirctl controller list"),
            WARNING, "run a controller in each of three zones: weirctl controller add, or replace",
            "the controllers have no majority without zone %s: its loss would block all failovers",
            controllers.zone);
    } else if (controllers.level == RISK_DEGRADED && controllers.in_state[COPY_OFFLINE] == 0) {
        judge_add(
            judge, ABOUT(CODE(too_few_controllers), "cluster", "", "weirctl controller list"),
            WARNING, "add a third: weirctl controller add",
            "only two controllers vote: the loss of either would block all changes and failovers");
    } else if (controllers.in_state[COPY_CURRENT] > 0) {
        judge_learners(judge, cluster);
    }
}
