/* The internal streams in which deliveries store their functions' results. Each has one shard. They
 * count against no quota, and their source stands for them among the users of a key. */
#pragma once

#include <stdbool.h>
#include <string.h>

#define RESULTS_STREAM_PREFIX "_weir_results_"

static inline bool stream_is_of_results(const char *name)
{
    return strncmp(name, RESULTS_STREAM_PREFIX, sizeof(RESULTS_STREAM_PREFIX) - 1) == 0;
}
