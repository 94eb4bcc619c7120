/* The kinds of resources, and their ARNs. Pure. */
#pragma once

#include "base/arena.h"
#include "proto/schema/queue_rows.pb-c.h"

/* With what follows "arn:aws:". REGION:ACCOUNT is left out. */
enum arn_kind {
    ARN_CLUSTER,      /* no ARN, but "*" */
    ARN_STREAM,       /* kinesis:stream/NAME */
    ARN_CONSUMER,     /* kinesis:stream/STREAM/consumer/NAME:TIME */
    ARN_STREAM_QUEUE, /* kinesis:queue/ID */
    ARN_CHANNEL,      /* kinesis:channel/ID */
    ARN_QUEUE,        /* sqs:NAME */
    ARN_TOPIC,        /* sns:NAME */
    ARN_TABLE,        /* dynamodb:table/NAME */
    ARN_DELIVERY,     /* firehose:deliverystream/NAME */
    ARN_SQL,          /* kinesisanalytics:application/NAME */
    ARN_FUNCTION,     /* lambda:function:NAME */
    ARN_MAPPING,      /* lambda:event-source-mapping:UUID */
    ARN_GROUP,        /* kafka:group/NAME */
    ARN_APPLICATION,  /* weir:application/NAME */
    ARN_TARGET,       /* weir:target/NAME */
    ARN_SCHEMA,       /* weir:schema/NAME */
    ARN_TEAM,         /* weir:team/NAME */
    ARN_WEIR,         /* weir:NAME, such as "broker/broker-1". Only audit records have these */
    ARN_KEY,          /* kms:key/ID */
    ARN_KMS,          /* kms:NAME, where NAME is "key/ID" or "alias/NAME" */
    ARN_ROLE,         /* iam:role/NAME, without a region */
    ARN_IAM,          /* iam:NAME, without a region; NAME is like "user/team/ann" */
    ARN_KINDS
};

enum { ARN_BYTES = 768 }; /* holds every valid name; longer ones are cut */

struct arn_scope {
    const char *region, *account;
};

/* These return `out`. */
char *arn_format(struct arn_scope scope, enum arn_kind kind, const char *name, char out[ARN_BYTES]);
char *arn_of_queue(struct arn_scope scope, const Weir__QueueRow *row, char out[ARN_BYTES]);
char *arn_of_consumer(struct arn_scope scope, const char *stream, const char *name,
                      uint64_t created_s, char out[ARN_BYTES]);

/* The reverse of arn_format(). A consumer gives its stream, and an index its table. Returns
 * ARN_CLUSTER, and an empty name, for "*" and for whatever else is not the ARN of one resource. */
enum arn_kind arn_split(const char *arn, char out_name[ARN_BYTES]);

/* arn_format() into an arena. "" if that has failed. */
const char *arn_new(struct arena *arena, struct arn_scope scope, enum arn_kind kind,
                    const char *name);
