/* The keys of a map's cell. Pure. */
#pragma once

#include "lib/record/cells.h"

/* Of equal keys the last one stays, as in JSON: DuckDB rejects a file whose map has a key twice. NO_MEMORY. */
NODISCARD enum status map_drop_repeated_keys(const struct column *column, struct cell *map,
                                             struct arena *arena);
