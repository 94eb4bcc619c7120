/* The owners of internal streams, which quotas and usage ask for every second. On the loop. */
#pragma once

#include "controller/active/duty.h"
#include "controller/state/db/owner.h"

/* As db_owner(), but mostly from memory. The result is valid until the next entry is applied, or until
 * the arena is released. */
struct owner owners_of_internal_stream(struct controller *c, const struct db_stream *stream,
                                       struct arena *arena);
