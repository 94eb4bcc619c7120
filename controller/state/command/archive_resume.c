/* Shards that resume at the end of their archive: after a forced recovery (A21), and after the loss
 * of the whole cluster (A24). The point is stored by the command that raises the epoch, so every
 * grant from then on carries it, until a leader has committed beyond it. */
#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/empty_shard.h"
#include "controller/state/command/kafka_topic.h"
#include "controller/state/command/place.h"
#include "lib/archive/handover.h"
#include "proto/schema/command_version.h"
#include "proto/schema/site_rules.h"
#include "proto/wire/batch.h"

enum { EMPTY_GENERATION_MAX = 255 };

bool archive_holds_stream(struct db *db, uint32_t stream, struct db_result *result)
{
    if (!db_archive_is_restoring(db, stream)) {
        return false;
    }
    command_refuse(result, STATUS_IN_USE,
                   "the stream is still being restored: weirctl archive status shows the progress");
    return true;
}

/* Whether the shard must take no more records. A SEAL that the metadata do not expect has no
 * children, so that shard stays open. */
static bool stays_closed(const struct db_shard *shard, struct archive_tip *tip)
{
    const struct db_lineage *lineage = &shard->lineage;
    tip->is_sealed =
        tip->is_sealed && (lineage->state == DB_SHARD_SEALING || lineage->state == DB_SHARD_CLOSED);
    return tip->is_sealed || lineage->state == DB_SHARD_CLOSED || lineage->final_offset != 0;
}

void archive_check_seal(struct db *db, struct archive_row *row)
{
    struct db_shard shard;
    if (row->tip.is_sealed && db_shard_get(db, row->shard, &shard)) {
        (void)stays_closed(&shard, &row->tip);
    }
}

static Weir__ResumePoint point_at(const struct archive_tip *tip)
{
    Weir__ResumePoint point = WEIR__RESUME_POINT__INIT;
    point.end = tip->end;
    point.epoch = tip->epoch;
    point.crc = tip->crc;
    point.generation = tip->generation;
    point.ordinal_end = tip->ordinal_end;
    point.created_max_ms = tip->created_max_ms;
    return point;
}

/* Beyond every offset that the shard can have had before this generation. */
static void skip_all_offsets(Weir__ResumePoint *point, uint32_t generation)
{
    point->end = min_u64(generation, EMPTY_GENERATION_MAX) << ARCHIVE_EMPTY_SHIFT;
    point->epoch = 1;
    point->generation = generation - 1;
}

/* Raises the shard's epoch and generation to the tip's. False: no higher ones are left. */
static bool catch_up(struct db_shard *shard, const struct archive_tip *tip,
                     struct db_result *result)
{
    shard->epoch = (uint32_t)max_u64(shard->epoch, tip->epoch);
    shard->generation = (uint32_t)max_u64(shard->generation, tip->generation);
    if (shard->epoch == UINT32_MAX || shard->generation >= BATCH_GENERATION_MAX) {
        command_refuse(result, STATUS_LIMIT, "the shard has used up its epochs or recoveries");
        return false;
    }
    return true;
}

/* The survivor of a closed shard may lack the SEAL, and readers would wait for it for ever. */
static void seal_again(struct db *db, const struct db_shard *shard)
{
    struct db_resume resume;
    if (command_has_reached(db, COMMAND_VERSION_6) &&
        stays_closed(shard, &(struct archive_tip){0}) && !db_resume_get(db, shard->id, &resume)) {
        db_resume_put(db, &(struct db_resume){.shard = shard->id, .is_closed = true}, NULL);
    }
}

bool archive_recover(struct db *db, struct db_shard *shard, struct db_result *result)
{
    struct archive_row row;
    db_changes(db)->for_archive = true;
    if (!db_archive_get(db, shard->id, &row) || row.state == ARCHIVE_DROPPED) {
        seal_again(db, shard);
        return true;
    }
    if (row.state != ARCHIVE_ACTIVE) {
        command_refuse(result, STATUS_IN_USE,
                       "the controllers were restored from a backup, and do not know yet where the "
                       "shard's archive ends: run weir-archivist, and try again when weirctl "
                       "archive status shows no shards behind");
        return false;
    }
    if (!catch_up(shard, &row.tip, result)) {
        return false;
    }
    if (archive_row_recover(&row, db_lease_number_take(db))) {
        AUTO(arena_release) struct arena arena = {0};
        struct db_resume resume = {.shard = shard->id};
        Weir__ResumePoint point = point_at(&row.tip);
        const Weir__ResumePoint *pending = db_resume_point(db, shard->id, &arena);
        if (pending != NULL && pending->end == point.end) {
            point.producers = pending->producers;
        }
        (void)db_resume_get(db, shard->id, &resume);
        resume.is_closed = stays_closed(shard, &row.tip);
        db_resume_put(db, &resume, &point);
    }
    db_archive_put(db, &row);
    archive_note_recovery(db, shard->id);
    return true;
}

/* Three replicas that do not exist yet, and an election in the next epoch. */
static bool place_again(struct db *db, struct db_shard *shard, bool fewer_zones,
                        struct db_result *result)
{
    AUTO(place_release) struct place place = {0};
    struct placement_choice choice;
    struct error error;
    place_load_evenly(db, &place);
    if (place.failed) {
        result->status = STATUS_NO_MEMORY;
        return false;
    }
    if (placement_choose(place.broker, place.count, 1, fewer_zones, &choice, &error) != STATUS_OK) {
        command_refuse(result, error.status, "%.150s. Start more brokers%s", error.text,
                       place.count < REPLICAS_PER_SHARD
                           ? ""
                           : ", or run weirctl archive restore allow-fewer-zones");
        return false;
    }
    uint32_t epoch = shard->epoch, version = shard->cfg.version;
    place_shard(db, &place, &choice, shard);
    place_loads(db, &place);
    shard->epoch = epoch + 1;
    shard->cfg.version = version + 1;
    db_shard_put(db, shard);
    return true;
}

/* Records up to what time the stream has come back. */
static void note_restored(struct db *db, const struct archive_row *row, uint64_t line,
                          uint64_t last_ms)
{
    uint32_t stream = (uint32_t)(row->shard >> 32);
    AUTO(attributes_free) Weir__StreamAttributes *a = db_attributes_get(db, stream);
    if (a == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    if (a->restored_line != line) {
        a->restored_line = line;
        a->restored_least_ms = UINT64_MAX;
        a->restored_most_ms = 0;
    }
    if (!row->tip.is_sealed) {
        a->restored_least_ms = min_u64(a->restored_least_ms, last_ms);
    }
    a->restored_most_ms = max_u64(a->restored_most_ms, last_ms);
    a->archive_held_ms = max_u64(a->archive_held_ms, row->tip.last_ms + 1);
    db_attributes_put(db, stream, a);
}

bool archive_resume(struct db *db, struct archive_row *row, const Weir__ClusterSettings *settings,
                    const Weir__ArchiveChange *change, struct db_result *result)
{
    const Weir__ArchiveSettings *archive = settings->archive;
    struct db_shard shard;
    if (!db_shard_get(db, row->shard, &shard)) {
        command_refuse(result, STATUS_NOT_FOUND, "the shard does not exist any more");
        return false;
    }
    CHECK(shard.phase != DB_SHARD_DELETED && shard.cfg.voter_count == 0);
    const struct db_resume resume = {
        .shard = shard.id, .is_closed = stays_closed(&shard, &row->tip), .is_restored = true};
    bool has_recoveries = command_has_reached(db, COMMAND_VERSION_5);
    if (has_recoveries && db_stream_has_drops(db, (uint32_t)(shard.id >> 32))) {
        command_refuse(result, STATUS_UNAVAILABLE, "brokers are still removing the old replicas");
        return false;
    }
    if (!catch_up(&shard, &row->tip, result)) {
        return false;
    }
    bool is_exact =
        handover_resumes_exactly(site_has_arrived(settings), row->frozen_end, row->tip.end);
    row->frozen_end = 0;
    if (!row->tip.is_sealed && !is_exact) { /* with its SEAL nothing is lost either */
        shard.generation = (uint32_t)max_u64(shard.generation + 1, archive->generation);
    }
    if (!place_again(db, &shard, archive->fewer_zones, result)) {
        return false;
    }
    Weir__ResumePoint point = point_at(&row->tip);
    if (row->chain_ms == 0) {
        skip_all_offsets(&point, shard.generation);
    } else {
        point.producers = change->producers;
    }
    if (archive->is_from_archive && !archive->owns_old_lines &&
        command_has_reached(db, COMMAND_VERSION_8)) {
        row->resumed_end = row->tip.end; /* for the claim (A43) */
    }
    db_resume_put(db, &resume, point.end > 0 ? &point : NULL);
    db_changes(db)->for_archive = true;
    if (has_recoveries && row->since_ms != 0) {
        bool is_cut = change->range != NULL && change->range->kind == ARCHIVE_KEYLESS;
        note_restored(db, row, archive->line, is_cut ? change->time_ms : row->tip.last_ms);
    }
    return true;
}

/* Whether a split or merge may go on now. */
static bool finish(struct db *db, const Weir__CmdArchive__Resumed *in)
{
    struct db_resume resume;
    struct db_shard shard;
    if (in->shard > INT64_MAX || in->seal_end > INT64_MAX ||
        !db_resume_get(db, in->shard, &resume) || !db_shard_get(db, in->shard, &shard) ||
        shard.generation != in->generation || (resume.is_closed && in->seal_end == 0)) {
        return false;
    }
    db_resume_delete(db, shard.id);
    if (!resume.is_closed) {
        return false;
    }
    if (shard.lineage.final_offset == 0) {
        shard.lineage.closed_ms = db_meta(db)->time_ms;
    }
    shard.lineage.final_offset = in->seal_end;
    db_shard_lineage_put(db, &shard);
    return shard.lineage.state == DB_SHARD_SEALING;
}

void archive_resumed(struct db *db, const Weir__CmdArchive *in, struct db_result *result)
{
    struct kafka_splits splits = {0};
    uint32_t stream = 0;
    for (size_t i = 0; i < in->n_resumed; i++) {
        if (!finish(db, in->resumed[i])) {
            continue;
        }
        uint32_t of = (uint32_t)(in->resumed[i]->shard >> 32);
        if (stream != 0 && of != stream) {
            kafka_splits_store(db, &splits);
            command_reshard_advance(db, stream, result);
        }
        stream = of;
        kafka_splits_note_seal(db, &splits, in->resumed[i]->shard, in->resumed[i]->ordinal_end);
    }
    kafka_splits_store(db, &splits);
    if (stream != 0) {
        command_reshard_advance(db, stream, result);
    }
}

/* ---- without an archive ---- */

static void check_placement(struct db *db, struct db_result *result)
{
    AUTO(place_release) struct place place = {0};
    struct placement_choice choice;
    struct error error;
    place_load_evenly(db, &place);
    if (place_hidden(db, &place, 1, &choice, &error) != STATUS_OK) {
        command_refuse(result, error.status, "the shard needs new replicas: %.150s", error.text);
    }
}

bool empty_shard_plan(struct db *db, const Weir__ArchiveControl *in, struct archive_plan *plan,
                      struct db_result *result)
{
    struct archive_row row;
    plan->kind = PLAN_SHARD;
    if (stream_is_ledger(in->stream)) {
        command_refuse(result, STATUS_INVALID,
                       "that is a ledger: see weirctl queue give-up %.40s --all --dry-run",
                       in->stream);
    } else if (!db_stream_find(db, in->stream, &plan->stream) ||
               !db_shard_get(db, db_shard_id(plan->stream.id, in->shard), &plan->shard) ||
               plan->shard.phase == DB_SHARD_DELETED) {
        command_refuse(result, STATUS_NOT_FOUND, "there is no shard %u of stream %.128s", in->shard,
                       in->stream);
    } else if (db_archive_get(db, plan->shard.id, &row) && row.state != ARCHIVE_DROPPED) {
        command_refuse(result, STATUS_INVALID, "the shard has an archive: pass --from-archive");
    } else if (plan->shard.generation >= EMPTY_GENERATION_MAX || plan->shard.epoch == UINT32_MAX) {
        command_refuse(result, STATUS_LIMIT, "the shard has used up its epochs or recoveries");
    } else if (db_stream_has_drops(db, plan->stream.id)) { /* such an order could hit a new one */
        command_refuse(result, STATUS_UNAVAILABLE, "brokers are still removing old replicas");
    } else {
        check_placement(db, result);
    }
    return result->status == STATUS_OK;
}

void empty_shard_start(struct db *db, const struct db_shard *old)
{
    struct db_shard shard;
    struct db_result placed = {0};
    command_drop_shard(db, old);
    archive_lose_replicas(db, old);
    if (!db_shard_get(db, old->id, &shard)) {
        return; /* the database has failed */
    }
    shard.generation++; /* so a replica that returns is quarantined, not deleted */
    if (!place_again(db, &shard, place_has_few_zones(db), &placed)) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory"); /* the plan has found a placement */
        return;
    }
    for (uint32_t v = 0; v < shard.cfg.voter_count; v++) { /* it may have been a move's target */
        (void)db_drop_delete(db, shard.cfg.voter[v].broker, shard.cfg.voter[v].disk_gen, shard.id);
        (void)db_drop_delete(db, shard.cfg.voter[v].broker, 0, shard.id); /* no list of disks */
    }
    const struct db_resume resume = {.shard = shard.id,
                                     .is_closed = stays_closed(&shard, &(struct archive_tip){0})};
    Weir__ResumePoint point = WEIR__RESUME_POINT__INIT;
    skip_all_offsets(&point, shard.generation);
    db_resume_put(db, &resume, &point);
    db_changes(db)->for_archive = true;
    db_event_of_shard(db, DB_TOPIC_LEADER, shard.id, 0,
                      "forced recovery: it starts empty, and all its records are lost");
}
