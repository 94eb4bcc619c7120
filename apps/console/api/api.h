/* The handlers of api.def. Each runs on its call's thread: see core/call.h. */
#pragma once

#include "apps/console/core/call.h"

#define SESSION_ENDED "the session has ended: it has expired, or its key was disabled"

#define SECTION(title)
#define ROUTE(id, ...) void handle_##id(struct call *call);
#define COMMAND(...)
#include "apps/console/api.def"
#undef SECTION
#undef ROUTE
#undef COMMAND

void handle_command(struct call *call);
