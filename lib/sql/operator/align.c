/* Two streams whose times were set apart from each other, brought into one order for a join. Else the
 * one that is ahead would end the other's windows before their rows have come. */
#include "lib/sql/operator/internal.h"

struct queue {
    struct map rows; /* by time if it gets stragglers, and number: the time and the row */
    int64_t count;   /* of rows so far */
    int64_t latest;  /* time of those */
    struct outlet outlet;
};

struct align {
    struct op op;
    struct queue queues[2];
};

static int64_t first_time(struct queue *queue)
{
    return map_first(&queue->rows) ? integer_decode(&queue->rows.found) : TIME_NEVER;
}

/* `ends`: no further row will come. */
static void give(struct align *align, bool ends)
{
    for (int64_t times[] = {first_time(&align->queues[0]), first_time(&align->queues[1])};;) {
        unsigned side = times[1] < times[0];
        struct queue *queue = &align->queues[side];
        if (!time_is_due(times[side], ends ? TIME_NEVER : align->queues[!side].latest)) {
            return;
        }
        align->op.side = side;
        outlet_add(&queue->outlet, queue->rows.found.rest, times[side]);
        outlet_flush(&queue->outlet);
        map_delete_found(&queue->rows);
        times[side] = first_time(queue);
    }
}

static void align_rows(struct op *op, unsigned side, const struct rows *rows)
{
    struct align *align = CONTAINER_OF(op, struct align, op);
    struct queue *queue = &align->queues[side];
    struct straggler outer = clock_enter(op);
    EACH_ROW(rows, r)
    {
        int64_t time = batch_time(rows->batch, r);
        int64_t given = time_earlier(queue->latest, align->queues[!side].latest);
        if (op->gets_stragglers && time < given) {
            const struct flow_fault fault = {
                .at = op, .fault = FAULT_LATE_ROW, .batch = rows->batch, .row = r};
            op->side = side;
            batch_copy_row(rows->batch, r, queue->outlet.batch, 0, 0);
            if (!clock_emit(op, queue->outlet.batch, given)) {
                clock_reject(op, &outer, &fault);
            }
            continue;
        }
        struct encoder *key = map_key(&queue->rows);
        if (op->gets_stragglers) {
            key_encode_integer(key, time);
        }
        key_encode_integer(key, queue->count++);
        integer_encode(map_value(&queue->rows), time);
        row_encode(&queue->rows.value, queue->outlet.types, rows->batch, r);
        map_put(&queue->rows);
        queue->latest = time > queue->latest ? time : queue->latest;
        give(align, false);
    }
    op->flow->straggler = outer;
}

static void align_finish(struct op *op)
{
    give(CONTAINER_OF(op, struct align, op), true);
}

/* It needs the last row of the side that is behind, and all rows that wait for that side. */
static int64_t align_since(struct op *op, struct progress *progress)
{
    const struct align *align = CONTAINER_OF(op, struct align, op);
    for (int side = 0; side < 2; side++) {
        int64_t latest = align->queues[side].latest;
        progress->low = latest < progress->low ? latest : progress->low;
    }
    return progress->low;
}

static void align_persist(struct op *op, struct archive *archive)
{
    struct align *align = CONTAINER_OF(op, struct align, op);
    for (int side = 0; side < 2; side++) {
        archive_integer(archive, &align->queues[side].count);
        archive_integer(archive, &align->queues[side].latest);
    }
}

static void align_describe(struct op *op, struct lineage *l)
{
    lineage_number(l, op->gets_stragglers);
    for (unsigned side = 0; side < 2; side++) {
        const struct outlet *outlet = &CONTAINER_OF(op, struct align, op)->queues[side].outlet;
        lineage_store(l, side, outlet->types, outlet->width);
        lineage_forward(l, side, op->next, side);
    }
}

static void align_release(struct op *op)
{
    struct align *align = CONTAINER_OF(op, struct align, op);
    outlet_release(&align->queues[0].outlet);
    outlet_release(&align->queues[1].outlet);
}

struct op *align_new(struct arena *arena, const struct join_side sides[2])
{
    static const struct operator_kind kind = {.name = "wait for the other side of the join",
                                              .is_clock = true,
                                              .rows = align_rows,
                                              .finish = align_finish,
                                              .since = align_since,
                                              .persist = align_persist,
                                              .describe = align_describe,
                                              .release = align_release};
    struct align *align = arena_take(arena, sizeof(*align));
    if (!align) {
        return NULL;
    }
    for (int side = 0; side < 2; side++) {
        struct queue *queue = &align->queues[side];
        queue->latest = INT64_MIN;
        map_init(&queue->rows, &align->op);
        if (!outlet_init(&queue->outlet, &align->op, arena, sides[side].types, sides[side].width,
                         0)) {
            return NULL;
        }
    }
    align->op.kind = &kind;
    return &align->op;
}
