/* Times and sizes as programs print them. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"

enum { TEXT_TIME_BYTES = 32, TEXT_SIZE_BYTES = 16 };

/* "2026-03-01T12:00:00.123Z" */
void text_time(uint64_t unix_ms, char out[TEXT_TIME_BYTES]);

/* "17.3 GiB" */
void text_size(uint64_t bytes, char out[TEXT_SIZE_BYTES]);
