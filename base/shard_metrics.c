#include "base/shard_metrics.h"

const char *const shard_metric_names[SHARD_METRICS] = {"IncomingBytes",
                                                       "IncomingRecords",
                                                       "OutgoingBytes",
                                                       "OutgoingRecords",
                                                       "WriteProvisionedThroughputExceeded",
                                                       "ReadProvisionedThroughputExceeded",
                                                       "IteratorAgeMilliseconds"};

uint32_t shard_metric_bits(struct bytes name)
{
    for (uint32_t i = 0; i < SHARD_METRICS; i++) {
        if (bytes_equal(name, bytes_of_string(shard_metric_names[i]))) {
            return 1U << i;
        }
    }
    return bytes_equal(name, bytes_of_string("ALL")) ? (1U << SHARD_METRICS) - 1 : 0;
}
