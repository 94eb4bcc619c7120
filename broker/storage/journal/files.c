#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "broker/storage/journal/append.h"
#include "broker/storage/journal/private.h"

enum {
    ZEROS_BYTES = 1024 * 1024,
    SPARE_FILES = 3,
    BULK_SPARE_FILES = 5, /* files of large batches may not come back */
    IDLE_LOOKS = 60,
    /* A file is added only while so many fit above the reserve, for others may share the disk. */
    ROOM_FILES = 4,
};

void journal_file_path(const struct journal_options *options, uint32_t number,
                       char out[JOURNAL_PATH_BYTES])
{
    int length = snprintf(out, JOURNAL_PATH_BYTES, "%s/%04u", options->dir, number);
    CHECK(length > 0 && length < JOURNAL_PATH_BYTES);
}

/* Every byte is written, because a write into a merely allocated extent costs the filesystem a
 * commit of its own; past the page cache, which would copy the zeros into pages that nobody reads.
 * The file gets its name only when it is complete. */
static enum status prewrite(const struct disk *disk, int fd, uint64_t bytes)
{
    AUTO(free_pointer) uint8_t *zeros = aligned_alloc(BLOCK_UNIT, ZEROS_BYTES);
    if (zeros == NULL) {
        return STATUS_NO_MEMORY;
    }
    memset(zeros, 0, ZEROS_BYTES);
    for (uint64_t at = 0; at < bytes; at += ZEROS_BYTES) {
        uint64_t size = bytes - at < ZEROS_BYTES ? bytes - at : ZEROS_BYTES;
        enum status status = disk_write_all(disk, fd, zeros, size, at);
        if (status != STATUS_OK) {
            return status;
        }
    }
    return disk_status(disk->sync(disk->context, fd));
}

/* Without zeros, where the filesystem can. */
static enum status allocate(const struct disk *disk, int fd, uint64_t bytes)
{
    int result = disk->allocate == NULL ? -EOPNOTSUPP : disk->allocate(disk->context, fd, bytes);
    return result == -EOPNOTSUPP ? prewrite(disk, fd, bytes)
           : result < 0          ? disk_status(result)
                                 : disk_status(disk->sync(disk->context, fd));
}

/* Only the last block: the rest reads as zeros, and takes no space until it is written. */
static enum status extend(const struct disk *disk, int fd, uint64_t bytes)
{
    _Alignas(BLOCK_UNIT) const uint8_t zeros[BLOCK_UNIT] = {0};
    enum status status = disk_write_all(disk, fd, zeros, BLOCK_UNIT, bytes - BLOCK_UNIT);
    return status != STATUS_OK ? status : disk_status(disk->sync(disk->context, fd));
}

static enum status make_file(const struct journal_options *options, uint32_t number,
                             enum status (*fill)(const struct disk *disk, int fd, uint64_t bytes))
{
    const struct disk *disk = options->disk != NULL ? options->disk : disk_os();
    char path[JOURNAL_PATH_BYTES], temporary[JOURNAL_PATH_BYTES + 8];
    journal_file_path(options, number, path);
    (void)snprintf(temporary, sizeof(temporary), "%s.new", path);
    int flags = O_RDWR | O_CREAT | O_TRUNC;
    int fd = disk->open(disk->context, temporary, options->buffered ? flags : flags | O_DIRECT);
    if (fd == -EINVAL && !options->buffered) {
        fd = disk->open(disk->context, temporary, flags);
    }
    if (fd < 0) {
        return disk_status(fd);
    }
    enum status status = fill(disk, fd, options->file_bytes);
    int closed = disk->close(disk->context, fd);
    if (status == STATUS_OK) {
        status = disk_status(closed);
    }
    if (status != STATUS_OK) {
        (void)disk->unlink(disk->context, temporary);
        return status;
    }
    status = disk_status(disk->rename(disk->context, temporary, path));
    return status != STATUS_OK ? status : disk_status(disk->sync_dir(disk->context, options->dir));
}

enum status journal_make_file(const struct journal_options *options, uint32_t number)
{
    return make_file(options, number, options->sparse ? extend : prewrite);
}

enum status journal_allocate_file(const struct journal_options *options, uint32_t number)
{
    return make_file(options, number, options->sparse ? extend : allocate);
}

static int file_flags(const struct journal *j, bool direct)
{
    int flags = j->options.read_only ? O_RDONLY : O_RDWR;
    return direct ? flags | O_DIRECT | O_DSYNC : flags;
}

/* O_DIRECT where the filesystem can; else every write is followed by a sync. */
static enum status file_open(struct journal *j, uint32_t number)
{
    const struct disk *disk = j->disk;
    char path[JOURNAL_PATH_BYTES];
    journal_file_path(&j->options, number, path);
    int fd = disk->open(disk->context, path, file_flags(j, j->direct));
    if (fd == -EINVAL && j->direct && !j->started) {
        j->direct = false;
        fd = disk->open(disk->context, path, file_flags(j, false));
    }
    if (fd < 0) {
        return disk_status(fd);
    }
    int64_t size = disk->size(disk->context, fd);
    if (size < 0) {
        (void)disk->close(disk->context, fd);
        return disk_status(size);
    }
    j->file[number] = (struct journal_file){
        .state = FILE_OLD, .fd = fd, .bytes = (uint64_t)size / BLOCK_UNIT * BLOCK_UNIT};
    if (number >= j->file_count) {
        j->file_count = number + 1;
    }
    return STATUS_OK;
}

struct names {
    bool present[JOURNAL_FILES_LIMIT];
};

static int each_name(void *arg, const char *name)
{
    struct names *names = arg;
    unsigned number = 0;
    if (strlen(name) != 4) {
        return 0;
    }
    for (int i = 0; i < 4; i++) {
        if (name[i] < '0' || name[i] > '9') {
            return 0;
        }
        number = number * 10 + (unsigned)(name[i] - '0');
    }
    if (number < JOURNAL_FILES_LIMIT) {
        names->present[number] = true;
    }
    return 0;
}

enum status journal_files_open(struct journal *j, struct error *error)
{
    struct names names = {0};
    int listed = j->disk->list(j->disk->context, j->options.dir, each_name, &names);
    if (listed < 0) {
        return error_set(error, disk_status(listed), "cannot list %s: %s", j->options.dir,
                         strerror(-listed));
    }
    uint32_t found = 0;
    for (uint32_t i = 0; i < JOURNAL_FILES_LIMIT; i++) {
        if (!names.present[i]) {
            continue;
        }
        enum status status = file_open(j, i);
        if (status != STATUS_OK) {
            return error_set(error, status, "cannot open journal file %s/%04u: %s", j->options.dir,
                             i, status_text(status));
        }
        found++;
    }
    if (found == 0) {
        return error_set(error, STATUS_NOT_FOUND, "%s holds no journal file", j->options.dir);
    }
    return STATUS_OK;
}

void journal_files_close(struct journal *j)
{
    for (uint32_t i = 0; i < j->file_count; i++) {
        if (j->file[i].state != FILE_ABSENT) {
            (void)j->disk->close(j->disk->context, j->file[i].fd);
            j->file[i].state = FILE_ABSENT;
        }
    }
}

struct census {
    uint32_t present; /* that the journal has for itself */
    uint32_t free, wiping;
    uint32_t spare; /* the free one that is missed least; UINT32_MAX: none */
    uint32_t gap;   /* the lowest number without a file */
};

static struct census count_files(const struct journal *j)
{
    struct census c = {.spare = UINT32_MAX, .gap = j->file_count};
    for (uint32_t i = j->file_count; i-- > 0;) {
        const struct journal_file *file = &j->file[i];
        c.present += file->state != FILE_ABSENT && file->state != FILE_LEFT ? 1 : 0;
        c.gap = file->state == FILE_ABSENT ? i : c.gap;
        c.wiping += file->state == FILE_WIPING ? 1 : 0;
        if (file->state == FILE_FREE) {
            c.free++;
            c.spare = c.spare == UINT32_MAX || file->blank ? i : c.spare;
        }
    }
    return c;
}

static bool is_idle(const struct journal *j)
{
    return j->idle_looks >= IDLE_LOOKS;
}

void journal_set_room(struct journal *j, int64_t bytes)
{
    j->room = bytes;
}

uint32_t journal_wants_file(const struct journal *j)
{
    struct census c = count_files(j);
    uint32_t spares = j->bulk_load && !is_idle(j) ? BULK_SPARE_FILES : SPARE_FILES;
    bool has_room = j->room / ROOM_FILES >= (int64_t)j->options.file_bytes;
    if (!j->start_done || j->out != STATUS_OK || c.free + c.wiping >= spares ||
        c.present >= (has_room ? j->options.files_max : JOURNAL_FILES_MIN)) {
        return UINT32_MAX;
    }
    return c.gap;
}

bool journal_take_spare_file(struct journal *j, uint32_t *out_number, int *out_fd)
{
    struct census c = count_files(j);
    /* One stays for the next roll, and one more for what was admitted with it in mind. */
    bool spare = j->room < 0 ? c.free > 2 : is_idle(j) && c.free > SPARE_FILES;
    if (!j->start_done || j->out != STATUS_OK || !spare) {
        return false;
    }
    *out_number = c.spare;
    *out_fd = j->file[c.spare].fd;
    j->file[c.spare].state = FILE_ABSENT;
    return true;
}

void journal_remove_file(const struct journal_options *options, uint32_t number, int fd)
{
    const struct disk *disk = options->disk != NULL ? options->disk : disk_os();
    char path[JOURNAL_PATH_BYTES];
    journal_file_path(options, number, path);
    (void)disk->close(disk->context, fd);
    (void)disk->unlink(disk->context, path); /* one that stays is free at the next start */
}

uint32_t journal_remove_free_files(struct journal *j)
{
    CHECK(j->recovered && !j->started && !j->options.read_only);
    uint32_t removed = 0;
    bool kept = false;
    for (uint32_t i = 0; i < j->file_count; i++) {
        struct journal_file *file = &j->file[i];
        if (file->state == FILE_FREE) {
            journal_file_free(j, i); /* somebody else may need it */
        }
        if (file->state != FILE_FREE) {
            continue;
        }
        if (!kept && file->bytes == j->options.file_bytes) {
            kept = true;
            continue;
        }
        journal_remove_file(&j->options, i, file->fd);
        file->state = FILE_ABSENT;
        removed++;
    }
    return removed;
}

bool journal_wants_space(const struct journal *j)
{
    return j->bulk_load;
}

enum status journal_add_file(struct journal *j, uint32_t number, bool blank)
{
    CHECK(number < JOURNAL_FILES_LIMIT);
    CHECK(j->file[number].state == FILE_ABSENT);
    enum status status = file_open(j, number);
    if (status == STATUS_OK) {
        j->file[number].state = FILE_FREE;
        j->file[number].blank = blank;
        j->file[number].is_zero = true;
        j->room -=
            j->room > 0 ? (int64_t)j->options.file_bytes : 0; /* until it is measured again */
    }
    return status;
}

void journal_file_free(struct journal *j, uint32_t number)
{
    struct journal_file *file = &j->file[number];
    bool needed = j->options.file_is_needed != NULL &&
                  j->options.file_is_needed(j->options.context, number, file->first_number);
    file->state = needed ? FILE_LEFT : FILE_FREE;
}

bool journal_left_file(const struct journal *j, uint32_t *out_number, uint64_t *out_first_block)
{
    for (uint32_t i = 0; i < j->file_count; i++) {
        if (j->file[i].state == FILE_LEFT) {
            *out_number = i;
            *out_first_block = j->file[i].first_number;
            return true;
        }
    }
    return false;
}

void journal_forget_file(struct journal *j, uint32_t number)
{
    CHECK(j->file[number].state == FILE_LEFT);
    (void)j->disk->close(j->disk->context, j->file[number].fd);
    j->file[number].state = FILE_ABSENT;
}

bool journal_file_begins(const struct journal *j, uint32_t number, uint64_t first_block)
{
    const struct journal_file *file = &j->file[number];
    return number < j->file_count && file->state != FILE_ABSENT &&
           (file->first_number == first_block || file->first_number == 0);
}

/* ---- wiping ---- */

void journal_mark_stale(struct journal *j)
{
    for (uint32_t i = 0; i < j->file_count; i++) {
        j->file[i].is_stale = !j->file[i].is_zero;
    }
}

bool journal_has_stale_file(const struct journal *j)
{
    for (uint32_t i = 0; i < j->file_count; i++) {
        if (j->file[i].state != FILE_ABSENT && j->file[i].is_stale) {
            return true;
        }
    }
    return false;
}

bool journal_take_stale_file(struct journal *j, uint32_t *out_number, int *out_fd)
{
    /* One stays for the next roll. */
    if (!j->start_done || j->out != STATUS_OK || count_files(j).free < 2) {
        return false;
    }
    for (uint32_t i = 0; i < j->file_count; i++) {
        if (j->file[i].state == FILE_FREE && j->file[i].is_stale) {
            j->file[i].state = FILE_WIPING;
            *out_number = i;
            *out_fd = j->file[i].fd;
            return true;
        }
    }
    journal_leave_stale_file(j);
    return false;
}

/* In place, so that it needs no space. Recovery takes nothing from a free file, so a crash may leave any
 * part of it. */
enum status journal_wipe_file(const struct journal_options *options, int fd)
{
    const struct disk *disk = options->disk != NULL ? options->disk : disk_os();
    if (options->sparse && disk->punch != NULL &&
        disk->punch(disk->context, fd, 0, options->file_bytes) >= 0) {
        return disk_status(disk->sync(disk->context, fd));
    }
    return prewrite(disk, fd, options->file_bytes);
}

void journal_return_file(struct journal *j, uint32_t number, bool is_wiped)
{
    struct journal_file *file = &j->file[number];
    CHECK(file->state == FILE_WIPING);
    file->state = FILE_FREE;
    file->is_zero = is_wiped;
    file->is_stale = !is_wiped;
    file->blank = file->blank && (!is_wiped || j->options.sparse);
}
