/* What `weirctl iam check` reads beside IAM's rows: the policies of streams, consumers, queues and
 * topics, and the deliveries that use more of a target than an operator may have meant. */
#pragma once

#include "controller/gateway/iam/iam.h"

/* For struct iam_call. What `visit` gets lives until it returns. The loop's thread only. */
void stored_grants_each(void *controller, iam_stored_fn *visit, void *context);
