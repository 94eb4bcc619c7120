/* Streams with their figures, and the overview. */
#include "apps/console/api/shared.h"
#include "client/admin/stream_details.h"
#include "lib/delivery/spec/spec.h"
#include "lib/setting/stream.h"

enum { BUSIEST = 5, BUSY_STEPS = 30, RECENT_STEPS = 5 };

/* The figures of a row; the rates come first. */
enum { SHARDS = RATES, UNAVAILABLE, BYTES, RECORDS, LAST_WRITE, CONSUMERS, LAG };
static const char *const columns[] = {"name",
                                      "in_bytes_per_s",
                                      "in_records_per_s",
                                      "out_bytes_per_s",
                                      "out_records_per_s",
                                      "throttles_per_s",
                                      "shard_count",
                                      "unavailable_shards",
                                      "bytes",
                                      "records",
                                      "last_write_ms",
                                      "consumers",
                                      "lag_ms",
                                      NULL};

/* A lag that is known is worth showing beside unknown ones, unless it would say that nobody lags. */
static double greatest_lag_ms(const struct seen_stream *seen, uint32_t unknown_lags)
{
    return seen == NULL || (unknown_lags > 0 && seen->lag_ms == 0) ? UNKNOWN : seen->lag_ms;
}

static struct list_row row_of(const struct collector *c, const struct seen_stream *seen)
{
    static const struct tracked_stream untracked;
    const struct tracked_stream *tracked = seen->tracked == NULL ? &untracked : seen->tracked;
    const struct weir_stream_size *size = &tracked->size;
    struct list_row row = {
        .name = seen->stream->name,
        .item = seen,
        .figures = {[SHARDS] = figure_if(tracked->open_shards > 0, tracked->open_shards),
                    [UNAVAILABLE] = figure_if(seen->tracked != NULL, tracked->unavailable_shards),
                    [BYTES] = figure_if(size->known, size->bytes),
                    [RECORDS] = figure_if(size->known, size->records),
                    [LAST_WRITE] = figure_if(size->known && size->written_ms > 0, size->written_ms),
                    [CONSUMERS] =
                        figure_if(c->has_controller || seen->consumers > 0, seen->consumers),
                    [LAG] = greatest_lag_ms(seen, seen->unknown_lags)}};
    for (enum rate rate = 0; rate < RATES; rate++) {
        row.figures[rate] = series_get(&tracked->rates[rate], c->step);
    }
    return row;
}

static void write_members(struct call *call, const struct list_row *row)
{
    const struct seen_stream *seen = row->item;
    row_write(row, columns, &call->json);
    json_string(&call->json, "state", weir_stream_state_name(seen->stream->state));
    json_bool(&call->json, "records_is_upper_bound",
              seen->tracked != NULL && seen->tracked->size_is_upper_bound);
    json_nonempty(&call->json, "lag_app", seen->lag_app);
    spark_write(seen->tracked == NULL ? NULL : &seen->tracked->rates[RATE_IN_BYTES],
                call->collector->step, &call->json);
}

static void write_row(struct call *call, const struct seen_stream *seen)
{
    const struct list_row row = row_of(call->collector, seen);
    json_object_begin(&call->json, NULL);
    write_members(call, &row);
    json_object_end(&call->json);
}

static struct list_row *open_rows(struct call *call, struct view *view)
{
    struct list_row *rows =
        view_open(view, call) ? call_take(call, view->stream_count, sizeof(*rows)) : NULL;
    for (size_t i = 0; rows != NULL && i < view->stream_count; i++) {
        rows[i] = row_of(call->collector, &view->streams[i]);
    }
    return rows;
}

void handle_streams(struct call *call)
{
    AUTO(view_close) struct view view = {0};
    struct list_page page;
    struct list_row *rows = page_open(&page, call) ? open_rows(call, &view) : NULL;
    if (rows == NULL ||
        !rows_sort(call, rows, view.stream_count, columns, params_text(&call->params, "sort"))) {
        return;
    }
    json_array_begin(&call->json, "streams");
    for (size_t i = 0; i < view.stream_count; i++) {
        if (page_takes(&page, rows[i].name)) {
            write_row(call, rows[i].item);
        }
    }
    json_array_end(&call->json);
    page_write(&page, call);
}

void handle_overview(struct call *call)
{
    AUTO(view_close) struct view view = {0};
    const struct collector *c = call->collector;
    struct json *json = &call->json;
    struct list_row *rows = open_rows(call, &view);
    const struct seen_stream *slowest = NULL;
    uint32_t unknown_lags = 0;
    if (rows == NULL) {
        return;
    }
    for (size_t i = 0; i < view.stream_count; i++) {
        const struct seen_stream *seen = &view.streams[i];
        unknown_lags += seen->unknown_lags;
        if (seen->lag_app != NULL && (slowest == NULL || seen->lag_ms > slowest->lag_ms)) {
            slowest = seen;
        }
        if (seen->tracked != NULL) { /* ranked by the last minute, so that the order is calm */
            rows[i].figures[RATE_IN_BYTES] =
                series_mean(&seen->tracked->rates[RATE_IN_BYTES], c->step, BUSY_STEPS);
        }
    }
    for (enum rate rate = 0; rate < RATES; rate++) {
        json_figure(json, rate_names[rate], total_rate(call, &view, rate, c->step));
    }
    json_figure(json, "commit_p99_ms",
                call->session->sees_cluster ? series_mean(&c->commit_p99_ms, c->step, RECENT_STEPS)
                                            : UNKNOWN);
    json_figure(json, "lag_ms", greatest_lag_ms(slowest, unknown_lags));
    json_number(json, "unknown_lags", unknown_lags);
    json_nonempty(json, "lag_app", slowest == NULL ? NULL : slowest->lag_app);
    json_number(json, "streams", view.stream_count);
    (void)rows_sort(call, rows, view.stream_count, columns, "-in_bytes_per_s");
    json_array_begin(json, "busiest");
    for (size_t i = 0; i < view.stream_count && i < BUSIEST; i++) {
        write_row(call, rows[i].item);
    }
    json_array_end(json);
}

/* ---- one stream ---- */

static void write_rows(void *context, uint32_t retention_hours,
                       const Weir__StreamAttributes *stream)
{
    struct json *json = context;
    char text[SETTING_TEXT_BYTES];
    json_object_begin(json, "settings");
    for (size_t i = 0; i < STREAM_SETTING_COUNT; i++) {
        stream_setting_text(&stream_settings[i], retention_hours, stream, text);
        json_string(json, stream_settings[i].row.name, text);
    }
    json_object_end(json);
}

static void write_settings(struct call *call, const char *name)
{
    struct weir_stream_settings *settings = NULL;
    struct json *json = &call->json;
    bool is_known = weir_stream_settings_cached(call->client, name, call_left_ms(call), &settings,
                                                NULL) == WEIR_OK;
    if (admin_stream_visit_cached(call->client, name, call_left_ms(call), write_rows, json) !=
        WEIR_OK) {
        json_null(json, "settings");
    }
    static const char *const kafka_states[] = {
        [WEIR_KAFKA_OFF] = "off", [WEIR_KAFKA_ON] = "on", [WEIR_KAFKA_KEEPS_ALL] = "compact"};
    json_nonempty(json, "kafka",
                  is_known ? kafka_states[weir_stream_settings_kafka(settings)] : NULL);
    if (is_known && call_may(call, ACCESS_kinesis_ListTagsForStream, "stream", name) == WEIR_OK) {
        json_array_begin(json, "tags");
        for (size_t i = 0; i < settings->tag_count; i++) {
            json_object_begin(json, NULL);
            json_string(json, "key", settings->tags[i].key);
            json_string(json, "value", settings->tags[i].value);
            json_object_end(json);
        }
        json_array_end(json);
    } else {
        json_null(json, "tags");
    }
    weir_stream_settings_free(settings);
}

static void write_deliveries(struct call *call, const char *name)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition.kind = SPEC_KIND, .bodies = true};
    struct weir_definitions *list = NULL;
    struct spec *spec = call_take(call, 1, sizeof(*spec));
    struct error error;
    if (spec == NULL || !call->collector->has_controller ||
        weir_define(call->client, &options, call_left_ms(call), &list, NULL) != WEIR_OK) {
        json_null(&call->json, "deliveries");
        return;
    }
    json_array_begin(&call->json, "deliveries");
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *one = &list->definitions[i];
        if (spec_parse(bytes_of(one->body, one->body_size), spec, &error) == STATUS_OK &&
            !spec->from_queue && strcmp(spec->source, name) == 0) {
            json_string(&call->json, NULL, one->name);
        }
    }
    json_array_end(&call->json);
    weir_definitions_free(list);
}

/* Describing 10,000 shards takes 14 MB, and every tab of a stream asks every two seconds. So the
 * collector's count of open shards is used while it is current. */
static bool find_tracked(struct call *call, struct weir_stream *out, uint32_t *out_open_shards)
{
    AUTO(view_close) struct view view = {0};
    const char *name = params_text(&call->params, "stream");
    for (size_t i = 0, count = view_open(&view, call) ? view.stream_count : 0; i < count; i++) {
        const struct tracked_stream *tracked = view.streams[i].tracked;
        if (tracked != NULL && strcmp(tracked->stream.name, name) == 0) {
            *out = *view.streams[i].stream;
            *out_open_shards = tracked->open_shards;
            return tracked->open_shards > 0 && tracked->stream.state == WEIR_STREAM_ACTIVE &&
                   tracked->stream.shard_count == out->shard_count;
        }
    }
    return false;
}

static void write_stream(struct call *call, const struct weir_stream *stream, uint32_t open_shards)
{
    const struct weir_identity *user = call->session->identity;
    json_string(&call->json, "arn",
                arn_new(&call->arena, (struct arn_scope){user->region, user->account}, ARN_STREAM,
                        stream->name));
    json_number(&call->json, "created_ms", stream->created_ms);
    json_number(&call->json, "retention_hours", stream->retention_hours);
    write_settings(call, stream->name);
    write_deliveries(call, stream->name);
    limits_write(call, stream);

    AUTO(view_close) struct view view = {0};
    if (view_open(&view, call)) {
        const struct seen_stream *seen = view_stream(&view, stream->id),
                                 unseen = {.stream = stream, .lag_ms = UNKNOWN};
        struct list_row row = row_of(call->collector, seen == NULL ? &unseen : seen);
        row.figures[SHARDS] = open_shards;
        write_members(call, &row);
    }
}

void handle_stream(struct call *call)
{
    struct weir_stream listed;
    uint32_t open_shards = 0;
    if (find_tracked(call, &listed, &open_shards)) {
        write_stream(call, &listed, open_shards);
        return;
    }
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, false);
    if (stream != NULL) {
        write_stream(call, stream, stream_open_shards(stream));
    }
}
