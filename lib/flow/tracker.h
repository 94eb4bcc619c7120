/* Turns periodic samples into the facts of flows. A flow has lanes that advance independently, such as
 * shards or tasks, so that one which stands still is not hidden by the others.
 *
 * A round is flow_tracker_begin(), any number of flows and lanes, and flow_tracker_end(), which forgets
 * what the round did not have. Pure; one thread. Times are ms of a steady clock. */
#pragma once

#include "base/idmap.h"
#include "base/status.h"
#include "lib/flow/flow.h"

enum { FLOWS_MAX = 20000 /* of 1.7 KB each */, FLOW_NAME_BYTES = 260 };

/* Where a reader of a log is, compared with the records that are gone. All offsets are of one kind. */
struct flow_place {
    bool is_known;
    uint64_t next;     /* the offset of the first record that it has not checkpointed */
    uint64_t still_ms; /* it has been there for at least so long */
    uint64_t removed;  /* a record that is no longer kept ends here; 0: none is known to */
    /* The same of a record that some reader has asked for in vain, and how long ago that was. */
    uint64_t refused, refused_ms;
    bool is_reported; /* false: the last three are unknown */
};

/* A sample. A zeroed one is idle and healthy. Texts may be NULL, and are copied. */
struct flow_lane {
    uint64_t id;        /* within its flow */
    uint64_t position;  /* any change is progress */
    bool has_work;      /* it ought to advance */
    uint64_t hold_ms;   /* but may buffer for so long */
    bool has_own_pace;  /* user code decides when: it may take twice as long as the last time */
    bool is_queued;     /* its runner works on other lanes: this time is no standstill */
    bool is_on_request; /* it advances only while `requests` keeps changing */
    uint64_t requests;

    uint64_t waiting, oldest_ms, retention_ms;
    double share_of_size; /* of an open shard that is retained by size: how much of that waits */
    bool is_upper_bound;  /* `waiting` may be too high */
    bool is_estimate;     /* or too low */
    const char *source;
    uint64_t dropped, dropped_ms; /* a count, and the time since it last rose */
    /* Of a reader of a log: the offsets that `waiting` is counted between. If `first` rises while the
     * position stays, unread records have expired. */
    uint64_t first, end;
    struct flow_place place; /* finds such a loss also if the position moves */

    const char *error;
    bool is_failing;
    bool is_lasting; /* no retry will end that, so it is a finding at once */
    const char *runner;
    uint64_t tenure; /* changes when another runner takes over, and begins to buffer again */
    bool is_unattended, is_unreported;
};

struct flow {
    struct idmap_node node;
    Weir__Flow facts; /* as of the last round. The sampler sets what no lane has */
    char id[FLOW_ID_BYTES];
    bool had_finding;     /* the owner's */
    struct flow_skipped { /* the owner's: records that are given up, and not counted yet */
        uint64_t count, ago_ms, acknowledged;
    } skipped;

    /* Private. */
    uint64_t round, advanced_at_ms;
    uint64_t generation, rebalanced_at_ms, restless_until_ms;
    char name[FLOW_NAME_BYTES], detail[FLOW_NAME_BYTES], source[FLOW_NAME_BYTES / 2];
    char error[ERROR_TEXT_BYTES], runner[FLOW_NAME_BYTES];
};

/* Zeroed at first. */
struct flow_tracker {
    struct idmap flows, lanes;
    uint64_t round, now_ms;
    bool is_incomplete; /* the last round lacked room or memory */
};

void flow_tracker_begin(struct flow_tracker *tracker, uint64_t now_ms);
/* May be repeated in a round. NULL: there is no room. */
struct flow *flow_track(struct flow_tracker *tracker, Weir__Flow__Kind kind, const char *name,
                        const char *detail);
/* Once for each lane in a round. `flow` may be NULL. */
void flow_track_lane(struct flow_tracker *tracker, struct flow *flow, const struct flow_lane *lane);
/* Once in a round, of a Kafka group. It keeps rebalancing if it has had a new generation in the last
 * minute, and lately in ten rounds more than minutes have passed. */
void flow_track_generation(const struct flow_tracker *tracker, struct flow *flow,
                           uint64_t generation);
void flow_tracker_end(struct flow_tracker *tracker);
/* Frees all; it can be used again. */
void flow_tracker_clear(struct flow_tracker *tracker);

/* NULL: there is none. Valid until the next round ends. */
struct flow *flow_tracker_find(const struct flow_tracker *tracker, const char *id);

/* For how long a lane had stood still at the last round, if that is a finding; else 0. */
uint64_t flow_lane_stalled_ms(const struct flow_tracker *tracker, const struct flow *flow,
                              uint64_t lane);

/* During a round: whether it has had the flow so far. */
static inline bool flow_is_sampled(const struct flow_tracker *tracker, const struct flow *flow)
{
    return flow->round == tracker->round;
}
