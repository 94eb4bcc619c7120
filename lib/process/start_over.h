/* A process starts again without a supervisor's help, when its site starts over
 * (docs/internals/archive.md, A71). Any thread. */
#pragma once

/* Replaces the process by a new start of its program, with the same ID, arguments and environment.
 * Nothing is closed in order. If that fails, the process exits with 75. */
_Noreturn void process_start_again(void);
