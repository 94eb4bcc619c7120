/* Workloads of weir_bench_paths. */
#pragma once

#include <stdint.h>

/* Groups 3,000 small records into the batches and appends of a stream, which is one of `streams`. */
void put_into_shards(uint32_t streams, uint32_t shards);

/* Looks up and stores the tokens of 3,000 single puts, as their leader does. */
void remember_calls(void);
