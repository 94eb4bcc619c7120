/* What the files of apps/analytics/prepare share. */
#pragma once

#include "apps/analytics/prepare/prepare.h"

/* NULL: it has no SQL, or none that can be planned. */
struct plan *plan_stored(const struct definition_body *body);

/* Fills `out` for an update from `diff->before` to `diff->after`, and completes the diff. */
enum weir_status forecast_update(const struct preparation *p, const struct definition_body *body,
                                 struct plan_diff *diff, struct forecast *out,
                                 struct weir_error *error);

/* What an input still has of the records that a version has read. */
struct retained {
    int64_t created_ms; /* of its stream; 0: that is gone */
    int64_t from_ms;    /* no later record has expired; 0: none has */
};

struct retention {
    struct retained inputs[PLAN_INPUTS_MAX];
    uint64_t hours; /* the shortest of their streams */
    /* Unless OK, a from_ms assumes the worst of a silent shard. So no loss is acted on. */
    struct weir_error doubt;
};

/* For the inputs of `plan`, which is that of p->old. */
enum weir_status retention_fetch(const struct preparation *p, const struct plan *plan,
                                 struct retention *out, struct weir_error *error);

/* For the inputs that are no tables. `retained_ms` allows for the time until a worker reads them. */
enum weir_status retention_of_streams(const struct start_request *r, struct input_times *out,
                                      struct weir_error *error);
