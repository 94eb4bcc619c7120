#include "broker/stream/history/history.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/idmap.h"
#include "base/list.h"
#include "base/minmax.h"

enum {
    TICKS_PER_SWEEP = 60,
    BUCKETS_PER_TICK_MAX = 256, /* except in the sweep after a jump */
    JUMP_MS = 10000,
    GROWTH_MAX = 16,                      /* points */
    MARGIN_MINUTES = HISTORY_COARSE_STEP, /* kept longer, for a reader whose clock is behind */
};

const struct history_definition history_definitions[HISTORY_METRICS] = {
#define METRIC(id, scope, name, unit) {HISTORY_OF_##scope, name, unit},
#include "broker/stream/history/metrics.def"
};

struct point {
    uint32_t minute, count;
    uint64_t sum;
    float min, max; /* exact up to 2^24, which covers every size and count of a call */
};

struct series {
    struct idmap_node node;
    struct history_subject subject;
    uint32_t metric;
    uint16_t count, capacity;
    struct point points[]; /* oldest first */
};

/* A time in which a queue's backlog did not change. Its points are computed when they are read. */
struct hold {
    struct idmap_node node; /* by queue */
    struct list link;       /* on history.ended_holds, once it has ended */
    uint64_t begin_ms;      /* a whole minute */
    uint64_t last_ms;       /* UINT64_MAX: it goes on */
    struct history_backlog backlog;
};

enum { POOL_STREAMS, POOL_MESSAGES, POOLS };

static size_t pool_of(uint32_t metric)
{
    return metric < HISTORY_METRICS && history_definitions[metric].scope >= HISTORY_OF_QUEUE
               ? POOL_MESSAGES
               : POOL_STREAMS;
}

struct history {
    uint64_t now_ms;
    uint32_t minute, next_bucket;
    uint32_t kept_minutes; /* without the margin */
    size_t bytes_max;      /* of each pool */
    struct pool {
        size_t bytes;
        uint64_t complete_since_ms;
    } pools[POOLS];
    struct idmap series, holds;
    struct list ended_holds; /* in the order of their ends */
    uint64_t jumps, ticks_since_jump;
};

struct history *history_new(size_t bytes_max, uint64_t now_ms)
{
    struct history *history = calloc(1, sizeof(*history));
    if (history != NULL) {
        history->bytes_max = bytes_max;
        history->kept_minutes = HISTORY_MINUTES;
        history->pools[POOL_STREAMS].complete_since_ms = now_ms;
        history->pools[POOL_MESSAGES].complete_since_ms = now_ms;
        history->now_ms = now_ms;
        list_init(&history->ended_holds);
        history_tick(history, now_ms);
    }
    return history;
}

void history_free(struct history *history)
{
    if (history != NULL) {
        idmap_free_nodes(&history->series);
        idmap_free_nodes(&history->holds);
        free(history);
    }
}

void history_keep(struct history *history, uint32_t minutes)
{
    CHECK(minutes > 0 && minutes <= HISTORY_MINUTES);
    history->kept_minutes = minutes;
}

size_t history_bytes(const struct history *history)
{
    return history->pools[POOL_STREAMS].bytes + history->pools[POOL_MESSAGES].bytes;
}

static size_t size_for(size_t points)
{
    return sizeof(struct series) + points * sizeof(struct point);
}

static uint64_t key_of(struct history_subject subject, uint32_t metric)
{
    return hash_word(hash_word(hash_begin(), subject.resource), subject.detail) + metric;
}

static struct series *find(const struct history *history, struct history_subject subject,
                           uint32_t metric)
{
    IDMAP_FOR_KEY (node, &history->series, key_of(subject, metric)) {
        struct series *s = (struct series *)node;
        if (s->metric == metric && s->subject.resource == subject.resource &&
            s->subject.detail == subject.detail) {
            return s;
        }
    }
    return NULL;
}

/* ---- recording ---- */

/* A point that is not newer than the last one is merged into that. */
static void add_point(struct series *s, struct point point)
{
    struct point *last = s->count == 0 ? NULL : &s->points[s->count - 1];
    if (last == NULL || last->minute < point.minute) {
        s->points[s->count++] = point;
        return;
    }
    last->count += point.count;
    last->sum += point.sum;
    last->min = point.min < last->min ? point.min : last->min;
    last->max = point.max > last->max ? point.max : last->max;
}

/* Replaces `old` by a larger series, or creates one without a name. NULL: no room. */
static struct series *grow(struct history *history, struct pool *pool, struct series *old,
                           uint64_t key)
{
    size_t had = old == NULL ? 0 : old->capacity;
    size_t capacity = had + min_u64(had + 1, GROWTH_MAX);
    size_t more = size_for(capacity) - (had == 0 ? 0 : size_for(had));
    bool fits = pool->bytes + more <= history->bytes_max && capacity <= UINT16_MAX;
    struct series *s = fits ? malloc(size_for(capacity)) : NULL;
    if (s == NULL) {
        return NULL;
    }
    if (old == NULL) {
        *s = (struct series){.node.key = key};
    } else {
        memcpy(s, old, size_for(had));
        idmap_remove(&history->series, &old->node);
        free(old);
    }
    s->capacity = (uint16_t)capacity;
    pool->bytes += more;
    idmap_insert(&history->series, &s->node);
    return s;
}

void history_record(struct history *history, struct history_subject subject,
                    enum history_metric metric, uint64_t value)
{
    if (history == NULL) {
        return;
    }
    struct series *s = find(history, subject, metric);
    if (s == NULL ||
        (s->count == s->capacity && s->points[s->count - 1].minute < history->minute)) {
        struct pool *pool = &history->pools[pool_of(metric)];
        s = grow(history, pool, s, key_of(subject, metric));
        if (s == NULL) {
            pool->complete_since_ms = history->now_ms;
            return;
        }
        s->subject = subject;
        s->metric = metric;
    }
    add_point(s, (struct point){history->minute, 1, value, (float)value, (float)value});
}

/* Records the first sample of a minute. Returns the minute's point if it had one already. */
static struct point *record_first(struct history *history, struct history_subject subject,
                                  enum history_metric metric, uint64_t value)
{
    struct series *s = find(history, subject, metric);
    if (s != NULL && s->points[s->count - 1].minute >= history->minute) {
        return &s->points[s->count - 1];
    }
    bool is_idle = value == 0 && (s == NULL || s->points[s->count - 1].sum == 0);
    if (!is_idle || history->pools[pool_of(metric)].bytes < history->bytes_max / 2) {
        history_record(history, subject, metric, value);
    }
    return NULL;
}

void history_set(struct history *history, struct history_subject subject,
                 enum history_metric metric, uint64_t value)
{
    struct point *point = record_first(history, subject, metric, value);
    if (point != NULL) {
        *point = (struct point){point->minute, 1, value, (float)value, (float)value};
    }
}

void history_touch(struct history *history, struct history_subject subject,
                   enum history_metric metric)
{
    (void)record_first(history, subject, metric, 0);
}

/* ---- backlogs of queues ---- */

static uint64_t backlog_value(const struct history_backlog *backlog, uint32_t metric,
                              uint64_t at_ms)
{
    switch (metric) {
    case HISTORY_QUEUE_VISIBLE:
        return backlog->visible;
    case HISTORY_QUEUE_IN_FLIGHT:
        return backlog->in_flight;
    case HISTORY_QUEUE_DELAYED:
        return backlog->delayed;
    case HISTORY_QUEUE_AGE:
        return backlog->oldest_ms == 0 ? 0 : (at_ms - min_u64(at_ms, backlog->oldest_ms)) / 1000;
    default:
        return 0;
    }
}

static uint64_t minute_start_ms(const struct history *history)
{
    return (uint64_t)history->minute * HISTORY_MINUTE_MS;
}

static void free_hold(struct history *history, struct hold *hold)
{
    idmap_remove(&history->holds, &hold->node);
    list_remove(&hold->link);
    history->pools[POOL_MESSAGES].bytes -= sizeof(*hold);
    free(hold);
}

static void cut_hold(struct history *history, struct hold *hold, uint64_t last_ms)
{
    if (last_ms < hold->begin_ms) {
        free_hold(history, hold);
    } else if (last_ms < hold->last_ms) {
        hold->last_ms = last_ms;
        list_remove(&hold->link);
        list_push(&history->ended_holds, &hold->link);
    }
}

static void cut_holds(struct history *history, uint64_t queue, uint64_t last_ms)
{
    struct idmap_node *node = idmap_find(&history->holds, queue);
    while (node != NULL) {
        if (((struct hold *)node)->last_ms > last_ms) {
            cut_hold(history, (struct hold *)node, last_ms);
            node = idmap_find(&history->holds, queue); /* the map may have changed */
        } else {
            node = idmap_match(node->next, queue);
        }
    }
}

/* Its series of HISTORY_QUEUE_VISIBLE is 1 in the minutes whose backlog is inexact. */
static struct history_subject marks_of(uint64_t queue)
{
    return (struct history_subject){.resource = queue, .detail = 1};
}

void history_set_backlog(struct history *history, uint64_t queue,
                         const struct history_backlog *backlog)
{
    const struct history_subject subject = {.resource = queue};
    cut_holds(history, queue, minute_start_ms(history) - 1);
    const struct series *marks = find(history, marks_of(queue), HISTORY_QUEUE_VISIBLE);
    if (backlog->is_inexact ||
        (marks != NULL && marks->points[marks->count - 1].minute >= history->minute)) {
        history_set(history, marks_of(queue), HISTORY_QUEUE_VISIBLE, backlog->is_inexact);
    }
    for (enum history_metric m = HISTORY_QUEUE_VISIBLE; m <= HISTORY_QUEUE_AGE; m++) {
        history_set(history, subject, m, backlog_value(backlog, m, history->now_ms));
    }
    for (enum history_metric m = HISTORY_QUEUE_SENT; m <= HISTORY_QUEUE_EMPTY_RECEIVES; m++) {
        history_touch(history, subject, m);
    }
}

bool history_hold_backlog(struct history *history, uint64_t queue,
                          const struct history_backlog *backlog)
{
    if (backlog->is_inexact) {
        return false;
    }
    for (enum history_metric m = HISTORY_QUEUE_VISIBLE; m <= HISTORY_QUEUE_AGE; m++) {
        const struct series *s = find(history, (struct history_subject){.resource = queue}, m);
        if (s != NULL && s->points[s->count - 1].minute >= history->minute) {
            return false;
        }
    }
    struct pool *pool = &history->pools[POOL_MESSAGES];
    struct hold *hold =
        pool->bytes + sizeof(*hold) <= history->bytes_max ? malloc(sizeof(*hold)) : NULL;
    if (hold == NULL) {
        return false;
    }
    *hold = (struct hold){.node.key = queue,
                          .begin_ms = minute_start_ms(history),
                          .last_ms = UINT64_MAX,
                          .backlog = *backlog};
    cut_holds(history, queue, hold->begin_ms - 1);
    idmap_insert(&history->holds, &hold->node);
    list_init(&hold->link);
    pool->bytes += sizeof(*hold);
    return true;
}

void history_end_hold(struct history *history, uint64_t queue)
{
    cut_holds(history, queue, history->now_ms);
}

void history_revoke_hold(struct history *history, uint64_t queue)
{
    cut_holds(history, queue, history->now_ms - JUMP_MS);
}

/* ---- time ---- */

/* While this process stood still, another broker may have led its queues. */
static void note_jump(struct history *history, uint64_t now_ms)
{
    history->jumps++;
    history->ticks_since_jump = 0;
    IDMAP_FOR_EACH (node, &history->holds) {
        cut_hold(history, (struct hold *)node, min_u64(history->now_ms, now_ms));
    }
}

uint64_t history_jumps(const struct history *history)
{
    return history->jumps;
}

static void expire_holds(struct history *history)
{
    LIST_FOR_EACH_SAFE (link, &history->ended_holds) {
        struct hold *hold = CONTAINER_OF(link, struct hold, link);
        if (hold->last_ms / HISTORY_MINUTE_MS + history->kept_minutes + MARGIN_MINUTES >=
            history->minute) {
            return;
        }
        free_hold(history, hold);
    }
}

/* Drops the points that have expired or that a wrong clock put into the future, and merges old
 * minutes into quarters of an hour. */
static void compact(const struct history *history, struct series *s)
{
    uint32_t now = history->minute, count = s->count;
    s->count = 0;
    for (uint32_t i = 0; i < count && s->points[i].minute <= now + 1; i++) {
        struct point point = s->points[i];
        if (point.minute + HISTORY_FINE_MINUTES + MARGIN_MINUTES < now) {
            point.minute -= point.minute % HISTORY_COARSE_STEP;
        }
        if (point.minute + history->kept_minutes + MARGIN_MINUTES >= now) {
            add_point(s, point);
        }
    }
}

void history_tick(struct history *history, uint64_t now_ms)
{
    if (now_ms > history->now_ms + JUMP_MS || now_ms + JUMP_MS < history->now_ms) {
        note_jump(history, now_ms);
    }
    history->now_ms = now_ms;
    history->minute = (uint32_t)(now_ms / HISTORY_MINUTE_MS);
    for (struct pool *pool = history->pools; pool < history->pools + POOLS; pool++) {
        pool->complete_since_ms = min_u64(pool->complete_since_ms, now_ms);
    }
    expire_holds(history);
    uint64_t buckets = history->series.capacity / TICKS_PER_SWEEP + 1;
    if (history->ticks_since_jump++ >= TICKS_PER_SWEEP) {
        buckets = min_u64(buckets, BUCKETS_PER_TICK_MAX);
    }
    for (uint64_t i = 0; i < buckets; i++) {
        struct idmap_node *node = idmap_bucket(&history->series, history->next_bucket++);
        while (node != NULL) {
            struct series *s = (struct series *)node;
            node = node->next;
            compact(history, s);
            if (s->count == 0) {
                idmap_remove(&history->series, &s->node);
                history->pools[pool_of(s->metric)].bytes -= size_for(s->capacity);
                free(s);
            }
        }
    }
}

/* ---- reading ---- */

static void make_room(Weir__HistorySeries *out, size_t periods, struct arena *arena)
{
    out->minute = arena_take(arena, periods * sizeof(*out->minute));
    out->count = arena_take(arena, periods * sizeof(*out->count));
    out->sum = arena_take(arena, periods * sizeof(*out->sum));
    out->min = arena_take(arena, periods * sizeof(*out->min));
    out->max = arena_take(arena, periods * sizeof(*out->max));
}

struct period {
    uint32_t minute;
    uint64_t count, sum, min, max;
};

/* Periods come in order; one with the minute of the last is added to that. */
static void add_period(Weir__HistorySeries *out, struct period more)
{
    if (out->n_minute == 0 || out->minute[out->n_minute - 1] != more.minute) {
        out->minute[out->n_minute] = more.minute;
        out->min[out->n_minute++] = UINT64_MAX;
        out->n_count = out->n_sum = out->n_min = out->n_max = out->n_minute;
    }
    size_t at = out->n_minute - 1;
    out->count[at] += more.count;
    out->sum[at] += more.sum;
    out->min[at] = min_u64(out->min[at], more.min);
    out->max[at] = max_u64(out->max[at], more.max);
}

static void read_series(const struct series *s, const Weir__HistoryQuery *query,
                        struct arena *arena, Weir__HistorySeries *out)
{
    make_room(out, s->count, arena);
    for (uint32_t i = 0; i < s->count && !arena->failed; i++) {
        const struct point *p = &s->points[i];
        if (p->minute >= query->start_minute && p->minute < query->end_minute) {
            uint32_t minute = p->minute - (p->minute - query->start_minute) % query->period_minutes;
            add_period(
                out, (struct period){minute, p->count, p->sum, (uint64_t)p->min, (uint64_t)p->max});
        }
    }
}

static bool has_holds(const struct history *history, const Weir__HistoryQuery *query)
{
    return query->metric >= HISTORY_QUEUE_VISIBLE &&
           query->metric <= HISTORY_QUEUE_EMPTY_RECEIVES && query->detail == 0 &&
           idmap_find(&history->holds, query->resource) != NULL;
}

static int by_minute(const void *a, const void *b)
{
    uint32_t left = ((const struct point *)a)->minute, right = ((const struct point *)b)->minute;
    return (left > right) - (left < right);
}

/* Reads the series that samples in every minute would have left. `stored` may be NULL. */
static void read_with_holds(const struct history *history, const struct series *stored,
                            const Weir__HistoryQuery *query, struct arena *arena,
                            Weir__HistorySeries *out)
{
    enum { HELD_MINUTES = HISTORY_MINUTES + MARGIN_MINUTES };
    size_t count = stored == NULL ? 0 : stored->count, capacity = count + HELD_MINUTES + 1;
    struct series *all = malloc(size_for(capacity));
    if (all == NULL) {
        arena->failed = true;
        return;
    }
    if (stored != NULL) {
        memcpy(all->points, stored->points, count * sizeof(struct point));
    }
    uint64_t first =
        max_u64(query->start_minute, max_u64(history->minute, HELD_MINUTES) - HELD_MINUTES);
    IDMAP_FOR_KEY (node, &history->holds, query->resource) {
        const struct hold *hold = (const struct hold *)node;
        uint64_t last_ms = min_u64(hold->last_ms, history->now_ms);
        for (uint64_t minute = max_u64(first, hold->begin_ms / HISTORY_MINUTE_MS);
             minute <= last_ms / HISTORY_MINUTE_MS; minute++) {
            uint64_t at_ms = min_u64(last_ms, (minute + 1) * HISTORY_MINUTE_MS - 1);
            uint64_t value = backlog_value(&hold->backlog, query->metric, at_ms);
            CHECK(count < capacity); /* holds share no minute */
            all->points[count++] =
                (struct point){(uint32_t)minute, 1, value, (float)value, (float)value};
        }
    }
    qsort(all->points, count, sizeof(struct point), by_minute);
    all->count = (uint16_t)count;
    compact(history, all);
    read_series(all, query, arena, out);
    free(all);
}

static uint64_t inexact_until_ms(const struct history *history, const Weir__HistoryQuery *query)
{
    bool is_backlog = query->metric >= HISTORY_QUEUE_VISIBLE && query->metric <= HISTORY_QUEUE_AGE;
    const struct series *marks =
        is_backlog ? find(history, marks_of(query->resource), HISTORY_QUEUE_VISIBLE) : NULL;
    for (uint32_t i = marks == NULL ? 0 : marks->count; i > 0; i--) {
        const struct point *p = &marks->points[i - 1];
        if (p->sum > 0 && p->minute >= query->start_minute && p->minute < query->end_minute) {
            return ((uint64_t)p->minute + 1) * HISTORY_MINUTE_MS;
        }
    }
    return 0;
}

enum status history_read(const struct history *history, const Weir__GetHistory *request,
                         struct arena *arena, Weir__History *out)
{
    if (request->n_queries > HISTORY_QUERIES_MAX) {
        return STATUS_INVALID;
    }
    Weir__HistorySeries *all = arena_take(arena, (request->n_queries + 1) * sizeof(*all));
    weir__history__init(out);
    if (history->kept_minutes < HISTORY_MINUTES) { /* readers expect a day */
        uint64_t first = history->minute - min_u64(history->minute, history->kept_minutes);
        out->complete_since_ms = first * HISTORY_MINUTE_MS;
    }
    out->series = arena_take(arena, (request->n_queries + 1) * sizeof(Weir__HistorySeries *));
    for (size_t i = 0; i < request->n_queries && !arena->failed; i++) {
        const Weir__HistoryQuery *query = request->queries[i];
        const struct history_subject subject = {query->resource, query->detail};
        const struct series *s = find(history, subject, query->metric);
        if (query->period_minutes == 0) {
            return STATUS_INVALID;
        }
        out->complete_since_ms = max_u64(out->complete_since_ms,
                                         history->pools[pool_of(query->metric)].complete_since_ms);
        out->inexact_until_ms = max_u64(out->inexact_until_ms, inexact_until_ms(history, query));
        weir__history_series__init(&all[i]);
        out->series[out->n_series++] = &all[i];
        if (has_holds(history, query)) {
            read_with_holds(history, s, query, arena, &all[i]);
        } else if (s != NULL) {
            read_series(s, query, arena, &all[i]);
        }
    }
    return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}

static struct period period_at(const Weir__HistorySeries *s, size_t i)
{
    return (struct period){s->minute[i], s->count[i], s->sum[i], s->min[i], s->max[i]};
}

enum status history_merge(Weir__History *to, const Weir__History *from, struct arena *arena)
{
    if (to->n_series != from->n_series) {
        return STATUS_INVALID;
    }
    to->complete_since_ms = max_u64(to->complete_since_ms, from->complete_since_ms);
    to->inexact_until_ms = max_u64(to->inexact_until_ms, from->inexact_until_ms);
    for (size_t s = 0; s < to->n_series; s++) {
        const Weir__HistorySeries a = *to->series[s], *b = from->series[s];
        if (b->n_minute == 0) {
            continue;
        }
        weir__history_series__init(to->series[s]);
        make_room(to->series[s], a.n_minute + b->n_minute, arena);
        for (size_t i = 0, k = 0; i + k < a.n_minute + b->n_minute && !arena->failed;) {
            bool is_a = k == b->n_minute || (i < a.n_minute && a.minute[i] <= b->minute[k]);
            add_period(to->series[s], is_a ? period_at(&a, i++) : period_at(b, k++));
        }
    }
    return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}
