/* Names of queues and topics, and where they stand in URLs and ARNs. Pure. */
#pragma once

#include "base/bytes.h"

enum { SQS_NAME_MAX = 80, SNS_NAME_MAX = 256 };

/* 1 to 80 of A-Z a-z 0-9 _ -: the id of a batch entry, or the label of a permission. */
bool sqs_is_id(struct bytes text);
/* The same, or that with ".fifo" within the 80. */
bool sqs_is_queue_name(struct bytes name);
bool sns_is_topic_name(struct bytes name);
bool sqs_is_fifo_name(struct bytes name);
/* A host name or an IP address, with or without a port. */
bool sqs_is_host(struct bytes host);

/* These return a part of their input: a valid name, or nothing if it names no queue of `account`
 * (NULL: any). */

/* SCHEME://HOST/ACCOUNT/NAME, its path alone, or NAME. The host is ignored. ACCOUNT may be left out,
 * or be "queue" as in the URLs of ElasticMQ. */
struct bytes sqs_name_in_url(struct bytes url, const char *account);
/* `region` NULL: any. */
struct bytes sqs_name_in_arn(struct bytes arn, const char *region, const char *account);

/* What follows arn:aws:SERVICE:REGION:ACCOUNT:, or nothing if `arn` does not begin so. `region` and
 * `account` may be NULL for any. */
struct bytes arn_resource(struct bytes arn, const char *service, const char *region,
                          const char *account);
