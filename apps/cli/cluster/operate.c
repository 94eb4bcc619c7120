/* The commands about the cluster: status, brokers, controllers. */
#include <inttypes.h>
#include <string.h>

#include "apps/cli/common/program.h"
#include "apps/cli/common/text.h"
#include "apps/status/archive.h"
#include "apps/status/judge.h"
#include "base/clock.h"

/* A broker without a session has reported nothing: the controllers know only what it should hold. */
static void reported_fields(struct json *json, const struct weir_broker_status *broker,
                            const struct weir_broker_details *details)
{
    if (broker->session || details != NULL) {
        json_number(json, "replicas",
                    broker->session ? broker->replicas : details->assigned_replicas);
        json_number(json, "leaders", broker->session ? broker->leaders : details->assigned_leaders);
    } else {
        json_null(json, "replicas");
        json_null(json, "leaders");
    }
    if (broker->session) {
        json_number(json, "disk_bytes", broker->disk_bytes);
        json_number(json, "disk_free_bytes", broker->disk_free_bytes);
    } else {
        json_null(json, "disk_bytes");
        json_null(json, "disk_free_bytes");
    }
}

static void broker_fields(struct json *json, const struct weir_cluster *cluster,
                          const struct weir_broker_status *broker,
                          const struct weir_broker_details *details)
{
    json_object_begin(json, NULL);
    json_number(json, "id", broker->id);
    json_string(json, "name", broker->name);
    json_string(json, "zone", broker->zone);
    json_string(json, "host", broker->host);
    json_number(json, "port", broker->port);
    json_bool(json, "alive", broker->alive);
    json_bool(json, "session", broker->session);
    json_bool(json, "awaited", weir_cluster_awaits_broker(cluster, broker->id));
    json_number(json, "beat_age_ms", broker->beat_age_ms);
    json_number(json, "boot", broker->boot);
    json_number(json, "disk_gen", broker->disk_gen);
    reported_fields(json, broker, details);
    json_string(json, "disk_state", broker->disk_state);
    json_number(json, "unlisted", broker->unlisted);
    json_number(json, "quarantined", broker->quarantined);
    json_number(json, "reclaimed", broker->reclaimed);
    json_number(json, "damaged_replicas", broker->holes);
    json_number(json, "damage_found", broker->damage_found);
    json_number(json, "damage_repaired", broker->damage_repaired);
    json_number(json, "segments_differ", broker->segments_differ);
    json_number(json, "scrub_passes", broker->scrub_passes);
    json_number(json, "scrub_finished_ms", broker->scrub_finished_ms);
    json_number(json, "scrub_permille", broker->scrub_permille);
    json_bool(json, "scrub_late", broker->scrub_late);
    json_bool(json, "held", broker->held);
    json_bool(json, "isolated", broker->isolated_ms != 0);
    json_number(json, "waits_ms", broker->waits_ms);
    json_string(json, "unfit_to_lead", broker->unfit);
    json_signed(json, "clock_offset_ms", broker->clock_offset_ms);
    json_number(json, "sync_p99_us", broker->sync_us);
    json_number(json, "late_us", broker->stall_us);
    json_object_end(json);
}

static void controller_fields(struct json *json, const struct weir_controller_status *controller)
{
    json_object_begin(json, NULL);
    json_number(json, "id", controller->id);
    json_string(json, "name", controller->name);
    json_string(json, "host", controller->host);
    json_number(json, "port", controller->port);
    json_string(json, "state", controller->state);
    json_number(json, "term", controller->term);
    json_number(json, "last_index", controller->last_index);
    json_number(json, "commit_index", controller->commit_index);
    json_number(json, "applied_index", controller->applied_index);
    json_number(json, "match_index", controller->match_index);
    json_number(json, "compared_index", controller->compared_index);
    json_bool(json, "differs", controller->differs);
    json_bool(json, "voter", controller->voter);
    json_string(json, "software", controller->software);
    json_number(json, "protocol", controller->protocol);
    json_number(json, "closed_secrets", controller->closed_secrets);
    json_object_end(json);
}

static void brokers_array(struct json *json, const struct weir_cluster *cluster)
{
    json_array_begin(json, "brokers");
    for (size_t i = 0; i < cluster->broker_count; i++) {
        broker_fields(json, cluster, &cluster->brokers[i],
                      cluster->broker_details == NULL ? NULL : &cluster->broker_details[i]);
    }
    json_array_end(json);
}

static void controllers_array(struct json *json, const struct weir_cluster *cluster)
{
    json_array_begin(json, "controllers");
    for (size_t i = 0; i < cluster->controller_count; i++) {
        controller_fields(json, &cluster->controllers[i]);
    }
    json_array_end(json);
}

/* What nobody may overlook, below the table. */
static void print_strays(const struct weir_broker_status *broker)
{
    if (broker->reclaimed > 0) {
        (void)printf("%s: %u shards that the cluster lists are in its quarantine: see its log\n",
                     broker->name, broker->reclaimed);
    }
    if (broker->unlisted > 0) {
        (void)printf("%s: %u shards on its disk are not listed by the cluster: they will go to "
                     "quarantine\n",
                     broker->name, broker->unlisted);
    }
    if (broker->quarantined > 0) {
        (void)printf("%s: %u shards or segments in quarantine\n", broker->name,
                     broker->quarantined);
    }
}

/* Its leaderships move to other brokers, and none comes. */
static void print_unfit(const struct weir_broker_status *broker)
{
    if (strcmp(broker->unfit, "clock off") == 0) {
        (void)printf("%s: its clock was found wrong, and now differs by %" PRIi64
                     " ms. Other brokers lead its shards until it has been right for 5 minutes\n",
                     broker->name, broker->clock_offset_ms);
    } else if (strcmp(broker->unfit, "slow disk") == 0) {
        (void)printf(
            "%s: its disk is or was slower than the others (writes now take up to %u ms), so other brokers lead its shards\n",
            broker->name, broker->sync_us / 1000);
    } else if (strcmp(broker->unfit, "slow") == 0) {
        (void)printf(
            "%s: it is or was slower than the others (stalls now last up to %u ms), so other brokers lead its shards\n",
            broker->name, broker->stall_us / 1000);
    }
}

static void print_damage(const struct weir_broker_status *broker)
{
    if (broker->held) {
        (void)printf(
            "%s: no heartbeats, but failover is suspended because too many brokers are unreachable. If it is dead: weirctl cluster consent-failover\n",
            broker->name);
    }
    if (broker->isolated_ms != 0) {
        (void)printf(
            "%s: other brokers reach it, the active controller does not: it is failed over "
            "after 30 s. If it is dead: weirctl cluster consent-failover\n",
            broker->name);
    }
    if (broker->waits_ms != 0) {
        (void)printf(
            "%s: it restarted together with others of its zone, and no shard needs it yet: it rejoins in %" PRIu64
            " s\n",
            broker->name, (broker->waits_ms + 999) / 1000);
    }
    print_unfit(broker);
    if (broker->holes > 0) {
        (void)printf("%s: %u replicas are damaged and no other replica can repair them now\n",
                     broker->name, broker->holes);
    }
    if (broker->damage_found > 0) {
        (void)printf("%s: %" PRIu64 " damaged pieces were found on its disk since it started, "
                     "%" PRIu64 " of them are repaired: its disk may be failing\n",
                     broker->name, broker->damage_found, broker->damage_repaired);
    }
    if (broker->segments_differ > 0) {
        (void)printf("%s: %" PRIu64 " segments differ from those of other brokers: see its log\n",
                     broker->name, broker->segments_differ);
    }
    if (broker->scrub_late) {
        (void)printf("%s: checking its disk takes longer than scrub-period: raise scrub-rate\n",
                     broker->name);
    }
}

/* The DISK column: "degraded" if some of its disks are well, and others are not. */
static const char *disk_state_of(const struct weir_cluster *cluster,
                                 const struct weir_broker_status *broker)
{
    for (size_t i = 0; strcmp(broker->disk_state, "ok") == 0 && i < cluster->disk_count; i++) {
        if (cluster->disks[i].broker == broker->id && strcmp(cluster->disks[i].state, "ok") != 0) {
            return "degraded";
        }
    }
    return broker->disk_state;
}

static int print_brokers(const struct program *program, const struct weir_cluster *cluster)
{
    static const char *const headings[] = {"BROKER",    "ZONE",     "ADDRESS", "STATE",
                                           ">REPLICAS", ">LEADERS", ">FREE",   "DISK"};
    struct table table;
    table_init(&table, headings, 8);
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *broker = &cluster->brokers[i];
        bool reports = broker->session && !broker->held;
        const char *disk_state = disk_state_of(cluster, broker);
        bool disk_ok = strcmp(disk_state, "ok") == 0;
        char size[TEXT_SIZE_BYTES];
        text_size(broker->disk_free_bytes, size);
        table_add(&table, TABLE_PLAIN, "%s", broker->name);
        table_add(&table, TABLE_PLAIN, "%s", broker->zone);
        table_add(&table, TABLE_PLAIN, "%.60s:%u", broker->host, (unsigned)broker->port);
        if (broker->alive && broker->isolated_ms != 0) {
            table_add(&table, TABLE_BAD, "isolated");
        } else if (broker->alive && broker->unfit[0] != '\0') {
            table_add(&table, TABLE_BAD, "%s", broker->unfit);
        } else if (broker->alive && reports) {
            table_add(&table, TABLE_GOOD, "up");
        } else if (broker->waits_ms != 0) {
            table_add(&table, TABLE_BAD, "waits");
        } else if (broker->alive && cluster->active_controller == 0) {
            table_add(&table, TABLE_FAINT, "?");
        } else {
            table_add(&table, TABLE_BAD, "%s",
                      weir_cluster_awaits_broker(cluster, broker->id) ? "awaited"
                      : broker->alive                                 ? "silent"
                                                                      : "down");
        }
        table_add(&table, TABLE_PLAIN, reports ? "%u" : "?", broker->replicas);
        table_add(&table, TABLE_PLAIN, reports ? "%u" : "?", broker->leaders);
        table_add(&table, TABLE_PLAIN, "%s", reports ? size : "?");
        table_add(&table, disk_ok ? TABLE_GOOD : TABLE_BAD, "%s", reports ? disk_state : "?");
    }
    int code = program_print_table(program, &table);
    for (size_t i = 0; i < cluster->broker_count; i++) {
        print_strays(&cluster->brokers[i]);
        print_damage(&cluster->brokers[i]);
    }
    return code;
}

static int print_controllers(const struct program *program, const struct weir_cluster *cluster)
{
    static const char *const headings[] = {"CONTROLLER", "ADDRESS",  "STATE",
                                           ">TERM",      ">APPLIED", ">MATCH"};
    struct table table;
    table_init(&table, headings, 6);
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_controller_status *controller = &cluster->controllers[i];
        bool active = strcmp(controller->state, "active") == 0;
        bool away = strcmp(controller->state, "unreachable") == 0;
        /* Only the active controller hears from the others. */
        bool is_known = cluster->active_controller != 0 || controller->term != 0;
        table_add(&table, TABLE_PLAIN, "%s", controller->name);
        table_add(&table, TABLE_PLAIN, "%.60s:%u", controller->host, (unsigned)controller->port);
        table_add(&table,
                  active ? TABLE_GOOD
                  : away ? TABLE_BAD
                         : TABLE_PLAIN,
                  "%s", is_known || away ? controller->state : "?");
        /* Only the one that answers knows these of itself. */
        if (controller->term != 0) {
            table_add(&table, TABLE_PLAIN, "%" PRIu64, controller->term);
            table_add(&table, TABLE_PLAIN, "%" PRIu64, controller->applied_index);
        } else {
            table_add(&table, TABLE_FAINT, "-");
            table_add(&table, TABLE_FAINT, "-");
        }
        table_add(&table, TABLE_PLAIN, is_known ? "%" PRIu64 : "?", controller->match_index);
    }
    int code = program_print_table(program, &table);
    for (size_t i = 0; i < cluster->controller_count; i++) {
        if (cluster->controllers[i].differs) {
            (void)printf("%s: its state differs from the active controller's after entry %" PRIu64
                         ": replace it\n",
                         cluster->controllers[i].name, cluster->controllers[i].compared_index);
        }
        if (cluster->controllers[i].closed_secrets > 0) {
            (void)printf(
                "%s: its cluster-key-file cannot decrypt %u secrets of the cluster: access keys and encrypted streams fail, and no new ones can be created. Give it the file of the other controllers\n",
                cluster->controllers[i].name, cluster->controllers[i].closed_secrets);
        }
    }
    return code;
}

static void active_field(struct json *json, const struct weir_cluster *cluster)
{
    for (size_t i = 0; i < cluster->controller_count; i++) {
        if (cluster->controllers[i].id == cluster->active_controller) {
            json_string(json, "active_controller", cluster->controllers[i].name);
            return;
        }
    }
    json_null(json, "active_controller");
}

/* What stops records now, as weirctl health says it. */
static void print_state(const struct program *program, const struct weir_cluster *cluster)
{
    static struct judge judge; /* too large for the stack */
    struct weir_archive *archive = NULL;
    judge = (struct judge){0};
    if (cluster->active_controller != 0 && cluster->shards_without_leader > 0 &&
        weir_archive_status(program->client, program->timeout_ms, &archive, NULL) == WEIR_OK) {
        judge_archive(&judge, archive); /* they may be waiting for their restore */
    }
    const struct weir_cluster rest = archive_without_restoring(cluster, archive);
    judge_cluster(&judge, &rest, clock_unix_ms());
    weir_archive_free(archive);
    (void)printf("state     %s\n", judge.count == 0      ? "healthy"
                                   : judge_stops(&judge) ? "writes or reads are failing:"
                                   : cluster->active_controller == 0 ? "not known:"
                                   : !judge_knows_if_stopped(&judge)
                                       ? "not known until the brokers have registered"
                                       : "records are accepted; weirctl health has warnings");
    for (size_t i = 0; i < judge.count; i++) {
        if (judge.finding[i].is_problem) {
            (void)printf("          %s: %s\n", judge.finding[i].what, judge.finding[i].todo);
        }
    }
    (void)printf("\n");
}

static int print_cluster(const struct program *program, const struct weir_cluster *cluster)
{
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_string(&json, "cluster", cluster->id);
        json_string(&json, "software", cluster->software);
        json_number(&json, "metadata_version", cluster->version);
        active_field(&json, cluster);
        json_number(&json, "active_controller_id", cluster->active_controller);
        json_number(&json, "streams", cluster->streams);
        json_number(&json, "shards", cluster->shards);
        json_number(&json, "shards_without_leader", cluster->shards_without_leader);
        json_number(&json, "shards_without_majority", cluster->shards_without_majority);
        controllers_array(&json, cluster);
        brokers_array(&json, cluster);
        json_object_end(&json);
        return program_print_json(program, &json);
    }
    (void)printf("cluster   %s (%s), metadata version %" PRIu64 "\n", cluster->id,
                 cluster->software, cluster->version);
    if (cluster->shards_without_majority > 0) {
        (void)printf("streams   %u with %u shards, %u of them without a majority\n",
                     cluster->streams, cluster->shards, cluster->shards_without_majority);
    } else if (cluster->active_controller == 0) {
        (void)printf("streams   %u with %u shards, ? of them without a leader\n", cluster->streams,
                     cluster->shards);
    } else {
        (void)printf("streams   %u with %u shards, %u of them without a leader\n", cluster->streams,
                     cluster->shards, cluster->shards_without_leader);
    }
    print_state(program, cluster);
    int code = print_controllers(program, cluster);
    (void)printf("\n");
    return code != EXIT_CODE_OK ? code : print_brokers(program, cluster);
}

static int with_cluster(struct program *program, int (*print)(const struct program *program,
                                                              const struct weir_cluster *cluster))
{
    struct weir_error error;
    struct weir_cluster *cluster;
    if (weir_cluster_status(program->client, program->timeout_ms, &cluster, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = print(program, cluster);
    weir_cluster_free(cluster);
    return code;
}

static int list_brokers(const struct program *program, const struct weir_cluster *cluster)
{
    if (!program->json) {
        return print_brokers(program, cluster);
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    brokers_array(&json, cluster);
    json_object_end(&json);
    return program_print_json(program, &json);
}

static int list_controllers(const struct program *program, const struct weir_cluster *cluster)
{
    if (!program->json) {
        return print_controllers(program, cluster);
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    controllers_array(&json, cluster);
    json_object_end(&json);
    return program_print_json(program, &json);
}

int run_cluster_status(struct program *program, const char *const *words)
{
    (void)words;
    return with_cluster(program, print_cluster);
}

int run_broker_list(struct program *program, const char *const *words)
{
    (void)words;
    return with_cluster(program, list_brokers);
}

int run_controller_list(struct program *program, const char *const *words)
{
    (void)words;
    return with_cluster(program, list_controllers);
}
