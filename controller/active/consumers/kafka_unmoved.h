/* Finds the offsets of a commit that are stored already. On the active controller's loop. */
#pragma once

#include "controller/context/context.h"
#include "proto/schema/kafka_groups.h"

/* The commit without those offsets. It borrows from `whole` and the arena, and is of no use if that
 * has failed. `out_is_unmoved` is zeroed, and has a flag for each offset of `whole`, in their order. */
Weir__KafkaCommit kafka_without_unmoved(const struct controller *c, const Weir__KafkaCommit *whole,
                                        struct arena *arena, bool *out_is_unmoved);
