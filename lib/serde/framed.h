/* A key or a value with a registry's header, as JSON, whether or not its schema is known. Pure, any
 * thread. */
#pragma once

#include "lib/serde/serde.h"

/* As serde_decode(), but what is too large is INVALID too, and
 * each message names the framing and the schema's ID.
 *
 * `schema` may be NULL, for want of a registry. Then only a JSON object is read, and *out_stated is NULL. */
NODISCARD enum status framed_decode(const struct serde_schema *schema,
                                    const struct framing *framing, struct buf *out,
                                    const struct serde_stated **out_stated, struct error *error);
