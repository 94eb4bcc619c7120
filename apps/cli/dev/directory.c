/* The cluster's directory: its id, keys and certificates, and its removal if it is temporary. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "apps/cli/cluster/make_certificate.h"
#include "apps/cli/dev/internal.h"
#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "base/hex.h"
#include "base/random.h"

#define ID_FILE "dev-cluster-id"

enum { CERTIFICATE_DAYS = 3650, CLUSTER_KEY_BYTES = 32, OPEN_DIRECTORIES_MAX = 16 };

void dev_path(const struct dev *dev, const char *name, const char *suffix, char out[DEV_PATH_BYTES])
{
    (void)snprintf(out, DEV_PATH_BYTES, "%s/%s%s", dev->dir, name, suffix);
}

static enum status fail(const struct dev *dev, const char *what)
{
    return error_set(dev->error, STATUS_IO, "%s: %s", what, strerror(errno));
}

static enum status set_dir(struct dev *dev, const char *path, const char *suffix)
{
    AUTO(free_pointer) char *absolute = realpath(path, NULL);
    if (absolute == NULL) {
        return fail(dev, path);
    }
    if ((size_t)snprintf(dev->dir, sizeof(dev->dir), "%s%s", absolute, suffix) >=
        sizeof(dev->dir)) {
        return error_set(dev->error, STATUS_INVALID, "the directory's path is too long: %s", path);
    }
    return STATUS_OK;
}

/* ---- a temporary directory ---- */

static int remove_entry(const char *path, const struct stat *info, int type, struct FTW *walk)
{
    (void)info;
    (void)type;
    (void)walk;
    (void)remove(path);
    return 0;
}

/* A process in a session of its own, so that it also cleans up after a SIGKILL to ours. */
static _Noreturn void run_cleaner(const char *dir, int in_use)
{
    char byte;
    (void)setsid();
    while (read(in_use, &byte, 1) < 0 && errno == EINTR) {
    }
    (void)nftw(dir, remove_entry, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS);
    _exit(EXIT_SUCCESS);
}

static enum status open_temporary(struct dev *dev)
{
    const char *parent = getenv("TMPDIR");
    parent = parent == NULL || parent[0] == '\0' ? "/tmp" : parent;
    enum status status = set_dir(dev, parent, "/weir-dev-XXXXXX");
    if (status != STATUS_OK) {
        return status;
    }
    int ends[2];
    if (pipe(ends) != 0) {
        return fail(dev, "pipe");
    }
    AUTO(close_fd) int reader = ends[0];
    dev->in_use = ends[1];
    if (mkdtemp(dev->dir) == NULL) {
        return fail(dev, parent);
    }
    dev->cleaner = fork();
    if (dev->cleaner == 0) {
        close_fd(&dev->in_use);
        run_cleaner(dev->dir, reader);
    }
    if (dev->cleaner < 0) {
        status = fail(dev, "fork");
        (void)rmdir(dev->dir);
    }
    return status;
}

/* ---- --dir ---- */

/* Hidden files and lost+found do not count: new volumes and checkouts have them. */
static bool is_empty(const char *path)
{
    DIR *dir = opendir(path);
    if (dir == NULL) {
        return false;
    }
    bool empty = true;
    for (const struct dirent *entry = readdir(dir); empty && entry != NULL; entry = readdir(dir)) {
        empty = entry->d_name[0] == '.' || strcmp(entry->d_name, "lost+found") == 0;
    }
    (void)closedir(dir);
    return empty;
}

static void make_parents(const char *path)
{
    char parent[DEV_PATH_BYTES];
    for (const char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        (void)snprintf(parent, sizeof(parent), "%.*s", (int)(slash - path), path);
        (void)mkdir(parent, 0700);
    }
}

static enum status open_persistent(struct dev *dev, const char *path)
{
    make_parents(path);
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return fail(dev, path);
    }
    dev->in_use = open(path, O_RDONLY | O_DIRECTORY);
    if (dev->in_use < 0) {
        return fail(dev, path);
    }
    if (flock(dev->in_use, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK
                   ? error_set(dev->error, STATUS_IO, "%s is in use by another weir dev", path)
                   : fail(dev, path);
    }
    if (faccessat(dev->in_use, ID_FILE, F_OK, 0) != 0 && !is_empty(path)) {
        return error_set(dev->error, STATUS_INVALID,
                         "--dir: %s is not empty, and was not created by weir dev", path);
    }
    (void)unlinkat(dev->in_use, DEV_HOOKS_FILE, 0); /* they run at every start */
    return set_dir(dev, path, "");
}

char *dev_make_buckets(const struct dev *dev)
{
    char own[DEV_PATH_BYTES];
    dev_path(dev, "buckets", "", own);
    const char *path = dev->options->buckets != NULL ? dev->options->buckets : own;
    make_parents(path);
    (void)mkdir(path, 0777);
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 && access(path, W_OK) == 0 ? realpath(path, NULL) : NULL;
}

void dev_empty_buckets(const struct dev *dev)
{
    char own[DEV_PATH_BYTES];
    dev_path(dev, "buckets", "", own);
    if (dev->options->buckets == NULL &&
        nftw(own, remove_entry, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS) == 0) {
        (void)mkdir(own, 0777);
    }
}

/* ---- keys and certificates ---- */

/* Replaces `text` with the file's content, or stores it there if the file is new. */
static enum status load_or_store(const struct dev *dev, const char *name, char *text)
{
    char path[DEV_PATH_BYTES];
    size_t size = strlen(text);
    dev_path(dev, name, "", path);
    AUTO(close_fd) int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    ssize_t done = fd < 0 ? -1 : read(fd, text, size);
    if (done == 0) {
        done = write(fd, text, size);
    }
    if (done < 0 || (dev->options->dir != NULL && fsync(fd) != 0)) {
        return fail(dev, path);
    }
    return (size_t)done == size ? STATUS_OK
                                : error_set(dev->error, STATUS_IO, "%s is truncated", path);
}

static enum status issue(const struct dev *dev, const struct authority *ca, const char *cluster,
                         const char *role, const char *name)
{
    char names[256];
    bool is_new;
    (void)snprintf(names, sizeof(names), "URI:spiffe://%s/%s/%s,IP:127.0.0.1", cluster, role, name);
    const struct certificate_wish wish = {
        .name = name, .alternatives = names, .days = CERTIFICATE_DAYS};
    return authority_issue(ca, dev->dir, &wish, &is_new, dev->error);
}

static const struct certificate_wish endpoint = {
    .name = "endpoint",
    .alternatives = "IP:127.0.0.1,IP:::1,DNS:localhost,DNS:weir,DNS:localstack,"
                    "DNS:localhost.localstack.cloud,DNS:*.localhost.localstack.cloud",
    .days = CERTIFICATE_DAYS};

static enum status make_credentials(const struct dev *dev)
{
    uint8_t noise[UUID_BYTES + CLUSTER_KEY_BYTES];
    char cluster[UUID_TEXT_BYTES], key[2 * CLUSTER_KEY_BYTES + 1];
    random_fill(noise, sizeof(noise));
    memcpy(noise, DEV_CLUSTER_PREFIX, sizeof(DEV_CLUSTER_PREFIX) - 1);
    uuid_write(noise, cluster);
    hex_write(noise + UUID_BYTES, CLUSTER_KEY_BYTES, key);
    struct authority *ca = NULL;
    enum status status = load_or_store(dev, ID_FILE, cluster);
    if (status == STATUS_OK) {
        status = load_or_store(dev, "cluster-key", key);
    }
    if (status == STATUS_OK) {
        status = authority_open(dev->dir, cluster, &ca, dev->error);
    }
    for (int i = 0; status == STATUS_OK && i < DEV_SERVERS; i++) {
        status = issue(dev, ca, cluster, dev_servers[i].role, dev_servers[i].name);
    }
    if (status == STATUS_OK) {
        status = issue(dev, ca, cluster, "admin", "admin");
    }
    if (status == STATUS_OK) {
        status = authority_issue(ca, dev->dir, &endpoint, &(bool){false}, dev->error);
    }
    authority_close(ca);
    return status;
}

enum status dev_directory_open(struct dev *dev)
{
    const char *path = dev->options->dir;
    enum status status = path == NULL ? open_temporary(dev) : open_persistent(dev, path);
    return status == STATUS_OK ? make_credentials(dev) : status;
}

void dev_directory_close(struct dev *dev)
{
    close_fd(&dev->in_use);
    if (dev->cleaner > 0) {
        (void)waitpid(dev->cleaner, NULL, 0);
    }
}
