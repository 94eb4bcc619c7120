/* The worker. Three kinds of threads share its lock:
 *
 * - the caller of weir_queue_worker_run() starts receives, and deletes, releases and renews with
 *   blocking calls. Whatever finishes during one call goes into the next. Only it frees messages;
 * - the client's thread adds received messages;
 * - the pool's threads run the handler. */
#include <semaphore.h>
#include <stdatomic.h>
#include <string.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "client/queue/call.h"
#include "client/queue/held.h"

enum {
    VISIBILITY_DEFAULT_MS = 30000,
    VISIBILITY_MAX_MS = 12 * 3600 * 1000,
    PAUSE_MS = 1000,     /* after a failed receive */
    BUSY_WAIT_MS = 1000, /* until_empty: the wait of a receive while handlers run */
};

struct weir_queue_worker {
    struct weir_client *client;
    struct weir_queue_worker_options options;
    atomic_bool stopping;
    sem_t events; /* wakes the running thread, also from signal handlers */
    struct net_mail cancel;

    pthread_mutex_t lock;
    pthread_cond_t work;
    struct held held;
    struct queue_call *receive; /* in flight */
    bool receive_is_final;      /* if it finds nothing, the queue is empty */
    enum { CANCEL_NONE, CANCEL_MAILED, CANCEL_DONE } cancel_state;
    uint64_t wanted; /* messages still to receive */
    uint64_t receive_at_ms, renew_at_ms;
    struct weir_error receive_error, fatal;
    char queue[];
};

void weir_queue_worker_stop(struct weir_queue_worker *worker)
{
    atomic_store(&worker->stopping, true);
    (void)sem_post(&worker->events);
}

/* ---- the pool ---- */

static void *run_handlers(void *data)
{
    struct weir_queue_worker *worker = data;
    (void)pthread_mutex_lock(&worker->lock);
    while (!atomic_load(&worker->stopping)) {
        struct held_message *next = held_start(&worker->held, clock_steady_ms());
        if (held_count(&worker->held, HELD_SUCCEEDED, HELD_SKIPPED) > 0) {
            (void)sem_post(&worker->events);
        }
        if (next == NULL) {
            (void)pthread_cond_wait(&worker->work, &worker->lock);
            continue;
        }
        (void)pthread_mutex_unlock(&worker->lock);
        bool succeeded = worker->options.on_message(next->message, worker->options.context);
        (void)pthread_mutex_lock(&worker->lock);
        held_finish(&worker->held, next, succeeded);
    }
    (void)sem_post(&worker->events);
    (void)pthread_mutex_unlock(&worker->lock);
    return NULL;
}

/* ---- the client's thread ---- */

static void on_received(struct weir_queue_messages *messages, const struct weir_error *error,
                        void *context)
{
    struct weir_queue_worker *worker = context;
    uint64_t now_ms = clock_steady_ms();
    (void)pthread_mutex_lock(&worker->lock);
    worker->receive = NULL;
    if (messages == NULL) {
        worker->receive_error = *error;
        worker->receive_at_ms = now_ms + PAUSE_MS;
    } else if (messages->count == 0) {
        worker->wanted = worker->receive_is_final ? 0 : worker->wanted;
        weir_queue_messages_free(messages);
    } else if (held_add(&worker->held, messages, now_ms + worker->options.visibility_ms)) {
        worker->wanted -= messages->count;
        for (size_t i = 0; i < messages->count; i++) {
            (void)pthread_cond_signal(&worker->work);
        }
    } else {
        (void)handle_error(&worker->receive_error, STATUS_NO_MEMORY, "out of memory");
        weir_queue_messages_free(messages);
    }
    (void)sem_post(&worker->events);
    (void)pthread_mutex_unlock(&worker->lock);
}

static void on_cancel(struct net_mail *mail)
{
    struct weir_queue_worker *worker = CONTAINER_OF(mail, struct weir_queue_worker, cancel);
    if (worker->receive != NULL) { /* only this thread changes it after the mail was sent */
        queue_call_cancel(worker->receive);
    }
    (void)pthread_mutex_lock(&worker->lock);
    worker->cancel_state = CANCEL_DONE;
    (void)sem_post(&worker->events);
    (void)pthread_mutex_unlock(&worker->lock);
}

/* ---- the running thread: under the lock, which it releases during calls ---- */

static void report(struct weir_queue_worker *worker, const struct weir_error *error, bool is_fatal)
{
    if (is_fatal) {
        worker->fatal = worker->fatal.status == WEIR_OK ? *error : worker->fatal;
        weir_queue_worker_stop(worker);
    } else if (worker->options.on_error != NULL) {
        (void)pthread_mutex_unlock(&worker->lock);
        worker->options.on_error(error, worker->options.context);
        (void)pthread_mutex_lock(&worker->lock);
    }
}

static void start_receive(struct weir_queue_worker *worker)
{
    const struct weir_queue_worker_options *options = &worker->options;
    size_t room = options->max_held - held_count(&worker->held, HELD_BLOCKED, HELD_RUNNING);
    if (worker->receive != NULL || room == 0 || worker->wanted == 0 ||
        clock_steady_ms() < worker->receive_at_ms) {
        return;
    }
    bool is_idle = room == options->max_held;
    worker->receive_is_final =
        options->until_empty && held_count(&worker->held, HELD_BLOCKED, HELD_SKIPPED) == 0;
    const struct weir_queue_receive_options receive = {
        .max_messages = (uint32_t)min_u64(room, worker->wanted),
        .visibility_ms = options->visibility_ms,
        .wait_ms = !options->until_empty ? WEIR_QUEUE_WAIT_MS_MAX
                   : is_idle             ? 0
                                         : BUSY_WAIT_MS,
        .no_wait = true,
    };
    worker->receive = queue_receive_new(worker->client, worker->queue, &receive);
    enum weir_status status = queue_call_start(worker->receive, options->timeout_ms,
                                               (queue_callback *)on_received, worker);
    if (status != WEIR_OK) {
        worker->receive = NULL;
        report(worker, &(struct weir_error){status, "cannot start a receive"}, true);
    }
}

/* Deletes the messages in these states if they succeeded, and otherwise sets their visibility. */
static void settle(struct weir_queue_worker *worker, enum held_state first, enum held_state last,
                   uint32_t visibility_ms)
{
    struct held_message *messages[WEIR_QUEUE_BATCH_MAX];
    const char *handles[WEIR_QUEUE_BATCH_MAX];
    size_t count = held_collect(&worker->held, first, last, messages);
    if (count == 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        handles[i] = messages[i]->message->handle;
    }
    const struct weir_queue_receipts receipts = {
        .queue = worker->queue, .handles = handles, .count = count};
    struct weir_queue_results *results = NULL;
    struct weir_error error;
    uint32_t timeout_ms = worker->options.timeout_ms;
    uint64_t hidden_until_ms = clock_steady_ms() + visibility_ms;
    (void)pthread_mutex_unlock(&worker->lock);
    enum weir_status status =
        first == HELD_SUCCEEDED
            ? weir_queue_delete(worker->client, &receipts, timeout_ms, &results, &error)
            : weir_queue_extend(worker->client, &receipts, visibility_ms, timeout_ms, &results,
                                &error);
    (void)pthread_mutex_lock(&worker->lock);
    if (status != WEIR_OK) {
        report(worker, &error, !queue_is_transient((enum status)status));
    }
    for (size_t i = 0; results != NULL && i < count; i++) {
        const struct weir_queue_result *result = &results->results[i];
        bool was_ours = messages[i]->hidden_until_ms != 0;
        messages[i]->hidden_until_ms = result->status == WEIR_OK ? hidden_until_ms : 0;
        if (result->status != WEIR_OK && was_ours) {
            (void)handle_error(&error, (enum status)result->status, "message %s: %s",
                               messages[i]->message->id, result->error);
            report(worker, &error, false);
        }
    }
    for (size_t i = 0; first >= HELD_SUCCEEDED && i < count; i++) {
        weir_queue_messages_free(held_remove(&worker->held, messages[i]));
    }
    weir_queue_results_free(results);
    (void)sem_post(&worker->events);
}

/* Returns false when the worker has finished. */
static bool step(struct weir_queue_worker *worker)
{
    const struct weir_queue_worker_options *options = &worker->options;
    struct weir_error error = worker->receive_error;
    worker->receive_error.status = WEIR_OK;
    if (error.status != WEIR_OK && error.status != WEIR_CANCELLED) {
        bool may_pass = error.status == WEIR_LIMIT || queue_is_transient((enum status)error.status);
        report(worker, &error, !may_pass || options->until_empty);
    }
    if (!atomic_load(&worker->stopping)) {
        start_receive(worker);
    } else {
        if (worker->cancel_state == CANCEL_NONE) {
            worker->cancel_state = CANCEL_MAILED;
            net_mailbox_send(worker->client->mailbox, &worker->cancel);
        }
        held_skip_ready(&worker->held);
    }
    if (clock_steady_ms() >= worker->renew_at_ms) {
        worker->renew_at_ms = clock_steady_ms() + options->visibility_ms / 3;
        settle(worker, HELD_BLOCKED, HELD_RUNNING, options->visibility_ms);
    }
    settle(worker, HELD_SUCCEEDED, HELD_SUCCEEDED, 0);
    settle(worker, HELD_SKIPPED, HELD_SKIPPED, 0);
    /* A failed message blocks its FIFO group until those behind it are released. */
    if (worker->held.counts[HELD_SKIPPED] == 0) {
        settle(worker, HELD_FAILED, HELD_FAILED, options->retry_delay_ms);
    }
    bool is_idle =
        worker->receive == NULL && held_count(&worker->held, HELD_BLOCKED, HELD_SKIPPED) == 0;
    if (is_idle && worker->wanted == 0 && worker->cancel_state == CANCEL_NONE) {
        weir_queue_worker_stop(worker);
    }
    return !is_idle || worker->cancel_state != CANCEL_DONE;
}

static void wait_for_event(struct weir_queue_worker *worker)
{
    uint64_t until_ms = worker->renew_at_ms;
    if (worker->receive == NULL) { /* it may be pausing */
        until_ms = min_u64(until_ms, clock_steady_ms() + PAUSE_MS);
    }
    const struct timespec until = clock_timespec(until_ms * 1000);
    (void)pthread_mutex_unlock(&worker->lock);
    (void)sem_clockwait(&worker->events, CLOCK_MONOTONIC, &until);
    while (sem_trywait(&worker->events) == 0) {
    }
    (void)pthread_mutex_lock(&worker->lock);
}

enum weir_status weir_queue_worker_run(struct weir_queue_worker *worker, struct weir_error *error)
{
    pthread_t threads[WEIR_QUEUE_BATCH_MAX];
    size_t started = 0;
    if (handle_check_blocking(worker->client, error) != WEIR_OK) {
        return WEIR_INVALID;
    }
    while (started < worker->options.threads &&
           pthread_create(&threads[started], NULL, run_handlers, worker) == 0) {
        started++;
    }
    (void)pthread_mutex_lock(&worker->lock);
    if (started < worker->options.threads) {
        report(worker, &(struct weir_error){WEIR_NO_MEMORY, "cannot start a thread"}, true);
    }
    while (step(worker)) {
        wait_for_event(worker);
    }
    (void)pthread_cond_broadcast(&worker->work);
    (void)pthread_mutex_unlock(&worker->lock);
    while (started > 0) {
        (void)pthread_join(threads[--started], NULL);
    }
    if (worker->fatal.status != WEIR_OK && error != NULL) {
        *error = worker->fatal;
    }
    return worker->fatal.status;
}

enum weir_status weir_queue_worker_open(struct weir_client *client, const char *queue,
                                        const struct weir_queue_worker_options *options,
                                        struct weir_queue_worker **out, struct weir_error *error)
{
    struct weir_queue_worker_options own = *options;
    own.threads = own.threads == 0 ? 1 : own.threads;
    own.max_held = own.max_held == 0 ? own.threads : own.max_held;
    own.visibility_ms = own.visibility_ms == 0 ? VISIBILITY_DEFAULT_MS : own.visibility_ms;
    if (own.on_message == NULL || own.threads > own.max_held ||
        own.max_held > WEIR_QUEUE_BATCH_MAX) {
        return handle_error(error, STATUS_INVALID,
                            "a worker needs on_message, and threads <= max_held <= %d",
                            WEIR_QUEUE_BATCH_MAX);
    }
    if (own.visibility_ms < 1000 || own.visibility_ms > VISIBILITY_MAX_MS ||
        own.retry_delay_ms > VISIBILITY_MAX_MS) {
        return handle_error(
            error, STATUS_INVALID,
            "a worker's visibility timeout must be 1s to 12h, its retry delay at most 12h");
    }
    struct weir_queue_worker *worker = calloc(1, sizeof(*worker) + strlen(queue) + 1);
    if (worker == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    memcpy(worker->queue, queue, strlen(queue) + 1);
    worker->client = client;
    worker->options = own;
    worker->wanted = own.limit == 0 ? UINT64_MAX : own.limit;
    worker->cancel.run = on_cancel;
    held_init(&worker->held, weir_queue_kind_of(queue) == WEIR_QUEUE_FIFO);
    (void)sem_init(&worker->events, 0, 0);
    (void)pthread_mutex_init(&worker->lock, NULL);
    (void)pthread_cond_init(&worker->work, NULL);
    *out = worker;
    return WEIR_OK;
}

void weir_queue_worker_close(struct weir_queue_worker *worker)
{
    if (worker != NULL) {
        (void)pthread_cond_destroy(&worker->work);
        (void)pthread_mutex_destroy(&worker->lock);
        (void)sem_destroy(&worker->events);
        free(worker);
    }
}
