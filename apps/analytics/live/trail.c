#include "apps/analytics/live/trail.h"

#include <stdlib.h>

#include "apps/analytics/live/shape.h"
#include "base/array.h"
#include "base/check.h"
#include "lib/sql/operator/standard.h"
#include "lib/sql/operator/temporal.h"
#include "lib/sql/plan/partition.h"

enum { SAMPLES_MAX = 256, SAMPLE_MS = 250, QUIET_SAMPLE_MS = 10 * MS_SECOND };

/* An operator. */
struct stage {
    struct op *op;
    bool has_own_times; /* its input has */
    bool is_traced;     /* samples say what it needs */
    bool leads;         /* its rows reach one that is traced */
    size_t place;       /* of its entry in a sample */
    struct progress in; /* while a sample is taken */
    int64_t from;       /* while an answer is found: the arrival from which it needs its input */
    /* In the time of its rows; INT64_MIN: not known yet. */
    int64_t drained_until;            /* of a clock: no drained row is later */
    int64_t scanned_at, oldest_start; /* of sessions */
};

struct entry {
    int64_t since; /* as operator_since() */
    int64_t high;  /* of its input */
};

struct sample {
    int64_t time;
    struct entry *entries;
};

struct trail {
    struct arena arena;
    struct stage *stages; /* by op.number */
    struct op **order;    /* whoever gives rows comes before who gets them */
    const struct stage *errors;
    size_t count;
    struct sample samples[SAMPLES_MAX]; /* those behind the last one keep their room */
    size_t sample_count;
    int64_t from;
    enum trail_scope scope;
};

/* What a walk over the readers of an operator carries. */
struct walk {
    struct trail *trail;
    struct stage *stage;
    struct progress out;
};

static struct stage *stage_of(const struct walk *walk, const struct op *op)
{
    return &walk->trail->stages[op->number];
}

/* ---- the operators ---- */

static bool is_extended(const struct op *op)
{
    return shape_is_session(op) && !shape_is_stagger(op);
}

static bool can_be_idle(const struct op *op)
{
    bool can = false;
    for (unsigned i = 0; watermark_side_at(op, i); i++) {
        can |= watermark_side_at(op, i)->idle_ms > 0;
    }
    return can;
}

bool trail_is_needed(const struct plan *plan)
{
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (plan->operators[i]->is_open_ended) {
            return true;
        }
    }
    return false;
}

bool trail_covers_all(const struct plan *plan)
{
    bool covers = true;
    for (size_t i = 0; i < plan->operator_count; i++) {
        const struct op *op = plan->operators[i];
        covers &= !operator_is_endless(op) && !is_extended(op) && !can_be_idle(op);
    }
    return covers;
}

static void pass_own_times(struct op *op, void *context)
{
    const struct walk *walk = context;
    stage_of(walk, op)->has_own_times |= walk->stage->has_own_times || walk->stage->op->sets_time;
}

static void find_lead(struct op *op, void *context)
{
    const struct walk *walk = context;
    const struct stage *reader = stage_of(walk, op);
    walk->stage->leads |= reader->is_traced || reader->leads;
}

/* Returns how many are traced. */
static size_t sort_stages(struct trail *trail, const struct plan *plan)
{
    struct walk walk = {.trail = trail};
    size_t traced = 0;
    const size_t sorted = plan_sort_operators(plan, trail->order);
    CHECK(sorted == trail->count);
    for (size_t i = 0; i < trail->count; i++) {
        struct stage *stage = walk.stage = &trail->stages[trail->order[i]->number];
        operator_each_reader(stage->op, pass_own_times, &walk);
        stage->is_traced = stage->has_own_times || stage->op->is_open_ended;
        stage->place = traced;
        traced += stage->is_traced;
    }
    for (size_t i = trail->count; i-- > 0;) {
        walk.stage = &trail->stages[trail->order[i]->number];
        operator_each_reader(walk.stage->op, find_lead, &walk);
    }
    return traced;
}

struct trail *trail_new(struct plan *plan, enum trail_scope scope)
{
    struct trail *trail = calloc(1, sizeof(*trail));
    if (!trail) {
        return NULL;
    }
    trail->count = plan->operator_count;
    trail->from = TRAIL_BEGINNING;
    trail->scope = scope;
    trail->stages = arena_take(&trail->arena, trail->count * sizeof(struct stage));
    trail->order = arena_take(&trail->arena, trail->count * sizeof(struct op *));
    if (!trail->stages || !trail->order) {
        trail_free(trail);
        return NULL;
    }
    for (size_t i = 0; i < trail->count; i++) {
        trail->stages[i] = (struct stage){.op = plan->operators[i],
                                          .drained_until = INT64_MIN,
                                          .scanned_at = INT64_MIN,
                                          .oldest_start = INT64_MIN};
    }
    CHECK(plan->streams[0].kind == STREAM_ERRORS);
    trail->errors = &trail->stages[plan->streams[0].op->number];
    size_t traced = sort_stages(trail, plan);
    for (size_t i = 0; i < SAMPLES_MAX; i++) {
        trail->samples[i].entries = arena_take(&trail->arena, (traced + 1) * sizeof(struct entry));
    }
    if (trail->arena.failed) {
        trail_free(trail);
        return NULL;
    }
    return trail;
}

void trail_free(struct trail *trail)
{
    if (trail) {
        arena_release(&trail->arena);
        free(trail);
    }
}

/* ---- samples ---- */

/* Keeps the samples from `first` on that are at least `gap_ms` apart. */
static void keep_samples(struct trail *trail, size_t first, int64_t gap_ms)
{
    size_t kept = 0;
    for (size_t i = first; i < trail->sample_count; i++) {
        struct sample sample = trail->samples[i];
        if (kept == 0 || sample.time - trail->samples[kept - 1].time >= gap_ms) {
            trail->samples[i] = trail->samples[kept];
            trail->samples[kept++] = sample;
        }
    }
    trail->sample_count = kept;
}

bool trail_is_due(const struct trail *trail, int64_t now_ms, bool has_news)
{
    size_t count = trail->sample_count;
    return count == 0 ||
           now_ms - trail->samples[count - 1].time >= (has_news ? SAMPLE_MS : QUIET_SAMPLE_MS);
}

static void pass_progress(struct op *op, unsigned side, void *context)
{
    const struct walk *walk = context;
    struct progress *in = &stage_of(walk, op)->in;
    const bool is_table =
        op->table == walk->stage->op || (operator_is_temporal(op) && side == TEMPORAL_TABLE);
    if (is_table && !walk->stage->has_own_times) {
        return; /* the times at which a table changes are not those of the joined rows */
    }
    in->low = walk->out.low < in->low ? walk->out.low : in->low;
    in->high = walk->out.high > in->high ? walk->out.high : in->high;
}

/* A drain also emits the buffered rows, which are ahead of their clock. */
static bool has_passed_drained_rows(struct stage *clock, int64_t time)
{
    struct op *op = clock->op;
    if (clock->drained_until == INT64_MIN && watermark_side_at(op, 0)) {
        clock->drained_until = watermark_latest(op);
    } else if (clock->drained_until == INT64_MIN && time != INT64_MIN) {
        clock->drained_until = time + operator_reach(op, time);
    }
    return time > clock->drained_until;
}

/* A row joins a session from one gap before its start, and a straggler may move that start by another.
 * Each open session gets a row in every gap, so one scan for each gap costs no more than the rows do. */
static int64_t sessions_since(struct stage *stage, int64_t time)
{
    struct op *op = stage->op;
    int64_t gap_ms = operator_reach(op, time);
    if (op->own_time && !op->follows_watermark && op->kind->next_time(op) == TIME_NEVER) {
        return INT64_MIN; /* only a row would close the drained ones */
    }
    if (time_before(time, gap_ms) > stage->scanned_at) {
        stage->scanned_at = time;
        int64_t start = session_oldest_start(op);
        stage->oldest_start = start < time ? start : time;
    }
    return time_before(stage->oldest_start, 2 * gap_ms);
}

/* As operator_since(), for the rows that it holds until a time. */
static int64_t since_of(const struct trail *trail, struct stage *stage, struct progress *progress)
{
    struct op *op = stage->op;
    const int64_t since = operator_since(op, progress), low = progress->low;
    const bool follows_drain = trail->scope == TRAIL_AFTER_DRAIN;
    if (op->is_second_clock) {
        return INT64_MIN; /* a row that was late for the first might not be again, and advance it */
    }
    if (follows_drain && op->sets_time && !has_passed_drained_rows(stage, low)) {
        return INT64_MIN;
    }
    /* An empty window cannot say what it needs, but the watermark has closed all older ones. */
    if (!op->is_open_ended && op->follows_watermark && low != INT64_MIN) {
        int64_t closed = time_before(operator_oldest_start(op, low), 1);
        return closed > since ? closed : since;
    }
    if (op->table) { /* it only reads one */
        return TIME_NEVER;
    }
    if (since != INT64_MIN || !op->is_open_ended) {
        return since;
    }
    if (is_extended(op)) {
        return sessions_since(stage, low);
    }
    if (can_be_idle(op)) {
        return watermark_oldest_arrival(op);
    }
    bool stays_whole = follows_drain && (!op->kind->finish || shape_is_join(op));
    return stays_whole || (operator_is_endless(op) && !op->awaits_partners) ? TIME_NEVER : since;
}

void trail_sample(struct trail *trail, int64_t now_ms)
{
    if (trail->sample_count == SAMPLES_MAX) {
        keep_samples(trail, 0, (now_ms - trail->samples[0].time) / (SAMPLES_MAX / 2) + 1);
    }
    CHECK(trail->sample_count < SAMPLES_MAX);
    struct sample *sample = &trail->samples[trail->sample_count++];
    sample->time = now_ms;
    for (size_t i = 0; i < trail->count; i++) {
        trail->stages[i].in = (struct progress){INT64_MAX, INT64_MIN};
    }
    for (size_t i = 0; i < trail->count; i++) {
        struct stage *stage = &trail->stages[trail->order[i]->number];
        /* Some results come a millisecond behind their time. */
        const struct progress arrival = {now_ms - 1, now_ms};
        struct walk walk = {trail, stage, stage->has_own_times ? stage->in : arrival};
        if (stage->is_traced) {
            struct entry *entry = &sample->entries[stage->place];
            entry->high = walk.out.high;
            entry->since = since_of(trail, stage, &walk.out);
        }
        operator_each_edge(stage->op, pass_progress, &walk);
    }
}

/* ---- answers ---- */

/* How many samples there are up to that time. */
static size_t samples_until(const struct trail *trail, int64_t time)
{
    ARRAY_SEARCH(size_t, count, trail->sample_count, trail->samples[count].time <= time);
    return count;
}

/* From when an operator needs its input, if its rows must be right from `time` on. */
static int64_t input_from(const struct trail *trail, const struct stage *stage, int64_t time)
{
    if (time <= TRAIL_BEGINNING) {
        return TRAIL_BEGINNING;
    }
    if (!stage->is_traced) {
        return time - operator_reach(stage->op, time);
    }
    size_t count = samples_until(trail, time);
    if (count == 0) {
        return TRAIL_BEGINNING;
    }
    const struct sample *sample = &trail->samples[count - 1];
    int64_t since = sample->entries[stage->place].since;
    if (since == TIME_NEVER) {
        return time;
    }
    if (!stage->has_own_times) {
        return since < sample->time ? since : sample->time;
    }
    while (count > 0 && trail->samples[count - 1].entries[stage->place].high >= since) {
        count--;
    }
    return count > 0 ? trail->samples[count - 1].time : TRAIL_BEGINNING;
}

static void take_need(struct op *op, void *context)
{
    const struct walk *walk = context;
    int64_t from = stage_of(walk, op)->from;
    walk->stage->from = from < walk->stage->from ? from : walk->stage->from;
}

/* The rows of all operators must be right from `time` on. */
static int64_t trace(struct trail *trail, int64_t time)
{
    int64_t least = time;
    for (size_t i = trail->count; i-- > 0;) {
        struct stage *stage = &trail->stages[trail->order[i]->number];
        struct walk walk = {.trail = trail, .stage = stage};
        stage->from = time;
        operator_each_reader(stage->op, take_need, &walk);
        stage->from = input_from(trail, stage, stage->from);
        least = stage->is_traced && stage->from < least ? stage->from : least;
    }
    return least;
}

/* Any operator may write to the error stream, so all must be right for as long as its readers need
 * it, and for the second within which errors are counted. */
int64_t trail_from(struct trail *trail, int64_t position_ms)
{
    (void)trace(trail, position_ms);
    int64_t from = trace(trail, time_before(trail->errors->from, MS_SECOND));
    if (from > trail->from) {
        size_t count = samples_until(trail, from);
        keep_samples(trail, count > 0 ? count - 1 : 0, 0);
        trail->from = from;
    }
    return trail->from;
}

int64_t trail_lead(const struct trail *trail, int64_t position_ms)
{
    int64_t lead = 0;
    for (size_t i = 0; i < trail->count; i++) {
        const struct stage *stage = &trail->stages[i];
        bool counts = !stage->is_traced && (stage->leads || trail->errors->leads);
        lead += counts ? operator_reach(stage->op, position_ms) : 0;
    }
    return lead;
}
