/* Objects as files. Private to this folder. */
#pragma once

#include "apps/delivery/sink/sink.h"

/* As sink_put() and sink_delete(). */
NODISCARD enum status folder_put(const struct target *target, const struct object *object,
                                 struct error *error);
NODISCARD enum status folder_delete(const struct target *target, const struct object *object,
                                    struct error *error);
/* As sink_get(), sink_get_range() and sink_each(). */
NODISCARD enum status folder_get(const struct target *target, const struct object *object,
                                 struct buf *out, struct error *error);
NODISCARD enum status folder_get_range(const struct target *target, const struct object *object,
                                       struct sink_range range, struct buf *out,
                                       struct error *error);
NODISCARD enum status folder_each(const struct target *target, const struct sink_listing *listing,
                                  struct error *error);
/* As sink_lacks() and sink_try_object(). */
bool folder_lacks(const struct target *target, const struct object *object);
NODISCARD enum status folder_try(const struct target *target, const struct object *object,
                                 struct error *error);
