/* Keeps a store's new credentials from servers that no operator has named. A destination is
 * authorized against the store as it is then, so a later change of the store is checked too
 * (docs/decisions/0081-what-workers-lend.md). The loop's thread only. */
#pragma once

#include "controller/context/definitions.h"

/* Call it before the request's secrets are sealed. INVALID with a message: the change needs
 * --share-with. NO_MEMORY. A request that does not create or update a store passes. */
NODISCARD enum status store_credentials_check(const struct controller *c,
                                              const Weir__DefinitionControl *in,
                                              struct error *error);
