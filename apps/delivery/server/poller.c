/* A delivery from a queue to a function.
 *
 * Each of `concurrency` slots is a thread that receives a batch, invokes the function, and deletes what
 * has succeeded. Idle slots take turns, so one long poll is open. A further thread renews the
 * visibility of the batches and reads the queue's backlog. All state is in the queue. */
#include <string.h>

#include "apps/delivery/server/worker.h"
#include "base/backoff.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"

enum {
    VISIBILITY_MS = 30000,
    RENEW_MS = VISIBILITY_MS / 3,
    WAIT_MS = 2000, /* of a long poll, and so of stopping */
    CALL_MS = 10000,
    TICK_MS = 2000,
    STEP_MS = 50,
    GATHER_STEP_MS = 250,
    PAUSE_FIRST_MS = 250,
    PAUSE_MAX_MS = 8000,
    DRAIN_MS = 20000, /* for invocations that run when the delivery stops */
};

struct slot {
    struct poller *poller;
    pthread_t thread;
    pthread_mutex_t lock; /* held during a renewal, so that none follows the batch's release */
    struct weir_queue_messages *batch;
    uint64_t renew_at_ms;
};

struct poller {
    struct delivery *delivery;
    struct plan *plan;
    atomic_bool stopping, aborting;
    atomic_uint running;  /* slots */
    atomic_uint failures; /* of whole calls, in a row */
    pthread_mutex_t turn; /* to receive */
    uint64_t empty_at_ms; /* with `turn`: when the queue was last seen without visible messages */
    pthread_t renewer;
    bool has_renewer;
    size_t slot_count;
    struct slot slots[];
};

static void note_failure(struct poller *poller, const char *why)
{
    worker_suspect(poller->delivery->worker->process, poller->delivery->id, poller->delivery->name);
    poller->failures++;
    poller->delivery->worker->failures++;
    delivery_block(poller->delivery, why);
}

static void note_success(struct poller *poller)
{
    if (atomic_exchange(&poller->failures, 0) > 0) {
        delivery_block(poller->delivery, "");
    }
}

/* ---- a batch ---- */

struct outcome {
    const struct weir_queue_messages *batch;
    bool is_fifo;
    size_t failure_count;
    bool failed[WEIR_QUEUE_BATCH_MAX];
};

/* In a FIFO queue nothing after a failed message of its group counts as processed. */
static bool follows_failure(const struct outcome *outcome, size_t index)
{
    const struct weir_queue_message *messages = outcome->batch->messages;
    for (size_t i = index; outcome->is_fifo && outcome->failure_count > 0 && i > 0; i--) {
        if (outcome->failed[i - 1] && strcmp(messages[i - 1].group, messages[index].group) == 0) {
            return true;
        }
    }
    return false;
}

static bool call_function(struct poller *poller, struct sink *sink, struct lambda_event *event,
                          const char *const *ids, bool *failed)
{
    const struct spec *spec = &poller->plan->spec;
    struct error error;
    struct place *place = place_find_bound(poller->delivery->worker, false, spec->target,
                                           spec->function_name, &error);
    enum status status = place == NULL
                             ? STATUS_NOT_FOUND
                             : sink_invoke(sink, &place->target, event, ids, failed, &error);
    if (place != NULL) {
        trial_note_response(poller->delivery, sink, false);
    }
    place_drop(place);
    if (status == STATUS_OK) {
        poller->delivery->objects++;
        note_success(poller);
    } else {
        note_failure(poller, error.text);
    }
    return status == STATUS_OK;
}

/* One invocation with the messages from `next` on that fit. Returns where the next one starts. */
static size_t invoke(struct poller *poller, struct sink *sink, struct outcome *outcome, size_t next)
{
    AUTO(event_release) struct lambda_event event = {.source_arn = poller->plan->spec.arn};
    const char *ids[WEIR_QUEUE_BATCH_MAX];
    size_t indices[WEIR_QUEUE_BATCH_MAX], count = 0;
    bool failed[WEIR_QUEUE_BATCH_MAX] = {false};
    for (; next < outcome->batch->count; next++) {
        const struct weir_queue_message *message = &outcome->batch->messages[next];
        if (!plan_wants(poller->plan, bytes_of(message->body, message->body_size))) {
            continue;
        }
        if (follows_failure(outcome, next)) {
            outcome->failed[next] = true;
        } else if (event_add_message(&event, message, weir_queue_trace_header(message))) {
            ids[count] = message->id;
            indices[count++] = next;
        } else {
            break;
        }
    }
    bool responded = count > 0 && call_function(poller, sink, &event, ids, failed);
    for (size_t i = 0; i < count; i++) {
        outcome->failed[indices[i]] = !responded ||
                                      (failed[i] && !poller->plan->spec.whole_batches) ||
                                      follows_failure(outcome, indices[i]);
        outcome->failure_count += outcome->failed[indices[i]];
    }
    return next;
}

/* Hides the failed messages until their retry, or deletes the others. */
static void settle(struct poller *poller, const struct outcome *outcome, bool failed)
{
    struct delivery *delivery = poller->delivery;
    struct worker *worker = delivery->worker;
    const struct spec *spec = &poller->plan->spec;
    const char *handles[WEIR_QUEUE_BATCH_MAX];
    struct weir_queue_receipts receipts = {.queue = spec->source, .handles = handles};
    struct weir_error error;
    uint64_t bytes = 0;
    for (size_t i = 0; i < outcome->batch->count; i++) {
        if (outcome->failed[i] == failed) {
            handles[receipts.count++] = outcome->batch->handles[i];
            bytes += outcome->batch->messages[i].body_size;
        }
    }
    if (receipts.count == 0) {
        return;
    }
    uint32_t delay_ms = poller->aborting ? 0 : (uint32_t)spec->retry_delay_ms;
    enum weir_status status =
        failed ? weir_queue_extend(worker->client, &receipts, delay_ms, CALL_MS, NULL, &error)
               : weir_queue_delete(worker->client, &receipts, CALL_MS, NULL, &error);
    if (status == WEIR_OK && !failed) {
        delivery->records += receipts.count;
        delivery->bytes += bytes;
        worker->records += receipts.count;
        worker->bytes += bytes;
    } else if (status != WEIR_OK && status != WEIR_NOT_FOUND) { /* the function may delete, too */
        note_failure(poller, error.text);
    }
}

static void set_batch(struct slot *slot, struct weir_queue_messages *batch)
{
    (void)pthread_mutex_lock(&slot->lock);
    slot->batch = batch;
    slot->renew_at_ms = clock_steady_ms() + RENEW_MS;
    (void)pthread_mutex_unlock(&slot->lock);
}

/* ---- the threads ---- */

/* Whether to wait for a fuller batch. Messages wait in the queue, where that costs no receive. */
static bool is_gathering(struct poller *poller)
{
    const struct spec *spec = &poller->plan->spec;
    const struct weir_queue_query query = {.type = WEIR_QUEUE_COUNTS};
    struct weir_queue_view *view = NULL;
    if (spec->interval_ms == 0 || weir_queue_inspect(poller->delivery->worker->client, spec->source,
                                                     &query, TICK_MS, &view, NULL) != WEIR_OK) {
        return false;
    }
    uint64_t visible = view->counts.visible, now_ms = clock_steady_ms();
    weir_queue_view_free(view);
    if (visible == 0 || poller->empty_at_ms == 0) {
        poller->empty_at_ms = now_ms;
    }
    return visible < spec->batch && now_ms < poller->empty_at_ms + spec->interval_ms;
}

/* While calls keep failing it pauses, so that an outage does not use up the receive counts of the
 * whole backlog. It also waits while the delivery has its share of memory. NULL: no messages. */
static struct weir_queue_messages *receive(struct poller *poller)
{
    const struct spec *spec = &poller->plan->spec;
    const struct weir_queue_receive_options options = {
        .max_messages = (uint32_t)spec->batch, .visibility_ms = VISIBILITY_MS, .wait_ms = WAIT_MS};
    while (!poller->stopping && is_gathering(poller)) {
        clock_sleep_ms(GATHER_STEP_MS);
    }
    for (uint64_t waited = 0; !poller->stopping; waited += STEP_MS) {
        unsigned failures = poller->failures;
        uint64_t pause_ms =
            failures < 2 ? 0 : backoff_ms(PAUSE_FIRST_MS, PAUSE_MAX_MS, failures - 2);
        if (waited >= pause_ms && !memory_is_short(poller->delivery)) {
            break;
        }
        clock_sleep_ms(STEP_MS);
    }
    struct weir_queue_messages *batch = NULL;
    struct weir_error error;
    if (!poller->stopping && weir_queue_receive(poller->delivery->worker->client, spec->source,
                                                &options, CALL_MS, &batch, &error) != WEIR_OK) {
        note_failure(poller, error.text);
    }
    return batch;
}

static void *run_slot(void *context)
{
    struct slot *slot = context;
    struct poller *poller = slot->poller;
    struct sink *sink = sink_new(&poller->delivery->worker->guard, &poller->aborting);
    CHECK(sink != NULL);
    while (!poller->stopping) {
        (void)pthread_mutex_lock(&poller->turn);
        struct weir_queue_messages *batch = receive(poller);
        uint64_t bytes = 0;
        for (size_t i = 0; batch != NULL && i < batch->count; i++) {
            bytes += 2 * batch->messages[i].body_size; /* again in the event */
        }
        memory_take(poller->delivery, bytes);
        (void)pthread_mutex_unlock(&poller->turn);
        if (batch != NULL && batch->count > 0) {
            struct outcome outcome = {.batch = batch,
                                      .is_fifo = weir_queue_kind_of(poller->plan->spec.source) ==
                                                 WEIR_QUEUE_FIFO};
            set_batch(slot, batch);
            for (size_t next = 0; next < batch->count;) {
                next = invoke(poller, sink, &outcome, next);
            }
            set_batch(slot, NULL);
            settle(poller, &outcome, false);
            settle(poller, &outcome, true);
        }
        memory_return(poller->delivery, bytes);
        weir_queue_messages_free(batch);
    }
    sink_free(sink);
    poller->running--;
    return NULL;
}

static void renew(struct slot *slot)
{
    const struct poller *poller = slot->poller;
    (void)pthread_mutex_lock(&slot->lock);
    if (slot->batch != NULL && clock_steady_ms() >= slot->renew_at_ms) {
        const struct weir_queue_receipts receipts = {.queue = poller->plan->spec.source,
                                                     .handles = slot->batch->handles,
                                                     .count = slot->batch->count};
        if (weir_queue_extend(poller->delivery->worker->client, &receipts, VISIBILITY_MS, TICK_MS,
                              NULL, NULL) == WEIR_OK) {
            slot->renew_at_ms = clock_steady_ms() + RENEW_MS;
        }
    }
    (void)pthread_mutex_unlock(&slot->lock);
}

static void read_backlog(struct poller *poller)
{
    struct delivery *delivery = poller->delivery;
    const struct weir_queue_query query = {.type = WEIR_QUEUE_COUNTS};
    struct weir_queue_view *view = NULL;
    if (weir_queue_inspect(delivery->worker->client, poller->plan->spec.source, &query, TICK_MS,
                           &view, NULL) != WEIR_OK) {
        return; /* receives report why */
    }
    uint64_t waiting = view->counts.visible + view->counts.in_flight;
    (void)pthread_mutex_lock(&delivery->lock);
    delivery->behind_records = waiting;
    delivery->behind_bytes = view->counts.bytes;
    (void)pthread_mutex_unlock(&delivery->lock);
    if (waiting == 0) {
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
    size_t count = delivery->plan->spec.concurrency;
    struct poller *poller = calloc(1, sizeof(*poller) + count * sizeof(poller->slots[0]));
    if (poller == NULL) {
        return NULL;
    }
    poller->delivery = delivery;
    poller->plan = plan_keep(delivery->plan);
    (void)pthread_mutex_init(&poller->turn, NULL);
    (void)pthread_mutex_lock(&poller->turn); /* nothing is received before all threads run */
    for (; poller->slot_count < count; poller->slot_count++, poller->running++) {
        struct slot *slot = &poller->slots[poller->slot_count];
        *slot = (struct slot){.poller = poller, .lock = PTHREAD_MUTEX_INITIALIZER};
        if (pthread_create(&slot->thread, NULL, run_slot, slot) != 0) {
            break;
        }
    }
    poller->has_renewer = poller->slot_count == count &&
                          pthread_create(&poller->renewer, NULL, run_renewer, poller) == 0;
    poller->stopping = !poller->has_renewer;
    (void)pthread_mutex_unlock(&poller->turn);
    if (!poller->has_renewer) {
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
    for (uint64_t waited = 0; poller->running > 0 && waited < DRAIN_MS; waited += STEP_MS) {
        clock_sleep_ms(STEP_MS);
    }
    poller->aborting = true;
    for (size_t i = 0; i < poller->slot_count; i++) {
        (void)pthread_join(poller->slots[i].thread, NULL);
    }
    if (poller->has_renewer) {
        (void)pthread_join(poller->renewer, NULL);
    }
    (void)pthread_mutex_destroy(&poller->turn);
    plan_drop(poller->plan);
    free(poller);
}
