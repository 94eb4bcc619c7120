/* Sliding windows: each row comes out again with what its window gives then.
 *
 * Every window keeps the rows of each key in a ring. Exact sums take away what leaves; a minimum is
 * kept as the rows that could still become it, in a queue whose values only rise.
 *
 * A sum that rounds cannot take away: an outlier would leave its rounding error behind. So the ring
 * has two parts. The newer has a running sum; in the older, each row holds the sum from itself to the
 * end of the part. When the older part is used up, the newer is folded into one. In a window of time
 * that happens at fixed moments, so that every digit of a result depends on its rows alone.
 *
 * An unbounded window keeps no rows, but a group for each key. */
#include <math.h>

#include "lib/sql/operator/aggregation.h"
#include "lib/sql/operator/ring.h"

enum { SHORT_ROWS_MAX = 16 };

/* A window of the query, with its aggregates. */
struct frame {
    const struct slide_window *window;
    struct terms keys;
    struct aggregation aggregation;
    size_t *columns;                /* of their results */
    const struct column **defaults; /* of the present rows, for LAG */
    uint64_t hashes[BATCH_ROWS];    /* of their keys */
    struct span span;               /* of a bounded window */
    bool folds;                     /* it has a sum that rounds, and is not short */
    struct map groups;              /* of an unbounded one, by key; the mark is its last time */
    struct expiry expiry;
};

struct slide {
    struct op op;
    size_t width, frame_count;
    struct frame *frames;
    struct batch *out;
    struct column *own; /* of `out`, for the columns of the input when some rows are left out */
};

static bool is_bounded(const struct frame *frame)
{
    return frame->window->extent != TIME_NEVER;
}

/* So few rows that sums which round are computed anew for each. */
static bool is_short(const struct slide_window *window)
{
    return window->is_rows && window->extent <= SHORT_ROWS_MAX;
}

/* ---- rows come and go ---- */

static bool add_candidate(struct span *span, struct ring *ring, size_t i, union cell cell)
{
    const struct aggregate *a = &span->aggregates[i];
    for (uint64_t last; (last = rank_peek(span, ring, i, true)) != UINT64_MAX;) {
        bool is_null;
        int order = cell_compare(a->argument->type, cell, *cell_at(span, ring, last, i, &is_null));
        if (a->kind == AGGREGATE_MIN ? order > 0 : order < 0) {
            break;
        }
        rank_pop(span, ring, i, true);
    }
    return rank_push(span, ring, i, ring->last - 1);
}

static void drop_first(struct span *span, struct ring *ring)
{
    for (size_t i = 0; i < span->count; i++) {
        const struct aggregate *a = &span->aggregates[i];
        if (is_summed(a)) {
            bool is_null;
            union cell cell = *cell_at(span, ring, ring->first, i, &is_null);
            if (aggregate_rounds(a)) {
                sum_of(span, ring, i)->older -= !is_null && ring->first < ring->split;
            } else {
                aggregate_remove(a, &sum_of(span, ring, i)->state, cell, is_null);
            }
        } else if (is_ranked(a) && rank_peek(span, ring, i, false) == ring->first) {
            rank_pop(span, ring, i, false);
        }
    }
    ring_drop_first(span, ring);
}

/* All rows become the older part. */
static void fold(struct span *span, struct ring *ring)
{
    ring->split = ring->last;
    for (size_t i = 0; i < span->count; i++) {
        const struct aggregate *a = &span->aggregates[i];
        if (!aggregate_rounds(a)) {
            continue;
        }
        struct state state = {0};
        for (uint64_t row = ring->last; row > ring->first; row--) {
            bool is_null;
            union cell *cell = cell_at(span, ring, row - 1, i, &is_null);
            aggregate_add(a, &state, *cell, is_null, NULL);
            *cell = aggregate_pack(&state);
            past_changed(span, ring, row - 1);
        }
        *sum_of(span, ring, i) = (struct sum){.older = state.count};
    }
}

/* Drops the rows that are not in the window of a new row. */
static void make_room(struct frame *frame, struct ring *ring, int64_t time)
{
    struct span *span = &frame->span;
    int64_t extent = span->window->extent;
    bool is_rows = span->window->is_rows;
    while (ring->first < ring->last &&
           (is_rows ? ring->last - ring->first > (uint64_t)extent
                    : past_at(span, ring, ring->first)->time < time - extent)) {
        drop_first(span, ring);
    }
    if (frame->folds && (ring->first > ring->split ||
                         (!is_rows && ring->first == ring->split && ring->first < ring->last &&
                          ring->last_time < floor_to(time, extent + 1)))) {
        fold(span, ring);
    }
}

static bool add_row(struct span *span, struct ring *ring, int64_t time,
                    const struct column *const *arguments, size_t r)
{
    struct past *past = ring_extend(span, ring);
    if (!past) {
        return false;
    }
    past->time = time;
    for (size_t i = 0; i < span->count; i++) {
        if (arguments[i]) {
            past->cells[span->places[i]] = arguments[i]->cells[r];
            nulls_of(span, past)[span->places[i]] = arguments[i]->nulls[r];
        }
    }
    bool is_added = ring_keep(span, ring, past);
    for (size_t i = 0; is_added && i < span->count; i++) {
        const struct aggregate *a = &span->aggregates[i];
        if (!arguments[i] || arguments[i]->nulls[r]) {
            continue;
        }
        if (is_summed(a)) {
            aggregate_add(a, &sum_of(span, ring, i)->state, arguments[i]->cells[r], false, NULL);
        } else if (is_ranked(a)) {
            is_added = add_candidate(span, ring, i, arguments[i]->cells[r]);
        }
    }
    return is_added;
}

/* ---- results ---- */

/* The n-th row of those that count, from the window's beginning or end; SIZE_MAX: there is none. */
static uint64_t nth_row(struct span *span, const struct ring *ring, size_t i, int64_t n,
                        bool from_end, bool ignores_nulls)
{
    for (uint64_t k = 0; k < ring->last - ring->first; k++) {
        uint64_t row = from_end ? ring->last - 1 - k : ring->first + k;
        bool is_null;
        (void)cell_at(span, ring, row, i, &is_null);
        if ((!ignores_nulls || !is_null) && n-- == 0) {
            return row;
        }
        if (!ignores_nulls) { /* no need to walk */
            uint64_t wanted = k + (uint64_t)n + 1;
            bool is_there = wanted < ring->last - ring->first;
            return !is_there  ? UINT64_MAX
                   : from_end ? ring->last - 1 - wanted
                              : ring->first + wanted;
        }
    }
    return UINT64_MAX;
}

/* Weights halve with each `parameter` ms of age. */
static bool exponential(struct span *span, const struct ring *ring, size_t i,
                        const struct aggregate *a, union cell *out)
{
    int64_t now = ring->last_time;
    double sum = 0, weights = 0;
    for (uint64_t row = ring->first; row < ring->last; row++) {
        bool is_null;
        double number = cell_at(span, ring, row, i, &is_null)->number;
        if (!is_null) {
            int64_t age = now - past_at(span, ring, row)->time;
            double weight = exp2(-(double)age / (double)a->parameter);
            sum += weight * number;
            weights += weight;
        }
    }
    out->number = weights > 0 ? sum / weights : 0;
    return weights > 0;
}

static struct state state_of(struct span *span, struct ring *ring, size_t i,
                             const struct aggregate *a)
{
    const struct sum *sum = sum_of(span, ring, i);
    bool is_null;
    if (is_short(span->window) && aggregate_rounds(a)) {
        struct state state = {0};
        for (uint64_t row = ring->first; row < ring->last; row++) {
            const union cell *cell = cell_at(span, ring, row, i, &is_null);
            aggregate_add(a, &state, *cell, is_null, NULL);
        }
        return state;
    }
    return sum->older == 0 ? sum->state
                           : aggregate_merge(a, *cell_at(span, ring, ring->first, i, &is_null),
                                             sum->older, &sum->state);
}

/* LAG … IGNORE NULLS counts only the values before the current row. Before SQL_RULES_3 it took the last
 * value for that of the current row. */
static bool lag_skips_nulls(const struct op *op, const struct aggregate *a)
{
    return a->kind == AGGREGATE_LAG && a->ignores_nulls && a->parameter > 0 &&
           op->flow->rules >= SQL_RULES_3;
}

/* False: NULL. */
static bool result(struct span *span, struct ring *ring, size_t i, union cell *out,
                   enum fault *fault)
{
    const struct aggregate *a = &span->aggregates[i];
    if (is_summed(a)) {
        const struct state state = state_of(span, ring, i, a);
        return aggregate_result(a, &state, out, fault);
    }
    if (a->kind == AGGREGATE_COUNT_ALL) {
        out->integer = (int64_t)(ring->last - ring->first);
        return true;
    }
    if (a->kind == AGGREGATE_EXP_AVG) {
        return exponential(span, ring, i, a, out);
    }
    uint64_t row;
    if (is_ranked(a)) {
        row = rank_peek(span, ring, i, false);
    } else {
        int64_t n = a->kind == AGGREGATE_NTH   ? a->parameter - 1
                    : a->kind == AGGREGATE_LAG ? a->parameter
                                               : 0;
        bool from_end = a->kind == AGGREGATE_LAST || a->kind == AGGREGATE_LAG;
        if (lag_skips_nulls(span->op, a)) {
            bool is_current_null;
            (void)cell_at(span, ring, ring->last - 1, i, &is_current_null);
            n -= is_current_null;
        }
        row = nth_row(span, ring, i, n, from_end, a->ignores_nulls);
    }
    if (row == UINT64_MAX) {
        return false;
    }
    bool is_null;
    *out = *cell_at(span, ring, row, i, &is_null);
    if (!is_null && type_has_bytes(a->argument->type)) { /* the row may leave within this batch */
        out->text = arena_copy(&span->op->texts, out->text);
    }
    return !is_null;
}

/* ---- the operator ---- */

/* Whether a later row of the straggler's key was emitted, or the rows before it may be gone. */
static bool is_late(struct slide *slide, size_t r, int64_t time)
{
    bool late = false;
    for (struct frame *f = slide->frames; !late && f < slide->frames + slide->frame_count; f++) {
        struct aggregation *g = &f->aggregation;
        if (is_bounded(f)) {
            late = time < ring_last_time(&f->span, g->term_values, r, f->hashes[r]) ||
                   (!f->window->is_rows &&
                    time + f->window->extent < operator_clock(&slide->op, time));
        } else {
            aggregation_key(g, map_key(&f->groups), r);
            late = group_load(g, &f->groups, r) && time < g->group.mark;
        }
    }
    return late;
}

static void renew_ring(struct frame *frame, struct ring *ring, int64_t arrival)
{
    expiry_advance(&frame->expiry, arrival);
    while (ring->first < ring->last && ring_has_expired(&frame->span, ring)) {
        drop_first(&frame->span, ring);
    }
    ring->written_ms = arrival;
}

/* The results of one window for the row of `report`, which gets what fails. False: no memory. */
static bool frame_row(struct frame *frame, struct batch *out, struct flow_fault *report)
{
    struct aggregation *g = &frame->aggregation;
    struct ring *ring = NULL;
    size_t r = report->row;
    int64_t time = batch_time(report->batch, r);
    if (is_bounded(frame)) {
        ring = ring_open(&frame->span, g->term_values, r, frame->hashes[r]);
        if (!ring) {
            return false;
        }
        if (frame->expiry.ttl_ms > 0) {
            renew_ring(frame, ring, arrival_of(g->op, report->batch, r));
        }
        make_room(frame, ring, time);
        if (!add_row(&frame->span, ring, time, g->arguments, r)) {
            return false;
        }
    } else {
        expiry_visit(&frame->expiry, g->terms, g->term_values, report->batch, r);
        expiry_write(&frame->expiry);
        aggregation_key(g, map_key(&frame->groups), r);
        (void)group_load(g, &frame->groups, r);
        const struct expression *overflow = group_overflow(g, &g->group, r);
        if (overflow) {
            report->fault = FAULT_OVERFLOW;
            report->where = overflow;
            return true;
        }
        group_add(g, &g->group, r, NULL);
        g->group.mark = g->op->gets_stragglers ? time : 0;
    }
    for (size_t i = 0; i < g->count; i++) {
        enum fault before = report->fault;
        struct column *column = &out->columns[frame->columns[i]];
        union cell *cell = &column->cells[out->count];
        column->nulls[out->count] = ring ? !result(&frame->span, ring, i, cell, &report->fault)
                                         : !group_result(g, &g->group, i, cell, &report->fault);
        report->where = report->fault != before ? g->aggregates[i].argument : report->where;
        if (frame->defaults[i] && ring &&
            (lag_skips_nulls(g->op, &g->aggregates[i])
                 ? column->nulls[out->count]
                 : ring->last - ring->first <= (uint64_t)g->aggregates[i].parameter)) {
            *cell = frame->defaults[i]->cells[r];
            column->nulls[out->count] = frame->defaults[i]->nulls[r];
        }
    }
    if (ring) {
        ring_close(&frame->span, ring);
    } else {
        group_store(g, &frame->groups);
    }
    return !g->texts.failed;
}

/* The input's columns, in front of the results. */
static void take_columns(struct slide *slide, const struct batch *from, const uint16_t *rows)
{
    bool is_whole = slide->out->count == from->count;
    for (size_t i = 0; i < slide->width; i++) {
        struct column *to = &slide->out->columns[i];
        *to = is_whole ? from->columns[i] : slide->own[i];
        for (size_t k = 0; !is_whole && k < slide->out->count; k++) {
            to->cells[k] = from->columns[i].cells[rows[k]];
            to->nulls[k] = from->columns[i].nulls[rows[k]];
        }
    }
}

/* The rows that will leave and come, of a ring that keyed_fetch() has asked for. */
static void fetch_rows(struct span *span, uint64_t hash)
{
    const struct ring *ring = keyed_guess(&span->keyed, hash);
    if (ring) {
        __builtin_prefetch(past_at(span, ring, ring->first));
        __builtin_prefetch(past_at(span, ring, ring->last), 1);
    }
}

static void frame_run(struct frame *frame, const struct rows *rows)
{
    struct aggregation *g = &frame->aggregation;
    arena_reuse(&g->texts);
    aggregation_run(g, rows);
    for (size_t i = 0; i < g->count; i++) {
        struct expression *otherwise = g->aggregates[i].otherwise;
        frame->defaults[i] = otherwise ? expression_run(otherwise, rows) : NULL;
    }
}

static void slide_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct slide *slide = CONTAINER_OF(op, struct slide, op);
    const struct frame *end = slide->frames + slide->frame_count;
    uint16_t selection[BATCH_ROWS], given_rows[BATCH_ROWS] = {0};
    for (struct frame *f = slide->frames; f < end; f++) {
        frame_run(f, given);
    }
    const struct rows rows = operator_good_rows(op, given, selection);
    for (struct frame *f = slide->frames; f < end; f++) {
        keyed_hash_all(&f->span.keyed, f->aggregation.term_values, &rows, f->hashes);
    }
    EACH_ROW(&rows, r)
    {
        struct flow_fault report = {.at = op, .batch = rows.batch, .row = r};
        if (op->flow->straggler.is_passing && is_late(slide, r, batch_time(rows.batch, r))) {
            operator_note_late(op);
            continue;
        }
        for (struct frame *f = slide->frames; f < end; f++) {
            if (k_ + FETCH_AHEAD < rows.count) {
                keyed_fetch(&f->span.keyed, f->hashes[rows.selection[k_ + FETCH_AHEAD]]);
                fetch_rows(&f->span, f->hashes[rows.selection[k_ + FETCH_AHEAD / 2]]);
            }
            if (!frame_row(f, slide->out, &report)) {
                flow_fail(op->flow, "out of memory");
                return;
            }
        }
        if (report.fault != FAULT_NONE) {
            op->flow->fault(op->flow->context, &report);
        } else {
            slide->out->origins[slide->out->count] = rows.batch->origins[r];
            given_rows[slide->out->count++] = (uint16_t)r;
        }
    }
    take_columns(slide, rows.batch, given_rows);
    output_flush(op, slide->out);
    for (struct frame *f = slide->frames; f < end; f++) {
        span_settle(&f->span);
    }
}

static int64_t slide_reach(struct op *op, int64_t time)
{
    (void)time;
    int64_t longest = 0;
    const struct slide *slide = CONTAINER_OF(op, struct slide, op);
    for (const struct frame *f = slide->frames; f < slide->frames + slide->frame_count; f++) {
        int64_t extent = !is_bounded(f)       ? 0
                         : f->window->is_rows ? REACH_OF_ROWS_MS
                                              : span_reach(&f->span);
        longest = extent > longest ? extent : longest;
    }
    return longest;
}

static int64_t slide_since(struct op *op, struct progress *progress)
{
    return op->is_open_ended ? INT64_MIN
                             : time_before(progress->low, slide_reach(op, progress->low));
}

static bool slide_partition(const struct op *op, const bool *const in[2], bool *out)
{
    const struct slide *slide = (const struct slide *)op;
    for (const struct frame *f = slide->frames; f < slide->frames + slide->frame_count; f++) {
        bool is_keyed = false;
        for (size_t i = 0; i < f->keys.count; i++) {
            is_keyed |= partition_source(f->keys.list[i], in[0]) >= COLUMN_FIRST;
        }
        if (!is_keyed || f->window->is_rows || !is_bounded(f)) {
            return false;
        }
    }
    memcpy(out, in[0], slide->width * sizeof(*out));
    return true;
}

static void slide_split(struct op *op, struct op *from, const struct split *split)
{
    struct slide *slide = CONTAINER_OF(op, struct slide, op);
    for (size_t i = 0; i < slide->frame_count; i++) {
        span_split(&slide->frames[i].span, &CONTAINER_OF(from, struct slide, op)->frames[i].span,
                   split);
    }
}

static void slide_persist(struct op *op, struct archive *archive)
{
    struct slide *slide = CONTAINER_OF(op, struct slide, op);
    for (struct frame *f = slide->frames; f < slide->frames + slide->frame_count; f++) {
        archive_integer(archive, &f->aggregation.next_id);
        span_persist(&f->span, archive);
    }
}

static void slide_describe(struct op *op, struct lineage *l)
{
    const struct slide *slide = CONTAINER_OF(op, struct slide, op);
    for (const struct frame *f = slide->frames; f < slide->frames + slide->frame_count; f++) {
        aggregation_describe(&f->aggregation, l);
        lineage_number(l, f->window->is_rows);
        lineage_number(l, f->window->extent);
        for (size_t i = 0; i < f->aggregation.count; i++) {
            lineage_number(l, (int64_t)(f->columns[i] - slide->width));
        }
    }
    lineage_pass(l, 0, slide->width);
}

static void slide_release(struct op *op)
{
    struct slide *slide = CONTAINER_OF(op, struct slide, op);
    for (struct frame *f = slide->frames; f < slide->frames + slide->frame_count; f++) {
        aggregation_release(&f->aggregation);
        span_release(&f->span);
    }
}

static void forget_group(struct expiry *expiry, struct bytes key)
{
    struct frame *frame = CONTAINER_OF(expiry, struct frame, expiry);
    group_delete(&frame->aggregation, &frame->groups, key);
}

static bool add_frame(struct slide *slide, struct arena *arena, const struct slide_window *window,
                      const struct aggregate *aggregates, size_t count)
{
    struct frame *frame = &slide->frames[slide->frame_count];
    struct aggregate *own = arena_take(arena, (count + 1) * sizeof(*own));
    size_t own_count = 0;
    frame->window = window;
    frame->keys = (struct terms){.count = window->key_count, .list = window->keys};
    frame->columns = arena_take(arena, (count + 1) * sizeof(size_t));
    frame->defaults = arena_take(arena, (count + 1) * sizeof(struct column *));
    for (size_t i = 0; !arena->failed && i < count; i++) {
        if (aggregates[i].window == slide->frame_count) {
            frame->columns[own_count] = slide->width + i;
            own[own_count++] = aggregates[i];
            frame->folds |= aggregate_rounds(&aggregates[i]) && !is_short(window);
        }
    }
    slide->frame_count++;
    slide->op.is_open_ended |= !is_bounded(frame);
    map_init_hashed(&frame->groups, &slide->op);
    if (window->is_rows || !is_bounded(frame)) {
        frame->expiry = (struct expiry){.keys = &frame->groups, .forget = forget_group};
        expiry_init(&frame->expiry, &slide->op);
    }
    bool is_good =
        aggregation_init(&frame->aggregation, &slide->op, arena, &frame->keys, own, own_count) &&
        span_init(&frame->span, &slide->op, arena, window, own, own_count);
    frame->span.expiry = &frame->expiry;
    return is_good;
}

struct op *slide_new(struct arena *arena, size_t width, const struct slide_window *windows,
                     size_t window_count, const struct aggregate *aggregates, size_t count)
{
    static const struct operator_kind kind = {.name = "sliding window",
                                              .rows = slide_rows,
                                              .reach = slide_reach,
                                              .since = slide_since,
                                              .partition = slide_partition,
                                              .split = slide_split,
                                              .persist = slide_persist,
                                              .describe = slide_describe,
                                              .release = slide_release};
    struct slide *slide = arena_take(arena, sizeof(*slide));
    if (!slide || !(slide->frames = arena_take(arena, (window_count + 1) * sizeof(struct frame))) ||
        !(slide->out = batch_new(arena, width + count)) ||
        !(slide->own = arena_take(arena, (width + 1) * sizeof(struct column)))) {
        return NULL;
    }
    memcpy(slide->own, slide->out->columns, width * sizeof(struct column));
    slide->op.kind = &kind;
    slide->width = width;
    for (size_t i = 0; i < window_count; i++) {
        if (!add_frame(slide, arena, &windows[i], aggregates, count)) {
            return NULL;
        }
    }
    return &slide->op;
}
