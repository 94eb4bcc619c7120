/* Runs the worker's core (worker_core.h). Three kinds of threads share its lock:
 *
 * - the caller of weir_queue_worker_run() starts receives, and deletes, releases and renews with
 *   blocking calls. Whatever finishes during one call goes into the next;
 * - the client's thread adds received messages;
 * - the pool's threads run the handler. */
#include <semaphore.h>
#include <stdatomic.h>
#include <string.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "client/queue/call.h"
#include "client/queue/worker_core.h"

enum {
    VISIBILITY_DEFAULT_MS = 30000,
    VISIBILITY_MAX_MS = 12 * 3600 * 1000,
};

struct weir_queue_worker {
    struct weir_client *client;
    atomic_bool stopping;
    sem_t events; /* wakes the running thread, also from signal handlers */
    struct net_mail end_wait;

    pthread_mutex_t lock;
    pthread_cond_t work; /* a message may be ready; whoever takes one passes the signal on */
    struct worker_core core;
    struct queue_call *receive; /* in flight */
    enum { END_WAIT_NONE, END_WAIT_MAILED, END_WAIT_DONE } end_wait_state;
    char queue[];
};

void weir_queue_worker_stop(struct weir_queue_worker *worker)
{
    atomic_store(&worker->stopping, true);
    (void)sem_post(&worker->events);
}

static struct call_failure failure_of(const struct weir_error *error)
{
    return (struct call_failure){*error, queue_is_transient((enum status)error->status)};
}

/* Under the lock. */
static void offer_work(struct weir_queue_worker *worker)
{
    if (worker->core.held.counts[HELD_READY] > 0) {
        (void)pthread_cond_signal(&worker->work);
    }
}

/* ---- the pool ---- */

static void *run_handlers(void *data)
{
    struct weir_queue_worker *worker = data;
    const struct weir_queue_worker_options *options = &worker->core.options;
    (void)pthread_mutex_lock(&worker->lock);
    while (!atomic_load(&worker->stopping)) {
        struct held_message *next = worker_core_start(&worker->core, clock_steady_ms());
        if (next == NULL) {
            (void)pthread_cond_wait(&worker->work, &worker->lock);
            continue;
        }
        offer_work(worker);
        (void)pthread_mutex_unlock(&worker->lock);
        bool succeeded = options->on_message(next->message, options->context);
        (void)pthread_mutex_lock(&worker->lock);
        worker_core_finish(&worker->core, next, succeeded);
        (void)sem_post(&worker->events);
    }
    (void)pthread_mutex_unlock(&worker->lock);
    return NULL;
}

/* ---- the client's thread ---- */

static void on_received(struct weir_queue_messages *messages, const struct weir_error *error,
                        void *context)
{
    struct weir_queue_worker *worker = context;
    (void)pthread_mutex_lock(&worker->lock);
    if (messages != NULL) {
        worker_core_received(&worker->core, clock_steady_ms(), worker->receive->sent_ms, messages);
    } else {
        const struct call_failure failure = failure_of(error);
        worker_core_receive_failed(&worker->core, clock_steady_ms(), &failure);
    }
    worker->receive = NULL;
    offer_work(worker);
    (void)sem_post(&worker->events);
    (void)pthread_mutex_unlock(&worker->lock);
}

static void on_end_wait(struct net_mail *mail)
{
    struct weir_queue_worker *worker = CONTAINER_OF(mail, struct weir_queue_worker, end_wait);
    if (worker->receive != NULL) { /* only this thread changes it after the mail was sent */
        queue_call_end_wait(worker->receive);
    }
    (void)pthread_mutex_lock(&worker->lock);
    worker->end_wait_state = END_WAIT_DONE;
    (void)sem_post(&worker->events);
    (void)pthread_mutex_unlock(&worker->lock);
}

/* ---- the running thread: under the lock, which it releases during calls ---- */

static void start_receive(struct weir_queue_worker *worker,
                          const struct weir_queue_receive_options *options)
{
    worker->receive = queue_receive_new(worker->client, worker->queue, options);
    enum weir_status status = queue_call_start(worker->receive, worker->core.options.timeout_ms,
                                               (queue_callback *)on_received, worker);
    if (status != WEIR_OK) {
        worker->receive = NULL;
        worker_core_receive_failed(
            &worker->core, clock_steady_ms(),
            &(struct call_failure){.error = {status, "cannot start a receive"}});
    }
}

static void settle(struct weir_queue_worker *worker, const struct settlement *settlement)
{
    const char *handles[WEIR_QUEUE_BATCH_MAX];
    for (size_t i = 0; i < settlement->count; i++) {
        handles[i] = settlement->messages[i]->message->handle;
    }
    const struct weir_queue_receipts receipts = {
        .queue = worker->queue, .handles = handles, .count = settlement->count};
    struct weir_queue_results *results = NULL;
    struct weir_error error;
    uint32_t timeout_ms = worker->core.options.timeout_ms;
    (void)pthread_mutex_unlock(&worker->lock);
    enum weir_status status =
        settlement->kind == SETTLE_DELETE
            ? weir_queue_delete(worker->client, &receipts, timeout_ms, &results, &error)
            : queue_results_wait(queue_visibility_new(worker->client, &receipts,
                                                      settlement->visibility_ms,
                                                      settlement->kind == SETTLE_RETURN),
                                 timeout_ms, &results, &error);
    (void)pthread_mutex_lock(&worker->lock);
    if (status == WEIR_OK) {
        worker_core_settled(&worker->core, clock_steady_ms(), results->results);
    } else {
        const struct call_failure failure = failure_of(&error);
        worker_core_settle_failed(&worker->core, &failure);
    }
    weir_queue_results_free(results);
    offer_work(worker);
}

static void report(struct weir_queue_worker *worker, const struct weir_error *error)
{
    const struct weir_queue_worker_options *options = &worker->core.options;
    (void)pthread_mutex_unlock(&worker->lock);
    client_log(TRACE_WARNING, "queue", "%s", error->text);
    if (options->on_error != NULL) {
        options->on_error(error, options->context);
    }
    (void)pthread_mutex_lock(&worker->lock);
}

static void wait_for_event(struct weir_queue_worker *worker)
{
    uint64_t until_ms =
        min_u64(worker_core_wake_ms(&worker->core), clock_steady_ms() + VISIBILITY_MAX_MS);
    const struct timespec until = clock_timespec(until_ms * 1000);
    (void)pthread_mutex_unlock(&worker->lock);
    (void)sem_clockwait(&worker->events, CLOCK_MONOTONIC, &until);
    while (sem_trywait(&worker->events) == 0) {
    }
    (void)pthread_mutex_lock(&worker->lock);
}

/* Does the next thing, or waits for one. */
static void step(struct weir_queue_worker *worker)
{
    struct worker_core *core = &worker->core;
    struct weir_queue_receive_options receive;
    struct weir_error error;
    if (!core->is_stopping && atomic_load(&worker->stopping)) {
        worker_core_stop(core, NULL);
    } else if (core->is_stopping && worker->end_wait_state == END_WAIT_NONE) {
        worker->end_wait_state = END_WAIT_MAILED;
        net_mailbox_send(worker->client->mailbox, &worker->end_wait);
    } else if (worker_core_take_error(core, &error)) {
        report(worker, &error);
    } else if (worker_core_next_receive(core, clock_steady_ms(), &receive)) {
        start_receive(worker, &receive);
    } else if (worker_core_next_settlement(core, clock_steady_ms()) != NULL) {
        settle(worker, &core->settlement);
    } else {
        wait_for_event(worker);
    }
}

enum weir_status weir_queue_worker_run(struct weir_queue_worker *worker, struct weir_error *error)
{
    pthread_t threads[WEIR_QUEUE_BATCH_MAX];
    size_t started = 0;
    if (handle_check_blocking(worker->client, error) != WEIR_OK) {
        return WEIR_INVALID;
    }
    while (started < worker->core.options.threads &&
           pthread_create(&threads[started], NULL, run_handlers, worker) == 0) {
        started++;
    }
    (void)pthread_mutex_lock(&worker->lock);
    if (started < worker->core.options.threads) {
        worker_core_stop(&worker->core,
                         &(struct weir_error){WEIR_NO_MEMORY, "cannot start a thread"});
    }
    while (!worker_core_is_done(&worker->core) || worker->end_wait_state == END_WAIT_MAILED) {
        step(worker);
    }
    atomic_store(&worker->stopping, true);
    (void)pthread_cond_broadcast(&worker->work);
    (void)pthread_mutex_unlock(&worker->lock);
    while (started > 0) {
        (void)pthread_join(threads[--started], NULL);
    }
    if (worker->core.fatal.status != WEIR_OK && error != NULL) {
        *error = worker->core.fatal;
    }
    return worker->core.fatal.status;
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
    worker->end_wait.run = on_end_wait;
    worker_core_init(&worker->core, &own, weir_queue_kind_of(queue) == WEIR_QUEUE_FIFO);
    (void)sem_init(&worker->events, 0, 0);
    (void)pthread_mutex_init(&worker->lock, NULL);
    (void)pthread_cond_init(&worker->work, NULL);
    *out = worker;
    return WEIR_OK;
}

void weir_queue_worker_close(struct weir_queue_worker *worker)
{
    if (worker != NULL && !handle_is_inherited(worker->client)) {
        (void)pthread_cond_destroy(&worker->work);
        (void)pthread_mutex_destroy(&worker->lock);
        (void)sem_destroy(&worker->events);
        free(worker);
    }
}
