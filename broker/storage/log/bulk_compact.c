/* Compaction of bulk files: extents.h.
 *
 * Memory holds only the number of extents of each file. A pass takes some files that waste space,
 * and finds their extents in the lists. A file with hardly any has them copied into their segments,
 * and goes. Of the others, all that lies between the extents is punched.
 *
 * A file is touched only if exactly the extents that were counted have been found. A bulk file never
 * gains an extent, so what has been found covers all that is live for the rest of the pass. Lists in
 * quarantine are not searched: their files wait until they are gone.
 *
 * A stale file has its gaps wiped to the byte. It then gets a stamp in place of its first block's
 * header, with the number, the bytes and the offsets of its extents. While those stay the same, it
 * need not be wiped again, also after a restart.
 *
 * The writer thread's. Each step does a small, bounded part. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "broker/storage/log/extents_private.h"

enum {
    PASS_FILES = 1024,
    PASS_EXTENTS = 256 * 1024,
    FILES_PER_STEP = 32,
    LISTS_PER_STEP = 8,
    COPY_BYTES_PER_STEP = 2 * 1024 * 1024,
    SPARSE_PART = 64, /* so at most 1/64 of what was written once is written again */
    /* What a file takes beyond its extents when nothing can be punched, on average: the rest of
     * their first and last blocks, and the filesystem's map. */
    SLACK_PER_EXTENT = 6 * 1024,
    SLACK_PER_FILE = 16 * 1024,
    STAMP_BYTES = 16,
};

enum pass_state { PASS_CHOOSE, PASS_SEARCH, PASS_COPY, PASS_PUNCH };

struct pass_file {
    struct bulk_usage usage; /* when it was chosen */
    uint64_t size;
    bool sparse;
    bool may_wipe;            /* it is stale, and no write has failed */
    struct bulk_range *range; /* the extents that were found */
    uint32_t count, capacity, offset_sum;
};

struct pass_list {
    uint64_t shard, base;
    bool has_sparse; /* it refers to a sparse file */
};

struct bulk_pass {
    enum pass_state state;
    struct pass_file *file; /* by serial, after PASS_CHOOSE */
    uint32_t file_count, file_capacity;
    uint64_t extents;
    struct pass_list *list;
    uint32_t list_count, list_capacity;
    uint32_t next; /* list or file */
    uint32_t gap;  /* PASS_PUNCH: the one before this extent is next */
};

void bulk_pass_free(struct bulk_pass *pass)
{
    if (pass == NULL) {
        return;
    }
    for (uint32_t i = 0; i < pass->file_count; i++) {
        free(pass->file[i].range);
    }
    free(pass->file);
    free(pass->list);
    free(pass);
}

static bool may_pass(enum status status)
{
    return status == STATUS_BUSY || status == STATUS_NO_MEMORY;
}

static uint32_t file_position(const struct bulk_pass *pass, uint64_t serial)
{
    ARRAY_SEARCH(uint32_t, at, pass->file_count, pass->file[at].usage.serial < serial);
    return at;
}

static struct pass_file *file_of(const struct bulk_pass *pass, uint64_t serial)
{
    uint32_t at = file_position(pass, serial);
    return at < pass->file_count && pass->file[at].usage.serial == serial ? &pass->file[at] : NULL;
}

static bool is_complete(const struct pass_file *file)
{
    return file->count == file->usage.count && file->offset_sum == file->usage.offset_sum;
}

static void stamp_encode(const struct bulk_usage *usage, uint8_t out[STAMP_BYTES])
{
    static const uint8_t magic[] = {'W', 'I', 'P', 'E'};
    memcpy(out, magic, sizeof(magic));
    put_u32(out + 4, usage->count);
    put_u32(out + 8, usage->bytes);
    put_u32(out + 12, usage->offset_sum);
}

static bool has_stamp(const struct disk *disk, int fd, const struct bulk_usage *usage)
{
    uint8_t wanted[STAMP_BYTES], found[STAMP_BYTES];
    size_t got = 0;
    stamp_encode(usage, wanted);
    return disk_read_all(disk, fd, found, STAMP_BYTES, 0, &got) == STATUS_OK &&
           got == STAMP_BYTES && memcmp(found, wanted, STAMP_BYTES) == 0;
}

/* ---- choosing files ---- */

/* EXISTS: it is stale, and has nothing to wipe or to copy. */
static enum status consider(struct extents *x, struct bulk_pass *pass,
                            const struct bulk_usage *usage)
{
    const struct disk *disk = x->under;
    if (!ARRAY_ROOM(pass->file, pass->file_count, pass->file_capacity)) {
        return STATUS_NO_MEMORY;
    }
    int fd = bulk_open(x, usage->serial, O_RDONLY);
    if (fd < 0) {
        return may_pass(disk_status(fd)) ? disk_status(fd) : STATUS_OK;
    }
    int64_t size = disk->size(disk->context, fd);
    int64_t used = disk->used == NULL ? 0 : disk->used(disk->context, fd);
    bool was_wiped = usage->is_stale && has_stamp(disk, fd, usage);
    (void)disk->close(disk->context, fd);
    int64_t needed = usage->bytes + (int64_t)usage->count * SLACK_PER_EXTENT + SLACK_PER_FILE;
    bool sparse = usage->bytes <= size / SPARSE_PART;
    if (was_wiped && !sparse) {
        return STATUS_EXISTS;
    }
    if (size > 0 && (sparse || usage->fragmented || usage->is_stale || used > needed)) {
        pass->file[pass->file_count++] = (struct pass_file){
            .usage = *usage, .size = (uint64_t)size, .sparse = sparse, .may_wipe = usage->is_stale};
        pass->extents += usage->count;
    }
    return STATUS_OK;
}

static int by_serial(const void *a, const void *b)
{
    uint64_t x = ((const struct pass_file *)a)->usage.serial;
    uint64_t y = ((const struct pass_file *)b)->usage.serial;
    return x < y ? -1 : x > y ? 1 : 0;
}

static enum status choose_lists(const struct extents *x, struct bulk_pass *pass)
{
    pass->list_count = 0;
    for (uint32_t s = 0; pass->file_count > 0 && s < x->shard_count; s++) {
        const struct shard_lists *lists = &x->shard[s];
        for (uint32_t i = lists->skip; i < lists->count; i++) {
            uint32_t at = file_position(pass, lists->list[i].oldest);
            if (at == pass->file_count || pass->file[at].usage.serial > lists->list[i].newest) {
                continue;
            }
            if (!ARRAY_ROOM(pass->list, pass->list_count, pass->list_capacity)) {
                return STATUS_NO_MEMORY;
            }
            pass->list[pass->list_count++] =
                (struct pass_list){.shard = lists->shard, .base = lists->list[i].base};
        }
    }
    return STATUS_OK;
}

static enum status choose_step(struct extents *x, struct bulk_pass *pass)
{
    struct bulk_usage usage;
    for (int i = 0; pass->file_count < PASS_FILES && pass->extents < PASS_EXTENTS; i++) {
        if (i == FILES_PER_STEP) {
            return STATUS_OK;
        }
        if (!bulk_review_next(x, &usage)) {
            break;
        }
        uint32_t before = pass->file_count;
        enum status status = consider(x, pass, &usage);
        if (status == STATUS_EXISTS) {
            bulk_review_end(x, &usage, REVIEW_WAS_WIPED);
            continue;
        }
        if (pass->file_count == before) {
            bulk_review_end(x, &usage, status == STATUS_OK ? REVIEW_LEFT : REVIEW_AGAIN);
        }
        if (status != STATUS_OK) {
            return status;
        }
    }
    array_sort(pass->file, pass->file_count, sizeof(*pass->file), by_serial);
    enum status status = choose_lists(x, pass);
    pass->state = status == STATUS_OK ? PASS_SEARCH : PASS_CHOOSE;
    return status;
}

/* ---- finding their extents ---- */

/* An extent that is not noted, whatever the reason, leaves its file incomplete. */
static enum status search_list(struct extents *x, struct bulk_pass *pass, struct pass_list *list)
{
    char path[STORE_PATH_BYTES];
    struct view view;
    log_path_segment(path, x->dir, list->shard, list->base, "extents");
    enum status status = view_read_file(x->under, path, UINT64_MAX, &view);
    if (status != STATUS_OK) {
        return may_pass(status) ? status : STATUS_OK;
    }
    for (uint32_t i = 0; i < view.count; i++) {
        const struct extent *extent = &view.item[i].extent;
        struct pass_file *file = file_of(pass, extent->serial);
        if (file != NULL && ARRAY_ROOM(file->range, file->count, file->capacity)) {
            file->range[file->count++] = (struct bulk_range){extent->offset, extent->bytes};
            file->offset_sum += extent->offset;
            list->has_sparse = list->has_sparse || file->sparse;
        }
    }
    view_release(x->under, &view);
    return STATUS_OK;
}

static enum status search_step(struct extents *x, struct bulk_pass *pass)
{
    for (int i = 0; i < LISTS_PER_STEP && pass->next < pass->list_count; i++) {
        enum status status = search_list(x, pass, &pass->list[pass->next]);
        if (status != STATUS_OK) {
            return status;
        }
        pass->next++;
    }
    if (pass->next == pass->list_count) {
        pass->state = PASS_COPY;
        pass->next = 0;
    }
    return STATUS_OK;
}

/* ---- copying the last extents of sparse files ---- */

struct copy {
    struct view view;
    int fd;                 /* of the segment */
    struct view_item *item; /* what has been copied */
    uint32_t count, capacity;
    struct buf bytes;
};

/* The bytes are copied as they are: damage stays damage, and is repaired in the segment. A file that
 * cannot be read, or for which there is no room, is punched instead. IO: the write failed. */
static enum status copy_extent(struct extents *x, struct copy *copy, const struct view_item *item,
                               struct pass_file *file)
{
    const struct disk *disk = x->under;
    const struct extent *extent = &item->extent;
    size_t got = 0;
    int fd = bulk_open(x, extent->serial, O_RDONLY);
    bool good =
        fd >= 0 && ARRAY_ROOM(copy->item, copy->count, copy->capacity) &&
        buf_reserve(&copy->bytes, extent->bytes) == STATUS_OK &&
        disk_read_all(disk, fd, copy->bytes.data, extent->bytes, extent->offset, &got) == STATUS_OK;
    if (fd >= 0) {
        (void)disk->close(disk->context, fd);
    }
    enum status status = good && got == extent->bytes
                             ? disk_write_all(disk, copy->fd, copy->bytes.data, got, extent->at)
                             : STATUS_CORRUPT;
    if (status == STATUS_OK) {
        copy->item[copy->count++] = *item;
    }
    file->sparse = status == STATUS_OK;
    return status == STATUS_IO ? status : STATUS_OK;
}

/* The segment is synced before the list gives up the extents, and the list before the bulk file
 * does: after a crash at any point the bytes are where the list says. */
static enum status commit_copy(struct extents *x, struct copy *copy)
{
    const struct disk *disk = x->under;
    if (disk->sync(disk->context, copy->fd) < 0) {
        return STATUS_IO;
    }
    enum status status = STATUS_OK;
    uint32_t erased = 0;
    while (status == STATUS_OK && erased < copy->count) {
        uint32_t index = view_find(&copy->view, copy->item[erased].extent.at);
        status = view_shorten(disk, &copy->view, index, 0);
        erased += status == STATUS_OK ? 1 : 0;
    }
    extents_list_changed(x, copy->view.path);
    if (status == STATUS_IO || (erased > 0 && disk->sync(disk->context, copy->view.fd) < 0)) {
        return STATUS_IO;
    }
    bulk_drop(x, copy->item, erased);
    return status;
}

/* MORE: the list has more to copy. */
static enum status copy_some(struct extents *x, const struct bulk_pass *pass, struct copy *copy)
{
    enum status status = STATUS_OK;
    uint64_t bytes = 0;
    uint32_t i = 0;
    for (; status == STATUS_OK && i < copy->view.count && bytes < COPY_BYTES_PER_STEP; i++) {
        const struct view_item *item = &copy->view.item[i];
        struct pass_file *file = file_of(pass, item->extent.serial);
        if (file != NULL && file->sparse && is_complete(file)) {
            status = copy_extent(x, copy, item, file);
            bytes += item->extent.bytes;
        }
    }
    bool more = i < copy->view.count;
    if (status == STATUS_OK && copy->count > 0) {
        status = commit_copy(x, copy);
    }
    return status == STATUS_OK && more ? STATUS_MORE : status;
}

static enum status copy_list(struct extents *x, const struct bulk_pass *pass,
                             const struct pass_list *list)
{
    const struct disk *disk = x->under;
    char path[STORE_PATH_BYTES];
    log_path_segment(path, x->dir, list->shard, list->base, "log");
    struct copy copy = {.fd = disk->open(disk->context, path, O_RDWR)};
    if (copy.fd < 0) {
        return may_pass(disk_status(copy.fd)) ? disk_status(copy.fd) : STATUS_OK;
    }
    int64_t size = disk->size(disk->context, copy.fd);
    enum status status = STATUS_OK;
    if (size >= 0 && view_read(disk, path, (uint64_t)size, &copy.view) == STATUS_OK) {
        status = copy_some(x, pass, &copy);
        view_release(disk, &copy.view);
    }
    (void)disk->close(disk->context, copy.fd);
    free(copy.item);
    buf_release(&copy.bytes);
    return status;
}

static enum status copy_step(struct extents *x, struct bulk_pass *pass)
{
    while (pass->next < pass->list_count && !pass->list[pass->next].has_sparse) {
        pass->next++;
    }
    if (pass->next == pass->list_count) {
        pass->state = PASS_PUNCH;
        pass->next = 0;
        return STATUS_OK;
    }
    enum status status = copy_list(x, pass, &pass->list[pass->next]);
    if (status == STATUS_IO || may_pass(status)) {
        return status;
    }
    pass->next += status == STATUS_MORE ? 0 : 1;
    return STATUS_OK;
}

/* ---- punching ---- */

/* The stamp follows the sync, or a crash could leave it on a file that is not wiped. A file for which
 * there is no room stays stale. IO. */
static enum status wipe_some(struct extents *x, struct bulk_pass *pass, struct pass_file *file,
                             int fd)
{
    const struct disk *disk = x->under;
    enum status status = STATUS_OK;
    for (int i = 0; i < PUNCHES_PER_STEP && pass->gap <= file->count && status == STATUS_OK; i++) {
        status = bulk_wipe_gap(x, fd, file->range, file->count, pass->gap++, file->size);
    }
    if (status == STATUS_OK && pass->gap > file->count) {
        uint8_t stamp[STAMP_BYTES];
        stamp_encode(&file->usage, stamp);
        if (disk->sync(disk->context, fd) < 0) {
            return STATUS_IO;
        }
        if (file->count == 0 || file->range[0].offset >= STAMP_BYTES) {
            status_ignore(disk_write_all(disk, fd, stamp, STAMP_BYTES, 0), "it is wiped again");
        }
    }
    file->may_wipe = status == STATUS_OK;
    return status == STATUS_IO ? status : STATUS_OK;
}

/* MORE: the file has more gaps. */
static enum status punch_some(struct extents *x, struct bulk_pass *pass, struct pass_file *file)
{
    int fd = bulk_open(x, file->usage.serial, O_RDWR);
    if (fd < 0) {
        file->may_wipe = file->may_wipe && may_pass(disk_status(fd));
        return may_pass(disk_status(fd)) ? disk_status(fd) : STATUS_OK;
    }
    if (pass->gap == 0) {
        bulk_ranges_sort(file->range, file->count);
    }
    enum status status = file->may_wipe ? wipe_some(x, pass, file, fd) : STATUS_OK;
    for (int punched = 0; !file->may_wipe && punched < PUNCHES_PER_STEP && pass->gap <= file->count;
         pass->gap++) {
        punched += bulk_punch_gap(x, fd, file->range, file->count, pass->gap, file->size) ? 1 : 0;
    }
    (void)x->under->close(x->under->context, fd);
    return status == STATUS_OK && pass->gap <= file->count ? STATUS_MORE : status;
}

static enum status punch_step(struct extents *x, struct bulk_pass *pass)
{
    if (pass->next == pass->file_count) {
        return STATUS_OK;
    }
    struct pass_file *file = &pass->file[pass->next];
    enum status status = is_complete(file) ? punch_some(x, pass, file) : STATUS_OK;
    if (status == STATUS_OK) {
        bulk_review_end(x, &file->usage,
                        !is_complete(file) ? REVIEW_LEFT
                        : file->may_wipe   ? REVIEW_WIPED
                                           : REVIEW_PUNCHED);
        pass->next++;
        pass->gap = 0;
    }
    return status == STATUS_MORE ? STATUS_OK : status;
}

static enum status pass_step(struct extents *x, struct bulk_pass *pass)
{
    switch (pass->state) {
    case PASS_CHOOSE:
        return choose_step(x, pass);
    case PASS_SEARCH:
        return search_step(x, pass);
    case PASS_COPY:
        return copy_step(x, pass);
    case PASS_PUNCH:
        return punch_step(x, pass);
    }
    UNREACHABLE();
}

enum status extents_compact(struct extents *x)
{
    if (x->pass == NULL && atomic_load(&x->in_review) == 0) {
        return STATUS_OK;
    }
    x->pass = x->pass != NULL ? x->pass : calloc(1, sizeof(*x->pass));
    struct bulk_pass *pass = x->pass;
    if (pass == NULL) {
        return STATUS_NO_MEMORY;
    }
    enum status status = pass_step(x, pass);
    bool empty = pass->file_count == 0;
    if (empty || (pass->state == PASS_PUNCH && pass->next == pass->file_count)) {
        bulk_pass_free(pass);
        x->pass = NULL;
    }
    return status;
}
