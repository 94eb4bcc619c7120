/* A policy can name a queue over a stream as "queue/ID" or as "queue/STREAM/NAME". Pure. */
#pragma once

#include "lib/iam/rights/rights.h"

/* `request` is about the ARN with the ID. It gets `named`, the other ARN, if that may change its decision.
 * Otherwise the decision can come from the cache. */
void access_add_queue_name(struct rights *rights, struct rights_request *request,
                           const char *named);
