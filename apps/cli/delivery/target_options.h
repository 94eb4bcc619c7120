/* Which of a target's options apply to which kind, and how an update keeps them. */
#pragma once

#include "apps/cli/common/program.h"
#include "lib/delivery/spec/target.h"

/* Copies each setting of `stored` that the command line neither gives nor names in --unset, if it
 * applies to both targets. *out has its type, its address and the options that were given. INVALID. */
NODISCARD enum status target_options_keep(const struct program *program,
                                          const struct target *stored, struct target *out,
                                          struct error *error);

/* INVALID: the command line has an option that would have no effect on this target. */
NODISCARD enum status target_options_check(const struct program *program,
                                           const struct target *target, struct error *error);

/* Whether the command line gives or unsets any of them. */
bool target_options_change(const struct program *program);

/* Whether --unset takes this name. */
bool target_option_exists(const char *name);
/* The name of the option with this index, without its dashes; NULL after the last one. *out_value is
 * "" for its default, and "true" for a flag that is set. It is borrowed from `target` or `number`. */
const char *target_option_show(size_t index, const struct target *target, char number[24],
                               const char **out_value);
