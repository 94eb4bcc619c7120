/* A stream keeps the marks of an output that was removed, renamed or moved. If that returns, they prevent
 * repeats, but would also hide new rows with earlier times. So `handover.retired` lists the latest such
 * outputs, each with its clock and the generation under which it may return. Pure. */
#pragma once

#include "apps/analytics/live/comparison.h"

/* For an output of the new plan whose name or stream is not the old one's, and its pair. */
uint32_t retired_generation(const struct comparison *c, const struct handover *old, size_t output,
                            const struct output_pair *p);

/* Whether the rebuild of an output that is added again could hold records whose results it has written. */
bool retired_is_behind(const struct comparison *c, const struct plan_diff *diff, size_t output,
                       const struct output_pair *p);

/* The list after the update, in the new plan's arena. Without memory, that arena has failed. */
struct bytes retired_update(const struct comparison *c, const struct handover *old);
