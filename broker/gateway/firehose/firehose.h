/* Amazon Data Firehose's interface: delivery streams are definitions of deliveries, and a stream
 * `firehose.NAME` for those that records are put into. This part talks to controllers and to the
 * leaders of shards, never to a destination: that is what weir-delivery does.
 *
 * One home thread, that of the loop. */
#pragma once

#include "broker/gateway/service.h"

extern const struct gateway_service firehose_service;
