/* How many groups a new data directory gets with `groups-per-dir = auto` (docs/operating/disks.md).
 * Private. */
#pragma once

#include "broker/storage/log/log.h"

/* How many of `wanted` groups the disk of a new directory is large and fast enough for: at least 1.
 * If `wanted` is above 1, it creates the directory, and blocks for a few syncs of a temporary file. */
uint32_t fit_to_disk(const struct disk *files, const char *dir, const struct store_options *options,
                     uint32_t wanted);
