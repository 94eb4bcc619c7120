/* Topics that are created because a client asks for them. The loop's thread only. */
#pragma once

#include "broker/kafka/part.h"

/* For a name in Metadata that is no topic, if the request allows its creation. Returns the error for
 * that name at once, which is LEADER_NOT_AVAILABLE while the topic is being made. A stream that exists
 * is never switched on. It may hold the request, but does not use its `state`. */
enum kafka_error kafka_topics_auto_create(struct kafka_request *r, const char *name);
