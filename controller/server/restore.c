/* A backup becomes the beginning of a log. What was decided after it was taken is not known any
 * more, but may live on: in brokers' promises, on their disks, in clients. Every number that may
 * have been given out since is jumped over: that of the log here (db_renew()), the others when the
 * first entry is applied (controller/state/command/renew.c). */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/hex.h"
#include "base/trace.h"
#include "controller/raft/backup.h"
#include "controller/server/server.h"
#include "controller/state/db/db.h"
#include "controller/state/secret/archive_key.h"
#include "lib/archive_file/state_bundle.h"

enum {
    TERM_JUMP = 1 << 20,
    HASH_TEXT_BYTES = 2 * BACKUP_HASH_BYTES,
    MARKER_BYTES = HASH_TEXT_BYTES + 16
};

static enum status failed(struct error *error, const char *path)
{
    return error_set(error, errno == ENOSPC ? STATUS_DISK_FULL : STATUS_IO, "%s: %s", path,
                     strerror(errno));
}

static void marker_of(const struct backup_head *head, bool from_archive, char out[MARKER_BYTES])
{
    hex_write(head->hash, BACKUP_HASH_BYTES, out);
    (void)snprintf(out + HASH_TEXT_BYTES, MARKER_BYTES - HASH_TEXT_BYTES, "%s\n",
                   from_archive ? " from-archive" : "");
}

/* The file `restored` has the backup's marker, and `restored-from` its path. NULL matches any content. */
static bool is_marked(const char *directory, const char *name, const char *marker)
{
    char path[PATH_MAX], text[PATH_MAX] = "";
    (void)snprintf(path, sizeof(path), "%s/%s", directory, name);
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && read(fd, text, sizeof(text) - 1) > 0 &&
           (marker == NULL || strcmp(text, marker) == 0);
}

/* Whether the log has begun with whatever `file` was then. Release 1.0 recorded no path. */
static bool was_restored_from(const char *directory, const char *file)
{
    return is_marked(directory, "raft.mark", NULL) && is_marked(directory, "restored", NULL) &&
           (is_marked(directory, "restored-from", file) ||
            !is_marked(directory, "restored-from", NULL));
}

static enum status mark(const char *directory, const char *name, const char *marker,
                        struct error *error)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", directory, name);
    AUTO(close_fd) int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    size_t size = strlen(marker);
    return fd >= 0 && write(fd, marker, size) == (ssize_t)size && fsync(fd) == 0
               ? STATUS_OK
               : failed(error, path);
}

/* Replaces *fd by a file in memory with the backup. */
static enum status decrypt_bundle(int *fd, const char *file, const struct secret_ring *secrets,
                                  struct error *error)
{
    AUTO(cipher_keys_free) struct cipher_keys *keys = secret_archive_keys(secrets);
    AUTO(buf_release) struct buf backup = {0};
    struct error why = {0};
    struct stat st = {0};
    void *data = keys == NULL || fstat(*fd, &st) != 0
                     ? MAP_FAILED
                     : mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, *fd, 0);
    if (data == MAP_FAILED) {
        return failed(error, file);
    }
    enum status status = state_bundle_open(bytes_of(data, (size_t)st.st_size), keys, &backup, &why);
    (void)munmap(data, (size_t)st.st_size);
    if (status != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s: %s", file, why.text);
    }
    close_fd(fd);
    *fd = memfd_create("backup", MFD_CLOEXEC);
    for (size_t at = 0; at < backup.size;) {
        ssize_t put = pwrite(*fd, backup.data + at, backup.size - at, (off_t)at);
        if (put <= 0) {
            return failed(error, file);
        }
        at += (size_t)put;
    }
    return STATUS_OK;
}

/* The file is a backup, or what fetch-state has left encrypted. */
static enum status open_backup(const char *file, const struct secret_ring *secrets, int *out_fd,
                               struct error *error)
{
    char magic[sizeof(STATE_BUNDLE_MAGIC)] = "";
    *out_fd = open(file, O_RDONLY | O_CLOEXEC);
    if (*out_fd < 0) {
        return failed(error, file);
    }
    return pread(*out_fd, magic, sizeof(magic) - 1, 0) > 0 && strcmp(magic, STATE_BUNDLE_MAGIC) == 0
               ? decrypt_bundle(out_fd, file, secrets, error)
               : STATUS_OK;
}

static enum status read_head(int fd, const char *file, const uint8_t cluster[CLUSTER_ID_BYTES],
                             struct backup_head *out, struct error *error)
{
    char text[BACKUP_HEAD_BYTES], theirs[CLUSTER_ID_TEXT_BYTES];
    struct error why = {0};
    ssize_t got = read(fd, text, sizeof(text));
    if (got < 0) {
        return failed(error, file);
    }
    if (got != (ssize_t)sizeof(text)) {
        return error_set(error, STATUS_INVALID, "%s: it is no backup of Weir's controllers", file);
    }
    if (backup_head_read(text, out, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s: %s", file, why.text);
    }
    if (memcmp(out->cluster, cluster, CLUSTER_ID_BYTES) != 0) {
        rpc_cluster_id_format(out->cluster, theirs);
        return error_set(error, STATUS_WRONG_CLUSTER,
                         "%s: is a backup of cluster %s, our certificate is of another one", file,
                         theirs);
    }
    return STATUS_OK;
}

static enum status copy_state(int fd, const char *file, const struct backup_head *head,
                              const char *to, struct error *error)
{
    uint64_t bytes = 0;
    uint8_t hash[BACKUP_HASH_BYTES];
    struct error why = {0};
    AUTO(close_fd) int out = open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (out < 0) {
        return failed(error, to);
    }
    enum status status = backup_measure(fd, out, &bytes, hash, &why);
    if (status != STATUS_OK) {
        return error_set(error, status, "%s: %s", file, why.text);
    }
    if (bytes != head->bytes || memcmp(hash, head->hash, sizeof(hash)) != 0) {
        return error_set(
            error, STATUS_CORRUPT,
            "%s: is damaged: its content does not match its header (%llu of %llu bytes)", file,
            (unsigned long long)bytes, (unsigned long long)head->bytes);
    }
    return fsync(out) == 0 ? STATUS_OK : failed(error, to);
}

static enum status publish(const char *directory, const char *from, uint64_t index,
                           struct error *error)
{
    char path[RAFT_NODE_PATH_BYTES];
    raft_node_restored_path(directory, index, path);
    AUTO(close_fd) int dir = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    AUTO(close_fd) int fd = open(from, O_RDONLY | O_CLOEXEC);
    return dir >= 0 && fd >= 0 && fsync(fd) == 0 && rename(from, path) == 0 && fsync(dir) == 0
               ? STATUS_OK
               : failed(error, path);
}

static bool began_with(const char *directory, const struct backup_head *head)
{
    char plain[MARKER_BYTES], whole[MARKER_BYTES];
    marker_of(head, false, plain);
    marker_of(head, true, whole);
    return is_marked(directory, "restored", plain) || is_marked(directory, "restored", whole);
}

/* It has a log that did not begin in this way. */
static enum status reject_directory(const char *directory, const struct backup_head *head,
                                    bool from_archive, struct error *error)
{
    if (began_with(directory, head)) {
        return error_set(error, STATUS_INVALID,
                         "restore-file: %s was restored from this backup %s restore-from-archive: "
                         "start it in the same way, or with an empty directory",
                         directory, from_archive ? "without" : "with");
    }
    return error_set(error, STATUS_INVALID,
                     "restore-file: %s has a controller's state already: a backup needs an "
                     "empty directory (keep the old one elsewhere until all is well)",
                     directory);
}

static enum status restore_with(const char *file, const struct secret_ring *secrets,
                                bool from_archive, const Weir__SiteStart *start,
                                const char *directory, const uint8_t cluster[CLUSTER_ID_BYTES],
                                struct raft_node_restored *out, struct error *error)
{
    char log[PATH_MAX], state[PATH_MAX], marker[MARKER_BYTES];
    struct backup_head head = {0};
    uint64_t index = 0;
    (void)snprintf(log, sizeof(log), "%s/raft.db", directory);
    (void)snprintf(state, sizeof(state), "%s/restore.db", directory);
    AUTO(close_fd) int fd = -1;
    enum status status = open_backup(file, secrets, &fd, error);
    status = status == STATUS_OK ? read_head(fd, file, cluster, &head, error) : status;
    if (was_restored_from(directory, file) &&
        (status != STATUS_OK || !began_with(directory, &head))) {
        trace(TRACE_WARNING, "server",
              "restore-file is ignored: %s has changed or gone since it was restored. Remove the "
              "key; another restore needs empty directories",
              file);
        return STATUS_OK;
    }
    if (status != STATUS_OK) {
        return status;
    }
    marker_of(&head, from_archive, marker);
    if (access(log, F_OK) == 0) {
        if (is_marked(directory, "restored", marker)) {
            /* That start may have been cut off before the log had its first entry: then it still
             * begins with the backup, which lies there, and not with nothing. */
            *out = (struct raft_node_restored){.index = head.index + DB_RENEW_ENTRIES,
                                               .term = head.term + TERM_JUMP};
            trace(TRACE_INFO, "server", "restore-file: this directory began with it already");
            return STATUS_OK;
        }
        return reject_directory(directory, &head, from_archive, error);
    }
    status = copy_state(fd, file, &head, state, error);
    if (status == STATUS_OK) {
        status = db_renew(state, &index, error);
    }
    if (status == STATUS_OK && from_archive) {
        status = db_renew_from_archive(state, head.cut_ms, error);
    }
    if (status == STATUS_OK && start != NULL) {
        status = db_renew_for_site(state, start, error);
    }
    if (status == STATUS_OK) {
        status = mark(directory, "restored-from", file, error);
    }
    if (status == STATUS_OK) {
        status = mark(directory, "restored", marker, error);
    }
    if (status == STATUS_OK) {
        status = publish(directory, state, index, error);
    }
    if (status == STATUS_OK) {
        *out = (struct raft_node_restored){.index = index, .term = head.term + TERM_JUMP};
        trace(TRACE_WARNING, "server",
              "restored from %s: the state after entry %llu, which is %llu now. What was changed "
              "after that backup is not known any more",
              file, (unsigned long long)head.index, (unsigned long long)index);
    }
    return status;
}

enum status server_restore(const char *file, const struct secret_ring *secrets, bool from_archive,
                           const char *directory, const uint8_t cluster[CLUSTER_ID_BYTES],
                           struct raft_node_restored *out, struct error *error)
{
    return restore_with(file, secrets, from_archive, NULL, directory, cluster, out, error);
}

enum status server_restore_for_site(const char *file, const Weir__SiteStart *start,
                                    const char *directory, const uint8_t cluster[CLUSTER_ID_BYTES],
                                    struct raft_node_restored *out, struct error *error)
{
    return restore_with(file, NULL, true, start, directory, cluster, out, error);
}
