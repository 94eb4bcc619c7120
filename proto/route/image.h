/* The metadata as a message for clients. Pure. */
#pragma once

#include "base/arena.h"
#include "proto/route/route.h"

/* A shallow copy without the policies of the stream and its consumers. NULL: out of memory. */
Weir__StreamAttributes *route_without_policies(const Weir__StreamAttributes *attributes,
                                               struct arena *arena);

/* A full update with the brokers, and the streams that `is_shown` accepts, without policies. It is in
 * the arena, and borrows from the route. NO_MEMORY. */
NODISCARD enum status route_image(const struct route *route,
                                  bool (*is_shown)(void *context,
                                                   const struct route_stream *stream),
                                  void *context, struct arena *arena, Weir__MetadataUpdate *out);
