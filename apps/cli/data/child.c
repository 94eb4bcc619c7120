#include "apps/cli/data/child.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/minmax.h"

enum { LINE_MAX_BYTES = 16 * 1024 * 1024, EXIT_MS = 5000, TERM_MS = 2000, STEP_MS = 10 };
enum { LOOK_MS = 200 }; /* for its exit: a subprocess of it may keep the pipes open */

static _Atomic uint64_t give_up_ms = UINT64_MAX;

struct child {
    pid_t pid;
    int in, out; /* its standard input and output */
    bool ended;  /* its output is closed */
    bool has_exited;
    struct buf output;
    size_t line; /* bytes of `output` that the last line has, to be dropped */
};

static void close_pipe(int pipe_of[2])
{
    (void)close(pipe_of[0]);
    (void)close(pipe_of[1]);
}

bool child_exists(const char *program)
{
    const char *at = strchr(program, '/') != NULL ? "" : getenv("PATH");
    if (at == NULL || at[0] == '\0') {
        return access(program, X_OK) == 0;
    }
    while (at != NULL) {
        char path[4096];
        int size = (int)strcspn(at, ":");
        (void)snprintf(path, sizeof(path), "%.*s%s%s", size, at, size > 0 ? "/" : "", program);
        if (access(path, X_OK) == 0) {
            return true;
        }
        at = at[size] == ':' ? at + size + 1 : NULL;
    }
    return false;
}

char **child_environment(struct arena *arena, const char *prefix, const struct bytes *own,
                         size_t count)
{
    size_t inherited = 0;
    while (environ[inherited] != NULL) {
        inherited++;
    }
    char **all = arena_take(arena, (count + inherited + 1) * sizeof(*all));
    if (arena->failed) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        all[i] = (char *)(uintptr_t)own[i].data;
    }
    for (size_t i = 0; i < inherited; i++) {
        if (strncmp(environ[i], prefix, strlen(prefix)) != 0) {
            all[count++] = environ[i];
        }
    }
    return all;
}

int child_spawn(char *const *command, char *const *environment, int in, int out, pid_t *out_pid)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t defaults, none;
    (void)sigemptyset(&none);
    (void)sigemptyset(&defaults);
    (void)sigaddset(&defaults, SIGPIPE);
    (void)sigaddset(&defaults, SIGINT);
    (void)sigaddset(&defaults, SIGTERM);
    int result = posix_spawn_file_actions_init(&actions);
    if (result != 0) {
        return result;
    }
    result = posix_spawnattr_init(&attributes);
    if (result == 0) {
        (void)posix_spawn_file_actions_adddup2(&actions, in, STDIN_FILENO);
        (void)posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
        (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF |
                                                        POSIX_SPAWN_SETSIGMASK);
        (void)posix_spawnattr_setsigdefault(&attributes, &defaults);
        (void)posix_spawnattr_setsigmask(&attributes, &none);
        result = posix_spawnp(out_pid, command[0], &actions, &attributes, command, environment);
        (void)posix_spawnattr_destroy(&attributes);
    }
    (void)posix_spawn_file_actions_destroy(&actions);
    return result;
}

enum status child_start(char *const *command, char *const *environment, struct child **out,
                        struct error *error)
{
    int in[2], answers[2];
    struct child *child = calloc(1, sizeof(*child));
    if (child == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (pipe2(in, O_CLOEXEC) != 0) {
        free(child);
        return error_set(error, STATUS_IO, "cannot create a pipe: %s", strerror(errno));
    }
    if (pipe2(answers, O_CLOEXEC) != 0) {
        close_pipe(in);
        free(child);
        return error_set(error, STATUS_IO, "cannot create a pipe: %s", strerror(errno));
    }
    int result = child_spawn(command, environment, in[0], answers[1], &child->pid);
    if (result != 0) {
        close_pipe(in);
        close_pipe(answers);
        free(child);
        return error_set(error, STATUS_IO, "'%.120s' cannot be started: %s", command[0],
                         strerror(result));
    }
    (void)close(in[0]);
    (void)close(answers[1]);
    child->in = in[1];
    child->out = answers[0];
    (void)fcntl(child->in, F_SETFL, O_NONBLOCK);
    (void)fcntl(child->out, F_SETFL, O_NONBLOCK);
    *out = child;
    return STATUS_OK;
}

void children_give_up_after(uint32_t ms)
{
    give_up_ms = clock_steady_ms() + ms;
}

/* Does not reap it, so that the number of its process group stays taken. */
static bool exits_within(const struct child *child, uint32_t ms, siginfo_t *how)
{
    for (uint32_t spent = 0;; spent += STEP_MS) {
        *how = (siginfo_t){0};
        if (waitid(P_PID, (id_t)child->pid, how, WEXITED | WNOHANG | WNOWAIT) != 0 ||
            how->si_pid != 0) {
            return true;
        }
        if (spent >= ms) {
            return false;
        }
        (void)poll(NULL, 0, STEP_MS);
    }
}

NODISCARD static enum status report_end(const struct child *child, struct error *error)
{
    siginfo_t how;
    if (!exits_within(child, 1000, &how)) { /* its pipe is closed just before it is gone */
        return error_set(error, STATUS_IO, "it has closed its standard output");
    }
    return error_set(error, STATUS_IO, "it %s %d",
                     how.si_code == CLD_EXITED ? "exited with code" : "was killed by signal",
                     how.si_status);
}

/* What it has printed. */
NODISCARD static enum status take_output(struct child *child, struct error *error)
{
    if (child->output.size > LINE_MAX_BYTES) {
        return error_set(error, STATUS_TOO_LARGE, "it prints a line of more than %d bytes",
                         LINE_MAX_BYTES);
    }
    if (buf_reserve(&child->output, 64 * 1024) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    ssize_t got = read(child->out, child->output.data + child->output.size, 64 * 1024);
    if (got > 0) {
        child->output.size += (size_t)got;
    } else if (got == 0 || (errno != EAGAIN && errno != EINTR)) {
        child->ended = true;
    }
    return STATUS_OK;
}

NODISCARD static enum status wait_for(struct child *child, bool writing, uint64_t begin,
                                      uint32_t timeout_ms, struct error *error)
{
    struct pollfd fds[2] = {
        {.fd = child->ended ? -1 : child->out, .events = POLLIN},
        {.fd = writing ? child->in : -1, .events = POLLOUT},
    };
    uint64_t now_ms = clock_steady_ms(), end_ms = timeout_ms == 0 ? UINT64_MAX : begin + timeout_ms;
    if (now_ms >= give_up_ms) {
        return error_set(error, STATUS_TIMEOUT, "it did not respond in time for the shutdown");
    }
    if (child->has_exited) {
        return report_end(child, error);
    }
    siginfo_t how;
    child->has_exited = exits_within(child, 0, &how); /* one more read takes its last words */
    int ready = poll(fds, 2, (int)min_u64(max_u64(end_ms, now_ms) - now_ms, LOOK_MS));
    if (ready == 0 && now_ms >= end_ms) {
        return error_set(error, STATUS_TIMEOUT, "it did not respond within %u ms", timeout_ms);
    }
    return ready > 0 && fds[0].revents != 0 ? take_output(child, error) : STATUS_OK;
}

enum status child_write(struct child *child, struct bytes text, uint32_t timeout_ms,
                        struct error *error)
{
    uint64_t begin = clock_steady_ms();
    enum status status = STATUS_OK;
    while (status == STATUS_OK && text.size > 0) {
        ssize_t put = write(child->in, text.data, text.size);
        if (put > 0) {
            text = bytes_of(text.data + put, text.size - (size_t)put);
        } else if (errno != EAGAIN && errno != EINTR) {
            return error_set(error, STATUS_IO, "it stopped reading its standard input");
        } else {
            status = wait_for(child, true, begin, timeout_ms, error);
        }
    }
    return status;
}

enum status child_read(struct child *child, uint32_t timeout_ms, struct bytes *out,
                       struct error *error)
{
    uint64_t begin = clock_steady_ms();
    enum status status = STATUS_OK;
    buf_consume(&child->output, child->line);
    child->line = 0;
    while (status == STATUS_OK) {
        const uint8_t *end =
            child->output.size > 0 ? memchr(child->output.data, '\n', child->output.size) : NULL;
        if (end != NULL) {
            size_t size = (size_t)(end - child->output.data);
            child->line = size + 1;
            *out = bytes_of(child->output.data, size);
            return STATUS_OK;
        }
        if (child->ended) {
            return report_end(child, error);
        }
        status = wait_for(child, false, begin, timeout_ms, error);
    }
    return status;
}

void child_end(struct child *child, bool now)
{
    if (child == NULL) {
        return;
    }
    (void)close(child->in);
    siginfo_t how;
    if (!now && !exits_within(child, EXIT_MS, &how)) {
        (void)kill(-child->pid, SIGTERM);
        now = !exits_within(child, TERM_MS, &how);
    }
    if (now) {
        (void)kill(-child->pid, SIGKILL);
    }
    (void)waitpid(child->pid, NULL, 0);
    (void)close(child->out);
    buf_release(&child->output);
    free(child);
}
