/* A running controller: its state machine behind the Raft node, its elections and liveness while it
 * is the active one, and the methods that it serves (proto/rpc/methods.def).
 *
 * Every controller serves WATCH and stale metadata from what it has applied; everything that
 * changes or must be current is for the active one, the others answer NOT_ACTIVE with its name as
 * the hint.
 *
 * Thread: the loop's. */
#pragma once

#include <limits.h>

#include "controller/context/options.h"

/* Nothing is opened yet. NULL when out of memory. */
struct controller *controller_new(const struct controller_options *options);

/* Opens the state, joins the others and listens. Whatever it returns, controller_close() follows
 * one day. Errors as db_open(), raft_node_open() and net_listener_open(); WRONG_CLUSTER when the
 * state is another cluster's. */
NODISCARD enum status controller_open(struct controller *controller, struct error *error);

bool controller_is_active(const struct controller *controller);

/* Asks another controller to become the active one; false when there is nothing to hand over. */
bool controller_retire(struct controller *controller);

/* Answers what waits, ends the sessions and closes the files. Not from inside a callback. */
void controller_close(struct controller *controller);

/* After the loop has run its last callbacks (net_loop_free() does). NULL is accepted. */
void controller_free(struct controller *controller);

/* Before a controller opens its directory: sets the log aside if its site has decided to start over
 * (site_files.h). *out is the start that the directory began with, or NULL. Blocks. IO, CORRUPT. */
NODISCARD enum status site_files_open(const char *dir, struct Weir__SiteStart **out,
                                      struct error *error);
void site_files_free(struct Weir__SiteStart *start); /* NULL is fine */
/* The file from which that start restores. False: it has none. */
bool site_files_find_state(const char *dir, const struct Weir__SiteStart *start,
                           char out[PATH_MAX]);
