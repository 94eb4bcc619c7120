/* What this folder needs of access keys. Private. */
#pragma once

#include "controller/context/calls.h"
#include "lib/aws/sigv4.h"

/* The signing key of an enabled access key for a day, region and service, and its owner's name. */
enum sigv4_key keys_signing_key(const struct controller *c, const char *id, const char *date,
                                const char *region, const char *service,
                                uint8_t out[SIGNING_KEY_BYTES],
                                char principal[SIGV4_PRINCIPAL_BYTES]);

/* A key has signed a request to this controller. With a user's session token, it counts for the key
 * that the token was derived from. */
void keys_note_use(struct controller *c, const char *access_key, struct bytes token,
                   const char *service);
