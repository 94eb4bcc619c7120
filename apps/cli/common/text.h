/* Times and sizes as programs print them. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "apps/status/size.h"
#include "base/bytes.h"
#include "base/status.h"

enum { TEXT_TIME_BYTES = 32, TEXT_DURATION_BYTES = 32 };

/* "2026-03-01T12:00:00.123Z" */
void text_time(uint64_t unix_ms, char out[TEXT_TIME_BYTES]);

/* "30s", "1h30m", "4d": the largest unit and the next one, rounded down. */
void text_duration(uint64_t ms, char out[TEXT_DURATION_BYTES]);

/* "24 h", "forever". */
void text_retention(uint32_t hours, char out[TEXT_DURATION_BYTES]);
