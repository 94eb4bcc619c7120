/* The one rule that says whose a resource is. Quotas, usage and the audit log all use it.
 *
 * A resource that a user has named is its own owner, and lib/team finds its team by its name and
 * tags. A derived resource has the team of the resource that caused it:
 *
 *   a consumer                                its stream
 *   the stream "firehose.NAME"                its Firehose stream
 *   a mapping or a channel                    its source, unless its own name or tags choose a team
 *   SQL's snapshots, exchanges and tables     their application
 *   the stored results of a function          their delivery
 *   a store of rejected records               its delivery or SQL application
 *   the stream of a single topic              that topic
 *   the application of a delivery or topic    that delivery or topic
 *
 * Subscriptions and their fan-out go by the name of their topic. Commands depend on these answers.
 * On the database's thread. */
#pragma once

#include "lib/access/arn.h"
#include "lib/team/team.h"

struct db;

struct owner {
    enum arn_kind kind;     /* of the resource that is charged. ARN_CLUSTER: the cluster itself */
    const char *name;       /* of that resource, borrowed from the arguments or in the arena */
    const Weir__Team *team; /* borrowed from the settings; NULL: it has none */
};

/* `name` is as in struct access_resource: for a consumer it is the name of its stream. A resource
 * that does not exist goes by its name alone. `settings` may be NULL. It reads a few rows; for the
 * stream of a reference table, it searches the definitions of all SQL applications. */
struct owner db_owner(struct db *db, const Weir__ClusterSettings *settings, enum arn_kind kind,
                      const char *name, struct arena *arena);

/* The same for an exchange that is not stored yet. */
struct owner db_owner_of_exchange(struct db *db, const Weir__ClusterSettings *settings,
                                  const Weir__StreamAttributes *attributes, struct arena *arena);

/* The owner that an SQL application or a delivery would have if its definition had this body. */
struct owner db_owner_with_body(struct db *db, const Weir__ClusterSettings *settings,
                                enum arn_kind kind, const char *name, struct bytes body,
                                struct arena *arena);
