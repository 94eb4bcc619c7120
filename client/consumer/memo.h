/* A text that is stored with a lease's checkpoints, for its later owners and those of its child shards.
 * Of several, an owner gets the last in byte order. For Weir's own programs; any thread. */
#pragma once

#include <weir/consumer.h>

struct lease_memo {
    char text[256]; /* empty: there is none */
};

struct lease_memo lease_get_memo(struct weir_lease *lease);
/* For the next checkpoints. An empty one leaves the stored one as it is. */
void lease_set_memo(struct weir_lease *lease, const struct lease_memo *memo);
