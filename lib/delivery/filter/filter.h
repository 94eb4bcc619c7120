/* Which records a delivery from a stream takes: `filter` and `until_ms` of its definition. The filter
 * is an SNS policy for the body (lib/topics/filter.h). Pure; any thread. */
#pragma once

#include "lib/delivery/spec/spec.h"

enum row_verdict {
    ROW_PASSES,
    ROW_LEFT_OUT,
    ROW_NOT_JSON, /* the filter cannot judge it, so it must not be dropped in silence */
};

/* *out is NULL if every row passes; else it is the caller's, for filter_free(). INVALID with the
 * reason; NO_MEMORY. */
NODISCARD enum status spec_compile_filter(const struct spec *spec, struct filter **out,
                                          struct error *error);

/* For a row as it is after decoding, unpacking and splitting, and before a function. It uses
 * spec->row_filter. An empty record is left out. NO_MEMORY. */
NODISCARD enum status spec_judge_row(const struct spec *spec, struct bytes row,
                                     enum row_verdict *out);

static inline bool spec_is_past_end(const struct spec *spec, uint64_t arrival_ms)
{
    return spec->until_ms != 0 && arrival_ms >= spec->until_ms;
}
