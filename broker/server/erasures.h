/* A group's part in erasures (docs/internals/erasure.md): it gives the compactor their keys, wipes its
 * disk for them, and reports both to the active controller. Private to the folder; on the loop's thread. */
#pragma once

#include "broker/stream/api/compactor.h"
#include "proto/schema/erasure.pb-c.h"

struct erasure_order;
struct ledgers;

struct group_erasures {
    const char *path; /* from here to `ledgers` filled in by hand */
    uint32_t group, group_count;
    struct store *store;
    struct shards *shards;
    const struct route *route;
    struct compactor *compactor;
    struct ledgers *const *ledgers; /* which are opened later */

    Weir__Erasures *known;        /* the last list that the controllers have sent; NULL: none */
    struct erasure_order *orders; /* one for each of those */
    bool is_asking;
    struct session_request request;
};

/* As compactor_options.erasure. */
uint64_t erasures_find(struct group_erasures *all, uint64_t shard, struct pass_filter *out);
/* Once a second. `controller` may be NULL. */
void erasures_run(struct group_erasures *all, struct session *controller, uint64_t now_ms);
void erasures_release(struct group_erasures *all);
