/* Which queues and topics a list has. Its own action, such as sqs:ListQueues, shows all of them, as in
 * AWS. weir:DescribeStatus also meets its rule, but shows only those that the caller may describe.
 * Pure, as access.h. */
#pragma once

#include "lib/access/access.h"

/* Whether the caller has the action of the list `rule` itself. */
bool access_lists_all(const struct access_caller *caller, enum access_rule rule);
/* Otherwise: whether the list has this queue, of either kind, or this topic. */
bool access_lists_one(const struct access_caller *caller, struct access_resource resource);
