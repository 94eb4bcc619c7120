/* weir queue bench. Each sender and receiver is a thread with its own connection and one call in
 * flight. A body starts with a marker and the time at which the message is due. */
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/common/signals.h"
#include "apps/cli/common/values.h"
#include "apps/cli/queue/queue.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/rng.h"

#define MARKER "bench "

enum {
    MARKER_BYTES = sizeof(MARKER) - 1,
    HEAD_BYTES = 24,
    THREADS_MAX = 256,
    POLL_MS = 500,
    CALL_BYTES_MAX = 2 * 1024 * 1024
};

struct side {
    uint64_t threads;
    uint64_t claimed, done, calls; /* messages in calls that were started, and that completed */
    uint64_t last_us;
    struct weir_producer_stats latencies;
};

struct bench {
    const struct program *program;
    const char *queue;
    uint64_t count, duration_ms, batch, size, groups, delay_ms, delayed_percent, rate;
    bool deletes;
    char id_prefix[QUEUE_ID_BYTES]; /* of a FIFO queue */
    uint64_t begin_us;

    pthread_mutex_t lock;
    struct side send, receive;
    uint64_t senders_done;
    struct weir_error error;
};

struct runner {
    struct bench *bench;
    struct weir_client *client;
    pthread_t thread;
};

/* ---- under the lock ---- */

static bool is_aborted(const struct bench *bench)
{
    return bench->error.status != WEIR_OK || signals_received() != 0;
}

static bool is_time_up(const struct bench *bench)
{
    return (clock_steady_us() - bench->begin_us) / 1000 >= bench->duration_ms;
}

static void abort_with(struct bench *bench, const struct weir_error *error)
{
    bench->error = bench->error.status == WEIR_OK ? *error : bench->error;
}

static size_t claim(const struct bench *bench, struct side *side)
{
    size_t count = min_u64(bench->batch, bench->count - side->claimed);
    side->claimed += count;
    return count;
}

static void complete(struct side *side, size_t count)
{
    side->done += count;
    side->calls++;
    side->last_us = clock_steady_us();
}

/* ---- senders ---- */

struct outgoing {
    struct weir_queue_entry entries[WEIR_QUEUE_BATCH_MAX];
    char groups[WEIR_QUEUE_BATCH_MAX][24], ids[WEIR_QUEUE_BATCH_MAX][56];
    char bodies[];
};

static void fill(const struct bench *bench, struct outgoing *out, uint64_t first, size_t count)
{
    struct rng rng;
    rng_init(&rng, first);
    uint64_t now_us = clock_read_us(CLOCK_REALTIME);
    for (size_t i = 0; i < count; i++) {
        char *body = out->bodies + i * bench->size;
        bool is_delayed = bench->delay_ms > 0 && rng_below(&rng, 100) < bench->delayed_percent;
        uint64_t delay_ms = is_delayed ? 1 + rng_below(&rng, bench->delay_ms) : 0;
        body[snprintf(body, HEAD_BYTES, MARKER "%016" PRIx64, now_us + delay_ms * 1000)] = ' ';
        if (bench->groups > 0) {
            (void)snprintf(out->groups[i], sizeof(out->groups[i]), "g%" PRIu64,
                           (first + i) % bench->groups);
        }
        if (bench->id_prefix[0] != '\0') {
            (void)snprintf(out->ids[i], sizeof(out->ids[i]), "%.32s-%" PRIu64, bench->id_prefix,
                           first + i);
        }
        out->entries[i] = (struct weir_queue_entry){.body = body,
                                                    .body_size = bench->size,
                                                    .group = out->groups[i],
                                                    .deduplication_id = out->ids[i],
                                                    .delay_ms = delay_ms};
    }
}

static void *run_sender(void *data)
{
    const struct runner *runner = data;
    struct bench *bench = runner->bench;
    struct outgoing *out = calloc(1, sizeof(*out) + bench->batch * bench->size);
    struct weir_error error = {out == NULL ? WEIR_NO_MEMORY : WEIR_OK, "out of memory"};
    struct rng rng;
    rng_init(&rng, bench->begin_us);
    for (size_t i = 0; out != NULL && i < bench->batch * bench->size; i++) {
        out->bodies[i] = (char)('a' + rng_below(&rng, 26));
    }
    (void)pthread_mutex_lock(&bench->lock);
    while (out != NULL && !is_aborted(bench) && !is_time_up(bench) &&
           bench->send.claimed < bench->count) {
        uint64_t first = bench->send.claimed;
        size_t count = claim(bench, &bench->send);
        (void)pthread_mutex_unlock(&bench->lock);
        if (bench->rate > 0) {
            uint64_t due_us = bench->begin_us + first * 1000000 / bench->rate;
            clock_sleep_ms((due_us - min_u64(due_us, clock_steady_us())) / 1000);
        }
        fill(bench, out, first, count);
        uint64_t start_us = clock_steady_us();
        enum weir_status status = weir_queue_send(runner->client, bench->queue, out->entries, count,
                                                  bench->program->timeout_ms, NULL, &error);
        (void)pthread_mutex_lock(&bench->lock);
        if (status != WEIR_OK) {
            break;
        }
        complete(&bench->send, count);
        weir_latency_count(&bench->send.latencies, (double)(bench->send.last_us - start_us) / 1000);
    }
    abort_with(bench, &error);
    bench->senders_done++;
    (void)pthread_mutex_unlock(&bench->lock);
    free(out);
    return NULL;
}

/* ---- receivers ---- */

/* 0 for a message that no benchmark has sent. */
static uint64_t due_us_of(const struct weir_queue_message *message)
{
    char digits[17] = "";
    if (message->body_size >= HEAD_BYTES && memcmp(message->body, MARKER, MARKER_BYTES) == 0) {
        memcpy(digits, message->body + MARKER_BYTES, sizeof(digits) - 1);
    }
    return strtoull(digits, NULL, 16);
}

static enum weir_status consume(const struct runner *runner, const struct weir_queue_messages *got,
                                struct weir_error *error)
{
    struct bench *bench = runner->bench;
    const struct weir_queue_receipts receipts = {
        .queue = bench->queue, .handles = got->handles, .count = got->count};
    uint64_t now_us = clock_read_us(CLOCK_REALTIME);
    uint32_t timeout_ms = bench->program->timeout_ms;
    bool has_foreign = false;
    (void)pthread_mutex_lock(&bench->lock);
    for (size_t i = 0; i < got->count; i++) {
        uint64_t due_us = due_us_of(&got->messages[i]);
        has_foreign |= due_us == 0;
        if (due_us != 0) {
            weir_latency_count(&bench->receive.latencies,
                               (double)(now_us - min_u64(now_us, due_us)) / 1000);
        }
    }
    (void)pthread_mutex_unlock(&bench->lock);
    if (has_foreign && !bench->program->force) {
        if (weir_queue_release(runner->client, &receipts, timeout_ms, NULL, error) == WEIR_OK) {
            *error = (struct weir_error){
                WEIR_IN_USE,
                "the queue has messages that are not from a benchmark; --force consumes them, too"};
        }
        return error->status;
    }
    return bench->deletes ? weir_queue_delete(runner->client, &receipts, timeout_ms, NULL, error)
                          : WEIR_OK;
}

/* Under the lock. `found_none`: of this receiver's last call. */
static bool should_receive(struct bench *bench, bool found_none)
{
    if (is_aborted(bench) || bench->receive.claimed == bench->count) {
        return false;
    }
    if (bench->senders_done < bench->send.threads) {
        return true;
    }
    if (bench->send.threads > 0 ? bench->receive.done >= bench->send.done : is_time_up(bench)) {
        return false;
    }
    if (bench->send.threads == 0 && bench->count == UINT64_MAX) {
        return !found_none || bench->duration_ms != UINT64_MAX;
    }
    uint64_t idle_ms =
        (clock_steady_us() - max_u64(bench->send.last_us, bench->receive.last_us)) / 1000;
    if (found_none && idle_ms > bench->delay_ms + bench->program->timeout_ms) {
        abort_with(bench,
                   &(struct weir_error){WEIR_TIMEOUT,
                                        "the remaining messages did not arrive within --timeout"});
    }
    return !is_aborted(bench);
}

static void *run_receiver(void *data)
{
    const struct runner *runner = data;
    struct bench *bench = runner->bench;
    struct weir_queue_receive_options options = {.wait_ms = POLL_MS};
    (void)pthread_mutex_lock(&bench->lock);
    for (size_t count = 1; should_receive(bench, count == 0);) {
        struct weir_queue_messages *got = NULL;
        struct weir_error error;
        options.max_messages = (uint32_t)claim(bench, &bench->receive);
        (void)pthread_mutex_unlock(&bench->lock);
        enum weir_status status = weir_queue_receive(runner->client, bench->queue, &options,
                                                     bench->program->timeout_ms, &got, &error);
        count = status == WEIR_OK ? got->count : 0;
        status = count > 0 ? consume(runner, got, &error) : status;
        weir_queue_messages_free(got);
        (void)pthread_mutex_lock(&bench->lock);
        bench->receive.claimed -= options.max_messages - count;
        if (status != WEIR_OK) {
            abort_with(bench, &error);
        } else if (count > 0) {
            complete(&bench->receive, count);
        }
    }
    (void)pthread_mutex_unlock(&bench->lock);
    return NULL;
}

/* ---- the command ---- */

static void print_side(const struct bench *bench, const struct side *side, const char *name,
                       const char *latency)
{
    double seconds = (double)(side->last_us - bench->begin_us) / 1e6;
    double rate = seconds > 0 ? (double)side->done / seconds : 0;
    double p50 = weir_latency_ms(&side->latencies, 0.5),
           p99 = weir_latency_ms(&side->latencies, 0.99);
    if (bench->program->json) {
        (void)printf(
            "\"%s\": {\"messages\": %" PRIu64 ", \"calls\": %" PRIu64
            ", \"seconds\": %.3f, \"per_second\": %.0f, \"p50_ms\": %.1f, \"p99_ms\": %.1f}",
            name, side->done, side->calls, seconds, rate, p50, p99);
    } else if (side->threads > 0) {
        (void)printf("%-9s %" PRIu64 " in %.1f s, %.0f per second; %s p50 %.1f ms, p99 %.1f ms\n",
                     name, side->done, seconds, rate, latency, p50, p99);
    }
}

static int read_options(struct bench *bench)
{
    struct values values = {.program = bench->program};
    bool is_fifo = weir_queue_kind_of(bench->queue) == WEIR_QUEUE_FIFO;
    bench->send.threads = values_number(&values, "--senders", 0, THREADS_MAX, 1);
    bench->receive.threads = values_number(&values, "--receivers", 0, THREADS_MAX, 1);
    bench->count = values_number(&values, "--count", 1, UINT64_MAX - 1, UINT64_MAX);
    bool needs_end = bench->count == UINT64_MAX && bench->send.threads > 0;
    bench->duration_ms =
        values_duration(&values, "--duration", QUEUE_DELAY_MS_MAX, needs_end ? 10000 : UINT64_MAX);
    bench->size = values_bytes(&values, "--size", HEAD_BYTES, WEIR_QUEUE_MESSAGE_BYTES_MAX, 1024);
    bench->batch = values_number(&values, "--batch", 1, WEIR_QUEUE_BATCH_MAX,
                                 min_u64(10, CALL_BYTES_MAX / bench->size));
    bench->groups = values_number(&values, "--groups", 1, UINT32_MAX, is_fifo ? 1000 : 0);
    bench->delay_ms = values_duration(&values, "--delay", QUEUE_DELAY_MS_MAX, 0);
    bench->delayed_percent = values_number(&values, "--delayed", 0, 100, 100);
    bench->rate = values_number(&values, "--rate", 1, 1000000000, 0);
    bench->deletes = values_text(&values, "--no-delete") == NULL;
    values_require(&values, bench->send.threads + bench->receive.threads > 0,
                   "--senders 0 --receivers 0 leaves nothing to do");
    values_require(&values, bench->batch * bench->size <= CALL_BYTES_MAX,
                   "--batch times --size must be at most 2 MiB");
    values_require(&values, bench->delay_ms > 0 || values_text(&values, "--delayed") == NULL,
                   "--delayed needs --delay");
    if (is_fifo) {
        queue_unique_prefix(bench->id_prefix);
    }
    return values_finish(&values);
}

static void run_threads(struct bench *bench, struct runner *runners, size_t count)
{
    size_t started = 0;
    (void)signals_open_pipe();
    (void)pthread_mutex_lock(&bench->lock);
    bench->begin_us = bench->send.last_us = bench->receive.last_us = clock_steady_us();
    for (; started < count; started++) {
        if (pthread_create(&runners[started].thread, NULL,
                           started < bench->send.threads ? run_sender : run_receiver,
                           &runners[started]) != 0) {
            abort_with(bench, &(struct weir_error){WEIR_NO_MEMORY, "cannot start a thread"});
            break;
        }
    }
    (void)pthread_mutex_unlock(&bench->lock);
    while (started > 0) {
        (void)pthread_join(runners[--started].thread, NULL);
    }
}

int run_queue_bench(struct program *program, const char *const *words)
{
    struct bench bench = {.program = program, .queue = words[0], .lock = PTHREAD_MUTEX_INITIALIZER};
    struct runner runners[2 * THREADS_MAX] = {0};
    int code = read_options(&bench);
    size_t count = bench.send.threads + bench.receive.threads;
    for (size_t i = 0; code == EXIT_CODE_OK && i < count; i++) {
        const struct weir_queue_query warm_up = {.type = WEIR_QUEUE_COUNTS};
        struct weir_error error;
        runners[i].bench = &bench;
        if (program_connect(program, &runners[i].client, &error) != WEIR_OK ||
            weir_queue_inspect(runners[i].client, words[0], &warm_up, program->timeout_ms, NULL,
                               &error) != WEIR_OK) {
            code = program_error(program, &error);
        }
    }
    if (code == EXIT_CODE_OK) {
        run_threads(&bench, runners, count);
        (void)fputs(program->json ? "{" : "", stdout);
        print_side(&bench, &bench.send, "sent", "call");
        (void)fputs(program->json ? ", " : "", stdout);
        print_side(&bench, &bench.receive, "received", "end to end");
        (void)fputs(program->json ? "}\n" : "", stdout);
        code = bench.error.status == WEIR_OK ? code : program_error(program, &bench.error);
    }
    for (size_t i = 0; i < count; i++) {
        weir_client_close(runners[i].client);
    }
    return code;
}
