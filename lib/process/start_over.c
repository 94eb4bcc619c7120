#include "lib/process/start_over.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/trace.h"

enum {
    START_OVER_EXIT = 75,
    START_OVER_LINE_BYTES = 64 * 1024,
    START_OVER_WORDS_MAX = 1024,
    START_OVER_LOG_US = 100 * 1000, /* another thread writes the log */
};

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
