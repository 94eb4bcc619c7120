/* The steps in which AWS bills sizes. Pure. */
#pragma once

#include <stdint.h>

enum {
    BILLED_MESSAGE_BYTES = 64 * 1024, /* a request of SQS or SNS, or a notification */
    BILLED_RECORD_BYTES = 25 * 1024,  /* a PUT payload unit of Kinesis */
    BILLED_FIREHOSE_BYTES = 5 * 1024,
};

/* How many steps of that size `bytes` have begun; at least one. */
static inline uint64_t billed_steps(uint64_t bytes, uint64_t step_bytes)
{
    return bytes <= step_bytes ? 1 : (bytes - 1) / step_bytes + 1;
}
