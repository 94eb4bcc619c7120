/* A worker's handle on the cluster that a target names. All threads that send to the same version of a
 * target share one handle, which is closed when the last of them drops it. Any thread. */
#pragma once

#include "apps/delivery/context/worker.h"

struct remote;

/* Does not wait for the cluster. NULL with an error. */
struct remote *remote_open(const struct worker *worker, const struct place *place,
                           struct error *error);
/* The caller has closed its producers. May block. NULL is fine. */
void remote_drop(struct remote *remote);

struct weir_client *remote_client(const struct remote *remote);
/* Whether it was opened for this version of this target. */
bool remote_is_for(const struct remote *remote, const struct place *place);
/* Makes `error` of a failure of its client, and returns the status. That is DENIED if the worker's
 * guard has just refused one of the cluster's addresses. */
enum status remote_explain(struct remote *remote, const struct weir_error *why,
                           struct error *error);
