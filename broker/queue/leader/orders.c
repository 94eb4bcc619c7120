/* What a leader does because a row says so: it closes and drops parts, and runs redrive tasks. Each
 * order is repeated for as long as the row has it. */
#include "broker/queue/leader/internal.h"

const Weir__QueueTask *orders_task_of(const struct catalog_part *part)
{
    const Weir__QueueTask *task = part->row->n_tasks > 0 ? part->row->tasks[0] : NULL;
    for (size_t i = 0; task != NULL && i < task->n_parts; i++) {
        if (task->parts[i]->part == part->id && !task->parts[i]->done) {
            return task;
        }
    }
    return NULL;
}

static void run_task(struct leadership *l, const struct catalog_part *part,
                     const Weir__QueueTask *task)
{
    uint32_t running = 0; /* parts that share the rate */
    for (size_t i = 0; i < task->n_parts; i++) {
        running += !task->parts[i]->done;
    }
    const struct ledger_redrive order = {
        .task = task->id,
        .destination = task->destination_id,
        .interval_us = task->rate == 0 ? 0 : 1000 * 1000 * running / task->rate,
        .cancel = task->state != WEIR__QUEUE_TASK__STATE__RUNNING};
    ledger_redrive(l->core, ledgers_cluster_ms(l->set), part->queue, part->id, &order);
}

static void on_look_reply(struct outgoing_call *call, const struct leader_reply *reply)
{
    (void)call;
    (void)reply; /* the next tick asks again */
}

/* The core knows no empty part until it gets a call. Its closing has to be in the log all the same,
 * before it is reported as drained: a later leader with older rows would take sends. */
static void close_empty_part(struct leadership *l, const struct catalog_part *part)
{
    Weir__QueueTarget target = WEIR__QUEUE_TARGET__INIT;
    target.queue = part->queue;
    target.part = part->id;
    target.ledger = part->ledger;
    Weir__QueueLook look = WEIR__QUEUE_LOOK__INIT;
    look.target = &target;
    struct outgoing_call *call = requests_add(l, part->ledger, RPC_LEDGER_LOOK, &look.base);
    if (call != NULL) {
        call->on_reply = on_look_reply;
    }
}

static void apply(void *context, const struct catalog_part *part)
{
    struct leadership *l = ledgers_serving(context, part->ledger);
    struct ledger_part state;
    if (l == NULL) {
        return;
    }
    host_wake(l->host);
    if (part->is_dropped) {
        if (!ledger_find_part(l->core, part->id, &state)) {
            return;
        }
        bool stays = part->is_dormant && !l->gives_up_dormant &&
                     (state.is_dormant || state.messages > 0 || state.next_shard > 0);
        if (stays) {
            ledger_set_dormant(l->core, part->id, true);
        } else {
            ledger_drop(l->core, part->id);
            l->dropped_end = l->outbox.end;
        }
        return;
    }
    ledger_set_dormant(l->core, part->id, false);
    if (cursors_ensure(l, part)) {
        ledger_on_change(l->core, part->id);
        if (part->layout->closed_ms != 0 && !ledger_find_part(l->core, part->id, &state)) {
            close_empty_part(l, part);
        }
        const Weir__QueueTask *task = orders_task_of(part);
        if (task != NULL) {
            run_task(l, part, task);
        }
    }
}

static void apply_to_parts(struct ledgers *set, const Weir__QueueRow *row)
{
    for (size_t i = 0; row != NULL && i < row->n_layouts; i++) {
        for (size_t k = 0; k < row->layouts[i]->n_parts; k++) {
            struct catalog_part part;
            if (catalog_part(set->options.catalog, row->layouts[i]->parts[k]->id, &part)) {
                apply(set, &part);
            }
        }
    }
}

void orders_on_change(struct catalog_listener *listener, const Weir__QueueRow *before,
                      const Weir__QueueRow *after)
{
    struct ledgers *set = CONTAINER_OF(listener, struct ledgers, listener);
    apply_to_parts(set, before);
    apply_to_parts(set, after);
    gauges_on_row(set, after != NULL ? after : before);
}

void orders_apply(struct ledgers *set, uint64_t ledger)
{
    catalog_each_pending(set->options.catalog, ledger, apply, set);
}
