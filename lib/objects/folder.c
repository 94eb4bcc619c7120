/* An object is written beside its place, synced, and then renamed to it: nobody ever sees a part.
 * Two workers may write the same one, when the first was frozen: each has a part of its own, so that
 * neither can cut short what the other has synced. */
#include "lib/objects/folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/random.h"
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

static void close_folder(DIR **folder)
{
    if (*folder != NULL) {
        (void)closedir(*folder);
    }
}

static bool is_dot_entry(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
}

static bool is_empty_folder(const char *path)
{
    AUTO(close_folder) DIR *folder = opendir(path);
    const struct dirent *entry = folder == NULL ? NULL : readdir(folder);
    while (entry != NULL && is_dot_entry(entry)) {
        entry = readdir(folder);
    }
    return folder != NULL && entry == NULL;
}

/* Makes the folders between the target's own, which must be there, and the file. Nothing goes into a
 * folder before its name is synced. So only an empty one can be unsynced, because its creator has
 * failed, has died or is still at work. */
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
        if (status == STATUS_OK && (made || is_empty_folder(path))) {
            char *slash = strrchr(path, '/');
            *slash = '\0';
            status = sync_folder(path, error);
            /* An operator may have made it in a folder that is closed to this process. */
            status =
                !made && status == STATUS_DENIED && access(path, W_OK) != 0 ? STATUS_OK : status;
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
    random_fill(&own_part, sizeof(own_part));
    name_part(path, own_part, beside);
    enum status status = make_folders(path, own, error);
    if (status == STATUS_OK) {
        status = write_file(beside, object->body, error);
        if (status == STATUS_OK && object->confirm != NULL) {
            status = object->confirm(object->context, error);
        }
        if (status == STATUS_OK && object->must_be_new && link(beside, path) != 0) {
            status = errno == EEXIST ? error_set(error, STATUS_EXISTS, "%s exists", path)
                                     : failed("cannot link", beside, error);
        }
        if (status == STATUS_OK && !object->must_be_new && rename(beside, path) != 0) {
            status = failed("cannot rename", beside, error);
        }
        if (status != STATUS_OK || object->must_be_new) {
            (void)unlink(beside);
        }
    }
    if (status == STATUS_OK) {
        *strrchr(path, '/') = '\0';
        status = sync_folder(path, error) == STATUS_OK ? STATUS_OK : STATUS_UNCERTAIN;
    }
    return status;
}

/* Those above the file whose paths are longer than `kept` bytes. Cuts `path`. */
static void remove_empty_folders(char *path, size_t kept)
{
    for (char *at = strrchr(path, '/'); at != NULL && at > path + kept; at = strrchr(path, '/')) {
        *at = '\0';
        (void)rmdir(path); /* fails unless it is empty */
    }
}

enum status folder_delete(const struct target *target, const struct object *object,
                          struct error *error)
{
    char path[PATH_BYTES];
    if (path_of(target, object, path) == 0) {
        return error_set(error, STATUS_INVALID, "the object name is not a valid path");
    }
    if (unlink(path) != 0 && errno != ENOENT) {
        return failed("cannot remove", path, error);
    }
    if (object->prune_from != 0) {
        remove_empty_folders(path, strlen(path) - object->key.size + object->prune_from);
    }
    return STATUS_OK;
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
    if (own != 0) {
        remove_empty_folders(path, existing);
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

/* Something below the target is not there. That counts only if the target itself is. */
static enum status check_root(const struct target *target, struct error *error)
{
    return access(target->path, X_OK) == 0 ? STATUS_OK : failed("cannot open", target->path, error);
}

enum status folder_get_range(const struct target *target, const struct object *object,
                             struct objects_range range, struct buf *out, struct error *error)
{
    char path[PATH_BYTES];
    struct stat about;
    if (path_of(target, object, path) == 0) {
        return error_set(error, STATUS_INVALID, "the object name is not a valid path");
    }
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT) {
        enum status status = check_root(target, error);
        return status != STATUS_OK ? status
                                   : error_set(error, STATUS_NOT_FOUND, "%s is missing", path);
    }
    if (fd < 0 || fstat(fd, &about) != 0) {
        return failed("cannot read", path, error);
    }
    uint64_t end = min_u64((uint64_t)about.st_size, range.from + range.size);
    if (end > range.from && buf_reserve(out, end - range.from) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    for (ssize_t got = 1; range.from < end && got > 0; range.from += (uint64_t)got) {
        got = pread(fd, out->data + out->size, end - range.from, (off_t)range.from);
        if (got < 0) {
            return failed("cannot read", path, error);
        }
        out->size += (size_t)got;
    }
    return STATUS_OK;
}

struct walk {
    const struct target *target;
    const struct objects_listing *listing;
    char path[PATH_BYTES];
    size_t key_at; /* where in the path the key begins */
    struct error *error;
};

/* The path has `length` bytes, the last a slash. It ends, since paths are bounded. */
static enum status walk_folder(struct walk *walk, size_t length) /* NOLINT(misc-no-recursion) */
{
    const struct objects_listing *listing = walk->listing;
    const char *key = walk->path + walk->key_at;
    walk->path[length] = '\0';
    AUTO(close_folder) DIR *folder = opendir(walk->path);
    if (folder == NULL) {
        return errno == ENOENT ? check_root(walk->target, walk->error)
                               : failed("cannot list", walk->path, walk->error);
    }
    enum status status = STATUS_OK;
    const struct dirent *entry;
    for (errno = 0; status == STATUS_OK && (entry = readdir(folder)) != NULL; errno = 0) {
        struct stat about;
        size_t end = length + strlen(entry->d_name);
        if (is_dot_entry(entry) || end + 2 > PATH_BYTES) {
            continue;
        }
        memcpy(walk->path + length, entry->d_name, end - length + 1);
        if (strncmp(key, listing->prefix, strlen(listing->prefix)) != 0) {
            continue;
        }
        if (fstatat(dirfd(folder), entry->d_name, &about, AT_SYMLINK_NOFOLLOW) != 0) {
            status = errno == ENOENT ? STATUS_OK : failed("cannot list", walk->path, walk->error);
        } else if (S_ISDIR(about.st_mode)) {
            memcpy(walk->path + end, "/", 2);
            status = listing->only_folders ? listing->visit(listing->context, key, 0)
                                           : walk_folder(walk, end + 1);
        } else if (S_ISREG(about.st_mode) && !listing->only_folders) {
            status = listing->visit(listing->context, key, (uint64_t)about.st_size);
        }
    }
    if (status != STATUS_OK) {
        return status;
    }
    walk->path[length] = '\0';
    if (errno != 0) {
        return failed("cannot list", walk->path, walk->error);
    }
    /* EINVAL: a file system without syncs, such as a read-only image. No put succeeds there. */
    return listing->must_be_durable && fsync(dirfd(folder)) != 0 && errno != EINVAL
               ? failed("cannot sync", walk->path, walk->error)
               : STATUS_OK;
}

enum status folder_each(const struct target *target, const struct objects_listing *listing,
                        struct error *error)
{
    const char *slash = strrchr(listing->prefix, '/');
    size_t folders = slash == NULL ? 0 : (size_t)(slash + 1 - listing->prefix);
    const struct object first = {.bucket = listing->bucket,
                                 .key = bytes_of(listing->prefix, folders)};
    struct walk walk = {.target = target, .listing = listing, .error = error};
    if (path_of(target, &first, walk.path) == 0) {
        return error_set(error, STATUS_INVALID, "the prefix is not a valid path");
    }
    walk.key_at = strlen(walk.path) - folders;
    return walk_folder(&walk, strlen(walk.path));
}
