#include "broker/cluster/controllers/escrow_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "proto/schema/in_arena.h"

#define NAME     "escrow"
#define NEW_NAME "escrow.new"

enum { HEADER_BYTES = 8 };

static int open_directory(const char *path)
{
    return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void take_head(struct escrow_file *file, const Weir__EscrowHead *head)
{
    file->head = *head;
    file->head.base.n_unknown_fields = 0; /* they belong to the page */
}

Weir__EscrowPage *escrow_file_read(const struct escrow_file *file, uint64_t *offset,
                                   struct arena *arena)
{
    uint8_t header[HEADER_BYTES];
    AUTO(close_fd) int directory = open_directory(file->directory);
    AUTO(close_fd) int fd = directory < 0 ? -1 : openat(directory, NAME, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || pread(fd, header, HEADER_BYTES, (off_t)*offset) != HEADER_BYTES) {
        return NULL;
    }
    size_t size = get_u32(header);
    uint8_t *data = size > 0 && size <= FRAME_BODY_MAX ? arena_take_bytes(arena, size) : NULL;
    if (data == NULL || pread(fd, data, size, (off_t)(*offset + HEADER_BYTES)) != (ssize_t)size ||
        crc32c(0, data, size) != get_u32(header + 4)) {
        return NULL;
    }
    *offset += HEADER_BYTES + size;
    return weir__escrow_page__unpack(IN_ARENA(arena), size, data);
}

void escrow_file_open(struct escrow_file *file, const char *directory)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__EscrowPage *page;
    *file = (struct escrow_file){.directory = directory, .target = directory};
    for (uint64_t offset = 0; (page = escrow_file_read(file, &offset, &arena)) != NULL;) {
        if (page->head != NULL) {
            take_head(file, page->head);
        }
        arena_reuse(&arena);
    }
}

static int append(struct escrow_file *file, int fd, const Weir__EscrowPage *page)
{
    size_t size = weir__escrow_page__get_packed_size(page);
    AUTO(free_pointer) uint8_t *data = malloc(HEADER_BYTES + size);
    if (data == NULL) {
        return ENOMEM;
    }
    put_u32(data, (uint32_t)weir__escrow_page__pack(page, data + HEADER_BYTES));
    put_u32(data + 4, crc32c(0, data + HEADER_BYTES, size));
    ssize_t written = pwrite(fd, data, HEADER_BYTES + size, (off_t)file->bytes);
    file->bytes += HEADER_BYTES + size;
    return written < 0 ? errno : (size_t)written < HEADER_BYTES + size ? ENOSPC : 0;
}

int escrow_file_write(struct escrow_file *file, const Weir__EscrowPage *page)
{
    int flags = O_WRONLY | O_CLOEXEC;
    if (page->number == 0) {
        file->bytes = file->first_bytes = 0;
        flags |= O_CREAT | O_TRUNC;
    }
    bool is_new = file->first_bytes == 0;
    AUTO(close_fd) int directory = open_directory(file->target);
    if (directory < 0) {
        return errno;
    }
    AUTO(close_fd) int fd = openat(directory, is_new ? NEW_NAME : NAME, flags, 0600);
    if (fd < 0) {
        return errno;
    }
    int error = append(file, fd, page);
    if (error != 0 || page->head == NULL) {
        return error;
    }
    if (fdatasync(fd) != 0 || (is_new && (renameat(directory, NEW_NAME, directory, NAME) != 0 ||
                                          fsync(directory) != 0))) {
        return errno;
    }
    file->directory = file->target;
    file->first_bytes = is_new ? file->bytes : file->first_bytes;
    take_head(file, page->head);
    return 0;
}

void escrow_file_remove(const char *directory)
{
    AUTO(close_fd) int fd = open_directory(directory);
    if (fd >= 0) {
        (void)unlinkat(fd, NAME, 0);
        (void)unlinkat(fd, NEW_NAME, 0);
    }
}
