/* weir queue redrive: returns dead letters to their queue. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "apps/cli/common/values.h"
#include "apps/cli/queue/queue.h"
#include "base/clock.h"
#include "base/minmax.h"

enum { POLL_MS = 200, RATE_MAX = 500, RESTORE_VISIBILITY_MS = 60000 };

/* Built-in dead letters: the client moves them. Only those that it counted, as some may die again. */
static int restore(const struct program *program, const char *queue, uint64_t count, uint32_t rate,
                   uint64_t *moved)
{
    struct weir_queue_receive_options options = {
        .visibility_ms = RESTORE_VISIBILITY_MS, .no_wait = true, .dead = true};
    struct weir_error error;
    enum weir_status status = WEIR_OK;
    for (size_t last = 1; status == WEIR_OK && last > 0 && *moved < count;) {
        struct weir_queue_messages *got = NULL;
        clock_sleep_ms(rate > 0 && *moved > 0 ? last * 1000 / rate : 0);
        options.max_messages =
            (uint32_t)min_u64(count - *moved, rate > 0 ? rate : WEIR_QUEUE_BATCH_MAX);
        status =
            weir_queue_receive(program->client, queue, &options, program->timeout_ms, &got, &error);
        last = status == WEIR_OK ? got->count : 0;
        if (last > 0) {
            const struct weir_queue_receipts receipts = {queue, got->handles, last, true};
            status =
                weir_queue_restore(program->client, &receipts, program->timeout_ms, NULL, &error);
            *moved += status == WEIR_OK ? last : 0;
        }
        weir_queue_messages_free(got);
    }
    return status == WEIR_OK ? EXIT_CODE_OK : program_error(program, &error);
}

/* Returns true while the task runs. */
static bool check_task(const struct program *program, const struct weir_queue *queue, uint64_t id,
                       uint64_t *moved, int *code)
{
    const struct weir_queue_redrive *task = NULL;
    for (size_t i = 0; i < queue->redrive_count; i++) {
        task = queue->redrives[i].id == id ? &queue->redrives[i] : task;
    }
    if (task == NULL) {
        *code = program_fail(program, WEIR_NOT_FOUND, "the queue no longer lists this redrive");
        return false;
    }
    *moved = task->moved;
    if (strcmp(task->state, "FAILED") == 0) {
        *code = program_fail(program, WEIR_IO,
                             "the redrive failed after %" PRIu64 " messages: " QUEUE_REDRIVE_FAILURE
                             " (choose one with --to)",
                             *moved);
    } else if (strcmp(task->state, "CANCELLED") == 0) {
        *code = program_fail(program, WEIR_CANCELLED,
                             "the redrive was cancelled after %" PRIu64 " messages", *moved);
    } else if (strcmp(task->state, "COMPLETED") == 0) {
        return false;
    } else if (program_left_ms(program) == 0) {
        *code =
            program_fail(program, WEIR_TIMEOUT, "the redrive continues; see 'weir queue describe'");
    } else if (isatty(STDERR_FILENO) != 0) {
        program_progress("%" PRIu64 " of %" PRIu64 " moved", *moved, task->to_move);
    }
    return *code == EXIT_CODE_OK;
}

/* A dead-letter queue: the cluster moves its messages. */
static int run_task(const struct program *program, const struct weir_queue_request *request,
                    uint64_t *moved)
{
    struct weir_queues *reply = NULL;
    int code = queue_admin(program, request, &reply);
    uint64_t id = reply != NULL ? reply->redrive : 0;
    while (reply != NULL && !program->no_wait &&
           check_task(program, &reply->queues[0], id, moved, &code)) {
        weir_queues_free(reply);
        reply = NULL;
        clock_sleep_ms(POLL_MS);
        code = queue_get(program, request->name, &reply);
    }
    program_progress_end();
    weir_queues_free(reply);
    return code;
}

int run_queue_redrive(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    bool cancels = values_text(&values, "--cancel") != NULL;
    bool is_built_in = weir_queue_kind_of(words[0]) == WEIR_QUEUE_OVER_STREAM;
    struct weir_queue_request request = {
        .action = cancels ? WEIR_QUEUE_CANCEL_REDRIVE : WEIR_QUEUE_START_REDRIVE,
        .name = words[0],
        .destination = program->to,
        .rate = (uint32_t)values_number(&values, "--rate", 1, RATE_MAX, 0)};
    values_exclusive(&values, "--cancel", "--to");
    values_exclusive(&values, "--cancel", "--rate");
    values_require(&values, !is_built_in || (!cancels && program->to == NULL && !program->no_wait),
                   "--to, --cancel and --no-wait do not apply to a queue over a stream");
    struct queue_total total = {0};
    uint64_t moved = 0;
    int code = values_finish(&values);
    if (code == EXIT_CODE_OK) {
        code =
            cancels ? queue_admin(program, &request, NULL) : queue_count(program, words[0], &total);
    }
    if (code == EXIT_CODE_OK && !cancels) {
        request.to_move = total.counts.visible;
        code = is_built_in ? restore(program, words[0], total.counts.dead, request.rate, &moved)
                           : run_task(program, &request, &moved);
    }
    bool has_count = !cancels && !program->no_wait;
    if (code == EXIT_CODE_OK && has_count && !program->json) {
        (void)printf("%" PRIu64 " moved\n", moved);
    }
    return code == EXIT_CODE_OK
               ? queue_print_outcome(program, words[0], has_count ? "moved" : NULL, moved)
               : code;
}
