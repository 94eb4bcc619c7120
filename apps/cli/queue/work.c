/* weir queue work: runs a command for each message. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "apps/cli/common/signals.h"
#include "apps/cli/common/values.h"
#include "apps/cli/data/child.h"
#include "apps/cli/queue/queue.h"
#include "base/arena.h"

struct work {
    const struct program *program;
    atomic_uint_least64_t succeeded, failed;
    atomic_int start_error; /* errno */
    atomic_bool has_lost_output;
};

static struct weir_queue_worker *_Atomic the_worker;

static void on_signal(int number)
{
    (void)number;
    if (the_worker != NULL) {
        weir_queue_worker_stop(the_worker);
    }
}

/* Ours, with the message's variables in place of any inherited ones. NULL if memory ran out. */
static char **environment_for(struct arena *arena, const struct weir_queue_message *message)
{
    static const char prefix[] = "WEIR_MESSAGE_";
    const struct bytes own[] = {
        arena_format(arena, "%sID=%s", prefix, message->id),
        arena_format(arena, "%sGROUP=%s", prefix, message->group),
        arena_format(arena, "%sRECEIVE_COUNT=%u", prefix, message->receive_count),
    };
    return child_environment(arena, prefix, own, sizeof(own) / sizeof(own[0]));
}

/* Its input is a file in memory, so it can read as little as it likes. Returns an errno. */
static int start_command(char *const *command, const struct weir_queue_message *message, pid_t *out)
{
    int input = memfd_create("message", MFD_CLOEXEC);
    if (input < 0) {
        return errno;
    }
    struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    char **environment = environment_for(&arena, message);
    int result = ENOMEM;
    if (environment != NULL &&
        pwrite(input, message->body, message->body_size, 0) == (ssize_t)message->body_size) {
        result = child_spawn(command, environment, input, STDOUT_FILENO, out);
    }
    arena_release(&arena);
    (void)close(input);
    return result;
}

/* The commands share our standard output. */
static bool is_output_closed(void)
{
    struct pollfd output = {.fd = STDOUT_FILENO};
    return poll(&output, 1, 0) == 1 && (output.revents & (POLLERR | POLLHUP)) != 0;
}

static bool on_message(const struct weir_queue_message *message, void *context)
{
    struct work *work = context;
    const struct program *program = work->program;
    pid_t pid = 0;
    int result = start_command(program->rest, message, &pid), status = -1;
    if (result != 0) { /* not the message's fault: do not drive the queue into its dead letters */
        work->start_error = result;
        weir_queue_worker_stop(the_worker);
        return false;
    }
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
    }
    work->succeeded += status == 0;
    work->failed += status != 0;
    if (status != 0 && !program->quiet) {
        (void)fprintf(stderr, "%s: message %s, attempt %u: %s %d\n", program->name, message->id,
                      message->receive_count, WIFEXITED(status) ? "exit code" : "killed by signal",
                      WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    }
    if (status != 0 && is_output_closed()) { /* all other messages would fail too */
        work->has_lost_output = true;
        weir_queue_worker_stop(the_worker);
    }
    return status == 0;
}

static void on_error(const struct weir_error *error, void *context)
{
    const struct work *work = context;
    (void)program_error(work->program, error);
}

int run_queue_work(struct program *program, const char *const *words)
{
    struct work work = {.program = program};
    struct values values = {.program = program};
    struct weir_queue_worker_options options = {.on_message = on_message,
                                                .on_error = on_error,
                                                .context = &work,
                                                .timeout_ms = program->timeout_ms};
    if (program->rest == NULL || program->rest[0] == NULL) {
        return program_fail(
            program, WEIR_INVALID,
            "the command is missing: weir queue work QUEUE [OPTIONS] -- COMMAND...");
    }
    options.threads = (uint32_t)values_number(&values, "--jobs", 1, WEIR_QUEUE_BATCH_MAX, 1);
    options.visibility_ms =
        (uint32_t)values_duration(&values, "--visibility", QUEUE_VISIBILITY_MS_MAX, 30000);
    options.retry_delay_ms =
        (uint32_t)values_duration(&values, "--retry-delay", QUEUE_VISIBILITY_MS_MAX, 1000);
    options.limit = values_number(&values, "--count", 1, UINT64_MAX - 1, 0);
    options.until_empty = values_text(&values, "--until-empty") != NULL;
    if (options.retry_delay_ms == 0 && !options.until_empty) {
        options.retry_delay_ms = 1; /* the library takes 0 for its backoff */
    }
    values_require(&values, options.visibility_ms >= 1000, "--visibility must be at least 1s");
    values_require(&values, child_exists(program->rest[0]), "%.120s: command not found",
                   program->rest[0]);
    int code = values_finish(&values);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    struct weir_queue_worker *worker = NULL;
    struct weir_error error;
    if (weir_queue_worker_open(program->client, words[0], &options, &worker, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    the_worker = worker;
    signals_take(on_signal);
    (void)signal(SIGCHLD, SIG_DFL); /* an inherited SIG_IGN would discard exit codes */
    if (weir_queue_worker_run(worker, &error) != WEIR_OK) {
        code = program_error(program, &error);
    } else if (work.start_error != 0) {
        code = program_fail(program, WEIR_IO, "cannot start %s: %s", program->rest[0],
                            strerror(work.start_error));
    } else if (work.has_lost_output) {
        code = program_fail(program, WEIR_IO,
                            "stopped: a command failed, and standard output is closed");
    }
    the_worker = NULL;
    weir_queue_worker_close(worker);
    uint64_t succeeded = work.succeeded, failed = work.failed;
    if (program->json) {
        (void)printf("{\"succeeded\": %" PRIu64 ", \"failed\": %" PRIu64 "}\n", succeeded, failed);
    } else if (!program->quiet) {
        (void)fprintf(stderr, "%" PRIu64 " succeeded, %" PRIu64 " failed\n", succeeded, failed);
    }
    bool has_end = options.until_empty || options.limit > 0; /* else it is a service */
    return code == EXIT_CODE_OK && has_end && failed > 0 ? EXIT_CODE_FAILED : code;
}
