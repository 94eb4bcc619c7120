/* The client of schema registries: Confluent's REST API, which Karapace, Apicurio and Redpanda also serve,
 * Apicurio's own for its global IDs, and GetSchemaVersion of AWS Glue. Blocks, on the thread that owns the connector. */
#pragma once

#include "lib/objects/connector.h"

/* Appends a packed RegistrySchema, with all that the schema refers to. `id` is as in GetRegistrySchema.
 * A schema beyond a limit is OK too, and has a `refusal`. The target's URLs are tried in their order, and
 * share 15 seconds. Every failure has a message.
 *
 * NOT_FOUND: the registry itself has said that it has no such ID. A bare 404, as from a wrong URL or a
 * proxy, is another error, and so is a missing reference. */
NODISCARD enum status registry_fetch(struct connector *http, const struct target *target,
                                     struct bytes id, struct buf *out, struct error *error);
