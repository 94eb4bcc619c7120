/* A50: which logs are archived because of `archive set --all`, and how that ends
 * (docs/internals/archive.md). */
#include <stdlib.h>

#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"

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

/* Hidden streams are encrypted from their first record on, or never. Of others only the active
 * controller can tell whether they have plaintext from before their encryption: `is_checked`. */
static void cover(struct db *db, const Weir__ArchiveSettings *archive, uint64_t id, bool is_checked)
{
    struct db_stream stream;
    AUTO(attributes_free) Weir__StreamAttributes *a = load_living(db, id, &stream);
    if (a == NULL) {
        return;
    }
    bool begins = archive_would_cover(archive, a) &&
                  (archive->allows_clear || is_checked || stream_is_hidden(stream.name)) &&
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
        archive_start_stream(db, stream.id, a);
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

/* ---- the end ---- */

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
