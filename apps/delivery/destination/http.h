/* What the destinations share that are reached over HTTP. */
#pragma once

#include "apps/delivery/transfer/destination.h"
#include "lib/objects/exchange.h"

/* Makes one request with the sink's connector, which is prepared. As destination.send. */
typedef enum status http_send_fn(struct sink *sink, const struct target *target,
                                 const struct parcel *parcel, struct receipt *receipt,
                                 struct error *error);
NODISCARD enum status http_send(const struct sending *s, const struct place *place,
                                struct progress *progress, http_send_fn *request,
                                struct error *error);

/* Makes a request that stores nothing. As destination.try. */
typedef enum status http_try_fn(CURL *curl, const struct target *target, struct error *error);
/* A probe only connects, without that request. */
NODISCARD enum status http_try(const struct destination_trial *trial, http_try_fn *request,
                               struct error *error);
/* Such a request: a GET, with the target's login or else its secret in `key_header`, which may be NULL.
 * It fails at 401 and 403. If `minds_5xx`, it also fails at a 5xx other than 501, since the target
 * may take nothing but POST. */
NODISCARD enum status http_try_get(CURL *curl, const struct target *target, const char *key_header,
                                   bool minds_5xx, struct error *error);
