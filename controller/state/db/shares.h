/* A team's share of the limits that the whole cluster has. A team may have four fifths of what the
 * others leave, so it never uses a limit up. Of 50 on-demand streams, the first team can have 40, and
 * the next one 8 of the other 10. Commands depend on these answers. On the database's thread. */
#pragma once

#include "base/status.h"
#include "controller/state/db/owner.h"

enum shared_limit {
    SHARED_QUEUES,
    SHARED_QUEUE_BYTES,
    SHARED_TOPICS,
    SHARED_FIFO_TOPICS,
    SHARED_SUBSCRIPTIONS,
    SHARED_PENDING,
    SHARED_APPLICATIONS,
    SHARED_TABLES,
    SHARED_DELIVERIES,
    SHARED_SQL,
    SHARED_GROUPS,
    SHARED_ON_DEMAND,
    SHARED_SHARDS,
};

struct share_claim {
    enum shared_limit what;
    uint64_t used, more, limit; /* `used` and `limit` are the cluster's */
    const char *name;           /* of the resource that grows; for subscriptions, of their topic */
    Weir__Tag *const *tags;     /* of one that is not stored yet; otherwise none */
    size_t tag_count;
};

/* Whether there is room for a new group of Kafka's consumers, in the cluster and in its team's share. */
bool db_share_has_room_for_group(struct db *db, const char *name, uint64_t groups_max);

/* LIMIT: the resource's team would exceed its share. It costs nothing until four fifths of the limit
 * are used. From then on it reads the names of all resources of that kind. */
NODISCARD enum status db_share_check(struct db *db, struct share_claim claim, struct error *error);
