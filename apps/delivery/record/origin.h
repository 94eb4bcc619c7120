/* A record's details while it is in a window. A definition with metadata columns, or one that shows
 * details to its function, keeps them in the bundle, where each item of the record finds them. An error
 * object has the same bytes, so that a redrive gives the record its details again. Pure. */
#pragma once

#include "apps/delivery/record/bundle.h"
#include "lib/delivery/spec/metadata.h"

/* Keeps the details and the readable key (struct metadata_values), and sets item->origin_at.
 * NO_MEMORY. */
NODISCARD enum status origin_keep(const struct weir_record_details *details, struct bytes key,
                                  struct bundle *bundle, struct item *item);
/* The same for the result of origin_of(), which may be empty. */
NODISCARD enum status origin_restore(struct bytes origin, struct bundle *bundle, struct item *item);

/* The item's part of bundle.origins. Empty: it has none. */
struct bytes origin_of(struct bytes origins, const struct item *item);
/* `out` borrows from `origin`, and its arrival_ms is 0. False: it is empty or malformed. */
bool origin_read(struct bytes origin, struct metadata_values *out);
