/* JSON records into a file of rows: Parquet or ORC. */
#pragma once

#include "apps/delivery/record/bundle.h"
#include "lib/delivery/spec/columns.h"
#include "lib/delivery/spec/spec.h"

const char *convert_extension(const struct spec *spec);

/* Appends the file of all rows, nothing when there are none; and to *failed a line for each record
 * that does not fit, with the reason (failure.h). NO_MEMORY. */
NODISCARD enum status convert(const struct spec *spec, const struct columns *columns,
                              const struct group *group, struct buf *out, struct buf *failed);

/* The cells of the first object in `record`, which is cut off it. INVALID, VALIDATION: it does not
 * fit, with a sentence; it is cut off all the same. NO_MEMORY. */
NODISCARD enum status convert_next(const struct columns *columns, struct bytes *record,
                                   struct arena *arena, struct cell *cells, struct bytes *out_one,
                                   struct error *error);
/* Whether there is another one. */
bool convert_has_more(struct bytes record);
/* The line of one that does not fit. NO_MEMORY. */
NODISCARD enum status convert_fail(struct bytes one, uint64_t arrival_ms, enum status why,
                                   const char *text, struct buf *failed);
