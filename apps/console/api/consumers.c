/* Consumer applications: their lag, where it is heading, and what a reset would do. */
#include "apps/cli/stream/reset_plan.h"
#include "apps/console/api/shared.h"
#include "apps/console/records/reading.h"
#include "apps/status/groups.h"
#include "base/minmax.h"

enum {
    TREND_STEPS = 60,
    TREND_STEPS_MIN = 5,
    /* Below this, lag rises and falls with the application's checkpoints. */
    FALLING_BEHIND_MS = 2 * 60 * 1000,
};

enum { WORKERS, UNOWNED, LAG_MS, LAG_RECORDS, TREND, CAUGHT_UP, LOSES, UPPER_BOUND, FIGURES };
static const char *const columns[] = {"application",
                                      "workers",
                                      "unowned",
                                      "lag_ms",
                                      "lag_records",
                                      "trend_records_per_s",
                                      "caught_up_in_ms",
                                      "loses_records_in_ms",
                                      NULL};

/* An application, or else a fan-out consumer. */
struct consumer {
    const struct tracked_app *app;
    const struct seen_stream *fan_out_of;
    const struct weir_fan_out_lag *fan_out; /* or NULL */
};

/* The change per second over up to two minutes. */
static double slope(const struct series *series, uint64_t step)
{
    uint64_t back = TREND_STEPS;
    while (back > TREND_STEPS_MIN && isnan(series_get(series, step - back))) {
        back--;
    }
    return (series_get(series, step) - series_get(series, step - back)) * 1000 /
           (double)(back * SERIES_STEP_MS);
}

/* Flink and its like read a topic without joining their group. */
static double workers_of(const struct weir_app *app, bool is_group)
{
    return is_group && app->workers == 0 && app->unowned < app->leases ? UNKNOWN
                                                                       : (double)app->workers;
}

/* The collector's ages are lower bounds. `left_ms` is from records that were read, or UNKNOWN. */
static double loses_records_in_ms(const struct view *view, const struct tracked_app *app,
                                  const double *figures, double left_ms)
{
    double aging =
        figures[WORKERS] == 0 ? 1 : slope(&app->lag_ms, view->collector->lag_step) / 1000;
    bool falls_behind =
        figures[WORKERS] == 0 || (figures[TREND] >= 0 && figures[LAG_MS] > FALLING_BEHIND_MS);
    for (size_t i = 0; i < app->lag_count; i++) {
        const struct seen_stream *seen = view_stream(view, app->lags[i].stream);
        if (seen != NULL && app->lags[i].records > 0) {
            left_ms = fmin(left_ms, fmax(0, (double)seen->stream->retention_hours * HOUR_MS -
                                                (double)app->lags[i].ms));
        }
    }
    return falls_behind && !tracked_app_is_short_lived(app) && aging > 0 && figures[LAG_RECORDS] > 0
               ? round(left_ms / fmin(aging, 1))
               : UNKNOWN;
}

static struct list_row row_of(const struct view *view, const char *name,
                              const struct consumer *consumer)
{
    const struct tracked_app *app = consumer->app;
    uint64_t step = view->collector->lag_step;
    struct list_row row = {.name = name, .item = consumer};
    double *figures = row.figures;
    for (size_t i = 0; i < FIGURES; i++) {
        figures[i] = UNKNOWN;
    }
    if (consumer->fan_out != NULL) {
        figures[LAG_MS] = figure_if(consumer->fan_out->reading, consumer->fan_out->ms);
    } else if (app != NULL && app->entry.seen == step) {
        figures[WORKERS] = workers_of(&app->app, app->group != NULL);
        figures[UNOWNED] = app->app.unowned;
        figures[LAG_MS] = series_get(&app->lag_ms, step);
        figures[LAG_RECORDS] = app->records;
        figures[UPPER_BOUND] = app->lag_is_upper_bound;
        figures[TREND] = slope(&app->lag_records, step);
        if (figures[TREND] < 0 && figures[LAG_RECORDS] > 0 && figures[WORKERS] != 0) {
            figures[CAUGHT_UP] = round(figures[LAG_RECORDS] / -figures[TREND] * 1000);
        }
        figures[LOSES] = loses_records_in_ms(view, app, figures, UNKNOWN);
    }
    return row;
}

static void write_members(const struct view *view, const struct list_row *row, struct json *json)
{
    const struct consumer *consumer = row->item;
    const struct tracked_app *app = consumer->app;
    row_write(row, columns, json);
    json_bool(json, "lag_is_upper_bound", row->figures[UPPER_BOUND] > 0);
    json_string(json, "kind",
                app == NULL          ? "fan-out"
                : app->group != NULL ? "kafka"
                : app->is_kcl        ? "kcl"
                                     : "weir");
    json_nonempty(json, "library", app != NULL && app->is_kcl ? app->kind : NULL);
    json_bool_if(json, "reading", consumer->fan_out != NULL, !isnan(row->figures[LAG_MS]));
    json_array_begin(json, "streams");
    for (size_t i = 0; i < (app == NULL ? 1 : app->lag_count); i++) {
        const struct seen_stream *seen =
            app == NULL ? consumer->fan_out_of : view_stream(view, app->lags[i].stream);
        if (seen != NULL) {
            json_string(json, NULL, seen->stream->name);
        }
    }
    json_array_end(json);
    json_object_begin(json, "stream_lags_ms");
    for (size_t i = 0; app != NULL && !isnan(row->figures[LAG_MS]) && i < app->lag_count; i++) {
        const struct seen_stream *seen = view_stream(view, app->lags[i].stream);
        if (seen != NULL) {
            json_number(json, seen->stream->name, app->lags[i].ms);
        }
    }
    json_object_end(json);
    spark_write(app == NULL ? NULL : &app->lag_records, view->collector->lag_step, json);
}

static bool reads(const struct view *view, const struct tracked_app *app, const char *stream)
{
    for (size_t i = 0; i < app->lag_count; i++) {
        const struct seen_stream *seen = view_stream(view, app->lags[i].stream);
        if (seen != NULL && strcmp(seen->stream->name, stream) == 0) {
            return true;
        }
    }
    return false;
}

static struct list_row *list_rows(struct call *call, const struct view *view, size_t *out_count)
{
    const char *stream = params_text(&call->params, "stream");
    size_t most = view->app_count, count = 0;
    for (size_t i = 0; i < view->stream_count; i++) {
        most += view->streams[i].consumers;
    }
    struct list_row *rows = call_take(call, most, sizeof(*rows));
    struct consumer *consumers = call_take(call, most, sizeof(*consumers));
    if (rows == NULL || consumers == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < view->app_count; i++) {
        if (stream == NULL || reads(view, view->apps[i], stream)) {
            consumers[count].app = view->apps[i];
            rows[count] = row_of(view, tracked_app_name(view->apps[i]), &consumers[count]);
            count++;
        }
    }
    for (size_t i = 0; i < view->stream_count; i++) {
        const struct seen_stream *seen = &view->streams[i];
        bool is_wanted = stream == NULL || strcmp(stream, seen->stream->name) == 0;
        const struct weir_stream_settings *settings = is_wanted ? seen->fan_out : NULL;
        for (size_t k = 0; settings != NULL && k < settings->consumer_count; k++, count++) {
            consumers[count].fan_out_of = seen;
            consumers[count].fan_out =
                collector_fan_out(view->collector, seen->tracked, &settings->consumers[k]);
            rows[count] = row_of(view, settings->consumers[k].name, &consumers[count]);
        }
    }
    *out_count = count;
    return rows;
}

void handle_apps(struct call *call)
{
    AUTO(view_close) struct view view = {0};
    struct list_page page;
    size_t count = 0;
    struct list_row *rows =
        page_open(&page, call) && view_open(&view, call) ? list_rows(call, &view, &count) : NULL;
    if (rows == NULL ||
        !rows_sort(call, rows, count, columns, params_text(&call->params, "sort"))) {
        return;
    }
    json_array_begin(&call->json, "applications");
    for (size_t i = 0; i < count; i++) {
        if (page_takes(&page, rows[i].name)) {
            json_object_begin(&call->json, NULL);
            write_members(&view, &rows[i], &call->json);
            json_object_end(&call->json);
        }
    }
    json_array_end(&call->json);
    page_write(&page, call);
}

/* ---- one application ---- */

static bool describe(struct call *call, struct description *d)
{
    const struct probe probe = {.client = call->client, .until_ms = call->deadline_ms};
    const struct bytes kind = params_bytes(&call->params, "kind");
    const char *name = params_text(&call->params, "app");
    const enum weir_app_action action =
        bytes_are(kind, "kcl") ? WEIR_APP_DESCRIBE_KCL : WEIR_APP_DESCRIBE;
    if (!call_require_controller(call) ||
        !call_ok(call, bytes_are(kind, "kafka")
                           ? description_of_group(&probe, name, d, &call->error)
                           : description_get(&probe, action, name, d, &call->error))) {
        return false;
    }
    /* The age of a lag takes a read, and a page that is open must not fill the log with denials. */
    bool may_read =
        d->lease_count > 0 &&
        call_may(call,
                 d->group != NULL ? ACCESS_kinesis_GetShardIterator : ACCESS_kinesis_GetRecords,
                 "stream", d->leases[0].stream) == WEIR_OK;
    description_work_out_lags(&probe, d, may_read ? LAG_ALL_AGES : LAG_NO_AGES);
    return true;
}

static void write_workers(const struct description *d, struct json *json)
{
    json_array_begin(json, "worker_list");
    for (size_t i = 0; i < d->worker_count; i++) {
        description_write_worker(d, i, json);
    }
    json_array_end(json);
}

static void write_lease(const struct view *view, const struct description *d, size_t at,
                        struct json *json)
{
    const struct weir_app_lease *lease = &d->leases[at];
    const struct lag *lag = &d->lags[at];
    char position[LEASE_POSITION_BYTES];
    description_checkpoint_text(d, at, true, position);
    json_object_begin(json, NULL);
    json_nonempty(json, "stream",
                  view_stream(view, lease->stream_id) == NULL ? NULL : lease->stream);
    json_number(json, "shard", lease->shard);
    json_figure(json, "partition", d->group != NULL ? (double)d->partitions[at] : UNKNOWN);
    json_nonempty(json, "owner", lease->owner);
    json_string(json, "checkpoint", position);
    json_figure(json, "offset",
                figure_if(lease->checkpoint.type == WEIR_APP_AT_OFFSET, lease->checkpoint.offset));
    json_nonzero(json, "checkpoint_ms", lease->checkpoint_ms);
    json_figure(json, "lag_ms", figure_if(lag->known, lag->ms));
    json_figure(json, "lag_records", figure_if(lag->records_known, lag->records));
    json_bool(json, "lag_is_upper_bound", lag->is_upper_bound);
    json_nonempty(json, "stuck", lease->stuck);
    struct weir_position next; /* in a topic that has grown, it may lie in a closed shard */
    bool has_next = weir_sequence_number_parse(lag->first_unread, &next) == WEIR_OK;
    json_number(json, "next_shard", has_next ? next.shard : lease->shard);
    json_nonempty(json, "next_sequence_number", lag->first_unread);
    json_object_end(json);
}

void handle_app(struct call *call)
{
    AUTO(description_release) struct description d = {0};
    AUTO(view_close) struct view view = {0};
    if (!describe(call, &d) || !view_open(&view, call)) {
        return;
    }
    const double none = d.group != NULL && d.lease_count == 0 ? UNKNOWN : 0;
    double records = none, upper_bounds = 0, age_ms = none, left_ms = UNKNOWN;
    json_number(&call->json, "created_ms", d.app.created_ms);
    json_nonempty(&call->json, "state",
                  d.group != NULL ? kafka_group_state_name(d.group->group->state) : NULL);
    write_workers(&d, &call->json);
    json_array_begin(&call->json, "leases");
    for (size_t i = 0; i < d.lease_count; i++) {
        write_lease(&view, &d, i, &call->json);
        if (d.group != NULL && d.group->is_known &&
            d.leases[i].checkpoint.type != WEIR_APP_AT_OFFSET) {
            continue; /* a partition without an offset has no lag */
        }
        records += figure_if(d.lags[i].records_known, d.lags[i].records);
        upper_bounds += d.lags[i].is_upper_bound;
        age_ms = d.lags[i].known && !isnan(age_ms) ? fmax(age_ms, (double)d.lags[i].ms) : UNKNOWN;
        if (d.lags[i].known && d.lags[i].records > 0 && d.lags[i].retention_ms > 0) {
            left_ms = fmin(left_ms, fmax(0, (double)d.lags[i].retention_ms - (double)d.lags[i].ms));
        }
    }
    json_array_end(&call->json);

    /* The totals agree with the leases where these are known; else they are the collector's. */
    const struct tracked_app *app =
                                 view_app(&view, d.group != NULL ? group_key(description_name(&d))
                                                                 : app_key(d.app.name, d.is_kcl)),
                             untracked = {.is_kcl = d.is_kcl, .group = d.group};
    const struct consumer consumer = {.app = app == NULL ? &untracked : app};
    struct list_row row = row_of(&view, description_name(&d), &consumer);
    row.figures[WORKERS] = workers_of(&d.app, d.group != NULL);
    row.figures[UNOWNED] = d.app.unowned;
    row.figures[LAG_RECORDS] = isnan(records) ? row.figures[LAG_RECORDS] : records;
    row.figures[UPPER_BOUND] = isnan(records) ? row.figures[UPPER_BOUND] : upper_bounds;
    row.figures[LAG_MS] = isnan(age_ms) ? row.figures[LAG_MS] : age_ms;
    if (app != NULL) {
        row.figures[LOSES] = loses_records_in_ms(&view, app, row.figures, left_ms);
    }
    write_members(&view, &row, &call->json);
}

/* ---- resets ---- */

void handle_reset_preview(struct call *call)
{
    AUTO(description_release) struct description d = {0};
    AUTO(reset_plan_release) struct reset_plan plan = {0};
    const struct probe probe = {.client = call->client, .until_ms = call->deadline_ms};
    const char *stream = params_text(&call->params, "stream");
    struct weir_app_request request = {.action = WEIR_APP_RESET,
                                       .application = params_text(&call->params, "app"),
                                       .stream = stream};
    uint64_t number = params_number(&call->params, "shard", UINT64_MAX);
    const uint32_t shard = (uint32_t)min_u64(number, UINT32_MAX);
    const uint64_t index = params_number(&call->params, "partition", UINT64_MAX);
    const uint32_t partition = (uint32_t)min_u64(index, UINT32_MAX);
    struct read_place place;
    struct error error;
    if (place_read_in_shard(params_text(&call->params, "from"), NULL, &place, &error) !=
        STATUS_OK) {
        call_fail(call, FAULT_INVALID, "from: %s", error.text);
        return;
    }
    const struct group_change change = {.action = GROUP_RESET,
                                        .stream = stream,
                                        .shard = number == UINT64_MAX ? NULL : &shard,
                                        .partition = index == UINT64_MAX ? NULL : &partition,
                                        .place = place};
    if (!describe(call, &d)) {
        return;
    }
    bool is_planned =
        d.group != NULL
            ? call_ok(call, group_plan_make(&probe, &d, &change, &plan, &call->error))
            : call_ok(call, reset_aim(&probe, &d, place, change.shard, &request, &call->error)) &&
                  call_ok(call, reset_plan_make(&probe, &d, &request, &plan, &call->error));
    if (!is_planned) {
        return;
    }
    json_number(&call->json, "shards", plan.count);
    json_figure(&call->json, "repeated", plan.repeated);
    json_figure(&call->json, "skipped", plan.skipped);
    json_bool(&call->json, "is_upper_bound", plan.is_upper_bound);
}
