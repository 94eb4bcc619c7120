/* The SCRAM verifiers of access keys, for brokers that serve Kafka's clients. Deriving one takes
 * milliseconds, and a thousand keys would stop the loop for seconds. So one other thread derives
 * them, and they are kept in memory until the brokers ask again.
 *
 * Thread: the controller's. */
#pragma once

#include "controller/context/context.h"

/* Whether some are being derived. Meanwhile they cannot be released. */
bool verifiers_are_busy(const struct controller *c);
void verifiers_release(struct controller *c);
