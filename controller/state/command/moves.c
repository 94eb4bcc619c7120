/* Replicas that move: a learner is named, joins with a joint epoch, and when that is stable the old
 * replica owes its deletion (docs/internals/moves.md, R14 … R16). Whatever does not fit the rows
 * any more changes nothing: the active controller plans anew. */
#include "base/check.h"
#include "controller/core/moves/plan.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/internal.h"
#include "controller/state/row.h"

/* The zones of the voters, with `to` in the place of voter `at`, are no fewer than now. */
static bool zones_are_kept(struct db *db, const struct db_config *cfg, uint32_t at,
                           const struct db_broker *to)
{
    struct db_broker broker[REPLICA_VOTERS_MAX];
    const char *now[REPLICA_VOTERS_MAX], *then[REPLICA_VOTERS_MAX];
    if (at == cfg->voter_count) {
        return true; /* one more */
    }
    for (uint32_t v = 0; v < cfg->voter_count; v++) {
        if (!db_broker_get(db, cfg->voter[v].broker, &broker[v])) {
            return false;
        }
        now[v] = broker[v].zone;
        then[v] = v == at ? to->zone : broker[v].zone;
    }
    return plan_zones(then, cfg->voter_count) >= plan_zones(now, cfg->voter_count);
}

/* That order would delete the learner. One for another disk, which may hang, does no harm. */
static bool owes_drop(struct db *db, const struct db_broker *broker, uint32_t disk_gen,
                      uint64_t shard)
{
    uint64_t next = 0;
    return db_drops_get(db, broker->id, broker->disks.are_listed ? disk_gen : 0, shard - 1, &next,
                        1) > 0 &&
           next == shard;
}

static void begin(struct db *db, const Weir__CmdMoveBegin__Item *in, bool by_bytes)
{
    struct db_shard row;
    struct db_broker to;
    if (in->from == NULL || in->shard > INT64_MAX || !db_shard_get(db, in->shard, &row) ||
        !db_broker_get(db, in->to, &to)) {
        return;
    }
    uint32_t at = db_config_find(&row.cfg, in->from->broker);
    uint32_t there = db_config_find(&row.cfg, in->to);
    uint32_t disk_gen = in->to_disk_gen != 0 ? in->to_disk_gen : to.disk_gen;
    /* From nobody: after a forced recovery the shard has fewer replicas than it should. */
    bool adds = in->from->broker == 0 && row.cfg.voter_count < REPLICAS_PER_SHARD;
    bool good =
        row.phase == DB_SHARD_ACTIVE && row.prev_cfg.voter_count == 0 && row.move.state == 0 &&
        to.alive && to.mode == DB_BROKER_NORMAL && db_broker_has_disk(&to, disk_gen) &&
        !disk_set_has(&to.disks.draining, disk_gen) &&
        (adds || (at < row.cfg.voter_count && row.cfg.voter[at].disk_gen == in->from->disk_gen));
    /* Another voter's broker is no place for it; its own one is, with another disk. */
    bool fits = there == row.cfg.voter_count ||
                (!adds && there == at && row.cfg.voter[at].disk_gen != disk_gen);
    if (!good || !fits || (!by_bytes && db_moves_to(db, to.id) >= PLAN_LEARNERS_MAX) ||
        owes_drop(db, &to, disk_gen, row.id) || !zones_are_kept(db, &row.cfg, at, &to)) {
        return;
    }
    row.move = (struct db_move){
        .state = MOVE_COPYING,
        .from = adds ? (struct db_replica){0} : row.cfg.voter[at],
        .to = {.broker = to.id, .disk_gen = disk_gen},
        .started_ms = db_meta(db)->time_ms,
    };
    db_shard_move_put(db, &row);
    db_broker_load_add(db, to.id, 1, 0);
}

void command_move_begin(struct db *db, const Weir__Command *command, struct db_result *result)
{
    (void)result;
    for (size_t i = 0; i < command->move_begin->n_items; i++) {
        begin(db, command->move_begin->items[i], command->move_begin->by_bytes);
    }
}

static void take_config(struct db_config *to, const struct replica_config *from)
{
    CHECK(from->voter_count <= REPLICA_VOTERS_MAX);
    to->version = from->version;
    to->voter_count = from->voter_count;
    for (uint32_t v = 0; v < from->voter_count; v++) {
        to->voter[v] = (struct db_replica){
            .broker = from->voter[v].broker, .disk_gen = from->voter[v].disk_gen, .made = true};
    }
}

static void join(struct db *db, const Weir__CmdMoveJoin__Item *in)
{
    struct db_shard shard;
    if (in->to == NULL || in->shard > INT64_MAX || !db_shard_get(db, in->shard, &shard)) {
        return;
    }
    struct move move = move_of(&shard);
    struct election_row row = election_row_of(&shard);
    if (shard.move.state == 0 || in->epoch != row.epoch || in->to->broker != move.to.broker ||
        in->to->disk_gen != move.to.disk_gen || !move_may_join(&move, &row)) {
        return;
    }
    struct db_config before = shard.cfg;
    move_join(&move, &row);
    take_config(&shard.cfg, &row.cfg);
    for (uint32_t v = 0; v < before.voter_count; v++) { /* which of the others are made stays */
        if (before.voter[v].broker != move.from.broker) {
            shard.cfg.voter[v].made = before.voter[v].made;
            shard.cfg.voter[v].is_presumed = before.voter[v].is_presumed;
        }
    }
    shard.prev_cfg = before;
    if (shard.preferred != row.preferred) {
        db_broker_load_add(db, shard.preferred, 0, -1);
        db_broker_load_add(db, row.preferred, 0, 1);
        shard.preferred = row.preferred;
    }
    shard.phase = DB_SHARD_ELECTING;
    shard.epoch = row.epoch;
    shard.leader = (struct db_replica){0};
    shard.leader_boot = 0;
    shard.move.state = MOVE_JOINING;
    db_shard_put(db, &shard);
    db_shard_configs_put(db, &shard);
    db_shard_move_put(db, &shard);
    archive_note_new_replica(db, shard.id);
}

void command_move_join(struct db *db, const Weir__Command *command, struct db_result *result)
{
    (void)result;
    for (size_t i = 0; i < command->move_join->n_items; i++) {
        join(db, command->move_join->items[i]);
    }
}

struct db_replica command_move_other(const struct db_shard *shard)
{
    uint32_t at = db_config_find(&shard->cfg, shard->move.to.broker);
    bool joined =
        at < shard->cfg.voter_count && shard->cfg.voter[at].disk_gen == shard->move.to.disk_gen;
    return joined ? shard->move.from : shard->move.to;
}

/* The replica is wanted no longer: its broker is told, for good (R16). An order that names no
 * disk would delete whichever replica the broker has now. */
void command_drop_replica(struct db *db, uint64_t shard, struct db_replica replica,
                          struct db_replica other)
{
    struct db_broker broker;
    if (replica.broker == 0) {
        return; /* the move added one */
    }
    db_broker_load_add(db, replica.broker, -1, 0);
    if (db_broker_get(db, replica.broker, &broker) &&
        (broker.disks.are_listed ||
         (replica.broker != other.broker && broker.disk_gen == replica.disk_gen))) {
        db_drop_put(db, replica, shard);
    }
}

static void tell_moved(struct db *db, uint64_t shard, const struct db_move *move)
{
    if (move->from.broker == 0 || move->from.broker == move->to.broker) {
        db_event_of_shard(db, DB_TOPIC_MOVE, shard, 0, "broker-%u has a new replica",
                          move->to.broker);
    } else {
        db_event_of_shard(db, DB_TOPIC_MOVE, shard, 0, "replica moved from broker-%u to broker-%u",
                          move->from.broker, move->to.broker);
    }
}

static void settle(struct db *db, struct db_shard *row)
{
    struct move move = move_of(row);
    struct election_row seen = election_row_of(row);
    struct db_move before = row->move;
    switch (move_next(&move, &seen)) {
    case MOVE_WAIT:
    case MOVE_COPY:
        return;
    case MOVE_AGAIN:
        row->move.state = MOVE_COPYING;
        break;
    case MOVE_DONE:
        row->move = (struct db_move){0};
        tell_moved(db, row->id, &before);
        command_drop_replica(db, row->id, before.from, before.to);
        break;
    case MOVE_VOID:
        row->move = (struct db_move){0};
        command_drop_replica(db, row->id, before.to, (struct db_replica){0});
        break;
    }
    db_shard_move_put(db, row);
}

void command_move_settled(struct db *db, struct db_shard *row)
{
    if (row->move.state != 0) {
        settle(db, row);
    }
}

void command_move_end(struct db *db, const Weir__Command *command, struct db_result *result)
{
    (void)result;
    for (size_t i = 0; i < command->move_end->n_shards; i++) {
        struct db_shard row;
        uint64_t shard = command->move_end->shards[i];
        if (shard > INT64_MAX || !db_shard_get(db, shard, &row) || row.move.state != MOVE_COPYING) {
            continue;
        }
        struct db_move before = row.move;
        db_event_of_shard(db, DB_TOPIC_MOVE, row.id, 0,
                          "the move of a replica to broker-%u was "
                          "given up",
                          before.to.broker);
        row.move = (struct db_move){0};
        command_drop_replica(db, row.id, before.to, (struct db_replica){0});
        db_shard_move_put(db, &row);
    }
}
