/* How far workers are behind: the brokers' word. */
#pragma once

#include <weir/app.h>

#include "apps/status/probe.h"

/* What is worked out of a lease. Unknown: nobody who knows has answered, or it begins at LATEST. */
struct lag {
    bool known, records_known;
    bool is_upper_bound; /* of `records` */
    uint64_t ms, records;
    uint64_t retention_ms; /* of its stream; 0: unknown */
    char sequence_number[WEIR_SEQUENCE_NUMBER_BYTES];
    char first_unread[WEIR_SEQUENCE_NUMBER_BYTES]; /* "": no record was read */
};

/* The age of a lag costs one read of the shard. */
enum lag_ages {
    LAG_ALL_AGES,
    LAG_AGES_AT_RISK, /* not where a worker checkpoints and is near the end of the shard */
    LAG_NO_AGES,      /* for a caller that cannot read records */
};

/* Fills `lags`, one for each lease; they are zeroed. Leases are by stream. `time_ms` is the
 * controllers' time. Shards are read from side by side, within the probe's time. */
void lags_work_out(const struct probe *probe, const struct weir_app_lease *leases, size_t count,
                   uint64_t time_ms, enum lag_ages ages, struct lag *lags);
