/* The last day of traffic, added up over the brokers, and of lag. */
#include <weir/monitor.h>

#include "base/minmax.h"
#include "client/admin/history.h"
#include "client/admin/kafka_groups.h"
#include "client/handle/result.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/monitor.pb-c.h"

enum { FINE_MINUTES = 3 * 60, QUARTER = 15, DAY_MINUTES = 24 * 60 };

#define SERIES(metric, field)                                                 \
    {                                                                         \
        WEIR__TRAFFIC_METRIC__##metric, offsetof(struct weir_counters, field) \
    }
static const struct {
    Weir__TrafficMetric metric;
    size_t offset;
} series[] = {
    SERIES(IN_BYTES, in_bytes),
    SERIES(IN_RECORDS, in_records),
    SERIES(OUT_BYTES, out_bytes),
    SERIES(OUT_RECORDS, out_records),
    SERIES(THROTTLED_RECORDS, throttled_records),
    SERIES(THROTTLED_READS, throttled_reads),
    SERIES(ITERATOR_AGE, iterator_age_ms),
};
enum { SERIES_COUNT = sizeof(series) / sizeof(series[0]) };

struct asking {
    struct broker_calls calls;
    Weir__GetHistory body;
    Weir__HistoryQuery query[SERIES_COUNT], *queries[SERIES_COUNT];
    uint32_t first, step, count; /* the first two in minutes */
    struct weir_history_point *points;
    uint64_t created_ms; /* of the stream */
};

Weir__HistoryQuery history_span(uint64_t from_ms, uint32_t step_minutes)
{
    const uint32_t now = (uint32_t)(net_wall_ms() / MINUTE_MS);
    const uint32_t from = (uint32_t)min_u64(max_u64(from_ms / MINUTE_MS, now - DAY_MINUTES), now);
    uint32_t step = (uint32_t)min_u64(max_u64(step_minutes, 1), DAY_MINUTES);
    if (from + FINE_MINUTES + 1 < now) {
        step = (step + QUARTER - 1) / QUARTER * QUARTER;
    }
    Weir__HistoryQuery span = WEIR__HISTORY_QUERY__INIT;
    span.start_minute = from - from % step;
    span.end_minute = now - now % step + step;
    span.period_minutes = step;
    return span;
}

static enum status prepare_given(struct broker_calls *all, const struct cluster *cluster,
                                 const struct route_stream *stream, struct error *error)
{
    (void)stream;
    (void)error;
    return broker_calls_to_all(all, cluster,
                               &CONTAINER_OF(all, struct history_calls, all)->body.base);
}

enum weir_status history_ask(struct weir_client *client, struct history_calls *calls,
                             uint32_t timeout_ms, struct weir_error *error)
{
    calls->all.prepare = prepare_given;
    calls->all.method = RPC_HISTORY;
    calls->all.reply_type = &weir__history__descriptor;
    enum weir_status status = broker_calls_run(client, &calls->all, timeout_ms, error);
    for (size_t i = 0; i < calls->all.count; i++) {
        const Weir__History *reply = calls->all.calls[i].reply;
        if (reply != NULL && reply->n_series != calls->body.n_queries) {
            calls->all.calls[i].reply = NULL;
        }
    }
    return status;
}

void weir_history_free(struct weir_history *history)
{
    result_free(history);
}

/* NULL: outside of the span. */
static struct weir_history_point *point_at(const struct asking *a, uint32_t minute)
{
    return minute >= a->first && (minute - a->first) / a->step < a->count
               ? &a->points[(minute - a->first) / a->step]
               : NULL;
}

static enum status prepare(struct broker_calls *all, const struct cluster *cluster,
                           const struct route_stream *stream, struct error *error)
{
    (void)error;
    struct asking *a = CONTAINER_OF(all, struct asking, calls);
    weir__get_history__init(&a->body);
    for (size_t i = 0; i < SERIES_COUNT; i++) {
        Weir__HistoryQuery *query = a->queries[i] = &a->query[i];
        weir__history_query__init(query);
        query->metric = series[i].metric;
        query->resource = stream == NULL ? 0 : stream->id;
        query->start_minute = a->first;
        query->end_minute = a->first + a->count * a->step;
        query->period_minutes = a->step;
    }
    a->body.queries = a->queries;
    a->body.n_queries = SERIES_COUNT;
    a->created_ms = stream == NULL ? 0 : stream->created_ms;
    return broker_calls_to_all(all, cluster, &a->body.base);
}

static void add_series(const struct asking *a, size_t index, const Weir__HistorySeries *from)
{
    for (size_t i = 0; i < from->n_minute && i < from->n_sum && i < from->n_max; i++) {
        struct weir_history_point *point = point_at(a, from->minute[i]);
        if (point != NULL) {
            uint64_t *value = (void *)((char *)&point->counters + series[index].offset);
            *value = series[index].metric == WEIR__TRAFFIC_METRIC__ITERATOR_AGE
                         ? max_u64(*value, from->max[i])
                         : *value + from->sum[i];
            point->known = true;
        }
    }
}

static void add_brokers(const struct asking *a, struct weir_history *out)
{
    uint32_t *missing = in_arena_take(a->calls.arena, a->calls.count * sizeof(*missing));
    uint64_t earliest_ms = UINT64_MAX, latest_ms = 0; /* of the brokers' beginnings */
    for (size_t i = 0; missing != NULL && i < a->calls.count; i++) {
        const Weir__History *reply = a->calls.calls[i].reply;
        if (reply == NULL || reply->n_series != SERIES_COUNT) {
            missing[out->missing_count++] = a->calls.calls[i].broker;
            continue;
        }
        earliest_ms = min_u64(earliest_ms, reply->complete_since_ms);
        latest_ms = max_u64(latest_ms, reply->complete_since_ms);
        for (size_t k = 0; k < SERIES_COUNT; k++) {
            add_series(a, k, reply->series[k]);
        }
    }
    out->missing = missing;
    for (struct weir_history_point *p = a->points; p < a->points + a->count; p++) {
        p->known = p->known ||
                   max_u64(earliest_ms, a->created_ms) < p->time_ms + (uint64_t)a->step * MINUTE_MS;
        p->complete =
            p->known && out->missing_count == 0 && latest_ms <= max_u64(p->time_ms, a->created_ms);
    }
}

static enum weir_status get_lag(struct weir_client *client, const struct weir_history_query *query,
                                bool is_group, const struct asking *a, uint32_t timeout_ms,
                                struct weir_error *error)
{
    Weir__GetLagHistory body = WEIR__GET_LAG_HISTORY__INIT;
    body.application = admin_text(query->application);
    body.is_kcl = query->is_kcl;
    body.is_kafka_group = is_group;
    struct admin_read read = {RPC_LAG_HISTORY, &body.base, &weir__lag_history__descriptor,
                              a->calls.arena, NULL};
    enum weir_status status = admin_read(client, &read, timeout_ms, error);
    const Weir__LagHistory *reply = read.reply;
    for (size_t i = 0;
         reply != NULL && i < reply->n_minute && i < reply->n_records && i < reply->n_ms; i++) {
        struct weir_history_point *point = point_at(a, reply->minute[i]);
        if (point != NULL) {
            bool is_upper_bound = i < reply->n_is_upper_bound && reply->is_upper_bound[i];
            point->complete = (point->complete || !point->known) && !is_upper_bound;
            point->known = true;
            point->lag_records = max_u64(point->lag_records, reply->records[i]);
            point->lag_ms = max_u64(point->lag_ms, reply->ms[i]);
        }
    }
    return status;
}

static enum weir_status get_history(struct weir_client *client,
                                    const struct weir_history_query *query, bool is_group,
                                    uint32_t timeout_ms, struct weir_history **out,
                                    struct weir_error *error)
{
    const Weir__HistoryQuery span = history_span(query->from_ms, query->step_minutes);
    struct asking a = {.first = span.start_minute,
                       .step = span.period_minutes,
                       .count = (span.end_minute - span.start_minute) / span.period_minutes};
    struct weir_history *result = result_new(sizeof(*result) + a.count * sizeof(*a.points));
    if (result == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    a.points = (struct weir_history_point *)(result + 1);
    for (uint32_t i = 0; i < a.count; i++) {
        a.points[i].time_ms = (uint64_t)(a.first + i * a.step) * MINUTE_MS;
    }
    *result = (struct weir_history){.step_minutes = a.step, .count = a.count, .points = a.points};
    a.calls = (struct broker_calls){.stream = query->stream,
                                    .prepare = prepare,
                                    .method = RPC_HISTORY,
                                    .reply_type = &weir__history__descriptor,
                                    .arena = result_arena(result)};
    if (query->application != NULL) {
        return result_give(result, get_lag(client, query, is_group, &a, timeout_ms, error), out,
                           error);
    }
    enum weir_status status = broker_calls_run(client, &a.calls, timeout_ms, error);
    add_brokers(&a, result);
    return result_give(result, status, out, error);
}

enum weir_status weir_history_get(struct weir_client *client,
                                  const struct weir_history_query *query, uint32_t timeout_ms,
                                  struct weir_history **out, struct weir_error *error)
{
    return get_history(client, query, false, timeout_ms, out, error);
}

enum weir_status admin_group_history(struct weir_client *client,
                                     const struct weir_history_query *query, uint32_t timeout_ms,
                                     struct weir_history **out, struct weir_error *error)
{
    return get_history(client, query, true, timeout_ms, out, error);
}
