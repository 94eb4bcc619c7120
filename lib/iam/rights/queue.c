#include "lib/iam/rights/queue.h"

#include <inttypes.h>
#include <stdio.h>

void rights_queue_arn(const Weir__QueueRow *row, const char *account, const char *region,
                      char out[RIGHTS_ARN_BYTES])
{
    if (row->kind == WEIR__QUEUE_ROW__KIND__STREAM) {
        (void)snprintf(out, RIGHTS_ARN_BYTES, "arn:aws:kinesis:%s:%s:queue/%016" PRIx64, region,
                       account, row->id);
    } else {
        (void)snprintf(out, RIGHTS_ARN_BYTES, "arn:aws:sqs:%s:%s:%s", region, account, row->name);
    }
}

void rights_add_queue(struct rights_request *request, const Weir__QueueRow *row)
{
    request->resource_tags = row->tags;
    request->resource_tag_count = row->n_tags;
    rights_add_policy(request, 0, row->settings->policy, true);
}

void rights_add_topic(struct rights_request *request, const Weir__TopicRow *row)
{
    request->resource_tags = row->tags;
    request->resource_tag_count = row->n_tags;
    rights_add_policy(request, 0, row->settings->policy, true);
}
