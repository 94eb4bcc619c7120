/* Passes a request on to another HTTP server, in plaintext and on a connection of its own. Path, query
 * and headers stay as they are, Host too, so signatures remain valid. On the loop's thread. */
#pragma once

#include "base/address.h"
#include "lib/http/http.h"

enum { HTTP_PROXY_BODY_MAX = 1 << 30 }; /* bytes; a response is held in memory */

/* Takes over the request and responds to it: with that server's response, or with 502 and the reason
 * as an S3 error. It waits as long as the client does. */
void http_proxy(struct net_loop *loop, const struct address *server, struct http_request *request);
