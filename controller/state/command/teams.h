/* Private to controller/state/command: what the quotas of teams allow other commands. A team may be
 * NULL, for none. False: the command is refused with the reason. */
#pragma once

#include "controller/state/command/internal.h"
#include "controller/state/db/shares.h"

/* Whether the team may have `more` further open shards. It reads all streams if there is a quota. */
bool teams_allow_shards(struct db *db, const Weir__ClusterSettings *settings,
                        const Weir__Team *team, uint64_t more, struct db_result *result);

/* The same for a stream that is to have `shards`. */
bool teams_allow_growth(struct db *db, const struct db_stream *stream, uint64_t shards,
                        struct db_result *result);

/* All that a new stream needs of its team's quota and shares. */
bool teams_allow_stream(struct db *db, const Weir__ClusterSettings *settings, const char *name,
                        const Weir__StreamAttributes *attributes, uint64_t shards,
                        struct db_result *result);

/* As db_share_check(). */
bool teams_allow_share(struct db *db, struct share_claim claim, struct db_result *result);
/* The same for a stream that is to become on-demand. */
bool teams_allow_on_demand(struct db *db, const Weir__ClusterSettings *settings, const char *name,
                           const Weir__StreamAttributes *attributes, struct db_result *result);

/* Whether a change of tags may take a resource from one team to another. `stream` is NULL for a
 * queue or topic. */
bool teams_allow_move(struct db *db, const Weir__ClusterSettings *settings, const Weir__Team *from,
                      const Weir__Team *to, const struct db_stream *stream,
                      struct db_result *result);
