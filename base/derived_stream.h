/* The internal streams that workers and clients create for one SQL application or delivery. They
 * belong to its team (controller/state/db/owner.h). */
#pragma once

#include "base/results_stream.h"

/* With the id of the application's definition, a task and a generation. */
#define SNAPSHOT_STREAM_PREFIX "_weir_sql_state_"
/* With a random number. The application's definition names the stream. */
#define TABLE_STREAM_PREFIX "_weir_sql_table_"
/* With the number of a layout. The tag has the id of the application's definition. */
#define EXCHANGE_STREAM_PREFIX "_weir_sql_rows_"
#define EXCHANGE_OWNER_TAG     "weir-application"

static inline bool stream_is_exchange(const char *name)
{
    return strncmp(name, EXCHANGE_STREAM_PREFIX, sizeof(EXCHANGE_STREAM_PREFIX) - 1) == 0;
}
