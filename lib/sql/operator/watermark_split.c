/* All tasks have the same event time, since each is told that of the others' rows. Only the rows that wait
 * are divided. */
#include "lib/sql/operator/watermark.h"

static void take_times(struct watermark *w, struct watermark *other)
{
    w->now = other->now;
    w->raised_since = other->raised_since;
    w->told = other->told;
    w->reorder.watermark = other->reorder.watermark;
    for (size_t i = 0; i < w->count; i++) {
        struct source *own = &w->sources[i], *from = &other->sources[i];
        const struct frontier unused = own->frontier;
        own->latest = from->latest;
        own->latest_arrival = from->latest_arrival;
        own->last_arrival = from->last_arrival;
        own->frontier = from->frontier;
        from->frontier = unused;
    }
}

/* One peak after all rows stands for them. So they go into the map, and no new row overtakes one of its time. */
static void raise_peak(struct reorder *reorder, struct reorder *from, int64_t now)
{
    int64_t oldest = time_earlier(reorder_oldest(from), now);
    if (spool_read(&reorder->peaks, reorder->peaks.first)) {
        (void)integer_decode(&reorder->peaks.found);
        oldest = time_earlier(oldest, integer_decode(&reorder->peaks.found));
        spool_drop_found(&reorder->peaks);
    }
    reorder->latest = from->latest >= reorder->latest ? from->latest + 1 : reorder->latest;
    integer_encode(map_value(&reorder->rows), reorder->latest);
    integer_encode(&reorder->rows.value, oldest);
    spool_append(&reorder->peaks, &reorder->rows.value);
}

void watermark_split(struct op *op, struct op *from, const struct split *split)
{
    struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    struct watermark *other = CONTAINER_OF(from, struct watermark, op);
    if (other->reorder.watermark >= w->reorder.watermark) {
        take_times(w, other);
    }
    raise_peak(&w->reorder, &other->reorder, w->now);
    other->reorder.watermark = TIME_NEVER - 1;
    for (int64_t time;
         !from->flow->failed && (time = reorder_take(&other->reorder)) != TIME_NEVER;) {
        struct reader row = other->reorder.taken;
        const struct watermark_side *side =
            &w->sources[(size_t)integer_decode(&row) % w->count].side;
        if (split_keeps_row(split, side->next, 0, side->types, side->width, row.rest)) {
            raw_encode(reorder_begin(&w->reorder, time), other->reorder.taken.rest);
            reorder_add(&w->reorder, time, w->now, false);
        }
    }
}
