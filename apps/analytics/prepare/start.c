/* Finds how far before its start an application must read. Windows by arrival time say that by their
 * lengths. In event time it depends on how far the records lag, so a second plan reads a few of them. */
#include "apps/analytics/live/start.h"

#include "apps/analytics/definition/calls.h"
#include "apps/analytics/live/live.h"
#include "apps/analytics/prepare/internal.h"
#include "base/clock.h"
#include "lib/sql/operator/standard.h"
#include "lib/sql/plan/partition.h"

enum {
    ALL_RECORDS = 1, /* as a time from which to read */
    LOOK_BACK_MS = 15 * MS_SECOND,
    LOOK_FACTOR = 64, /* so 16 minutes, then 17 hours */
    LOOKS = 3,
    LOOK_LIMIT_MS = 5000, /* of each; then the event time is unknown, which only costs time */
    LOOK_MEMORY = 256 << 20,
    LIVE_LAG_MS = MS_HOUR, /* at `latest`, older event times are taken for a replay */
};

static int64_t earlier_of(int64_t a_ms, int64_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

static int64_t later_of(int64_t a_ms, int64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

/* ---- event time ---- */

static bool reads_event_time(const struct op *op)
{
    return op->sets_time && !op->own_time && !op->gives_window_starts;
}

/* How far event times may be ahead of their arrival. TIME_NEVER: any. */
static int64_t ahead_of(const struct op *clock)
{
    int64_t ahead_ms = clock->ahead_ms;
    for (unsigned i = 0; watermark_side_at(clock, i); i++) {
        const int64_t own_ms = watermark_side_at(clock, i)->ahead_ms;
        ahead_ms = later_of(ahead_ms, own_ms != 0 ? own_ms : TIME_NEVER);
    }
    return ahead_ms != 0 ? ahead_ms : TIME_NEVER;
}

struct look {
    struct course *course;
    int64_t until_ms;
    uint64_t deadline_ms;
    /* Of all clocks: they have passed `low`, and no row was later than `high`. INT64_MIN: unknown. */
    struct progress times;
};

static bool begin_look(void *context, struct course *course)
{
    struct look *look = context;
    look->course = course;
    course->limit_ms = look->until_ms;
    return true;
}

static bool ends_look(void *context)
{
    struct look *look = context;
    if (look->course->last < look->until_ms) {
        return clock_steady_ms() >= look->deadline_ms;
    }
    const struct plan *plan = look->course->options.plan;
    look->times.low = TIME_NEVER;
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        struct progress own = {INT64_MIN, INT64_MIN};
        if (reads_event_time(op)) {
            (void)operator_since(op, &own);
            own.high = watermark_side_at(op, 0) ? watermark_latest(op) : own.high;
            look->times.low = earlier_of(look->times.low, own.low);
            look->times.high = later_of(look->times.high, own.high);
        }
    }
    return true;
}

/* Runs a plan of its own over the records of a period. Any failure leaves the times unknown. */
static struct progress look_at(const struct start_request *r, int64_t from_ms, int64_t until_ms)
{
    static const struct bytes no_tables[DEFINITION_TABLES_MAX];
    struct look look = {.until_ms = until_ms,
                        .deadline_ms = clock_steady_ms() + LOOK_LIMIT_MS,
                        .times = {INT64_MIN, INT64_MIN}};
    struct plan *plan = plan_new(r->sql, r->given, &(struct sql_errors){0});
    if (plan && plan->table_count <= DEFINITION_TABLES_MAX) {
        const struct live_options options = {
            .client = r->client,
            .plan = plan,
            .limits.memory = LOOK_MEMORY,
            .from = {.from = WEIR_AT_TIMESTAMP,
                     .timestamp_ms = (uint64_t)later_of(from_ms, ALL_RECORDS),
                     .uncounted = true},
            .has_from = true,
            .timeout_ms = r->timeout_ms,
            .registry = r->registry,
            .schemas = r->schemas,
            .tables = r->tables ? r->tables : no_tables,
            .is_over = ends_look,
            .on_start = begin_look,
            .context = &look,
            .counts = &(struct live_counts){0}};
        plan->output_count = 0;
        (void)live_run(&options, &(struct weir_error){0});
    }
    plan_free(plan);
    look.times.low = look.times.low == TIME_NEVER ? INT64_MIN : look.times.low;
    return look.times;
}

/* A time that the clocks have passed at the start, since more records can only advance them. INT64_MIN:
 * unknown. */
static int64_t event_time_at_start(const struct start_request *r, int64_t created_ms)
{
    const int64_t until_ms = earlier_of(r->time_ms, r->now_ms - MS_SECOND);
    int64_t back_ms = LOOK_BACK_MS, time_ms = INT64_MIN;
    for (int i = 0; i < LOOKS && time_ms == INT64_MIN; i++, back_ms *= LOOK_FACTOR) {
        time_ms = look_at(r, until_ms - back_ms, until_ms).low;
        if (until_ms - back_ms <= created_ms ||
            (r->kind == START_FROM_LATEST && back_ms * LOOK_FACTOR > LIVE_LAG_MS)) {
            break;
        }
    }
    return time_ms;
}

/* Of the first record from that time on, in any input but tables. TIME_NEVER: none was found. */
static int64_t first_record_from(const struct start_request *r, int64_t from_ms)
{
    int64_t first_ms = TIME_NEVER;
    struct weir_error ignored;
    for (size_t i = 0; i < r->plan->input_count; i++) {
        struct weir_stream *stream = NULL;
        if (r->plan->inputs[i].is_table ||
            call_describe(r->client, r->plan->inputs[i].source, false, r->timeout_ms, &stream,
                          &ignored) != WEIR_OK) {
            continue;
        }
        for (uint32_t k = 0; k < stream->shard_count; k++) {
            struct weir_records *records = NULL;
            if (strcmp(stream->shards[k].state, "DELETED") != 0 &&
                call_read_first(r->client, stream->name, k, from_ms, r->timeout_ms, &records,
                                &ignored) == WEIR_OK &&
                records->count > 0) {
                first_ms = earlier_of(first_ms, (int64_t)records->records[0].position.arrival_ms);
            }
            weir_records_free(records);
        }
        weir_stream_free(stream);
    }
    return first_ms;
}

/* No record that arrived before `whole_ms` had this event time. It was not further ahead than is allowed.
 * Nor was it more than the delay ahead of the first retained records, which would have been late. */
static int64_t event_time_after_expiry(const struct start_request *r, int64_t whole_ms,
                                       int64_t ahead_ms, int64_t delay_ms)
{
    const int64_t first_ms = first_record_from(r, whole_ms);
    int64_t seen_ms = INT64_MIN, length_ms = MS_SECOND;
    for (int i = 0; first_ms != TIME_NEVER && i < LOOKS && seen_ms == INT64_MIN; i++) {
        seen_ms = look_at(r, first_ms, earlier_of(first_ms + length_ms, r->now_ms)).high;
        length_ms *= LOOK_FACTOR;
    }
    const int64_t allowed_ms = ahead_ms != TIME_NEVER ? whole_ms + ahead_ms
                               : seen_ms == INT64_MIN ? whole_ms
                                                      : TIME_NEVER;
    return seen_ms == INT64_MIN ? allowed_ms : earlier_of(allowed_ms, seen_ms + delay_ms + 1);
}

/* ---- the plan ---- */

struct needs {
    bool has_windows;    /* of any kind */
    bool are_of_any_age; /* the records that those need */
    struct op *endless;  /* the first that expired records leave wrong for long; NULL: none */
    bool has_clock;      /* and then, of all clocks: */
    int64_t ahead_ms, delay_ms;
};

static struct needs needs_of(const struct plan *plan)
{
    struct needs needs = {0};
    bool filled[PLAN_OPERATORS_MAX] = {0};
    start_mark_filled(plan, filled);
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        const enum start_need need = start_need_of(plan, op);
        needs.has_windows |= need != NEEDS_NOTHING && need != NEEDS_ALL;
        needs.are_of_any_age |=
            need == NEEDS_OPENING || need == NEEDS_ROWS || (need == NEEDS_ALL && filled[i]);
        if (!needs.endless && (need == NEEDS_ROWS || need == NEEDS_ALL)) {
            needs.endless = op;
        }
        if (reads_event_time(op)) {
            needs.has_clock = true;
            needs.ahead_ms = later_of(needs.ahead_ms, ahead_of(op));
            needs.delay_ms = later_of(needs.delay_ms, operator_reach(op, 0));
        }
    }
    return needs;
}

/* From the outputs back to the inputs: the arrival time from which windows of fixed lengths need their
 * records, if neither arrival time nor event time is before `time_ms`. */
static int64_t oldest_needed(const struct plan *plan, const struct needs *needs, int64_t time_ms)
{
    struct op *order[PLAN_OPERATORS_MAX];
    for (size_t i = plan_sort_operators(plan, order); i-- > 0 && time_ms > ALL_RECORDS;) {
        if (start_need_of(plan, order[i]) == NEEDS_LENGTH) {
            time_ms = operator_oldest_start(order[i], time_ms) - 1;
        }
    }
    return time_ms <= ALL_RECORDS || needs->ahead_ms == TIME_NEVER
               ? ALL_RECORDS
               : later_of(time_ms + 1 - needs->ahead_ms - needs->delay_ms, ALL_RECORDS);
}

/* Sets out->start.read_ms and its companions, or leaves them zero. */
static void plan_fill(const struct start_request *r, const struct needs *needs, int64_t created_ms,
                      struct start_plan *out)
{
    const bool continues = r->kind == START_FROM_TIME && r->began_ms != 0;
    const int64_t totals_ms = continues ? earlier_of(r->totals_ms, r->time_ms) : r->time_ms;
    int64_t read_ms = needs->endless ? totals_ms : r->time_ms;
    if (r->time_ms <= created_ms || (r->kind == START_FROM_LATEST && needs->are_of_any_age)) {
        return;
    }
    if (needs->has_windows) {
        const int64_t event_ms = needs->has_clock ? event_time_at_start(r, created_ms) : r->time_ms;
        if (r->kind == START_FROM_LATEST && event_ms < r->time_ms - LIVE_LAG_MS) {
            return; /* the same records may be put again, and would all be late */
        }
        out->event_ms = needs->has_clock && event_ms != INT64_MIN ? event_ms : 0;
        read_ms =
            earlier_of(read_ms, oldest_needed(r->plan, needs, earlier_of(event_ms, r->time_ms)));
    }
    if (needs->are_of_any_age) {
        read_ms = continues ? earlier_of(read_ms, r->began_ms) : read_ms - REACH_OF_ROWS_MS;
    }
    if (read_ms < r->time_ms) {
        out->start = (struct start_times){.read_ms = later_of(read_ms, ALL_RECORDS),
                                          .results_ms = r->time_ms,
                                          .totals_ms = later_of(totals_ms, ALL_RECORDS)};
    }
}

enum weir_status start_find(const struct start_request *r, struct start_plan *out,
                            struct weir_error *error)
{
    const struct needs needs = needs_of(r->plan);
    struct input_times inputs;
    *out = (struct start_plan){0};
    if (!needs.has_windows && !(needs.endless && r->kind == START_FROM_TIME && r->began_ms != 0)) {
        return WEIR_OK;
    }
    if (r->kind == START_FROM_LATEST) { /* its windows are open, so none has been written */
        plan_fill(r, &needs, 0, out);
        return WEIR_OK;
    }
    if (retention_of_streams(r, &inputs, error) != WEIR_OK) {
        return error->status;
    }
    if (r->kind == START_FROM_TIME) {
        plan_fill(r, &needs, inputs.created_ms, out);
    }
    const int64_t read_ms = out->start.read_ms != 0      ? out->start.read_ms
                            : r->kind == START_FROM_TIME ? r->time_ms
                                                         : ALL_RECORDS;
    if (inputs.retained_ms <= read_ms || r->plan->output_count == 0) {
        return WEIR_OK;
    }
    if (needs.endless && r->kind == START_FROM_TIME && r->began_ms != 0 &&
        inputs.retained_ms > earlier_of(r->totals_ms, r->time_ms)) {
        out->lost = needs.endless;
    }
    if (needs.has_windows) {
        const int64_t whole_ms = out->start.whole_ms = inputs.retained_ms;
        out->start.whole_event_ms =
            needs.has_clock ? event_time_after_expiry(r, whole_ms, needs.ahead_ms, needs.delay_ms)
                            : whole_ms;
    }
    return WEIR_OK;
}

/* ---- definitions ---- */

int64_t start_time_of_text(const struct plan *plan)
{
    int64_t time_ms = 0;
    for (const struct plan_input *in = plan->inputs; in < plan->inputs + plan->input_count; in++) {
        if (in->is_table) {
            continue;
        }
        if (in->start != START_AT_TIME || (time_ms != 0 && in->start_ms != time_ms)) {
            return 0;
        }
        time_ms = in->start_ms;
    }
    return time_ms;
}

/* Where the version was told to start. */
static int64_t began_at(const struct definition_body *body, const struct plan *plan)
{
    int64_t time_ms = body->from == DEFINITION_FROM_TRIM_HORIZON ? ALL_RECORDS : body->since_ms;
    for (size_t i = 0; body->from == DEFINITION_FROM_TEXT && i < plan->input_count; i++) {
        const struct plan_input *in = &plan->inputs[i];
        time_ms = in->is_table                      ? time_ms
                  : in->start == START_TRIM_HORIZON ? ALL_RECORDS
                  : in->start == START_AT_TIME      ? earlier_of(time_ms, in->start_ms)
                                                    : time_ms;
    }
    return time_ms;
}

/* `plan` may be NULL. */
static const struct op *first_total(const struct plan *plan)
{
    for (size_t i = 0; plan && i < plan->operator_count; i++) {
        if (start_need_of(plan, plan->operators[i]) == NEEDS_ALL) {
            return plan->operators[i];
        }
    }
    return NULL;
}

/* At `latest` totals begin anew. From any other start, they have only the retained records. */
static enum weir_status find_dropped_totals(const struct preparation *p, struct start_request r,
                                            struct dropped_totals *out, struct weir_error *error)
{
    struct plan *before = plan_stored(p->old);
    const struct op *total = first_total(before);
    const char *cause = NULL;
    enum weir_status status = WEIR_OK;
    if (total && r.kind == START_FROM_LATEST && first_total(p->plan)) {
        cause = "it would count only new records";
    } else if (total) {
        struct input_times inputs;
        r.plan = before;
        status = retention_of_streams(&r, &inputs, error);
        if (status == WEIR_NOT_FOUND ||
            (status == WEIR_OK && (inputs.retained_ms > r.totals_ms || inputs.is_compacted))) {
            cause = "its input has expired in part or is compacted";
            status = call_fail(error, WEIR_OK, "");
        }
    }
    if (cause) {
        *out = (struct dropped_totals){total->kind->name, total->line, cause};
    }
    plan_free(before);
    return status;
}

enum weir_status definition_prepare_start(const struct preparation *p, struct definition_body *body,
                                          struct forecast *out, struct weir_error *error)
{
    const struct plan_given given = definition_given(body);
    const struct definition_body *old = p->old;
    const int64_t text_ms = body->from == DEFINITION_FROM_TEXT ? start_time_of_text(p->plan) : 0;
    struct start_request request = {
        .client = p->client,
        .timeout_ms = p->timeout_ms,
        .plan = p->plan,
        .sql = body->sql,
        .given = &given,
        .registry = (const char *)arena_copy(&p->plan->arena, body->registry).data,
        .schemas = body->schemas,
        .kind = body->from == DEFINITION_FROM_TRIM_HORIZON ? START_FROM_OLDEST
                : p->has_time || text_ms != 0              ? START_FROM_TIME
                                                           : START_FROM_LATEST,
        .time_ms = text_ms != 0 ? text_ms : body->since_ms,
        .now_ms = p->now_ms};
    if (old->sql.size > 0) {
        const bool has_filled = old->start.read_ms != 0;
        request.began_ms = has_filled ? old->start.read_ms : began_at(old, p->plan);
        request.totals_ms = has_filled ? old->start.totals_ms : request.began_ms;
    }
    if (!p->accepts_loss && !p->is_first_run &&
        find_dropped_totals(p, request, &out->dropped, error) != WEIR_OK) {
        return error->status;
    }
    body->start = (struct start_times){0};
    /* A first start without a time replaces no row. Workers of old rules would write the cut windows. */
    if ((old->sql.size == 0 && request.kind != START_FROM_TIME) || body->revision < SQL_RULES_9) {
        return WEIR_OK;
    }
    if (start_find(&request, &out->begins, error) != WEIR_OK) {
        return error->status;
    }
    body->start = out->begins.start;
    return WEIR_OK;
}
