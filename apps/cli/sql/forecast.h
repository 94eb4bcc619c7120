/* weirctl sql update: what becomes of the state. The functions that return an int return an exit code. */
#pragma once

#include "apps/analytics/prepare/prepare.h"
#include "apps/cli/sql/sql.h"

void forecast_warn(const struct sql_source *source, const struct forecast *forecast);
/* Of an update that would lose state. */
int forecast_refuse(struct program *program, const struct forecast *forecast);
/* Prints nothing without --json or --dry-run. */
int forecast_print(struct program *program, const char *name, uint32_t version, bool is_dry_run,
                   const struct forecast *forecast);
