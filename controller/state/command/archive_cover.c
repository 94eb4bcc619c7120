/* A50: which logs are archived without being named, and how that ends
 * (docs/internals/archive.md). */
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/audit_stream.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/place.h"
#include "proto/schema/command_version.h"

static void release_stream_ids(struct db_ids *ids)
{
    free(ids->id);
}

static void add_stream_id(const struct db_stream *stream, void *context)
{
    struct db_ids *ids = context;
    if (stream->state != DB_STREAM_DELETING) {
        CHECK(ARRAY_ROOM(ids->id, ids->count, ids->capacity)); /* controllers must not differ */
        ids->id[ids->count++] = stream->id;
    }
}

/* NULL: there is no such stream any more, or the database has failed. */
static Weir__StreamAttributes *load_living(struct db *db, uint64_t id, struct db_stream *out)
{
    if (!db_stream_get(db, (uint32_t)id, out) || out->state == DB_STREAM_DELETING) {
        return NULL;
    }
    Weir__StreamAttributes *a = db_attributes_get(db, out->id);
    if (a == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    }
    return a;
}

/* ---- the beginning ---- */

void archive_begin_uploads(struct db *db, const struct db_stream *stream, Weir__StreamAttributes *a)
{
    a->archive_is_catching_up =
        stream->state != DB_STREAM_CREATING && command_has_reached(db, COMMAND_VERSION_9);
    archive_start_stream(db, stream->id, a);
}

void archive_note_caught_up(struct db *db, const Weir__CmdArchive *in)
{
    for (size_t i = 0; i < in->n_caught_up; i++) {
        struct db_stream stream;
        AUTO(attributes_free)
        Weir__StreamAttributes *a = load_living(db, in->caught_up[i], &stream);
        if (a != NULL && a->archive_is_catching_up) {
            a->archive_is_catching_up = false;
            db_attributes_put(db, stream.id, a);
        }
    }
}

/* Hidden streams are encrypted from their first record on, or never. Of others only the active
 * controller can tell whether they have plaintext from before their encryption: `is_checked`. */
static void cover(struct db *db, const Weir__ArchiveSettings *archive, uint64_t id, bool is_checked)
{
    struct db_stream stream;
    AUTO(attributes_free) Weir__StreamAttributes *a = load_living(db, id, &stream);
    if (a == NULL) {
        return;
    }
    bool begins =
        archive_would_cover(archive, a) &&
        (archive_takes_plaintext(archive) || is_checked || stream_is_hidden(stream.name)) &&
        !db_archive_is_restoring(db, stream.id);
    bool is_allowed_now = archive->allows_clear && a->archive_local_s != 0 &&
                          a->archive_plaintext == WEIR__STREAM_ATTRIBUTES__PLAINTEXT__REFUSED &&
                          a->archive_is_implied;
    if (!begins && !is_allowed_now) {
        return;
    }
    a->archive_plaintext = archive->allows_clear ? WEIR__STREAM_ATTRIBUTES__PLAINTEXT__ALLOWED
                                                 : WEIR__STREAM_ATTRIBUTES__PLAINTEXT__REFUSED;
    if (begins) {
        a->archive_is_implied = true;
        a->archive_local_s = ARCHIVE_LOCAL_S_MAX;
        archive_begin_uploads(db, &stream, a);
    }
    db_attributes_put(db, stream.id, a);
}

void archive_cover_new(struct db *db, uint32_t stream)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    } else if (settings->archive != NULL && settings->archive->covers_all) {
        cover(db, settings->archive, stream, false);
    }
}

void archive_cover_checked(struct db *db, const Weir__ArchiveSettings *archive,
                           const Weir__CmdArchive *in)
{
    for (size_t i = 0; archive != NULL && archive->covers_all && i < in->n_covered; i++) {
        cover(db, archive, in->covered[i], true);
    }
}

void archive_cover_all(struct db *db, const Weir__ArchiveSettings *archive)
{
    AUTO(release_stream_ids) struct db_ids ids = {0};
    db_stream_each(db, add_stream_id, &ids);
    for (size_t i = 0; i < ids.count; i++) {
        cover(db, archive, ids.id[i], false);
    }
}

static void take_exceptions(struct db *db)
{
    Weir__Definition *row;
    while ((row = db_definition_next(db, ARCHIVE_EXCEPTION_KIND, "")) != NULL &&
           strcmp(row->kind, ARCHIVE_EXCEPTION_KIND) == 0) {
        struct db_stream stream;
        AUTO(attributes_free)
        Weir__StreamAttributes *a = load_living(db, strtoull(row->name, NULL, 10), &stream);
        if (a != NULL && a->archive_local_s == 0) {
            a->archive_is_off = true;
            db_attributes_put(db, stream.id, a);
        }
        db_definition_delete(db, row->id);
        weir__definition__free_unpacked(row, NULL);
    }
    weir__definition__free_unpacked(row, NULL);
}

void archive_cover_after_upgrade(struct db *db, Weir__ClusterSettings *settings)
{
    take_exceptions(db);
    if (settings->archive != NULL && !settings->archive->covers_all) {
        settings->archive->covers_all = true;
        db_settings_put(db, settings);
        db_event(db, DB_TOPIC_SETTING, "", "archive: it has all streams, queues and topics");
        archive_cover_all(db, settings->archive);
    }
}

/* ---- the copy of the audit logs ---- */

void archive_create_audit_stream(struct db *db, Weir__ClusterSettings *settings,
                                 struct db_result *result)
{
    struct db_stream stream;
    if (settings->archive == NULL || (db_stream_get(db, settings->archive->audit_stream, &stream) &&
                                      stream.state != DB_STREAM_DELETING)) {
        return;
    }
    AUTO(place_release) struct place alive = {0};
    struct placement_choice choice;
    struct error error;
    place_load(db, &alive);
    if (place_hidden(db, &alive, 1, &choice, &error) != STATUS_OK) {
        command_refuse(result, error.status, "the audit logs need a stream: %s", error.text);
        return;
    }
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__StreamLimits none = WEIR__STREAM_LIMITS__INIT;
    none.write_bytes = none.write_records = UINT64_MAX;
    attributes.limits = &none;
    attributes.retention_mib = AUDIT_STREAM_MIB;
    stream = (struct db_stream){.shard_count = 1, .retention_hours = COMMAND_RETENTION_HOURS_MAX};
    place_hidden_stream(db, &alive, &choice, AUDIT_STREAM_PREFIX, &stream);
    db_attributes_put(db, stream.id, &attributes);
    place_loads(db, &alive);
    settings->archive->audit_stream = stream.id;
    db_settings_put(db, settings);
    cover(db, settings->archive, stream.id, false);
}

/* ---- the end ---- */

bool archive_is_unused(struct db *db, const Weir__ArchiveSettings *archive)
{
    if (!archive->covers_all || archive->has_objects || archive->n_old_lines > 0 ||
        !command_has_reached(db, COMMAND_VERSION_9)) {
        return false;
    }
    for (struct archive_row row = {0}; db_archive_next(db, row.shard, &row);) {
        struct db_stream stream;
        AUTO(attributes_free) Weir__StreamAttributes *a = load_living(db, row.shard >> 32, &stream);
        if (row.tip.pieces > 0 ||
            (row.state != ARCHIVE_DROPPED && (a == NULL || !a->archive_is_implied))) {
            return false;
        }
    }
    return true;
}

/* Whether its floor is still in what a restore or a recovery has left in the store alone. */
static bool ledger_needs_archive(struct db *db, uint32_t stream, uint64_t held_ms)
{
    struct archive_row row;
    if (held_ms == 0 || !db_archive_get(db, db_shard_id(stream, 0), &row)) {
        return false;
    }
    return (row.first.offset == row.tip.end ? row.tip.last_ms : row.first.until_ms) < held_ms;
}

bool archive_implied_is_local(struct db *db, const Weir__ArchiveSettings *archive,
                              const struct db_stream *stream, const Weir__StreamAttributes *a)
{
    if (stream_is_ledger(stream->name)) {
        return !ledger_needs_archive(db, stream->id, a->archive_held_ms);
    }
    uint64_t now_ms = db_meta(db)->time_ms;
    uint64_t kept_ms = min_u64(now_ms, stream->retention_hours * UINT64_C(3600000));
    uint64_t oldest_ms = max_u64(now_ms - kept_ms, stream->created_ms);
    return max_u64(a->archive_held_ms, archive->restored_ms) <= oldest_ms &&
           now_ms <= oldest_ms + a->archive_local_s * UINT64_C(1000);
}

static bool may_uncover(struct db *db, const Weir__ArchiveSettings *archive, uint64_t id,
                        bool accepts_loss, struct db_result *result)
{
    struct db_stream stream;
    AUTO(attributes_free) Weir__StreamAttributes *a = load_living(db, id, &stream);
    if (a == NULL || !a->archive_is_implied) {
        return true;
    }
    if (archive_holds_stream(db, stream.id, result)) {
        return false;
    }
    if (archive_implied_is_local(db, archive, &stream, a)) {
        return true;
    }
    if (stream_is_ledger(stream.name)) {
        command_refuse(result, STATUS_IN_USE,
                       "ledger %.40s may have messages only in the archive. Brokers fetch them "
                       "back: try again when the keep of its queues has passed",
                       stream.name);
    } else if (!accepts_loss) {
        command_refuse(result, STATUS_INVALID,
                       "some records of %.128s may be only in the archive: wait until they "
                       "expire, or pass --accept-loss",
                       stream.name);
    }
    return result->status == STATUS_OK;
}

bool archive_uncover_all(struct db *db, const Weir__ArchiveSettings *archive, bool accepts_loss,
                         struct db_result *result)
{
    AUTO(release_stream_ids) struct db_ids ids = {0};
    db_stream_each(db, add_stream_id, &ids);
    for (size_t i = 0; i < ids.count; i++) {
        if (!may_uncover(db, archive, ids.id[i], accepts_loss, result)) {
            return false;
        }
    }
    for (size_t i = 0; i < ids.count; i++) {
        struct db_stream stream;
        AUTO(attributes_free) Weir__StreamAttributes *a = load_living(db, ids.id[i], &stream);
        if (a != NULL && a->archive_is_implied) {
            archive_stop_stream(db, &stream, a);
        } else if (a != NULL && a->archive_is_off) {
            a->archive_is_off = false;
            db_attributes_put(db, stream.id, a);
        }
    }
    return true;
}
