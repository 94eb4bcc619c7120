/* Replicas that the controllers do not list (docs/internals/replication.md R16): said, after a while moved to
 * DATA-DIR/quarantine/, kept there for days. Never deleted because metadata are missing. */
#pragma once

#include <stdint.h>

#include "broker/server/held.h"

struct store;

enum {
    QUARANTINE_EVERY_MS = 60000, /* how often what lies there is looked at */
    QUARANTINE_SOON_MS = 3000,   /* ... after something has been moved there */
};
#define QUARANTINE_KEEP_MIN_MS (UINT64_C(7) * 24 * 3600 * 1000)

struct quarantine {
    uint32_t broker; /* from here to `held` filled in by hand */
    const char *data_dir;
    uint64_t after_ms, keep_ms; /* as configured */
    struct store *store;
    struct shards *shards;
    struct route *route;
    struct peers *peers;
    struct orders *orders;
    struct held held; /* what lies here and there; it is sent from here, too */

    uint64_t next_ms; /* when what lies there is looked at next */
};

/* About once a second, on the loop. Moves nothing before the metadata are as new as the broker's
 * registration, nor without a controller; removes nothing while no other broker's clock agrees. */
void quarantine_run(struct quarantine *quarantine, uint64_t now_ms);
