/* The store's part in the caller's loop. */
#include <errno.h>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/resource.h>

#include "base/check.h"
#include "broker/storage/log/epochs.h"
#include "broker/storage/log/open.h"
#include "broker/storage/log/private.h"

int store_event_fd(const struct store *store)
{
    return store->event_fd;
}

void store_flush(struct store *store)
{
    CHECK_HOME(store->home);
    journal_flush(store->journal);
    if (journal_next_position(store->journal) - store->space_checked_at > SPACE_EVERY_BYTES) {
        store_check_space(store);
    }
}

uint64_t store_synced(const struct store *store)
{
    return journal_synced_lsn(store->journal);
}

enum status store_poll(struct store *store, uint64_t *out_synced)
{
    CHECK_HOME(store->home);
    eventfd_t count;
    (void)eventfd_read(store->event_fd, &count);
    enum status status = journal_poll(store->journal);
    if (status != STATUS_OK) {
        store->out = status;
    }
    disk_worker_reap(&store->syncer);
    disk_worker_reap(&store->writer);
    disk_worker_reap(&store->reader);
    disk_worker_reap(&store->shard_readers);
    log_apply_advance(store, false);
    *out_synced = journal_synced_lsn(store->journal);
    return store->out;
}

void store_submit(struct store *store, struct task *task)
{
    CHECK_HOME(store->home);
    disk_worker_submit(&store->syncer, task);
}

void store_submit_read(struct store *store, struct task *task)
{
    CHECK_HOME(store->home);
    disk_worker_submit(&store->reader, task);
}

/* It is the lowest free number, so all below it are in use. */
bool store_can_spare_descriptor(int fd)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) != 0 || (rlim_t)fd < limit.rlim_cur / 4;
}

int store_open_scratch(const struct store *store)
{
    int fd = store->disk->open(store->disk->context, store->dir, O_TMPFILE | O_RDWR);
    if (fd >= 0 && !store_can_spare_descriptor(fd)) {
        (void)store->disk->close(store->disk->context, fd);
        return -EMFILE;
    }
    return fd;
}

const struct disk *store_disk(const struct store *store)
{
    return store->disk;
}

void store_settle(struct store *store)
{
    CHECK_HOME(store->home);
    if (store->out == STATUS_OK) {
        log_apply_advance(store, true);
    }
}

enum status store_sync(struct store *store, bool segments)
{
    enum status status = store->out;
    if (status == STATUS_OK) {
        status = journal_sync(store->journal);
        store->out = status;
    }
    while (segments && status == STATUS_OK) {
        log_apply_advance(store, true);
        struct disk_worker *worker = store->job.in_flight    ? &store->writer
                                     : store->sync.in_flight ? &store->syncer
                                                             : NULL;
        if (worker == NULL) {
            break;
        }
        disk_worker_wait(worker);
        disk_worker_reap(worker);
        status = store->out != STATUS_OK ? store->out : store->stalled;
    }
    return status;
}

void store_check_space(struct store *store)
{
    CHECK_HOME(store->home);
    store->space_checked_at = journal_next_position(store->journal);
    struct disk_space space;
    if (store->disk->space(store->disk->context, store->dir, &space) >= 0) {
        store->space = space;
        store->reserve_bytes = store->options.reserve_bytes != UINT64_MAX
                                   ? store->options.reserve_bytes
                                   : store_default_reserve(&space);
        store->full = space.free_bytes < store->reserve_bytes;
        log_spares_look(store);
    }
    store->stalled = STATUS_OK;
    store->file_refused = store->freeing_waits = false;
    log_holes_save(store);
    log_epochs_look(store);
    log_apply_advance(store, false);
    journal_look(store->journal);
}

/* A fifth of the disk, kept between 1.5 and 10 times the reserve. */
static bool is_low(const struct store *store)
{
    uint64_t free_bytes = store->space.free_bytes;
    return free_bytes / 3 < store->reserve_bytes / 2 ||
           (free_bytes < store->space.total_bytes / 5 && free_bytes / 10 < store->reserve_bytes);
}

void store_status(const struct store *store, struct store_status *out)
{
    CHECK_HOME(store->home);
    *out = (struct store_status){
        .out = store->out != STATUS_OK,
        .full = store_is_full(store),
        .low = store_is_full(store) || is_low(store),
        .free_bytes = store->space.free_bytes,
        .reserve_bytes = store->reserve_bytes,
        .unapplied_bytes = store->op_bytes,
        .refusals = store->refusals,
    };
    journal_view(store->journal, &out->journal);
}

enum status store_admit_control(struct store *store, size_t bytes)
{
    CHECK_HOME(store->home);
    enum status status =
        store->out != STATUS_OK ? store->out : journal_admit(store->journal, bytes);
    store->refusals += status == STATUS_BUSY;
    if (status == STATUS_BUSY && !store->room_wanted) {
        store->room_wanted = true;
        log_apply_advance(store, false);
    }
    return status;
}

enum status store_admit(struct store *store, size_t bytes)
{
    CHECK_HOME(store->home);
    if (store->out != STATUS_OK) {
        return store->out;
    }
    if (store_is_full(store)) {
        return STATUS_DISK_FULL;
    }
    return store_admit_control(store, bytes);
}
