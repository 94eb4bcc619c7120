/* Runs callbacks: on threads of ours, in weir_consumer_poll(), or where the caller says. A lease
 * has at most one job, so one shard is never on two threads. */
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "client/consumer/consumer.h"
#include "client/reader/mutant.h"

enum status consumer_pool_init(struct weir_consumer *consumer)
{
    list_init(&consumer->jobs);
    list_init(&consumer->resumed);
    consumer->thread_ids = calloc(consumer->threads_max + 1, sizeof(*consumer->thread_ids));
    if (consumer->thread_ids == NULL) {
        return STATUS_NO_MEMORY;
    }
    CHECK(pthread_mutex_init(&consumer->lock, NULL) == 0);
    CHECK(pthread_cond_init(&consumer->news, NULL) == 0);
    CHECK(pthread_cond_init(&consumer->over, NULL) == 0);
    return STATUS_OK;
}

void consumer_pool_release(struct weir_consumer *consumer)
{
    for (uint32_t i = 0; i < consumer->threads; i++) {
        (void)pthread_join(consumer->thread_ids[i], NULL);
    }
    free(consumer->thread_ids);
    (void)pthread_cond_destroy(&consumer->news);
    (void)pthread_cond_destroy(&consumer->over);
    (void)pthread_mutex_destroy(&consumer->lock);
}

/* ---- the processing thread ---- */

bool consumer_begin_job(struct weir_lease *lease)
{
    struct weir_consumer *consumer = lease->consumer;
    if (lease->is_declined || lease->begun_ms != 0) {
        return !lease->is_declined;
    }
    (void)pthread_mutex_lock(&consumer->lock);
    uint64_t now = clock_steady_ms();
    lease->is_declined = !core_may_begin(&consumer->core, &lease->core, lease->kind, now) &&
                         !MUTANT_IS(CONSUMER_MUTANT_BEGINS_WHAT_IS_QUEUED);
    if (!lease->is_declined) {
        consumer->begun_ms = lease->begun_ms = now;
        consumer->is_starved = false;
        lease->is_initialising = lease->kind == JOB_INITIALISED;
        lease->seen = lease->kind <= JOB_ENDED ? lease->job_end : lease->seen;
    }
    if (!lease->is_declined && lease->kind == JOB_RECORDS) {
        consumer->counters.records += lease->delivery.count;
        consumer->counters.bytes += lease->delivery_bytes;
    }
    (void)pthread_mutex_unlock(&consumer->lock);
    return !lease->is_declined;
}

static enum weir_processed call_program(struct weir_lease *lease)
{
    const struct weir_processor *p = &lease->consumer->processor;
    enum weir_shutdown why = lease->hand_over ? WEIR_HAND_OVER : WEIR_STOPPING;
    switch (lease->kind) {
    case JOB_INITIALISED:
        return p->initialised != NULL ? p->initialised(lease, &lease->start, p->context)
                                      : WEIR_PROCESSED;
    case JOB_RECORDS:
        return p->records(lease, &lease->delivery, p->context);
    case JOB_ENDED:
        return p->ended != NULL ? p->ended(lease, p->context) : WEIR_PROCESSED;
    case JOB_SHUTDOWN:
        if (p->shutdown != NULL) {
            p->shutdown(lease, why, p->context);
        }
        return WEIR_PROCESSED;
    case JOB_LOST:
        if (p->lost != NULL) {
            p->lost(lease, p->context);
        }
        return WEIR_PROCESSED;
    case JOB_CLOSED:
        if (p->closed != NULL) {
            p->closed(lease, p->context);
        }
        return WEIR_PROCESSED;
    case JOB_NONE:
    default:
        CHECK(false); /* a job without a callback */
    }
    return WEIR_PROCESSED;
}

static void on_processed(struct net_mail *mail)
{
    struct weir_lease *lease = CONTAINER_OF(mail, struct weir_lease, processed);
    struct weir_consumer *consumer = lease->consumer;
    lease_processed(lease);
    consumer_pump(consumer);
}

static void run_job(void *data)
{
    struct weir_lease *lease = data;
    struct weir_consumer *consumer = lease->consumer;
    lease->good = !consumer_begin_job(lease) || call_program(lease) == WEIR_PROCESSED;
    lease->took_ms = clock_steady_ms() - lease->begun_ms;
    if (lease->kind == JOB_INITIALISED) {
        (void)pthread_mutex_lock(&consumer->lock);
        lease->is_initialising = false;
        (void)pthread_mutex_unlock(&consumer->lock);
    }
    if (!lease->good) {
        lease->is_dead_letter = lease_send_dead_letter(lease);
        (void)pthread_mutex_lock(&consumer->lock);
        consumer->counters.failures++;
        lease->seen = (struct mark){.kind = MARK_OLDEST};
        (void)pthread_mutex_unlock(&consumer->lock);
    }
    lease->processed.run = on_processed;
    net_mailbox_send(consumer->client->mailbox, &lease->processed);
}

/* ---- the queue ---- */

/* Under the lock. NULL: none. */
static struct weir_lease *next_job(struct weir_consumer *consumer)
{
    if (list_empty(&consumer->jobs)) {
        return NULL;
    }
    consumer->jobs_waiting--;
    return CONTAINER_OF(list_pop(&consumer->jobs), struct weir_lease, job);
}

static void *thread_main(void *data)
{
    struct weir_consumer *consumer = data;
    (void)pthread_mutex_lock(&consumer->lock);
    for (;;) {
        struct weir_lease *lease = next_job(consumer);
        if (lease != NULL) {
            (void)pthread_mutex_unlock(&consumer->lock);
            run_job(lease);
            (void)pthread_mutex_lock(&consumer->lock);
        } else if (consumer->quit) {
            break;
        } else {
            consumer->idle++;
            (void)pthread_cond_wait(&consumer->news, &consumer->lock);
            consumer->idle--;
        }
    }
    (void)pthread_mutex_unlock(&consumer->lock);
    return NULL;
}

/* Under the lock: one more when all are busy. */
static void grow(struct weir_consumer *consumer)
{
    if (consumer->jobs_waiting <= consumer->idle || consumer->threads == consumer->threads_max) {
        return;
    }
    pthread_t *id = &consumer->thread_ids[consumer->threads];
    if (pthread_create(id, NULL, thread_main, consumer) == 0) {
        consumer->threads++;
    } else {
        CHECK(consumer->threads > 0); /* those that there are do the work, later */
    }
}

void consumer_run(struct weir_lease *lease)
{
    struct weir_consumer *consumer = lease->consumer;
    if (consumer->execute != NULL) {
        consumer->execute(run_job, lease, consumer->execute_context);
        return;
    }
    (void)pthread_mutex_lock(&consumer->lock);
    /* The end of a lease goes first: a hand-over and a stop have a time limit. */
    list_push(lease->kind >= JOB_SHUTDOWN ? consumer->jobs.next : &consumer->jobs, &lease->job);
    consumer->jobs_waiting++;
    if (!consumer->poll) {
        grow(consumer);
    }
    (void)pthread_cond_signal(&consumer->news);
    (void)pthread_mutex_unlock(&consumer->lock);
}

bool consumer_unqueue_job(struct weir_lease *lease)
{
    struct weir_consumer *consumer = lease->consumer;
    (void)pthread_mutex_lock(&consumer->lock);
    bool is_queued = !list_empty(&lease->job);
    list_remove(&lease->job);
    consumer->jobs_waiting -= is_queued;
    (void)pthread_mutex_unlock(&consumer->lock);
    return is_queued;
}

enum weir_status weir_consumer_poll(struct weir_consumer *consumer, uint32_t wait_ms)
{
    if (handle_is_inherited(consumer->client)) {
        return WEIR_CLOSING;
    }
    const struct timespec end = clock_after_ms(wait_ms);
    bool in_time = wait_ms > 0;
    for (bool has_called = false; !has_called;) {
        (void)pthread_mutex_lock(&consumer->lock);
        struct weir_lease *lease = next_job(consumer);
        while (lease == NULL && !consumer->quit && in_time) {
            in_time = clock_wait(&consumer->news, &consumer->lock, end);
            lease = next_job(consumer);
        }
        bool quit = consumer->quit;
        (void)pthread_mutex_unlock(&consumer->lock);
        if (lease == NULL) {
            return quit ? WEIR_CLOSING : WEIR_TIMEOUT;
        }
        has_called = consumer_begin_job(lease);
        run_job(lease);
    }
    return WEIR_OK;
}
