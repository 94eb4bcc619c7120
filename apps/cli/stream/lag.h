/* How far workers are behind, for commands that show it: the brokers' word. */
#pragma once

#include <weir/app.h>

#include "apps/cli/common/program.h"

/* What is worked out of a lease. Unknown: nobody who knows has answered, or it begins at LATEST. */
struct lag {
    bool known, records_known;
    uint64_t ms, records;
    char sequence_number[WEIR_SEQUENCE_NUMBER_BYTES];
};

/* Fills `lags`, one for each lease; they are zeroed. Leases are by stream. `time_ms` is the
 * controllers' time. Shards are read from side by side, within the command's time. */
void lags_work_out(struct program *program, const struct weir_app_lease *leases, size_t count,
                   uint64_t time_ms, struct lag *lags);
