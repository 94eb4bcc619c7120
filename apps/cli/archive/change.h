/* The options of `archive set`. */
#pragma once

#include "apps/cli/common/values.h"
#include "lib/archive/location.h"
#include "proto/schema/archive.pb-c.h"

/* Sets the target, bucket, prefix and times. Those that are not given are 0 or empty. The texts are
 * borrowed from the command line and from `location`. */
void archive_read_settings(struct values *values, struct archive_location *location,
                           Weir__ArchiveSettings *out);
