#include "apps/status/unseen.h"

#define KIND(name) (1U << FLOW_KIND(name))

static const struct {
    uint32_t kinds;
    const char *text;
} parts[UNSEEN_PARTS] = {
    [UNSEEN_APPLICATIONS] =
        {KIND(APP) | KIND(KCL),
         "some applications were not checked: that needs weir:DescribeApplication and kinesis:DescribeStream on *"},
    [UNSEEN_KAFKA_GROUPS] =
        {KIND(KAFKA),
         "some Kafka groups were not checked: that needs kafka-cluster:DescribeGroup and kinesis:DescribeStream on *"},
    [UNSEEN_DELIVERIES] =
        {KIND(DELIVERY),
         "some deliveries were not checked: that needs firehose:DescribeDeliveryStream on *"},
    [UNSEEN_SQL] =
        {KIND(SQL),
         "some SQL applications were not checked: that needs kinesisanalytics:DescribeApplication on *"},
    [UNSEEN_TOPICS] =
        {KIND(TOPICS) | KIND(SUBSCRIPTION) | KIND(FIFO_TOPIC),
         "some topics were not checked: that needs sns:ListSubscriptionsByTopic on *"},
    [UNSEEN_QUEUES] =
        {KIND(QUEUE) | KIND(DEAD_LETTERS) | KIND(REDRIVE),
         "some queues were not checked: that needs sqs:GetQueueAttributes and kinesis:DescribeQueue on *"},
    [UNSEEN_STREAMS] =
        {KIND(ARCHIVE),
         "the uploads and keys of some streams were not checked: that needs kinesis:DescribeStream on *"},
    [UNSEEN_OTHER] =
        {KIND(LEDGER) | KIND(WORKER),
         "some of the cluster's own work was not checked: an admin certificate shows all of it"},
};

bool unseen_has(const Weir__Flows *flows, enum unseen_part part)
{
    return flows != NULL && (flows->hidden_kinds & parts[part].kinds) != 0;
}

bool unseen_has_any(const Weir__Flows *flows)
{
    return flows != NULL && flows->hidden_kinds != 0;
}

const char *unseen_text(enum unseen_part part)
{
    return parts[part].text;
}
