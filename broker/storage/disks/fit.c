#include "broker/storage/disks/fit.h"

#include <fcntl.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "broker/storage/disks/disks.h"

enum {
    FIT_GROUPS_MAX = 16, /* of a broker; each has its threads, and links to every other broker */
    FIT_SYNC_US = 300,   /* a local SSD syncs in less; a network disk or a spinning one does not */
    FIT_BUFFER_BYTES = 96 << 20, /* of a group beside its ring: puts that wait, and open reads */
    FIT_MEMORY_PART = 4,         /* groups take at most a quarter of the memory, */
    FIT_SPACE_PART = 20,         /* and their journals 5 % of the space above the reserve */
    FIT_SYNC_TRIES = 64,
};

uint32_t disks_fit_to_machine(uint32_t loops, uint64_t memory_bytes, uint64_t ring_bytes)
{
    uint64_t affordable = memory_bytes / FIT_MEMORY_PART / (ring_bytes + FIT_BUFFER_BYTES);
    return (uint32_t)max_u64(min_u64(min_u64(loops, FIT_GROUPS_MAX), affordable), 1);
}

static uint64_t journals_that_fit(const struct disk *files, const char *dir,
                                  const struct store_options *options)
{
    struct disk_space space;
    if (files->space(files->context, dir, &space) < 0) {
        return 0;
    }
    uint64_t reserve = options->reserve_bytes == UINT64_MAX ? store_default_reserve(&space)
                                                            : options->reserve_bytes;
    uint64_t room = space.free_bytes - min_u64(reserve, space.free_bytes);
    return room / FIT_SPACE_PART / max_u64(options->journal_file_bytes * options->journal_files, 1);
}

/* Overwrites and syncs one block, as a journal does. Other load only makes a sync slower, so one fast
 * sync decides. The kernel's own flag would not do: it calls virtual disks rotational, and most
 * network disks not. */
static bool syncs_fast(const struct disk *files, const char *dir)
{
    static const uint8_t block[4096] = {1};
    char path[DISK_PATH_BYTES];
    (void)snprintf(path, sizeof(path), "%s/sync-test.tmp", dir);
    int fd = files->open(files->context, path, O_WRONLY | O_CREAT | O_TRUNC);
    if (fd < 0) {
        return false;
    }
    bool is_fast = false;
    for (uint32_t i = 0; !is_fast && i < FIT_SYNC_TRIES; i++) {
        if (disk_write_all(files, fd, block, sizeof(block), 0) != STATUS_OK) {
            break;
        }
        uint64_t began_us = clock_steady_us();
        if (files->sync(files->context, fd) < 0) {
            break;
        }
        is_fast = clock_steady_us() - began_us < FIT_SYNC_US;
    }
    (void)files->close(files->context, fd);
    (void)files->unlink(files->context, path);
    return is_fast;
}

uint32_t fit_to_disk(const struct disk *files, const char *dir, const struct store_options *options,
                     uint32_t wanted)
{
    if (wanted <= 1) {
        return 1;
    }
    (void)files->mkdir(files->context, dir); /* store_open() reports a failure */
    uint32_t groups = (uint32_t)max_u64(min_u64(wanted, journals_that_fit(files, dir, options)), 1);
    if (groups > 1 && !syncs_fast(files, dir)) {
        trace(TRACE_INFO, "disks",
              "%s does not sync within %d microseconds, so a new directory gets one group", dir,
              FIT_SYNC_US);
        return 1;
    }
    if (groups < wanted) {
        trace(TRACE_INFO, "disks", "the free space in %s allows %u of %u groups", dir, groups,
              wanted);
    }
    return groups;
}
