/* The policy that `weirctl iam allow WHO team NAME` writes. */
#pragma once

#include "apps/cli/common/program.h"
#include "base/arena.h"

/* Reads the team's prefixes from the cluster, and puts the policy's JSON into the arena. Warns of
 * another team whose resources it also covers. Returns an exit code. */
int team_policy_write(const struct program *program, const char *team, struct arena *arena,
                      const char **out);
