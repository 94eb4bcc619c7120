/* All processes of a cluster, asked at once. */
#pragma once

#include "apps/cli/common/program.h"
#include "apps/status/processes.h"

/* processes_ask_of() with the current status of the cluster, which *out keeps. */
NODISCARD enum weir_status processes_ask(struct program *program,
                                         enum weir_process_question question, const char *node,
                                         const char *text, uint32_t timeout_ms,
                                         struct processes *out, struct weir_error *error);
