#include "broker/gateway/cloudwatch/cloudwatch.h"

#include <stdlib.h>

#include <zlib.h>

#include "broker/gateway/cloudwatch/series.h"
#include "lib/aws/cbor.h"
#include "lib/aws/json.h"

enum {
    DATA_MAX = 1000, /* of a call */
    VALUES_MAX = 150,
    DIMENSIONS_MAX = 30,
    INFLATED_MAX = 1024 * 1024,
    INFLATED_FACTOR = 64,
};

struct monitoring {
    struct service service;
    struct services *services;
    struct all_series *series;
};

/* ---- the request's shape ---- */

#define PLAIN(id, kind) \
    static const struct shape id = {.name = #id, .type = (kind), .min = -1, .max = -1}
PLAIN(word, SHAPE_STRING);
PLAIN(real, SHAPE_DOUBLE);
static const struct shape reals = {.name = "Values", .type = SHAPE_LIST, .element = &real};

#define STRUCTURE(id, ...)                                           \
    static const struct shape_member id##_members[] = {__VA_ARGS__}; \
    static const struct shape id = {.name = #id,                     \
                                    .type = SHAPE_STRUCTURE,         \
                                    .members = id##_members,         \
                                    .member_count = sizeof(id##_members) / sizeof(*id##_members)}
STRUCTURE(dimension, {"Name", &word, true}, {"Value", &word, true});
static const struct shape dimensions = {.name = "Dimensions",
                                        .type = SHAPE_LIST,
                                        .element = &dimension};
STRUCTURE(statistics, {"SampleCount", &real, true}, {"Sum", &real, true}, {"Minimum", &real, true},
          {"Maximum", &real, true});
STRUCTURE(datum, {"MetricName", &word, true}, {"Dimensions", &dimensions, false},
          {"Value", &real, false}, {"StatisticValues", &statistics, false},
          {"Values", &reals, false}, {"Counts", &reals, false}, {"Unit", &word, false});
static const struct shape data = {.name = "MetricData", .type = SHAPE_LIST, .element = &datum};
STRUCTURE(put_metric_data, {"Namespace", &word, true}, {"MetricData", &data, false});

/* ---- data ---- */

static void note(struct series_sum *sum, double value, double count)
{
    if (sum->count <= 0) {
        *sum = (struct series_sum){.min = value, .max = value};
    }
    sum->min = value < sum->min ? value : sum->min;
    sum->max = value > sum->max ? value : sum->max;
    sum->sum += value * count;
    sum->count += count;
}

/* Value, StatisticValues, or Values with Counts. False: none of them. */
static bool sum_up(const struct value *item, struct series_sum *out)
{
    const struct value *set = value_get(item, "StatisticValues"),
                       *values = value_get(item, "Values");
    *out = (struct series_sum){0};
    if (set != NULL) {
        *out = (struct series_sum){.count = value_real(set, "SampleCount", 0),
                                   .sum = value_real(set, "Sum", 0),
                                   .min = value_real(set, "Minimum", 0),
                                   .max = value_real(set, "Maximum", 0)};
    } else if (values != NULL) {
        const struct value *counts = value_get(item, "Counts");
        const struct value *count = counts == NULL ? NULL : counts->items.first;
        VALUE_FOR_EACH(value, values)
        {
            note(out, value->real, count == NULL ? 1 : count->real);
            count = count == NULL ? NULL : count->next;
        }
    } else if (value_has(item, "Value")) {
        note(out, value_real(item, "Value", 0), 1);
    }
    return out->count > 0;
}

static void read_labels(struct arena *arena, struct bytes name_space, const struct value *item,
                        struct series_labels *out)
{
    struct bytes others = {0};
    *out = (struct series_labels){.name_space = name_space,
                                  .metric = value_bytes(item, "MetricName"),
                                  .unit = value_bytes(item, "Unit")};
    VALUE_FOR_EACH(one, value_get(item, "Dimensions"))
    {
        static const char *const names[] = {"Operation", "StreamName", "StreamId", "ShardId",
                                            "WorkerIdentifier"};
        struct bytes *const places[] = {&out->operation, &out->stream, &out->stream, &out->shard,
                                        &out->worker};
        struct bytes name = value_bytes(one, "Name"), value = value_bytes(one, "Value");
        size_t i = 0;
        while (i < 5 && !bytes_equal(name, bytes_of_string(names[i]))) {
            i++;
        }
        if (i < 5) {
            *places[i] = value;
        } else {
            others =
                arena_format(arena, "%.*s%s%.*s=%.*s", PRINT_BYTES(others),
                             others.size > 0 ? "," : "", PRINT_BYTES(name), PRINT_BYTES(value));
        }
    }
    out->dimensions = others;
}

/* NULL: taken; else what is wrong. */
static const char *take(struct monitoring *m, struct arena *arena, const struct value *in)
{
    const struct value *items = value_get(in, "MetricData");
    struct bytes name_space = value_bytes(in, "Namespace");
    uint64_t now_ms = services_wall_ms(m->services);
    if (name_space.size == 0) {
        return "The parameter Namespace is required.";
    }
    if (value_count(items) == 0 || value_count(items) > DATA_MAX) {
        return "The parameter MetricData must have 1 to 1000 members.";
    }
    VALUE_FOR_EACH(item, items)
    {
        struct series_labels labels;
        struct series_sum sum;
        if (value_bytes(item, "MetricName").size == 0) {
            return "The parameter MetricData.member.N.MetricName is required.";
        }
        if (value_count(value_get(item, "Dimensions")) > DIMENSIONS_MAX ||
            value_count(value_get(item, "Values")) > VALUES_MAX) {
            return "A metric has at most 30 dimensions and 150 values.";
        }
        if (!sum_up(item, &sum)) {
            return "A metric needs one of Value, StatisticValues and Values.";
        }
        read_labels(arena, name_space, item, &labels);
        series_add(m->series, &labels, &sum, now_ms);
    }
    return NULL;
}

/* ---- the body ---- */

static enum status inflate_body(struct bytes body, struct arena *arena, struct bytes *out)
{
    size_t most =
        body.size * INFLATED_FACTOR < INFLATED_MAX ? body.size * INFLATED_FACTOR : INFLATED_MAX;
    uint8_t *plain = arena_take_bytes(arena, most + 1);
    z_stream z = {.next_in = (uint8_t *)(uintptr_t)body.data,
                  .avail_in = (unsigned)body.size,
                  .next_out = plain,
                  .avail_out = (unsigned)most};
    if (plain == NULL || inflateInit2(&z, 15 + 16) != Z_OK) {
        return STATUS_NO_MEMORY;
    }
    int code = inflate(&z, Z_FINISH);
    *out = bytes_of(plain, z.total_out);
    (void)inflateEnd(&z);
    return code == Z_STREAM_END ? STATUS_OK : STATUS_INVALID;
}

static enum status decode(struct service_request *r, struct bytes body, const struct value **out)
{
    struct api_error error;
    struct form form;
    if (r->protocol == AWS_CBOR) {
        return cbor_decode(&put_metric_data, body, &r->arena, out, &error);
    }
    if (r->protocol != AWS_QUERY) {
        return json_decode(&put_metric_data, body, &r->arena, out, &error);
    }
    enum status status = form_parse(body, &r->arena, &form);
    return status == STATUS_OK ? form_decode(&put_metric_data, &form, &r->arena, out) : status;
}

/* The last part of the path, the target, or the form's Action. */
static bool is_put(struct service_request *r, struct bytes body)
{
    static const char action[] = "Action=PutMetricData";
    static const char path[] = "/operation/PutMetricData";
    struct bytes asked = r->http->path;
    if (r->protocol == AWS_CBOR) {
        return asked.size >= sizeof(path) - 1 &&
               memcmp(asked.data + asked.size - (sizeof(path) - 1), path, sizeof(path) - 1) == 0;
    }
    return r->protocol == AWS_QUERY
               ? memmem(body.data, body.size, action, sizeof(action) - 1) != NULL
               : bytes_equal(service_target(r), bytes_of_string("PutMetricData"));
}

static void answer(struct service_request *r)
{
    struct buf body = {0};
    const char *text = r->protocol == AWS_QUERY
                           ? "<PutMetricDataResponse xmlns=\"http://monitoring."
                             "amazonaws.com/doc/2010-08-01/\"/>\n"
                       : r->protocol == AWS_CBOR ? "\xa0"
                                                 : "{}";
    if (buf_append(&body, text, strlen(text)) != STATUS_OK) {
        service_refuse_status(r, STATUS_NO_MEMORY);
    } else {
        service_answer(r, 200, &body);
    }
}

static void requested(struct service_request *r, void *context)
{
    struct monitoring *m = context;
    struct bytes body = r->http->body;
    struct bytes encoding = service_header(r, "content-encoding");
    const struct value *in = NULL;
    enum status status = STATUS_OK;
    if (bytes_equal(encoding, bytes_of_string("gzip"))) {
        status = inflate_body(body, &r->arena, &body);
    } else if (encoding.size > 0) {
        status = STATUS_INVALID;
    }
    if (status == STATUS_OK && !is_put(r, body)) {
        service_refuse(
            r, 400, r->protocol == AWS_QUERY ? "InvalidAction" : "UnknownOperationException",
            "Of CloudWatch this cluster takes PutMetricData only: its own metrics are on "
            "the pages that Prometheus reads.");
        return;
    }
    if (status == STATUS_OK && !service_allows(r, "cloudwatch:PutMetricData", "*")) {
        return;
    }
    status = status == STATUS_OK ? decode(r, body, &in) : status;
    const char *wrong = status == STATUS_OK ? take(m, &r->arena, in) : "The body cannot be read.";
    if (status == STATUS_NO_MEMORY || r->arena.failed) {
        service_refuse_status(r, STATUS_NO_MEMORY);
    } else if (wrong != NULL) {
        service_refuse(r, 400,
                       r->protocol == AWS_QUERY ? "InvalidParameterValue"
                                                : "InvalidParameterValueException",
                       "%s", wrong);
    } else {
        answer(r);
    }
}

/* ---- life ---- */

struct monitoring *monitoring_new(struct services *services, uint32_t series_max)
{
    struct monitoring *m = calloc(1, sizeof(*m));
    if (m == NULL || (m->series = series_new(series_max)) == NULL) {
        free(m);
        return NULL;
    }
    m->services = services;
    m->service = (struct service){.name = signing_services[SIGNING_CLOUDWATCH],
                                  .requested = requested,
                                  .context = m,
                                  .shape_prefix = "com.amazonaws.cloudwatch.v2010_08_01#",
                                  .any_path = true,
                                  .any_encoding = true};
    services_register(services, &m->service);
    return m;
}

void monitoring_free(struct monitoring *m)
{
    if (m != NULL) {
        series_free(m->series);
        free(m);
    }
}

enum status monitoring_write_page(struct monitoring *m, struct buf *out)
{
    uint64_t now_ms = services_wall_ms(m->services);
    series_tidy(m->series, now_ms);
    return series_write(m->series, now_ms, out);
}

void monitoring_metrics(const struct monitoring *monitoring, struct metrics *m)
{
    metrics_one(m, "weir_client_metrics", METRIC_GAUGE,
                "Series of metrics that clients sent, on the page /metrics/clients.",
                series_count(monitoring->series));
    metrics_one(m, "weir_client_metrics_dropped_total", METRIC_COUNTER,
                "Data of clients' metrics beyond client-metrics.",
                (double)series_dropped(monitoring->series));
}
