/* What client/queue/worker.c does with threads and calls, and the rules about handlers. */
#include "tests/sim/queue_worker/world.h"

void worker_open(struct worker *worker)
{
    struct weir_queue_worker_options options = world.options;
    options.limit = happens(4) ? rng_between(&world.rng, 1, 20) : 0;
    *worker = (struct worker){.is_running = true};
    worker_core_init(&worker->core, &options, world.is_fifo);
}

void worker_stop(struct worker *worker)
{
    worker->is_stopped = worker->has_event = true;
    worker_core_stop(&worker->core, NULL);
}

/* ---- handlers ---- */

static void check_start(const struct worker *worker, const struct receipt *receipt)
{
    const struct message *message = receipt->message;
    require(!worker->is_stopped, "no handler starts after a stop");
    require(queue_is_hidden(receipt), "a handler starts only while its message is hidden");
    require(world.is_rough || world.options.until_empty || message->attempts < 4 ||
                world.now_ms >= message->failed_ms + 400,
            "retries slow down");
    for (size_t i = 0; world.is_fifo && i < THREADS_MAX; i++) {
        const struct held_message *other = worker->threads[i].message;
        require(other == NULL || receipt_of(other)->message->group != message->group,
                "a group runs on one thread at a time");
    }
    for (const struct message *m = world.messages; world.is_fifo && m < message; m++) {
        require(m->group != message->group || m->is_gone || m->successes > 0,
                "a group runs in order");
    }
}

static void run_thread(struct worker *worker, size_t index)
{
    struct held_message *held = worker->threads[index].message;
    if (held != NULL && world.now_ms < worker->threads[index].until_ms) {
        return;
    }
    if (held != NULL) {
        struct message *message = receipt_of(held)->message;
        bool fails = happens(message->is_bad ? 1 : 10);
        message->successes += !fails;
        message->failed_ms = fails ? world.now_ms : message->failed_ms;
        worker_core_finish(&worker->core, held, !fails);
        worker->threads[index].message = NULL;
        worker->has_event = true;
    }
    held = worker_core_start(&worker->core, world.now_ms);
    if (held != NULL) {
        check_start(worker, receipt_of(held));
        receipt_of(held)->message->attempts++;
        worker->threads[index].message = held;
        worker->threads[index].until_ms =
            world.now_ms + rng_below(&world.rng, happens(8) ? 12000 : 200);
    }
}

/* ---- the network and the broker, which go on while a worker pauses ---- */

static void transmit(struct call *call, size_t messages)
{
    call->phase++;
    call->due_ms = world.now_ms + rng_below(&world.rng, fault(20) ? 6000 : 40) +
                   (fault(1) ? messages * world.ms_per_message : 0);
    if (fault(100)) {
        call->cut_until_ms = world.now_ms + rng_below(&world.rng, 15000);
    }
    if (world.now_ms < call->cut_until_ms || fault(20)) {
        call->status = WEIR_UNAVAILABLE;
    }
}

static void start_call(struct call *call)
{
    call->sent_ms = world.now_ms;
    call->status = world.is_deleted ? WEIR_NOT_FOUND : WEIR_OK;
    transmit(call, 0);
}

static void serve_receive(struct worker *worker)
{
    struct call *call = &worker->receive;
    worker->reply = call->status == WEIR_OK ? queue_receive(worker) : NULL;
    if (worker->reply != NULL || call->status != WEIR_OK || worker->core.is_stopping ||
        world.now_ms >= call->sent_ms + worker->request.wait_ms) {
        worker->reply = worker->reply != NULL ? worker->reply : queue_reply_new();
        transmit(call, worker->reply->messages.count);
    }
}

static void serve_settlement(struct worker *worker)
{
    const struct settlement *s = &worker->core.settlement;
    require(world.is_rough || s->kind != SETTLE_RENEW ||
                world.now_ms >= receipt_of(s->messages[0])->message->received_ms +
                                    world.options.visibility_ms / 8,
            "a quick handler needs no renewal");
    for (size_t i = 0; worker->settle.status == WEIR_OK && i < s->count; i++) {
        worker->results[i] = (struct weir_queue_result){
            .status = queue_settle(s->kind, receipt_of(s->messages[i]), s->visibility_ms[i]),
            .error = ""};
    }
    transmit(&worker->settle, 0);
}

/* ---- the worker ---- */

static struct call_failure failure_of(const struct call *call)
{
    return (struct call_failure){.error.status = call->status,
                                 .is_transient = call->status == WEIR_UNAVAILABLE};
}

static void end_call(struct worker *worker, struct call *call, bool has_loss)
{
    struct weir_error error;
    bool is_reported =
        worker_core_take_error(&worker->core, &error) || worker->core.fatal.status != WEIR_OK;
    require(is_reported || call->status == WEIR_OK, "a call that fails is reported");
    require(is_reported || !has_loss, "a message that was lost to others is reported");
    require(!is_reported || world.is_rough, "no error is reported without a fault");
    call->phase = CALL_NONE;
    worker->has_event = true;
}

static void end_receive(struct worker *worker)
{
    const struct call_failure failure = failure_of(&worker->receive);
    if (failure.error.status == WEIR_OK) {
        worker_core_received(&worker->core, world.now_ms, worker->receive.sent_ms,
                             &worker->reply->messages);
    } else {
        weir_queue_messages_free(&worker->reply->messages);
        worker_core_receive_failed(&worker->core, world.now_ms, &failure);
    }
    end_call(worker, &worker->receive, false);
}

static void end_settlement(struct worker *worker)
{
    const struct call_failure failure = failure_of(&worker->settle);
    const struct settlement *s = &worker->core.settlement;
    bool has_loss = false;
    if (failure.error.status == WEIR_OK) {
        for (size_t i = 0; s->kind == SETTLE_RENEW && i < s->count; i++) {
            has_loss |= worker->results[i].status != WEIR_OK;
        }
        worker_core_settled(&worker->core, world.now_ms, worker->results);
    } else {
        worker_core_settle_failed(&worker->core, &failure);
    }
    end_call(worker, &worker->settle, has_loss);
}

static void step(struct worker *worker)
{
    struct worker_core *core = &worker->core;
    if (worker_core_next_receive(core, world.now_ms, &worker->request)) {
        start_call(&worker->receive);
    }
    if (worker_core_next_settlement(core, world.now_ms) != NULL) {
        start_call(&worker->settle);
    }
    require(worker_core_wake_ms(core) > world.now_ms, "a worker without work sleeps");
    require(held_count(&core->held, HELD_BLOCKED, HELD_FAILED) <=
                2 * (size_t)core->options.max_held,
            "memory stays within twice max_held");
    worker->has_event = false;
    worker->is_running = !worker_core_is_done(core);
    for (size_t i = 0; !worker->is_running && !world.is_rough && i < MESSAGES; i++) {
        require(world.messages[i].holder != worker, "a worker that ends has released its messages");
    }
}

static bool has_arrived(const struct call *call, unsigned phase)
{
    return call->phase == phase && world.now_ms >= call->due_ms;
}

void worker_tick(struct worker *worker)
{
    if (has_arrived(&worker->receive, CALL_REQUEST)) {
        serve_receive(worker);
    }
    if (has_arrived(&worker->settle, CALL_REQUEST)) {
        serve_settlement(worker);
    }
    if (world.now_ms < worker->paused_until_ms) {
        return;
    }
    if (has_arrived(&worker->receive, CALL_REPLY)) {
        end_receive(worker);
    }
    if (has_arrived(&worker->settle, CALL_REPLY)) {
        end_settlement(worker);
    }
    for (size_t i = 0; i < world.options.threads; i++) {
        run_thread(worker, i);
    }
    if (worker->has_event || world.now_ms >= worker_core_wake_ms(&worker->core)) {
        step(worker);
    }
}
