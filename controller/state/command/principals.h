/* A principal in a policy means one user or role, and not whoever has its name later
 * (docs/decisions/0082-principals-and-least-privilege.md). Private to this folder. */
#pragma once

#include "controller/state/command/command.h"

/* Before `row` is stored. If it deletes a user or role, the policies that grant it anything get its
 * unique ID in place of its ARN, and its grants on keys end. If it has a new path, they get its new ARN.
 * The caller stores `settings`. */
void principals_follow(struct db *db, Weir__ClusterSettings *settings, const Weir__RightsRow *row,
                       struct db_result *result);
