/* Reports to the active controller what this broker carries: how much of their capacity the shards in
 * on-demand mode use that it leads (SHARD_LOADS), and, in a message of fixed size, the traffic of
 * all that it leads (BROKER_LOAD). One home thread, that of the loop. */
#pragma once

#include "broker/cluster/controllers/controllers.h"
#include "broker/stream/api/api.h"

enum {
    LOADS_EVERY_MS = 500,
    LOADS_IN_MESSAGE = 2000,
    LOADS_IDLE_PER_REPORT = 4, /* idle shards that are repeated, in case a report was lost */
    TRAFFIC_EVERY_MS = 2000,
    TRAFFIC_BUSY_MAX = 48,  /* shards with most traffic that are reported, … */
    TRAFFIC_LARGE_MAX = 16, /* … and those with most bytes */
};

/* `boot`: ours, as we registered. Without a session nothing is sent. */
void loads_send(struct api *api, struct session *session, uint64_t boot);

/* Filled in by hand: what it reports, and to whom; the rest is its own. */
struct loads {
    struct api *api;
    struct shards *shards;
    struct orders *orders;
    uint64_t boot;

    uint64_t next_ms;    /* when on-demand shards are reported next */
    uint64_t traffic_ms; /* when all shards' traffic was reported last; 0: never */
    bool is_asked;       /* ... and not answered yet */
    struct session_request request;
    bool has_failed; /* the last report may be lost */
    uint32_t round;  /* raised when the controller may lack earlier reports */

    uint64_t sweep_began_ms;
    uint32_t sweep_left; /* reports until all idle shards have been repeated */

    /* As of the last look at all shards, which is repeated when `credit` reaches their number. */
    uint64_t led_bytes, large[TRAFFIC_LARGE_MAX], credit;
    uint32_t large_count;
};

/* From housekeeping: what is due. */
void loads_run(struct loads *loads, uint64_t now_ms);
