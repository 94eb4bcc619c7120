/* weir queue receive: prints messages, and deletes them once they are written. */
#include <signal.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "apps/cli/common/signals.h"
#include "apps/cli/common/values.h"
#include "apps/cli/queue/queue.h"
#include "base/clock.h"
#include "base/minmax.h"

enum {
    BATCH = 100
}; /* small, because a slow reader has to take it within the visibility timeout */

static atomic_bool holds_messages;
static atomic_int stopped_by;

static void on_signal(int number)
{
    stopped_by = number;
    if (!holds_messages) {
        signals_end_by(number);
    }
}

static int print_and_delete(const struct program *program, const struct weir_queue_messages *got,
                            const struct weir_queue_receipts *receipts, bool deletes)
{
    struct weir_error error;
    bool printed = true;
    for (size_t i = 0; printed && i < got->count; i++) {
        printed = queue_print_message(program, &got->messages[i]);
    }
    if (!printed || fflush(stdout) != 0) {
        if (weir_queue_release(program->client, receipts, program->timeout_ms, NULL, &error) !=
            WEIR_OK) {
            (void)program_error(program, &error);
        }
        return program_fail(
            program, WEIR_IO,
            "standard output cannot be written; the last %zu messages stay in the queue",
            got->count);
    }
    if (deletes && weir_queue_delete(program->client, receipts, program->timeout_ms, NULL,
                                     &error) != WEIR_OK) {
        return program_fail(program, error.status, "printed messages may come again: %s",
                            error.text);
    }
    return EXIT_CODE_OK;
}

/* Polls until there are messages or `wait_ms` has passed. */
static int poll_queue(const struct program *program, const char *queue,
                      struct weir_queue_receive_options *options, uint64_t wait_ms,
                      struct weir_queue_messages **out)
{
    for (;;) {
        struct weir_error error;
        uint64_t begin_ms = clock_steady_ms();
        options->wait_ms = (uint32_t)min_u64(wait_ms, WEIR_QUEUE_WAIT_MS_MAX);
        if (weir_queue_receive(program->client, queue, options, program->timeout_ms, out, &error) !=
            WEIR_OK) {
            int code = program_error(program, &error);
            if (!program->follow || code != EXIT_CODE_UNAVAILABLE) {
                return code;
            }
        } else if ((*out)->count > 0) {
            return EXIT_CODE_OK;
        }
        weir_queue_messages_free(*out);
        *out = NULL;
        wait_ms -= min_u64(wait_ms, clock_steady_ms() - begin_ms + 1);
        if (wait_ms == 0) {
            return EXIT_CODE_OK;
        }
    }
}

/* A write to it succeeds although its reader, such as head, may never read the bytes. Some runtimes
 * make their pipes of sockets. */
static bool is_output_a_pipe(void)
{
    struct stat output;
    return fstat(STDOUT_FILENO, &output) == 0 &&
           (S_ISFIFO(output.st_mode) || S_ISSOCK(output.st_mode));
}

int run_queue_receive(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    bool deletes = values_text(&values, "--no-delete") == NULL;
    uint64_t left = values_number(&values, "--count", 1, UINT64_MAX - 1, UINT64_MAX);
    uint64_t wait_ms =
        values_duration(&values, "--wait", QUEUE_DELAY_MS_MAX, program->follow ? UINT64_MAX : 0);
    struct weir_queue_receive_options options = {
        .visibility_ms =
            (uint32_t)values_duration(&values, "--visibility", QUEUE_VISIBILITY_MS_MAX, 0),
        .no_wait = true,
        .dead = values_text(&values, "--dead") != NULL,
    };
    values_exclusive(&values, "--wait", "--follow");
    values_exclusive(&values, "--delete", "--no-delete");
    values_require(
        &values,
        !deletes || program->count != NULL || values_text(&values, "--delete") != NULL ||
            !is_output_a_pipe(),
        "a pipe's reader may stop early, and the messages that it has not read would be deleted: "
        "add --count N, --delete or --no-delete");
    values_require(&values,
                   options.visibility_ms > 0 || values_text(&values, "--visibility") == NULL,
                   "--visibility must be above 0; to only look at messages, use 'weir queue peek'");
    /* Messages that are not deleted come back, so the queue might never be empty. */
    bool once = !deletes && program->count == NULL && !program->follow;
    int code = values_finish(&values);
    signals_take(on_signal);
    while (code == EXIT_CODE_OK && left > 0 && stopped_by == 0) {
        struct weir_queue_messages *got = NULL;
        options.max_messages = (uint32_t)min_u64(left, BATCH);
        code = poll_queue(program, words[0], &options, wait_ms, &got);
        if (got == NULL) {
            break;
        }
        const struct weir_queue_receipts receipts = {words[0], got->handles, got->count,
                                                     options.dead};
        holds_messages = true;
        code = print_and_delete(program, got, &receipts, deletes);
        holds_messages = false;
        left = once ? 0 : left - got->count;
        weir_queue_messages_free(got);
    }
    if (stopped_by != 0) {
        signals_end_by(stopped_by);
    }
    return code;
}
