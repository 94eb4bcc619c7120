/* Partition keys that need no jq: a path of lib/record that begins with $ or means the same in jq, and
 * the parts of a time in UTC, .ts|strftime("%Y/%m"). Pure. */
#pragma once

#include "base/arena.h"
#include "base/status.h"

/* INVALID with a sentence that names what is not known. */
NODISCARD enum status path_check(const char *path, struct error *error);

/* The value as text: of a string what is in it, of a number and a bool what stands there. Borrowed
 * from the record or the arena.
 *
 * INVALID    the record is no JSON
 * NOT_FOUND  there is no such value, or it is null, empty, an object or an array
 * VALIDATION strftime() is given what is neither a Unix time nor a time of lib/record/times.h
 * NO_MEMORY */
NODISCARD enum status path_find(const char *path, struct bytes record, struct arena *arena,
                                struct bytes *out);
