#include "lib/identity/identity.h"

#include "base/check.h"
#include "base/minmax.h"

#define MOUNT_NEWER "mount the newer disk. If that is lost, move this directory aside and keep it"
#define KEEP_BOTH   "keep both. To return to it, add the empty file accept-copy"

static const struct {
    enum disk_kind kind;
    const char *way_out;
} verdicts[DISK_REASONS] = {
    [DISK_ACCEPTED_COPY] = {DISK_OLD_COPY, NULL},
    [DISK_MARKED_DISPLACED] = {DISK_DISPLACED, KEEP_BOTH},
    [DISK_BEHIND_ROSTER] = {DISK_OLD_COPY, MOUNT_NEWER},
    [DISK_MARKED_DUPLICATE] = {DISK_DUPLICATE,
                               "empty it, and give this machine its own ID or stop the other one"},
    [DISK_OF_LATER_RESTORE] = {DISK_FOREIGN,
                               "start them on the restored ones, or restore a backup again"},
    [DISK_OF_OTHER_ORIGIN] =
        {DISK_FOREIGN, "start the controllers on their former directories, or restore a backup"},
    [DISK_BEFORE_UNASKED_RESTORE] =
        {DISK_FOREIGN,
         "start them on their former directories, or touch the file and restore again"},
    [DISK_AHEAD_OF_METADATA] = {DISK_FOREIGN,
                                "start them on their newest directories, or restore a backup"},
    [DISK_PLACE_TAKEN] =
        {DISK_DUPLICATE,
         "give this machine its own ID and certificate, or stop the other one first"},
    [DISK_UNKNOWN] = {DISK_NEW, NULL},
    [DISK_OF_OTHER_BROKER] = {DISK_FOREIGN, "needs a directory of its own"},
    [DISK_AHEAD_OF_COPY] = {DISK_DISPLACED, KEEP_BOTH},
    [DISK_GIVEN_UP] = {DISK_OLD_COPY, "with an empty data directory the broker may join anew"},
    [DISK_OLDER_BOOT] = {DISK_OLD_COPY, MOUNT_NEWER},
    [DISK_REUSED_BOOT] = {DISK_OLD_COPY, MOUNT_NEWER},
    [DISK_OLDER_STAMP] = {DISK_OLD_COPY, MOUNT_NEWER},
    [DISK_CONTINUES] = {DISK_SOUND, NULL},
};

uint64_t disk_claimed_boot(const struct disk_claim *claim)
{
    return min_u64(claim->boot, claim->previous_boot + 1);
}

bool disk_is_reconnecting(const struct disk_claim *claim, const struct disk_memory *memory)
{
    return memory->owner != 0 && claim->boot == memory->boot && memory->is_same_process;
}

/* Each of these returns DISK_CONTINUES if it has no objection. */

static enum disk_reason by_directory(const struct disk_claim *claim,
                                     const struct disk_memory *memory)
{
    if ((claim->marks & DISK_MARK_ACCEPT_COPY) != 0) {
        return DISK_ACCEPTED_COPY;
    }
    if ((claim->marks & DISK_MARK_DISPLACED) != 0) {
        return DISK_MARKED_DISPLACED;
    }
    if (claim->previous_boot < memory->roster_boot || (claim->marks & DISK_MARK_RESTORED) != 0) {
        return DISK_BEHIND_ROSTER;
    }
    return (claim->marks & DISK_MARK_DUPLICATE) != 0 ? DISK_MARKED_DUPLICATE : DISK_CONTINUES;
}

static enum disk_reason by_metadata(const struct disk_claim *claim,
                                    const struct disk_memory *memory)
{
    const struct origin known = claim->origin, offered = memory->origin;
    bool is_unused = !claim->has_replicas && offered.restore > known.restore;
    if (!origin_accepts(known, offered) && !is_unused) {
        return known.founding == offered.founding && known.founding != 0 ? DISK_OF_LATER_RESTORE
                                                                         : DISK_OF_OTHER_ORIGIN;
    }
    if (known.restore != 0 && offered.restore > known.restore && memory->is_unasked_restore) {
        return DISK_BEFORE_UNASKED_RESTORE;
    }
    /* The active controller has all that was ever committed, unless its directory is an old copy.
     * After a restore, disks rightly have streams that the metadata lacks. */
    bool is_ahead = memory->was_ahead || claim->version > memory->version ||
                    (offered.restore == 0 && claim->highest_stream >= memory->next_stream);
    return known.restore == offered.restore && is_ahead ? DISK_AHEAD_OF_METADATA : DISK_CONTINUES;
}

static enum disk_reason by_boot(const struct disk_claim *claim, const struct disk_memory *memory)
{
    if (memory->is_given_up) {
        return DISK_GIVEN_UP;
    }
    if (disk_is_reconnecting(claim, memory) || disk_claimed_boot(claim) > memory->boot) {
        return DISK_CONTINUES;
    }
    return disk_claimed_boot(claim) < memory->boot ? DISK_OLDER_BOOT : DISK_REUSED_BOOT;
}

/* An old copy has at most the stamp that any later boot began with. Suppose that a disk stopped
 * after boot 4 with the stamp 900, and boot 5 began with 700: then boot 5 ran on a copy. */
static bool is_ahead_of_later_boot(const struct disk_claim *claim, const struct disk_memory *memory)
{
    for (size_t i = 0; i < memory->start_count; i++) {
        if (memory->starts[i].boot > claim->previous_boot &&
            memory->starts[i].stamp < claim->stamp) {
            return true;
        }
    }
    return false;
}

static enum disk_reason by_row(const struct disk_claim *claim, const struct disk_memory *memory)
{
    if (memory->owner == 0) {
        return memory->roster_boot == 0 ? DISK_UNKNOWN : DISK_CONTINUES;
    }
    if (memory->owner != claim->broker) {
        return DISK_OF_OTHER_BROKER;
    }
    enum disk_reason reason = by_boot(claim, memory);
    if (reason != DISK_CONTINUES) {
        return is_ahead_of_later_boot(claim, memory) ? DISK_AHEAD_OF_COPY : reason;
    }
    /* A snapshot taken since the last start has the right boot ID. The stamp 0 stands for
     * `accept-copy`, or for the loss of the file, after which it begins anew. */
    bool has_current_stamp = memory->start_count > 0 && memory->starts[0].boot >= memory->boot;
    bool has_gone_back = has_current_stamp && claim->stamp != 0 && claim->stamp < memory->stamp;
    return claim->boot > memory->boot && has_gone_back ? DISK_OLDER_STAMP : DISK_CONTINUES;
}

struct disk_verdict disk_judge(const struct disk_claim *claim, const struct disk_memory *memory)
{
    CHECK(memory->start_count == 0 || memory->starts != NULL);
    enum disk_reason reason = by_directory(claim, memory);
    if (reason == DISK_CONTINUES && memory->has_metadata) {
        reason = by_metadata(claim, memory);
    }
    if (reason == DISK_CONTINUES) {
        reason = memory->is_place_taken ? DISK_PLACE_TAKEN : by_row(claim, memory);
    }
    return (struct disk_verdict){verdicts[reason].kind, reason, verdicts[reason].way_out};
}
