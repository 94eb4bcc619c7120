/* How the archive's rows begin and end with their shards. */
#include <assert.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"

static_assert((int)ARCHIVE_PARENTS_MAX == DB_PARENTS_MAX, "a row has its shard's parents");

bool archive_find_stream(struct db *db, const char *name, struct db_stream *out)
{
    if (!stream_is_ledger(name)) {
        return db_stream_find(db, name, out);
    }
    uint32_t id = (uint32_t)strtoul(name + strlen(LEDGER_NAME_PREFIX), NULL, 10);
    return db_stream_get(db, id, out) && strcmp(out->name, name) == 0 &&
           archive_stream_since_ms(db, id) != 0;
}

struct archive_row archive_new_row(const struct db_shard *shard)
{
    struct archive_row row = {.shard = shard->id, .parent_count = shard->lineage.parent_count};
    for (uint32_t p = 0; p < row.parent_count; p++) {
        row.parents[p] = shard->lineage.parent[p];
    }
    return row;
}

void archive_start_shard(struct db *db, const struct db_shard *shard, uint64_t since_ms)
{
    struct archive_row row = archive_new_row(shard);
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings != NULL && settings->archive != NULL && settings->archive->generation != 0) {
        row.first_line = settings->archive->line;
    }
    archive_row_start(&row, since_ms, db_lease_number_take(db));
    db_archive_put(db, &row);
}

struct starting {
    struct db *db;
    uint64_t since_ms;
};

static void start_living_shard(const struct db_shard *shard, void *context)
{
    const struct starting *starting = context;
    if (shard->phase != DB_SHARD_DELETED) {
        archive_start_shard(starting->db, shard, starting->since_ms);
    }
}

void archive_start_stream(struct db *db, uint32_t stream, Weir__StreamAttributes *a)
{
    a->archive_since_ms = max_u64(db_meta(db)->time_ms, db_archive_since_ms(db, stream) + 1);
    db_shard_each(db, stream, start_living_shard, &(struct starting){db, a->archive_since_ms});
}

static void stop_shard(const struct db_shard *shard, void *context)
{
    archive_drop_shard(context, shard->id);
}

void archive_stop_stream(struct db *db, struct db_stream *stream, Weir__StreamAttributes *a)
{
    if (!a->archive_is_implied || a->archive_is_off) {
        db_event(db, DB_TOPIC_STREAM, stream->name,
                 "is not archived any more: only the records that brokers hold remain");
    }
    a->lacks_archive = a->archive_is_implied = a->archive_is_catching_up = false;
    a->archive_local_s = a->archive_former_hours = 0;
    a->archive_since_ms = a->archive_held_ms = 0;
    db_attributes_put(db, stream->id, a);
    db_shard_each(db, stream->id, stop_shard, db);
    if (stream->retention_hours > COMMAND_RETENTION_HOURS_MAX && a->kafka == NULL &&
        !stream_is_hidden(stream->name)) {
        stream->retention_hours = COMMAND_RETENTION_HOURS_MAX;
        db_stream_put(db, stream);
        db_event(db, DB_TOPIC_STREAM, stream->name, "keeps records for %d days",
                 COMMAND_RETENTION_HOURS_MAX / 24);
    }
}

uint64_t archive_stream_since_ms(struct db *db, uint32_t stream)
{
    if (db_archive_totals(db)->rows == 0) {
        return 0;
    }
    AUTO(attributes_free) Weir__StreamAttributes *attributes = db_attributes_get(db, stream);
    return attributes == NULL ? 0 : attributes->archive_since_ms;
}

static void note_late_start(struct db *db, uint64_t shard, bool is_recovery)
{
    struct archive_row row;
    if (!db_archive_get(db, shard, &row) || row.state == ARCHIVE_DROPPED || row.tip.pieces == 0) {
        return;
    }
    uint32_t stream = (uint32_t)(shard >> 32);
    AUTO(attributes_free) Weir__StreamAttributes *attributes = db_attributes_get(db, stream);
    if (attributes == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    } else if (attributes->archive_held_ms <= row.tip.last_ms &&
               (is_recovery || !attributes->archive_is_implied)) {
        attributes->archive_held_ms = row.tip.last_ms + 1;
        db_attributes_put(db, stream, attributes);
    }
}

void archive_note_new_replica(struct db *db, uint64_t shard)
{
    note_late_start(db, shard, false);
}

void archive_note_recovery(struct db *db, uint64_t shard)
{
    note_late_start(db, shard, true);
}

void archive_retire_row(struct db *db, struct archive_row *row)
{
    if (row->since_ms == 0 && !db_archive_has_garbage(db, row->shard)) {
        db_archive_delete(db, row->shard);
        row->changed = 0;
    } else {
        archive_row_drop(row, db_lease_number_take(db));
        db_archive_put(db, row);
    }
}

void archive_drop_shard(struct db *db, uint64_t shard)
{
    struct archive_row row;
    if (db_archive_get(db, shard, &row) && row.state != ARCHIVE_DROPPED) {
        archive_retire_row(db, &row);
    }
}

bool archive_add_old_line(Weir__ArchiveSettings *archive, uint64_t line)
{
    for (size_t i = 0; i < archive->n_old_lines; i++) {
        if (archive->old_lines[i] == line) {
            return true;
        }
    }
    uint64_t *lines = realloc(archive->old_lines, (archive->n_old_lines + 1) * sizeof(*lines));
    if (lines == NULL) {
        return false;
    }
    memmove(lines + 1, lines, archive->n_old_lines++ * sizeof(*lines));
    lines[0] = line;
    archive->old_lines = lines;
    return true;
}
