/* What moving an application's checkpoints would do, for weirctl and the console. Prints nothing. */
#pragma once

#include "apps/cli/common/place.h"
#include "apps/status/description.h"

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
    uint32_t stream_id, shard;
    struct weir_app_position from, to; /* SHARD_END also stands for no lease */
    double more; /* records to read afterwards, less those before; NAN: unknown */
};

/* Zeroed at first. */
struct reset_plan {
    struct reset_move *moves;
    size_t count, capacity;
    double repeated, skipped; /* records; NAN: unknown */
    bool is_upper_bound;
};
void reset_plan_release(struct reset_plan *plan);

/* Of a RESET, REMOVE_STREAM or UNDO. A time becomes an offset where a record has arrived since. */
WEIR_NODISCARD enum weir_status reset_plan_make(const struct probe *probe,
                                                const struct description *d,
                                                const struct weir_app_request *request,
                                                struct reset_plan *out, struct weir_error *error);
