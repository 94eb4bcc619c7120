/* The bulk files, and who needs what of them: extents.h. Counted anew at every start. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/storage/log/extents_private.h"

enum {
    RETRIES = 16,
    OWED_MAX = 256 * 1024, /* ranges; the space of further ones is left to compaction */
    SKIPS_PER_STEP = 4096,
    FRAGMENTED_PART = 4, /* a pass is due when one extent was dropped for so many that stay */
};

static void lock(struct extents *x)
{
    (void)pthread_mutex_lock(&x->mutex);
}

static void unlock(struct extents *x)
{
    (void)pthread_mutex_unlock(&x->mutex);
}

static void journal_path(const struct extents *x, uint32_t number, char out[STORE_PATH_BYTES])
{
    char name[32];
    (void)snprintf(name, sizeof(name), "journal/%04u", number);
    log_path_join(out, x->dir, name);
}

static void bulk_path(const struct extents *x, uint64_t serial, char out[STORE_PATH_BYTES])
{
    char name[32];
    (void)snprintf(name, sizeof(name), "bulk/%020llu", (unsigned long long)serial);
    log_path_join(out, x->dir, name);
}

static uint32_t file_position(const struct extents *x, uint64_t serial)
{
    ARRAY_SEARCH(uint32_t, at, x->file_count, x->file[at].serial < serial);
    return at;
}

static struct bulk_file *file_find(const struct extents *x, uint64_t serial)
{
    uint32_t at = file_position(x, serial);
    bool found = at < x->file_count && x->file[at].serial == serial && !x->file[at].gone;
    return found ? &x->file[at] : NULL;
}

static struct bulk_file *file_make(struct extents *x, uint64_t serial)
{
    struct bulk_file *found = file_find(x, serial);
    if (found != NULL || !ARRAY_ROOM(x->file, x->file_count, x->file_capacity)) {
        return found;
    }
    uint32_t at = file_position(x, serial);
    if (at < x->file_count && x->file[at].serial == serial) {
        x->files_gone--;
    } else {
        memmove(x->file + at + 1, x->file + at, (x->file_count++ - at) * sizeof(*x->file));
    }
    x->file[at] = (struct bulk_file){.serial = serial};
    return &x->file[at];
}

static void file_clear(struct extents *x, struct bulk_file *file)
{
    free(file->range);
    *file = (struct bulk_file){.serial = file->serial, .gone = true};
    x->files_gone++;
}

/* The entries move only when half of them are unused. */
static void files_pack(struct extents *x)
{
    if (x->files_gone <= x->file_count / 2) {
        return;
    }
    uint32_t kept = 0;
    for (uint32_t i = 0; i < x->file_count; i++) {
        if (!x->file[i].gone) {
            x->file[kept++] = x->file[i];
        }
    }
    x->file_count = kept;
    x->files_gone = 0;
}

static void file_forget(struct extents *x, struct bulk_file *file)
{
    file_clear(x, file);
    files_pack(x);
}

/* Without memory it waits for its next change, or the next start. */
static void file_review(struct extents *x, struct bulk_file *file)
{
    if (!file->in_review && RING_ROOM(&x->review_ring, x->review, 1, 64)) {
        x->review[ring_push(&x->review_ring)] = file->serial;
        file->in_review = true;
        atomic_fetch_add(&x->in_review, 1);
    }
}

static enum status add_locked(struct extents *x, const struct extent *extent)
{
    struct bulk_file *file = file_make(x, extent->serial);
    if (file == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (!file->moved) {
        if (!ARRAY_ROOM(file->range, file->count, file->range_capacity)) {
            return STATUS_NO_MEMORY;
        }
        file->range[file->count] =
            (struct bulk_range){.offset = extent->offset, .bytes = extent->bytes};
        file->number = (uint16_t)extent->number;
    }
    file->count++;
    file->bytes += extent->bytes;
    file->offset_sum += extent->offset;
    return STATUS_OK;
}

enum status bulk_add(struct extents *x, const struct extent *extent)
{
    lock(x);
    enum status status = add_locked(x, extent);
    unlock(x);
    return status;
}

/* Opens it where it is, also when it moves meanwhile. */
int bulk_open(struct extents *x, uint64_t serial, int flags)
{
    int fd = -ENOENT;
    for (int tries = 0; tries < RETRIES; tries++) {
        char path[STORE_PATH_BYTES];
        lock(x);
        const struct bulk_file *file = file_find(x, serial);
        bool there = file != NULL, moved = there && file->moved;
        uint32_t number = there ? file->number : 0;
        unlock(x);
        if (!there) {
            return -ENOENT;
        }
        if (moved) {
            bulk_path(x, serial, path);
            return x->under->open(x->under->context, path, flags);
        }
        journal_path(x, number, path);
        fd = x->under->open(x->under->context, path, flags);
        lock(x);
        file = file_find(x, serial);
        moved = file == NULL || file->moved;
        unlock(x);
        if (!moved && fd != -ENOENT) {
            return fd;
        }
        if (fd >= 0) {
            (void)x->under->close(x->under->context, fd); /* perhaps another one by now */
        }
        bulk_path(x, serial, path);
        fd = x->under->open(x->under->context, path, flags);
        if (fd != -ENOENT) {
            return fd;
        }
    }
    return fd;
}

/* Whole blocks only. False: there is none. */
static bool punch(struct extents *x, int fd, uint64_t from, uint64_t to)
{
    uint64_t first = (from + EXTENTS_UNIT - 1) / EXTENTS_UNIT * EXTENTS_UNIT;
    uint64_t last = to / EXTENTS_UNIT * EXTENTS_UNIT;
    if (fd >= 0 && first < last && x->under->punch != NULL) {
        (void)x->under->punch(x->under->context, fd, first, last - first); /* or it stays */
    }
    return first < last;
}

bool bulk_punch_gap(struct extents *x, int fd, const struct bulk_range *range, uint32_t count,
                    uint32_t index, uint64_t size)
{
    CHECK(index <= count);
    uint64_t from = index == 0 ? 0 : range[index - 1].offset + (uint64_t)range[index - 1].bytes;
    return punch(x, fd, from, index < count ? range[index].offset : size);
}

void extents_mark_stale(struct extents *x)
{
    lock(x);
    for (uint32_t i = 0; i < x->file_count; i++) {
        if (!x->file[i].gone && x->file[i].moved) {
            x->file[i].is_stale = true;
            file_review(x, &x->file[i]);
        }
    }
    unlock(x);
}

uint32_t extents_stale_files(struct extents *x, uint32_t *out_stuck)
{
    uint32_t count = 0;
    *out_stuck = 0;
    lock(x);
    for (uint32_t i = 0; i < x->file_count; i++) {
        const struct bulk_file *file = &x->file[i];
        count += file->is_stale ? 1 : 0;
        *out_stuck += file->is_stale && (!file->in_review || file->miscounted) ? 1 : 0;
    }
    unlock(x);
    return count;
}

static void remove_file(struct extents *x, uint64_t serial)
{
    char path[STORE_PATH_BYTES];
    bulk_path(x, serial, path);
    (void)trash_put(x->trash, path); /* else the next start does it */
}

static void uncount(struct bulk_file *file, const struct extent *extent)
{
    file->count--;
    file->bytes -= extent->bytes < file->bytes ? extent->bytes : file->bytes;
    file->offset_sum -= extent->offset;
}

static void owe(struct extents *x, struct bulk_file *file, const struct extent *extent)
{
    bool noted = x->owed_ring.count < OWED_MAX && RING_ROOM(&x->owed_ring, x->owed, 1, 64);
    if (noted) {
        x->owed[ring_push(&x->owed_ring)] =
            (struct owed_range){file->serial, {extent->offset, extent->bytes}};
        atomic_store(&x->owes, true);
    }
    if (++file->dropped >= file->count / FRAGMENTED_PART || !noted) {
        file->fragmented = true;
        file_review(x, file);
    }
}

enum drop_result { DROP_DONE, DROP_FILE_GONE, DROP_MISCOUNTED };

static enum drop_result drop_locked(struct extents *x, const struct extent *extent)
{
    struct bulk_file *file = file_find(x, extent->serial);
    if (file == NULL || file->miscounted) {
        return DROP_DONE;
    }
    if (!file->moved) { /* the journal may need it; extents_move() sees to it */
        for (uint32_t i = 0; i < file->count; i++) {
            if (file->range[i].offset == extent->offset) {
                uncount(file, extent);
                file->range[i] = file->range[file->count];
                break;
            }
        }
        return DROP_DONE;
    }
    if (file->count == 0 || (file->count == 1 && file->offset_sum != extent->offset)) {
        file->miscounted = true;
        return DROP_MISCOUNTED;
    }
    uncount(file, extent);
    if (file->count == 0) {
        file_forget(x, file);
        return DROP_FILE_GONE;
    }
    owe(x, file, extent);
    return DROP_DONE;
}

void bulk_drop(struct extents *x, const struct view_item *item, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint64_t serial = item[i].extent.serial;
        lock(x);
        enum drop_result result = drop_locked(x, &item[i].extent);
        unlock(x);
        if (result == DROP_FILE_GONE) {
            remove_file(x, serial);
        } else if (result == DROP_MISCOUNTED) {
            trace(TRACE_ERROR, "store",
                  "%s/bulk/%020llu: an extent was released that had not been counted; the file is "
                  "kept until the broker starts again",
                  x->dir, (unsigned long long)serial);
        }
    }
}

/* A list has the extents of one file in a row. */
void bulk_drop_whole_files(struct extents *x, const struct view_item *item, uint32_t count)
{
    for (uint32_t from = 0, to = 0; from < count; from = to) {
        uint64_t serial = item[from].extent.serial;
        uint32_t offset_sum = 0;
        for (; to < count && item[to].extent.serial == serial; to++) {
            offset_sum += item[to].extent.offset;
        }
        lock(x);
        struct bulk_file *file = file_find(x, serial);
        bool gone = file != NULL && file->moved && !file->miscounted && file->count == to - from &&
                    file->offset_sum == offset_sum;
        if (gone) {
            file_forget(x, file);
        }
        unlock(x);
        if (gone) {
            remove_file(x, serial);
        }
    }
}

bool extents_owe_batches(const struct extents *x)
{
    return atomic_load(&x->owes);
}

bool extents_owe_space(const struct extents *x)
{
    return extents_owe_batches(x) || atomic_load(&x->in_review) > 0;
}

/* The oldest owed ranges that are still to be punched. */
static uint32_t owed_take(struct extents *x, struct owed_range out[PUNCHES_PER_STEP])
{
    uint32_t count = 0;
    lock(x);
    for (int i = 0; i < SKIPS_PER_STEP && count < PUNCHES_PER_STEP && x->owed_ring.count > 0; i++) {
        const struct owed_range *owed = &x->owed[ring_at(&x->owed_ring, 0)];
        const struct bulk_file *file = file_find(x, owed->serial);
        if (file != NULL && x->owed_first >= file->punched_upto) {
            out[count++] = *owed;
        }
        ring_pop(&x->owed_ring);
        x->owed_first++;
    }
    if (x->owed_ring.count == 0) {
        free(x->owed);
        x->owed = NULL;
        x->owed_ring = (struct ring){0};
        atomic_store(&x->owes, false);
    }
    unlock(x);
    return count;
}

void extents_give_space(struct extents *x)
{
    struct owed_range owed[PUNCHES_PER_STEP];
    uint32_t count = atomic_load(&x->owes) ? owed_take(x, owed) : 0;
    for (uint32_t i = 0; i < count;) {
        uint64_t serial = owed[i].serial;
        int fd = bulk_open(x, serial, O_RDWR);
        for (; i < count && owed[i].serial == serial; i++) {
            const struct bulk_range *range = &owed[i].range;
            (void)punch(x, fd, range->offset, range->offset + (uint64_t)range->bytes);
        }
        if (fd >= 0) {
            (void)x->under->close(x->under->context, fd);
        }
    }
}

bool bulk_review_next(struct extents *x, struct bulk_usage *out)
{
    const struct bulk_file *file = NULL;
    lock(x);
    while (file == NULL && x->review_ring.count > 0) {
        file = file_find(x, x->review[ring_at(&x->review_ring, 0)]);
        ring_pop(&x->review_ring);
        file = file != NULL && file->miscounted ? NULL : file;
        atomic_fetch_sub(&x->in_review, file == NULL ? 1 : 0);
    }
    if (file != NULL) {
        *out = (struct bulk_usage){.serial = file->serial,
                                   .owed_upto = x->owed_first + x->owed_ring.count,
                                   .count = file->count,
                                   .bytes = file->bytes,
                                   .offset_sum = file->offset_sum,
                                   .fragmented = file->fragmented,
                                   .is_stale = file->is_stale};
    } else {
        free(x->review);
        x->review = NULL;
        x->review_ring = (struct ring){0};
    }
    unlock(x);
    return file != NULL;
}

void bulk_review_end(struct extents *x, const struct bulk_usage *usage, enum review_result result)
{
    lock(x);
    struct bulk_file *file = file_find(x, usage->serial);
    if (file != NULL) {
        bool changed = file->count != usage->count;
        file->is_stale = file->is_stale && result != REVIEW_WIPED && result != REVIEW_WAS_WIPED;
        if (result == REVIEW_PUNCHED || result == REVIEW_WIPED) {
            file->punched_upto = usage->owed_upto;
            file->dropped = usage->count - file->count;
            file->fragmented = changed;
        }
        file->in_review = false;
        if (changed || result == REVIEW_AGAIN || (file->is_stale && !usage->is_stale)) {
            file_review(x, file);
        }
    }
    atomic_fetch_sub(&x->in_review, 1);
    unlock(x);
}

/* The journal's file `number`, if it is known; serial 0: whatever block it begins with. */
static struct bulk_file *file_in_journal(const struct extents *x, uint32_t number, uint64_t serial)
{
    uint32_t from = serial == 0 ? 0 : file_position(x, serial);
    for (uint32_t i = from; i < x->file_count && (serial == 0 || x->file[i].serial == serial);
         i++) {
        struct bulk_file *file = &x->file[i];
        if (!file->gone && !file->moved && file->number == number) {
            return file;
        }
    }
    return NULL;
}

bool extents_need(struct extents *x, uint32_t number, uint64_t serial)
{
    lock(x);
    struct bulk_file *file = file_in_journal(x, number, serial);
    bool need = file != NULL && file->count > 0;
    if (file != NULL && !need) {
        file_forget(x, file); /* the journal uses it again */
    }
    unlock(x);
    return need;
}

static int by_offset(const void *a, const void *b)
{
    uint32_t x = ((const struct bulk_range *)a)->offset;
    uint32_t y = ((const struct bulk_range *)b)->offset;
    return x < y ? -1 : x > y ? 1 : 0;
}

void bulk_ranges_sort(struct bulk_range *range, uint32_t count)
{
    array_sort(range, count, sizeof(*range), by_offset);
}

/* What no segment needs of a file: batches that were copied, records of state, dead batches. */
static void punch_rest(struct extents *x, const char *path, struct bulk_range *range,
                       uint32_t count)
{
    int fd = x->under->open(x->under->context, path, O_RDWR);
    int64_t size = fd < 0 ? 0 : x->under->size(x->under->context, fd);
    bulk_ranges_sort(range, count);
    for (uint32_t i = 0; i <= count && size > 0; i++) {
        (void)bulk_punch_gap(x, fd, range, count, i, (uint64_t)size);
    }
    if (fd >= 0) {
        (void)x->under->close(x->under->context, fd);
    }
}

/* What segments need of a file of the journal. False: nothing can be told. */
static bool ranges_take(struct extents *x, uint32_t number, uint64_t *serial,
                        struct bulk_range **out, uint32_t *out_count)
{
    *out = NULL;
    *out_count = 0;
    lock(x);
    const struct bulk_file *file = file_in_journal(x, number, *serial);
    if (file != NULL) {
        *serial = file->serial;
        *out = malloc((file->count + (size_t)1) * sizeof(**out));
        if (*out != NULL && file->count > 0) {
            memcpy(*out, file->range, file->count * sizeof(**out));
            *out_count = file->count;
        }
    }
    unlock(x);
    return *out != NULL;
}

/* True: nobody needs it any more. */
static bool note_moved(struct extents *x, uint64_t serial)
{
    lock(x);
    struct bulk_file *file = file_find(x, serial);
    CHECK(file != NULL);
    file->moved = true;
    free(file->range);
    file->range = NULL;
    file->range_capacity = 0;
    bool gone = file->count == 0;
    if (gone) {
        file_forget(x, file);
    } else {
        file_review(x, file);
    }
    unlock(x);
    return gone;
}

enum status extents_move(struct extents *x, uint32_t number, uint64_t serial)
{
    const struct disk *disk = x->under;
    char from[STORE_PATH_BYTES], to[STORE_PATH_BYTES], dir[STORE_PATH_BYTES];
    struct bulk_range *range;
    uint32_t count;
    if (!ranges_take(x, number, &serial, &range, &count)) {
        return STATUS_NO_MEMORY;
    }
    journal_path(x, number, from);
    punch_rest(x, from, range, count);
    free(range);
    bulk_path(x, serial, to);
    enum status status = disk_status(disk->rename(disk->context, from, to));
    if (status != STATUS_OK) {
        return status;
    }
    if (note_moved(x, serial)) {
        remove_file(x, serial);
    }
    log_path_join(dir, x->dir, "bulk");
    status = disk_status(disk->sync_dir(disk->context, dir));
    log_path_join(dir, x->dir, "journal");
    return status == STATUS_OK ? disk_status(disk->sync_dir(disk->context, dir)) : status;
}

enum status bulk_found(struct extents *x, uint64_t serial)
{
    if (!ARRAY_ROOM(x->file, x->file_count, x->file_capacity)) {
        return STATUS_NO_MEMORY;
    }
    x->file[x->file_count++] = (struct bulk_file){.serial = serial, .moved = true};
    return STATUS_OK;
}

static int by_serial(const void *a, const void *b)
{
    uint64_t x = ((const struct bulk_file *)a)->serial, y = ((const struct bulk_file *)b)->serial;
    return x < y ? -1 : x > y ? 1 : 0;
}

void bulk_sort(struct extents *x)
{
    array_sort(x->file, x->file_count, sizeof(*x->file), by_serial);
}

/* Either it was to be removed when the broker died, or the lists that refer to it are lost: it goes to
 * quarantine, as what belongs to no one shard. */
static void quarantine_file(struct extents *x, uint64_t serial)
{
    char from[STORE_PATH_BYTES], dir[STORE_PATH_BYTES], to[STORE_PATH_BYTES + 64];
    bulk_path(x, serial, from);
    log_path_join(dir, x->dir, "quarantine");
    (void)snprintf(to, sizeof(to), "%s/0-0-bulk%020llu", dir, (unsigned long long)serial);
    (void)x->under->mkdir(x->under->context, dir);
    (void)x->under->rename(x->under->context, from, to); /* else the next start does it */
}

void bulk_sweep(struct extents *x, bool set_aside)
{
    for (uint32_t i = 0; i < x->file_count; i++) {
        struct bulk_file *file = &x->file[i];
        if (file->moved && file->count > 0) {
            file_review(x, file);
        } else if (file->moved && set_aside) {
            quarantine_file(x, file->serial);
            file_clear(x, file);
        }
    }
    files_pack(x);
}
