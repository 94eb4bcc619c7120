#include "controller/state/db/shares.h"

#include <inttypes.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/state/db/internal.h"
#include "controller/state/db/kafka_groups.h"
#include "controller/state/db/usage.h"

enum { SHARE_LEFT_ONE_IN = 5 };

static const struct {
    enum db_statement holders; /* each row has the name of a resource, and how much it holds */
    enum arn_kind kind;
    const char *noun;
} shared_limits[] = {
    [SHARED_QUEUES] = {DB_HOLDERS_QUEUES, ARN_QUEUE, "queues"},
    [SHARED_QUEUE_BYTES] = {DB_HOLDERS_QUEUE_BYTES, ARN_QUEUE,
                            "bytes of queues' attributes and tags"},
    [SHARED_TOPICS] = {DB_HOLDERS_TOPICS, ARN_TOPIC, "topics"},
    [SHARED_FIFO_TOPICS] = {DB_HOLDERS_FIFO_TOPICS, ARN_TOPIC, "FIFO topics"},
    [SHARED_SUBSCRIPTIONS] = {DB_HOLDERS_SUBSCRIPTIONS, ARN_TOPIC, "subscriptions"},
    [SHARED_PENDING] = {DB_HOLDERS_PENDING, ARN_TOPIC, "unconfirmed subscriptions"},
    [SHARED_APPLICATIONS] = {DB_HOLDERS_APPLICATIONS, ARN_APPLICATION, "consumer applications"},
    [SHARED_TABLES] = {DB_HOLDERS_TABLES, ARN_TABLE, "tables"},
    [SHARED_DELIVERIES] = {DB_HOLDERS_DELIVERIES, ARN_DELIVERY, "deliveries"},
    [SHARED_SQL] = {DB_HOLDERS_SQL, ARN_SQL, "SQL applications"},
    [SHARED_GROUPS] = {DB_HOLDERS_GROUPS, ARN_GROUP, "consumer groups"},
    [SHARED_ON_DEMAND] = {DB_HOLDERS_STREAMS, ARN_STREAM, "on-demand streams"},
    [SHARED_SHARDS] = {DB_HOLDERS_STREAMS, ARN_STREAM, "open shards"},
};

static uint64_t share_of(uint64_t left)
{
    return left - left / SHARE_LEFT_ONE_IN;
}

/* For streams, the statement gives the id in place of an amount. */
static uint64_t amount_held(struct db *db, enum shared_limit what, uint64_t value)
{
    if (what == SHARED_SHARDS) {
        return DB_NUMBER(db, DB_SHARDS_OPEN, db_shard_id((uint32_t)value, 0),
                         db_shard_id((uint32_t)value + 1, 0));
    }
    if (what != SHARED_ON_DEMAND) {
        return value;
    }
    Weir__StreamAttributes *attributes = db_attributes_get(db, (uint32_t)value);
    bool is_on_demand =
        attributes != NULL && attributes->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND;
    weir__stream_attributes__free_unpacked(attributes, NULL);
    return is_on_demand;
}

static uint64_t held_by_team(struct db *db, const Weir__ClusterSettings *settings,
                             enum shared_limit what, const Weir__Team *team)
{
    AUTO(arena_release) struct arena arena = {0};
    char name[DB_USAGE_TEXT_BYTES] = "";
    uint64_t sum = 0, value = 0;
    sqlite3_stmt *rows = DB_USE(db, shared_limits[what].holders);
    while (DB_NEXT(db, rows, name, value)) {
        if (db_owner(db, settings, shared_limits[what].kind, name, &arena).team == team) {
            sum += amount_held(db, what, value);
        }
        arena_reuse(&arena);
    }
    return sum;
}

static void free_share_settings(Weir__ClusterSettings **settings)
{
    weir__cluster_settings__free_unpacked(*settings, NULL);
}

enum status db_share_check(struct db *db, struct share_claim claim, struct error *error)
{
    if (claim.used + claim.more <= share_of(claim.limit)) {
        return STATUS_OK;
    }
    AUTO(arena_release) struct arena arena = {0};
    AUTO(free_share_settings) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    const Weir__Team *team =
        claim.tag_count > 0
            ? team_of(settings, claim.name, claim.tags, claim.tag_count)
            : db_owner(db, settings, shared_limits[claim.what].kind, claim.name, &arena).team;
    if (team == NULL || !team->counts_all ||
        (settings->n_teams == 1 && team_has_prefix(team, ""))) { /* then there are no others */
        return STATUS_OK;
    }
    uint64_t own = min_u64(held_by_team(db, settings, claim.what, team), claim.used);
    uint64_t share = share_of(claim.limit - min_u64(claim.limit, claim.used - own));
    return own + claim.more <= share
               ? STATUS_OK
               : error_set(error, STATUS_LIMIT,
                           "Team %s may have %" PRIu64 " of the cluster's %" PRIu64
                           " %s, because other teams need the rest. Remove some of the team's.",
                           team->name, share, claim.limit, shared_limits[claim.what].noun);
}

bool db_share_has_room_for_group(struct db *db, const char *name, uint64_t groups_max)
{
    const struct share_claim claim = {SHARED_GROUPS, db_kafka_totals(db).groups, 1, groups_max,
                                      .name = name};
    return claim.used < groups_max && db_share_check(db, claim, &(struct error){0}) == STATUS_OK;
}
