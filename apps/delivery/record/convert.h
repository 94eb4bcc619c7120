/* Records into a file of rows: Parquet or ORC. */
#pragma once

#include "apps/delivery/record/bundle.h"
#include "lib/delivery/spec/spec.h"
#include "lib/record/cells.h"
#include "lib/record/notices.h"

const char *convert_extension(const struct spec *spec);

/* Appends the file of all rows, nothing when there are none; and to *failed a line for each record
 * that does not fit, with the reason (failure.h). NO_MEMORY. */
NODISCARD enum status convert(const struct spec *spec, const struct columns *columns,
                              const struct group *group, struct buf *out, struct buf *failed);

/* The same, and adds the members without a column to *unmatched, and new siblings to *notices. */
NODISCARD enum status convert_counting(const struct spec *spec, const struct columns *columns,
                                       const struct group *group, struct buf *out,
                                       struct buf *failed, struct unmatched *unmatched,
                                       struct column_notices *notices);

/* Appends the line for a part of a record that row_read() has rejected with `why`. NO_MEMORY. */
NODISCARD enum status convert_fail(struct bytes one, const struct item *item, enum status why,
                                   const char *text, struct buf *failed);
