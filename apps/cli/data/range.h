/* Which part of a stream a command reads: --from, --until and --shard. */
#pragma once

#include <weir/reader.h>

#include "apps/cli/common/place.h"
#include "apps/cli/common/program.h"

struct range_places {
    struct read_place from, until;
};

struct range_room {
    struct range_places places;
    struct place_in_shard from, until; /* the sequence numbers of offsets */
};

/* Sets the start and end in `options`, which borrow from `program` and `room`. If they name one
 * shard, it sets *out_shard and *out_one_shard, which must be false before. Returns the exit code. */
int range_read(const struct program *program, const char *stream, struct range_room *room,
               struct weir_reader_options *options, uint32_t *out_shard, bool *out_one_shard);

/* Whether a record that was read with those options is a user record outside the range. */
bool range_excludes(const struct range_room *room, const struct weir_read_record *record);
