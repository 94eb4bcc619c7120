/* Whether the brokers' ports for AWS's and Kafka's clients accept connections from this machine. Blocks; any thread. */
#pragma once

#include "apps/status/finding.h"
#include "apps/status/processes.h"
#include "base/status.h"

/* Connects to the ports that the brokers' summaries name, all at once, and sends nothing. A port is
 * a finding if another broker accepts connections for the same scheme. False: none does for some
 * scheme, so this machine may be outside the clients' network. */
bool aws_ports_check(struct judge *judge, const struct processes *processes, uint32_t timeout_ms);

/* The same for a drill, and with Kafka's advertised addresses. IO: a port fails while another broker's
 * of its kind accepts connections. UNAVAILABLE: all of some kind fail. */
NODISCARD enum status client_ports_try(const struct processes *processes, uint32_t timeout_ms,
                                       struct error *error);
