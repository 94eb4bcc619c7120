/* For the checks of destinations that have neither objects nor tables. Pure. */
#pragma once

#include "lib/delivery/spec/spec.h"

/* The first option that would change records, set them aside, or have no effect, such as "--split".
 * Those in `allowed`, which ends with NULL, do not count. NULL: there is none. */
const char *option_that_changes_records(const struct spec *spec, const char *const *allowed);
