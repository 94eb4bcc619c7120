/* What is needed to tell how far the members of a consumer group are behind. Pure; any thread. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

/* The records from one of Kafka's offsets up to another. A forced recovery skips 2^40 offsets, which
 * are not counted. From an offset whose record was lost in it, the result is too low. */
static inline uint64_t kafka_records_between(uint64_t offset, uint64_t next)
{
    const uint64_t jump = UINT64_C(1) << 40;
    uint64_t rest = next > offset ? (next - offset) % jump : 0;
    return rest < jump / 2 ? rest : 0;
}

/* Calls `visit` for each partition that the assignment of a member names, in a group of the protocol
 * type "consumer". `topic` is borrowed from it. An empty one names none. False: it is malformed, and
 * some may have been visited. */
bool kafka_assignment_each(struct bytes assignment,
                           void (*visit)(struct bytes topic, uint32_t partition, void *context),
                           void *context);
