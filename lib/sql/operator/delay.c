/* Sorts the pairs of an interval join by the time of one side: see delay_new(). */
#include "lib/sql/operator/reorder.h"

struct delay {
    struct op op;
    struct delay_options options;
    struct reorder reorder;
    struct outlet outlet;
};

static void delay_time(struct op *op, int64_t now)
{
    struct delay *d = CONTAINER_OF(op, struct delay, op);
    d->reorder.watermark = now;
    for (int64_t time; (time = reorder_take(&d->reorder)) != TIME_NEVER;) {
        outlet_add(&d->outlet, d->reorder.taken.rest, time);
    }
    outlet_flush(&d->outlet);
}

static void delay_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct delay *d = CONTAINER_OF(op, struct delay, op);
    uint16_t selection[BATCH_ROWS];
    const struct column *times = expression_run(d->options.time, given);
    const struct rows rows = operator_good_rows(op, given, selection);
    EACH_ROW(&rows, r)
    {
        if (times->nulls[r]) {
            operator_report_no_time(op, d->options.time, rows.batch, r);
            continue;
        }
        int64_t time = times->cells[r].integer + d->options.plus_ms;
        int64_t now = operator_clock(op, batch_time(rows.batch, r));
        row_encode(reorder_begin(&d->reorder, time), d->outlet.types, rows.batch, r);
        reorder_add(&d->reorder, time, now, false);
        delay_time(op, now);
    }
}

static int64_t delay_next(struct op *op)
{
    return reorder_first(&CONTAINER_OF(op, struct delay, op)->reorder);
}

static int64_t delay_reach(struct op *op, int64_t time)
{
    (void)time;
    return CONTAINER_OF(op, struct delay, op)->options.longest_ms;
}

static int64_t delay_since(struct op *op, struct progress *progress)
{
    return time_before(progress->low, delay_reach(op, progress->low));
}

static void delay_persist(struct op *op, struct archive *archive)
{
    reorder_persist(&CONTAINER_OF(op, struct delay, op)->reorder, archive);
}

static void delay_describe(struct op *op, struct lineage *l)
{
    const struct delay_options *o = &CONTAINER_OF(op, struct delay, op)->options;
    lineage_clock(l, 0, o->time);
    lineage_number(l, o->plus_ms);
    lineage_store(l, 0, o->types, o->width);
    lineage_pass(l, 0, o->width);
}

static void delay_recode(struct op *op, const struct recoding *sides)
{
    reorder_recode(&CONTAINER_OF(op, struct delay, op)->reorder, sides, false);
}

static void delay_release(struct op *op)
{
    outlet_release(&CONTAINER_OF(op, struct delay, op)->outlet);
}

struct op *delay_new(struct arena *arena, const struct delay_options *options)
{
    static const struct operator_kind kind = {.name = "wait for the join's last pairs",
                                              .takes_stragglers = true,
                                              .rows = delay_rows,
                                              .time = delay_time,
                                              .next_time = delay_next,
                                              .finish = finish_by_time,
                                              .reach = delay_reach,
                                              .since = delay_since,
                                              .persist = delay_persist,
                                              .describe = delay_describe,
                                              .recode = delay_recode,
                                              .release = delay_release};
    struct delay *d = arena_take(arena, sizeof(*d));
    if (!d || !outlet_init(&d->outlet, &d->op, arena, options->types, options->width, 0)) {
        return NULL;
    }
    reorder_init(&d->reorder, &d->op);
    d->op.kind = &kind;
    d->options = *options;
    return &d->op;
}
