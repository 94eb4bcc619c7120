/* Where an archive is within its target, as people type it. */
#pragma once

#include "base/status.h"
#include "lib/archive/row.h"

enum { ARCHIVE_BUCKET_BYTES = 256 };

struct archive_location {
    char bucket[ARCHIVE_BUCKET_BYTES];
    char prefix[ARCHIVE_PREFIX_MAX + 1]; /* without a slash at either end */
};

/* From the options --bucket and --prefix: "weir" and "/prod/eu/", or "s3://weir/prod/eu". NULL: it is
 * not given. INVALID with a sentence. */
NODISCARD enum status archive_location_read(const char *bucket, const char *prefix,
                                            struct archive_location *out, struct error *error);
