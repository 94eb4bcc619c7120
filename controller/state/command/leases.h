/* Private to controller/state/command: what the commands of consumer leases share
 * (docs/using/leases.md). */
#pragma once

#include "base/arena.h"
#include "controller/state/command/internal.h"

/* Whether an application or a worker may be called so; else refuses. */
bool lease_name_is_good(const char *what, const char *name, const char *more,
                        struct db_result *result);

/* Whether an application may begin there; else refuses. */
bool lease_initial_is_good(const Weir__LeasePosition *in, struct db_position *out,
                           struct db_result *result);

/* The lease gets this owner (0: none) and a new counter. */
void lease_give(struct db *db, struct db_lease *lease, uint64_t worker);

/* The worker's row goes, and nobody owns its leases. */
void lease_worker_remove(struct db *db, const struct db_lease_worker *worker);

/* The application begins the stream, or begins it anew: leases for all shards that it has to read.
 * Returns how many. */
uint32_t lease_stream_begin(struct db *db, uint64_t application, const struct db_stream *stream,
                            struct db_position initial);

/* A new application of that name, which is good; refuses when there are as many as there can be. */
bool lease_application_make(struct db *db, const char *name, struct db_application *out,
                            struct db_result *result);

/* ADOPT: a new application, whose shards begin where the command says. */
void lease_adopt(struct db *db, const Weir__AppControl *in, struct db_result *result);

/* Deletes the application's leases of a stream, and its row of it. */
void lease_stream_remove(struct db *db, uint64_t application, uint32_t stream);

/* ---- lease_former.c ---- */

/* Where the application stands in the shards that the command will change. In the arena. */
Weir__FormerPositions *lease_former(struct db *db, const struct db_application *application,
                                    const Weir__CmdAppControl *in, struct arena *arena);
/* The event "application NAME `what`", which keeps these positions. */
void lease_tell_former(struct db *db, const char *what, Weir__FormerPositions *former);
/* UNDO. Returns how many leases it has set; shards that have expired since get none. */
uint32_t lease_restore(struct db *db, uint64_t application, const Weir__CmdAppControl *in);
