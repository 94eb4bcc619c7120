/* The writer thread: segments behind the journal. It touches the store only where private.h says
 * so, its job, and bytes of the ring that nobody overwrites before the job is done. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "broker/storage/log/identity.h"
#include "broker/storage/log/private.h"
#include "broker/storage/log/producers.h"

enum {
    WRITE_PARTS = 256,
    BEGIN_SYNC_BYTES = 256 * 1024,
    BURST_BYTES = BEGIN_SYNC_BYTES,
    PAUSE_MS = 3,
    FULL_DISK_STEPS = 256, /* of freeing space, each time that a write has found none */
    START_STEPS = 16,      /* ditto at every start: a quota does not show in the free space */
};

static void dirty_dir(struct store *store, uint64_t shard)
{
    struct dirty *dirty = &store->dirty;
    for (uint32_t i = 0; i < dirty->dir_count; i++) {
        if (dirty->dir[i] == shard) {
            return;
        }
    }
    if (dirty->dir_count == DIRTY_DIRS_MAX) {
        dirty->all = true;
        return;
    }
    dirty->dir[dirty->dir_count++] = shard;
}

static void dirty_forget(struct store *store, struct segment *segment)
{
    struct dirty *dirty = &store->dirty;
    for (uint32_t i = 0; segment->dirty && i < dirty->segment_count; i++) {
        if (dirty->segment[i] == segment) {
            dirty->segment[i] = dirty->segment[--dirty->segment_count];
            segment->dirty = false;
        }
    }
    if (segment->fd >= 0) {
        (void)store->disk->close(store->disk->context, segment->fd);
        segment->fd = -1;
    }
}

void store_dirty_close(struct store *store)
{
    while (store->dirty.segment_count > 0) {
        dirty_forget(store, store->dirty.segment[0]);
    }
    store->dirty = (struct dirty){0};
}

/* Everything written so far, to be synced: the writer opens anew what it needs. */
static void dirty_take(struct store *store, struct unsynced *out)
{
    struct dirty *dirty = &store->dirty;
    out->fd_count = 0;
    for (uint32_t i = 0; i < dirty->segment_count; i++) {
        struct segment *segment = dirty->segment[i];
        out->fd[out->fd_count++] = segment->fd;
        segment->fd = -1;
        segment->dirty = false;
    }
    memcpy(out->dir, dirty->dir, dirty->dir_count * sizeof(dirty->dir[0]));
    out->dir_count = dirty->dir_count;
    out->shards_dir = dirty->shards_dir;
    out->all = dirty->all;
    out->extents = dirty->extents;
    *dirty = (struct dirty){0};
}

/* Here and now, while the writes wait. */
static enum status dirty_sync(struct store *store)
{
    struct unsynced unsynced;
    dirty_take(store, &unsynced);
    return unsynced_sync(store, &unsynced);
}

static enum status segment_make(struct store *store, struct segment *segment, const char *path)
{
    const struct disk *disk = store->disk;
    int fd = disk->open(disk->context, path, O_RDWR | O_CREAT);
    if (fd == -ENOENT) {
        char dir[STORE_PATH_BYTES];
        log_path_shard(dir, store->dir, segment->shard);
        int made = disk->mkdir(disk->context, dir);
        if (made < 0 && made != -EEXIST) {
            return disk_status(made);
        }
        store->dirty.shards_dir = true;
        fd = disk->open(disk->context, path, O_RDWR | O_CREAT);
    }
    if (fd < 0) {
        return disk_status(fd);
    }
    segment->fd = fd;
    dirty_dir(store, segment->shard);
    return STATUS_OK;
}

/* NOT_FOUND without `make` when there is no such file. */
static enum status segment_open(struct store *store, struct segment *segment, bool make)
{
    if (segment->fd >= 0) {
        return STATUS_OK;
    }
    if (store->dirty.segment_count == DIRTY_SEGMENTS_MAX) {
        /* The next sync covers the whole filesystem, and so needs no descriptor of this file. */
        dirty_forget(store, store->dirty.segment[0]);
        store->dirty.all = true;
    }
    char path[STORE_PATH_BYTES];
    log_path_segment(path, store->dir, segment->shard, segment->base, "log");
    int fd = store->disk->open(store->disk->context, path, O_RDWR);
    if (fd >= 0) {
        segment->fd = fd;
    } else if (fd != -ENOENT || !make) {
        return disk_status(fd);
    } else {
        enum status status = segment_make(store, segment, path);
        if (status != STATUS_OK) {
            return status;
        }
    }
    segment->dirty = true;
    store->dirty.segment[store->dirty.segment_count++] = segment;
    return STATUS_OK;
}

/* One piece of a segment, from the ring. */
static enum status write_piece(struct store *store, const struct segment *segment, bool cached,
                               struct iovec *part, int parts, uint64_t at, uint64_t end)
{
    int direct_fd = cached ? -1 : log_direct_open(store, segment, at, end);
    if (direct_fd >= 0) {
        return log_direct_write(store, direct_fd, segment->fd, part, at, end);
    }
    enum status status = disk_writev_all(store->disk, segment->fd, part, parts, at);
    if (status == STATUS_OK && end - at >= BEGIN_SYNC_BYTES) {
        store->disk->begin_sync(store->disk->context, segment->fd, at, end - at);
    }
    return status;
}

/* The large batches that follow one another in their segment from operation *i on stay where the
 * journal has them, and *i moves behind them. The batch at *i may be copied instead after any error but
 * IO: a write or sync that has failed is never tried again, by another way neither. */
static enum status refer(struct store *store, const struct apply_job *job, uint32_t *i)
{
    const struct segment *segment = job->op[*i].segment;
    enum status status = extents_in_use(store->extents) ? STATUS_OK : extents_begin(store->extents);
    struct extent extent[EXTENTS_AT_ONCE];
    uint32_t count = 0, taken = 0;
    uint64_t end = job->op[*i].at;
    for (uint32_t k = *i; status == STATUS_OK && count < EXTENTS_AT_ONCE && k != UINT32_MAX &&
                          job->op[k].bulk && job->op[k].at == end;
         k = job->next[k]) {
        extent[count++] = job->op[k].extent;
        end += job->op[k].bytes;
        status = extents_note_segment(store->extents, segment->shard, segment->base,
                                      job->op[k].extent.serial);
    }
    bool made = false;
    if (status == STATUS_OK) {
        char path[STORE_PATH_BYTES];
        log_path_segment(path, store->dir, segment->shard, segment->base, "log");
        status = extents_refer(store->extents, segment->fd, path, extent, count, &taken, &made);
        store->dirty.extents = true;
    }
    if (made) {
        dirty_dir(store, segment->shard);
    }
    for (; taken > 0; taken--) {
        *i = job->next[*i];
    }
    return status;
}

/* A sync of the journal waits for all that was sent to the disk before it. So while there is time,
 * segments are written in short bursts, and no put waits for megabytes. */
static void pace(struct apply_job *job, uint64_t bytes)
{
    job->burst_bytes += bytes;
    if (job->burst_bytes >= BURST_BYTES && atomic_load(&job->paced)) {
        job->burst_bytes = 0;
        clock_sleep_ms(PAUSE_MS);
    }
}

/* The chain of writes to one segment that begins at operation `first`: they follow one another in
 * the file. */
static enum status write_chain(struct store *store, struct apply_job *job, uint32_t first)
{
    struct segment *segment = job->op[first].segment;
    enum status status = job->op[first].at == 0
                             ? removals_clear_from(&store->removals, segment->shard, segment->base)
                             : STATUS_OK;
    if (status == STATUS_OK) {
        status = segment_open(store, segment, true);
    }
    struct iovec part[WRITE_PARTS];
    uint32_t i = first;
    while (status == STATUS_OK && i != UINT32_MAX) {
        enum status referred = job->op[i].bulk ? refer(store, job, &i) : STATUS_UNSUPPORTED;
        if (referred == STATUS_OK) {
            continue;
        }
        if (referred == STATUS_IO) {
            return referred;
        }
        uint64_t at = job->op[i].at, end = at;
        int parts = 0;
        uint64_t limit = atomic_load(&job->paced) ? at + BURST_BYTES : UINT64_MAX;
        for (; i != UINT32_MAX && parts < WRITE_PARTS && job->op[i].at == end && end < limit &&
               (parts == 0 || !job->op[i].bulk);
             i = job->next[i]) {
            const struct op *op = &job->op[i];
            part[parts++] = disk_iovec(journal_at(store->journal, op->position), op->bytes);
            end += op->bytes;
        }
        status = write_piece(store, segment, job->op[first].cached, part, parts, at, end);
        pace(job, end - at);
    }
    return status;
}

/* Only a help for readers: without it they scan. So nothing that fails here matters. */
static void run_index(struct store *store, const struct op *op)
{
    struct segment_index *index = op->data;
    if (index->from > 0) {
        struct segment_index front = {0};
        bool is_whole = segment_index_build(store->disk, store->dir, op->shard, op->segment->base,
                                            index->from, &front) == STATUS_OK &&
                        segment_index_prepend(index, &front) == STATUS_OK;
        segment_index_release(&front);
        if (!is_whole) {
            return;
        }
    }
    char path[STORE_PATH_BYTES];
    log_path_segment(path, store->dir, op->shard, op->segment->base, "index");
    status_ignore(segment_index_write(store->disk, path, op->segment->base, op->at, index),
                  "readers scan instead");
}

/* Writes [from, to), all OP_WRITE or OP_INDEX, segment by segment. The indexes come last, so that
 * they split no chain. */
static enum status write_run(struct store *store, struct apply_job *job, uint32_t from, uint32_t to)
{
    for (uint32_t i = from; i < to; i++) {
        job->op[i].segment->first_op = 0;
    }
    for (uint32_t i = from; i < to; i++) {
        struct segment *segment = job->op[i].segment;
        job->next[i] = UINT32_MAX;
        if (job->op[i].type == OP_INDEX) {
            continue;
        }
        if (segment->first_op == 0) {
            segment->first_op = i + 1;
        } else {
            job->next[segment->last_op - 1] = i;
        }
        segment->last_op = i + 1;
    }
    enum status status = STATUS_OK;
    for (uint32_t i = from; status == STATUS_OK && i < to; i++) {
        if (job->op[i].segment->first_op == i + 1) {
            status = write_chain(store, job, i);
        }
    }
    for (uint32_t i = from; status == STATUS_OK && i < to; i++) {
        if (job->op[i].type == OP_INDEX) {
            run_index(store, &job->op[i]);
        }
    }
    return status;
}

/* It is believed when the segment has the size that it is for: with other batches it may grow to
 * the same one again. */
static enum status drop_index(struct store *store, const struct op *op)
{
    char path[STORE_PATH_BYTES];
    log_path_segment(path, store->dir, op->shard, op->segment->base, "index");
    dirty_dir(store, op->shard);
    int result = store->disk->unlink(store->disk->context, path);
    return result == -ENOENT ? STATUS_OK : disk_status(result);
}

static enum status run_cut(struct store *store, const struct op *op)
{
    enum status status = segment_open(store, op->segment, false);
    if (status == STATUS_NOT_FOUND) {
        return STATUS_OK; /* nothing of it was written */
    }
    if (status == STATUS_OK) {
        status = drop_index(store, op);
    }
    if (status != STATUS_OK) {
        return status;
    }
    int64_t size = store->disk->size(store->disk->context, op->segment->fd);
    if (size < 0) {
        return disk_status(size);
    }
    return (uint64_t)size > op->at
               ? disk_status(store->disk->resize(store->disk->context, op->segment->fd, op->at))
               : STATUS_OK;
}

/* NOT_FOUND: it was gone already. */
static enum status unlink_now(struct store *store, const struct op *op)
{
    dirty_forget(store, op->segment);
    dirty_dir(store, op->shard);
    return removals_remove_segment(&store->removals, op->shard, op->segment->base);
}

static enum status run_unlink(struct store *store, const struct op *op)
{
    if (op->expired) {
        dirty_forget(store, op->segment);
        return removals_add_segment(&store->removals, op->shard, op->segment->base);
    }
    enum status status = unlink_now(store, op);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status log_dir_remove(struct store *store, uint64_t shard)
{
    char dir[STORE_PATH_BYTES];
    log_path_shard(dir, store->dir, shard);
    enum status status = removals_add_dir(&store->removals, dir);
    if (status == STATUS_OK) {
        store->dirty.shards_dir = true;
        removals_forget_shard(&store->removals, shard);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status log_dir_quarantine(struct store *store, uint64_t shard, uint64_t serial)
{
    char dir[STORE_PATH_BYTES], to_dir[STORE_PATH_BYTES], to[STORE_PATH_BYTES + 64];
    log_path_shard(dir, store->dir, shard);
    log_path_join(to_dir, store->dir, "quarantine");
    (void)snprintf(to, sizeof(to), "%s/%u-%u-boot%llu-%llu", to_dir, (unsigned)(shard >> 32),
                   (unsigned)shard, (unsigned long long)store->info.boot_id,
                   (unsigned long long)serial);
    int result = store->disk->mkdir(store->disk->context, to_dir);
    if (result < 0 && result != -EEXIST) {
        return disk_status(result);
    }
    result = store->disk->rename(store->disk->context, dir, to);
    if (result == -ENOENT) {
        return STATUS_OK; /* it never had a segment */
    }
    store->dirty.shards_dir = true;
    if (result >= 0) {
        removals_forget_shard(&store->removals, shard);
    }
    return result < 0 ? disk_status(result) : store_sync_names(store, to_dir);
}

/* What goes to quarantine should have all that was written. What is deleted needs no sync. */
static enum status run_close(struct store *store, const struct apply_job *job, uint32_t index)
{
    struct segment *segment = job->op[index].segment;
    if (segment->fd < 0 && !store->dirty.all) {
        return STATUS_OK;
    }
    while (index < job->count && job->op[index].type == OP_CLOSE) {
        index++;
    }
    bool deleted = index < job->count && job->op[index].type == OP_REMOVE;
    enum status status = deleted           ? STATUS_OK
                         : segment->fd < 0 ? dirty_sync(store)
                                           : store_sync_file(store, segment->fd);
    dirty_forget(store, segment);
    return status;
}

static enum status run_op(struct store *store, struct apply_job *job, uint32_t index)
{
    struct op *op = &job->op[index];
    switch (op->type) {
    case OP_CUT:
        return run_cut(store, op);
    case OP_UNLINK:
        return run_unlink(store, op);
    case OP_PRODUCERS:
        log_producers_write(store->disk, store->dir, op->shard, op->point.end,
                            bytes_of(op->data, op->at));
        return STATUS_OK;
    case OP_CLOSE:
        return run_close(store, job, index);
    case OP_PATCH: {
        enum status status = segment_open(store, op->segment, true);
        return status == STATUS_OK ? patch_write(store, op->data, op->segment->fd) : status;
    }
    case OP_REMOVE:
        return log_dir_remove(store, op->shard);
    case OP_QUARANTINE:
        return log_dir_quarantine(store, op->shard, op->lsn);
    case OP_WRITE:
    case OP_INDEX:
        break;
    }
    UNREACHABLE();
}

/* Of a shard that is deleted: as long as it is open, its space is not given back. */
static void dirty_forget_shard(struct store *store, uint64_t shard)
{
    for (uint32_t i = store->dirty.segment_count; i-- > 0;) {
        if (store->dirty.segment[i]->shard == shard) {
            dirty_forget(store, store->dirty.segment[i]);
        }
    }
}

bool store_owes_space(const struct store *store)
{
    return removals_pending(&store->removals) || trash_may_hold(&store->trash) ||
           extents_owe_space(store->extents);
}

/* A little of what was removed or dropped. Compaction waits for removals, which may leave it less to
 * do. */
static enum status give_space(struct store *store, bool compact)
{
    enum status status = removals_step(&store->removals);
    if (trash_may_hold(&store->trash)) {
        trash_remove_one(&store->trash);
    }
    extents_give_space(store->extents);
    compact = compact && status == STATUS_OK && !removals_pending(&store->removals);
    return compact ? extents_compact(store->extents) : status;
}

static bool is_short_of(const struct store *store, uint64_t free_bytes)
{
    struct disk_space space;
    return store->disk->space(store->disk->context, store->dir, &space) >= 0 &&
           space.free_bytes < free_bytes;
}

/* Without compaction: that needs the segments as recovery leaves them. */
void store_make_room(struct store *store, uint64_t free_bytes)
{
    for (int i = 0; i < START_STEPS || is_short_of(store, free_bytes); i++) {
        bool owes = removals_pending(&store->removals) || trash_may_hold(&store->trash) ||
                    extents_owe_batches(store->extents);
        if (!owes || give_space(store, false) != STATUS_OK) {
            return;
        }
    }
}

/* The disk is full: what gives space back goes ahead of the writes that wait for it. Its record is
 * synced. It comes again in its turn, for those writes may have made anew what went. Not past what
 * goes to quarantine: the shard may have been made again since, with files of the same names. */
static enum status make_room(struct store *store, const struct apply_job *job)
{
    uint32_t unlinked = 0;
    for (uint32_t i = job->done; i < job->count && job->op[i].type != OP_QUARANTINE; i++) {
        const struct op *op = &job->op[i];
        if (op->type == OP_UNLINK && unlinked < FULL_DISK_STEPS) {
            unlinked += unlink_now(store, op) == STATUS_OK ? 1 : 0;
        } else if (op->type == OP_REMOVE) {
            dirty_forget_shard(store, op->shard);
            status_ignore(log_dir_remove(store, op->shard), "told in its turn");
        }
    }
    enum status status = STATUS_OK;
    for (int i = 0; status == STATUS_OK && i < FULL_DISK_STEPS && store_owes_space(store); i++) {
        status = give_space(store, true);
    }
    return status;
}

void log_apply_run(struct task *task)
{
    struct apply_job *job = CONTAINER_OF(task, struct apply_job, task);
    struct store *store = job->store;
    job->status = STATUS_OK;
    job->done = 0;
    job->burst_bytes = 0;
    while (job->done < job->count && job->status == STATUS_OK) {
        uint32_t from = job->done, to = from;
        while (to < job->count && (job->op[to].type == OP_WRITE || job->op[to].type == OP_INDEX)) {
            to++;
        }
        if (to > from) {
            job->status = write_run(store, job, from, to);
        } else {
            job->status = run_op(store, job, from);
            to = from + 1;
        }
        job->done = job->status == STATUS_OK ? to : from;
    }
    job->freed = job->status == STATUS_DISK_FULL ? make_room(store, job) : STATUS_OK;
    if (job->make_file != UINT32_MAX) {
        job->made = job->make_space ? journal_allocate_file(&store->journal_options, job->make_file)
                                    : journal_make_file(&store->journal_options, job->make_file);
    }
    if (job->move_file != UINT32_MAX) {
        job->moved = extents_move(store->extents, job->move_file, job->move_serial);
    }
    if (job->status == STATUS_OK) {
        job->freed = give_space(store, true);
    }
    if (job->status == STATUS_OK && job->sync) {
        dirty_take(store, &store->sync.unsynced);
    }
}
