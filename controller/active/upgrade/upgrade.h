/* The end of an upgrade, and the breaks that take effect with it.
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "controller/context/calls.h"

/* For a leader, before it becomes active. False: the metadata is older than OLDEST_PEER_COMMANDS, as in
 * an old directory or backup, and the command that migrates it is in the pipeline. */
bool versions_reach_oldest(struct controller *c);
