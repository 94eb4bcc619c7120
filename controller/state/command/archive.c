/* ARCHIVE: a worker's change of a row, by the rules of lib/archive/row.h, and the choice of a line.
 * What operators ask for is in archive_control.c. */
#include "controller/state/command/archive.h"

#include <inttypes.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/state/command/attributes.h"
#include "lib/archive/wire.h"
#include "proto/schema/command_version.h"
#include "proto/schema/site_rules.h"

static bool read_change(const Weir__ArchiveChange *in, struct archive_change *out,
                        struct db_result *result)
{
    if (!archive_change_read(in, out) || in->producers.len % BATCH_HEADER_BYTES != 0 ||
        in->producers.len > (size_t)ARCHIVE_PRODUCERS_MAX * BATCH_HEADER_BYTES) {
        command_refuse(result, STATUS_INVALID, "the change of the archive is malformed");
        return false;
    }
    return true;
}

static struct archive_context context_of(struct db *db, const Weir__ArchiveSettings *archive,
                                         const struct archive_change *change)
{
    struct db_stream stream = {0};
    (void)db_stream_get(db, (uint32_t)(change->shard >> 32), &stream);
    bool raises_lease = change->kind == ARCHIVE_TAKE || change->kind == ARCHIVE_MARK;
    return (struct archive_context){
        .is_ledger = stream_is_ledger(stream.name),
        .line = archive->line,
        .now_ms = db_meta(db)->time_ms,
        .keep_ms = archive->keep_ms,
        .retention_ms = (uint64_t)archive_stream_kept_hours(db, &stream) * 3600 * 1000,
        .new_lease = raises_lease ? db_lease_number_take(db) : 0,
        .repairs_lost =
            change->kind == ARCHIVE_REPAIRED && command_has_reached(db, COMMAND_VERSION_5),
    };
}

/* A range that is reported again is no news. */
static void note_damage(struct db *db, const struct archive_row *before,
                        const struct archive_range *range)
{
    const struct archive_range *known = archive_row_range(before, range->kind, range->end - 1);
    if (known != NULL && known->begin <= max_u64(range->begin, before->first.offset)) {
        return;
    }
    db_event_of_shard(db, DB_TOPIC_STREAM, before->shard, 0,
                      "archive: offsets %" PRIu64 " to %" PRIu64 " %s", range->begin, range->end,
                      range->kind == ARCHIVE_DAMAGED ? "are missing or corrupt in the object store"
                      : range->kind == ARCHIVE_GAP
                          ? "were dropped before they were archived; uploads have stopped"
                          : "do not continue the archive; uploads have stopped");
}

/* The backup may be older than an earlier restore, whose line it does not list. */
static void note_line(struct db *db, Weir__ClusterSettings *settings, uint64_t line,
                      struct db_result *result)
{
    size_t count = settings->archive->n_old_lines;
    if (line == 0 || line == settings->archive->line) {
        return;
    }
    if (!archive_add_old_line(settings->archive, line)) {
        result->status = STATUS_NO_MEMORY;
    } else if (settings->archive->n_old_lines != count) {
        db_settings_put(db, settings);
    }
}

static void store_row(struct db *db, const Weir__ArchiveSettings *archive,
                      const struct archive_change *change, struct archive_row *row)
{
    bool owns_all = archive->n_old_lines == 0 || archive->owns_old_lines;
    if (change->kind == ARCHIVE_RESUME && row->since_ms == 0) {
        archive_retire_row(db, row);
    } else if (owns_all && archive_row_is_finished(row, archive->keep_ms)) {
        db_archive_delete(db, row->shard);
        row->changed = 0;
    } else {
        db_archive_put(db, row);
    }
}

static void answer_row(const struct archive_row *row, struct db_result *result)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__ArchiveRow *message = archive_row_message(row, &arena);
    if (message == NULL) {
        result->status = STATUS_NO_MEMORY;
    } else {
        command_answer(result, &message->base);
    }
}

static void change_row(struct db *db, Weir__ClusterSettings *settings,
                       const Weir__ArchiveChange *in, struct db_result *result)
{
    struct archive_change change;
    struct archive_row before;
    struct error error;
    if (!read_change(in, &change, result)) {
        return;
    }
    if (settings->archive == NULL || !db_archive_get(db, change.shard, &before)) {
        command_refuse(result, STATUS_NOT_FOUND, "the shard has no archive");
        return;
    }
    struct archive_row row = before;
    const struct archive_context context = context_of(db, settings->archive, &change);
    if (archive_row_apply(&row, &change, &context, &error) != STATUS_OK) {
        command_refuse(result, error.status, "%s", error.text);
        return;
    }
    archive_take_generation(db, settings, change.generation, change.has_siblings);
    if (row.state == ARCHIVE_RESTORING && settings->command_version >= COMMAND_VERSION_5) {
        archive_check_seal(db, &row);
    }
    if (change.kind == ARCHIVE_RESUME && !archive_resume(db, &row, settings, in, result)) {
        return;
    }
    store_row(db, settings->archive, &change, &row);
    if (row.chain_ms != before.chain_ms) {
        db_changes(db)->for_archive = true;
    }
    if (change.kind == ARCHIVE_BEGIN && before.chain_ms != 0 && context.is_ledger) {
        db_event_of_shard(db, DB_TOPIC_QUEUE, row.shard, 0,
                          "archive: it began anew, since a low disk could not wait for the store");
    }
    if (change.kind == ARCHIVE_DAMAGE) {
        note_damage(db, &before, &change.range);
    } else if (change.kind == ARCHIVE_ADOPT) {
        note_line(db, settings, change.head.line, result);
    } else if (change.kind == ARCHIVE_RESUME &&
               !db_archive_is_restoring(db, (uint32_t)(row.shard >> 32))) {
        command_reshard_advance(db, (uint32_t)(row.shard >> 32), result);
    }
    answer_row(&row, result);
}

void command_archive(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdArchive *in = command->archive;
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings != NULL && settings->archive != NULL) { /* before `keep` can be raised */
        db_deleted_expire(db, settings->archive->keep_ms);
    }
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
    } else if (in->control != NULL && in->control->recovery != NULL) {
        archive_undo(db, in->control, result);
    } else if (in->control != NULL) {
        archive_control(db, in->control, result);
    } else if (in->change != NULL) {
        change_row(db, settings, in->change, result);
    } else if (in->n_covered > 0) {
        archive_cover_checked(db, settings->archive, in);
    } else if (in->n_caught_up > 0) {
        archive_note_caught_up(db, in);
    } else if (in->creates_audit_stream) {
        archive_create_audit_stream(db, settings, result);
    } else if (in->key != NULL) {
        archive_add_key(db, settings, in, result);
    } else if (in->n_resumed > 0) {
        archive_resumed(db, in, result);
    } else if (in->line != 0 && settings->archive != NULL && settings->archive->line == 0) {
        settings->archive->line = in->line;
        db_settings_put(db, settings);
    } else if (in->saved_line != 0 && settings->archive != NULL &&
               settings->archive->line == in->saved_line && !settings->archive->has_objects) {
        settings->archive->has_objects = true;
        db_settings_put(db, settings);
    } else if (in->living_line != 0 && settings->archive != NULL &&
               settings->archive->owns_old_lines && !site_has_claimed(settings)) {
        settings->archive->owns_old_lines = false;
        if (settings->site != NULL) {
            settings->site->stage = SITE_STAGE(UNCLAIMED);
        }
        db_settings_put(db, settings);
        db_event(
            db, DB_TOPIC_SETTING, "",
            "archive: the adoption has ended, because a cluster still writes to line %016" PRIx64,
            in->living_line);
    }
}
