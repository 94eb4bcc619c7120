#include "lib/process/audit_copy.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/crc32c.h"

enum { COPY_BYTES = 512 * 1024, HEAD_BYTES = 1024 };

static enum status keep_position(const char *directory, struct audit_position *position)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%.4000s/copied", directory);
    AUTO(close_fd) int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return STATUS_IO;
    }
    if (position->file != 0) {
        return pwrite(fd, position, sizeof(*position), 0) == sizeof(*position) ? STATUS_OK
                                                                               : STATUS_IO;
    }
    if (pread(fd, position, sizeof(*position), 0) != sizeof(*position)) {
        *position = (struct audit_position){0};
    }
    return STATUS_OK;
}

/* 0: it has no line yet. */
static uint64_t identity_of(const char *path)
{
    char head[HEAD_BYTES];
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t got = fd < 0 ? 0 : pread(fd, head, sizeof(head), 0);
    const char *end = got <= 0 ? NULL : memchr(head, '\n', (size_t)got);
    size_t size = end != NULL ? (size_t)(end - head) + 1 : got == HEAD_BYTES ? HEAD_BYTES : 0;
    return size == 0 ? 0 : (uint64_t)size << 32 | crc32c(0, head, size);
}

/* A file that a power failure has shortened is copied again. */
static enum status read_lines(const char *path, uint64_t *offset, struct buf *out)
{
    struct stat st;
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) != 0) {
        return STATUS_IO;
    }
    *offset = *offset > (uint64_t)st.st_size ? 0 : *offset;
    if (*offset == (uint64_t)st.st_size) {
        return STATUS_OK;
    }
    if (buf_reserve(out, COPY_BYTES) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    uint8_t *text = out->data + out->size;
    ssize_t got = pread(fd, text, COPY_BYTES, (off_t)*offset);
    const uint8_t *last = got <= 0 ? NULL : memrchr(text, '\n', (size_t)got);
    size_t size = last == NULL ? 0 : (size_t)(last - text) + 1;
    out->size += size;
    *offset += size;
    return got < 0 ? STATUS_IO : STATUS_OK;
}

enum status audit_copy_next(const struct audit_files *files, struct audit_position *position,
                            struct buf *out, bool *out_has_skipped)
{
    enum status status = keep_position(files->directory, position);
    uint64_t identities[AUDIT_FILES];
    unsigned first = 0;
    bool is_found = false;
    for (unsigned i = 0; i < AUDIT_FILES; i++) {
        identities[i] = identity_of(files->paths[i]);
        if (!is_found && identities[i] != 0 && identities[i] == position->file) {
            is_found = true;
            first = i;
        }
    }
    *out_has_skipped = !is_found && (position->file != 0 || identities[0] != 0);
    size_t before = out->size;
    for (unsigned i = first; i < AUDIT_FILES && status == STATUS_OK && out->size == before; i++) {
        if (identities[i] != 0) {
            position->offset = identities[i] == position->file ? position->offset : 0;
            position->file = identities[i];
            status = read_lines(files->paths[i], &position->offset, out);
        }
    }
    return status;
}
