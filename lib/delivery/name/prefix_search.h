/* For finding objects whose partition keys are not known. The prefixes must be valid. Pure. */
#pragma once

#include "lib/delivery/name/prefix.h"

bool prefix_has_key(const char *prefix, const char *name);
/* As prefix_write(), up to the first expression that is no time. */
NODISCARD enum status prefix_write_start(const char *prefix, const struct prefix_facts *facts,
                                         struct buf *out);
/* Sets the values of `keys`, which stand for facts->keys, in each way that may give `text`, and calls
 * `check` until that returns anything but NOT_FOUND. The values last for that call.
 * TOO_LARGE: there are too many ways. NO_MEMORY. */
NODISCARD enum status prefix_read_keys(const char *prefix, const struct prefix_facts *facts,
                                       struct bytes text, struct prefix_key *keys,
                                       enum status (*check)(void *context), void *context);
