/* Requests to the SNS API at api-endpoint, signed with the user's credentials: the native protocol cannot
 * publish. */
#pragma once

#include "apps/console/core/call.h"

/* Returns the text of this element of the response, or fails the call. */
const char *sns_request(struct call *call, struct bytes form, const char *element);
