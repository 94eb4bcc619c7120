/* SQL applications and the version of their rules (lib/sql/value/rules.h). The loop's thread only. */
#pragma once

#include "controller/context/definitions.h"
#include "lib/analytics/verdict.h"

/* Whether a change of any kind of definition may be stored. UNSUPPORTED: it has SQL rules that workers of 1.3
 * lack, and the upgrade is not finished. DENIED: a worker asks for more than newer rules for the same SQL. */
NODISCARD enum status sql_rules_check(struct controller *c, enum rpc_role caller,
                                      const Weir__DefinitionControl *in, struct error *error);
