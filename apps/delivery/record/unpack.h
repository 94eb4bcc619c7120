/* What services pack before they send it: the log events of CloudWatch Logs. Pure. */
#pragma once

#include "base/json_reader.h"

/* The messages of {"messageType": "DATA_MESSAGE", "logEvents": [{"message": "..."}]}, one after
 * another, also of several such documents; control messages are left out. A zeroed struct with the reader set is at the beginning. */
struct log_events {
    struct json_reader json;
    bool begun;
};
/* NOT_FOUND: there is no further one; INVALID: these are no log events; NO_MEMORY. */
NODISCARD enum status log_events_next(struct log_events *events, struct bytes *out_message);
