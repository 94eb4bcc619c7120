/* Whose directory it is. Small files, each replaced as a whole:
 *
 *   identity   "weir controller 1\ncluster UUID\nid N\n"   written once
 *   boot       "N\n"                                       raised at every start
 *   emptied    "MS\n"                                      when it was last changed before its first use
 *   rejoin     "BOOT INDEX\n"                              the log is to be set aside
 *   rejoined   the same file, once that is done
 *   lock       empty; locked while the process lives */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/formats.h"
#include "base/text_file.h"
#include "controller/server/server.h"
#include "proto/rpc/rpc.h"

enum { TEXT_BYTES = 256 };

static enum status failed(struct error *error, const char *path, const char *name, const char *what)
{
    return error_set(error, STATUS_IO, "%s/%s: %s: %s", path, name, what, strerror(errno));
}

/* NOT_FOUND when there is no such file. */
static enum status read_text(int dir, const char *path, const char *name, char out[TEXT_BYTES],
                             struct error *error)
{
    AUTO(close_fd) int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? STATUS_NOT_FOUND : failed(error, path, name, "cannot open");
    }
    ssize_t size = read(fd, out, TEXT_BYTES - 1);
    if (size < 0) {
        return failed(error, path, name, "cannot read");
    }
    out[size] = '\0';
    return STATUS_OK;
}

static enum status lock(int dir, const char *path, struct error *error)
{
    int fd = openat(dir, "lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return failed(error, path, "lock", "cannot open");
    }
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        bool taken = errno == EWOULDBLOCK;
        enum status status =
            taken ? error_set(error, STATUS_BUSY, "%s: is in use by another process", path)
                  : failed(error, path, "lock", "cannot lock");
        (void)close(fd);
        return status;
    }
    return STATUS_OK; /* stays open, and so locked, until the process ends */
}

static bool has_file(int dir, const char *name)
{
    struct stat st;
    return fstatat(dir, name, &st, 0) == 0;
}

static enum status check_identity(const char *path, const char *text,
                                  const uint8_t cluster[CLUSTER_ID_BYTES], uint32_t id,
                                  struct error *error)
{
    char uuid[64], ours[CLUSTER_ID_TEXT_BYTES];
    unsigned version = 0, their_id = 0;
    uint8_t theirs[CLUSTER_ID_BYTES];
    /* A number too large becomes another one, which the comparisons below refuse. */
    /* NOLINTNEXTLINE(cert-err34-c) */
    if (sscanf(text, "weir controller %u\ncluster %63s\nid %u\n", &version, uuid, &their_id) != 3 ||
        rpc_cluster_id_parse(uuid, theirs) != STATUS_OK) {
        return error_set(error, STATUS_CORRUPT, "%s/identity: cannot be understood", path);
    }
    if (version != FORMAT_CONTROLLER) {
        char name[TEXT_BYTES];
        (void)snprintf(name, sizeof(name), "%s/identity", path);
        return format_refuse(error, name, version, FORMAT_CONTROLLER, OLDEST_CONTROLLER);
    }
    if (memcmp(theirs, cluster, CLUSTER_ID_BYTES) != 0) {
        rpc_cluster_id_format(cluster, ours);
        return error_set(error, STATUS_WRONG_CLUSTER, "%s belongs to cluster %s, not to %s", path,
                         uuid, ours);
    }
    if (their_id != id) {
        return error_set(
            error, STATUS_WRONG_IDENTITY,
            "%s belongs to controller-%u, not to controller-%u: mount its own disk. If that is lost, move this directory aside",
            path, their_id, id);
    }
    return STATUS_OK;
}

static enum status claim(int dir, const char *path, const uint8_t cluster[CLUSTER_ID_BYTES],
                         uint32_t id, struct error *error)
{
    char text[TEXT_BYTES], uuid[CLUSTER_ID_TEXT_BYTES];
    enum status status = read_text(dir, path, "identity", text, error);
    if (status == STATUS_OK) {
        return check_identity(path, text, cluster, id, error);
    }
    if (status != STATUS_NOT_FOUND) {
        return status;
    }
    if (has_file(dir, "state.db") || has_file(dir, "raft.db") || has_file(dir, "boot")) {
        return error_set(error, STATUS_CORRUPT,
                         "%s has a controller's files but no identity: it is not complete", path);
    }
    rpc_cluster_id_format(cluster, uuid);
    (void)snprintf(text, sizeof(text), "weir controller %d\ncluster %s\nid %u\n", FORMAT_CONTROLLER,
                   uuid, id);
    return text_file_store(dir, path, "identity", text, error);
}

static enum status raise_boot(int dir, const char *path, uint64_t *out_boot, struct error *error)
{
    char text[TEXT_BYTES];
    unsigned long long boot = 0;
    enum status status = read_text(dir, path, "boot", text, error);
    /* NOLINTNEXTLINE(cert-err34-c): 19 digits always fit */
    if (status == STATUS_OK && (sscanf(text, "%19llu\n", &boot) != 1 || boot == 0)) {
        return error_set(error, STATUS_CORRUPT, "%s/boot: cannot be understood", path);
    }
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
        return status;
    }
    boot++;
    (void)snprintf(text, sizeof(text), "%llu\n", boot);
    status = text_file_store(dir, path, "boot", text, error);
    if (status == STATUS_OK) {
        *out_boot = boot;
    }
    return status;
}

/* The last change of the directory's entries, or of its parent's if it does not exist. */
static uint64_t last_change_ms(const char *path)
{
    char copy[PATH_MAX];
    struct stat st;
    (void)snprintf(copy, sizeof(copy), "%s", path);
    bool exists = stat(path, &st) == 0 || stat(dirname(copy), &st) == 0;
    return exists ? server_file_time_ms(st.st_mtim) : 0;
}

uint64_t server_directory_emptied_ms(const char *path)
{
    char text[TEXT_BYTES];
    struct error error;
    AUTO(close_fd) int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_known = dir >= 0 && read_text(dir, path, "emptied", text, &error) == STATUS_OK;
    return is_known ? strtoull(text, NULL, 10) : 0;
}

enum status server_directory_open(const char *path, const uint8_t cluster[CLUSTER_ID_BYTES],
                                  uint32_t id, uint64_t *out_boot, struct error *error)
{
    char changed[TEXT_BYTES];
    (void)snprintf(changed, sizeof(changed), "%llu\n", (unsigned long long)last_change_ms(path));
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return error_set(error, STATUS_IO, "%s: cannot create the directory: %s", path,
                         strerror(errno));
    }
    AUTO(close_fd) int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0) {
        return error_set(error, STATUS_IO, "%s: cannot open the directory: %s", path,
                         strerror(errno));
    }
    enum status status = lock(dir, path, error);
    if (status == STATUS_OK) {
        status = claim(dir, path, cluster, id, error);
    }
    if (status == STATUS_OK && !has_file(dir, "boot") && !has_file(dir, "emptied")) {
        status = text_file_store(dir, path, "emptied", changed, error);
    }
    if (status == STATUS_OK) {
        status = raise_boot(dir, path, out_boot, error);
    }
    return status;
}

/* ---- rejoining ---- */

enum status server_rejoin_begin(const char *path, uint64_t boot, uint64_t index,
                                struct error *error)
{
    char text[TEXT_BYTES];
    (void)snprintf(text, sizeof(text), "%llu %llu\n", (unsigned long long)boot,
                   (unsigned long long)index);
    AUTO(close_fd) int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return dir < 0 ? failed(error, path, "", "cannot open")
                   : text_file_store(dir, path, "rejoin", text, error);
}

static bool belongs_to_log(const char *name)
{
    static const char *const prefixes[] = {"raft.",  "state.db",   "snapshot-", "restored",
                                           "starts", "own-starts", "stamps",    "site-"};
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* With the identity, the subdirectory is a whole data directory. */
static enum status set_aside(int dir, const char *path, uint64_t boot, struct error *error)
{
    char name[64], identity[TEXT_BYTES];
    (void)snprintf(name, sizeof(name), "replaced-%llu", (unsigned long long)boot);
    if (mkdirat(dir, name, 0700) != 0 && errno != EEXIST) {
        return failed(error, path, name, "cannot create");
    }
    AUTO(close_fd) int aside = openat(dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *listing = aside < 0 ? NULL : opendir(path);
    if (listing == NULL) {
        return failed(error, path, name, "cannot open");
    }
    enum status status = read_text(dir, path, "identity", identity, error);
    for (const struct dirent *file; status == STATUS_OK && (file = readdir(listing)) != NULL;) {
        if (belongs_to_log(file->d_name) && renameat(dir, file->d_name, aside, file->d_name) != 0) {
            status = failed(error, path, file->d_name, "cannot move");
        }
    }
    (void)closedir(listing);
    return status == STATUS_OK ? text_file_store(aside, name, "identity", identity, error) : status;
}

enum status server_rejoin_finish(const char *path, uint64_t *boot, uint64_t *out_index,
                                 struct error *error)
{
    AUTO(close_fd) int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0) {
        return failed(error, path, "", "cannot open");
    }
    char text[TEXT_BYTES] = "0 0";
    unsigned long long new_boot = 0, index = 0;
    bool is_due = has_file(dir, "rejoin");
    const char *name = is_due ? "rejoin" : "rejoined";
    if (read_text(dir, path, name, text, error) == STATUS_IO) {
        return STATUS_IO;
    }
    /* NOLINTNEXTLINE(cert-err34-c): 19 digits always fit */
    if (sscanf(text, "%19llu %19llu", &new_boot, &index) != 2) {
        return error_set(error, STATUS_CORRUPT, "%s/%s: cannot be understood", path, name);
    }
    *out_index = index;
    if (!is_due) {
        return STATUS_OK;
    }
    (void)snprintf(text, sizeof(text), "%llu\n", new_boot);
    enum status status = set_aside(dir, path, new_boot, error);
    status = status == STATUS_OK ? text_file_store(dir, path, "boot", text, error) : status;
    if (status == STATUS_OK && (renameat(dir, name, dir, "rejoined") != 0 || fsync(dir) != 0)) {
        status = failed(error, path, name, "cannot rename");
    }
    *boot = new_boot;
    return status;
}
