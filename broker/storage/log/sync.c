/* Syncing of segments, on a thread of its own: a sync takes longer than the ring takes to fill at
 * full speed, so the writer must not stand still meanwhile. The files of a sync belong to it alone.
 * A copy counts when it is synced (docs/internals/replication.md R9): a sync covers what was written when it
 * began, and nothing that came later. */
#include "base/check.h"
#include "broker/storage/log/private.h"

/* More files than this are synced by one syncfs. Segments with extents would take two flushes each
 * for a few hundred bytes, several times per second. */
enum { SYNC_EACH_MAX = 24, SYNC_EACH_WITH_EXTENTS_MAX = 4 };

/* The lock's descriptor is there when no other is to be had; and open since the start, so that it
 * is told of every write that failed since then, whoever else has heard of it. */
enum status store_sync_files(struct store *store)
{
    return disk_status(store->disk->sync_all(store->disk->context, store->lock_fd));
}

enum status store_sync_names(struct store *store, const char *path)
{
    enum status status = disk_status(store->disk->sync_dir(store->disk->context, path));
    bool unopened = status == STATUS_BUSY || status == STATUS_NO_MEMORY;
    return unopened ? store_sync_files(store) : status;
}

/* What a failed sync has lost is unknown, and the next one succeeds without it: also when there was
 * no space, nothing of that is tried again (docs/internals/failures.md). */
enum status store_sync_file(struct store *store, int fd)
{
    return store->disk->sync(store->disk->context, fd) < 0 ? STATUS_IO : STATUS_OK;
}

static enum status sync_each(struct store *store, const struct unsynced *unsynced)
{
    char path[STORE_PATH_BYTES];
    enum status status = STATUS_OK;
    /* All files get their blocks now, so that one commit of the filesystem serves them all. */
    for (uint32_t i = 0; i < unsynced->fd_count; i++) {
        store->disk->begin_sync(store->disk->context, unsynced->fd[i], 0, 0);
    }
    for (uint32_t i = 0; status == STATUS_OK && i < unsynced->fd_count; i++) {
        status = store_sync_file(store, unsynced->fd[i]);
    }
    for (uint32_t i = 0; status == STATUS_OK && i < unsynced->dir_count; i++) {
        log_path_shard(path, store->dir, unsynced->dir[i]);
        status = store_sync_names(store, path);
        status = status == STATUS_NOT_FOUND ? STATUS_OK : status; /* removed since */
    }
    if (status == STATUS_OK && unsynced->shards_dir) {
        log_path_join(path, store->dir, "shards");
        status = store_sync_names(store, path);
    }
    return status;
}

void unsynced_close(struct store *store, struct unsynced *unsynced)
{
    for (uint32_t i = 0; i < unsynced->fd_count; i++) {
        (void)store->disk->close(store->disk->context, unsynced->fd[i]);
    }
    unsynced->fd_count = 0;
}

enum status unsynced_sync(struct store *store, struct unsynced *unsynced)
{
    uint32_t each_max = unsynced->extents ? SYNC_EACH_WITH_EXTENTS_MAX : SYNC_EACH_MAX;
    bool many = unsynced->all || unsynced->fd_count + unsynced->dir_count > each_max;
    enum status status = many ? store_sync_files(store) : sync_each(store, unsynced);
    unsynced_close(store, unsynced);
    return status == STATUS_OK ? STATUS_OK : STATUS_IO; /* nobody knows any more what it was */
}

static void sync_run(struct task *task)
{
    struct sync_job *job = CONTAINER_OF(task, struct sync_job, task);
    job->status = unsynced_sync(job->store, &job->unsynced);
}

static void sync_done(struct task *task)
{
    struct sync_job *job = CONTAINER_OF(task, struct sync_job, task);
    struct store *store = job->store;
    job->in_flight = false;
    if (job->status != STATUS_OK) {
        store->out = STATUS_IO;
        return;
    }
    while (!list_empty(&store->syncing)) {
        struct shard_log *log =
            CONTAINER_OF(list_pop(&store->syncing), struct shard_log, syncing_link);
        log->durable = log->syncing;
    }
    store->durable = job->position > store->durable ? job->position : store->durable;
}

void log_sync_start(struct store *store, uint64_t position)
{
    struct sync_job *job = &store->sync;
    CHECK(!job->in_flight && list_empty(&store->syncing));
    while (!list_empty(&store->touched)) {
        struct shard_log *log =
            CONTAINER_OF(list_pop(&store->touched), struct shard_log, touched_link);
        log->touched = false;
        log->syncing = log->applied;
        list_push(&store->syncing, &log->syncing_link);
    }
    job->store = store;
    job->task.run = sync_run;
    job->task.done = sync_done;
    job->position = position;
    job->status = STATUS_CANCELLED; /* until it has run */
    job->in_flight = true;
    disk_worker_submit(&store->syncer, &job->task);
}
