/* The keys of OpenID Connect providers, as the active controller keeps them fresh. */
#pragma once

#include "controller/active/active.h"
#include "proto/schema/rights.pb-c.h"

/* A JSON Web Key Set; "": none is known yet. Borrowed for this turn of the loop. */
const char *providers_keys(const struct controller *c, const Weir__RightsRow *provider);

enum provider_doubt {
    PROVIDER_IS_CURRENT,   /* its keys are given, or it has just been asked */
    PROVIDER_IS_ASKED,     /* ask again soon */
    PROVIDER_IS_UNREACHED, /* health says why */
};

/* None of those keys has signed a token, so the provider may have a new one. */
enum provider_doubt providers_doubt(struct controller *c, const Weir__RightsRow *provider);

/* False: it is being asked, so ask again soon. Otherwise *out is the response of the provider's UserInfo,
 * borrowed for this turn of the loop, or NULL if there is none. */
bool providers_user_info(struct controller *c, const Weir__RightsRow *row, const char *access_token,
                         const char **out);
