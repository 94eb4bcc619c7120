/* Runs weir or weirctl with the credentials of a call's user. The call's thread only. */
#pragma once

#include "apps/console/core/call.h"
#include "apps/console/request/command_line.h"

/* A zeroed struct has no process. The caller consumes `out` and `err`, and limits their size. */
struct subprocess {
    pid_t pid;
    int pipes[2]; /* of standard output and error; -1 at their end */
    struct buf out, err;
};

/* `timeout_ms` is its --timeout. False: the call has failed. */
bool subprocess_start(struct subprocess *child, struct call *call, const struct command_line *line,
                      uint32_t timeout_ms);
/* Waits up to 100 ms for output. False: there is no more. */
bool subprocess_read(struct subprocess *child);
/* Takes the next whole line off the front of *rest. False: there is none. */
bool line_take(struct bytes *rest, struct bytes *out);
/* After the end of its output. Unless it has succeeded, fails the call with what is in `err`. */
void subprocess_finish(struct subprocess *child, struct call *call);
/* Kills it if it is still running. */
void subprocess_release(struct subprocess *child);
