/* Which call of a client a request is, and which attempt of it, as the SDKs say it in headers:
 *
 *   amz-sdk-invocation-id: UUID, amz-sdk-request: attempt=2; max=5      most
 *   amz-sdk-invocation-id: UUID, amz-sdk-retry: 1/25/495                older ones for Java
 *   aws-sdk-invocation-id: UUID, aws-sdk-retry: 1/25                    PHP, Android
 *
 * Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

struct invocation {
    struct bytes id;  /* {NULL, 0}: the client says none */
    uint32_t attempt; /* by its own count; CALL_ATTEMPT_UNKNOWN: it says none */
    bool is_retry;    /* it may not be the first: shards closed lately may have it */
};

/* `find` gives the value of a header, or {NULL, 0}. */
struct invocation invocation_of(struct bytes (*find)(const void *context, const char *name),
                                const void *context);
