#include "broker/gateway/cloudwatch/reading.h"

#include <math.h>

#include "base/minmax.h"
#include "broker/gateway/cloudwatch/private.h"
#include "broker/gateway/leader_call.h"
#include "lib/aws/api_time.h"
#include "proto/schema/flow_history.h"
#include "proto/schema/in_arena.h"

enum { BROKER_TIMEOUT_MS = 3000, MINUTE_S = 60 };

const char *const statistic_names[STATISTICS] = {"SampleCount", "Average", "Sum", "Minimum",
                                                 "Maximum"};

double samples_statistic(const struct samples *s, enum statistic statistic)
{
    if (s->count == 0) {
        return (double)NAN;
    }
    const double values[STATISTICS] = {(double)s->count, (double)s->sum / (double)s->count,
                                       (double)s->sum, (double)s->min, (double)s->max};
    return values[statistic];
}

/* ---- what the request asks for ---- */

void reading_fail(struct reading *reading, const char *format, ...)
{
    if (reading->fault.code == NULL) {
        va_list arguments;
        va_start(arguments, format);
        reading->fault = cloudwatch_invalid(arena_format_list(reading->arena, format, arguments));
        va_end(arguments);
    }
}

bool reading_has_failed(const struct reading *reading)
{
    return reading->fault.code != NULL || reading->arena->failed;
}

static uint32_t divide_up(uint32_t amount, uint32_t step)
{
    return (amount + step - 1) / step;
}

struct grid reading_grid(struct reading *reading, int64_t period_s)
{
    bool is_high_resolution =
        period_s == 1 || period_s == 5 || period_s == 10 || period_s == 20 || period_s == 30;
    if (period_s <= 0 || period_s > INT32_MAX ||
        (period_s % MINUTE_S != 0 && !is_high_resolution)) {
        reading_fail(reading, "The parameter Period must be a multiple of 60.");
        return (struct grid){.period_minutes = 1};
    }
    uint32_t period = divide_up((uint32_t)period_s, MINUTE_S), first = reading->start_minute;
    uint32_t oldest = reading->now_minute - HISTORY_MINUTES;
    uint32_t oldest_fine = reading->now_minute - HISTORY_FINE_MINUTES;
    if (period % HISTORY_COARSE_STEP != 0 && first < oldest_fine) {
        first += divide_up(oldest_fine - first, period) * period;
    } else if (first < oldest) {
        first += (oldest - first) / period * period;
    }
    uint32_t minutes = reading->end_minute > first ? reading->end_minute - first : 0;
    return (struct grid){first, period, divide_up(minutes, period)};
}

enum statistic reading_statistic(struct reading *reading, struct bytes name)
{
    for (enum statistic i = 0; i < STATISTICS; i++) {
        if (bytes_equal(name, bytes_of_string(statistic_names[i]))) {
            return i;
        }
    }
    reading_fail(reading,
                 "The statistic '%.*s' is not supported. Use SampleCount, Average, Sum, Minimum or "
                 "Maximum.",
                 PRINT_BYTES(name));
    return STAT_SUM;
}

void reading_check_namespace(struct reading *reading, struct bytes name_space)
{
    if (!metric_namespace_is_kept(name_space)) {
        reading_fail(reading,
                     "The namespace '%.*s' is not supported: only AWS/Kinesis, AWS/SQS, AWS/SNS, "
                     "AWS/Firehose and AWS/Lambda have a history. "
                     "What clients put is on the brokers' page /metrics/clients.",
                     PRINT_BYTES(name_space));
    }
}

const struct selection *reading_select(struct reading *reading, const struct metric *metric,
                                       struct grid grid)
{
    for (uint32_t i = 0; i < reading->selection_count; i++) {
        const Weir__HistoryQuery *q = &reading->selections[i]->query;
        if (q->metric == metric->id && q->resource == metric->subject.resource &&
            q->detail == metric->subject.detail && q->period_minutes == grid.period_minutes) {
            return reading->selections[i];
        }
    }
    if (reading->selection_count == HISTORY_QUERIES_MAX) {
        reading_fail(reading, "A request can read at most %d metrics.", HISTORY_QUERIES_MAX);
    }
    struct selection *s = arena_take(reading->arena, sizeof(*s));
    struct samples *periods = arena_take(reading->arena, (grid.count + 1) * sizeof(*periods));
    if (reading_has_failed(reading)) {
        return NULL;
    }
    *s = (struct selection){*metric, grid, periods, WEIR__HISTORY_QUERY__INIT};
    s->query.metric = metric->id;
    s->query.resource = metric->subject.resource;
    s->query.detail = metric->subject.detail;
    s->query.start_minute = grid.first_minute;
    s->query.end_minute = reading->end_minute;
    s->query.period_minutes = grid.period_minutes;
    reading->selections[reading->selection_count++] = s;
    return s;
}

const struct selection *reading_select_named(struct reading *reading, const struct value *of,
                                             struct bytes unit, struct grid grid)
{
    struct metric metric;
    if (!value_has(of, "Namespace") || !value_has(of, "MetricName")) {
        reading_fail(reading, "A metric needs the parameters Namespace and MetricName.");
        return NULL;
    }
    reading_check_namespace(reading, value_bytes(of, "Namespace"));
    VALUE_FOR_EACH(dimension, value_get(of, "Dimensions"))
    {
        if (!value_has(dimension, "Name") || !value_has(dimension, "Value")) {
            reading_fail(reading, "A dimension needs the parameters Name and Value.");
        }
    }
    bool exists = !reading_has_failed(reading) && metric_find(&reading->sources, of, &metric) &&
                  (unit.size == 0 || bytes_equal(unit, bytes_of_string(metric.unit)));
    return exists ? reading_select(reading, &metric, grid) : NULL;
}

/* ---- what the brokers report ---- */

static void add_gap(struct reading *reading, uint32_t broker, const char *what, const char *detail)
{
    struct value *gap = value_add_struct(reading->arena, reading->gaps, NULL);
    value_add_text(reading->arena, gap, "Code", "PartialData");
    value_add_format(reading->arena, gap, "Value", "broker-%u %s %s", broker, what, detail);
}

static void merge_series(struct selection *s, const Weir__HistorySeries *from)
{
    size_t count = min_u64(min_u64(from->n_count, from->n_sum), min_u64(from->n_min, from->n_max));
    for (size_t i = 0; i < min_u64(count, from->n_minute); i++) {
        uint32_t index = (from->minute[i] - s->grid.first_minute) / s->grid.period_minutes;
        if (index < s->grid.count) {
            struct samples *to = &s->periods[index];
            to->min = to->count == 0 ? from->min[i] : min_u64(to->min, from->min[i]);
            to->max = max_u64(to->max, from->max[i]);
            to->count += from->count[i];
            to->sum += from->sum[i];
        }
    }
}

/* `history` is NULL if the broker has not reported, for the reason in `status`. */
static void merge(struct reading *reading, uint32_t broker, const Weir__History *history,
                  enum status status)
{
    uint64_t needed_ms = UINT64_MAX;
    if (history == NULL || history->n_series != reading->selection_count) {
        add_gap(reading, broker, "has not reported its samples:",
                status_text(status == STATUS_OK ? STATUS_INVALID : status));
        return;
    }
    for (uint32_t i = 0; i < reading->selection_count; i++) {
        struct selection *s = reading->selections[i];
        uint64_t first_ms = (uint64_t)grid_time_ms(s->grid, 0);
        merge_series(s, history->series[i]);
        needed_ms = min_u64(needed_ms, max_u64(s->metric.created_ms, first_ms));
    }
    if (history->complete_since_ms > needed_ms) {
        char since[MOMENT_TEXT_BYTES];
        moment_text(history->complete_since_ms, since);
        add_gap(reading, broker, "may be missing samples from before", since);
    }
    if (history->inexact_until_ms != 0) {
        char until[MOMENT_TEXT_BYTES];
        moment_text(history->inexact_until_ms, until);
        add_gap(reading, broker,
                "has only upper bounds or estimates of a backlog for some minutes before", until);
        reading->r->has_inexact_counts = true;
    }
}

static void finish(struct reading *reading)
{
    reading->has_data = true;
    const struct value *output = reading_has_failed(reading) ? NULL : reading->operation(reading);
    if (reading->fault.code != NULL) {
        gateway_reject_fault(reading->r, &reading->fault);
    } else {
        cloudwatch_respond(reading->r, output);
    }
}

static void on_history_reply(struct leader_call *call, const struct leader_reply *reply)
{
    struct reading *reading = call->owner;
    Weir__History *history = reply->status == STATUS_OK
                                 ? weir__history__unpack(NULL, reply->body.size, reply->body.data)
                                 : NULL;
    merge(reading, call->broker, history, reply->status);
    weir__history__free_unpacked(history, NULL);
    if (--reading->calls == 0) {
        finish(reading);
    }
}

/* There is one attempt, which packs the request at once. */
static void ask_broker(struct reading *reading, uint32_t broker, const Weir__GetHistory *request)
{
    struct leader_call *call = arena_take(reading->arena, sizeof(*call));
    if (call == NULL) {
        merge(reading, broker, NULL, STATUS_NO_MEMORY);
        return;
    }
    *call =
        (struct leader_call){.r = reading->r,
                             .broker = broker,
                             .method = RPC_HISTORY,
                             .deadline_ms = gateway_now_ms(reading->r->gateway) + BROKER_TIMEOUT_MS,
                             .patience_ms = BROKER_TIMEOUT_MS,
                             .done = on_history_reply,
                             .owner = reading};
    reading->calls++;
    gateway_call_leader(call, &request->base, (struct bytes){0});
}

/* With the queries of all selections. Brokers and controllers each fill the series that they have. */
static Weir__GetHistory *history_request(struct reading *reading)
{
    Weir__GetHistory *request = &reading->request;
    weir__get_history__init(request);
    request->queries = reading->queries;
    for (uint32_t i = 0; i < reading->selection_count; i++) {
        request->queries[request->n_queries++] = &reading->selections[i]->query;
    }
    return request;
}

static void ask_brokers(struct reading *reading)
{
    const struct gateway_options *options = reading->r->options;
    const Weir__GetHistory *request = history_request(reading);
    reading->calls++; /* replies may come at once */
    ask_broker(reading, options->broker, request);
    for (uint32_t i = 0; i < route_broker_count(options->route); i++) {
        uint32_t broker = route_broker_at(options->route, i)->id;
        if (broker != options->broker) {
            ask_broker(reading, broker, request);
        }
    }
    reading->calls--;
}

/* As CloudWatch does, rounds the start down to the resolution that the history has there. */
static void read_range(struct reading *reading)
{
    int64_t start_ms = value_int(reading->r->input, "StartTime", 0);
    int64_t end_ms = value_int(reading->r->input, "EndTime", 0);
    uint64_t now = gateway_wall_ms(reading->r->gateway) / HISTORY_MINUTE_MS;
    if (start_ms < 0 || start_ms >= end_ms) {
        reading_fail(reading, "The parameter StartTime must be after 1970 and before EndTime.");
        return;
    }
    uint64_t start = min_u64((uint64_t)start_ms / HISTORY_MINUTE_MS, now + 1);
    start -= start + HISTORY_FINE_MINUTES < now ? start % HISTORY_COARSE_STEP : 0;
    reading->now_minute = (uint32_t)now;
    reading->start_minute = (uint32_t)start;
    reading->end_minute = (uint32_t)min_u64((uint64_t)(end_ms - 1) / HISTORY_MINUTE_MS, now) + 1;
}

static uint32_t count_of_deliveries(const struct reading *reading)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < reading->selection_count; i++) {
        count += reading->selections[i]->metric.id == FLOW_HISTORY_METRIC;
    }
    return count;
}

/* `reply`: the controller's History, if it was asked. */
static void collect_samples(struct gateway_request *r, const void *reply)
{
    struct reading *reading = ((struct cloudwatch_request *)r->state)->reading;
    const Weir__History *history = reply;
    for (size_t i = 0; history != NULL && i < min_u64(history->n_series, reading->selection_count);
         i++) {
        merge_series(reading->selections[i], history->series[i]);
    }
    if (!reading_has_failed(reading) && reading->selection_count > count_of_deliveries(reading)) {
        ask_brokers(reading);
    }
    if (reading->calls == 0) {
        finish(reading);
    }
}

/* The operation's first run, which is repeated if it turns out to need the deliveries. */
static void select_metrics(struct gateway_request *r, const void *deliveries)
{
    struct reading *reading = ((struct cloudwatch_request *)r->state)->reading;
    reading->sources = (struct metric_sources){.request = r, .deliveries = deliveries};
    if (deliveries == &metric_unknown_deliveries) {
        add_gap(reading, r->options->broker, "has not searched AWS/Firehose and AWS/Lambda:",
                "no controller has listed the deliveries");
    }
    if (!reading_has_failed(reading)) {
        (void)reading->operation(reading);
    }
    if (count_of_deliveries(reading) > FLOW_HISTORY_QUERIES_MAX) {
        reading_fail(reading,
                     "A request can read at most %d metrics of AWS/Firehose and AWS/Lambda.",
                     FLOW_HISTORY_QUERIES_MAX);
    }
    if (!reading_has_failed(reading) && reading->sources.lacks_deliveries) {
        metric_fetch_deliveries(r, reading->sources.needs_deliveries, select_metrics);
    } else if (!reading_has_failed(reading) && count_of_deliveries(reading) > 0) {
        gateway_ask_controller(r, RPC_FLOW_HISTORY, &history_request(reading)->base,
                               collect_samples);
    } else {
        collect_samples(r, NULL);
    }
}

void reading_run(struct gateway_request *r, struct value *(*operation)(struct reading *reading))
{
    struct reading *reading = gateway_take(r, sizeof(*reading));
    if (reading == NULL) {
        return;
    }
    reading->r = r;
    reading->arena = &r->arena;
    reading->operation = operation;
    reading->gaps = value_new(&r->arena, VALUE_LIST);
    read_range(reading);
    ((struct cloudwatch_request *)r->state)->reading = reading;
    select_metrics(r, NULL);
}
