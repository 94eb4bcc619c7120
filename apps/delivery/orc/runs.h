/* ORC's run-length encodings, version 1: what repeats is written once. Pure. Private to this folder. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

/* Appends; a call begins a run of its own. NO_MEMORY. */
NODISCARD enum status runs_of_bytes(struct bytes bytes, struct buf *out);
/* Numbers that rise or fall by the same step are a run, too. Those without a sign are 0 or more. */
NODISCARD enum status runs_of_numbers(const int64_t *numbers, size_t count, bool has_sign,
                                      struct buf *out);
