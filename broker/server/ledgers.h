/* Ledgers, and the relays of FIFO topics, within the broker. Private to the folder. */
#pragma once

#include "broker/ledgers/ledgers.h"
#include "broker/relay/relay.h"

struct server;

/* After the shards, the router and the catalog. INVALID: the configuration. IO, NO_MEMORY. */
NODISCARD enum status server_open_ledgers(struct server *s, struct error *error);
