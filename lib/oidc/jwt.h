/* JSON Web Tokens in their compact form, as OpenID Connect providers sign them. Pure. */
#pragma once

#include "base/json_tree.h"

#define OIDC_SCHEME "https://" /* of every issuer; what follows it is the provider's name */

enum {
    JWT_TEXT_MAX = 20000,     /* bytes, as in STS */
    JWT_SUBJECT_MAX = 255,    /* bytes, as in OpenID Connect */
    JWT_EARLY_MS = 60 * 1000, /* how far the provider's clock may be ahead */
};

struct jwt {
    const struct node *header, *claims; /* objects */
    struct bytes signed_part, signature;
};

/* Verifies nothing: see jwks_verify(). `out` borrows from the text and the arena. Blanks around the
 * text are ignored. INVALID with a sentence, NO_MEMORY. */
NODISCARD enum status jwt_parse(struct bytes text, struct arena *arena, struct jwt *out,
                                struct error *error);

/* The claims in a response of UserInfo, which is JSON or a token. Its signature adds nothing to TLS,
 * and is not verified. NULL: it is neither. They borrow as above. */
const struct node *jwt_read_user_info(struct bytes response, struct arena *arena);

/* A member that is a string without control characters. Empty: there is none such. */
struct bytes jwt_text(const struct node *object, const char *name);

/* A claim such as "exp", in Unix milliseconds. False: it is missing, or no number of seconds. */
bool jwt_time(const struct node *claims, const char *name, uint64_t *out_ms);

/* Base64 with the alphabet of URLs, with or without padding. False: malformed, or out of memory. */
NODISCARD bool jwt_decode(struct bytes text, struct arena *arena, struct bytes *out);
