/* To whom a resource's use is charged now. The rows have no amounts, and borrow their texts from the
 * arguments. `settings` may be NULL. Pure. */
#pragma once

#include "lib/usage/usage.h"
#include "proto/schema/metadata.pb-c.h"

Weir__UsageRow usage_owner(const Weir__ClusterSettings *settings, Weir__UsageRow__Kind kind,
                           const char *name, Weir__Tag *const *tags, size_t tag_count);

/* Of a resource whose team is known; `team` may be NULL. */
Weir__UsageRow usage_owned_row(Weir__UsageRow__Kind kind, const char *name, const Weir__Team *team);

/* The own stream of a Firehose stream is charged to that delivery. False: Weir keeps this stream for
 * itself, and nobody is charged for its puts and reads. */
bool usage_owner_of_stream(const Weir__ClusterSettings *settings, const char *name,
                           const Weir__StreamAttributes *attributes, Weir__UsageRow *out);
