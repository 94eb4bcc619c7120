/* What the first entry after a restore does in a cluster with an archive. The cluster writes to a new
 * line, and its rows wait for a worker (A22, A26).
 *
 * If the brokers are lost too, every shard loses its replicas until its row resumes (A24). A shard
 * without voters takes part in no election and no move. */
#include <stdlib.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/place.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/command_version.h"
#include "proto/schema/site_rules.h"
#include "proto/wire/batch.h"

enum { RUNS_PER_GENERATION = 10000 };

struct broker_ids {
    struct db *db;
    uint32_t *id;
    size_t count, capacity;
};

static void add_broker(const struct db_broker *broker, void *context)
{
    struct broker_ids *ids = context;
    if (ARRAY_ROOM(ids->id, ids->count, ids->capacity)) {
        ids->id[ids->count++] = broker->id;
    } else {
        db_abort(ids->db, STATUS_NO_MEMORY, "out of memory");
    }
}

static void remove_brokers(struct db *db)
{
    struct broker_ids ids = {.db = db};
    struct db_broker broker;
    db_broker_each(db, add_broker, &ids);
    for (size_t i = 0; i < ids.count && db_broker_get(db, ids.id[i], &broker); i++) {
        broker.mode = DB_BROKER_REMOVED;
        broker.alive = false;
        broker.down_ms = 0;
        broker.replicas = broker.preferred = 0;
        db_broker_put(db, &broker);
        db_broker_plan_put(db, &broker);
        db_restored_told(db, broker.id);
    }
    free(ids.id);
    db_recalls_end(db);
    db_rebalancing_set(db, false);
}

void archive_lose_replicas(struct db *db, const struct db_shard *old)
{
    struct db_shard shard = *old;
    shard.phase = DB_SHARD_ELECTING;
    shard.leader = (struct db_replica){0};
    shard.leader_boot = 0;
    shard.cfg = (struct db_config){.version = old->cfg.version};
    shard.prev_cfg = (struct db_config){0};
    shard.move = (struct db_move){0};
    shard.preferred = 0;
    db_shard_put(db, &shard);
    db_shard_configs_put(db, &shard);
    db_shard_move_put(db, &shard);
    db_resume_delete(db, shard.id);
}

static void lose_shard(const struct db_shard *shard, void *context)
{
    struct db *db = context;
    if (shard->phase == DB_SHARD_DELETED) {
        return;
    }
    archive_lose_replicas(db, shard);
    struct archive_row row;
    bool exists = db_archive_get(db, shard->id, &row);
    if (!exists || row.state == ARCHIVE_DROPPED) {
        archive_start_shard(db, shard, 0);
        db_archive_set_has_garbage(db, shard->id, exists);
    }
}

/* A drill must not deliver what the living cluster delivers. */
static void pause_definitions(struct db *db)
{
    for (Weir__Definition *row = db_definition_next(db, "", ""), *next; row != NULL; row = next) {
        if (!row->paused && strcmp(row->kind, TARGET_KIND) != 0 &&
            strcmp(row->kind, TARGET_OWN_KIND) != 0) {
            row->paused = true;
            row->changed_ms = db_meta(db)->time_ms;
            db_definition_put(db, row);
        }
        next = db_definition_next(db, row->kind, row->name);
        weir__definition__free_unpacked(row, NULL);
    }
}

void archive_renew(struct db *db)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL || settings->archive == NULL) {
        return;
    }
    Weir__ArchiveSettings *archive = settings->archive;
    bool is_whole = db_archive_take_loss(db);
    bool was_restoring = db_archive_count(db, ARCHIVE_RESTORING) > 0;
    if (archive->line != 0 && !archive_add_old_line(archive, archive->line)) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    }
    archive->line = 0;
    archive->owns_old_lines = false;
    archive->restored_ms = db_meta(db)->time_ms;
    archive->is_from_archive = is_whole || was_restoring;
    if (is_whole) {
        /* A backup from the middle of a restore may have no brokers to judge by. */
        archive->fewer_zones = was_restoring ? archive->fewer_zones : place_has_few_zones(db);
        remove_brokers(db);
        origin_found_anew(db, settings);
        db_shard_each(db, 0, lose_shard, db);
        const Weir__SiteStart *start = site_prepared_start(settings);
        if (start == NULL || start->kind != START_KIND(TAKEOVER)) {
            pause_definitions(db);
        }
        settings->definitions_revision++;
        site_start_over(db, settings);
        if (settings->command_version >= COMMAND_VERSION_8) {
            db_events_begin(db, ""); /* no command has begun yet */
            site_tell_restore(db);
            db_events_end(db);
        }
    }
    if (settings->command_version >= COMMAND_VERSION_5) {
        archive->restored_index = db_meta(db)->applied_index - DB_RENEW_ENTRIES;
        if (is_whole) {
            db_archive_lose_disks(db);
        }
    }
    db_settings_put(db, settings);
    if (is_whole) {
        site_arrive(db);
    }
    for (struct archive_row row = {0}; db_archive_next(db, row.shard, &row);) {
        if (settings->command_version >= COMMAND_VERSION_9) {
            archive_row_forget_resume(&row);
        }
        archive_row_restore(&row, is_whole);
        db_archive_put(db, &row);
    }
    db_archive_renew(db);
}

uint32_t archive_first_run(struct db *db)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    return settings == NULL || settings->archive == NULL
               ? 1
               : settings->archive->generation * RUNS_PER_GENERATION + 1;
}

/* command_renew() has taken the runs from the clock. With the generation, those of two restores
 * differ also if their clocks are behind the state.
 *
 * A83: after a planned switch the runs stay, so a window that was half written gets the same names. Only
 * now is it known whether the primary has gone on after its final state. */
void archive_take_generation(struct db *db, Weir__ClusterSettings *settings, uint32_t generation,
                             bool has_siblings)
{
    Weir__ArchiveSettings *archive = settings->archive;
    if (generation == 0 || archive->generation_line == archive->line) {
        return;
    }
    bool has_old_runs = site_arrival(settings) != 0;
    if (has_old_runs && (has_siblings || !site_has_arrived(settings))) {
        settings->site->arrival = 0;
        settings->site->has_arrived = false;
    }
    archive->generation = (uint32_t)min_u64(generation, BATCH_GENERATION_MAX);
    archive->generation_line = archive->line;
    archive->restored_ms = db_meta(db)->time_ms; /* workers watch the old lines from now on (A26) */
    archive->longest_lag_ms = max_u64(archive->longest_lag_ms, archive->lag_ms);
    settings->definitions_revision++;
    db_settings_put(db, settings);
    if (site_has_arrived(settings)) {
        return;
    }
    uint32_t first_run = archive_first_run(db);
    for (Weir__Definition *row = db_definition_next(db, "", ""), *next; row != NULL; row = next) {
        row->run = has_old_runs ? db_renewed_epoch(db, row->run) : row->run;
        row->run = (uint32_t)max_u64(row->run + archive->generation, first_run);
        db_definition_put(db, row);
        next = db_definition_next(db, row->kind, row->name);
        weir__definition__free_unpacked(row, NULL);
    }
}
