/* The event clock: see standard.h.
 *
 * The watermark is a function of the rows so far and of arrival time, and between two rows it never
 * falls. So it does not matter how often the operator is told the time. */
#include "lib/sql/operator/watermark.h"

#include <stdio.h>

#include "lib/sql/operator/stall.h"

/* How long a source may hold the watermark beyond its idle time, until that is reported. */
enum { STALL_MS = 20 * MS_SECOND, STALL_QUIET_MS = 10 * MS_MINUTE };

/* ---- the watermark ---- */

/* How far a row of this time has brought the source at the arrival time `now`. */
static int64_t credited(const struct watermark *w, const struct source *source, int64_t time,
                        int64_t now)
{
    bool is_limited = source->side.ahead_ms > 0 && w->op.flow->rules >= SQL_RULES_9;
    return is_limited ? time_earlier(time, now) : time;
}

/* When all sources are idle: the watermark less arrival time, by the one that was active last. */
static int64_t idle_offset(const struct watermark *w)
{
    int64_t last = INT64_MIN, offset = 0;
    for (const struct source *s = w->sources; s < w->sources + w->count; s++) {
        if (s->latest != INT64_MIN && !s->side.is_table && idle_from(s) > last) {
            last = idle_from(s);
            offset =
                credited(w, s, s->latest, s->last_arrival) - s->side.lateness_ms - s->last_arrival;
        }
    }
    return offset;
}

/* Of the tables, or of the streams, that are not idle; TIME_NEVER: there is none. */
static int64_t lowest_of(const struct watermark *w, bool tables)
{
    int64_t lowest = TIME_NEVER;
    for (const struct source *s = w->sources; s < w->sources + w->count; s++) {
        if (s->side.is_table == tables && (w->now < idle_from(s) || is_awaited(w, s))) {
            int64_t reached = credited(w, s, s->frontier.reached.time, w->now);
            lowest = time_earlier(lowest, time_before(reached, s->side.lateness_ms));
        }
    }
    return lowest;
}

/* Rows from before an update wait as long as they did then, so that none of them becomes late. */
static int64_t extra_delay(const struct watermark *w)
{
    const struct watermark *old = (const struct watermark *)w->op.predecessor;
    return old && old->longest_delay > w->longest_delay ? old->longest_delay - w->longest_delay
                                                        : w->extra_ms;
}

static int64_t watermark_now(const struct watermark *w)
{
    int64_t streams = lowest_of(w, false);
    streams = streams != TIME_NEVER ? streams : w->now + idle_offset(w);
    return time_earlier(time_before(streams, extra_delay(w)), lowest_of(w, true));
}

/* What an earlier version had not emitted stays open until the update. */
static int64_t watermark_limit(const struct watermark *w)
{
    return w->op.predecessor ? w->op.predecessor_ms : w->limit;
}

/* From which arrival time on the input decides watermark_now(). */
static int64_t sources_since(const struct watermark *w)
{
    int64_t since = TIME_NEVER;
    for (const struct source *s = w->sources; s < w->sources + w->count; s++) {
        since = time_earlier(since, s->frontier.reached.since);
    }
    return since;
}

static bool is_running(const struct watermark *w)
{
    bool has_rows = false;
    for (const struct source *s = w->sources; s < w->sources + w->count; s++) {
        has_rows |= s->latest != INT64_MIN && !s->side.is_table;
    }
    return has_rows && !w->awaits_end && w->reorder.watermark != TIME_NEVER - 1;
}

/* Of a row that has arrived now, from flow.shard. */
static void note_time(struct watermark *w, struct source *source, int64_t time)
{
    struct flow *flow = w->op.flow;
    bool is_first = source->latest == INT64_MIN && !source->side.is_table && !is_running(w);
    for (size_t i = 0; is_first && i < w->count; i++) {
        w->sources[i].last_arrival = w->now;
    }
    if (time > source->latest) {
        source->latest = time;
        source->latest_arrival = w->now;
        if (!source->side.is_table && time - source->side.lateness_ms > w->reorder.watermark) {
            w->held_from = time_earlier(w->held_from, w->now);
            w->held_to = w->now;
        }
    }
    if (flow->rules < SQL_RULES_2) {
        source->frontier.reached = (struct peak){source->latest, source->latest_arrival};
    } else if (!frontier_add(&source->frontier, flow->shard, w->now, time)) {
        flow_fail(flow, "out of memory");
    }
}

/* ---- the followers ---- */

static int64_t followers_next(const struct watermark *w)
{
    int64_t next = TIME_NEVER;
    for (size_t i = 0; i < w->follower_count; i++) {
        next = time_earlier(next, w->followers[i]->kind->next_time(w->followers[i]));
    }
    return next;
}

/* Each window's end by itself, so that results meet in the order of their times. */
static void advance_followers(struct watermark *w, int64_t time)
{
    while (w->told < time && !w->op.flow->failed) {
        w->told = time_earlier(followers_next(w), time);
        for (size_t i = 0; i < w->follower_count; i++) {
            w->followers[i]->kind->time(w->followers[i], w->told);
        }
    }
}

static void push_run(struct watermark *w)
{
    if (w->run) {
        w->op.rows_out += w->run->out->count;
        operator_push(w->run->side.next, 0, w->run->out);
        w->run->out->count = 0;
        w->run = NULL;
        arena_reuse(&w->texts);
    }
}

static void add_to_run(struct watermark *w, struct source *source, struct bytes row, int64_t time)
{
    struct batch *out = source->out;
    struct reader in = reader_of(arena_copy(&w->texts, row));
    if (w->texts.failed) {
        flow_fail(w->op.flow, "out of memory");
        return;
    }
    row_decode(&in, source->side.types, source->side.width, out->columns, out->count);
    out->columns[COLUMN_TIME].cells[out->count].integer = time;
    out->columns[COLUMN_TIME].nulls[out->count] = false;
    w->run = source;
    if (++out->count == BATCH_ROWS || !w->op.flow->has_runs) {
        push_run(w);
    }
}

/* For flow.held_since. A stored row starts with its arrival time. */
static int64_t held_since(const struct flow *flow, const struct source *source, struct reader row)
{
    union cell arrival = {0};
    bool is_known =
        flow->drained_ms != 0 && !cell_decode(&row, source->side.types[COLUMN_TIME], &arrival);
    return is_known && arrival.integer < flow->drained_ms ? arrival.integer : 0;
}

static void release_rows(struct watermark *w, int64_t watermark)
{
    struct reader *in = &w->reorder.taken;
    watermark = time_earlier(watermark, watermark_limit(w));
    if (watermark > w->reorder.watermark) {
        w->reorder.watermark = watermark;
        w->raised_since = sources_since(w);
        w->held_from = w->held_to = TIME_NEVER;
    }
    for (int64_t time; (time = reorder_take(&w->reorder)) != TIME_NEVER;) {
        struct source *source = &w->sources[(size_t)integer_decode(in) % w->count];
        int64_t since = held_since(w->op.flow, source, *in);
        if (since != 0 || source != w->run || time != batch_time(source->out, 0)) {
            push_run(w);
            advance_followers(w, time);
        }
        w->op.flow->held_since = since;
        add_to_run(w, source, in->rest, time);
        if (since != 0) {
            push_run(w);
            w->op.flow->held_since = 0;
        }
    }
    push_run(w);
    advance_followers(w, w->reorder.watermark);
}

/* ---- the operator ---- */

static void watermark_time(struct op *op, int64_t now)
{
    struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    if (now > w->now) {
        w->now = now;
        for (size_t i = 0; i < w->count; i++) {
            frontier_time(&w->sources[i].frontier, now);
        }
        if (is_running(w)) {
            release_rows(w, watermark_now(w));
        }
    }
}

/* When arrival time lets a source that is ahead of it pass the event time `due`; else TIME_NEVER. */
static int64_t catch_up_time(const struct watermark *w, const struct source *source, int64_t due)
{
    int64_t reached = source->frontier.reached.time;
    if (due == TIME_NEVER || credited(w, source, reached, w->now) == reached) {
        return TIME_NEVER;
    }
    due += source->side.lateness_ms + (source->side.is_table ? 0 : extra_delay(w));
    return due > w->now && due <= reached ? due : TIME_NEVER;
}

static int64_t watermark_next(struct op *op)
{
    const struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    if (!is_running(w)) {
        return TIME_NEVER;
    }
    int64_t next = TIME_NEVER;
    bool is_idle = true, is_ahead = false;
    for (const struct source *s = w->sources; s < w->sources + w->count; s++) {
        if (w->now < idle_from(s)) {
            next = time_earlier(next, time_earlier(idle_from(s), s->frontier.next));
            is_idle &= s->side.is_table;
            is_ahead |= s->frontier.reached.time > w->now;
        }
    }
    int64_t due = is_idle || is_ahead ? time_earlier(reorder_first(&w->reorder), followers_next(w))
                                      : TIME_NEVER;
    due = due > w->reorder.watermark ? due : w->reorder.watermark + 1;
    for (const struct source *s = w->sources; is_ahead && s < w->sources + w->count; s++) {
        next = time_earlier(next, catch_up_time(w, s, due));
    }
    if (!is_idle || due == TIME_NEVER ||
        due > time_earlier(lowest_of(w, true), watermark_limit(w))) {
        return next;
    }
    due += extra_delay(w) - idle_offset(w); /* after an update, it may have passed */
    return time_earlier(next, due > w->now ? due : w->now + 1);
}

static void hold_row(struct watermark *w, unsigned side, const struct batch *batch, size_t row,
                     int64_t time)
{
    struct source *source = &w->sources[side];
    struct encoder *value = reorder_begin(&w->reorder, time);
    integer_encode(value, side);
    row_encode(value, source->side.types, batch, row);
    reorder_add(&w->reorder, time, w->now, false);
}

/* Returns whether it is late. */
static bool push_straggler(struct watermark *w, struct source *source, const struct batch *batch,
                           size_t row, int64_t time)
{
    struct straggler *straggler = &w->op.flow->straggler;
    *straggler = (struct straggler){.is_passing = true, .watermark = w->reorder.watermark};
    batch_copy_row(batch, row, source->out, source->out->count++, 0);
    source->out->columns[COLUMN_TIME].cells[0].integer = time;
    source->out->origins[0] = 0;
    w->run = source;
    push_run(w);
    straggler->is_passing = false;
    return straggler->is_late;
}

/* Its errors are the join's to report. */
static void note_table_row(struct watermark *w, struct source *source,
                           const struct flow_fault *fault, int64_t time)
{
    if (fault->fault != FAULT_INVALID_ARGUMENT) {
        note_time(w, source, time);
    }
    if (is_running(w)) {
        release_rows(w, watermark_now(w));
    }
}

static void watermark_rows(struct op *op, unsigned side, const struct rows *given)
{
    struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    struct source *source = &w->sources[side];
    uint16_t selection[BATCH_ROWS];
    const struct column *times = expression_run(source->side.time, given);
    const struct rows rows = operator_good_rows(op, given, selection);
    EACH_ROW(&rows, r)
    {
        struct flow_fault fault = {
            .at = op, .where = source->side.time, .batch = rows.batch, .row = r};
        int64_t time = times->cells[r].integer;
        watermark_time(op, batch_time(rows.batch, r));
        reorder_check(&w->reorder, times, &fault);
        clock_check(&fault, time, source->side.ahead_ms);
        /* A late row ends idleness, too: else a source that has fallen behind stays late for ever. */
        if (fault.fault != FAULT_INVALID_ARGUMENT) {
            source->last_arrival = w->now;
        }
        if (source->side.is_table) {
            note_table_row(w, source, &fault, time);
            continue;
        }
        bool is_straggler = fault.fault == FAULT_LATE_ROW && source->side.next->gets_stragglers;
        if (fault.fault == FAULT_NONE) {
            hold_row(w, side, rows.batch, r, time);
        } else if (!is_straggler || push_straggler(w, source, rows.batch, r, time)) {
            op->types = source->side.types;
            op->width = source->side.width;
            op->shown = w->count == 1 ? op->shown : NULL; /* it is that of one side only */
            op->flow->fault(op->flow->context, &fault);
        }
        if ((fault.fault == FAULT_NONE || is_straggler) && !w->awaits_end) {
            note_time(w, source, time);
            release_rows(w, watermark_now(w));
        }
    }
}

static void watermark_advance(struct op *op, int64_t time)
{
    release_rows(CONTAINER_OF(op, struct watermark, op), time);
}

static void watermark_finish(struct op *op)
{
    watermark_advance(op, TIME_NEVER - 1);
}

void watermark_hold(struct op *op, int64_t limit, int64_t extra_ms)
{
    struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    w->limit = limit;
    w->extra_ms = extra_ms;
}

void watermark_await_end(struct op *op)
{
    CONTAINER_OF(op, struct watermark, op)->awaits_end = true;
}

void watermark_drain(struct op *op)
{
    struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    int64_t watermark = w->reorder.watermark, told = w->told;
    watermark_finish(op);
    w->reorder.watermark = watermark;
    w->told = told;
}

static int64_t watermark_reach(struct op *op, int64_t time)
{
    (void)time;
    return CONTAINER_OF(op, struct watermark, op)->longest_delay;
}

static int64_t watermark_since(struct op *op, struct progress *progress)
{
    struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    *progress = (struct progress){w->reorder.watermark, w->reorder.watermark};
    for (size_t i = 0; i < w->count; i++) {
        if (w->sources[i].side.idle_ms > 0) {
            return INT64_MIN; /* a row that was late might not be again, and time would run on from it */
        }
    }
    return time_earlier(w->raised_since, reorder_oldest(&w->reorder));
}

static void watermark_readers(struct op *op, reader_fn *visit, void *context)
{
    const struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    for (size_t i = 0; i < w->count; i++) {
        visit(w->sources[i].side.next, 0, context);
    }
}

static void watermark_persist(struct op *op, struct archive *archive)
{
    struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    reorder_persist(&w->reorder, archive);
    archive_integer(archive, &w->now);
    archive_integer(archive, &w->raised_since);
    archive_integer(archive, &w->told);
    for (struct source *s = w->sources; s < w->sources + w->count; s++) {
        archive_integer(archive, &s->latest);
        archive_integer(archive, &s->latest_arrival);
        archive_integer(archive, &s->last_arrival);
        if (archive->version >= 2) {
            frontier_persist(&s->frontier, archive);
        } else if (archive_restores(archive)) {
            frontier_init(&s->frontier, s->side.idle_ms,
                          (struct peak){s->latest, s->latest_arrival});
        }
    }
}

static void watermark_describe(struct op *op, struct lineage *l)
{
    const struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    lineage_delay(l, op->flow->rules >= SQL_RULES_2);
    for (unsigned i = 0; i < w->count; i++) {
        const struct watermark_side *side = &w->sources[i].side;
        lineage_clock(l, i, side->time);
        lineage_delay(l, side->lateness_ms);
        lineage_delay(l, side->idle_ms);
        lineage_delay(l, side->ahead_ms);
    }
    for (unsigned i = 0; i < w->count; i++) {
        const struct watermark_side *side = &w->sources[i].side;
        if (!side->is_table) {
            lineage_store(l, i, side->types, side->width);
            /* From here on ROWTIME is the event time: MAX(ROWTIME) is not MAX() of a PROCTIME() column. */
            if (l->stored[i].columns) {
                struct column_lineage *time = &l->in[i].columns[COLUMN_TIME];
                time->hash = lineage_mix(time->hash, 1);
            }
            lineage_forward(l, i, side->next, 0);
        }
    }
}

static void watermark_recode(struct op *op, const struct recoding *sides)
{
    reorder_recode(&CONTAINER_OF(op, struct watermark, op)->reorder, sides, true);
}

static void watermark_release(struct op *op)
{
    struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    for (size_t i = 0; i < w->count; i++) {
        frontier_release(&w->sources[i].frontier);
    }
    arena_release(&w->texts);
}

static const struct operator_kind kind = {.name = "watermark",
                                          .rows = watermark_rows,
                                          .time = watermark_time,
                                          .next_time = watermark_next,
                                          .finish = watermark_finish,
                                          .reach = watermark_reach,
                                          .since = watermark_since,
                                          .readers = watermark_readers,
                                          .split = watermark_split,
                                          .persist = watermark_persist,
                                          .describe = watermark_describe,
                                          .recode = watermark_recode,
                                          .advance = watermark_advance,
                                          .release = watermark_release};

struct op *watermark_new(struct arena *arena)
{
    struct watermark *w = arena_take(arena, sizeof(*w));
    if (!w) {
        return NULL;
    }
    reorder_init(&w->reorder, &w->op);
    w->op.kind = &kind;
    w->op.sets_time = w->op.is_open_ended = true;
    w->now = w->raised_since = w->told = INT64_MIN;
    w->limit = w->held_from = w->held_to = TIME_NEVER;
    return &w->op;
}

bool watermark_add_side(struct arena *arena, struct op *op, const struct watermark_side *side)
{
    struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    CHECK(w->count < WATERMARK_SIDES_MAX);
    w->sources[w->count++] = (struct source){.side = *side,
                                             .out = batch_new(arena, side->width),
                                             .latest = INT64_MIN,
                                             .latest_arrival = INT64_MIN};
    frontier_init(&w->sources[w->count - 1].frontier, side->idle_ms,
                  (struct peak){INT64_MIN, INT64_MIN});
    w->longest_delay = side->lateness_ms > w->longest_delay ? side->lateness_ms : w->longest_delay;
    layout_add_types(op, side->types, side->width);
    return !arena->failed;
}

const struct watermark_side *watermark_side_at(const struct op *op, unsigned side)
{
    const struct watermark *w = (const struct watermark *)op;
    return op->kind == &kind && side < w->count ? &w->sources[side].side : NULL;
}

int64_t watermark_oldest_arrival(struct op *op)
{
    return reorder_oldest(&CONTAINER_OF(op, struct watermark, op)->reorder);
}

int64_t watermark_latest(const struct op *op)
{
    const struct watermark *w = (const struct watermark *)op;
    int64_t latest = INT64_MIN;
    for (const struct source *s = w->sources; s < w->sources + w->count; s++) {
        latest = !s->side.is_table && s->latest > latest ? s->latest : latest;
    }
    return latest;
}

bool watermark_is_stalled(const struct op *op, char *out, size_t size)
{
    if (op->kind != &kind || op->flow->rules < SQL_RULES_2) {
        return false;
    }
    const struct watermark *w = (const struct watermark *)op;
    for (const struct source *s = w->sources; s < w->sources + w->count; s++) {
        if (is_running(w) && is_awaited(w, s) && w->now >= idle_from(s)) {
            (void)snprintf(out, size,
                           "results wait for the first row of the table whose WATERMARK is in line "
                           "%u: put its rows, or set IDLE there if it may be empty",
                           s->side.time->line);
            return true;
        }
        const struct frontier *f = &s->frontier;
        bool is_quiet = f->count == 0 || s->latest == f->reached.time;
        if (w->now >= idle_from(s) ||
            time_before(f->reached.time, s->side.lateness_ms) > w->reorder.watermark ||
            w->held_to - w->held_from < f->idle_ms + (is_quiet ? STALL_QUIET_MS : STALL_MS)) {
            continue;
        }
        if (is_quiet) {
            (void)snprintf(out, size,
                           "results wait for the WATERMARK of line %u, whose input gets no later "
                           "rows: check its producers, or set IDLE",
                           s->side.time->line);
            return true;
        }
        if (f->lowest > f->reached.time) { /* it only gives the other shards time to resume */
            continue;
        }
        (void)snprintf(out, size,
                       "results wait for the WATERMARK of line %u: a shard keeps getting rows, but "
                       "none with a later time; check the clocks of its producers",
                       s->side.time->line);
        return true;
    }
    return false;
}

int64_t watermark_time_of(const struct op *op, unsigned side, const struct rows *rows)
{
    const struct watermark *w = (const struct watermark *)op;
    const struct watermark_side *own = &w->sources[side].side;
    const struct column *times = expression_run(own->time, rows);
    struct flow_fault fault = {.row = rows->selection[0]};
    int64_t time = times->cells[fault.row].integer, arrival = batch_time(rows->batch, fault.row);
    reorder_check(&w->reorder, times, &fault);
    bool is_good =
        fault.fault == FAULT_NONE && (own->ahead_ms == 0 || time - arrival <= own->ahead_ms);
    return is_good && rows->faults->budget.excess == FAULT_NONE ? time : INT64_MIN;
}

void watermark_observe(struct op *op, unsigned side, int64_t arrival, int64_t time)
{
    struct watermark *w = CONTAINER_OF(op, struct watermark, op);
    watermark_time(op, arrival);
    w->sources[side].last_arrival = w->now;
    note_time(w, &w->sources[side], time);
    if (is_running(w)) {
        release_rows(w, watermark_now(w));
    }
}

struct op *watermark_connect(struct arena *arena, struct op *const *operators, size_t count)
{
    struct watermark *w = NULL;
    for (size_t i = 0; i < count; i++) {
        w = operators[i]->kind == &kind ? CONTAINER_OF(operators[i], struct watermark, op) : w;
    }
    if (!w || !(w->followers = arena_take(arena, count * sizeof(struct op *)))) {
        return NULL;
    }
    w->follower_count = 0;
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < count; i++) {
            struct op *op = operators[i];
            bool is_first = op->kind->is_told_first && !op->follows_holder;
            if (op->follows_watermark && op->kind->next_time && is_first == (pass == 0)) {
                w->followers[w->follower_count++] = op;
            }
        }
    }
    return &w->op;
}
