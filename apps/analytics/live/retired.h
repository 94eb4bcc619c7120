/* A stream keeps the marks of an output that was removed, renamed or moved. If that returns, they prevent
 * repeats, but would also hide new rows with earlier times. So `handover.retired` lists the latest such
 * outputs, each with its clock and the generation under which it may return. It also lists those whose
 * delay has grown. Pure. */
#pragma once

#include "apps/analytics/live/comparison.h"

/* For an output of the new plan whose name or stream is not the old one's, and its pair. */
uint32_t retired_generation(const struct comparison *c, const struct handover *old, size_t output,
                            const struct output_pair *p);

/* Whether the rebuild of an output that is added again could hold records whose results it has written. */
enum retired_risk {
    RETIRED_SAFE,
    RETIRED_IF_ROWS_FAIL, /* other columns are read, so a record that closed a window may be rejected */
    RETIRED_BEHIND,
};
enum retired_risk retired_risk(const struct comparison *c, size_t output,
                               const struct output_pair *p);

/* The list after the update, in the new plan's arena. Without memory, that arena has failed. */
struct bytes retired_update(const struct comparison *c, const struct handover *old);
