/* A delivery from a queue to a function.
 *
 * Each slot is a thread that receives a batch and processes it (messages.h) under the plan of that
 * moment. Idle slots take turns, so one long poll is open, and a new slot starts when none is idle. A
 * further thread renews the visibility of the batches and reads the queue's backlog. */
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/function/messages.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "client/queue/on_behalf.h"

enum {
    RENEW_MS = MESSAGES_HELD_MS / 3,
    WAIT_MS = 2000, /* of a long poll, and so of stopping */
    CALL_MS = 10000,
    TICK_MS = 2000,
    STEP_MS = 50,
    GATHER_STEP_MS = 250,
    EXPIRY_MARGIN_MS = 60000,
    RETENTION_KEPT_MS = 10000,
    STREAM_RETENTION_MIN_MS = 3600000, /* it is set in hours */
    PAUSE_MS = 100,                    /* between batches during an outage */
    QUICK_RECEIVES = 10,               /* of a message that fails, before its slot pauses too */
    SCALE_MIN = 5,                     /* Lambda's first concurrency, and its increase per second */
    BATCHES_PER_INVOCATION = 4,        /* held at most, with those that wait for their counts */
    HOLD_SHOWN_MS = 45000, /* longer than the pause between two tries of a held message */
    DRAIN_MS = 20000,      /* for invocations that run when the worker stops */
};

struct slot {
    struct poller *poller;
    pthread_t thread;
    pthread_mutex_t lock; /* held during a renewal, so that none follows the batch's release */
    const struct message_batch *batch;
    uint64_t renew_at_ms;
};

struct poller {
    struct delivery *delivery;
    char queue[SPEC_NAME_BYTES];
    atomic_bool stopping, aborting;
    atomic_uint running, busy; /* slots; those with a batch */
    atomic_uint invoking;      /* busy slots that count against the concurrency */
    atomic_uint scale;         /* the concurrency of a plan that scales */
    atomic_bool has_trouble, is_outage;
    atomic_ullong held_until_ms;  /* steady; until then, successes of other groups end no trouble */
    atomic_ullong awaited_ticket; /* nothing is invoked until these counts are stored */
    pthread_mutex_t room_lock;
    pthread_cond_t room;  /* `busy` or `invoking` has fallen */
    pthread_mutex_t turn; /* to receive */
    uint64_t empty_at_ms; /* with `turn`: when the queue was last seen without visible messages */
    uint64_t retention_ms, retention_stale_at_ms; /* with `turn`: the queue's; 0: unknown */
    pthread_t renewer;
    struct suspects suspects;
    atomic_uint slot_count; /* rises with `turn` */
    struct slot slots[SPEC_CONCURRENCY_MAX];
};

static void note_failure(struct poller *poller, const char *why)
{
    worker_suspect(poller->delivery->worker->process, poller->delivery->id, poller->delivery->name);
    poller->has_trouble = true;
    poller->delivery->worker->failures++;
    delivery_block(poller->delivery, why);
}

static void note_success(struct poller *poller)
{
    if (atomic_exchange(&poller->has_trouble, false)) {
        delivery_block(poller->delivery, "");
    }
}

/* Kept for the caller. */
static struct plan *newest_plan(struct poller *poller)
{
    (void)pthread_mutex_lock(&poller->delivery->lock);
    struct plan *plan = plan_keep(poller->delivery->plan);
    (void)pthread_mutex_unlock(&poller->delivery->lock);
    return plan;
}

static bool is_cut_off(struct poller *poller, uint32_t wait_ms)
{
    return !worker_count_wait(poller->delivery->worker->process, poller->awaited_ticket, wait_ms);
}

/* ---- a batch ---- */

/* `slots` is `busy` or `invoking`. */
static void make_room(struct poller *poller, atomic_uint *slots)
{
    (void)pthread_mutex_lock(&poller->room_lock);
    (*slots)--;
    (void)pthread_cond_signal(&poller->room);
    (void)pthread_mutex_unlock(&poller->room_lock);
}

static void set_batch(struct slot *slot, const struct message_batch *batch)
{
    (void)pthread_mutex_lock(&slot->lock);
    slot->batch = batch;
    slot->renew_at_ms = clock_steady_ms() + RENEW_MS;
    (void)pthread_mutex_unlock(&slot->lock);
}

/* As in Lambda, errors scale a mapping down unless it reports the failures of single messages. */
static void note_batch(struct poller *poller, const struct message_batch *batch)
{
    bool has_failed = batch->error.text[0] != '\0';
    if (!has_failed && batch->spent_count == batch->received->count) {
        return; /* it says nothing about the function */
    }
    unsigned scale = poller->scale;
    poller->is_outage = batch->is_outage;
    if (scale > SCALE_MIN &&
        (batch->is_outage || (has_failed && batch->plan->spec.whole_batches))) {
        poller->scale = scale - 1;
    }
    if (batch->holds_group) {
        poller->held_until_ms = clock_steady_ms() + HOLD_SHOWN_MS + batch->plan->spec.interval_ms;
    }
    if (has_failed) {
        note_failure(poller, batch->error.text);
    } else if (clock_steady_ms() >= poller->held_until_ms) {
        note_success(poller);
    }
}

/* After a success, the next invocation overlaps with the count and the delete. After a failure it
 * waits, because the failure may lower the rate. */
static void process_batch(struct slot *slot, struct sink *sink,
                          const struct weir_queue_messages *received)
{
    struct poller *poller = slot->poller;
    struct plan *plan = newest_plan(poller);
    struct message_batch batch = {.delivery = poller->delivery,
                                  .plan = plan,
                                  .suspects = &poller->suspects,
                                  .received = received,
                                  .received_ms = clock_steady_ms()};
    bool has_succeeded = false;
    if (!poller->stopping && !is_cut_off(poller, 0)) {
        set_batch(slot, &batch);
        messages_invoke(&batch, sink, &poller->aborting);
        has_succeeded = !batch.is_outage && batch.failure_count == 0;
        if (has_succeeded) {
            make_room(poller, &poller->invoking);
        }
        messages_count(&batch, &poller->aborting);
        set_batch(slot, NULL);
    }
    if (batch.is_cut_off) {
        poller->awaited_ticket = worker_counts_flush(poller->delivery->worker->process);
    }
    messages_settle(&batch);
    note_batch(poller, &batch);
    plan_drop(plan);
    if (batch.failure_count == received->count &&
        received->messages[0].receive_count > QUICK_RECEIVES) {
        clock_sleep_ms(PAUSE_MS); /* a visibility timeout of 0 must not make it spin */
    }
    if (!has_succeeded) {
        make_room(poller, &poller->invoking);
    }
}

/* ---- the threads ---- */

/* With `turn`. Also true while the retention is unknown. */
static bool expires_soon(struct poller *poller, uint64_t sent_ms)
{
    const struct weir_queue_request request = {.action = WEIR_QUEUE_GET, .name = poller->queue};
    struct weir_queues *found = NULL;
    if (clock_steady_ms() >= poller->retention_stale_at_ms) {
        if (weir_queue_admin(poller->delivery->worker->client, &request, TICK_MS, &found, NULL) ==
            WEIR_OK) {
            poller->retention_ms = found->queues[0].kind == WEIR_QUEUE_OVER_STREAM
                                       ? STREAM_RETENTION_MIN_MS
                                       : found->queues[0].settings.retention_s * UINT64_C(1000);
            weir_queues_free(found);
        }
        poller->retention_stale_at_ms = clock_steady_ms() + RETENTION_KEPT_MS;
    }
    uint64_t margin_ms = min_u64(poller->retention_ms / 2, EXPIRY_MARGIN_MS);
    return clock_unix_ms() + margin_ms >= sent_ms + poller->retention_ms;
}

/* Whether to wait for a fuller batch. Messages wait in the queue, where that costs no receive. */
static bool is_gathering(struct poller *poller, const struct spec *spec)
{
    const struct weir_queue_query query = {.type = WEIR_QUEUE_COUNTS};
    struct weir_queue_view *view = NULL;
    if (spec->interval_ms == 0 || weir_queue_inspect(poller->delivery->worker->client, spec->source,
                                                     &query, TICK_MS, &view, NULL) != WEIR_OK) {
        return false;
    }
    uint64_t visible = view->counts.visible, now_ms = clock_steady_ms();
    uint64_t oldest_ms = view->counts.oldest_ms;
    weir_queue_view_free(view);
    if (visible == 0 || poller->empty_at_ms == 0) {
        poller->empty_at_ms = now_ms;
    }
    return visible < spec->batch && now_ms < poller->empty_at_ms + spec->interval_ms &&
           (visible == 0 || oldest_ms == 0 || !expires_soon(poller, oldest_ms));
}

static uint64_t concurrency_of(const struct poller *poller, const struct plan *plan)
{
    return min_u64(plan->spec.concurrency, plan->scales ? poller->scale : UINT64_MAX);
}

static bool wait_for_room(struct poller *poller, const struct plan *plan)
{
    bool has_memory = !memory_is_short(poller->delivery);
    (void)pthread_mutex_lock(&poller->room_lock);
    uint64_t concurrency = concurrency_of(poller, plan);
    bool has_room = has_memory && poller->invoking < concurrency &&
                    poller->busy < concurrency * BATCHES_PER_INVOCATION;
    if (!has_room) {
        (void)clock_wait(&poller->room, &poller->room_lock, clock_after_ms(STEP_MS));
    }
    (void)pthread_mutex_unlock(&poller->room_lock);
    return has_room;
}

/* NULL: it has waited a little instead. */
static struct weir_queue_messages *receive(struct poller *poller, const struct plan *plan)
{
    const struct weir_queue_receive_options options = {.max_messages = (uint32_t)plan->spec.batch,
                                                       .visibility_ms = MESSAGES_HELD_MS,
                                                       .wait_ms = WAIT_MS};
    struct weir_queue_messages *batch = NULL;
    struct weir_error error;
    if (is_cut_off(poller, WAIT_MS) || !wait_for_room(poller, plan)) {
        return NULL;
    }
    if (is_gathering(poller, &plan->spec)) {
        clock_sleep_ms(GATHER_STEP_MS);
        return NULL;
    }
    if (poller->is_outage) {
        clock_sleep_ms(PAUSE_MS);
    }
    if (queue_receive_on_behalf(poller->delivery->worker->client, poller->queue, &options, CALL_MS,
                                &batch, &error) != WEIR_OK) {
        note_failure(poller, error.text);
        clock_sleep_ms(WAIT_MS);
    }
    return batch;
}

static void *run_slot(void *context);

/* With `turn`. If it fails, the other slots do the work. */
static void add_slot(struct poller *poller)
{
    struct slot *slot = &poller->slots[poller->slot_count];
    *slot = (struct slot){.poller = poller, .lock = PTHREAD_MUTEX_INITIALIZER};
    if (pthread_create(&slot->thread, NULL, run_slot, slot) == 0) {
        poller->running++;
        poller->slot_count++;
    }
}

/* With `turn`. Waits for messages; NULL: the poller stops. */
static struct weir_queue_messages *next_batch(struct poller *poller)
{
    while (!poller->stopping) {
        struct plan *plan = newest_plan(poller);
        struct weir_queue_messages *batch = receive(poller, plan);
        plan_drop(plan);
        if (batch != NULL && batch->count > 0) {
            poller->invoking++;
            if (++poller->busy == poller->slot_count && poller->slot_count < SPEC_CONCURRENCY_MAX) {
                add_slot(poller);
            }
            return batch;
        }
        weir_queue_messages_free(batch);
    }
    return NULL;
}

static void *run_slot(void *context)
{
    struct slot *slot = context;
    struct poller *poller = slot->poller;
    struct sink *sink = sink_new(&poller->delivery->worker->guard, &poller->aborting);
    CHECK(sink != NULL);
    while (!poller->stopping) {
        (void)pthread_mutex_lock(&poller->turn);
        struct weir_queue_messages *batch = next_batch(poller);
        uint64_t bytes = 0;
        for (size_t i = 0; batch != NULL && i < batch->count; i++) {
            bytes += 2 * batch->messages[i].body_size; /* again in the event */
        }
        memory_take(poller->delivery, bytes);
        (void)pthread_mutex_unlock(&poller->turn);
        if (batch != NULL) {
            process_batch(slot, sink, batch);
            weir_queue_messages_free(batch);
            memory_return(poller->delivery, bytes);
            make_room(poller, &poller->busy);
        }
    }
    sink_free(sink);
    poller->running--;
    return NULL;
}

static void renew(struct slot *slot)
{
    (void)pthread_mutex_lock(&slot->lock);
    if (slot->batch != NULL && clock_steady_ms() >= slot->renew_at_ms &&
        messages_renew(slot->batch)) {
        slot->renew_at_ms = clock_steady_ms() + RENEW_MS;
    }
    (void)pthread_mutex_unlock(&slot->lock);
}

static void read_backlog(struct poller *poller)
{
    struct delivery *delivery = poller->delivery;
    const struct weir_queue_query query = {.type = WEIR_QUEUE_COUNTS};
    struct weir_queue_view *view = NULL;
    if (weir_queue_inspect(delivery->worker->client, poller->queue, &query, TICK_MS, &view, NULL) !=
        WEIR_OK) {
        (void)pthread_mutex_lock(&delivery->lock);
        delivery->behind_is_estimate = true;
        (void)pthread_mutex_unlock(&delivery->lock);
        return; /* receives report why */
    }
    uint64_t waiting = view->counts.visible + view->counts.in_flight;
    (void)pthread_mutex_lock(&delivery->lock);
    delivery->behind_records = waiting;
    delivery->behind_bytes = view->counts.bytes;
    delivery->behind_is_estimate = weir_queue_view_is_estimate(view);
    (void)pthread_mutex_unlock(&delivery->lock);
    if (view->counts.visible > view->counts.held && poller->busy + 1 >= poller->scale) {
        poller->scale += SCALE_MIN * TICK_MS / 1000;
    }
    if (waiting == 0) {
        poller->scale = SCALE_MIN;
        note_success(poller);
    }
    weir_queue_view_free(view);
}

static void *run_renewer(void *context)
{
    struct poller *poller = context;
    while (!poller->aborting) {
        for (size_t i = 0; i < poller->slot_count; i++) {
            renew(&poller->slots[i]);
        }
        read_backlog(poller);
        for (int i = 0; i < 10 && !poller->aborting; i++) {
            clock_sleep_ms(TICK_MS / 10);
        }
    }
    return NULL;
}

struct poller *poller_start(struct delivery *delivery)
{
    struct poller *poller = calloc(1, sizeof(*poller));
    if (poller == NULL) {
        return NULL;
    }
    poller->delivery = delivery;
    poller->scale = SCALE_MIN;
    memcpy(poller->queue, delivery->plan->spec.source, sizeof(poller->queue));
    (void)pthread_mutex_init(&poller->turn, NULL);
    (void)pthread_mutex_init(&poller->room_lock, NULL);
    (void)pthread_mutex_init(&poller->suspects.lock, NULL);
    (void)pthread_cond_init(&poller->room, NULL);
    if (pthread_create(&poller->renewer, NULL, run_renewer, poller) != 0) {
        free(poller);
        return NULL;
    }
    (void)pthread_mutex_lock(&poller->turn);
    add_slot(poller);
    (void)pthread_mutex_unlock(&poller->turn);
    if (poller->slot_count == 0) {
        poller_close(poller);
        return NULL;
    }
    return poller;
}

void poller_close(struct poller *poller)
{
    if (poller == NULL) {
        return;
    }
    poller->stopping = true;
    for (uint64_t waited = 0; poller->running > 0 && waited < DRAIN_MS;) {
        waited += poller->delivery->worker->is_stopping ? STEP_MS : 0;
        clock_sleep_ms(STEP_MS);
    }
    poller->aborting = true;
    for (size_t i = 0; i < poller->slot_count; i++) {
        (void)pthread_join(poller->slots[i].thread, NULL);
    }
    (void)pthread_join(poller->renewer, NULL);
    (void)pthread_mutex_destroy(&poller->turn);
    (void)pthread_mutex_destroy(&poller->room_lock);
    (void)pthread_mutex_destroy(&poller->suspects.lock);
    (void)pthread_cond_destroy(&poller->room);
    free(poller);
}
