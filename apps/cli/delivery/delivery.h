/* What the files about deliveries share. */
#pragma once

#include <weir/definitions.h>

#include "apps/cli/common/program.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"

/* Makes a change, and tells programs (--json) what the definition is now. The exit code. */
int delivery_change(struct program *program, const struct weir_define_options *options);
