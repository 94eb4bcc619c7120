/* What the commands that print the archive's status share. */
#pragma once

#include <weir/archive.h>

#include "apps/cli/common/program.h"

/* Asks for the status, and prints it: as JSON, or with `print` if the cluster has an archive, or with
 * `shows_standby` follows one. Returns the exit code. */
int archive_show(struct program *program, bool shows_standby,
                 int (*print)(const struct program *program, const struct weir_archive *archive));
