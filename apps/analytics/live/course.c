#include "apps/analytics/live/course.h"

#include <stdlib.h>

#include "apps/analytics/live/clocks.h"
#include "apps/analytics/live/known_errors.h"
#include "apps/analytics/live/start.h"
#include "base/array.h"

enum { SLACK_MS = 2000, ATTEMPT_FACTOR = 8, SEARCH_DAYS = 7 };

/* A shard that is read by itself. */
struct strand {
    bool has_begun;
    int64_t parents_ms; /* see course_wait_for_parents(); 0: it does not wait */
    struct origins origins;
    struct error_tally errors;
    struct weir_mark last_marks[]; /* of each stream */
};

/* Rows of a stream come in the order of their times. The rest of a mark is the row's record and its
 * place among that one's rows: so another text, which gives other rows, knows how far this one came. */
static struct weir_mark next_mark(struct weir_mark mark, int64_t time_ms, uint32_t origin)
{
    const uint64_t sign = (uint64_t)1 << 63; /* as unsigned numbers, times keep their order */
    const struct weir_mark first = {(uint64_t)time_ms ^ sign, (uint64_t)origin << 32 | 1};
    return mark_is_after(first, mark) ? first : (struct weir_mark){mark.high, mark.low + 1};
}

int64_t mark_rank(struct weir_mark mark)
{
    return (int64_t)(mark.high << 1 | (mark.low >> 32 != 0));
}

static uint32_t next_origin(struct origins *origins, int64_t time_ms)
{
    *origins = (struct origins){time_ms, time_ms == origins->time_ms ? origins->count + 1 : 1};
    return origins->count;
}

static void unmark_closed_rows(struct course *course, size_t stream, size_t count)
{
    const struct closed_results *closed = &course->closed;
    for (size_t i = 0; i < closed->count && !closed->is_passed; i++) {
        if (closed->outputs[i].writes_all ||
            (course->options.plan->flow.is_overdue && !closed->outputs[i].is_drained)) {
            continue;
        }
        for (size_t row = 0; closed->outputs[i].stream == stream && row < count &&
                             mark_time(course->marks[row]) <= closed->outputs[i].until_ms;
             row++) {
            course->marks[row] = (struct weir_mark){0};
        }
    }
}

bool rewrite_has_stream(const struct rewrite *rewrite, const struct plan *plan, size_t stream)
{
    for (size_t i = 0; i < plan->output_count; i++) {
        if ((rewrite->outputs >> i & 1) && plan->outputs[i].stream == stream) {
            return true;
        }
    }
    return false;
}

bool course_rewrites(const struct course *course, size_t stream)
{
    return course->rewrite_state == REWRITE_RUNNING &&
           rewrite_has_stream(&course->options.rewrite, course->options.plan, stream);
}

void course_pass_stored_marks(struct course *course)
{
    const struct plan *plan = course->options.plan;
    for (size_t i = 0; i < plan->output_count; i++) {
        struct weir_mark *last = &course->last_marks[plan->outputs[i].stream];
        *last = mark_is_after(course->stored_marks[i], *last) ? course->stored_marks[i] : *last;
    }
}

static void on_rows(void *context, size_t stream, const struct batch *rows)
{
    struct course *course = context;
    const struct op *op = course->options.plan->streams[stream].op;
    size_t shard = op->has_state ? SIZE_MAX : course->current;
    struct weir_mark *last =
        shard == SIZE_MAX ? course->last_marks : course->strands[shard]->last_marks;
    const struct origins others = shard == SIZE_MAX ? (struct origins){0} : course->others;
    for (size_t row = 0; row < rows->count; row++) {
        int64_t time = operator_clock(op, batch_time(rows, row));
        uint32_t origin = rows->origins[row] - (time == others.time_ms ? others.count : 0);
        course->marks[row] = last[stream] = next_mark(last[stream], time, origin);
    }
    if (course->results_ms != 0) {
        return;
    }
    for (size_t row = 0;
         course->cuts && row < rows->count && mark_time(course->marks[row]) < course->cuts[stream];
         row++) {
        course->marks[row] = (struct weir_mark){0};
    }
    if (!course_rewrites(course, stream)) {
        if (course->is_silent || course->options.sender) {
            return;
        }
        unmark_closed_rows(course, stream, rows->count);
    }
    course->options.rows(course->options.context, shard, stream, rows, course->marks);
}

/* False: out of memory. */
static bool prepare_start(struct course *course)
{
    const struct start_times *start = &course->options.start;
    struct plan *plan = course->options.plan;
    if (!course->is_in_order || course->options.sender) {
        return true;
    }
    course->totals_ms = start->totals_ms;
    course->results_ms = start->results_ms;
    if (start->totals_ms != 0) {
        start_hold_totals(plan, true);
    }
    course->cuts = start->whole_ms != 0 ? calloc(plan->stream_count + 1, sizeof(int64_t)) : NULL;
    if (course->cuts) {
        start_find_cuts(plan, start, course->cuts);
    }
    return course->cuts || start->whole_ms == 0;
}

bool course_init(struct course *course, const struct course_options *options)
{
    bool is_in_order = !options->by_shard || options->plan->has_state;
    *course =
        (struct course){.options = *options,
                        .last = options->sender ? options->resume_ms : INT64_MIN,
                        .limit_ms = INT64_MAX,
                        .peers_ms = INT64_MAX,
                        .newest = INT64_MIN,
                        .settled = INT64_MIN,
                        .current = SIZE_MAX,
                        .is_before_epoch = options->resume_ms < options->epoch_ms,
                        .is_in_order = is_in_order,
                        .rewrite_state = options->rewrite.outputs != 0 ? REWRITE_DUE : REWRITE_NONE,
                        .is_silent = options->resume_ms != 0 && is_in_order && !options->sender};
    course->task = task_new(options->plan, &options->limits, on_rows, course);
    course->last_marks = calloc(options->plan->stream_count + 1, sizeof(*course->last_marks));
    bool needs_trail = !options->sender && trail_is_needed(options->plan);
    course->trail = needs_trail ? trail_new(options->plan, TRAIL_WINDOWS) : NULL;
    course->follows_drain = options->from_ms == FROM_MS_DRAINED;
    if (needs_trail && course->follows_drain) {
        course->drain_trail = trail_new(options->plan, TRAIL_AFTER_DRAIN);
        if (!course->drain_trail) {
            return false;
        }
    }
    return course->task && course->last_marks && (course->trail || !needs_trail) &&
           prepare_start(course);
}

void course_release(struct course *course)
{
    for (size_t i = 0; course->strands && i < course->merge.count; i++) {
        free(course->strands[i]);
    }
    free(course->strands);
    merge_release(&course->merge);
    task_free(course->task);
    trail_free(course->trail);
    trail_free(course->drain_trail);
    free(course->last_marks);
    free(course->cuts);
}

/* How long before resume_ms the operators of the trail get their input again: a quarter more than
 * they needed, and much more with each attempt. INT64_MAX: from the beginning. If it is not known
 * what they needed, no part will do: its records may all have been late, which only older ones show. */
static int64_t traced_reach(const struct course *course)
{
    const struct course_options *options = &course->options;
    if (options->from_ms == 0 ||
        (course->closed.time_ms == 0 && !trail_covers_all(options->plan))) {
        return INT64_MAX;
    }
    int64_t needed = options->resume_ms - options->from_ms;
    int64_t reach = needed + needed / 4 + SLACK_MS;
    for (unsigned i = 0; i < options->attempts; i++) {
        if (reach > SEARCH_DAYS * MS_DAY) {
            return INT64_MAX;
        }
        reach *= ATTEMPT_FACTOR;
    }
    return reach;
}

int64_t course_reach(const struct course *course)
{
    const struct plan *plan = course->options.plan;
    int64_t resume_ms = course->options.resume_ms;
    if (resume_ms == 0 || !course->is_in_order || course->options.sender) {
        return 0;
    }
    if (course->snapshot_ms != 0) {
        return resume_ms - course->snapshot_ms;
    }
    int64_t reach = task_wants_errors(course->task) ? MS_SECOND : 0;
    for (size_t i = 0; i < plan->operator_count; i++) {
        reach += operator_reach(plan->operators[i], resume_ms);
    }
    const struct rewrite *rewrite = &course->options.rewrite;
    if (rewrite->outputs != 0) { /* it writes before it could find that it is short */
        return course->trail || reach >= rewrite->from_ms ? resume_ms
                                                          : resume_ms - rewrite->from_ms + reach;
    }
    if (course->trail) {
        int64_t traced = traced_reach(course);
        traced = traced < resume_ms ? traced + trail_lead(course->trail, resume_ms) : resume_ms;
        reach = traced > reach ? traced : reach;
    }
    return reach;
}

int64_t course_start(const struct course *course)
{
    int64_t start_ms = course->options.resume_ms - course_reach(course);
    start_ms = start_ms > course->options.floor_ms ? start_ms : course->options.floor_ms;
    return start_ms > 1 ? start_ms : 1;
}

/* The trail has no samples from before a snapshot. */
int64_t course_from(struct course *course, int64_t position_ms)
{
    int64_t from_ms = course->trail ? trail_from(course->trail, position_ms) : position_ms;
    return course->snapshot_ms != 0 && from_ms < course->options.from_ms ? course->options.from_ms
                                                                         : from_ms;
}

bool course_follows_drain(struct course *course, int64_t position_ms)
{
    const struct plan *plan = course->options.plan;
    if (!course->follows_drain) {
        return false;
    }
    int64_t oldest_ms =
        course->drain_trail ? trail_from(course->drain_trail, position_ms) : position_ms;
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        bool is_traced = op->own_time || op->is_open_ended;
        oldest_ms -= is_traced ? 0 : operator_reach(op, position_ms);
    }
    if (course->snapshot_ms == 0 || oldest_ms >= course->snapshot_ms) {
        course->follows_drain = false;
        trail_free(course->drain_trail);
        course->drain_trail = NULL;
    }
    return course->follows_drain;
}

/* The first records that were read do not count: they may have been late, and then seem to begin
 * windows that began long before. */
static bool has_read_enough(struct course *course)
{
    int64_t resume_ms = course->options.resume_ms, reach = course_reach(course);
    if (!course->trail || course->snapshot_ms != 0 ||
        resume_ms - reach <= course->options.floor_ms) {
        return true;
    }
    reach -= trail_lead(course->trail, resume_ms);
    return trail_from(course->trail, resume_ms) >= resume_ms - reach + reach / 16;
}

size_t course_add(struct course *course, uint64_t order)
{
    const struct plan *plan = course->options.plan;
    struct strand *strand = NULL;
    if (course->options.by_shard) {
        strand = calloc(1, sizeof(*strand) + plan->stream_count * sizeof(struct weir_mark));
        if (!strand || !ARRAY_ROOM(course->strands, course->merge.count, course->strand_capacity)) {
            free(strand);
            return SIZE_MAX;
        }
    }
    size_t number = merge_add(&course->merge, order, course->last);
    if (strand && number != SIZE_MAX) {
        course->strands[number] = strand;
    } else {
        free(strand);
    }
    return number;
}

void course_wait_for_parents(struct course *course, size_t shard, int64_t closed_ms)
{
    if (course->strands) {
        course->strands[shard]->parents_ms = closed_ms;
    }
}

/* A lane without a record may yet bring one of any shard. */
void course_set_lane(struct course *course, size_t shard, const struct lane *lane)
{
    course->merge.items[shard].order =
        lane->has_record ? ((uint64_t)lane->input << 32 | lane->shard) + 1 : 0;
    merge_set(&course->merge, shard, lane->time_ms, lane->has_record);
}

static int64_t limit_of(const struct course *course)
{
    int64_t resume_ms = course->options.resume_ms;
    return course->limit_ms > resume_ms ? course->limit_ms : resume_ms;
}

int64_t course_available(const struct course *course)
{
    size_t first = merge_first(&course->merge);
    return first == SIZE_MAX ? course->last : course->merge.items[first].time;
}

bool course_is_at_limit(const struct course *course)
{
    return course_available(course) >= limit_of(course);
}

static bool are_parents_stored(const struct course *course, size_t shard)
{
    return course->peers_ms >= course->strands[shard]->parents_ms ||
           course->peers_ms >= course->merge.items[shard].time;
}

static bool has_record(const struct course *course, size_t shard, bool may_pause)
{
    const struct merge_item *item = &course->merge.items[shard];
    return item->place != SIZE_MAX && item->has_record && item->time < limit_of(course) &&
           (item->time <= course->newest || !(may_pause || course->is_halting));
}

size_t course_next(const struct course *course, bool may_pause)
{
    size_t first = merge_first(&course->merge), count = course->merge.count;
    if (course->is_short) {
        return SIZE_MAX;
    }
    if (first == SIZE_MAX || course->is_in_order) {
        return first != SIZE_MAX && has_record(course, first, may_pause) ? first : SIZE_MAX;
    }
    size_t candidates = course->shard_order == SHARDS_APART        ? count
                        : course->shard_order == SHARDS_BY_ARRIVAL ? 1
                                                                   : 0;
    for (size_t i = 0; !may_pause && i < candidates; i++) {
        size_t shard = course->shard_order == SHARDS_APART ? (course->cursor + i) % count : first;
        if (has_record(course, shard, false) &&
            (course->strands[shard]->has_begun ||
             (shard == first && are_parents_stored(course, shard)))) {
            return shard;
        }
    }
    return SIZE_MAX;
}

static void settle_task(struct course *course, int64_t now_ms)
{
    if (course->known) {
        known_errors_settle(course->known, now_ms);
    }
    task_settle(course->task, now_ms);
}

static void take_sample(struct course *course, int64_t now_ms)
{
    settle_task(course, now_ms);
    trail_sample(course->trail, now_ms);
    if (course->drain_trail) {
        trail_sample(course->drain_trail, now_ms);
    }
    course->has_news = false;
}

void course_pass_start(struct course *course, int64_t time_ms)
{
    if (course->totals_ms != 0 && time_ms >= course->totals_ms) {
        if (course->newest != INT64_MIN || course->snapshot_ms != 0) {
            settle_task(course, course->totals_ms);
        }
        start_hold_totals(course->options.plan, false);
        course->totals_ms = 0;
    }
    if (course->results_ms != 0 && time_ms >= course->results_ms) {
        if (course->newest != INT64_MIN || course->snapshot_ms != 0) {
            settle_task(course, course->results_ms);
        }
        course->results_ms = 0;
    }
}

static void begin_rewrite(struct course *course)
{
    if (course->rewrite_state == REWRITE_DUE && course->last >= course->options.rewrite.from_ms) {
        settle_task(course, course->options.rewrite.from_ms);
        course->rewrite_state = REWRITE_RUNNING;
    }
}

static void end_rewrite(struct course *course)
{
    if (course->rewrite_state == REWRITE_RUNNING &&
        course->last >= course->options.rewrite.until_ms) {
        course_pass_stored_marks(course);
        course->rewrite_state = REWRITE_NONE;
    }
}

/* From this moment on rows are given: those of windows that ended before it were given already. */
static void end_silence(struct course *course)
{
    if (!course->is_silent || course->is_short || course->last < course->options.resume_ms) {
        return;
    }
    if (course->trail && course->has_news) { /* the position may lie long behind the last record */
        take_sample(course,
                    course->settled > course->newest ? course->settled : course->newest + 1);
    }
    settle_task(course, course->options.resume_ms);
    course->is_short = !has_read_enough(course);
    if (!course->is_short && course->closed.time_ms == 0) {
        course->shifted_outputs = shifts_finish(&course->shifts, course->options.resume_ms);
        course->is_short = course->shifted_outputs != 0;
    }
    if (course->options.resume_ms == course->closed.time_ms) {
        clocks_close_staggers(course->options.plan);
    }
    course->is_silent = course->is_short;
}

static void pass_epoch(struct course *course)
{
    if (course->is_before_epoch && course->last >= course->options.epoch_ms) {
        settle_task(course, course->options.epoch_ms);
        course->is_before_epoch = false;
    }
}

static void pass_update(struct course *course)
{
    struct closed_results *closed = &course->closed;
    if (closed->time_ms == 0 || closed->is_passed || course->last < closed->time_ms) {
        return;
    }
    for (const struct closed_output *o = closed->outputs; o < closed->outputs + closed->count;
         o++) {
        if (o->clock) {
            o->clock->kind->advance(o->clock, o->clock_ms);
        }
    }
    clocks_advance(course->options.plan);
    for (size_t i = 0; i < course->options.plan->operator_count; i++) {
        course->options.plan->operators[i]->predecessor = NULL;
        course->options.plan->operators[i]->open_until_ms = 0;
    }
    task_settle(course->task, INT64_MIN); /* emits the errors */
    (void)shifts_finish(&course->shifts, closed->time_ms);
    closed->is_passed = true;
}

/* Between the records of two milliseconds. `has_record`: one of the later is about to be put. */
static void sample(struct course *course, bool has_record)
{
    if (course->trail && course->last > course->newest &&
        trail_is_due(course->trail, course->last, has_record || course->has_news)) {
        take_sample(course, course->last);
    }
    course->has_news |= has_record;
}

/* Returns the record's origin. In order that counts the records of all shards, and `others` says how
 * many of them the shard's own marks must not count. */
static uint32_t turn_to(struct course *course, size_t shard, int64_t time_ms)
{
    struct strand *strand = course->strands[shard];
    uint32_t own = next_origin(&strand->origins, time_ms);
    uint32_t origin = course->is_in_order ? next_origin(&course->origins, time_ms) : own;
    if (shard != course->current) {
        task_turn(course->task, &strand->errors);
        strand->has_begun = true;
        course->others = (struct origins){time_ms, origin - own};
    }
    course->current = course->cursor = shard;
    return origin;
}

void course_put(struct course *course, size_t shard, size_t input, struct task_record *record)
{
    if (course->is_in_order) {
        /* A leader whose clock was behind: never back. */
        course->last = record->time_ms =
            record->time_ms > course->last ? record->time_ms : course->last;
        course_pass_start(course, course->last);
        begin_rewrite(course);
        end_silence(course);
        pass_epoch(course);
        sample(course, true);
        if (shifts_are_complete(&course->shifts, course->last)) {
            settle_task(course, course->last);
            shifts_mark_complete(&course->shifts);
        }
    }
    course->newest = record->time_ms > course->newest ? record->time_ms : course->newest;
    course->bytes += record->is_foreign ? sizeof(record->event_ms) : record->data.size;
    if (course->options.sender) {
        sender_put(course->options.sender, input, (uint32_t)course->merge.items[shard].order,
                   record);
        return;
    }
    record->origin = course->strands ? turn_to(course, shard, record->time_ms)
                                     : next_origin(&course->origins, record->time_ms);
    if (course->known) {
        known_errors_put(course->known, input, record);
    }
    task_put(course->task, input, record);
}

void course_idle(struct course *course, int64_t now_ms)
{
    now_ms = now_ms > course->newest ? now_ms : course->newest + 1;
    course->last = now_ms > course->last ? now_ms : course->last;
}

void course_settle(struct course *course)
{
    int64_t time = course_is_at_limit(course) ? limit_of(course) : course_available(course);
    course->last = time > course->last ? time : course->last;
    course_pass_start(course, course->last);
    begin_rewrite(course);
    end_silence(course);
    pass_epoch(course);
    settle_task(course, course->last);
    pass_update(course);
    end_rewrite(course);
    course->settled = course->last;
    sample(course, false);
    course->cursor++; /* so that a shard that never runs dry leaves turns to the others */
}

bool course_position(const struct course *course, int64_t *out)
{
    *out = course->last;
    if (!course->is_in_order) {
        return course->last != INT64_MIN && course->last >= course->options.resume_ms;
    }
    return !course_is_rebuilding(course) && course->last != INT64_MIN &&
           course->last > course->newest;
}

void course_halt(struct course *course)
{
    course->is_halting = true;
}

bool course_has_halted(const struct course *course)
{
    return course->is_silent || course->newest == INT64_MIN || course->last > course->newest;
}
