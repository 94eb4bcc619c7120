#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Produces 3,000 records of 1 KiB, and fetches each 100 when they are committed. `batch_records`
 * divides 100. */
void produce_and_fetch(uint32_t batch_records, bool uses_append_time);
