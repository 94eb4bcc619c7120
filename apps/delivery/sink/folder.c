/* An object is written beside its place, synced, and then renamed to it: nobody ever sees a part.
 * Two workers may write the same one, when the first was frozen: each has a part of its own, so that
 * neither can cut short what the other has synced. */
#include "apps/delivery/sink/folder.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/text.h"

enum {
    PATH_BYTES = 4096,
    PART_BYTES = 16,     /* that the name of an unfinished file has beyond the object's */
    PART_NAME_MAX = 240, /* of the object's name in it */
    FOLDER_MODE = 0755,
    FILE_MODE = 0644,
};

static enum status failed(const char *what, const char *path, struct error *error)
{
    enum status status = errno == ENOSPC || errno == EDQUOT                    ? STATUS_DISK_FULL
                         : errno == EACCES || errno == EPERM || errno == EROFS ? STATUS_DENIED
                         : errno == ENAMETOOLONG || errno == ENOTDIR           ? STATUS_VALIDATION
                                                                               : STATUS_IO;
    return error_set(error, status, "%s %s: %s", what, path, strerror(errno));
}

static enum status sync_folder(const char *path, struct error *error)
{
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 || fsync(fd) != 0 ? failed("cannot sync", path, error) : STATUS_OK;
}

/* Makes the folders between the target's own, which must be there, and the file. */
static enum status make_folders(char *path, size_t from, struct error *error)
{
    enum status status = STATUS_OK;
    for (char *at = strchr(path + from + 1, '/'); at != NULL && status == STATUS_OK;
         at = strchr(at + 1, '/')) {
        *at = '\0';
        bool made = mkdir(path, FOLDER_MODE) == 0;
        if (!made && errno != EEXIST) {
            status = failed("cannot create", path, error);
        }
        if (made && status == STATUS_OK) { /* the one above has a new name in it */
            char *slash = strrchr(path, '/');
            *slash = '\0';
            status = sync_folder(path, error);
            *slash = '/';
        }
        *at = '/';
    }
    return status;
}

static enum status write_file(const char *path, struct bytes body, struct error *error)
{
    AUTO(close_fd) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
    if (fd < 0) {
        return failed("cannot write", path, error);
    }
    while (body.size > 0) {
        ssize_t written = write(fd, body.data, body.size);
        if (written < 0 && errno == EINTR) {
            continue;
        }
        if (written <= 0) {
            return failed("cannot write", path, error);
        }
        body = bytes_of(body.data + written, body.size - (size_t)written);
    }
    return fsync(fd) == 0 ? STATUS_OK : failed("cannot sync", path, error);
}

/* The file's path; where the target's own ends is returned. 0: too long, or it leads elsewhere. */
static size_t path_of(const struct target *target, const struct object *object,
                      char out[PATH_BYTES])
{
    size_t own = strlen(target->path);
    int length = snprintf(out, PATH_BYTES, "%s/%s%s%.*s", target->path, object->bucket,
                          object->bucket[0] == '\0' ? "" : "/", (int)object->key.size,
                          (const char *)object->key.data);
    bool leads_out = strstr(out + own, "/../") != NULL;
    return length < 0 || (size_t)length >= PATH_BYTES || leads_out ? 0 : own;
}

/* Spark, Hive, Trino and pyarrow skip names that begin with a dot, and read all others. */
static void name_part(const char *path, uint32_t number, char out[PATH_BYTES + PART_BYTES])
{
    const char *name = strrchr(path, '/') + 1;
    (void)snprintf(out, PATH_BYTES + PART_BYTES, "%.*s.%.*s.%08x.part", (int)(name - path), path,
                   (int)utf8_cut(bytes_of_string(name), PART_NAME_MAX).size, name, number);
}

enum status folder_put(const struct target *target, const struct object *object,
                       struct error *error)
{
    char path[PATH_BYTES], beside[PATH_BYTES + PART_BYTES];
    uint32_t own_part = 0;
    size_t own = path_of(target, object, path);
    if (own == 0) {
        return error_set(error, STATUS_VALIDATION, "the object name is not a valid path in %s",
                         target->path);
    }
    if (object->kms_key != NULL && object->kms_key[0] != '\0') {
        return error_set(error, STATUS_INVALID,
                         "%s is a directory, which cannot encrypt objects with a KMS key",
                         target->path);
    }
    if (getrandom(&own_part, sizeof(own_part), 0) != sizeof(own_part)) {
        return failed("cannot name a temporary file for", path, error);
    }
    name_part(path, own_part, beside);
    enum status status = make_folders(path, own, error);
    if (status == STATUS_OK) {
        status = write_file(beside, object->body, error);
        if (status == STATUS_OK && rename(beside, path) != 0) {
            status = failed("cannot rename", beside, error);
        }
        if (status != STATUS_OK) {
            (void)unlink(beside);
        }
    }
    if (status == STATUS_OK) {
        *strrchr(path, '/') = '\0';
        status = sync_folder(path, error) == STATUS_OK ? STATUS_OK : STATUS_UNCERTAIN;
    }
    return status;
}

enum status folder_delete(const struct target *target, const struct object *object,
                          struct error *error)
{
    char path[PATH_BYTES];
    if (path_of(target, object, path) == 0) {
        return error_set(error, STATUS_INVALID, "the object name is not a valid path");
    }
    return unlink(path) == 0 || errno == ENOENT ? STATUS_OK : failed("cannot remove", path, error);
}

static bool is_missing(const char *path)
{
    struct stat about;
    return lstat(path, &about) != 0 &&
           (errno == ENOENT || errno == ENOTDIR || errno == ENAMETOOLONG);
}

bool folder_lacks(const struct target *target, const struct object *object)
{
    char path[PATH_BYTES];
    return path_of(target, object, path) == 0 || is_missing(path);
}

enum status folder_try(const struct target *target, const struct object *object,
                       struct error *error)
{
    char path[PATH_BYTES];
    size_t own = path_of(target, object, path), existing = own;
    for (char *at = own == 0 ? NULL : strchr(path + own + 1, '/'); at != NULL;
         at = strchr(at + 1, '/')) {
        *at = '\0';
        existing = is_missing(path) ? existing : (size_t)(at - path);
        *at = '/';
    }
    enum status status = folder_put(target, object, error);
    status = status == STATUS_OK ? folder_delete(target, object, error) : status;
    for (char *at = own == 0 ? NULL : strrchr(path, '/'); at != NULL && at > path + existing;
         at = strrchr(path, '/')) {
        *at = '\0';
        (void)rmdir(path); /* fails where a delivery has written meanwhile */
    }
    return status;
}

enum status folder_get(const struct target *target, const struct object *object, struct buf *out,
                       struct error *error)
{
    enum { PIECE = 64 * 1024 };
    char path[PATH_BYTES];
    if (path_of(target, object, path) == 0) {
        return error_set(error, STATUS_INVALID, "the object name is not a valid path");
    }
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t got = fd < 0 ? -1 : 1;
    while (got > 0) {
        if (buf_reserve(out, PIECE) != STATUS_OK) {
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
        got = read(fd, out->data + out->size, PIECE);
        out->size += got > 0 ? (size_t)got : 0;
    }
    return got == 0 ? STATUS_OK : failed("cannot read", path, error);
}

enum status folder_list(const struct target *target, const char *bucket, const char *prefix,
                        struct buf *out, struct error *error)
{
    char root[PATH_BYTES];
    int length =
        snprintf(root, sizeof(root), "%s%s%s", target->path, bucket[0] == '\0' ? "" : "/", bucket);
    char *const paths[] = {root, NULL};
    FTS *walk = length > 0 && (size_t)length < sizeof(root)
                    ? fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, NULL)
                    : NULL;
    if (walk == NULL) {
        return failed("cannot list", target->path, error);
    }
    enum status status = STATUS_OK;
    for (FTSENT *at = fts_read(walk); at != NULL && status == STATUS_OK; at = fts_read(walk)) {
        const char *key = at->fts_path + (at->fts_pathlen > length ? length + 1 : length);
        size_t most = strlen(key) < strlen(prefix) ? strlen(key) : strlen(prefix);
        if (at->fts_info == FTS_D && strncmp(key, prefix, most) != 0) {
            (void)fts_set(walk, at, FTS_SKIP); /* nothing in it has the prefix */
        } else if (at->fts_info == FTS_F && strncmp(key, prefix, strlen(prefix)) == 0) {
            status = buf_append(out, key, strlen(key) + 1);
        }
    }
    (void)fts_close(walk);
    return status == STATUS_OK ? status : error_set(error, status, "out of memory");
}
