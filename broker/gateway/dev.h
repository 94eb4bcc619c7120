/* What the gateway does only in a development cluster (base/dev_cluster.h), which gets the requests
 * that test suites make for LocalStack. On the loop's thread. */
#pragma once

#include "broker/gateway/request.h"

bool gateway_is_dev(const struct gateway *gateway);

/* The account that ARNs and queue URLs in this request must have. NULL: any. */
const char *gateway_owner(const struct gateway_request *r);
bool gateway_is_owner(const struct gateway_request *r, struct bytes account);

/* From now on, `pass_on` takes over the requests for services that Weir lacks. */
void gateway_pass_on(struct gateway *gateway,
                     void (*pass_on)(void *context, struct http_request *request), void *context);
