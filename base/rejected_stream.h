/* The internal streams that hold the records which flows could not use (docs/internals/rejected.md).
 * Each has one shard, and its name ends with its id. They count against no quota. */
#pragma once

#include <stdbool.h>
#include <string.h>

#define REJECTED_STREAM_PREFIX "_weir_rejected_"

static inline bool stream_is_of_rejected(const char *name)
{
    return strncmp(name, REJECTED_STREAM_PREFIX, sizeof(REJECTED_STREAM_PREFIX) - 1) == 0;
}
