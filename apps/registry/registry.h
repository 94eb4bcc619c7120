/* The schemas of a registry, for those who decode records: workers, commands and the console.
 *
 * A reader never calls the registry, and needs none of its credentials. It asks the active controller,
 * which has a weir-delivery worker fetch what it lacks (proto/schema/registry.proto). That takes
 * weir:UseTarget on the registry's target. Each schema is compiled once, and kept.
 *
 * Any thread, also several at once. A call that may wait must not come from a callback of libweir's
 * event loop. */
#pragma once

#include "lib/serde/framed.h"

enum { REGISTRY_NAME_BYTES = 129 };

struct weir_client;
struct registry;

/* For the target of this name, which need not exist yet. Does not block. The client is borrowed until
 * registry_close(). NULL: out of memory. */
struct registry *registry_open(struct weir_client *client, const char *target);
void registry_close(struct registry *registry); /* NULL is fine */

/* Finds the schema that a record's header names. It lives until registry_close(). A schema that is not
 * here is asked for, and awaited for up to `wait_ms`; with 0 the call never blocks.
 *
 * Every failure has a message that names the schema and the target.
 *
 * BUSY         the record must wait: the schema is on its way, which is no trouble
 * UNAVAILABLE  the record must wait, and health is to say why: the registry is down, refuses the
 *              credentials or does not have the ID; or the target is missing or may not be used
 * INVALID      the record cannot be read: its schema is invalid or too large, or the registry does
 *              not have the ID and the target has --unknown-ids reject */
NODISCARD enum status registry_find(struct registry *registry, const struct framing *framing,
                                    uint32_t wait_ms, const struct serde_schema **out,
                                    struct error *error);

static inline bool registry_must_wait(enum status status)
{
    return status == STATUS_BUSY || status == STATUS_UNAVAILABLE;
}

/* registry_find() and serde_decode() for a key or a value, which is appended to `out` as JSON.
 * `out_stated` may be NULL. Failures are those of registry_find(), with INVALID also for a payload that
 * does not fit its schema, and NO_MEMORY.
 *
 * `registry` may be NULL. Then a JSON object behind a header is read, and *out_stated is NULL. Any other
 * payload is INVALID, with a message that names the framing and the schema's ID. */
NODISCARD enum status registry_decode(struct registry *registry, const struct framing *framing,
                                      uint32_t wait_ms, struct buf *out,
                                      const struct serde_stated **out_stated, struct error *error);

/* For a command whose user has named no registry: the only one that the user may describe. Blocks. False:
 * there is none, there are several, or the controllers did not answer. */
bool registry_choose(struct weir_client *client, uint32_t timeout_ms,
                     char out[REGISTRY_NAME_BYTES]);
