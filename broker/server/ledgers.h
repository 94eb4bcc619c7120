/* The ledgers within the broker: what they need of the rest. Private to the folder. */
#pragma once

#include "broker/ledgers/ledgers.h"

struct server;

/* After the shards, the router and the catalog. INVALID: the configuration. IO, NO_MEMORY. */
NODISCARD enum status server_open_ledgers(struct server *s, struct error *error);
