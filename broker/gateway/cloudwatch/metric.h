/* The metrics that exist, under CloudWatch's names. They follow from the metadata: every stream,
 * queue, topic and delivery has its metrics from its creation on, with or without samples.
 * Private to this folder. */
#pragma once

#include "broker/gateway/controller_call.h"
#include "broker/gateway/gateway.h"
#include "broker/stream/history/history.h"
#include "lib/aws/value.h"
#include "proto/schema/definition.pb-c.h"

enum { METRIC_DIMENSIONS_MAX = 2, METRIC_VALUE_MAX = 256 /* a topic's name */ };

/* It borrows nothing from the metadata. */
struct metric {
    uint32_t id; /* enum history_metric, or FLOW_HISTORY_METRIC */
    struct history_subject subject;
    uint64_t created_ms; /* of its resource */
    const char *name_space, *name, *unit;
    uint32_t dimension_count;
    struct metric_dimension {
        const char *name;
        char value[METRIC_VALUE_MAX + 1];
    } dimensions[METRIC_DIMENSIONS_MAX];
};

/* Where resources are looked up. Only the controllers know the deliveries. */
struct metric_sources {
    struct gateway_request *request;
    const Weir__DefinitionReply *deliveries; /* NULL: they are not fetched */
    bool lacks_deliveries;                   /* set by a lookup that would have needed them */
    bool needs_deliveries;                   /* and by one that can find nothing else */
};

/* The reply is for metric_sources.deliveries. If they are needed, a failure ends the request. Else it
 * waits only briefly for a controller, and the reply to a failure is &metric_unknown_deliveries. */
void metric_fetch_deliveries(struct gateway_request *r, bool are_needed, gateway_reply *on_reply);
extern const Weir__DefinitionReply metric_unknown_deliveries;

/* Returns false to stop. */
typedef bool metric_visitor(const struct metric *metric, void *context);

/* Visits the metrics that have the Namespace, MetricName and Dimensions of `filter`, as ListMetrics
 * takes them, in an order that stays while the metadata do. `filter` may be NULL. It leaves out
 * consumers that the caller may not list. */
void metric_each(struct metric_sources *sources, const struct value *filter, metric_visitor *visit,
                 void *context);

/* The metric with exactly the Namespace, MetricName and Dimensions of `of`. False: there is none. */
bool metric_find(struct metric_sources *sources, const struct value *of, struct metric *out);

bool metric_namespace_is_kept(struct bytes name_space);

/* NULL: it has no dimension of this name. */
const char *metric_dimension(const struct metric *metric, struct bytes name);
