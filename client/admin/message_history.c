/* The last day of a queue or topic, added up over the brokers. */
#include <weir/monitor.h>

#include <math.h>

#include "base/minmax.h"
#include "client/admin/history.h"
#include "client/handle/result.h"
#include "proto/schema/queue_rows.pb-c.h"

enum { SERIES_MAX = 7 };

struct figure {
    const char *name;
    Weir__MessageMetric metric;
    uint32_t scale; /* of a gauge; 0: it is a rate */
};

static const struct figure of_queues[SERIES_MAX] = {
    {"visible", WEIR__MESSAGE_METRIC__QUEUE_VISIBLE, 1},
    {"in_flight", WEIR__MESSAGE_METRIC__QUEUE_IN_FLIGHT, 1},
    {"delayed", WEIR__MESSAGE_METRIC__QUEUE_DELAYED, 1},
    {"oldest_ms", WEIR__MESSAGE_METRIC__QUEUE_AGE, 1000},
    {"sent", WEIR__MESSAGE_METRIC__QUEUE_SENT, 0},
    {"received", WEIR__MESSAGE_METRIC__QUEUE_RECEIVED, 0},
    {"deleted", WEIR__MESSAGE_METRIC__QUEUE_DELETED, 0},
};
static const struct figure of_topics[SERIES_MAX] = {
    {"published", WEIR__MESSAGE_METRIC__TOPIC_PUBLISHED, 0},
    {"delivered", WEIR__MESSAGE_METRIC__TOPIC_DELIVERED, 0},
    {"failed", WEIR__MESSAGE_METRIC__TOPIC_FAILED, 0},
    {"filtered", WEIR__MESSAGE_METRIC__TOPIC_FILTERED, 0},
    {"dead_letters", WEIR__MESSAGE_METRIC__TOPIC_DEAD_LETTERS, 0},
};

struct asking {
    struct history_calls calls;
    Weir__HistoryQuery span;
    uint64_t created_ms, known_since_ms;
    struct weir_message_history *result;
};

void weir_message_history_free(struct weir_message_history *history)
{
    result_free(history);
}

static enum weir_status find_row(struct weir_client *client, const struct weir_message_query *query,
                                 struct asking *a, uint32_t timeout_ms, struct weir_error *error)
{
    Weir__QueueControl queue = WEIR__QUEUE_CONTROL__INIT;
    Weir__TopicControl topic = WEIR__TOPIC_CONTROL__INIT;
    queue.action = WEIR__QUEUE_CONTROL__ACTION__GET;
    topic.action = WEIR__TOPIC_CONTROL__ACTION__GET;
    queue.name = topic.name = admin_text(query->name);
    struct admin_read of_queue = {RPC_QUEUE_CONTROL, &queue.base,
                                  &weir__queue_control_reply__descriptor, a->calls.all.arena, NULL};
    struct admin_read of_topic = {RPC_TOPIC_CONTROL, &topic.base,
                                  &weir__topic_control_reply__descriptor, a->calls.all.arena, NULL};
    enum weir_status status =
        admin_read(client, query->is_topic ? &of_topic : &of_queue, timeout_ms, error);
    const Weir__QueueControlReply *q = of_queue.reply;
    const Weir__TopicControlReply *t = of_topic.reply;
    if (q != NULL && q->row != NULL) {
        a->span.resource = q->row->id;
        a->created_ms = q->row->created_ms;
    } else if (t != NULL && t->topic != NULL && t->topic->row != NULL) {
        a->span.resource = t->topic->row->id;
        a->created_ms = t->topic->row->created_ms;
    }
    return status;
}

static void note_coverage(struct asking *a)
{
    a->known_since_ms = UINT64_MAX;
    for (size_t i = 0; i < a->calls.all.count; i++) {
        const Weir__History *reply = a->calls.all.calls[i].reply;
        uint64_t since_ms = reply == NULL ? UINT64_MAX : reply->complete_since_ms;
        a->known_since_ms = min_u64(a->known_since_ms, max_u64(since_ms, a->created_ms));
        if (since_ms > a->created_ms) {
            a->result->complete_since_ms = max_u64(a->result->complete_since_ms, since_ms);
        }
        if (reply != NULL) {
            a->result->complete_since_ms =
                max_u64(a->result->complete_since_ms, reply->inexact_until_ms);
        }
    }
}

static void add_reply(const struct asking *a, const struct figure *figure,
                      const Weir__HistorySeries *from, double *values)
{
    for (size_t i = 0; i < from->n_minute && i < from->n_sum && i < from->n_max; i++) {
        size_t step = (from->minute[i] - a->span.start_minute) / a->span.period_minutes;
        uint64_t begin_ms = (uint64_t)from->minute[i] * MINUTE_MS;
        uint64_t elapsed_ms = min_u64(max_u64(net_wall_ms(), begin_ms + 1000) - begin_ms,
                                      (uint64_t)a->span.period_minutes * MINUTE_MS);
        if (step < a->result->steps) {
            double before = isnan(values[step]) ? 0 : values[step];
            values[step] = figure->scale == 0
                               ? before + (double)from->sum[i] * 1000 / (double)elapsed_ms
                               : (double)max_u64((uint64_t)before, from->max[i] * figure->scale);
        }
    }
}

static const double *add_up(const struct asking *a, const struct figure *figure, size_t index)
{
    double *values = arena_take(a->calls.all.arena, a->result->steps * sizeof(*values));
    for (size_t i = 0; values != NULL && i < a->result->steps; i++) {
        uint64_t end_ms = a->result->from_ms + (i + 1) * a->span.period_minutes * MINUTE_MS;
        values[i] = figure->scale == 0 && end_ms > a->known_since_ms ? 0 : (double)NAN;
    }
    for (size_t i = 0; values != NULL && i < a->calls.all.count; i++) {
        const Weir__History *reply = a->calls.all.calls[i].reply;
        if (reply != NULL) {
            add_reply(a, figure, reply->series[index], values);
        }
    }
    return values;
}

enum weir_status weir_message_history_get(struct weir_client *client,
                                          const struct weir_message_query *query,
                                          uint32_t timeout_ms, struct weir_message_history **out,
                                          struct weir_error *error)
{
    const struct figure *figures = query->is_topic ? of_topics : of_queues;
    Weir__HistoryQuery queries[SERIES_MAX], *pointers[SERIES_MAX];
    struct weir_message_history *result =
        result_new(sizeof(*result) + SERIES_MAX * sizeof(*result->series));
    if (result == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct weir_message_series *series = (struct weir_message_series *)(result + 1);
    struct asking a = {
        .calls = {.all.arena = result_arena(result), .body = WEIR__GET_HISTORY__INIT},
        .span = history_span(query->from_ms, query->step_minutes),
        .result = result};
    *result = (struct weir_message_history){.from_ms = (uint64_t)a.span.start_minute * MINUTE_MS,
                                            .step_minutes = a.span.period_minutes,
                                            .steps = (a.span.end_minute - a.span.start_minute) /
                                                     a.span.period_minutes,
                                            .series = series};
    enum weir_status status = find_row(client, query, &a, timeout_ms, error);
    for (size_t i = 0; i < SERIES_MAX && figures[i].name != NULL; i++) {
        queries[i] = a.span;
        queries[i].metric = figures[i].metric;
        pointers[result->count++] = &queries[i];
    }
    a.calls.body.queries = pointers;
    a.calls.body.n_queries = result->count;
    status = status == WEIR_OK ? history_ask(client, &a.calls, timeout_ms, error) : status;
    note_coverage(&a);
    for (size_t i = 0; i < result->count; i++) {
        series[i] = (struct weir_message_series){figures[i].name, add_up(&a, &figures[i], i)};
    }
    return result_give(result, status, out, error);
}
