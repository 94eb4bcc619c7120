/* Rules of a Kafka partition's chain that tests/sim/chain takes out one at a time, to see that it
 * would notice (base/mutant.h). They have their own numbers. */
#pragma once

#include "base/mutant.h"

#define CHAIN_MUTANT(name) MUTANT_IS(CHAIN_MUTANT_##name)

enum {
    /* In the map. */
    CHAIN_MUTANT_OFFSETS_RESTART = 1, /* a link's end ignores the links before it */
    CHAIN_MUTANT_EPOCHS_RESTART,
    CHAIN_MUTANT_END_IN_PARENT, /* the offset at a link's end is looked for in that link */
    CHAIN_MUTANT_OFFSET_BEYOND_END,
    CHAIN_MUTANT_EPOCH_BEYOND_END,
    CHAIN_MUTANT_NEW_PARTITION_LAST, /* in the order of hash keys */
    /* In the verdicts on a producer's batch. */
    CHAIN_MUTANT_PARENT_UNASKED,
    CHAIN_MUTANT_KNOWN_PRODUCER_UNASKED, /* a retry from before the child's first batch */
    CHAIN_MUTANT_GAP_FORGIVEN,
    CHAIN_MUTANT_COUNT
};
