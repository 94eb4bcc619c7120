/* Applications as the commands about them see them. */
#pragma once

#include <weir/app.h>

#include "apps/cli/common/program.h"
#include "apps/status/description.h"

/* All of an application. An exit code; whatever it says, *d is to be released. */
int app_describe(struct program *program, const char *name, struct description *d);
