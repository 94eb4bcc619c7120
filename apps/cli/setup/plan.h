/* What `plan` and `apply` would do. */
#pragma once

#include "apps/cli/setup/setup.h"

/* Compares the file with the cluster, and fills setup->planned. Changes nothing. Returns the exit
 * code; mistakes have been printed. */
int setup_plan(struct setup *setup);

enum { SETUP_OTHERS_NAMED = 5 };

/* The resources that --prune would delete. */
struct setup_others {
    size_t count;
    const struct setup_resource *first[SETUP_OTHERS_NAMED];
};

struct setup_others setup_others(struct setup *setup);
