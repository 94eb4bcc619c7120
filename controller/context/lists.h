/* lib/access/lists.h for the caller of a request. Only users may not see all. */
#pragma once

#include "controller/context/rights.h"

bool rights_list_all(struct controller *c, const struct session_call *call, enum access_rule rule);
bool rights_list_one(struct controller *c, const struct session_call *call,
                     struct access_resource resource);
