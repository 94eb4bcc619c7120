/* A shard or a deleted stream comes back as after the loss of the whole cluster: without replicas,
 * and with a row that waits for a worker (A24). A shortened retention only has to be raised again,
 * because nothing is deleted by it within `keep`. */
#include <stdio.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/empty_shard.h"
#include "controller/state/command/kafka_topic.h"
#include "controller/state/command/place.h"
#include "controller/state/command/teams.h"
#include "lib/archive/wire.h"
#include "lib/delivery/spec/spec.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/command_version.h"
#include "proto/wire/batch.h"

/* ---- retention ---- */

uint32_t archive_stream_kept_hours(struct db *db, const struct db_stream *stream)
{
    if (db_archive_totals(db)->rows == 0) {
        return stream->retention_hours;
    }
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    AUTO(attributes_free) Weir__StreamAttributes *attributes = db_attributes_get(db, stream->id);
    if (settings == NULL || attributes == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return ARCHIVE_RETENTION_FOREVER;
    }
    return archive_kept_hours(settings->archive, attributes, stream->retention_hours,
                              db_meta(db)->time_ms);
}

bool archive_note_retention(struct db *db, const struct db_stream *stream,
                            Weir__StreamAttributes *attributes, uint32_t hours)
{
    if (attributes->archive_local_s == 0 || hours >= stream->retention_hours ||
        !command_has_reached(db, COMMAND_VERSION_5)) {
        return false;
    }
    attributes->archive_former_hours = archive_stream_kept_hours(db, stream);
    attributes->archive_shortened_ms = db_meta(db)->time_ms;
    return true;
}

uint32_t archive_retention_after_hours(uint32_t hours, uint64_t age_ms)
{
    uint64_t raised = (archive_retention_after_s(hours * UINT64_C(3600), age_ms) + 3599) / 3600;
    return (uint32_t)max_u64(hours, min_u64(raised, ARCHIVE_RETENTION_HOURS_MAX));
}

void archive_raise_old_keep(struct db *db, Weir__ArchiveSettings *archive)
{
    if (archive != NULL && archive->keep_ms == ARCHIVE_KEEP_MS_OF_1_3) {
        db_deleted_expire(db, archive->keep_ms); /* their objects may be gone */
        archive->keep_ms = ARCHIVE_KEEP_MS;
    }
}

struct retained_streams {
    struct buf all; /* of struct db_stream */
    bool has_failed;
};

static void note_retained_stream(const struct db_stream *stream, void *context)
{
    struct retained_streams *streams = context;
    streams->has_failed |= !stream_is_ledger(stream->name) &&
                           buf_append(&streams->all, stream, sizeof(*stream)) != STATUS_OK;
}

void archive_keep_as_then(struct db *db, uint64_t age_ms)
{
    struct retained_streams streams = {0};
    db_stream_each(db, note_retained_stream, &streams);
    struct db_stream *all = (void *)streams.all.data;
    for (size_t i = 0; i < streams.all.size / sizeof(*all); i++) {
        all[i].retention_hours = archive_retention_after_hours(all[i].retention_hours, age_ms);
        db_stream_put(db, &all[i]);
    }
    buf_release(&streams.all);
    if (streams.has_failed) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    }
}

/* ---- saving a stream ---- */

struct saving {
    struct db *db;
    struct arena *arena;
    Weir__DeletedStream message;
};

struct saved_shard {
    Weir__DeletedStream__Shard message;
    uint8_t first[HASH_KEY_BYTES], last[HASH_KEY_BYTES];
    struct db_lineage lineage;
};

static void save_shard(const struct db_shard *shard, void *context)
{
    struct saving *saving = context;
    struct saved_shard *saved = arena_take(saving->arena, sizeof(*saved));
    if (saved == NULL || saving->message.shards == NULL) {
        return;
    }
    Weir__DeletedStream__Shard *out = &saved->message;
    weir__deleted_stream__shard__init(out);
    hash_key_to_bytes(shard->range.first, saved->first);
    hash_key_to_bytes(shard->range.last, saved->last);
    saved->lineage = shard->lineage;
    out->id = shard->id;
    out->hash_first = (ProtobufCBinaryData){.data = saved->first, .len = HASH_KEY_BYTES};
    out->hash_last = (ProtobufCBinaryData){.data = saved->last, .len = HASH_KEY_BYTES};
    out->created_s = shard->created_s;
    out->granted = shard->granted;
    out->epoch = shard->epoch;
    out->generation = shard->generation;
    out->config_version = (uint32_t)max_u64(shard->cfg.version, shard->prev_cfg.version);
    out->state = shard->lineage.state;
    out->parents = saved->lineage.parent;
    out->n_parents = shard->lineage.parent_count;
    out->final_offset = shard->lineage.final_offset;
    out->closed_ms = shard->lineage.closed_ms;
    struct archive_row row;
    if (shard->phase != DB_SHARD_DELETED && db_archive_get(saving->db, shard->id, &row)) {
        out->row = archive_row_message(&row, saving->arena);
    }
    CHECK(saving->message.n_shards < saving->message.stream->shard_count);
    saving->message.shards[saving->message.n_shards++] = out;
}

/* If the stream comes back, the same run of a delivery would replace objects, which may have records
 * that the archive lacks. */
static void raise_run(const struct db_application *application, void *context)
{
    const struct saving *saving = context;
    const size_t prefix = strlen(SPEC_APPLICATION);
    struct db_lease_stream read;
    if (strncmp(application->name, SPEC_APPLICATION, prefix) != 0 ||
        !db_lease_stream_get(saving->db, application->id, saving->message.stream->id, &read)) {
        return;
    }
    Weir__Definition *row = db_definition_find(saving->db, SPEC_KIND, application->name + prefix);
    if (row != NULL) {
        row->run++;
        db_definition_put(saving->db, row);
        weir__definition__free_unpacked(row, NULL);
    }
}

void archive_save_stream(struct db *db, const struct db_stream *stream)
{
    if (archive_stream_since_ms(db, stream->id) == 0 || stream_is_hidden(stream->name) ||
        !command_has_reached(db, COMMAND_VERSION_5)) {
        return;
    }
    AUTO(arena_release) struct arena arena = {0};
    AUTO(attributes_free) Weir__StreamAttributes *attributes = db_attributes_get(db, stream->id);
    Weir__StreamInfo info = WEIR__STREAM_INFO__INIT;
    info.id = stream->id;
    info.name = (char *)(uintptr_t)stream->name;
    info.state = (Weir__StreamState)stream->state;
    info.created_ms = stream->created_ms;
    info.retention_hours = stream->retention_hours;
    info.shard_count = stream->shard_count;
    info.attributes = attributes;
    struct saving saving = {.db = db, .arena = &arena, .message = WEIR__DELETED_STREAM__INIT};
    Weir__DeletedStream *out = &saving.message;
    out->stream = &info;
    out->waiting = stream->waiting;
    out->deleted_ms = db_meta(db)->time_ms;
    out->is_resharding = db_reshard_get(db, stream->id, &out->reshard_target);
    out->shards = arena_take(&arena, stream->shard_count * sizeof(Weir__DeletedStream__Shard *));
    db_shard_each(db, stream->id, save_shard, &saving);
    if (attributes != NULL && command_has_reached(db, COMMAND_VERSION_9)) {
        archive_save_positions(db, &arena, out);
    }
    if (attributes == NULL || arena.failed) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    } else {
        db_deleted_put(db, out);
        db_application_each(db, raise_run, &saving);
    }
}

/* ---- plans ---- */

static void plan_shard(struct db *db, const Weir__ArchiveControl *in, struct archive_plan *plan,
                       struct db_result *result)
{
    plan->kind = PLAN_SHARD;
    if (!archive_find_stream(db, in->stream, &plan->stream) ||
        !db_shard_get(db, db_shard_id(plan->stream.id, in->shard), &plan->shard) ||
        plan->shard.phase == DB_SHARD_DELETED) {
        command_refuse(result, STATUS_NOT_FOUND, "there is no shard %u of stream %s", in->shard,
                       in->stream);
    } else if (!db_archive_get(db, plan->shard.id, &plan->row) ||
               plan->row.state == ARCHIVE_DROPPED) {
        command_refuse(result, STATUS_INVALID, "stream %s is not archived: see --empty",
                       in->stream);
    } else if (plan->row.state == ARCHIVE_RESTORING) {
        command_refuse(result, STATUS_IN_USE,
                       "the shard is being restored already: see weirctl archive restore status");
    } else if (plan->shard.generation + 1 >= BATCH_GENERATION_MAX) {
        command_refuse(result, STATUS_LIMIT, "the shard has used up its recoveries");
    }
}

/* False: no shortening of that stream can be undone. */
static bool plan_retention(struct db *db, const Weir__ArchiveSettings *archive, const char *name,
                           uint64_t now_ms, struct archive_plan *plan)
{
    if (!db_stream_find(db, name, &plan->stream) || plan->stream.state == DB_STREAM_DELETING) {
        return false;
    }
    AUTO(attributes_free) Weir__StreamAttributes *a = db_attributes_get(db, plan->stream.id);
    uint32_t hours = plan->stream.retention_hours;
    if (a != NULL) {
        plan->kind = PLAN_RETENTION;
        plan->until_ms = a->archive_shortened_ms + archive->keep_ms;
        plan->stream.retention_hours = archive_kept_hours(archive, a, hours, now_ms);
    }
    return plan->stream.retention_hours > hours;
}

static void plan_deletion(struct db *db, const char *name, uint64_t now_ms,
                          struct archive_plan *plan, struct db_result *result)
{
    const Weir__StreamInfo *info = plan->deleted->stream;
    struct db_stream other;
    if (db_stream_find(db, name, &other) && other.id != info->id) {
        command_refuse(
            result, STATUS_EXISTS,
            "there is another stream %s now: choose a name for the deleted one with --as", name);
    }
    plan->kind = PLAN_DELETION;
    plan->stream = (struct db_stream){.id = info->id,
                                      .state = (enum db_stream_state)info->state,
                                      .created_ms = info->created_ms,
                                      .retention_hours = info->retention_hours,
                                      .shard_count = info->shard_count,
                                      .waiting = plan->deleted->waiting};
    (void)snprintf(plan->stream.name, sizeof(plan->stream.name), "%s", name);
    if (command_has_reached(db, COMMAND_VERSION_9)) {
        plan->stream.retention_hours = archive_retention_after_hours(
            info->retention_hours, now_ms - min_u64(now_ms, plan->deleted->deleted_ms));
    }
}

bool archive_plan(struct db *db, const Weir__ArchiveControl *in, uint64_t now_ms,
                  struct arena *arena, struct archive_plan *out, struct db_result *result)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    const Weir__ArchiveSettings *archive = settings != NULL ? settings->archive : NULL;
    bool is_renamed = in->recovery->new_name[0] != '\0';
    const char *name = is_renamed ? in->recovery->new_name : in->stream;
    *out = (struct archive_plan){0};
    if (empty_shard_is_requested(in)) {
        return empty_shard_plan(db, in, out, result);
    }
    struct db_stream hidden;
    if (stream_is_hidden(in->stream) &&
        in->action == WEIR__ARCHIVE_CONTROL__ACTION__RECOVER_SHARD &&
        archive_find_stream(db, in->stream, &hidden) &&
        archive_stream_since_ms(db, hidden.id) != 0) {
        plan_shard(db, in, out, result);
        return result->status == STATUS_OK;
    }
    if (stream_is_hidden(in->stream)) {
        command_refuse(result, STATUS_INVALID, "queues and topics are not archived: see weirctl %s",
                       stream_is_ledger(in->stream) ? "queue give-up --all"
                                                    : "shard force-recover --empty");
        return false;
    }
    if (!command_name_is_good(in->stream, result) || !command_name_is_good(name, result)) {
        return false;
    }
    if (archive == NULL) {
        command_refuse(result, STATUS_INVALID, "the cluster has no archive");
    } else if (in->action == WEIR__ARCHIVE_CONTROL__ACTION__RECOVER_SHARD) {
        plan_shard(db, in, out, result);
    } else if (is_renamed || !plan_retention(db, archive, name, now_ms, out)) {
        out->deleted = db_deleted_find(db, in->stream, arena);
        out->until_ms = out->deleted == NULL ? 0 : out->deleted->deleted_ms + archive->keep_ms;
        if (out->deleted != NULL && now_ms < out->until_ms) {
            plan_deletion(db, name, now_ms, out, result);
        } else {
            command_refuse(result, STATUS_NOT_FOUND,
                           "nothing to undo: within the archive's keep, no archived stream %s was "
                           "deleted%s. weirctl archive undoable lists what can be undone",
                           in->stream, is_renamed ? "" : " or had its retention shortened");
        }
    }
    return result->status == STATUS_OK;
}

/* ---- carrying them out ---- */

/* The new lease fences all uploads, and without a mark nothing is swept. */
static void await_worker(struct db *db, const struct db_shard *shard, struct archive_row *row)
{
    archive_lose_replicas(db, shard);
    row->lease = db_lease_number_take(db);
    archive_row_restore(row, true);
    db_archive_put(db, row);
}

static void recover_shard(struct db *db, struct archive_plan *plan)
{
    AUTO(attributes_free) Weir__StreamAttributes *a = db_attributes_get(db, plan->stream.id);
    if (a != NULL && !db_archive_is_restoring(db, plan->stream.id)) {
        a->restored_line = 0;
        db_attributes_put(db, plan->stream.id, a);
    }
    command_drop_shard(db, &plan->shard);
    plan->shard.generation++; /* so a replica that returns is quarantined, not deleted */
    await_worker(db, &plan->shard, &plan->row);
    db_event_of_shard(db, DB_TOPIC_LEADER, plan->shard.id, 0,
                      "forced recovery: it goes on with what the archive has");
}

static void revive_shard(struct db *db, const Weir__DeletedStream__Shard *in)
{
    struct archive_row row;
    if (in->hash_first.len != HASH_KEY_BYTES || in->hash_last.len != HASH_KEY_BYTES ||
        in->n_parents > DB_PARENTS_MAX || (in->row != NULL && !archive_row_read(in->row, &row))) {
        db_abort(db, STATUS_CORRUPT, "the copy of a deleted stream is damaged");
        return;
    }
    struct db_shard shard = {.id = in->id,
                             .range = {hash_key_from_bytes(in->hash_first.data),
                                       hash_key_from_bytes(in->hash_last.data)},
                             .created_s = in->created_s,
                             .phase = DB_SHARD_DELETED,
                             .granted = in->granted,
                             .epoch = in->epoch,
                             .generation = in->generation,
                             .cfg.version = in->config_version,
                             .lineage = {.state = (enum db_shard_state)in->state,
                                         .parent_count = (uint32_t)in->n_parents,
                                         .final_offset = in->final_offset,
                                         .closed_ms = in->closed_ms}};
    for (size_t i = 0; i < in->n_parents; i++) {
        shard.lineage.parent[i] = in->parents[i];
    }
    db_shard_put(db, &shard);
    db_shard_lineage_put(db, &shard);
    if (in->row != NULL) {
        await_worker(db, &shard, &row);
    }
}

static void revive_stream(struct db *db, const struct archive_plan *plan)
{
    const Weir__DeletedStream *deleted = plan->deleted;
    CHECK(deleted != NULL);
    Weir__StreamAttributes *attributes = deleted->stream->attributes;
    attributes->for_firehose = false; /* its delivery stays deleted */
    attributes->restored_line = 0;
    kafka_topic_renew_id(db, attributes);
    db_stream_put(db, &plan->stream);
    db_attributes_put(db, plan->stream.id, attributes);
    if (deleted->is_resharding) {
        db_reshard_put(db, plan->stream.id, deleted->reshard_target);
    }
    for (size_t i = 0; i < deleted->n_shards; i++) {
        revive_shard(db, deleted->shards[i]);
    }
    archive_restore_positions(db, deleted);
    db_deleted_remove(db, plan->stream.id);
    db_event(db, DB_TOPIC_STREAM, plan->stream.name,
             "comes back from the archive: its deletion was undone");
}

static bool team_allows_revival(struct db *db, const Weir__ClusterSettings *settings,
                                const struct archive_plan *plan, struct db_result *result)
{
    CHECK(plan->deleted != NULL);
    const Weir__StreamAttributes *a = plan->deleted->stream->attributes;
    uint64_t open = 0;
    for (size_t i = 0; i < plan->deleted->n_shards; i++) {
        open += plan->deleted->shards[i]->state == DB_SHARD_OPEN;
    }
    return teams_allow_shards(db, settings, team_of_stream(settings, plan->stream.name, a), open,
                              result);
}

void archive_undo(struct db *db, const Weir__ArchiveControl *in, struct db_result *result)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    struct archive_plan plan;
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
        return;
    }
    if (!archive_plan(db, in, db_meta(db)->time_ms, &arena, &plan, result)) {
        return;
    }
    if (empty_shard_is_requested(in)) {
        empty_shard_start(db, &plan.shard);
        return;
    }
    if (plan.kind == PLAN_RETENTION) {
        db_stream_put(db, &plan.stream);
        db_event(db, DB_TOPIC_STREAM, plan.stream.name, "has its former retention again");
        return;
    }
    if (plan.kind != PLAN_SHARD && !team_allows_revival(db, settings, &plan, result)) {
        return;
    }
    if (db_archive_count(db, ARCHIVE_RESTORING) ==
        0) { /* this is no restore of the whole cluster */
        settings->archive->generation_line = settings->archive->line;
        settings->archive->fewer_zones = place_has_few_zones(db);
        db_settings_put(db, settings);
    }
    if (plan.kind == PLAN_SHARD) {
        recover_shard(db, &plan);
    } else {
        revive_stream(db, &plan);
    }
}
