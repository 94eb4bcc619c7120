/* Of an object's members with the same name, only the last counts. That is rare, so a reader that
 * has met a name twice, or a value that does not fit, reads the record again without them. Pure. */
#pragma once

#include "base/arena.h"

/* Replaces *record with a copy in the arena that has spaces in place of the earlier members, so
 * offsets and line numbers stay. False: there are none, or the arena has failed. */
bool duplicates_erase(struct bytes *record, struct arena *arena);
