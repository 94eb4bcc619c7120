#include "lib/sql/operator/reorder.h"

/* Beyond it, sums of times and intervals could overflow. */
#define EVENT_TIME_MAX (INT64_C(1) << 60)

void reorder_init(struct reorder *reorder, struct op *op)
{
    *reorder = (struct reorder){.first_row = TIME_NEVER,
                                .first_sorted = TIME_NEVER,
                                .latest = INT64_MIN,
                                .watermark = INT64_MIN};
    map_init(&reorder->rows, op);
    spool_init(&reorder->sorted, op);
    spool_init(&reorder->peaks, op);
}

void reorder_persist(struct reorder *reorder, struct archive *archive)
{
    archive_integer(archive, &reorder->arrivals);
    archive_integer(archive, &reorder->first_row);
    archive_integer(archive, &reorder->first_sorted);
    archive_integer(archive, &reorder->latest);
    archive_integer(archive, &reorder->watermark);
}

static void recode_row(struct encoder *out, struct reader *in, const struct recoding *sides,
                       bool has_sides)
{
    integer_encode(out, integer_decode(in));
    int64_t side = has_sides ? integer_decode(in) : 0;
    if (has_sides) {
        integer_encode(out, side);
    }
    row_recode(out, in->rest, &sides[(size_t)side % WATERMARK_SIDES_MAX]);
}

void reorder_recode(struct reorder *reorder, const struct recoding *sides, bool has_sides)
{
    struct map *rows = &reorder->rows;
    struct spool *sorted = &reorder->sorted;
    for (bool has_more = map_first(rows); has_more; has_more = map_next(rows)) {
        raw_encode(map_key(rows), rows->tree.key);
        recode_row(map_value(rows), &rows->found, sides, has_sides);
        map_put(rows);
    }
    for (int64_t end = sorted->end; sorted->first < end && spool_read(sorted, sorted->first);) {
        recode_row(map_value(rows), &sorted->found, sides, has_sides);
        spool_drop_found(sorted);
        spool_append(sorted, &rows->value);
    }
}

void reorder_check(const struct reorder *reorder, const struct column *times,
                   struct flow_fault *fault)
{
    int64_t time = times->cells[fault->row].integer;
    if (times->nulls[fault->row] || time <= -EVENT_TIME_MAX || time >= EVENT_TIME_MAX) {
        fault->fault = FAULT_INVALID_ARGUMENT;
        fault->lacks_time = true;
    } else if (time < reorder->watermark) {
        fault->fault = FAULT_LATE_ROW;
        fault->late_ms = reorder->watermark - time;
    }
}

struct encoder *reorder_begin(struct reorder *reorder, int64_t time)
{
    key_encode_integer(map_key(&reorder->rows), time);
    integer_encode(map_value(&reorder->rows), time);
    return &reorder->rows.value;
}

void reorder_add(struct reorder *reorder, int64_t time, int64_t arrival, bool has_terms)
{
    struct encoder *value = &reorder->rows.value;
    if (time >= reorder->latest && !has_terms) {
        spool_append(&reorder->sorted, value);
        reorder->first_sorted = time < reorder->first_sorted ? time : reorder->first_sorted;
    } else {
        key_encode_integer(&reorder->rows.key, reorder->arrivals);
        map_put(&reorder->rows);
        reorder->first_row = time < reorder->first_row ? time : reorder->first_row;
    }
    if (time > reorder->latest) {
        reorder->latest = time;
        integer_encode(encoder_reset(value), time);
        integer_encode(value, arrival);
        spool_append(&reorder->peaks, value);
    }
    if (++reorder->arrivals % BATCH_ROWS == 0) {
        (void)reorder_oldest(reorder); /* drops the peaks of rows that have left */
    }
}

static int64_t read_first_time(struct spool *spool)
{
    return spool_read(spool, spool->first) ? integer_decode(&spool->found) : TIME_NEVER;
}

/* A first time is renewed only by the next call, since that replaces the row which was taken. */
int64_t reorder_take(struct reorder *reorder)
{
    struct map *rows = &reorder->rows;
    if (reorder->first_sorted <= reorder->watermark) {
        reorder->first_sorted = read_first_time(&reorder->sorted);
    }
    if (reorder->first_row <= reorder->watermark && reorder->first_row < reorder->first_sorted) {
        reorder->first_row = map_first(rows) ? integer_decode(&rows->found) : TIME_NEVER;
    }
    int64_t time = reorder_first(reorder);
    if (!time_is_due(time, reorder->watermark)) {
        return TIME_NEVER;
    }
    if (time == reorder->first_sorted) {
        reorder->taken = reorder->sorted.found;
        spool_drop_found(&reorder->sorted);
    } else {
        reorder->taken = rows->found;
        map_delete_found(rows);
    }
    return time;
}

int64_t reorder_oldest(struct reorder *reorder)
{
    int64_t first = reorder_first(reorder);
    while (read_first_time(&reorder->peaks) < first) {
        spool_drop_found(&reorder->peaks);
    }
    return first == TIME_NEVER ? TIME_NEVER : integer_decode(&reorder->peaks.found);
}

/* ---- ORDER BY … WITHIN ---- */

struct within {
    struct op op;
    const struct sort_term *terms;
    size_t count;
    int64_t within_ms;
    struct reorder reorder;
    struct outlet outlet;
};

/* If it gets stragglers, only a row that has left makes earlier ones late. */
static void raise_watermark(struct within *w, int64_t watermark)
{
    int64_t emitted = w->reorder.watermark;
    watermark = watermark > emitted ? watermark : emitted;
    w->reorder.watermark = watermark;
    for (int64_t time; (time = reorder_take(&w->reorder)) != TIME_NEVER; emitted = time) {
        outlet_add(&w->outlet, w->reorder.taken.rest, time);
    }
    w->reorder.watermark = w->op.gets_stragglers ? emitted : watermark;
    outlet_flush(&w->outlet);
}

/* Each row is judged by the rows before it alone, wherever its batch ends. Its terms are columns,
 * which cannot fail. */
static void within_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct within *w = CONTAINER_OF(op, struct within, op);
    const struct column *terms[GROUP_TERMS_MAX];
    sort_terms_run(w->terms, w->count, rows, terms);
    if (budget_is_void(&op->faults.budget)) {
        (void)operator_settle(op, rows, (uint16_t[BATCH_ROWS]){0});
        return;
    }
    /* Rows from before an update wait as long as they did then, so that none of them becomes late. */
    int64_t within_ms = op->predecessor ? operator_reach(op->predecessor, 0) : w->within_ms;
    int64_t limit = op->predecessor && op->meets_predecessor ? op->predecessor_ms : TIME_NEVER;
    struct straggler outer = clock_enter(op);
    EACH_ROW(rows, r)
    {
        struct flow_fault fault = {
            .at = op, .where = w->terms[0].value, .batch = rows->batch, .row = r};
        int64_t time = terms[0]->cells[r].integer, arrival = batch_time(rows->batch, r);
        reorder_check(&w->reorder, terms[0], &fault);
        clock_check(&fault, time, op->ahead_ms);
        if (fault.fault != FAULT_NONE) {
            clock_reject(op, &outer, &fault);
            continue;
        }
        row_encode(reorder_begin(&w->reorder, time), w->outlet.types, rows->batch, r);
        sort_terms_encode(&w->reorder.rows.key, w->terms + 1, w->count - 1, terms + 1, r);
        reorder_add(&w->reorder, time, arrival, w->count > 1);
        time = op->ahead_ms > 0 ? time_earlier(w->reorder.latest, arrival) : w->reorder.latest;
        raise_watermark(w, time_earlier(time - within_ms, limit));
    }
    op->flow->straggler = outer;
}

static void within_advance(struct op *op, int64_t time)
{
    struct within *w = CONTAINER_OF(op, struct within, op);
    bool is_shorter = op->predecessor && w->within_ms < operator_reach(op->predecessor, 0);
    int64_t due = is_shorter ? time_before(w->reorder.latest, w->within_ms) : time;
    raise_watermark(w, due > time ? due : time);
}

static void within_finish(struct op *op)
{
    within_advance(op, EVENT_TIME_MAX);
}

static int64_t within_reach(struct op *op, int64_t time)
{
    (void)time;
    return CONTAINER_OF(op, struct within, op)->within_ms;
}

/* The row that set the watermark is among those that are held. */
static int64_t within_since(struct op *op, struct progress *progress)
{
    struct reorder *reorder = &CONTAINER_OF(op, struct within, op)->reorder;
    int64_t oldest = reorder_oldest(reorder);
    *progress = (struct progress){reorder->watermark, reorder->watermark};
    return oldest == TIME_NEVER ? INT64_MIN : oldest;
}

static void within_persist(struct op *op, struct archive *archive)
{
    reorder_persist(&CONTAINER_OF(op, struct within, op)->reorder, archive);
}

static void within_describe(struct op *op, struct lineage *l)
{
    const struct within *w = CONTAINER_OF(op, struct within, op);
    lineage_clock(l, 0, w->terms[0].value);
    lineage_sort_terms(l, w->terms, w->count);
    lineage_number(l, w->within_ms);
    lineage_store(l, 0, w->outlet.types, w->outlet.width);
    lineage_pass(l, 0, w->outlet.width);
}

static void within_recode(struct op *op, const struct recoding *sides)
{
    reorder_recode(&CONTAINER_OF(op, struct within, op)->reorder, sides, false);
}

static void within_release(struct op *op)
{
    outlet_release(&CONTAINER_OF(op, struct within, op)->outlet);
}

struct op *within_new(struct arena *arena, const struct top_options *options, int64_t within_ms)
{
    static const struct operator_kind kind = {.name = "ORDER BY",
                                              .is_clock = true,
                                              .rows = within_rows,
                                              .finish = within_finish,
                                              .reach = within_reach,
                                              .since = within_since,
                                              .persist = within_persist,
                                              .describe = within_describe,
                                              .recode = within_recode,
                                              .advance = within_advance,
                                              .release = within_release};
    CHECK(options->term_count > 0);
    struct within *w = arena_take(arena, sizeof(*w));
    if (!w || !outlet_init(&w->outlet, &w->op, arena, options->types, options->width, 0)) {
        return NULL;
    }
    reorder_init(&w->reorder, &w->op);
    w->op.kind = &kind;
    w->op.sets_time = true;
    w->op.is_open_ended = !terms_are_timed(options->window);
    w->terms = options->terms;
    w->count = options->term_count;
    w->within_ms = within_ms;
    return &w->op;
}
