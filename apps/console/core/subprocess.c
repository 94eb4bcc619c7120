#include "apps/console/core/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include "apps/cli/common/program.h"
#include "base/text.h"

enum { POLL_MS = 100, READ_BYTES = 64 * 1024, MESSAGE_BYTES = 4096, DATA_BYTES_MAX = 1 << 30 };

/* Of the console's own environment, only the sanitizers' options are passed on. */
static void add_environment(struct call *call, struct words *out)
{
    const struct console_config *config = &call->console->config;
    const struct user_credentials *user = &call->session->credentials;
    const char *const all[][2] = {
        {"WEIR_BOOTSTRAP", config->controllers},
        {"WEIR_BROKERS", collector_brokers(call->collector, &call->arena)},
        {"WEIR_CA", config->ca_file},
        {"WEIR_CERT", config->cert_file},
        {"WEIR_KEY", config->key_file},
        {"WEIR_ACCESS_KEY_ID", user->id},
        {"WEIR_SECRET_ACCESS_KEY", user->secret},
        {"WEIR_SESSION_TOKEN", user->token},
        {"WEIR_SOURCE_ADDRESS", call->source},
        {"WEIR_SQL_DENY", config->read_only ? "files,outputs" : "files"},
        {"WEIR_PRICES", config->price_list},
        {"WEIR_ASK", params_text(&call->params, "ask")},
        {"TZ", "UTC"},
        {"ASAN_OPTIONS", getenv("ASAN_OPTIONS")},
        {"TSAN_OPTIONS", getenv("TSAN_OPTIONS")},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        if (all[i][1] != NULL) {
            words_add(out, call_format(call, "%s=%s", all[i][0], all[i][1]));
        }
    }
}

/* A regular expression or a query can ask for any amount. Sanitizers map terabytes at their start. */
static void limit_memory(pid_t pid)
{
#ifdef WEIR_SANITIZED
    const rlim_t most = RLIM_INFINITY;
#else
    const rlim_t most = DATA_BYTES_MAX;
#endif
    (void)prlimit(pid, RLIMIT_DATA, &(const struct rlimit){most, most}, NULL);
}

/* Returns an error number. */
static int spawn(struct call *call, const struct command_line *line, uint32_t timeout_ms,
                 const int standard[3], pid_t *out)
{
    struct words argv = line->options, environment = line->environment;
    const char *beside = call_format(call, "%s/%s", call->console->directory, argv.list[0]);
    /* Last, so that a value like "at-timestamp", which takes a further word, cannot take the "--". */
    words_add(&argv, call_format(call, "--timeout=%ums", timeout_ms));
    words_add(&argv, "--");
    for (size_t i = 0; i < line->operands.count; i++) {
        words_add(&argv, line->operands.list[i]);
    }
    add_environment(call, &environment);
    posix_spawn_file_actions_t actions;
    int code = call->arena.failed ? ENOMEM : posix_spawn_file_actions_init(&actions);
    if (code != 0) {
        return code;
    }
    for (int fd = 0; fd < 3 && code == 0; fd++) {
        code = posix_spawn_file_actions_adddup2(&actions, standard[fd], fd);
    }
    code = code == 0 ? posix_spawn_file_actions_addclosefrom_np(&actions, 3) : code;
    if (code == 0) {
        code = posix_spawnp(out, access(beside, X_OK) == 0 ? beside : argv.list[0], &actions, NULL,
                            (char *const *)(uintptr_t)argv.list,
                            (char *const *)(uintptr_t)environment.list);
    }
    (void)posix_spawn_file_actions_destroy(&actions);
    return code;
}

bool subprocess_start(struct subprocess *child, struct call *call, const struct command_line *line,
                      uint32_t timeout_ms)
{
    AUTO(close_fd) int input = memfd_create("input", MFD_CLOEXEC);
    int out[2] = {-1, -1}, err[2] = {-1, -1};
    pid_t pid = 0;
    bool is_ready = input >= 0 && pipe2(out, O_CLOEXEC) == 0 && pipe2(err, O_CLOEXEC) == 0 &&
                    (line->input.size == 0 || pwrite(input, line->input.data, line->input.size,
                                                     0) == (ssize_t)line->input.size);
    int code = is_ready ? spawn(call, line, timeout_ms, (const int[]){input, out[1], err[1]}, &pid)
                        : errno;
    close_fd(&out[1]);
    close_fd(&err[1]);
    if (!is_ready || code != 0) {
        close_fd(&out[0]);
        close_fd(&err[0]);
        call_fail(call, FAULT_FAILED, "the console cannot run %s: %s", line->options.list[0],
                  strerror(code));
        return false;
    }
    limit_memory(pid);
    *child = (struct subprocess){.pid = pid, .pipes = {out[0], err[0]}};
    return true;
}

bool subprocess_read(struct subprocess *child)
{
    struct pollfd fds[2] = {{child->pipes[0], POLLIN, 0}, {child->pipes[1], POLLIN, 0}};
    if (child->pipes[0] < 0 && child->pipes[1] < 0) {
        return false;
    }
    (void)poll(fds, 2, POLL_MS);
    for (size_t i = 0; i < 2; i++) {
        struct buf *to = i == 0 ? &child->out : &child->err;
        if (fds[i].revents == 0) {
            continue;
        }
        ssize_t size = buf_reserve(to, READ_BYTES) == STATUS_OK
                           ? read(fds[i].fd, to->data + to->size, READ_BYTES)
                           : 0;
        if (size > 0) {
            to->size += (size_t)size;
        } else {
            (void)close(take_fd(&child->pipes[i]));
        }
    }
    return true;
}

bool line_take(struct bytes *rest, struct bytes *out)
{
    if (rest->size == 0 || memchr(rest->data, '\n', rest->size) == NULL) {
        return false;
    }
    *out = bytes_split(rest, '\n');
    return true;
}

/* The exit code, or -1 after a signal. */
static int reap(struct subprocess *child)
{
    int status = 0;
    while (waitpid(child->pid, &status, 0) < 0 && errno == EINTR) {
    }
    child->pid = 0;
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static enum fault_code fault_of_exit(const struct call *call, int code)
{
    switch (code) {
    case EXIT_CODE_FAILED:
        return FAULT_FAILED;
    case EXIT_CODE_USAGE:
        return FAULT_INVALID;
    case EXIT_CODE_NOT_FOUND:
        return FAULT_NOT_FOUND;
    case EXIT_CODE_EXISTS:
        return FAULT_CONFLICT;
    case EXIT_CODE_DENIED:
        return FAULT_DENIED;
    default:
        return call->route->access == API_CHANGE ? FAULT_UNCERTAIN : FAULT_UNAVAILABLE;
    }
}

void subprocess_finish(struct subprocess *child, struct call *call)
{
    int code = reap(child);
    const char *message = "";
    if (code == EXIT_CODE_OK) {
        return;
    }
    struct bytes rest =
        utf8_cut(buf_bytes(child->err.size > 0 ? &child->err : &child->out), MESSAGE_BYTES);
    while (rest.size > 0) {
        struct bytes line = bytes_split(&rest, '\n'), text = line, first = bytes_split(&text, ' ');
        bool has_prefix = bytes_are(first, "weir:") || bytes_are(first, "weirctl:");
        message = call_format(call, "%s%s%s", message, message[0] != '\0' ? "\n" : "",
                              call_copy(call, has_prefix ? text : line));
    }
    call_fail(call, fault_of_exit(call, code), "%s",
              message[0] != '\0' ? message : "the command ended unexpectedly");
}

void subprocess_release(struct subprocess *child)
{
    if (child->pid > 0) {
        (void)kill(child->pid, SIGKILL);
        (void)reap(child);
        close_fd(&child->pipes[0]);
        close_fd(&child->pipes[1]);
    }
    buf_release(&child->out);
    buf_release(&child->err);
}
