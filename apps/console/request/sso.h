/* The console's own part of single sign-on: which roles a person's groups have. Pure. */
#pragma once

#include "lib/oidc/flow.h"

#define SSO_CALLBACK "/sign-in/callback" /* a route of the page */

enum { SSO_ROLES_MAX = 64 };

struct sso_roles {
    size_t count;
    struct sso_role {
        struct bytes group, role; /* borrowed; no group: for everybody */
    } list[SSO_ROLES_MAX];
};

/* "ops=admin, data team=team/writer, viewer". INVALID with a sentence. */
NODISCARD enum status sso_roles_parse(const char *text, struct sso_roles *out, struct error *error);
