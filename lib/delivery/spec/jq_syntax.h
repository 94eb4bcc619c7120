/* The grammar and the functions of jq, so that a definition that cannot be compiled is rejected where
 * libjq does not run. It accepts all programs of jq 1.6 to 1.8 that have no modules, and ignores
 * precedence and scopes. Pure. */
#pragma once

#include "base/status.h"
#include "lib/delivery/spec/members.h"

/* INVALID. It stops checking at 64 levels of nesting. */
NODISCARD enum status jq_syntax_check(const char *text, struct error *error);

/* Adds the members of its input that the program can see. They borrow from the text. In any doubt it
 * sets `is_all`. */
void jq_syntax_find_members(const char *text, struct jq_members *members);
