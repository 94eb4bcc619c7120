/* The part of weir-delivery that pushes the messages of topics to their subscribers
 * (docs/internals/topics.md). It has a thread and a client of its own. */
#pragma once

#include "apps/worker/worker.h"
#include "lib/delivery/spec/target.h"
#include "lib/objects/guard.h"

struct topics;

/* What it points to is borrowed until topics_join(). */
struct topics_options {
    struct worker_process *process;
    const struct guard *guard;
    uint64_t memory; /* bytes */
    uint32_t connections;
    const char *ca_file; /* for HTTPS subscribers; "": the system's CAs */
    /* Called on any thread. False: there is no such target. */
    bool (*find_target)(void *context, const char *name, struct target *out);
    void *context;
};

NODISCARD enum status topics_start(const struct topics_options *options, struct topics **out,
                                   struct error *error);
/* Once the worker is stopping: waits until the leases are handed over, and frees it. */
void topics_join(struct topics *topics);
/* For worker_type.probe. The resources of topics have a colon, which no name of a definition has. */
bool topics_own_resource(const char *resource);
NODISCARD enum status topics_probe(const struct topics *topics, const char *resource,
                                   struct error *error);
/* Any thread. Whether it has left all topics, as it does during a planned switch. */
bool topics_rest(struct topics *topics);
/* Any thread. */
void topics_metrics(struct topics *topics, struct metrics *m);
