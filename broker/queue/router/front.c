#include "broker/queue/router/front.h"

#include <stdlib.h>

#include "base/check.h"
#include "broker/queue/router/internal.h"

static void check_thread(const struct front *front)
{
    CHECK(pthread_equal(front->home, pthread_self()));
}

static struct active_queue *queue_of(struct list *node)
{
    return CONTAINER_OF(node, struct active_queue, node);
}

struct front *front_new(const struct front_options *options)
{
    struct front *front = calloc(1, sizeof(*front));
    if (front != NULL) {
        front->options = *options;
        front->loop = options->router->options.loop;
        front->home = pthread_self();
        rng_init(&front->rng, options->seed);
        list_init(&front->sleepers);
        list_init(&front->active);
        list_init(&front->part_waits);
    }
    return front;
}

void front_start(struct front *front, struct front_call *call)
{
    check_thread(front);
    CHECK(call->job == NULL);
    const Weir__QueueRow *row = front_row(front, call->queue);
    if (front->closing) {
        call->done(call, NULL, &(struct error){STATUS_CLOSING, "the broker is stopping"});
    } else if (row == NULL) {
        call->done(call, NULL, &(struct error){STATUS_NOT_FOUND, "the queue does not exist"});
    } else if (call->method == RPC_QUEUE_SEND) {
        send_start(front, call, row);
    } else if (call->method == RPC_QUEUE_RECEIVE) {
        receive_start(front, call, row);
    } else if (call->method == RPC_QUEUE_SETTLE) {
        settle_start(front, call, row);
    } else if (call->method == RPC_QUEUE_LOOK) {
        look_start(front, call, row);
    } else {
        CHECK(call->method == RPC_QUEUE_ORDER);
        order_start(front, call, row);
    }
}

void front_cancel(struct front_call *call)
{
    struct front_job *job = call->job;
    if (job == NULL) {
        return;
    }
    check_thread(job->front);
    job->is_cancelled = true;
    if (call->method == RPC_QUEUE_RECEIVE && job->pending == 0) {
        receive_end_wait(job);
    }
}

void front_on_row_changed(struct front *front, uint64_t queue)
{
    check_thread(front);
    for (int dead = 0; dead < 2; dead++) {
        struct active_queue *active = active_find(front, queue, dead);
        if (active != NULL) {
            poll_schedule(active);
        }
    }
}

void front_on_route_changed(struct front *front)
{
    check_thread(front);
    poll_each_wait(front, routed_call_check);
}

void front_write_metrics(const struct front *front, struct metrics *m)
{
    metrics_one(m, "weir_queue_long_polls", METRIC_GAUGE, "Long polls held by this broker.",
                front->polls);
    metrics_one(m, "weir_queue_ledger_receives_total", METRIC_COUNTER,
                "Receives that this broker sent to the leaders of ledgers, itself included.",
                (double)front->receives);
    metrics_family(m, "weir_queue_waiters", METRIC_GAUGE,
                   "Long polls held by this broker, by queue.");
    LIST_FOR_EACH (node, &front->active) {
        const struct active_queue *queue = queue_of(node);
        const Weir__QueueRow *row =
            queue->polls == 0 || queue->dead ? NULL : front_row(front, queue->id);
        if (row != NULL) {
            metrics_put(m, queue->polls, "queue", row->name, NULL);
        }
    }
}

void front_drain(struct front *front)
{
    check_thread(front);
    front->draining = true;
    LIST_FOR_EACH (node, &front->active) {
        const struct list *waiters = &queue_of(node)->waiters;
        while (!list_empty(waiters)) {
            receive_end_wait(CONTAINER_OF(waiters->next, struct front_job, node));
        }
    }
}

void front_close(struct front *front)
{
    if (front == NULL) {
        return;
    }
    front->closing = true;
    front_drain(front);
    while (!list_empty(&front->sleepers)) {
        job_fail(CONTAINER_OF(front->sleepers.next, struct front_job, node), STATUS_CLOSING,
                 "the broker is stopping");
    }
    poll_each_wait(front, routed_call_cancel);
    LIST_FOR_EACH (node, &front->active) {
        active_stop(queue_of(node));
    }
    net_timer_stop(front->loop, &front->sweep);
}

void front_free(struct front *front)
{
    if (front == NULL) {
        return;
    }
    CHECK(front->closing);
    LIST_FOR_EACH_SAFE (node, &front->active) {
        active_free(queue_of(node));
    }
    free(front);
}
