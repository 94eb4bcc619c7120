/* For Weir's own workers: a handle on another cluster than their own. */
#pragma once

#include <weir/identity.h>

#include "proto/net/net.h"

/* As weir_client_open_as(), but it dials only the addresses that `filter` allows, and the program's
 * cluster_guard does not apply. The filter's context is borrowed until the handle is closed. */
NODISCARD enum weir_status client_open_foreign(const struct weir_options *options,
                                               const struct weir_credentials *credentials,
                                               struct net_dial_filter filter,
                                               struct weir_client **out, struct weir_error *error);
