/* Users, groups, roles and policies, OpenID Connect providers, and the credentials of stores.
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "controller/context/calls.h"

#define RIGHTS_NOT_YET_TEXT "the initial users are being created: try again"

/* If the caller has a user certificate from before the upgrade to 2.0, stores its name, so that its
 * renewals keep its permissions. */
void rights_note_certificate(struct controller *c, const struct session_call *call);

/* Whoever has changed rights or keys waits until every broker that is here has them, a second at
 * most: `late` is one that had not, or 0. Embedded in what waits. */
struct rights_wait {
    struct list node;
    uint64_t rights_version, keys_version, until_ms;
    void (*done)(struct controller *c, struct rights_wait *wait, uint32_t late);
};
void rights_wait(struct controller *c, struct rights_wait *wait,
                 void (*done)(struct controller *c, struct rights_wait *wait, uint32_t late));

/* In a round of health: providers whose keys cannot be fetched. */
void flows_sample_providers(struct controller *c);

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

/* Keeps a store's new credentials from servers that no operator has named. A destination is
 * authorized against the store as it is then, so a later change of the store is checked too
 * (docs/decisions/0081-what-workers-lend.md).
 *
 * Call it before the request's secrets are sealed. INVALID with a message: the change needs
 * --share-with. NO_MEMORY. A request that does not create or update a store passes. */
NODISCARD enum status store_credentials_check(const struct controller *c,
                                              const Weir__DefinitionControl *in,
                                              struct error *error);
