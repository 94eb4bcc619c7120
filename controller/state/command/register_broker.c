/* A broker has started, or has connected to a new active controller. Its boot id must rise with
 * every start, so that a disk or machine image that went back in time is noticed
 * (docs/internals/moves.md). */
#include <stdio.h>

#include "base/check.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/internal.h"
#include "proto/schema/command_version.h"
#include "proto/schema/control.pb-c.h"

static bool zone_is_good(const char *zone)
{
    size_t length = strlen(zone);
    if (length == 0 || length >= ZONE_BYTES) {
        return false;
    }
    for (size_t i = 0; i < length; i++) {
        if (zone[i] <= ' ' || zone[i] > '~') {
            return false;
        }
    }
    return true;
}

static bool disk_list_is_good(const Weir__CmdRegisterBroker *in)
{
    bool good = in->n_disks <= DISKS_MAX;
    for (size_t i = 0; good && i < in->n_disks; i++) {
        good = in->disks[i]->id.len == DB_DISK_ID_BYTES && in->disks[i]->disk_gen <= INT32_MAX;
        for (size_t j = 0; good && j < i; j++) {
            good = memcmp(in->disks[i]->id.data, in->disks[j]->id.data, DB_DISK_ID_BYTES) != 0;
        }
    }
    return good;
}

static bool fields_are_good(const Weir__CmdRegisterBroker *in, struct db_result *result)
{
    const Weir__Address *address = in->address;
    if (in->broker == 0 || in->broker > INT32_MAX || in->boot == 0 || in->boot > INT64_MAX) {
        command_refuse(result, STATUS_INVALID, "a broker's id and boot id begin at 1");
    } else if (in->disk.len != DB_DISK_ID_BYTES) {
        command_refuse(result, STATUS_INVALID, "a disk's uuid has %d bytes", DB_DISK_ID_BYTES);
    } else if (!disk_list_is_good(in)) {
        command_refuse(result, STATUS_INVALID,
                       "a broker has at most %d disks, each with its own uuid", DISKS_MAX);
    } else if (in->process.len != 0 && in->process.len != DB_DISK_ID_BYTES) {
        command_refuse(result, STATUS_INVALID, "a process id has %d bytes", DB_DISK_ID_BYTES);
    } else if (!zone_is_good(in->zone)) {
        command_refuse(result, STATUS_INVALID,
                       "a zone has 1 to %d printable characters without spaces", ZONE_BYTES - 1);
    } else if (address == NULL || address->host[0] == '\0' || strlen(address->host) >= HOST_BYTES ||
               address->port == 0 || address->port > UINT16_MAX) {
        command_refuse(result, STATUS_INVALID,
                       "a broker says under which host and port it can be reached");
    } else if (strlen(in->kafka_listeners) >= DB_LISTENERS_BYTES) {
        command_refuse(result, STATUS_INVALID, "a broker's Kafka addresses are too long");
    } else {
        return true;
    }
    return false;
}

/* ---- disks ---- */

/* Their rows as they will be; disk generation 0 until a new one is numbered. */
struct registered {
    uint32_t count;
    struct db_disk disk[DISKS_MAX];
    bool is_repeated; /* the same process has registered before */
};

static uint32_t disk_count(const Weir__CmdRegisterBroker *in)
{
    return in->n_disks == 0 ? 1 : (uint32_t)in->n_disks;
}

/* `row` gets the disk as it will be, with the generation 0 if it is not known. */
static void read_facts(struct db *db, const Weir__CmdRegisterBroker *in, uint32_t i,
                       struct db_disk *row, struct registered_disk *out)
{
    *row = (struct db_disk){.broker = in->broker, .boot = in->boot};
    memcpy(row->id, in->n_disks == 0 ? in->disk.data : in->disks[i]->id.data, sizeof(row->id));
    if (in->process.len == sizeof(row->process)) {
        memcpy(row->process, in->process.data, sizeof(row->process));
    }
    *out = (struct registered_disk){
        .claim = {.broker = in->broker,
                  .boot = in->boot,
                  .previous_boot = in->n_disks == 0 ? in->boot - 1 : in->disks[i]->previous_boot}};
    struct db_disk known;
    if (db_disk_get(db, row->id, &known)) {
        out->disk_gen = row->disk_gen = known.disk_gen;
        out->memory = (struct disk_memory){
            .owner = known.broker,
            .boot = known.boot,
            .is_same_process = memcmp(known.process, row->process, sizeof(known.process)) == 0,
            .is_given_up = known.boot == DB_BOOT_OF_LOST_DISK};
    }
}

bool command_registered_disk(struct db *db, const Weir__CmdRegisterBroker *in, uint32_t i,
                             struct registered_disk *out)
{
    struct db_result ignored = {0};
    struct db_disk row;
    if (!fields_are_good(in, &ignored) || i >= disk_count(in)) {
        return false;
    }
    read_facts(db, in, i, &row, out);
    return true;
}

static void refuse_disk(const struct registered_disk *disk, struct disk_verdict verdict,
                        struct db_result *result)
{
    uint32_t broker = disk->claim.broker;
    unsigned long long boot = disk_claimed_boot(&disk->claim);
    if (verdict.reason == DISK_OF_OTHER_BROKER) {
        command_refuse(result, STATUS_WRONG_IDENTITY,
                       "this disk belongs to broker-%u: broker-%u %s", disk->memory.owner, broker,
                       verdict.way_out);
    } else if (verdict.reason == DISK_GIVEN_UP) {
        command_refuse(result, STATUS_STALE,
                       "this disk of broker-%u is from before the cluster was restored: %s", broker,
                       verdict.way_out);
    } else if (verdict.reason == DISK_OLDER_BOOT) {
        command_refuse(result, STATUS_STALE,
                       "boot %llu of broker-%u is older than boot %llu, which was seen: the disk "
                       "was restored from a copy; %s",
                       boot, broker, (unsigned long long)disk->memory.boot, verdict.way_out);
    } else {
        CHECK(verdict.reason == DISK_REUSED_BOOT);
        command_refuse(result, STATUS_STALE,
                       "boot %llu of broker-%u was another process: the disk was copied or "
                       "restored; %s",
                       boot, broker, verdict.way_out);
    }
}

static bool read_disk(struct db *db, const Weir__CmdRegisterBroker *in, uint32_t i,
                      struct registered *out, struct db_result *result)
{
    struct registered_disk disk;
    read_facts(db, in, i, &out->disk[i], &disk);
    const struct disk_verdict verdict = disk_judge(&disk.claim, &disk.memory);
    if (verdict.way_out != NULL) {
        refuse_disk(&disk, verdict, result);
        return false;
    }
    out->is_repeated = out->is_repeated && disk_is_reconnecting(&disk.claim, &disk.memory);
    return true;
}

static bool read_disks(struct db *db, const Weir__CmdRegisterBroker *in, struct registered *out,
                       struct db_result *result)
{
    *out = (struct registered){.count = disk_count(in), .is_repeated = true};
    for (uint32_t i = 0; i < out->count; i++) {
        if (!read_disk(db, in, i, out, result)) {
            return false;
        }
    }
    return true;
}

uint64_t command_restored_disks(struct db *db, const Weir__CmdRegisterBroker *in,
                                struct db_result *result)
{
    struct registered disks = {0};
    uint64_t restored = 0;
    uint32_t count = fields_are_good(in, result) ? disk_count(in) : 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!read_disk(db, in, i, &disks, result) && result->status == STATUS_STALE) {
            restored |= UINT64_C(1) << i;
        }
    }
    return restored;
}

/* A disk that controllers restored from a backup do not know keeps the generation of its replicas.
 * Any other new disk gets a new one, whichever directory it replaces (R14). */
static struct disk_set put_disks(struct db *db, const Weir__CmdRegisterBroker *in,
                                 struct registered *disks)
{
    for (size_t i = 0; i < in->n_disks; i++) {
        uint32_t claimed = in->disks[i]->disk_gen;
        if (disks->disk[i].disk_gen == 0 && claimed != 0 &&
            !db_disk_gen_is_taken(db, in->broker, claimed)) {
            disks->disk[i].disk_gen = claimed;
            db_disk_put(db, &disks->disk[i]);
        }
    }
    struct disk_set set = {0};
    for (uint32_t i = 0; i < disks->count; i++) {
        if (disks->disk[i].disk_gen == 0) {
            disks->disk[i].disk_gen = db_disk_gen_max(db, in->broker) + 1;
        }
        db_disk_put(db, &disks->disk[i]);
        disk_set_add(&set, disks->disk[i].disk_gen);
    }
    return set;
}

static bool keeps_a_disk(const struct db_broker *before, const struct registered *disks)
{
    bool keeps = false;
    for (uint32_t i = 0; i < disks->count; i++) {
        keeps = keeps || db_broker_has_disk(before, disks->disk[i].disk_gen);
    }
    return keeps;
}

static void list_disks(struct db *db, const struct db_broker *before, const struct disk_set *disks)
{
    const struct disk_set *had = &before->disks.in_service;
    for (uint32_t i = 0; i < had->count; i++) {
        if (!disk_set_has(disks, had->gen[i])) {
            db_event(db, DB_TOPIC_MEMBER, "", "broker-%u started without disk %u", before->id,
                     had->gen[i]);
        }
    }
    db_disks_put(db, before->id, disks);
    command_finish_deletions(db); /* those that waited for an absent disk */
}

/* ---- the broker ---- */

static void tell(struct db *db, const struct db_broker *before, const struct db_broker *row,
                 const struct registered *disks)
{
    const char *what = before == NULL || before->mode == DB_BROKER_REMOVED ? "joined"
                       : !keeps_a_disk(before, disks) ? "is back with an empty disk"
                       : !before->alive               ? "is back"
                       : before->boot != row->boot    ? "was restarted"
                                                      : "has another address or zone";
    db_event(db, DB_TOPIC_MEMBER, "", "broker-%u %s, in zone %s at %s:%u", row->id, what, row->zone,
             row->host, (unsigned)row->port);
}

void command_register_broker(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdRegisterBroker *in = command->register_broker;
    struct registered disks;
    if (!fields_are_good(in, result) || !read_disks(db, in, &disks, result)) {
        return;
    }
    struct db_broker before = {.id = in->broker}, row = {.id = in->broker};
    bool known = db_broker_get(db, in->broker, &before);
    if (known && before.mode == DB_BROKER_REMOVED && keeps_a_disk(&before, &disks)) {
        command_refuse(
            result, STATUS_STALE,
            "broker-%u was removed from the cluster: with an empty data directory it may "
            "join anew",
            in->broker);
        return;
    }
    if (known) {
        /* Whoever is back is not replaced any more; whoever was removed begins anew. */
        bool drains = before.mode == DB_BROKER_DRAINING || before.was_draining;
        row.mode = drains ? DB_BROKER_DRAINING : DB_BROKER_NORMAL;
        if (before.mode != DB_BROKER_REMOVED || !command_has_reached(db, COMMAND_VERSION_6)) {
            memcpy(row.label, before.label, sizeof(row.label));
        }
        row.replicas = before.replicas;
        row.preferred = before.preferred;
    }
    struct disk_set gens = put_disks(db, in, &disks);
    /* A disk that has failed stays out of service when its process only reconnects. */
    bool is_same_process =
        disks.is_repeated && before.boot == in->boot && before.disk_gen == gens.gen[0];
    if (before.disks.are_listed ? !is_same_process : in->n_disks > 0) {
        list_disks(db, &before, &gens);
    }
    row.port = (uint16_t)in->address->port;
    row.boot = in->boot;
    row.disk_gen = gens.gen[0];
    row.alive = true;
    memcpy(row.disk, disks.disk[0].id, sizeof(row.disk));
    const char *zone = row.label[0] != '\0' ? row.label : in->zone;
    (void)snprintf(row.zone, sizeof(row.zone), "%s", zone);
    (void)snprintf(row.host, sizeof(row.host), "%s", in->address->host);
    bool same = known && before.alive && before.boot == row.boot &&
                before.disk_gen == row.disk_gen && before.port == row.port &&
                strcmp(before.zone, row.zone) == 0 && strcmp(before.host, row.host) == 0;
    if (!same) {
        tell(db, known ? &before : NULL, &row, &disks);
        db_broker_put(db, &row);
    }
    if (strcmp(before.kafka_listeners, in->kafka_listeners) != 0) {
        (void)snprintf(row.kafka_listeners, sizeof(row.kafka_listeners), "%s", in->kafka_listeners);
        db_broker_listeners_put(db, &row);
    }
    if (known && (before.mode != row.mode || before.down_ms != 0)) {
        db_broker_plan_put(db, &row);
    }
    if (in->is_first && before.boot != row.boot) {
        site_note_restart(db);
    }
    Weir__RegisterBrokerReply reply = WEIR__REGISTER_BROKER_REPLY__INIT;
    reply.disk_gen = row.disk_gen;
    reply.disk_gens = gens.gen;
    reply.n_disk_gens = in->n_disks;
    command_answer(result, &reply.base);
}
