/* How a worker sends to one type of target. lib/delivery/spec/destinations.def lists the types, and
 * struct target_traits has what other programs know of them. All functions block, and run on the
 * thread that owns the sink. */
#pragma once

#include "apps/delivery/transfer/transfer.h"

#define DESTINATION_METRIC(name) WEIR__FLOW_INCREMENT__DESTINATION__##name

/* A test of a definition, which delivers no record. */
struct destination_trial {
    struct worker *worker;
    struct sink *sink;
    const struct plan *plan;
    const struct place *place;
    bool may_write; /* a user has asked for it; a probe must not write or invoke anything */
};

/* One that keeps objects has only a metric, since send.c writes objects through lib/objects. */
struct destination {
    const char *failure_type; /* of the records that it refuses: FAILED_..., in record/failure.h */
    Weir__FlowIncrement__Destination metric; /* for the names of Firehose's metrics */
    bool counts_files;  /* it counts its own objects, if any; else each request counts as one */
    bool knows_commits; /* after a failed commit, progress.may_be_committed says what is in doubt */
    bool bisects;       /* a batch that fails is halved, and only single records are given up */

    /* Whether the target answers, and could take records of the definition. As objects_put(). */
    enum status (*try)(const struct destination_trial *trial, struct error *error);

    /* Sends pending records from progress->first on, as many as the target takes at a time. The
     * receipt says which need not be sent again, whatever the status. OK: there is at least one such
     * record. TOO_LARGE: fewer at a time may do. Others as objects_put(); NOT_FOUND is an index or a
     * table, too. */
    enum status (*send)(const struct sending *s, const struct place *place,
                        struct progress *progress, struct error *error);

    /* The others may be NULL. */

    /* With it, a group is stored whole or not at all, with a mark. It is called when the receipt is
     * open, and the refused records are kept. */
    enum status (*commit)(const struct sending *s, const struct place *place,
                          struct progress *progress, struct error *error);
    /* In the place of progress_refuse(), for `count` records from parcel->first on. NO_MEMORY. */
    enum status (*give_up)(const struct parcel *parcel, size_t count, const char *why,
                           struct receipt *receipt);
    /* Every few seconds between windows: delivers again what the target has lost, and tells the lane its
     * trouble; or maintains the table. */
    void (*watch)(const struct destination_trial *with, struct lane *lane);
    void (*free_staged)(void *staged); /* of progress.staged, which may be NULL */
};

#define X(NAME, word, value, help) extern const struct destination word##_destination;
DESTINATIONS(X)
#undef X

static inline const struct destination *destination_of(const struct worker *worker,
                                                       const struct place *place)
{
    return worker->destinations[place->target.type];
}
