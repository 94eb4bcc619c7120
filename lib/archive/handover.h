/* The decisions of a planned switch, in which the primary hands the cluster over to its standby
 * (docs/internals/archive.md, A80 to A83). Pure; times are in ms. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum {
    HANDOVER_PAUSING_MS = 60000, /* workers may take so long to finish their requests */
    HANDOVER_FENCED_MS = 60000,  /* writes are refused for at most so long, unless it succeeds */
};

/* The numbers are those of SiteHandover.Stage in proto/schema/metadata.proto. */
enum handover_stage {
    HANDOVER_NONE,
    HANDOVER_PAUSING,  /* workers finish what they have begun. Clients notice nothing */
    HANDOVER_DRAINING, /* writes are refused. Consumers still store how far they are */
    HANDOVER_FROZEN,   /* no log grows, and no leader is elected. Workers upload the logs' ends */
    HANDOVER_SAVING,   /* the final state is uploaded */
    HANDOVER_HANDED,   /* the point of no return: a worker writes the claim for the standby */
};

/* The numbers are stored. */
enum handover_failure {
    HANDOVER_NO_FAILURE,
    HANDOVER_INTERRUPTED,
    HANDOVER_STANDBY_LOST,
    HANDOVER_WORKERS_BUSY,
    HANDOVER_SHARDS_UNSETTLED,
    HANDOVER_LEADER_LOST,
    HANDOVER_LOGS_LATE,
    HANDOVER_STATE_LATE,
};

/* What the active controller knows. */
struct handover_facts {
    enum handover_stage stage;
    uint64_t stage_ms;  /* since the stage began */
    uint64_t fenced_ms; /* since DRAINING began */
    bool is_inherited;  /* an earlier active controller has begun the handover */
    bool standby_is_ready;
    bool workers_rest;    /* none has a delivery or a subscriber's request under way */
    bool has_consumers;   /* the cluster has applications or Kafka's groups */
    bool shards_are_led;  /* each has a living leader, and none is being split or merged */
    bool logs_are_stored; /* each up to its frozen end, as its present leader has told that */
    bool state_is_stored; /* one that was copied in SAVING */
};

struct handover_step {
    enum handover_stage stage; /* the same: wait. NONE: give up */
    enum handover_failure failure;
};

struct handover_step handover_decide(const struct handover_facts *facts);
/* The cause, and what to do about it. */
const char *handover_failure_text(enum handover_failure failure);

/* Whether a restored shard goes on without a LINEAGE. `has_arrived`: the state is the final one of a
 * handover whose claim is in the store, and no other cluster was restored from the archive. */
bool handover_resumes_exactly(bool has_arrived, uint64_t frozen_end, uint64_t restored_end);
