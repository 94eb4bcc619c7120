/* Puts whose outcome is asked for later. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "client/producer/producer.h"

/* Of two owners, the caller and the acknowledgement: the last one frees it. */
struct weir_future {
    const struct weir_client *client; /* whose thread must not wait; it may be closed */
    uint32_t forks;                   /* host_forks() */
    pthread_mutex_t lock;
    pthread_cond_t over;
    unsigned owners;
    bool done;
    struct weir_ack ack;
    struct weir_attempt history[WEIR_ATTEMPTS_KEPT];
    char text[224];
};

static void disown(struct weir_future *future)
{
    (void)pthread_mutex_lock(&future->lock);
    bool last = --future->owners == 0;
    (void)pthread_mutex_unlock(&future->lock);
    if (last) {
        (void)pthread_cond_destroy(&future->over);
        (void)pthread_mutex_destroy(&future->lock);
        free(future);
    }
}

static void future_acked(const struct weir_ack *ack, void *context)
{
    struct weir_future *future = context;
    (void)pthread_mutex_lock(&future->lock);
    future->ack = *ack;
    for (uint32_t i = 0; i < ack->attempts_kept; i++) {
        future->history[i] = ack->history[i];
    }
    future->ack.history = future->history;
    if (ack->text != NULL) {
        (void)snprintf(future->text, sizeof(future->text), "%s", ack->text);
        future->ack.text = future->text;
    }
    future->done = true;
    (void)pthread_cond_broadcast(&future->over);
    (void)pthread_mutex_unlock(&future->lock);
    disown(future);
}

enum weir_status weir_put_future(struct weir_producer *producer, const struct weir_record *record,
                                 struct weir_future **out)
{
    if (!producer->client->own_thread) {
        return WEIR_INVALID;
    }
    struct weir_future *future = calloc(1, sizeof(*future));
    if (future == NULL) {
        return WEIR_NO_MEMORY;
    }
    CHECK(pthread_mutex_init(&future->lock, NULL) == 0);
    CHECK(pthread_cond_init(&future->over, NULL) == 0);
    future->client = producer->client;
    future->forks = host_forks();
    future->owners = 2;
    struct weir_record waited = *record;
    waited.context = future;
    enum weir_status status = weir_put(producer, &waited, future_acked);
    if (status != WEIR_OK) {
        future->owners = 1;
        disown(future);
        return status;
    }
    *out = future;
    return WEIR_OK;
}

enum weir_status weir_future_wait(struct weir_future *future, uint32_t timeout_ms,
                                  struct weir_ack *out)
{
    if (future->forks != host_forks() || (timeout_ms > 0 && handle_is_own_thread(future->client))) {
        return WEIR_INVALID;
    }
    const struct timespec until = clock_after_ms(timeout_ms);
    (void)pthread_mutex_lock(&future->lock);
    while (!future->done && timeout_ms > 0 && clock_wait(&future->over, &future->lock, until)) {
    }
    bool done = future->done;
    if (done) {
        *out = future->ack;
    }
    (void)pthread_mutex_unlock(&future->lock);
    return done ? WEIR_OK : WEIR_TIMEOUT;
}

void weir_future_free(struct weir_future *future)
{
    if (future != NULL && future->forks == host_forks()) {
        disown(future);
    }
}
