/* ListMetrics. Its token is the number of metrics on the pages before. */
#include <inttypes.h>

#include "broker/gateway/cloudwatch/metric.h"
#include "broker/gateway/cloudwatch/private.h"

enum { PAGE_METRICS = 500 };

struct listing {
    struct gateway_request *r;
    struct value *output, *metrics, *accounts;
    uint64_t first, seen;
};

static bool add_metric(const struct metric *metric, void *context)
{
    struct listing *l = context;
    struct arena *arena = &l->r->arena;
    if (l->seen == l->first + PAGE_METRICS) {
        value_add_format(arena, l->output, "NextToken", "%" PRIu64, l->seen);
        return false;
    }
    if (l->seen++ < l->first) {
        return true;
    }
    struct value *item = value_add_struct(arena, l->metrics, NULL);
    value_add_text(arena, item, "Namespace", metric->name_space);
    value_add_text(arena, item, "MetricName", metric->name);
    struct value *dimensions = value_add_list(arena, item, "Dimensions");
    for (uint32_t i = 0; i < metric->dimension_count; i++) {
        struct value *dimension = value_add_struct(arena, dimensions, NULL);
        value_add_text(arena, dimension, "Name", metric->dimensions[i].name);
        value_add_text(arena, dimension, "Value", metric->dimensions[i].value);
    }
    value_add_text(arena, l->accounts, NULL, gateway_account(l->r->gateway));
    return true;
}

static void list_metrics(struct gateway_request *r, const void *deliveries)
{
    struct metric_sources sources = {.request = r, .deliveries = deliveries};
    struct listing l = {.r = r, .output = value_new(&r->arena, VALUE_STRUCT)};
    struct aws_fault fault = cloudwatch_invalid(bytes_of_string(
        "The parameter RecentlyActive is not supported: metrics are listed with or without samples."));
    if (value_has(r->input, "RecentlyActive") || !cloudwatch_read_token(r, &l.first, &fault)) {
        gateway_reject_fault(r, &fault);
        return;
    }
    l.metrics = value_add_list(&r->arena, l.output, "Metrics");
    if (value_bool(r->input, "IncludeLinkedAccounts", false)) {
        l.accounts = value_add_list(&r->arena, l.output, "OwningAccounts");
    }
    if (!value_has(r->input, "OwningAccount") ||
        value_is(r->input, "OwningAccount", gateway_account(r->gateway))) {
        metric_each(&sources, r->input, add_metric, &l);
    }
    if (sources.lacks_deliveries) {
        bool has_listed_some = l.first > l.seen; /* on an earlier page */
        metric_fetch_deliveries(r, sources.needs_deliveries || has_listed_some, list_metrics);
    } else {
        cloudwatch_respond(r, l.output);
    }
}

void cloudwatch_list_metrics(struct gateway_request *r)
{
    list_metrics(r, NULL);
}
