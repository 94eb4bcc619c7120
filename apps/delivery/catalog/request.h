/* Authenticated requests to a REST catalog. Of the catalog's configuration only `prefix` is used: it
 * cannot name another server for requests, tokens or files. Private to this folder. */
#pragma once

#include "apps/delivery/catalog/catalog.h"
#include "lib/objects/exchange.h"

/* A POST of `body`, or a GET if that is NULL, to `path` below the catalog's prefix. `x` is zeroed or
 * used, and the caller releases it. x->code is 0 unless this request got a response.
 *
 * STALE      409
 * NOT_FOUND  404
 * UNCERTAIN  a POST has reached the catalog, and got no response or 5xx
 * DENIED, INVALID, UNAVAILABLE, CANCELLED, NO_MEMORY */
NODISCARD enum status catalog_request(const struct catalog *catalog, const char *path,
                                      const struct json *body, struct exchange *x,
                                      struct error *error);
