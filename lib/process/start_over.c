#include "lib/process/start_over.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/trace.h"

enum {
    START_OVER_EXIT = 75,
    START_OVER_LINE_BYTES = 64 * 1024,
    START_OVER_WORDS_MAX = 1024,
    START_OVER_OPEN_DIRECTORIES = 16,
    START_OVER_LOG_US = 100 * 1000, /* another thread writes the log */
};

/* ---- the process ---- */

/* Reading the configuration has rearranged main()'s own. False: they are unreadable or too long. */
static bool start_over_read_arguments(char *words[START_OVER_WORDS_MAX])
{
    static char line[START_OVER_LINE_BYTES];
    AUTO(close_fd) int fd = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? -1 : read(fd, line, sizeof(line) - 1);
    size_t count = 0;
    for (ssize_t at = 0; at < size && count < START_OVER_WORDS_MAX - 1;
         at += (ssize_t)strlen(line + at) + 1) {
        words[count++] = line + at;
    }
    words[count] = NULL;
    return size > 0 && (size_t)size < sizeof(line) - 1 && count < START_OVER_WORDS_MAX - 1;
}

void process_start_again(void)
{
    char program[PATH_MAX] = "", *words[START_OVER_WORDS_MAX];
    (void)usleep(START_OVER_LOG_US);
    if (readlink("/proc/self/exe", program, sizeof(program) - 1) > 0 &&
        start_over_read_arguments(words)) {
        char *replaced = strstr(program, " (deleted)"); /* by an upgrade of the package */
        if (replaced != NULL) {
            *replaced = '\0';
        }
        sigset_t none;
        (void)sigemptyset(&none);
        (void)pthread_sigmask(SIG_SETMASK, &none, NULL);
        (void)close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
        (void)execv(program, words);
    }
    trace(TRACE_ERROR, "server", "cannot start again (%s): start this process", strerror(errno));
    _exit(START_OVER_EXIT);
}

/* ---- its files ---- */

static bool start_over_names(const char *const *prefixes, const char *name)
{
    while (*prefixes != NULL && strncmp(name, *prefixes, strlen(*prefixes)) != 0) {
        prefixes++;
    }
    return *prefixes != NULL;
}

static enum status start_over_failed(struct error *error, const char *path, const char *name)
{
    return error_set(error, STATUS_IO, "%s/%s cannot be set aside: %s", path, name,
                     strerror(errno));
}

enum status start_over_set_aside(const char *path, const char *const *prefixes, const char *aside,
                                 struct error *error)
{
    AUTO(close_fd) int from = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (from < 0 || (mkdirat(from, aside, 0700) != 0 && errno != EEXIST)) {
        return start_over_failed(error, path, "");
    }
    AUTO(close_fd) int to = openat(from, aside, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *listing = to < 0 ? NULL : opendir(path);
    if (listing == NULL) {
        return start_over_failed(error, path, "");
    }
    enum status status = STATUS_OK;
    for (const struct dirent *file; status == STATUS_OK && (file = readdir(listing)) != NULL;) {
        if (start_over_names(prefixes, file->d_name) &&
            renameat(from, file->d_name, to, file->d_name) != 0) {
            status = start_over_failed(error, path, file->d_name);
        }
    }
    (void)closedir(listing);
    return status == STATUS_OK && (fsync(to) != 0 || fsync(from) != 0)
               ? start_over_failed(error, path, "")
               : status;
}

static int start_over_remove(const char *path, const struct stat *about, int kind, struct FTW *walk)
{
    (void)about;
    (void)kind;
    (void)walk;
    (void)remove(path);
    return 0;
}

void start_over_discard(const char *path, const char *aside)
{
    char whole[PATH_MAX];
    (void)snprintf(whole, sizeof(whole), "%s/%s", path, aside);
    (void)nftw(whole, start_over_remove, START_OVER_OPEN_DIRECTORIES,
               FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}
