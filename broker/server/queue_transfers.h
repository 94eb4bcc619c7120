/* QUEUE_TRANSFER: a worker copies messages of a topic into a queue. This finds the queue, asks its
 * policy, and passes the messages to the front. The loop's thread only. */
#pragma once

#include "broker/server/queue_calls.h"

/* False: it is another method, and the call is untouched. */
bool queue_transfers_called(const struct queue_calls *calls, struct session_call *call);
