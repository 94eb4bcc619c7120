/* A50: what an archive of everything needs beyond its commands. The duty notes the end of each first
 * upload, and creates the stream for the audit logs. In an archive that is not encrypted, it also takes
 * the streams that were encrypted after their creation, once they have no records in plaintext. */
#include "controller/active/archive/archive.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"
#include "controller/active/keys/keys.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/command_version.h"
#include "proto/schema/site_rules.h"

enum { COVER_EVERY_MS = 1000, COVER_STREAMS_MAX = 100 };

static bool covers_all(const struct controller *c)
{
    return archive_settings(c) != NULL && archive_settings(c)->covers_all;
}

static void propose_covered(struct controller *c)
{
    uint32_t ids[COVER_STREAMS_MAX], shards = 0;
    Weir__CmdArchive archive = WEIR__CMD_ARCHIVE__INIT;
    archive.covered = ids;
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count && archive.n_covered < COVER_STREAMS_MAX; i++) {
        const struct db_stream *stream = streams[i];
        const Weir__StreamAttributes *a = watch_attributes(c->watch, stream->id);
        /* Until it is ACTIVE again, some brokers may not encrypt yet. */
        if (a != NULL && stream->state == DB_STREAM_ACTIVE &&
            archive_would_cover(archive_settings(c), a) &&
            !db_archive_is_restoring(c->db, stream->id) &&
            (archive_takes_plaintext(archive_settings(c)) || !ring_finds_plaintext(c, stream))) {
            ids[archive.n_covered++] = stream->id;
            shards += stream->shard_count;
        }
    }
    if (archive.n_covered > 0 && !controller_awaits_escrow(c)) {
        command_of_ours(c, &COMMAND(ARCHIVE, archive, &archive), shards);
    }
}

static bool has_caught_up(const struct controller *c, const struct db_stream *stream)
{
    const Weir__StreamAttributes *a = watch_attributes(c->watch, stream->id);
    if (!a->archive_is_catching_up) {
        return false;
    }
    uint64_t safe_ms = archive_safe_ms(c, stream, &(uint64_t){0});
    return safe_ms >= a->archive_since_ms &&
           safe_ms + 2 * archive_settings(c)->lag_ms >= controller_clock_ms(c);
}

static void propose_caught_up(struct controller *c)
{
    uint32_t ids[COVER_STREAMS_MAX];
    Weir__CmdArchive archive = WEIR__CMD_ARCHIVE__INIT;
    archive.caught_up = ids;
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_ARCHIVED, &count);
    for (size_t i = 0; i < count && archive.n_caught_up < COVER_STREAMS_MAX; i++) {
        if (archive_local_s(c, streams[i]) != 0 && has_caught_up(c, streams[i])) {
            ids[archive.n_caught_up++] = streams[i]->id;
        }
    }
    if (archive.n_caught_up > 0) {
        command_of_ours(c, &COMMAND(ARCHIVE, archive, &archive), (uint32_t)archive.n_caught_up);
    }
}

/* It waits for the first state, so an archive that has never worked leaves nothing behind. */
static void propose_audit_stream(struct controller *c)
{
    const Weir__ArchiveSettings *settings = archive_settings(c);
    const struct db_stream *stream = watch_stream(c->watch, settings->audit_stream);
    if ((stream == NULL || stream->state == DB_STREAM_DELETING) && settings->has_objects &&
        archive_takes_plaintext(settings) && !controller_awaits_escrow(c) &&
        watch_settings(c->watch)->command_version >= COMMAND_VERSION_9) {
        Weir__CmdArchive archive = WEIR__CMD_ARCHIVE__INIT;
        archive.creates_audit_stream = true;
        command_of_ours(c, &COMMAND(ARCHIVE, archive, &archive), PIPELINE_SHARD_WEIGHT);
    }
}

static uint64_t cover_tick(struct controller *c)
{
    if (archive_settings(c) == NULL) {
        return 0;
    }
    if (covers_all(c)) {
        propose_covered(c);
    }
    if (site_refusal(watch_settings(c->watch)) == NULL) {
        propose_caught_up(c);
        if (covers_all(c)) {
            propose_audit_stream(c);
        }
    }
    return controller_now(c) + COVER_EVERY_MS;
}

/* The sizes of shards, which tell of plaintext, come with the brokers' first reports. */
static uint64_t cover_begin(struct controller *c)
{
    return controller_now(c) + 2 * (uint64_t)DUTY_PATIENCE_MS;
}

static void cover_on_applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->settings && archive_settings(c) != NULL) {
        duty_by(c, DUTY_ARCHIVE_COVER, controller_now(c) + COVER_EVERY_MS);
    }
}

const struct duty archive_cover_duty = {
    .begin = cover_begin,
    .tick = cover_tick,
    .applied = cover_on_applied,
};
