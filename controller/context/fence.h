/* Which commands a fenced cluster still takes (docs/internals/archive.md, A41). Pure. */
#pragma once

#include "proto/schema/command.pb-c.h"

/* Why the command is refused; NULL: it is not. `settings` may be NULL. */
const char *fence_refusal(const Weir__ClusterSettings *settings, const Weir__Command *command);
