/* What `plan` and `apply` would do. */
#pragma once

#include "apps/cli/setup/setup.h"

/* Compares the file with the cluster, and fills setup->planned. Changes nothing. Returns the exit
 * code; mistakes have been printed. */
int setup_plan(struct setup *setup);

/* How many resources --prune would delete. */
size_t setup_count_others(struct setup *setup);
