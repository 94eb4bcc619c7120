/* Which process may register as a broker: its disks belong to this metadata, and no other process
 * runs under its ID (docs/decisions/0077-origin.md). Thread: the loop's. */
#pragma once

#include "controller/context/context.h"

/* True: the call has been answered, and the caller's `rejection` says why. */
bool admission_rejects(struct controller *c, struct session_call *call,
                       const Weir__RegisterBroker *in, const Weir__CmdRegisterBroker *command);
