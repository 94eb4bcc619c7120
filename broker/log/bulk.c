/* The bulk files, and who needs what of them: extents.h. Counted anew at every start. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "broker/log/extents_private.h"

enum { RETRIES = 16, PUNCHES_AT_A_TIME = 8 };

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

static struct bulk_file *file_find(const struct extents *x, uint64_t serial)
{
    ARRAY_SEARCH(uint32_t, at, x->file_count, x->file[at].serial < serial);
    return at < x->file_count && x->file[at].serial == serial ? &x->file[at] : NULL;
}

static struct bulk_file *file_make(struct extents *x, uint64_t serial)
{
    struct bulk_file *found = file_find(x, serial);
    if (found != NULL) {
        return found;
    }
    if (!ARRAY_ROOM(x->file, x->file_count, x->file_capacity)) {
        return NULL;
    }
    ARRAY_SEARCH(uint32_t, at, x->file_count, x->file[at].serial < serial);
    memmove(x->file + at + 1, x->file + at, (x->file_count++ - at) * sizeof(*x->file));
    x->file[at] = (struct bulk_file){.serial = serial};
    return &x->file[at];
}

static void file_forget(struct extents *x, struct bulk_file *file)
{
    atomic_fetch_sub(&x->owed, file->moved ? file->range_count : 0);
    free(file->range);
    x->file_count--;
    memmove(file, file + 1, (x->file_count - (size_t)(file - x->file)) * sizeof(*file));
}

static enum status add_locked(struct extents *x, const struct extent *extent)
{
    struct bulk_file *file = file_make(x, extent->serial);
    if (file == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (!file->moved) {
        if (!ARRAY_ROOM(file->range, file->range_count, file->range_capacity)) {
            return STATUS_NO_MEMORY;
        }
        file->range[file->range_count++] =
            (struct bulk_range){.offset = extent->offset, .bytes = extent->bytes};
        file->number = extent->number;
    }
    file->count++;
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

/* Whole blocks only: what shares one with a neighbour goes with the file. */
static void punch(struct extents *x, int fd, uint64_t from, uint64_t to)
{
    uint64_t first = (from + EXTENTS_UNIT - 1) / EXTENTS_UNIT * EXTENTS_UNIT;
    uint64_t last = to / EXTENTS_UNIT * EXTENTS_UNIT;
    if (fd >= 0 && first < last && x->under->punch != NULL) {
        (void)x->under->punch(x->under->context, fd, first, last - first); /* or it stays */
    }
}

static void remove_file(struct extents *x, uint64_t serial)
{
    char path[STORE_PATH_BYTES];
    bulk_path(x, serial, path);
    (void)trash_put(x->trash, path); /* else the next start does it */
}

/* True: its file has nothing else, and is forgotten. */
static bool drop_locked(struct extents *x, const struct extent *extent)
{
    struct bulk_file *file = file_find(x, extent->serial);
    if (file == NULL) {
        return false;
    }
    file->count -= file->count > 0 ? 1 : 0;
    if (!file->moved) { /* the journal may need it; extents_move() sees to it */
        for (uint32_t i = 0; i < file->range_count; i++) {
            if (file->range[i].offset == extent->offset) {
                file->range[i] = file->range[--file->range_count];
                break;
            }
        }
        return false;
    }
    if (file->count == 0) {
        file_forget(x, file);
        return true;
    }
    if (ARRAY_ROOM(file->range, file->range_count, file->range_capacity)) { /* or it stays */
        file->range[file->range_count++] =
            (struct bulk_range){.offset = extent->offset, .bytes = extent->bytes};
        atomic_fetch_add(&x->owed, 1);
    }
    return false;
}

void bulk_drop(struct extents *x, const struct view_item *item, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        lock(x);
        bool gone = drop_locked(x, &item[i].extent);
        unlock(x);
        if (gone) {
            remove_file(x, item[i].extent.serial);
        }
    }
}

bool extents_owe_space(const struct extents *x)
{
    return atomic_load(&x->owed) > 0;
}

void extents_give_space(struct extents *x)
{
    struct bulk_range range[PUNCHES_AT_A_TIME];
    uint32_t count = 0;
    uint64_t serial = 0;
    lock(x);
    for (uint32_t i = 0; i < x->file_count && count == 0; i++) {
        struct bulk_file *file = &x->file[i];
        serial = file->serial;
        while (file->moved && file->range_count > 0 && count < PUNCHES_AT_A_TIME) {
            range[count++] = file->range[--file->range_count];
        }
    }
    atomic_fetch_sub(&x->owed, count);
    unlock(x);
    int fd = count == 0 ? -1 : bulk_open(x, serial, O_RDWR);
    for (uint32_t i = 0; i < count; i++) {
        punch(x, fd, range[i].offset, range[i].offset + (uint64_t)range[i].bytes);
    }
    if (fd >= 0) {
        (void)x->under->close(x->under->context, fd);
    }
}

/* The journal's file `number`, if it is known; serial 0: whatever block it begins with. */
static struct bulk_file *file_in_journal(const struct extents *x, uint32_t number, uint64_t serial)
{
    for (uint32_t i = 0; i < x->file_count; i++) {
        struct bulk_file *file = &x->file[i];
        if (!file->moved && file->number == number && (serial == 0 || file->serial == serial)) {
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

/* What no segment needs of a file: batches that were copied, records of state, dead batches. */
static void punch_rest(struct extents *x, const char *path, struct bulk_range *range,
                       uint32_t count)
{
    int fd = x->under->open(x->under->context, path, O_RDWR);
    int64_t size = fd < 0 ? 0 : x->under->size(x->under->context, fd);
    uint64_t at = 0;
    if (count > 0) {
        qsort(range, count, sizeof(*range), by_offset);
    }
    for (uint32_t i = 0; i < count && size > 0; i++) {
        punch(x, fd, at, range[i].offset);
        at = range[i].offset + (uint64_t)range[i].bytes;
    }
    punch(x, fd, at, size > 0 ? (uint64_t)size : 0);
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
        *out = malloc((file->range_count + (size_t)1) * sizeof(**out));
        if (*out != NULL && file->range_count > 0) {
            memcpy(*out, file->range, file->range_count * sizeof(**out));
            *out_count = file->range_count;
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
    file->range_count = file->range_capacity = 0;
    bool gone = file->count == 0;
    if (gone) {
        file_forget(x, file);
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
    lock(x);
    struct bulk_file *file = file_make(x, serial);
    if (file != NULL) {
        file->moved = true;
    }
    unlock(x);
    return file != NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

/* Either it was to be removed when the broker died, or the lists that refer to it are lost: it goes to
 * quarantine, as what belongs to no one shard. */
static void set_aside(struct extents *x, uint64_t serial)
{
    char from[STORE_PATH_BYTES], dir[STORE_PATH_BYTES], to[STORE_PATH_BYTES + 64];
    bulk_path(x, serial, from);
    log_path_join(dir, x->dir, "quarantine");
    (void)snprintf(to, sizeof(to), "%s/0-0-bulk%020llu", dir, (unsigned long long)serial);
    (void)x->under->mkdir(x->under->context, dir);
    (void)x->under->rename(x->under->context, from, to); /* else the next start does it */
}

void bulk_sweep(struct extents *x)
{
    for (uint32_t i = x->file_count; i-- > 0;) {
        if (x->file[i].moved && x->file[i].count == 0) {
            set_aside(x, x->file[i].serial);
            file_forget(x, &x->file[i]);
        }
    }
}
