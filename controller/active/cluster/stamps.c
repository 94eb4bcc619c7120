#include "controller/active/cluster/stamps.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/disk_set.h"
#include "base/idmap.h"
#include "base/minmax.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/cluster/stamps_file.h"
#include "controller/active/duty.h"

enum {
    STAMP_STARTS = 8,
    STAMP_LAG_MAX = 8, /* reported, but not stored before a crash or a silent outage */
    SNAPSHOTS_KEY = 1, /* the row of no broker whose `displaced` reports uneven snapshots */
    STAMP_HINT_BYTES = 48,
    STAMP_ID_BYTES = sizeof("disks/broker-4294967295")
};

/* It is sent and stored as words, in this order. */
struct stamp_row {
    uint64_t key;                          /* broker << 32 | disk_gen */
    uint64_t stamp;                        /* the highest of start[0].boot */
    uint64_t displaced;                    /* only rises; odd while a displaced disk is reported */
    struct disk_start start[STAMP_STARTS]; /* the newest first */
};

enum { STAMP_WORDS = sizeof(struct stamp_row) / sizeof(uint64_t) };

struct disk_stamp {
    struct idmap_node node;
    struct stamp_row row;
};

struct stamps {
    struct idmap disks;
    bool is_dirty, is_closed;
    struct stamps_file file;
    uint64_t unstored_ms; /* when the first write since the last successful one began; or 0 */
    struct {
        struct session_call *call; /* NULL: none waits */
        char id[STAMP_ID_BYTES];
        bool is_writing;
    } acknowledgement; /* takes effect when it is stored */
};

/* ---- the table ---- */

static struct stamps *stamps_of(const struct controller *c)
{
    return duty_state(c, DUTY_STAMPS);
}

static uint64_t stamp_key(uint32_t broker, uint32_t disk_gen)
{
    return (uint64_t)broker << 32 | disk_gen;
}

static struct stamp_row *stamp_row_at(struct idmap_node *node)
{
    return &CONTAINER_OF(node, struct disk_stamp, node)->row;
}

static struct stamp_row get_stamp(const struct controller *c, uint64_t key)
{
    struct idmap_node *node = idmap_find(&stamps_of(c)->disks, key);
    return node == NULL ? (struct stamp_row){.key = key} : *stamp_row_at(node);
}

static void put_stamp(struct controller *c, const struct stamp_row *row)
{
    struct stamps *all = stamps_of(c);
    struct idmap_node *node = idmap_find(&all->disks, row->key);
    if (node == NULL) {
        struct disk_stamp *added = calloc(1, sizeof(*added));
        if (added == NULL) {
            return; /* it is reported again */
        }
        node = &added->node;
        node->key = row->key;
        idmap_insert(&all->disks, node);
    }
    all->is_dirty |= memcmp(stamp_row_at(node), row, sizeof(*row)) != 0;
    *stamp_row_at(node) = *row;
}

static bool is_later_stamp(const struct stamp_row *row, uint64_t boot, uint64_t stamp)
{
    return boot != row->start[0].boot ? boot > row->start[0].boot : stamp > row->stamp;
}

static void note_stamp(struct controller *c, uint64_t key, uint64_t boot, uint64_t stamp)
{
    struct stamp_row row = get_stamp(c, key);
    if (stamp == 0 || !is_later_stamp(&row, boot, stamp)) {
        return;
    }
    if (boot != row.start[0].boot) {
        memmove(row.start + 1, row.start, sizeof(row.start) - sizeof(row.start[0]));
        row.start[0].boot = boot;
        row.start[0].stamp = stamp;
    }
    row.stamp = stamp;
    put_stamp(c, &row);
}

static bool is_displaced(const struct stamp_row *row)
{
    return row->displaced % 2 == 1;
}

static bool is_displaced_as(const struct stamp_row *row, const char *id)
{
    char name[STAMP_ID_BYTES];
    (void)snprintf(name, sizeof(name), "disks/broker-%u", (uint32_t)(row->key >> 32));
    return is_displaced(row) &&
           strcmp(row->key == SNAPSHOTS_KEY ? "disks/snapshots" : name, id) == 0;
}

static void set_displaced(struct controller *c, uint64_t key, bool displaced)
{
    struct stamp_row row = get_stamp(c, key);
    if (is_displaced(&row) != displaced) {
        row.displaced++;
        put_stamp(c, &row);
    }
}

void stamps_note_beat(struct controller *c, uint32_t broker, const Weir__BrokerBeat *beat)
{
    for (size_t i = 0; i < beat->n_disks && i < DISKS_MAX; i++) {
        if (db_broker_has_disk(watch_broker(c->watch, broker), beat->disks[i]->disk_gen)) {
            note_stamp(c, stamp_key(broker, beat->disks[i]->disk_gen), beat->boot,
                       beat->disks[i]->stamp);
        }
    }
}

/* No broker has the ID 0. In this row start[0].stamp is the line, and `boot` counts the lines. */
enum { STAMP_KEY_OF_ARCHIVE = 0 };

void stamps_note_archive(struct controller *c, uint64_t line, uint64_t index)
{
    struct stamp_row row = get_stamp(c, STAMP_KEY_OF_ARCHIVE);
    if (row.start[0].stamp != line) {
        row.start[0].boot++;
        row.start[0].stamp = line;
        row.stamp = 0;
    }
    row.stamp = max_u64(row.stamp, index);
    put_stamp(c, &row);
}

uint64_t stamps_of_archive(const struct controller *c, uint64_t line)
{
    const struct stamp_row row = get_stamp(c, STAMP_KEY_OF_ARCHIVE);
    return row.start[0].stamp == line ? row.stamp : 0;
}

/* ---- exchanging and storing it ---- */

uint64_t *stamps_export(const struct controller *c, size_t *out_count)
{
    const struct idmap *all = &stamps_of(c)->disks;
    uint64_t *words = calloc(all->count + 1U, STAMP_WORDS * sizeof(*words));
    *out_count = 0;
    if (words == NULL) {
        return NULL;
    }
    IDMAP_FOR_EACH (node, all) {
        memcpy(words + *out_count, stamp_row_at(node), sizeof(struct stamp_row));
        *out_count += STAMP_WORDS;
    }
    return words;
}

void stamps_import(struct controller *c, const uint64_t *words, size_t count)
{
    for (size_t i = 0; i + STAMP_WORDS <= count; i += STAMP_WORDS) {
        struct stamp_row theirs, ours = get_stamp(c, words[i]);
        memcpy(&theirs, words + i, sizeof(theirs));
        theirs.displaced = ours.displaced = max_u64(theirs.displaced, ours.displaced);
        put_stamp(c, is_later_stamp(&ours, theirs.start[0].boot, theirs.stamp) ? &theirs : &ours);
    }
}

static void on_stamps_stored(void *context);

void stamps_load(struct controller *c)
{
    stamps_of(c)->file.on_written = on_stamps_stored;
    stamps_of(c)->file.context = c;
    size_t count = 0;
    uint64_t *words = stamps_file_read(&stamps_of(c)->file, c->options.dir, &count);
    stamps_import(c, words, count);
    stamps_of(c)->is_dirty = false;
    free(words);
}

/* An absent disk may return, which matters for as long as a shard counts on it. */
static bool is_removed_disk(const struct controller *c, uint32_t broker, uint32_t disk_gen)
{
    const struct db_broker *row = watch_broker(c->watch, broker);
    if (row == NULL || (row->mode != DB_BROKER_REMOVED && db_broker_has_disk(row, disk_gen))) {
        return false;
    }
    size_t count = 0;
    const struct db_shard *const *shards = watch_shards(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        if (shards[i]->phase != DB_SHARD_DELETED &&
            (db_config_voter(&shards[i]->cfg, broker, disk_gen) != NULL ||
             db_config_voter(&shards[i]->prev_cfg, broker, disk_gen) != NULL)) {
            return false;
        }
    }
    return db_disk_gen_is_taken(c->db, broker, disk_gen); /* else our metadata is behind */
}

static void acknowledge_in_words(uint64_t *words, size_t count, const char *id)
{
    for (size_t i = 0; i < count; i += STAMP_WORDS) {
        struct stamp_row row;
        memcpy(&row, words + i, sizeof(row));
        row.displaced += is_displaced_as(&row, id);
        memcpy(words + i, &row, sizeof(row));
    }
}

static void finish_acknowledgement(struct controller *c, bool is_stored)
{
    struct stamps *all = stamps_of(c);
    struct session_call *call = all->acknowledgement.call;
    char *id = all->acknowledgement.id;
    all->acknowledgement.call = NULL;
    all->acknowledgement.is_writing = false;
    if (!is_stored) {
        session_reply_error(
            call, STATUS_IO, NULL,
            "controller-%u cannot write its file stamps: see its log, repair that, and try again",
            c->options.id);
        return;
    }
    IDMAP_FOR_EACH (node, &all->disks) {
        if (is_displaced_as(stamp_row_at(node), id)) {
            set_displaced(c, node->key, false);
        }
    }
    Weir__FlowsAcknowledged reply = WEIR__FLOWS_ACKNOWLEDGED__INIT;
    reply.ids = &id;
    reply.n_ids = 1;
    command_note(c, "the possible loss on %s was acknowledged", id);
    reply_message(call, &reply.base);
}

static void write_stamps(struct controller *c)
{
    struct stamps *all = stamps_of(c);
    bool acknowledges = all->acknowledgement.call != NULL;
    if (all->file.is_writing || !(all->is_dirty || all->file.has_failed || acknowledges)) {
        return;
    }
    if (all->unstored_ms == 0) {
        all->unstored_ms = net_now_ms(c->options.loop);
    }
    size_t count = 0;
    uint64_t *words = all->is_closed ? NULL : stamps_export(c, &count);
    if (words != NULL) {
        if (acknowledges) {
            acknowledge_in_words(words, count, all->acknowledgement.id);
        }
        all->acknowledgement.is_writing = acknowledges;
        all->is_dirty = false;
        stamps_file_write(&all->file, net_loop_uv(c->options.loop), words, count);
        free(words);
    }
    if (acknowledges && !all->file.is_writing) {
        finish_acknowledgement(c, false);
    }
}

static void on_stamps_stored(void *context)
{
    struct controller *c = context;
    struct stamps *all = stamps_of(c);
    if (!all->file.has_failed) {
        all->unstored_ms = 0;
    }
    if (all->acknowledgement.is_writing) {
        finish_acknowledgement(c, !all->file.has_failed);
    } else if (all->acknowledgement.call != NULL) {
        write_stamps(c);
    }
}

void stamps_save(struct controller *c)
{
    struct stamps *all = stamps_of(c);
    IDMAP_FOR_EACH (node, &all->disks) {
        /* An acknowledgement stays, or a controller that has missed it would report the disk again. */
        if (c->db != NULL && stamp_row_at(node)->displaced == 0 &&
            is_removed_disk(c, (uint32_t)(node->key >> 32), (uint32_t)node->key)) {
            idmap_remove(&all->disks, node);
            free(node);
            all->is_dirty = true;
        }
    }
    write_stamps(c);
}

static void wait_for_stamps(struct controller *c)
{
    while (stamps_of(c)->file.is_writing) {
        (void)uv_run(net_loop_uv(c->options.loop), UV_RUN_ONCE);
    }
}

void stamps_close(struct controller *c)
{
    wait_for_stamps(c);
    write_stamps(c);
    stamps_of(c)->is_closed = true;
    wait_for_stamps(c);
}

/* ---- registrations ---- */

static uint32_t stamps_to_check(const struct controller *c, const Weir__RegisterBroker *in)
{
    return c->active ? (uint32_t)min_u64(in->n_stamps, DISKS_MAX) : 0;
}

struct stamped_disk {
    struct stamp_row row;
    uint64_t boot; /* of its last registration */
    struct disk_verdict verdict;
};

/* False: the broker has never registered its disk `i`. */
static bool judge_stamped_disk(const struct controller *c, const Weir__RegisterBroker *in,
                               const Weir__CmdRegisterBroker *command, uint32_t i,
                               struct stamped_disk *out)
{
    struct registered_disk disk;
    if (!command_registered_disk(c->db, command, i, &disk) || disk.memory.owner != in->broker) {
        return false;
    }
    out->row = get_stamp(c, stamp_key(in->broker, disk.disk_gen));
    out->boot = disk.memory.boot;
    disk.claim.stamp = in->stamps[i];
    disk.memory.starts = out->row.start;
    disk.memory.start_count = STAMP_STARTS;
    disk.memory.stamp = out->row.stamp;
    out->verdict = disk_judge(&disk.claim, &disk.memory);
    return true;
}

bool stamps_reject_displaced(struct controller *c, struct session_call *call,
                             const Weir__RegisterBroker *in, const Weir__CmdRegisterBroker *command)
{
    unsigned long long displaced = 0;
    const char *way_out = NULL;
    for (uint32_t i = 0; i < stamps_to_check(c, in); i++) {
        struct stamped_disk disk;
        if (judge_stamped_disk(c, in, command, i, &disk) && disk.verdict.kind == DISK_DISPLACED) {
            displaced |= 1ULL << i;
            way_out = disk.verdict.way_out;
            set_displaced(c, disk.row.key, true);
        }
    }
    if (way_out != NULL) {
        struct db_result result = {0};
        unsigned long long stale = command_restored_disks(c->db, command, &result);
        char hint[STAMP_HINT_BYTES];
        (void)snprintf(hint, sizeof(hint), "restored-%llx-%llx", stale, displaced);
        write_stamps(c);
        session_reply_error(
            call, STATUS_STALE, hint,
            "a disk of broker-%u is newer than a copy that has run in its place: %s", in->broker,
            way_out);
    }
    return way_out != NULL;
}

/* The controllers' directories are older than that disk (docs/decisions/0129-uneven-snapshots.md). */
static bool has_forgotten_reports(const struct stamp_row *row, const Weir__RegisterBroker *in,
                                  size_t i)
{
    return i < in->n_reported_stamps && in->stamps[i] != 0 && row->stamp != 0 &&
           in->reported_stamps[i] > row->stamp + STAMP_LAG_MAX;
}

bool stamps_reject(struct controller *c, struct session_call *call, const Weir__RegisterBroker *in,
                   const Weir__CmdRegisterBroker *command)
{
    unsigned long long copies = 0;
    const char *way_out = NULL;
    uint64_t starting[DISKS_MAX] = {0}; /* the keys of known disks with a new boot ID */
    uint32_t count = stamps_to_check(c, in);
    for (uint32_t i = 0; i < count; i++) {
        struct stamped_disk disk;
        if (!judge_stamped_disk(c, in, command, i, &disk) || in->boot <= disk.boot) {
            continue;
        }
        starting[i] = disk.row.key;
        if (disk.verdict.reason == DISK_OLDER_STAMP) {
            copies |= 1ULL << i;
            way_out = disk.verdict.way_out;
        }
        if (disk.row.start[0].boot >= disk.boot && has_forgotten_reports(&disk.row, in, i)) {
            set_displaced(c, SNAPSHOTS_KEY, true);
        }
    }
    if (way_out != NULL) {
        char hint[STAMP_HINT_BYTES];
        (void)snprintf(hint, sizeof(hint), "restored-%llx", copies);
        session_reply_error(
            call, STATUS_STALE, hint,
            "broker-%u lacks writes that it has reported: the disk was restored from a copy; %s",
            in->broker, way_out);
        return true;
    }
    for (size_t i = 0; i < count; i++) {
        if (starting[i] != 0 && in->stamps[i] == 0) {
            set_displaced(c, starting[i], false);
        } else if (starting[i] != 0) {
            note_stamp(c, starting[i], in->boot, in->stamps[i]);
        }
    }
    return false;
}

/* ---- displaced disks ---- */

uint32_t stamps_displaced_broker(const struct controller *c)
{
    IDMAP_FOR_EACH (node, &stamps_of(c)->disks) {
        if (node->key >> 32 != 0 && is_displaced(stamp_row_at(node))) {
            return (uint32_t)(node->key >> 32);
        }
    }
    return 0;
}

void stamps_write_metrics(const struct controller *c, struct metrics *m)
{
    uint64_t since_ms = stamps_of(c)->unstored_ms;
    metrics_one(m, "weir_controller_stamps_unstored_seconds", METRIC_GAUGE,
                "For how long writes of the file stamps have failed or hung.",
                since_ms == 0 ? 0 : (double)(net_now_ms(c->options.loop) - since_ms) / 1000);
    const struct stamp_row snapshots = get_stamp(c, SNAPSHOTS_KEY);
    metrics_one(m, "weir_controller_uneven_snapshots", METRIC_GAUGE,
                "1: a broker started on a disk that is newer than the controllers' directories.",
                c->active && is_displaced(&snapshots) ? 1 : 0);
    metrics_family(m, "weir_controller_displaced_disk", METRIC_GAUGE,
                   "1: that disk was rejected because an older copy of it has run in its place.");
    IDMAP_FOR_EACH (node, &stamps_of(c)->disks) {
        if (c->active && node->key != SNAPSHOTS_KEY && is_displaced(stamp_row_at(node))) {
            char peer[NODE_NAME_BYTES], disk[sizeof("4294967295")];
            (void)snprintf(peer, sizeof(peer), "broker-%u", (uint32_t)(node->key >> 32));
            (void)snprintf(disk, sizeof(disk), "%u", (uint32_t)node->key);
            metrics_put(m, 1, "peer", peer, "disk", disk, NULL);
        }
    }
}

bool stamps_acknowledge(struct controller *c, struct session_call *call, const char *id)
{
    struct stamps *all = stamps_of(c);
    bool is_found = false;
    IDMAP_FOR_EACH (node, &all->disks) {
        is_found |= is_displaced_as(stamp_row_at(node), id);
    }
    if (is_found && all->acknowledgement.call != NULL) {
        session_reply_error(call, STATUS_BUSY, NULL,
                            "controller-%u is still storing an acknowledgement: try again",
                            c->options.id);
    } else if (is_found) {
        all->acknowledgement.call = call;
        (void)snprintf(all->acknowledgement.id, sizeof(all->acknowledgement.id), "%s", id);
        write_stamps(c);
    }
    return is_found;
}

static void release_stamps(struct controller *c)
{
    idmap_free_nodes(&stamps_of(c)->disks);
}

const struct duty stamps_duty = {.state_bytes = sizeof(struct stamps), .release = release_stamps};
