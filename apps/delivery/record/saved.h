/* A bundle as bytes, for another attempt at the same records. Groups keep their order; GROUP_PASSING is
 * saved without its records. A change of the layout needs a new format of the window's note. Pure. */
#pragma once

#include "apps/delivery/record/bundle.h"

/* Both transfer exactly so many bytes, or return false. */
typedef bool bundle_write_fn(void *context, struct bytes bytes);
typedef bool bundle_read_fn(void *context, void *out, size_t size);

/* False: `write` has failed. */
bool bundle_save(const struct bundle *bundle, bundle_write_fn *write, void *context);
/* *out is empty before, and the caller releases it in any case. CORRUPT, also if `read` fails; NO_MEMORY. */
NODISCARD enum status bundle_load(bundle_read_fn *read, void *context, struct bundle *out);
