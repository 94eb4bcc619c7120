/* New key pairs for KMS. One can take longer than a broker waits for an answer, so it is generated
 * on another thread and kept until a request for its spec comes again.
 *
 * Thread: the controller's. */
#pragma once

#include "controller/context/context.h"
#include "controller/gateway/kms/kms.h"

/* In the arena, for the caller alone, who wipes it. Empty: ask again. */
struct bytes key_pairs_take(struct controller *c, const struct kms_spec *spec, struct arena *arena);

/* Whether one is being generated. Meanwhile they cannot be released. */
bool key_pairs_are_busy(const struct controller *c);
void key_pairs_release(struct controller *c);
