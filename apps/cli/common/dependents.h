/* Which of a cluster's resources would stop working without which other one. The commands that
 * delete, their dialogs in the console, and `apply --prune` all ask here. Blocks; main thread only. */
#pragma once

#include "apps/cli/common/program.h"

/* The kinds are "stream", "queue", "topic", "target", "delivery", "SQL application", "application"
 * and "subscription". A subscription has the name of its topic. */
struct resource_name {
    const char *kind, *name;
};

/* The names are borrowed during the call. A pair may come more than once. */
typedef void dependent_fn(void *context, struct resource_name dependent,
                          struct resource_name needed);

/* Visits the pairs whose needed resource is of this kind, as far as the caller may see them. False:
 * there may be others, because a list could not be read, or subscriptions fill over 200 pages. */
bool dependents_visit(const struct program *program, const char *kind, dependent_fn *visit,
                      void *context);
