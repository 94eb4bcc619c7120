/* Amazon Kinesis Data Streams: any broker serves any operation.
 *
 *     dispatch.c   from a request to a validated operation, in the order of AWS
 *     answer.c     responses in JSON or CBOR
 *     stream.c     which stream and which shard a request means
 *     control.c    changes at the active controller, and waiting until our metadata show them
 *     the others   operations (the table in kinesis.c follows from lib/aws/api.def) */
#pragma once

#include "broker/gateway/service.h"

extern const struct gateway_service kinesis_service;
