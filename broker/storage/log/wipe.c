/* Dropping a batch only makes its space free. A wipe takes these steps, so that its bytes go too:
 *
 *   WIPE_JOURNAL   each file of the journal is left, released, and overwritten or moved to DIR/bulk
 *   WIPE_REMOVALS  expired segments and deleted shards are gone
 *   WIPE_BULK      all that lies between the live batches of bulk files is overwritten
 *   WIPE_SYNC      the trash is empty, no crash brings anything back, and DIR/wiped has the time
 *
 * Nothing that recovery needs is touched, so a crash may come at any point. The next start then finds
 * the old time in DIR/wiped, and begins again. */
#include <fcntl.h>

#include "base/check.h"
#include "broker/storage/log/private.h"

enum { WIPE_EVERY_MS = 24 * 60 * 60 * 1000 };

static struct store *store_of_wipe(struct task *task)
{
    return CONTAINER_OF(task, struct store, wipe.task);
}

static void wipe_submit(struct store *store, void (*run)(struct task *task),
                        void (*done)(struct task *task))
{
    struct wipe *w = &store->wipe;
    w->task = (struct task){.run = run, .done = done};
    w->status = STATUS_CANCELLED; /* until it has run */
    w->in_flight = true;
    disk_worker_submit(&store->writer, &w->task);
}

/* False: the task is to be tried again, unless the disk is out. */
static bool wipe_task_ended(struct store *store)
{
    store->wipe.in_flight = false;
    if (store->wipe.status == STATUS_IO) {
        store->out = STATUS_IO;
    }
    return store->wipe.status == STATUS_OK;
}

static void wipe_journal_file(struct task *task)
{
    struct store *store = store_of_wipe(task);
    store->wipe.status = journal_wipe_file(&store->journal_options, store->wipe.fd);
}

static void on_journal_file_wiped(struct task *task)
{
    struct store *store = store_of_wipe(task);
    journal_return_file(store->journal, store->wipe.file, wipe_task_ended(store));
}

/* Without the file, the next start takes its own time for that of the last wipe. */
static void save_wipe_time(struct task *task)
{
    struct store *store = store_of_wipe(task);
    char path[STORE_PATH_BYTES];
    uint8_t time[8];
    log_path_join(path, store->dir, "wiped");
    put_u64(time, store->wipe.began_ms);
    store->wipe.status = store->wipe.step != WIPE_SYNC          ? STATUS_OK
                         : trash_may_hold(&store->trash)        ? STATUS_BUSY
                         : store_sync_files(store) != STATUS_OK ? STATUS_IO
                                                                : STATUS_OK;
    if (store->wipe.status == STATUS_OK) {
        status_ignore(disk_replace_file(store->disk, store->dir, path, time, sizeof(time)),
                      "a full disk must be wiped too");
    }
}

static void on_wipe_time_saved(struct task *task)
{
    struct store *store = store_of_wipe(task);
    struct wipe *w = &store->wipe;
    if (wipe_task_ended(store) && w->step == WIPE_SYNC) {
        w->done = (struct store_wiped){.number = w->begun, .missed = w->missed};
        w->step = WIPE_IDLE;
    }
}

/* 0: it is not known. */
static uint64_t load_wipe_time(const struct store *store)
{
    const struct disk *disk = store->disk;
    char path[STORE_PATH_BYTES];
    uint8_t time[8];
    size_t got = 0;
    log_path_join(path, store->dir, "wiped");
    int fd = disk->open(disk->context, path, O_RDONLY);
    if (fd < 0) {
        return 0;
    }
    enum status status = disk_read_all(disk, fd, time, sizeof(time), 0, &got);
    (void)disk->close(disk->context, fd);
    return status == STATUS_OK && got == sizeof(time) ? get_u64(time) : 0;
}

static void wipe_begin_if_due(struct store *store, uint64_t wall_ms)
{
    struct wipe *w = &store->wipe;
    w->began_ms = w->began_ms != 0 ? w->began_ms : load_wipe_time(store);
    if (w->began_ms == 0) {
        w->began_ms = wall_ms;
        wipe_submit(store, save_wipe_time, on_wipe_time_saved);
        return;
    }
    uint64_t apart_ms = wall_ms > w->began_ms ? wall_ms - w->began_ms : w->began_ms - wall_ms;
    if (w->wanted > w->begun || apart_ms >= WIPE_EVERY_MS) {
        w->begun++;
        w->began_ms = wall_ms;
        w->step = WIPE_JOURNAL;
        journal_mark_stale(store->journal);
    }
}

void store_wipe_look(struct store *store, uint64_t wall_ms)
{
    CHECK_HOME(store->home);
    struct wipe *w = &store->wipe;
    if (w->in_flight || store->out != STATUS_OK || store->stopping) {
        return;
    }
    if (w->step == WIPE_IDLE) {
        wipe_begin_if_due(store, wall_ms);
    }
    if (w->step == WIPE_JOURNAL) {
        if (journal_take_stale_file(store->journal, &w->file, &w->fd)) {
            wipe_submit(store, wipe_journal_file, on_journal_file_wiped);
        }
        journal_flush(store->journal);
        w->step = journal_has_stale_file(store->journal) ? WIPE_JOURNAL : WIPE_REMOVALS;
    }
    if (w->step == WIPE_REMOVALS && !removals_pending(&store->removals)) {
        extents_mark_stale(store->extents);
        w->step = WIPE_BULK;
    } else if (w->step == WIPE_BULK &&
               extents_stale_files(store->extents, &w->missed) == w->missed) {
        w->step = WIPE_SYNC;
    }
    if (w->step == WIPE_SYNC) {
        wipe_submit(store, save_wipe_time, on_wipe_time_saved);
    }
    log_apply_advance(store, false);
}

uint64_t store_wipe(struct store *store)
{
    CHECK_HOME(store->home);
    store->wipe.wanted = store->wipe.begun + 1;
    return store->wipe.wanted;
}

struct store_wiped store_wiped(const struct store *store)
{
    return store->wipe.done;
}

uint64_t shard_log_stored_from(const struct shard_log *log)
{
    return log->segment_count > 0 ? log->segment[0]->base : log->log_start;
}
