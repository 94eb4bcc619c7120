#include "broker/gateway/cloudwatch/metric.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/json_tree.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "broker/gateway/authorize.h"
#include "broker/gateway/cloudwatch/private.h"
#include "broker/queue/catalog/catalog.h"
#include "lib/delivery/spec/spec.h"
#include "proto/schema/flow.pb-c.h"
#include "proto/schema/flow_history.h"

static const char kinesis_namespace[] = "AWS/Kinesis", sqs_namespace[] = "AWS/SQS",
                  sns_namespace[] = "AWS/SNS", firehose_namespace[] = "AWS/Firehose",
                  lambda_namespace[] = "AWS/Lambda";

struct walk {
    struct gateway_request *request;
    const struct value *filter;
    metric_visitor *visit;
    void *context;
    bool is_wanted[HISTORY_METRICS]; /* by its name */
    bool is_listing;                 /* else a metric is looked up by its name */
    bool has_stopped;
    struct metric metric;
};

bool metric_namespace_is_kept(struct bytes name_space)
{
    return bytes_equal(name_space, bytes_of_string(kinesis_namespace)) ||
           bytes_equal(name_space, bytes_of_string(sqs_namespace)) ||
           bytes_equal(name_space, bytes_of_string(sns_namespace)) ||
           bytes_equal(name_space, bytes_of_string(firehose_namespace)) ||
           bytes_equal(name_space, bytes_of_string(lambda_namespace));
}

const char *metric_dimension(const struct metric *metric, struct bytes name)
{
    for (uint32_t i = 0; i < metric->dimension_count; i++) {
        if (bytes_equal(name, bytes_of_string(metric->dimensions[i].name))) {
            return metric->dimensions[i].value;
        }
    }
    return NULL;
}

static bool admits(const struct value *filter, const char *member, const char *text)
{
    return !value_has(filter, member) || value_is(filter, member, text);
}

/* Makes this the last dimension of the metrics that come next. False: the filter excludes it. */
static bool set_dimension(struct walk *w, uint32_t place, const char *name, const char *value)
{
    VALUE_FOR_EACH(wanted, value_get(w->filter, "Dimensions"))
    {
        if (value_is(wanted, "Name", name) && !admits(wanted, "Value", value)) {
            return false;
        }
    }
    struct metric_dimension *dimension = &w->metric.dimensions[place];
    dimension->name = name;
    (void)snprintf(dimension->value, sizeof(dimension->value), "%s", value);
    w->metric.dimension_count = place + 1;
    return true;
}

/* `enabled` has a bit for each metric of the scope. */
static void visit_scope(struct walk *w, enum history_scope scope, uint64_t detail, uint32_t enabled)
{
    VALUE_FOR_EACH(wanted, value_get(w->filter, "Dimensions"))
    {
        if (metric_dimension(&w->metric, value_bytes(wanted, "Name")) == NULL) {
            return;
        }
    }
    w->metric.subject.detail = detail;
    for (enum history_metric id = 0; id < HISTORY_METRICS && !w->has_stopped; id++) {
        if (history_definitions[id].scope != scope) {
            continue;
        }
        if (w->is_wanted[id] && (enabled & 1) != 0) {
            w->metric.id = id;
            w->metric.name = history_definitions[id].name;
            w->metric.unit = history_definitions[id].unit;
            w->has_stopped = !w->visit(&w->metric, w->context);
        }
        enabled >>= 1;
    }
}

static size_t shown_consumers(const struct walk *w, const struct route_stream *stream)
{
    size_t count = stream->attributes->n_consumers;
    if (count == 0 || !w->is_listing) {
        return count;
    }
    if (w->request->http == NULL) { /* the client has gone */
        return 0;
    }
    const struct access_caller caller = gateway_caller(w->request);
    const struct access_resource resource = access_stream(stream->name, stream->attributes);
    return access_shows_consumers(&caller, &resource) ? count : 0;
}

static void visit_stream(struct walk *w, const struct route_stream *stream)
{
    const Weir__StreamAttributes *attributes = stream->attributes;
    bool is_left_out =
        w->is_listing ? stream_is_internal(stream->name) : stream_is_hidden(stream->name);
    if (is_left_out || !set_dimension(w, 0, "StreamName", stream->name)) {
        return;
    }
    w->metric.name_space = kinesis_namespace;
    w->metric.subject.resource = stream->id;
    w->metric.created_ms = stream->created_ms;
    visit_scope(w, HISTORY_OF_STREAM, 0, UINT32_MAX);
    for (size_t i = 0, count = shown_consumers(w, stream); i < count; i++) {
        if (set_dimension(w, 1, "ConsumerName", attributes->consumers[i]->name)) {
            visit_scope(w, HISTORY_OF_CONSUMER, attributes->consumers[i]->created_s, UINT32_MAX);
        }
    }
    uint32_t shards = attributes->monitoring == 0 ? 0 : stream->shard_count;
    for (uint32_t i = 0; i < shards && !w->has_stopped; i++) {
        char id[sizeof("shardId-000000000000")];
        (void)snprintf(id, sizeof(id), "shardId-%012u", i);
        if (stream->shards[i].shard != 0 && set_dimension(w, 1, "ShardId", id)) {
            visit_scope(w, HISTORY_OF_SHARD, i, attributes->monitoring);
        }
    }
}

/* Whether the filter can admit a metric of this namespace, which has one dimension. *first is the value
 * that it asks for, or empty: there are too many queues and topics to look at each. */
static bool enter_namespace(struct walk *w, const char *name_space, const char *dimension,
                            struct bytes *first)
{
    *first = bytes_of_string("");
    VALUE_FOR_EACH(wanted, value_get(w->filter, "Dimensions"))
    {
        if (!value_is(wanted, "Name", dimension)) {
            return false;
        }
        *first = value_bytes(wanted, "Value").size > 0 ? value_bytes(wanted, "Value") : *first;
    }
    w->metric.name_space = name_space;
    return admits(w->filter, "Namespace", name_space) && (w->is_listing || first->size > 0);
}

static void visit_queues(struct walk *w, const struct catalog *catalog)
{
    struct bytes first;
    const Weir__QueueRow *row = enter_namespace(w, sqs_namespace, "QueueName", &first)
                                    ? catalog_seek(catalog, first)
                                    : NULL;
    for (; row != NULL && !w->has_stopped && set_dimension(w, 0, "QueueName", row->name);
         row = catalog_next(catalog, row)) {
        w->metric.subject.resource = row->id;
        w->metric.created_ms = row->created_ms;
        visit_scope(w, HISTORY_OF_QUEUE, 0, UINT32_MAX);
    }
}

static void visit_topics(struct walk *w, const struct catalog *catalog)
{
    struct bytes first;
    const Weir__TopicRow *row = enter_namespace(w, sns_namespace, "TopicName", &first)
                                    ? catalog_topic_seek(catalog, first)
                                    : NULL;
    for (; row != NULL && !w->has_stopped && set_dimension(w, 0, "TopicName", row->name);
         row = catalog_topic_next(catalog, row)) {
        w->metric.subject.resource = row->id;
        w->metric.created_ms = row->created_ms;
        visit_scope(w, HISTORY_OF_TOPIC, 0, UINT32_MAX);
    }
}

#define TO(name) \
    (1U << (FLOW_HISTORY_DESTINATION_SHIFT + WEIR__FLOW_INCREMENT__DESTINATION__##name))
#define ALL_OUTCOMES \
    (FLOW_HISTORY_DELIVERED | FLOW_HISTORY_FILTERED | FLOW_HISTORY_REJECTED | FLOW_HISTORY_GIVEN_UP)

static const struct {
    const char *name;
    uint32_t detail;
} delivery_metrics[] = {
    {"IncomingRecords", ALL_OUTCOMES},
    {"DataReadFromKinesisStream.Records", ALL_OUTCOMES},
    {"DeliveryToS3.Records", FLOW_HISTORY_DELIVERED | TO(OBJECTS) | TO(CONVERTED_OBJECTS)},
    {"DeliveryToHttpEndpoint.Records", FLOW_HISTORY_DELIVERED | TO(HTTP)},
    {"DeliveryToAmazonOpenSearchService.Records", FLOW_HISTORY_DELIVERED | TO(SEARCH)},
    {"DeliveryToSplunk.Records", FLOW_HISTORY_DELIVERED | TO(SPLUNK)},
    {"DeliveryToRedshift.Records", FLOW_HISTORY_DELIVERED | TO(REDSHIFT)},
    {"DeliveryToIceberg.IncomingRowCount", (ALL_OUTCOMES - FLOW_HISTORY_FILTERED) | TO(ICEBERG)},
    {"DeliveryToIceberg.SuccessfulRowCount", FLOW_HISTORY_DELIVERED | TO(ICEBERG)},
    {"DeliveryToIceberg.FailedRowCount",
     FLOW_HISTORY_REJECTED | FLOW_HISTORY_GIVEN_UP | TO(ICEBERG)},
    {"SucceedConversion.Records", FLOW_HISTORY_DELIVERED | TO(CONVERTED_OBJECTS)},
    {"FailedConversion.Records", FLOW_HISTORY_UNCONVERTED},
    /* Firehose does not have these. */
    {"Delivered.Records", FLOW_HISTORY_DELIVERED},
    {"Filtered.Records", FLOW_HISTORY_FILTERED},
    {"Rejected.Records", FLOW_HISTORY_REJECTED},
    {"GivenUp.Records", FLOW_HISTORY_GIVEN_UP},
};

enum { OF_STREAM = 1, OF_QUEUE = 2 };

static const struct {
    const char *name;
    uint32_t detail;
    unsigned sources;
} mapping_metrics[] = {
    {"PolledEventCount", ALL_OUTCOMES, OF_STREAM | OF_QUEUE},
    {"FilteredOutEventCount", FLOW_HISTORY_FILTERED, OF_STREAM | OF_QUEUE},
    {"InvokedEventCount", ALL_OUTCOMES - FLOW_HISTORY_FILTERED, OF_STREAM | OF_QUEUE},
    {"FailedInvokeEventCount", FLOW_HISTORY_REJECTED | FLOW_HISTORY_GIVEN_UP, OF_STREAM | OF_QUEUE},
    {"DroppedEventCount", FLOW_HISTORY_REJECTED | FLOW_HISTORY_GIVEN_UP, OF_STREAM},
    {"OnFailureDestinationDeliveredEventCount", FLOW_HISTORY_REJECTED, OF_STREAM},
    {"DeletedEventCount", FLOW_HISTORY_DELIVERED, OF_QUEUE},
};

/* Prepares for a metric that the controllers store. False: it is not wanted, or there are no
 * deliveries to look at. */
static bool enter_counted(struct walk *w, struct metric_sources *sources, const char *name)
{
    if (w->has_stopped || !admits(w->filter, "MetricName", name)) {
        return false;
    }
    bool admits_others = false;
    for (uint32_t id = 0; id < HISTORY_METRICS; id++) {
        admits_others |= w->is_wanted[id];
    }
    sources->needs_deliveries |= !admits_others || value_has(w->filter, "Namespace") ||
                                 value_count(value_get(w->filter, "Dimensions")) > 0;
    sources->lacks_deliveries = sources->deliveries == NULL;
    w->metric.id = FLOW_HISTORY_METRIC;
    w->metric.name = name;
    w->metric.unit = "Count";
    w->metric.created_ms = UINT64_MAX; /* no restart of a broker loses its samples */
    return sources->deliveries != NULL;
}

static void visit_deliveries(struct walk *w, struct metric_sources *sources)
{
    struct bytes name;
    if (!enter_namespace(w, firehose_namespace, "DeliveryStreamName", &name)) {
        return;
    }
    for (size_t m = 0; m < sizeof(delivery_metrics) / sizeof(*delivery_metrics); m++) {
        size_t count = enter_counted(w, sources, delivery_metrics[m].name)
                           ? sources->deliveries->n_definitions
                           : 0;
        for (size_t i = 0; i < count && !w->has_stopped; i++) {
            const Weir__Definition *row = sources->deliveries->definitions[i];
            w->metric.subject = (struct history_subject){row->id, delivery_metrics[m].detail};
            w->has_stopped = set_dimension(w, 0, "DeliveryStreamName", row->name) &&
                             !w->visit(&w->metric, w->context);
        }
    }
}

/* OF_STREAM or OF_QUEUE for a mapping with a MetricsConfig, else 0. */
static unsigned metered_source(const Weir__Definition *row)
{
    static const char of_queue[] = "arn:aws:sqs:";
    AUTO(arena_release) struct arena arena = {0};
    const struct node *body = NULL;
    if (node_parse(&arena, bytes_of(row->body.data, row->body.len), JSON_DEPTH_MAX, &body,
                   &(struct error){0}) != STATUS_OK) {
        return 0;
    }
    const struct node *mapping = node_get(body, "mapping"),
                      *arn = node_get(mapping, "EventSourceArn");
    if (arn == NULL || node_get(mapping, "MetricsConfig") == NULL) {
        return 0;
    }
    return arn->text.size > strlen(of_queue) &&
                   memcmp(arn->text.data, of_queue, strlen(of_queue)) == 0
               ? OF_QUEUE
               : OF_STREAM;
}

static void visit_mappings(struct walk *w, struct metric_sources *sources)
{
    struct bytes name;
    if (!enter_namespace(w, lambda_namespace, "EventSourceMappingUUID", &name)) {
        return;
    }
    for (size_t m = 0; m < sizeof(mapping_metrics) / sizeof(*mapping_metrics); m++) {
        size_t count = enter_counted(w, sources, mapping_metrics[m].name)
                           ? sources->deliveries->n_definitions
                           : 0;
        for (size_t i = 0; i < count && !w->has_stopped; i++) {
            const Weir__Definition *row = sources->deliveries->definitions[i];
            const char *dot = strchr(row->name, '.'); /* "mapping.UUID" */
            w->metric.subject = (struct history_subject){row->id, mapping_metrics[m].detail};
            w->has_stopped = dot != NULL &&
                             set_dimension(w, 0, "EventSourceMappingUUID", dot + 1) &&
                             (metered_source(row) & mapping_metrics[m].sources) != 0 &&
                             !w->visit(&w->metric, w->context);
        }
    }
}

const Weir__DefinitionReply metric_unknown_deliveries = WEIR__DEFINITION_REPLY__INIT;

static void on_optional_deliveries(struct gateway_request *r, enum status status, const char *text,
                                   const void *reply)
{
    const struct cloudwatch_request *request = r->state;
    (void)text;
    request->on_deliveries(r, status == STATUS_OK ? reply : &metric_unknown_deliveries);
}

void metric_fetch_deliveries(struct gateway_request *r, bool are_needed, gateway_reply *on_reply)
{
    enum { OPTIONAL_WAIT_MS = 2000 };
    struct {
        Weir__DefinitionControl control;
        Weir__Definition definition;
    } *list = gateway_take(r, sizeof(*list));
    if (list == NULL) {
        return;
    }
    gateway_begin_definition(r, &list->control, &list->definition, DEFINITION_ACTION(LIST),
                             SPEC_KIND, "");
    list->control.bodies = true;
    if (are_needed) {
        gateway_ask_controller(r, RPC_DEFINITION_CONTROL, &list->control.base, on_reply);
        return;
    }
    ((struct cloudwatch_request *)r->state)->on_deliveries = on_reply;
    r->deadline_ms = min_u64(r->deadline_ms, gateway_now_ms(r->gateway) + OPTIONAL_WAIT_MS);
    gateway_try_controller(r, RPC_DEFINITION_CONTROL, &list->control.base, on_optional_deliveries);
}

static void walk(struct metric_sources *sources, struct walk w)
{
    const struct gateway_options *broker = sources->request->options;
    w.request = sources->request;
    const struct value *filter = w.filter;
    for (uint32_t id = 0; id < HISTORY_METRICS; id++) {
        w.is_wanted[id] = admits(filter, "MetricName", history_definitions[id].name);
    }
    uint32_t streams =
        admits(filter, "Namespace", kinesis_namespace) ? route_stream_count(broker->route) : 0;
    for (uint32_t i = 0; i < streams && !w.has_stopped; i++) {
        visit_stream(&w, route_stream_at(broker->route, i));
    }
    visit_queues(&w, broker->catalog);
    visit_topics(&w, broker->catalog);
    visit_deliveries(&w, sources);
    visit_mappings(&w, sources);
}

void metric_each(struct metric_sources *sources, const struct value *filter, metric_visitor *visit,
                 void *context)
{
    walk(sources,
         (struct walk){.filter = filter, .visit = visit, .context = context, .is_listing = true});
}

static bool take_first(const struct metric *metric, void *out)
{
    *(struct metric *)out = *metric;
    return false;
}

bool metric_find(struct metric_sources *sources, const struct value *of, struct metric *out)
{
    *out = (struct metric){0};
    /* The one with the fewest dimensions comes first. */
    walk(sources, (struct walk){.filter = of, .visit = take_first, .context = out});
    return out->name != NULL && out->dimension_count == value_count(value_get(of, "Dimensions"));
}
