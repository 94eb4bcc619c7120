/* Long polls: runs the pacer of each part for a queue's waiters, and keeps the waits at leaders. */
#include <stdlib.h>

#include "base/minmax.h"
#include "broker/queue/router/internal.h"

enum {
    WAIT_MS = 60 * 1000,
    /* All of them may go to one broker, whose session must have room for other calls. Further
     * parts are polled (PACER_FALLBACK_MS). */
    WAITS_MAX = SESSION_CALLS_MAX * 3 / 4,
};

struct part_wait {
    struct list node;
    struct active_part *part;
    Weir__QueueTarget target;
    Weir__QueueWait request;
    struct arena arena;
    struct routed_call call;
};

void poll_schedule(struct active_queue *queue)
{
    if (!queue->front->closing && !list_empty(&queue->waiters)) {
        net_turn_schedule(queue->front->loop, &queue->turn);
    }
}

static void on_pause_timer(struct net_timer *timer)
{
    poll_schedule(CONTAINER_OF(timer, struct active_queue, pause));
}

static void on_wait_reply(struct routed_call *call, const struct leader_reply *reply)
{
    struct part_wait *wait = CONTAINER_OF(call, struct part_wait, call);
    struct active_part *part = wait->part;
    struct front *front = part->queue->front;
    const Weir__QueueWaitReply *woken =
        reply->status != STATUS_OK
            ? NULL
            : leader_reply_unpack(reply, &weir__queue_wait_reply__descriptor, &wait->arena);
    /* After an error a receive finds out more, and brings a lasting one to a client. */
    pacer_on_wait(&part->pacer, net_now_ms(front->loop),
                  woken == NULL || woken->ready ? PACER_READY : PACER_TIMED_OUT);
    arena_release(&wait->arena);
    list_remove(&wait->node);
    free(wait);
    part->wait = NULL;
    front->waits--;
    poll_schedule(part->queue);
}

static void start_wait(struct active_part *part)
{
    struct front *front = part->queue->front;
    struct part_wait *wait = front->waits < WAITS_MAX ? calloc(1, sizeof(*wait)) : NULL;
    if (wait == NULL) {
        pacer_on_wait(&part->pacer, net_now_ms(front->loop), PACER_NO_ROOM);
        return;
    }
    wait->part = part;
    weir__queue_target__init(&wait->target);
    wait->target.queue = part->queue->id;
    wait->target.row_version = part->queue->row_version;
    wait->target.part = part->address.id;
    wait->target.ledger = part->address.ledger;
    weir__queue_wait__init(&wait->request);
    wait->request.target = &wait->target;
    wait->request.wait_ms = WAIT_MS;
    wait->request.dead = part->queue->dead;
    wait->call =
        (struct routed_call){.router = front->options.router,
                             .arena = &wait->arena,
                             .shard = part->address.ledger,
                             .method = RPC_LEDGER_WAIT,
                             .deadline_ms = net_now_ms(front->loop) + WAIT_MS + FRONT_CALL_MS,
                             .patience_ms = WAIT_MS + FRONT_CALL_MS,
                             .must_exist = true,
                             .is_idle = true,
                             .done = on_wait_reply};
    part->wait = wait;
    front->waits++;
    list_push(&front->part_waits, &wait->node);
    routed_call_start(&wait->call, &wait->request.base, (struct bytes){0});
}

/* Starts one call for the first waiter. False: there is none to start. */
static bool serve_one(struct active_queue *queue)
{
    struct front *front = queue->front;
    struct front_job *first = CONTAINER_OF(queue->waiters.next, struct front_job, node);
    const Weir__QueueRow *row = front_row(front, queue->id);
    uint64_t resume_ms = UINT64_MAX;
    if (row == NULL) {
        job_fail_no_queue(first);
        return true;
    }
    if (active_get(front, row, queue->dead) == NULL) {
        job_fail(first, STATUS_NO_MEMORY, "out of memory");
        return true;
    }
    LIST_FOR_EACH (node, &queue->parts) {
        struct active_part *part = CONTAINER_OF(node, struct active_part, node);
        bool is_used = part->is_listed && !part->is_drained;
        switch (is_used ? pacer_next(&part->pacer, net_now_ms(front->loop)) : PACER_NOTHING) {
        case PACER_RECEIVE:
            if (part->address.layout == row->layouts[row->n_layouts - 1]->number) {
                list_remove(node); /* open parts take turns, after the closed ones */
                list_push(&queue->parts, node);
            }
            receive_wake(first, row, part);
            return true;
        case PACER_WAIT:
            start_wait(part);
            return true;
        case PACER_PAUSE:
            resume_ms = min_u64(resume_ms, part->pacer.resume_ms);
            break;
        case PACER_NOTHING:
            break;
        }
    }
    if (resume_ms != UINT64_MAX) {
        status_ignore(net_timer_start(front->loop, &queue->pause, resume_ms, on_pause_timer),
                      "the next poll that arrives schedules the queue");
    }
    return false;
}

void poll_on_turn(struct net_turn *turn)
{
    struct active_queue *queue = CONTAINER_OF(turn, struct active_queue, turn);
    while (!list_empty(&queue->waiters) && serve_one(queue)) {
    }
}

void poll_each_wait(struct front *front, void (*visit)(struct routed_call *call))
{
    struct list rest;
    list_move(&rest, &front->part_waits);
    while (!list_empty(&rest)) {
        struct part_wait *wait = CONTAINER_OF(list_pop(&rest), struct part_wait, node);
        list_push(&front->part_waits, &wait->node);
        visit(&wait->call);
    }
}
