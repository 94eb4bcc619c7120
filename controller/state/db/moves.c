/* Replicas that move, and what is planned for brokers. A shard without a row here does not move, a
 * broker without one is to go on as it is. */
#include "controller/state/db/internal.h"

const char *const db_schema_moves =
    "CREATE TABLE IF NOT EXISTS shard_moves (\n"
    "  shard       INTEGER PRIMARY KEY, -- stream << 32 | number\n"
    "  state       INTEGER NOT NULL,    -- enum move_state (controller/core/moves/move.h)\n"
    "  from_broker INTEGER NOT NULL,\n"
    "  from_gen    INTEGER NOT NULL,\n"
    "  to_broker   INTEGER NOT NULL,\n"
    "  to_gen      INTEGER NOT NULL,\n"
    "  started_ms  INTEGER NOT NULL     -- cluster time\n"
    ") STRICT;\n"

    "CREATE TABLE IF NOT EXISTS broker_plans (\n"
    "  broker  INTEGER PRIMARY KEY,  -- 0: all of them (mode 1: numbers of replicas are made even)\n"
    "  mode    INTEGER NOT NULL,     -- enum db_broker_mode\n"
    "  label   TEXT NOT NULL,        -- its zone, whatever it says itself; empty: what it says\n"
    "  down_ms INTEGER NOT NULL      -- cluster time when it was found dead; 0: it is alive\n"
    ") STRICT;\n";

void db_move_read(struct db *db, uint64_t shard, struct db_move *out)
{
    (void)DB_ONE(db, DB_USE(db, DB_MOVE_GET, shard), out->state, out->from.broker,
                 out->from.disk_gen, out->to.broker, out->to.disk_gen, out->started_ms);
}

void db_shard_move_put(struct db *db, const struct db_shard *shard)
{
    const struct db_move *move = &shard->move;
    db_note(db, DB_KIND_SHARD, shard->id);
    if (move->state == 0) {
        DB_RUN(db, DB_MOVE_DELETE, shard->id);
    } else {
        DB_RUN(db, DB_MOVE_PUT, shard->id, move->state, move->from.broker, move->from.disk_gen,
               move->to.broker, move->to.disk_gen, move->started_ms);
    }
}

void db_broker_plan_put(struct db *db, const struct db_broker *broker)
{
    db_note(db, DB_KIND_BROKER, broker->id);
    uint32_t mode = broker->mode;
    if (broker->mode == DB_BROKER_REPLACED && broker->was_draining) {
        mode = DB_PLAN_REPLACED_DRAINING;
    }
    DB_RUN(db, DB_PLAN_PUT, broker->id, mode, broker->label, broker->down_ms);
}

enum { REBALANCE_RUNS = 1, REBALANCE_STOPPED = 2 }; /* the mode of broker 0 */

bool db_rebalancing(struct db *db)
{
    return DB_NUMBER(db, DB_REBALANCE_GET) == REBALANCE_RUNS;
}

void db_rebalancing_set(struct db *db, bool rebalancing)
{
    DB_RUN(db, DB_PLAN_PUT, 0, rebalancing, "", 0);
}

void db_rebalance_stop(struct db *db)
{
    if (db_rebalancing(db)) {
        DB_RUN(db, DB_PLAN_PUT, 0, REBALANCE_STOPPED, "", 0);
    }
}

bool db_rebalance_is_stopped(struct db *db)
{
    return DB_NUMBER(db, DB_REBALANCE_GET) == REBALANCE_STOPPED;
}

uint32_t db_moves_to(struct db *db, uint32_t broker)
{
    return (uint32_t)DB_NUMBER(db, DB_MOVES_TO, broker);
}

uint32_t db_drops_count(struct db *db, uint32_t broker, uint64_t shard)
{
    return (uint32_t)(DB_NUMBER(db, DB_DROPS_COUNT, broker, shard) +
                      DB_NUMBER(db, DB_DISK_DROPS_COUNT, broker, shard));
}
