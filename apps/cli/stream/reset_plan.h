/* What moving an application's checkpoints would do, for weirctl and the console. Prints nothing. */
#pragma once

#include "apps/cli/common/place.h"
#include "apps/status/description.h"

/* Sets *error, and returns the status. */
enum weir_status reset_refuse(struct weir_error *error, enum weir_status status, const char *format,
                              ...) __attribute__((format(printf, 3, 4)));

/* Finds the lease that the options name. `stream` and `shard` may be NULL if that leaves one lease.
 * NOT_FOUND, INVALID. */
WEIR_NODISCARD enum weir_status reset_find_lease(const struct description *d, const char *stream,
                                                 const uint32_t *shard,
                                                 const struct weir_app_lease **out,
                                                 struct weir_error *error);

/* Sets the position of `request`, and its lease if `shard` or the place is about one. It checks an
 * offset or a sequence number against that shard. request->stream is set before. */
WEIR_NODISCARD enum weir_status reset_aim(const struct probe *probe, const struct description *d,
                                          struct read_place place, const uint32_t *shard,
                                          struct weir_app_request *request,
                                          struct weir_error *error);

struct reset_move {
    char stream[WEIR_APP_STREAM_BYTES];
    uint32_t stream_id, shard, partition;
    struct weir_app_position from, to; /* SHARD_END also stands for no lease */
    double more; /* records to read afterwards, less those before; NAN: unknown */
};

/* Zeroed at first. */
struct reset_plan {
    struct reset_move *moves;
    size_t count, capacity;
    double repeated, skipped; /* records; NAN: unknown */
    bool is_upper_bound;
    bool
        may_lack_shards; /* the stream, and so its shards without a lease, could not be described */
    bool is_of_group;    /* the offsets are Kafka's, and LATEST stands for none */
    struct weir_position skipped_record; /* of GROUP_SKIP */
};
void reset_plan_release(struct reset_plan *plan);

/* Of a RESET, REMOVE_STREAM or UNDO. A time becomes an offset where a record has arrived since. */
WEIR_NODISCARD enum weir_status reset_plan_make(const struct probe *probe,
                                                const struct description *d,
                                                const struct weir_app_request *request,
                                                struct reset_plan *out, struct weir_error *error);

/* ---- the same for a Kafka group ---- */

/* The pointers may be NULL. */
struct group_change {
    enum { GROUP_RESET, GROUP_SKIP, GROUP_REMOVE, GROUP_UNDO } action;
    const char *stream;
    const uint32_t *shard, *partition;
    struct read_place
        place; /* RESET: where to, and an offset is Kafka's. UNDO: since when, or zeroed */
};

/* After OK the plan has at least one move. */
WEIR_NODISCARD enum weir_status group_plan_make(const struct probe *probe,
                                                const struct description *d,
                                                const struct group_change *change,
                                                struct reset_plan *out, struct weir_error *error);
/* In one command. IN_USE: the group has members. */
WEIR_NODISCARD enum weir_status group_plan_apply(const struct probe *probe,
                                                 const struct description *d,
                                                 const struct reset_plan *plan, bool removes,
                                                 struct weir_error *error);
