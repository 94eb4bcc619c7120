/* The disks in a broker's registration and heartbeats. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "broker/storage/disks/roster.h"

enum { UNFIT_SLOW_DISK = 1 /* of BrokerBeat.unfit */ };

/* ---- registration ---- */

static bool lists_disks(const struct disks *disks)
{
    return disks->total > 1;
}

void disks_fill_registration(struct disks *disks, Weir__RegisterBroker *message)
{
    for (uint32_t i = 0; i < disks->count; i++) {
        struct group_disk *disk = &disks->disk[i];
        weir__registered_disk__init(&disk->registered);
        disk->registered.id = (ProtobufCBinaryData){.len = DISK_ID_BYTES, .data = disk->id};
        disk->registered.previous_boot = disk->previous_boot;
        disk->registered.disk_gen = disk->disk_gen;
        disks->registered[i] = &disk->registered;
        disks->stamps[i] = disk->is_accepted_copy ? 0 : disk->stamp;
        disks->reported_stamps[i] = disk->reported_stamp;
        message->has_replicas |= disks->highest_stream != 0 || disk->beat.replicas > 0;
    }
    message->boot = disks->boot;
    message->stamps = disks->stamps;
    message->n_stamps = disks->count;
    message->reported_stamps = disks->reported_stamps;
    message->n_reported_stamps = disks->count;
    message->knows_groups = true;
    message->knows_archive = true;
    message->disk = disks->disk[0].registered.id;
    message->disks = disks->registered;
    message->n_disks = lists_disks(disks) ? disks->count : 0;
}

enum status disks_take_registration(struct disks *disks, const Weir__RegisterBrokerReply *reply,
                                    struct error *error)
{
    if (lists_disks(disks) && reply->n_disk_gens != disks->count) {
        return error_set(error, STATUS_CORRUPT,
                         "the active controller has not answered for each group");
    }
    for (uint32_t i = 0; i < disks->count; i++) {
        disks->disk[i].disk_gen = lists_disks(disks) ? reply->disk_gens[i] : reply->disk_gen;
    }
    return STATUS_OK;
}

/* Without the mark, each start would raise the boot id until the controllers accept it. */
void disks_on_rejected(const struct disks *disks, const char *hint)
{
    static const char prefix[] = "restored-";
    bool is_duplicate = hint != NULL && strcmp(hint, "duplicate") == 0;
    if (!is_duplicate && (hint == NULL || strncmp(hint, prefix, strlen(prefix)) != 0)) {
        return;
    }
    char *rest = NULL;
    uint64_t rejected = is_duplicate ? UINT64_MAX : strtoull(hint + strlen(prefix), &rest, 16);
    uint64_t displaced = rest != NULL && *rest == '-' ? strtoull(rest + 1, NULL, 16) : 0;
    for (uint32_t i = 0; i < disks->count; i++) {
        if ((displaced >> i & 1) != 0) {
            enum status status = rejection_mark(disks->files, disks->disk[i].path, "displaced");
            trace(TRACE_ERROR, "disks", "marking %s as displaced by a copy: %s",
                  disks->disk[i].path, status_text(status));
        } else if ((rejected >> i & 1) != 0) {
            enum status status = rejection_mark(disks->files, disks->disk[i].path,
                                                is_duplicate ? "duplicate" : "restored");
            trace(TRACE_ERROR, "disks", "marking %s as %s: %s", disks->disk[i].path,
                  is_duplicate ? "a duplicate" : "restored from a copy", status_text(status));
        }
    }
}

bool disks_has_accepted_copy(const struct disks *disks)
{
    for (uint32_t i = 0; i < disks->count; i++) {
        if (disks->disk[i].is_accepted_copy) {
            return true;
        }
    }
    return false;
}

void disks_on_registered(const struct disks *disks, uint32_t group)
{
    CHECK(group < disks->count);
    const struct group_disk *disk = &disks->disk[group];
    if (disk->is_accepted_copy && !(rejection_unmark(disks->files, disk->path, "restored") &&
                                    rejection_unmark(disks->files, disk->path, "duplicate") &&
                                    rejection_unmark(disks->files, disk->path, "displaced") &&
                                    rejection_unmark(disks->files, disk->path, ACCEPT_COPY))) {
        trace(TRACE_ERROR, "disks",
              "cannot delete the files restored, duplicate, displaced and " ACCEPT_COPY
              " in %s: do that before the next start",
              disk->path);
    }
}

/* ---- heartbeats ---- */

void disks_note_beat(struct disks *disks, uint32_t group, const Weir__BrokerBeat *beat)
{
    CHECK(group < disks->count);
    disks->disk[group].beat = *beat;
}

static Weir__DiskStatus *status_of(struct group_disk *disk)
{
    static char ok[] = "ok", unusable[] = "unusable";
    Weir__DiskStatus *status = &disk->status;
    weir__disk_status__init(status);
    status->path = disk->path;
    if (disk->error.status != STATUS_OK) {
        status->state = unusable;
        status->error = disk->error.text;
        return status;
    }
    status->disk_gen = disk->disk_gen;
    status->stamp = disk->stamp;
    status->state = disk->beat.disk_state[0] == '\0' ? ok : disk->beat.disk_state;
    status->slow = disk->beat.unfit == UNFIT_SLOW_DISK;
    status->bytes = disk->beat.disk_bytes;
    status->free_bytes = disk->beat.disk_free_bytes;
    status->reserve_bytes = disk->beat.disk_reserve_bytes;
    status->replicas = disk->beat.replicas;
    status->leaders = strcmp(status->state, "out") == 0 ? 0 : disk->beat.leaders;
    return status;
}

static uint32_t first_on_filesystem(const struct disks *disks, uint32_t group)
{
    uint32_t first = 0;
    while (disks->disk[first].filesystem != disks->disk[group].filesystem) {
        first++;
    }
    return first;
}

static void add_counts(Weir__BrokerBeat *sum, const Weir__BrokerBeat *group)
{
    sum->replicas += group->replicas;
    sum->leaders += group->leaders;
    sum->unlisted += group->unlisted;
    sum->quarantined += group->quarantined;
    sum->reclaimed += group->reclaimed;
    sum->holes += group->holes;
    sum->damage_found += group->damage_found;
    sum->damage_repaired += group->damage_repaired;
    sum->segments_differ += group->segments_differ;
    sum->scrub_passes = min_u64(sum->scrub_passes, group->scrub_passes);
    sum->scrub_finished_ms = min_u64(sum->scrub_finished_ms, group->scrub_finished_ms);
    sum->scrub_permille = (uint32_t)min_u64(sum->scrub_permille, group->scrub_permille);
    sum->scrub_late = sum->scrub_late || group->scrub_late;
    sum->sync_us = (uint32_t)max_u64(sum->sync_us, group->sync_us);
    sum->stall_us = (uint32_t)max_u64(sum->stall_us, group->stall_us);
}

static int rank_of(const Weir__DiskStatus *disk)
{
    int state = strcmp(disk->state, "ok") == 0 ? 2 : strcmp(disk->state, "out") != 0;
    return 2 * state + !disk->slow;
}

/* A broker is as well as its best disk: the controllers deal with the others one by one. A slow loop
 * or a wrong clock concerns all of it. */
static void fill_health(const struct disks *disks, Weir__BrokerBeat *sum)
{
    const struct group_disk *best = &disks->disk[0];
    for (uint32_t i = 1; i < disks->count; i++) {
        best = rank_of(&disks->disk[i].status) > rank_of(&best->status) ? &disks->disk[i] : best;
    }
    sum->disk_state = best->status.state;
    sum->unfit = best->beat.unfit;
    for (uint32_t i = 0; i < disks->count; i++) {
        if (disks->disk[i].beat.unfit > UNFIT_SLOW_DISK) {
            sum->unfit = disks->disk[i].beat.unfit;
            break;
        }
    }
}

void disks_fill_beat(struct disks *disks, Weir__BrokerBeat *beat)
{
    for (uint32_t i = 0; i < disks->total; i++) {
        disks->statuses[i] = status_of(&disks->disk[i]);
        disks->statuses[i]->filesystem = first_on_filesystem(disks, i) + 1;
    }
    *beat = disks->disk[0].beat;
    beat->boot = disks->boot;
    fill_health(disks, beat);
    beat->disks = disks->statuses;
    beat->n_disks = disks->total;
    for (uint32_t i = 1; i < disks->count; i++) {
        const Weir__BrokerBeat *group = &disks->disk[i].beat;
        add_counts(beat, group);
        if (first_on_filesystem(disks, i) == i) {
            beat->disk_bytes += group->disk_bytes;
            beat->disk_free_bytes += group->disk_free_bytes;
            beat->disk_reserve_bytes += group->disk_reserve_bytes;
        }
    }
}

bool disks_is_out(const struct disks *disks, uint32_t group)
{
    const char *state = disks->disk[group].beat.disk_state;
    return state != NULL && strcmp(state, "out") == 0;
}
