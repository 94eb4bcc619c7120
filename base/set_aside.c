#include "base/set_aside.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <ftw.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"

enum { SET_ASIDE_OPEN_DIRECTORIES = 16 };

static bool set_aside_names(const char *const *patterns, const char *name)
{
    while (*patterns != NULL && fnmatch(*patterns, name, 0) != 0) {
        patterns++;
    }
    return *patterns != NULL;
}

static enum status set_aside_failed(struct error *error, const char *path, const char *name)
{
    return error_set(error, STATUS_IO, "%s/%s cannot be set aside: %s", path, name,
                     strerror(errno));
}

enum status set_aside_files(const char *path, const char *const *patterns, const char *aside,
                            struct error *error)
{
    AUTO(close_fd) int from = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (from < 0 || (mkdirat(from, aside, 0700) != 0 && errno != EEXIST)) {
        return set_aside_failed(error, path, "");
    }
    AUTO(close_fd) int to = openat(from, aside, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *listing = to < 0 ? NULL : opendir(path);
    if (listing == NULL) {
        return set_aside_failed(error, path, "");
    }
    enum status status = STATUS_OK;
    for (const struct dirent *file; status == STATUS_OK && (file = readdir(listing)) != NULL;) {
        if (set_aside_names(patterns, file->d_name) &&
            renameat(from, file->d_name, to, file->d_name) != 0) {
            status = set_aside_failed(error, path, file->d_name);
        }
    }
    (void)closedir(listing);
    return status == STATUS_OK && (fsync(to) != 0 || fsync(from) != 0)
               ? set_aside_failed(error, path, "")
               : status;
}

static int set_aside_remove(const char *path, const struct stat *about, int kind, struct FTW *walk)
{
    (void)about;
    (void)kind;
    (void)walk;
    (void)remove(path);
    return 0;
}

void set_aside_discard(const char *path, const char *aside)
{
    char whole[PATH_MAX];
    (void)snprintf(whole, sizeof(whole), "%s/%s", path, aside);
    (void)nftw(whole, set_aside_remove, SET_ASIDE_OPEN_DIRECTORIES,
               FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}
