/* What a broker knows of its cluster. Each event loop has a copy, and all copies get the same updates
 * in the same order, so look-ups need no lock. One home thread for each copy. */
#pragma once

#include "broker/gateway/keys/keys.h"
#include "broker/queue/catalog/catalog.h"
#include "lib/iam/rights/rights.h"
#include "proto/route/route.h"

struct cluster_view {
    struct route *route;
    struct keys *keys;       /* what signatures are checked with */
    struct rights *rights;   /* who may do what */
    struct catalog *catalog; /* the rows of queues */
};

/* Only read, so several threads may apply one at the same time. */
struct view_update {
    enum { VIEW_METADATA, VIEW_KEYS, VIEW_VERIFIERS, VIEW_RIGHTS, VIEW_QUEUES } kind;
    const Weir__MetadataUpdate *metadata;
    const Weir__SigningKeys *keys; /* NULL: the controllers have none */
    const Weir__Verifiers *verifiers;
    Weir__RightsRows *const *rights; /* the parts of one reply; none: there are no users yet */
    size_t rights_count;
    const Weir__QueueRows *queues;
};

/* Applies an update to every copy before it returns. Errors as cluster_view_apply(). */
struct view_writer {
    enum status (*write)(void *context, const struct view_update *update, struct error *error);
    void *context;
};

/* NO_MEMORY. Release it in either case. */
NODISCARD enum status cluster_view_open(struct cluster_view *view,
                                        const uint8_t cluster[CLUSTER_ID_BYTES]);
void cluster_view_release(struct cluster_view *view);

/* Errors are those of route_apply(), keys_take(), rights_take() and catalog_apply(). Only the first
 * sets *error. */
NODISCARD enum status cluster_view_apply(const struct cluster_view *view,
                                         const struct view_update *update, struct error *error);
NODISCARD enum status cluster_view_write(const struct view_writer *writer,
                                         struct view_update update);
