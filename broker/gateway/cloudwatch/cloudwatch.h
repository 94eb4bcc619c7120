/* Metrics that clients send to CloudWatch: PutMetricData in each of its wire forms, shown on the page
 * /metrics/clients of the broker that got them. Nothing of it is stored.
 *
 * One home thread, that of the loop. */
#pragma once

#include "broker/gateway/service.h"

extern const struct gateway_service cloudwatch_service;
