/* Why a delivery's table is wrong: TableFlaws of proto/schema/flow.proto, with room for its texts. Commands
 * apply flow_flaws_add(), so a change of it takes a new version of commands. Pure. */
#pragma once

#include "lib/flow/counts.h"
#include "proto/schema/flow.pb-c.h"

/* A zeroed struct has none. */
struct flow_flaws {
    uint64_t dropped_values, rejected_changes, since_unix_ms;
    bool has_keys;
    char dropped_fields[FLOW_REASON_BYTES], remedy[FLOW_REASON_BYTES],
        rejected_change[FLOW_REASON_BYTES], sibling[FLOW_REASON_BYTES], outdated[FLOW_REASON_BYTES];
};

/* The latest fields and the first change stay. `from` may be NULL. */
void flow_flaws_add(struct flow_flaws *to, const Weir__TableFlaws *from);
/* Returns `room`, which borrows from `flaws`; NULL if there are none. */
Weir__TableFlaws *flow_flaws_message(struct flow_flaws *flaws, Weir__TableFlaws *room);
