/* Which part of a stream a command reads: --from, --until and --shard. */
#pragma once

#include <weir/reader.h>

#include "apps/cli/common/program.h"

/* Sets the start and end in `options`, which borrow from `program`. If they name one shard, it sets
 * *out_shard and *out_one_shard, which must be false before. INVALID with a sentence. */
NODISCARD enum status range_read(const struct program *program, struct weir_reader_options *options,
                                 uint32_t *out_shard, bool *out_one_shard, struct error *error);
