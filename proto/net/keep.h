/* Keeps a large frame without copying it. On the session's loop. */
#pragma once

#include "proto/net/net.h"

/* During the callback that has borrowed `*attachment`: returns memory for free() that contains it,
 * and points `*attachment` there. That memory may also hold the rest of what the callback has
 * borrowed, and is at most a quarter larger than the attachment. NULL: out of memory. */
void *session_keep(struct session *session, struct bytes *attachment);
