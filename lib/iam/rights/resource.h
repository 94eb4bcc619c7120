/* The streams that are reserved for workers. Pure. */
#pragma once

#include "lib/iam/rights/rights.h"

/* Clients create this one, but only workers put into it. */
#define RIGHTS_SQL_SLOTS "_weir_sql"

/* Whether a stream holds rows, state or positions of SQL applications, or results of deliveries.
 * No policy allows anything on it, because they come from other streams.
 * Workers and the account's root can use it. */
bool rights_stream_is_reserved(const char *name);
/* The same for the resource of a request by anybody but the root. */
bool rights_request_is_reserved(const struct rights_request *request);
