/* weirctl sql update: what becomes of the state. The functions that return an int return an exit code. */
#pragma once

#include "apps/analytics/prepare/prepare.h"
#include "apps/cli/sql/sql.h"

void forecast_warn(const struct sql_source *source, const struct forecast *forecast);
/* Of a body that starts over: warns of what it leaves out, and in a dry run says what it writes again. */
void forecast_start(const struct program *program, const struct plan *plan,
                    const struct definition_body *body, const struct forecast *forecast,
                    bool is_dry_run);
/* Sets how a run in this process treats its first and last windows. The options are otherwise complete. */
int forecast_fill_windows(struct program *program, struct sql_stored text,
                          struct live_options *options);
/* Of an update that would lose state. */
int forecast_refuse(struct program *program, const struct forecast *forecast);
/* Prints nothing without --json or --dry-run. */
int forecast_print(struct program *program, const char *name, uint32_t version, bool is_dry_run,
                   const struct forecast *forecast);
