/* Kafka's groups at the active controller. The loop's thread only, and only
 * while the controller is active. */
#pragma once

#include "controller/context/calls.h"
#include "controller/core/coordinator/coordinator.h"

struct metrics;
/* It need not hold a group that has members. NULL: there is none. */
const struct coordinator *kafka_groups_core(const struct controller *c);
