/* What SIGINT and SIGTERM do: the first one asks the command to end in order, and another one ends it
 * at once. What comes within a tenth of a second counts as one: timeout(1) signals a program and its group. */
#pragma once

/* From now on `stop` is called with the first signal, from its handler. It may be NULL. */
void signals_take(void (*stop)(int number));
/* Restores the default actions, and forgets a received signal. */
void signals_release(void);
/* The process ends as the signal says. */
void signals_end_by(int number);

/* Instead of signals_take(): returns a descriptor that is readable after the first signal. -1: it
 * cannot be created, and signals keep their default action. */
int signals_open_pipe(void);
/* The first signal's number, or 0. Any thread. */
int signals_received(void);
