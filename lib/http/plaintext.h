/* The answer to a client that speaks HTTP without TLS at a TLS port. Without one, it would only see
 * its connection close. Pure. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

/* Appends a whole response with status 400, in the request's version of HTTP, that says to use
 * https. AWS's SDKs can read it as an error. `first`: the first bytes of the connection, of which
 * only the version and the content type count. NOT_FOUND: they are not HTTP. NO_MEMORY. */
NODISCARD enum status http_refuse_plaintext(struct bytes first, struct buf *out);
