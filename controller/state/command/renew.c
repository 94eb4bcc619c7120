/* The first entries after the restore of a backup.
 *
 * What was numbered since it was taken is not in the rows, but lives on in brokers' promises, on
 * their disks, in clients. An epoch that is used twice would be led by two brokers
 * (docs/internals/replication.md R1): so every shard is elected anew, in an epoch that nobody has heard of.
 *
 * And replicas may have moved since. Where the rows think them nobody answers, or, worse, somebody
 * who lacks the newest records. Brokers remember the metadata that they had: before anything is
 * elected they tell which of its configurations are newer. */
#include "base/cleanup.h"
#include "controller/core/moves/move.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/escrow.h"
#include "controller/state/command/internal.h"
#include "proto/schema/site_rules.h"

/* Who has no replica any more must not make an empty one for an election (R14). Only a restore by
 * 0.3.0 or older does not presume: its entries must apply as they did. */
static void all_made(struct db_config *cfg, bool is_presumed)
{
    for (uint32_t v = 0; v < cfg->voter_count; v++) {
        cfg->voter[v].made = !is_presumed;
        cfg->voter[v].is_presumed = is_presumed;
    }
}

struct renewal {
    struct db *db;
    bool presumes;
};

static void renew_shard(const struct db_shard *shard, void *context)
{
    const struct renewal *renewal = context;
    struct db *db = renewal->db;
    struct db_shard row = *shard;
    if (row.phase == DB_SHARD_DELETED) {
        row.cfg = (struct db_config){0}; /* nobody is told to delete it: it goes to quarantine */
        db_shard_configs_put(db, &row);
        return;
    }
    row.phase = DB_SHARD_ELECTING;
    row.epoch = db_renewed_epoch(db, row.epoch);
    row.leader = (struct db_replica){0};
    row.leader_boot = 0;
    all_made(&row.cfg, renewal->presumes);
    all_made(&row.prev_cfg, renewal->presumes);
    db_shard_put(db, &row);
    db_shard_configs_put(db, &row);
}

/* From its older checkpoints a delivery cuts other windows. In a run that it has had, they would
 * replace its objects, and databases would skip them. */
static void renew_runs(struct db *db)
{
    for (Weir__Definition *row = db_definition_next(db, "", ""), *next; row != NULL; row = next) {
        row->run = db_renewed_epoch(db, row->run);
        db_definition_put(db, row);
        next = db_definition_next(db, row->kind, row->name);
        weir__definition__free_unpacked(row, NULL);
    }
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings != NULL) {
        settings->definitions_revision++;
        db_settings_put(db, settings);
    }
}

/* Whether it is the final state of a planned switch. A whole restore removes that mark. */
static bool renew_is_of_handover(struct db *db)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    return site_handover_has_reached(settings, SITE_HANDOVER(SAVING));
}

void command_renew(struct db *db)
{
    bool is_new_restore = db_renew_lease_numbers(db);
    bool defers_runs = renew_is_of_handover(db); /* to archive_take_generation() */
    if (is_new_restore && !defers_runs) {
        renew_runs(db);
    }
    escrow_await(db);
    db_renew_numbers(db);
    db_shard_each(db, 0, renew_shard, &(struct renewal){.db = db, .presumes = is_new_restore});
    /* Who was to delete a replica may have done it, and have got another one since. */
    db_drops_forget(db);
    command_finish_deletions(db);
    command_renew_rights(db);
    db_queues_renew(db);
    archive_renew(db);
    if (is_new_restore && defers_runs &&
        renew_is_of_handover(db)) { /* only the controllers were lost */
        renew_runs(db);
    }
    origin_renew(db);
}

/* ---- replicas that have moved ---- */

/* False: no broker could have told that. */
static bool read_moved(const Weir__ReplicaConfig *in, struct db_config *out)
{
    if (!command_read_config(in, out) || out->voter_count > REPLICAS_PER_SHARD) {
        return false;
    }
    for (uint32_t v = 0; v < out->voter_count; v++) {
        for (uint32_t before = 0; before < v; before++) {
            if (out->voter[before].broker == out->voter[v].broker) {
                return false;
            }
        }
        if (out->voter[v].broker == 0) {
            return false;
        }
    }
    return true;
}

/* The voter that the other configuration does not have; broker 0: it has all. */
static struct db_replica only_in(const struct db_config *cfg, const struct db_config *other)
{
    for (uint32_t v = 0; v < cfg->voter_count; v++) {
        if (db_config_voter(other, cfg->voter[v].broker, cfg->voter[v].disk_gen) == NULL) {
            return cfg->voter[v];
        }
    }
    return (struct db_replica){0};
}

/* Its replicas and its preferred leader, in the brokers' counts. */
static void count(struct db *db, const struct db_shard *row, int64_t by)
{
    for (uint32_t v = 0; v < row->cfg.voter_count; v++) {
        db_broker_load_add(db, row->cfg.voter[v].broker, by, 0);
    }
    if (row->move.state != 0) {
        db_broker_load_add(db, command_move_other(row).broker, by, 0);
    }
    db_broker_load_add(db, row->preferred, 0, by);
}

bool command_take_replicas(struct db *db, struct db_shard row, const Weir__HeldConfig *held,
                           bool presumes)
{
    struct db_config cfg, prev;
    if (held->config == NULL || !read_moved(held->config, &cfg) ||
        !read_moved(held->prev_config, &prev) || cfg.voter_count == 0 ||
        cfg.version <= row.cfg.version) {
        return false;
    }
    all_made(&cfg, presumes);
    all_made(&prev, presumes);
    count(db, &row, -1);
    row.cfg = cfg;
    row.prev_cfg = prev;
    row.move = (struct db_move){0};
    if (prev.voter_count > 0) {                      /* a move was about to end */
        bool fell_back = prev.version > cfg.version; /* R5: the best log was only in the old one */
        row.move = (struct db_move){.state = MOVE_JOINING,
                                    .from = fell_back ? only_in(&cfg, &prev) : only_in(&prev, &cfg),
                                    .to = fell_back ? only_in(&prev, &cfg) : only_in(&cfg, &prev),
                                    .started_ms = db_meta(db)->time_ms};
    }
    bool kept = false;
    for (uint32_t v = 0; v < cfg.voter_count; v++) {
        kept = kept || cfg.voter[v].broker == row.preferred;
    }
    row.preferred = kept ? row.preferred : cfg.voter[0].broker;
    row.epoch++; /* whatever was promised to the other configuration (R15) */
    count(db, &row, 1);
    db_shard_put(db, &row);
    db_shard_configs_put(db, &row);
    db_shard_move_put(db, &row);
    return true;
}

void command_recall(struct db *db, const Weir__HeldConfig *held)
{
    struct db_shard row;
    if (db_recalls(db) && held->shard <= INT64_MAX && db_shard_get(db, held->shard, &row) &&
        row.phase == DB_SHARD_ELECTING) {
        (void)command_take_replicas(db, row, held, row.cfg.voter[0].is_presumed);
    }
}

void command_forget_shard(struct db *db, struct db_shard row)
{
    if (row.phase != DB_SHARD_DELETED) {
        count(db, &row, -1);
    }
    row.cfg = row.prev_cfg = (struct db_config){0};
    row.move = (struct db_move){0};
    row.preferred = 0;
    command_drop_shard(db, &row);
    db_shard_configs_put(db, &row);
    db_shard_move_put(db, &row);
}
