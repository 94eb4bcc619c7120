/* Time series: 15 minutes from the collector, longer ones from the brokers and controllers. */
#include "apps/console/api/shared.h"
#include "base/minmax.h"

enum { MINUTE_MS = 60000 };

double total_rate(const struct call *call, const struct view *view, enum rate rate, uint64_t step)
{
    double all = series_get(&view->collector->rates[rate], step), sum = 0;
    if (call->session->sees_all_teams || isnan(all)) {
        return all;
    }
    for (size_t i = 0; i < view->stream_count; i++) {
        const struct tracked_stream *stream = view->streams[i].tracked;
        sum += stream == NULL ? 0 : fmax(0, series_get(&stream->rates[rate], step));
    }
    return sum;
}

/* The oldest step of a reply. The newest is one for which all series are complete. */
static uint64_t first_step(const struct collector *c)
{
    return c->lag_step + 1 - SERIES_STEPS;
}

static void write_series(struct call *call, const char *name, const struct series *series)
{
    json_array_begin(&call->json, name);
    for (uint64_t i = 0; i < SERIES_STEPS; i++) {
        json_figure(&call->json, NULL,
                    series == NULL ? UNKNOWN : series_get(series, first_step(call->collector) + i));
    }
    json_array_end(&call->json);
}

static void raise_to(double greatest[SERIES_STEPS], const struct series *series, uint64_t first)
{
    for (uint64_t i = 0; i < SERIES_STEPS && first + i <= series->newest; i++) {
        greatest[i] = fmax(greatest[i], series_get(series, first + i));
    }
}

static void write_recent_totals(struct call *call, const struct view *view)
{
    const struct collector *c = view->collector;
    for (enum rate rate = 0; rate < RATES; rate++) {
        json_array_begin(&call->json, rate_names[rate]);
        for (uint64_t step = first_step(c); step <= c->lag_step; step++) {
            json_figure(&call->json, NULL, total_rate(call, view, rate, step));
        }
        json_array_end(&call->json);
    }
    write_series(call, "commit_p99_ms", call->session->sees_cluster ? &c->commit_p99_ms : NULL);
    double lag_ms[SERIES_STEPS];
    for (size_t i = 0; i < SERIES_STEPS; i++) {
        lag_ms[i] = UNKNOWN;
    }
    for (size_t i = 0; i < view->app_count; i++) {
        if (!tracked_app_is_short_lived(view->apps[i])) {
            raise_to(lag_ms, &view->apps[i]->lag_ms, first_step(c));
        }
    }
    for (size_t i = 0; i < view->stream_count; i++) {
        if (view->streams[i].fan_out != NULL) {
            raise_to(lag_ms, &view->streams[i].tracked->fan_out_lag_ms, first_step(c));
        }
    }
    json_array_begin(&call->json, "lag_ms");
    for (size_t i = 0; i < SERIES_STEPS; i++) {
        json_figure(&call->json, NULL, lag_ms[i]);
    }
    json_array_end(&call->json);
}

/* What is unknown, new or hidden from the user has series of nulls. */
static void write_recent(struct call *call, const struct weir_history_query *query, bool is_group)
{
    AUTO(view_close) struct view view = {0};
    const struct collector *c = call->collector;
    struct json *json = &call->json;
    if (!view_open(&view, call)) {
        return;
    }
    json_number(json, "from_ms", c->step_ms - (c->step + 1 - first_step(c)) * SERIES_STEP_MS);
    json_number(json, "step_ms", SERIES_STEP_MS);
    json_object_begin(json, "series");
    if (query->application != NULL) {
        const struct tracked_app *app =
            view_app(&view, is_group ? group_key(query->application)
                                     : app_key(query->application, query->is_kcl));
        write_series(call, "lag_ms", app == NULL ? NULL : &app->lag_ms);
        write_series(call, "lag_records", app == NULL ? NULL : &app->lag_records);
    } else if (query->stream != NULL) {
        const struct tracked_stream *stream = NULL;
        for (size_t i = 0; i < view.stream_count; i++) {
            stream = strcmp(view.streams[i].stream->name, query->stream) == 0
                         ? view.streams[i].tracked
                         : stream;
        }
        for (enum rate rate = 0; rate < RATES; rate++) {
            write_series(call, rate_names[rate], stream == NULL ? NULL : &stream->rates[rate]);
        }
        write_series(call, "iterator_age_ms", stream == NULL ? NULL : &stream->iterator_age_ms);
    } else {
        write_recent_totals(call, &view);
    }
    json_object_end(json);
    json_array_begin(json, "incomplete");
    for (uint64_t i = 0; query->application == NULL && i < SERIES_STEPS; i++) {
        if (series_get(&c->silent_brokers, first_step(c) + i) > 0) {
            json_number(json, NULL, i);
        }
    }
    json_array_end(json);
}

enum { ITERATOR_AGE = RATES, LAG_MS, LAG_RECORDS };

static void write_stored_series(struct call *call, const struct weir_history *history,
                                const char *name, unsigned figure)
{
    json_array_begin(&call->json, name);
    for (size_t i = 0; i < history->count; i++) {
        const struct weir_history_point *point = &history->points[i];
        uint64_t elapsed_ms = max_u64(call->as_of_ms, point->time_ms + 1000) - point->time_ms;
        double seconds =
            (double)min_u64(elapsed_ms, (uint64_t)history->step_minutes * MINUTE_MS) / 1000;
        double value =
            figure == LAG_MS        ? (double)point->lag_ms
            : figure == LAG_RECORDS ? (double)point->lag_records
            : figure == ITERATOR_AGE
                ? figure_if(point->counters.out_records > 0, point->counters.iterator_age_ms)
                : (double)rate_counter(&point->counters, (enum rate)figure) / seconds;
        json_figure(&call->json, NULL, point->known ? value : UNKNOWN);
    }
    json_array_end(&call->json);
}

static void write_stored(struct call *call, const struct weir_history_query *query, bool is_group)
{
    struct weir_history *history = NULL;
    struct json *json = &call->json;
    if (!call_ok(call, (is_group ? admin_group_history : weir_history_get)(
                           call->client, query, call_left_ms(call), &history, &call->error))) {
        return;
    }
    json_number(json, "from_ms", history->count > 0 ? history->points[0].time_ms : query->from_ms);
    json_number(json, "step_ms", (uint64_t)history->step_minutes * MINUTE_MS);
    json_object_begin(json, "series");
    if (query->application != NULL) {
        write_stored_series(call, history, "lag_ms", LAG_MS);
        write_stored_series(call, history, "lag_records", LAG_RECORDS);
    } else {
        for (unsigned rate = 0; rate < RATES; rate++) {
            write_stored_series(call, history, rate_names[rate], rate);
        }
        write_stored_series(call, history, "iterator_age_ms", ITERATOR_AGE);
    }
    json_object_end(json);
    json_array_begin(json, "incomplete");
    for (size_t i = 0; i < history->count; i++) {
        if (history->points[i].known && !history->points[i].complete) {
            json_number(json, NULL, i);
        }
    }
    json_array_end(json);
    weir_history_free(history);
}

static void write_messages(struct call *call, const struct weir_message_query *query)
{
    struct weir_message_history *history = NULL;
    struct json *json = &call->json;
    if (!call_require_controller(call) ||
        !call_ok(call, weir_message_history_get(call->client, query, call_left_ms(call), &history,
                                                &call->error))) {
        return;
    }
    uint64_t step_ms = (uint64_t)history->step_minutes * MINUTE_MS;
    json_number(json, "from_ms", history->from_ms);
    json_number(json, "step_ms", step_ms);
    json_object_begin(json, "series");
    for (size_t k = 0; k < history->count; k++) {
        json_array_begin(json, history->series[k].name);
        for (size_t i = 0; i < history->steps; i++) {
            json_figure(json, NULL, history->series[k].values[i]);
        }
        json_array_end(json);
    }
    json_object_end(json);
    json_array_begin(json, "incomplete");
    for (size_t i = 0;
         i < history->steps && history->from_ms + i * step_ms < history->complete_since_ms; i++) {
        json_number(json, NULL, i);
    }
    json_array_end(json);
    weir_message_history_free(history);
}

void handle_history(struct call *call)
{
    struct bytes name = params_bytes(&call->params, "of"), kind = bytes_split(&name, '/');
    struct bytes range = params_bytes(&call->params, "range");
    bool is_day = bytes_are(range, "24h"), is_group = bytes_are(kind, "kafka");
    struct weir_history_query query = {.is_kcl = bytes_are(kind, "kcl"),
                                       .step_minutes = is_day ? 15 : 1};
    /* One step less, because the current one is kept too. */
    query.from_ms = call->as_of_ms - (uint64_t)(is_day ? 24 : 3) * HOUR_MS +
                    (uint64_t)query.step_minutes * MINUTE_MS;
    bool is_stored = is_day || bytes_are(range, "3h");
    if (name.size > 0 && (bytes_are(kind, "queue") || bytes_are(kind, "topic"))) {
        const struct weir_message_query of_messages = {
            .name = (const char *)name.data,
            .is_topic = bytes_are(kind, "topic"),
            .from_ms = is_stored ? query.from_ms
                                 : call->as_of_ms - (uint64_t)SERIES_STEPS * SERIES_STEP_MS,
            .step_minutes = query.step_minutes};
        write_messages(call, &of_messages);
        return;
    }
    if (name.size > 0 && bytes_are(kind, "stream")) {
        query.stream = (const char *)name.data;
    } else if (name.size > 0 && (query.is_kcl || is_group || bytes_are(kind, "app"))) {
        query.application = (const char *)name.data;
    } else if (name.size > 0 || !bytes_are(kind, "cluster")) {
        call_fail(
            call, FAULT_INVALID,
            "of must be cluster, stream/NAME, app/NAME, kcl/NAME, kafka/NAME, queue/NAME or topic/NAME");
        return;
    }
    (is_stored ? write_stored : write_recent)(call, &query, is_group);
}
