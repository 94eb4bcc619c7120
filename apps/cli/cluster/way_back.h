/* Whether a cluster can still go back to its earlier release, and what finishing its upgrade changes. */
#pragma once

#include "apps/cli/common/program.h"
#include "proto/schema/upgrade.pb-c.h"

/* Lines on standard output. */
void way_back_print(const Weir__UpgradeStatus *status);

/* The members "way_back", "not_upgraded", "break_count" and "breaks" of the open object. */
void way_back_write(const Weir__UpgradeStatus *status, struct json *json);
