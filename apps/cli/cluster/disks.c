/* weirctl disk: lists and drains the disks of brokers. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/names.h"
#include "apps/status/size.h"
#include "base/clock.h"

enum { POLL_EVERY_MS = 300 };

/* ---- listing ---- */

static int print_json(const struct program *program, const struct weir_cluster *cluster)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_array_begin(&json, "disks");
    for (size_t i = 0; i < cluster->disk_count; i++) {
        const struct weir_disk *disk = &cluster->disks[i];
        json_object_begin(&json, NULL);
        names_broker_field(&json, "broker", disk->broker);
        json_number(&json, "disk_gen", disk->disk_gen);
        json_string(&json, "path", disk->path);
        json_string(&json, "state", disk->state);
        json_string(&json, "error", disk->error);
        json_bool(&json, "slow", disk->slow);
        json_bool(&json, "draining", disk->draining);
        json_number(&json, "replicas", disk->replicas);
        json_number(&json, "assigned_replicas", disk->assigned_replicas);
        json_number(&json, "leaders", disk->leaders);
        json_number(&json, "bytes", disk->bytes);
        json_number(&json, "free_bytes", disk->free_bytes);
        json_object_end(&json);
    }
    json_array_end(&json);
    json_object_end(&json);
    return program_print_json(program, &json);
}

static void add_state(struct table *table, const struct weir_disk *disk)
{
    bool is_full = strcmp(disk->state, "full") == 0;
    if (strcmp(disk->state, "ok") != 0 && !(is_full && disk->draining)) {
        table_add(table, TABLE_BAD, "%s", disk->state);
    } else if (disk->draining) {
        table_add(table, TABLE_PLAIN, "%s", disk->assigned_replicas > 0 ? "draining" : "drained");
    } else {
        table_add(table, disk->slow ? TABLE_BAD : TABLE_GOOD, "%s", disk->slow ? "slow" : "ok");
    }
}

static bool reports_disks(const struct weir_cluster *cluster, uint32_t broker)
{
    for (size_t i = 0; i < cluster->disk_count; i++) {
        if (cluster->disks[i].broker == broker) {
            return true;
        }
    }
    return false;
}

static int print_table(const struct program *program, const struct weir_cluster *cluster)
{
    static const char *const headings[] = {"BROKER",   ">DISK", "STATE",    ">REPLICAS",
                                           ">LEADERS", ">FREE", "DIRECTORY"};
    struct table table;
    table_init(&table, headings, 7);
    for (size_t i = 0; i < cluster->disk_count; i++) {
        const struct weir_disk *disk = &cluster->disks[i];
        bool is_open = disk->disk_gen != 0;
        char size[TEXT_SIZE_BYTES];
        text_size(disk->free_bytes, size);
        table_add(&table, TABLE_PLAIN, "broker-%u", disk->broker);
        table_add(&table, TABLE_PLAIN, is_open ? "%u" : "-", disk->disk_gen);
        add_state(&table, disk);
        table_add(&table, TABLE_PLAIN, is_open ? "%u" : "-", disk->assigned_replicas);
        table_add(&table, TABLE_PLAIN, is_open ? "%u" : "-", disk->leaders);
        table_add(&table, TABLE_PLAIN, "%s", is_open ? size : "-");
        table_add(&table, TABLE_PLAIN, "%s", disk->path);
    }
    int code = program_print_table(program, &table);
    for (size_t i = 0; i < cluster->disk_count; i++) {
        if (cluster->disks[i].error[0] != '\0') {
            (void)printf("broker-%u: %s\n", cluster->disks[i].broker, cluster->disks[i].error);
        }
    }
    for (size_t i = 0; i < cluster->broker_count; i++) {
        if (!reports_disks(cluster, cluster->brokers[i].id)) {
            (void)printf("%s reports no disks: it is down\n", cluster->brokers[i].name);
        }
    }
    return code;
}

int run_disk_list(struct program *program, const char *const *words)
{
    (void)words;
    struct weir_error error;
    struct weir_cluster *cluster;
    if (weir_cluster_status(program->client, program->timeout_ms, &cluster, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = program->json ? print_json(program, cluster) : print_table(program, cluster);
    weir_cluster_free(cluster);
    return code;
}

/* ---- draining ---- */

static bool is_in_service(const struct weir_disk *disk, uint32_t broker)
{
    return disk->broker == broker && disk->disk_gen != 0 && strcmp(disk->state, "out") != 0;
}

/* `name`: its number, its directory, or the data directory that it is a group of. */
static bool is_named(const struct weir_disk *disk, const char *name)
{
    static const char group[] = "group-";
    char number[16];
    (void)snprintf(number, sizeof(number), "%u", disk->disk_gen);
    size_t length = strlen(name);
    while (length > 1 && name[length - 1] == '/') {
        length--;
    }
    if (strncmp(disk->path, name, length) != 0) {
        return strcmp(name, number) == 0;
    }
    const char *rest = disk->path + length, *below = rest + strspn(rest, "/");
    return *below == '\0' || (below != rest && strncmp(below, group, strlen(group)) == 0);
}

struct selection {
    uint32_t disks, replicas; /* of the named disks */
    uint32_t others;          /* disks of the broker that take replicas */
    bool is_undrained;        /* one of the named disks */
};

static struct selection select_disks(const struct weir_cluster *cluster, uint32_t broker,
                                     const char *name)
{
    struct selection selection = {0};
    for (size_t i = 0; i < cluster->disk_count; i++) {
        const struct weir_disk *disk = &cluster->disks[i];
        if (is_in_service(disk, broker) && is_named(disk, name)) {
            selection.disks++;
            selection.is_undrained |= !disk->draining;
            selection.replicas += disk->assigned_replicas;
        } else if (is_in_service(disk, broker) && !disk->draining) {
            selection.others++;
        }
    }
    return selection;
}

static int set_draining(const struct program *program, const struct weir_cluster *cluster,
                        uint32_t broker, const char *name, bool drain)
{
    const struct selection selection = select_disks(cluster, broker, name);
    if (selection.disks == 0) {
        return program_fail(program, WEIR_NOT_FOUND,
                            "broker-%u has no disk %s in service: see weirctl disk list", broker,
                            name);
    }
    if (drain && selection.others == 0) {
        return program_fail(program, WEIR_PLACEMENT,
                            "no other disk of broker-%u takes replicas: drain the broker instead",
                            broker);
    }
    for (size_t i = 0; i < cluster->disk_count; i++) {
        const struct weir_disk *disk = &cluster->disks[i];
        struct weir_error error;
        if (is_in_service(disk, broker) && is_named(disk, name) &&
            weir_disk_drain(program->client, broker, disk->disk_gen, drain, program->timeout_ms,
                            NULL, &error) != WEIR_OK) {
            return program_error(program, &error);
        }
    }
    return EXIT_CODE_OK;
}

/* Prints why moves wait, whenever that changes. */
static void show_obstacle(const struct program *program, struct error *shown)
{
    struct weir_error error;
    struct weir_moves *moves;
    if (program->json || program->quiet ||
        weir_moves_status(program->client, program->timeout_ms, &moves, &error) != WEIR_OK) {
        return;
    }
    if (moves->waits_for[0] != '\0' && strcmp(shown->text, moves->waits_for) != 0) {
        (void)error_set(shown, STATUS_PLACEMENT, "%s", moves->waits_for);
        (void)fprintf(stderr, "waits: %s\n", shown->text);
    }
    weir_moves_free(moves);
}

/* A broker that is down reports no disks, which does not make them empty. */
static int wait_until_empty(const struct program *program, uint32_t broker, const char *name)
{
    struct error obstacle = {0};
    for (uint32_t shown = UINT32_MAX;; clock_sleep_ms(POLL_EVERY_MS)) {
        struct weir_error error;
        struct weir_cluster *cluster;
        if (weir_cluster_status(program->client, program->timeout_ms, &cluster, &error) !=
            WEIR_OK) {
            return program_error(program, &error);
        }
        const struct selection left = select_disks(cluster, broker, name);
        bool is_reported = reports_disks(cluster, broker);
        weir_cluster_free(cluster);
        if (is_reported && left.disks == 0) {
            return program_fail(
                program, WEIR_NOT_FOUND,
                "disk %s is out of service now: its replicas are rebuilt, see weirctl moves list",
                name);
        }
        if (left.is_undrained) {
            return program_fail(program, WEIR_IN_USE,
                                "cancelled: disk %s is no longer being drained, and takes replicas",
                                name);
        }
        if (is_reported && left.replicas != shown && !program->json && !program->quiet) {
            shown = left.replicas;
            (void)fprintf(stderr, "broker-%u: %u replicas left on disk %s\n", broker, shown, name);
        }
        if (is_reported && left.replicas == 0) {
            return EXIT_CODE_OK;
        }
        show_obstacle(program, &obstacle);
        if (program_left_ms(program) == 0) {
            return program_fail(program, WEIR_TIMEOUT,
                                "not done within %s: the moves continue, see weirctl moves list",
                                program->timeout);
        }
    }
}

static int change_disk(struct program *program, const char *const *words, bool drain)
{
    struct weir_error error;
    struct weir_cluster *cluster;
    uint32_t broker = names_parse_broker(words[0]);
    if (broker == 0) {
        return program_fail(program, WEIR_INVALID, "a broker is named like broker-4, or just 4");
    }
    if (weir_cluster_status(program->client, program->timeout_ms, &cluster, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = set_draining(program, cluster, broker, words[1], drain);
    weir_cluster_free(cluster);
    if (code == EXIT_CODE_OK && drain && !program->no_wait) {
        code = wait_until_empty(program, broker, words[1]);
    }
    return code == EXIT_CODE_OK && program->json ? run_disk_list(program, words) : code;
}

int run_disk_drain(struct program *program, const char *const *words)
{
    return change_disk(program, words, true);
}

int run_disk_undrain(struct program *program, const char *const *words)
{
    return change_disk(program, words, false);
}
