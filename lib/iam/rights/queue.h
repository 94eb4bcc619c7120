/* Queues and topics as resources of policies. Pure. */
#pragma once

#include "lib/iam/rights/rights.h"
#include "proto/schema/queue_rows.pb-c.h"
#include "proto/schema/topic.pb-c.h"

/* arn:aws:sqs:REGION:ACCOUNT:NAME. Over a stream: arn:aws:kinesis:REGION:ACCOUNT:queue/ID, with the
 * row's id in 16 hexadecimal digits. */
void rights_queue_arn(const Weir__QueueRow *row, const char *account, const char *region,
                      char out[RIGHTS_ARN_BYTES]);

/* Give a request the row's tags and policy, which it borrows. */
void rights_add_queue(struct rights_request *request, const Weir__QueueRow *row);
void rights_add_topic(struct rights_request *request, const Weir__TopicRow *row);
