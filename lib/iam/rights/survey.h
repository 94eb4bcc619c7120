/* Questions about the rights as a whole, and not about one request. On their thread. */
#pragma once

#include "lib/iam/rights/rights.h"

#define RIGHTS_LEAST_PRIVILEGE "least-privilege" /* a row of the kind SETTING */

/* Whether every action needs an Allow. False only until the upgrade from release 1.3 is finished. */
bool rights_have_least_privilege(const struct rights *rights);

/* Of the policies of a user, group or role of these rights, within its permissions boundary. One whose
 * policies cannot be read is allowed nothing. */
struct iam_extents rights_extents(struct rights *rights, const Weir__RightsRow *row,
                                  const char *action);
/* How far its permissions boundary allows an action; everywhere if it has none. */
enum iam_extent rights_boundary_extent(struct rights *rights, const Weir__RightsRow *row,
                                       const char *action);
