/* Compares the directories of two controllers by the Standing in their HELLOs
 * (docs/decisions/0078-controllers-rejoin.md). Pure. */
#pragma once

#include "controller/rpc/starts.h"
#include "proto/schema/common.pb-c.h"

/* Whether the site has started over with a's metadata, and has left b's behind. */
bool standing_has_given_up(const Weir__Standing *a, const Weir__Standing *b);

/* Whether the logs began with different foundings or restores. Raft cannot reconcile those. */
bool standing_is_foreign(const Weir__Standing *a, const Weir__Standing *b);

/* Whether the directory did not go through the start that was seen under its ID. */
bool standing_lacks_start(const Weir__Standing *standing, const struct start *seen);

/* Whether `other` may be set aside for the log of `leader`: it has nothing newer. */
bool standing_supersedes(const Weir__Standing *leader, const Weir__Standing *other);
