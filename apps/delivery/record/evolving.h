/* lib/record/evolve.h for a definition and its groups. Pure. */
#pragma once

#include "apps/delivery/record/bundle.h"
#include "lib/record/evolve.h"

/* It borrows from the arguments. */
struct evolve_rules evolving_rules(const struct spec *spec, enum evolve_target target,
                                   struct bytes keys[SPEC_UNIQUE_KEYS_MAX]);
/* The step with the schemas of the group's records. `schemas` gets them for debezium_sql_type(), and may be
 * NULL. NO_MEMORY. */
NODISCARD enum status evolving_follow_group(struct evolution *evolution, const struct group *group,
                                            struct buf *schemas);
/* The step with values, for all records of the group. NO_MEMORY. */
NODISCARD enum status evolving_see_group(struct evolution *evolution, const struct group *group);
