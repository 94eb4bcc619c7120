/* The state of the event clock, for watermark.c and watermark_split.c. */
#pragma once

#include "lib/sql/operator/frontier.h"
#include "lib/sql/operator/reorder.h"

struct source {
    struct watermark_side side;
    struct batch *out;
    int64_t latest;         /* event time; INT64_MIN: it had no row */
    int64_t latest_arrival; /* of that row */
    int64_t last_arrival;   /* of its last row; before it has one, of the first of any source */
    struct frontier frontier;
};

struct watermark {
    struct op op;
    struct source sources[WATERMARK_SIDES_MAX];
    size_t count;
    int64_t longest_delay;  /* of the sources */
    struct reorder reorder; /* a value: the side, the row */
    int64_t now;            /* arrival time */
    int64_t raised_since;   /* arrival of the oldest row on which the watermark rests */
    struct op **followers;  /* that time alone can make emit, each after those that feed it */
    size_t follower_count;
    int64_t told;       /* event time, to them */
    struct source *run; /* whose `out` has rows, all of one time; or NULL */
    struct arena texts; /* of those */
    /* Since the watermark last rose: the first and the last arrival of a row that would have raised it,
     * but for other shards and inputs. TIME_NEVER: there was none. They are not saved. */
    int64_t held_from, held_to;
    int64_t limit, extra_ms; /* see watermark_hold() */
    bool awaits_end;
};

static inline int64_t idle_from(const struct source *source)
{
    return source->side.idle_ms > 0 ? source->last_arrival + source->side.idle_ms : TIME_NEVER;
}

/* A watermark that has risen goes on: after an update, the table's records may have expired. */
static inline bool is_awaited(const struct watermark *w, const struct source *source)
{
    return source->side.awaits_first_row && source->latest == INT64_MIN &&
           w->reorder.watermark == INT64_MIN;
}

void watermark_split(struct op *op, struct op *from, const struct split *split);
