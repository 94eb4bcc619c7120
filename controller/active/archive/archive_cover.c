/* A50: streams that `archive set --all` could not take when it was set, or when they were created.
 * Nearly all of them were encrypted after that, and may have records in plaintext. */
#include "controller/active/archive/archive.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"
#include "controller/active/keys/keys.h"
#include "proto/schema/archive_rules.h"

enum { COVER_EVERY_MS = 1000, COVER_STREAMS_MAX = 100 };

static bool covers_all(const struct controller *c)
{
    return archive_settings(c) != NULL && archive_settings(c)->covers_all;
}

static uint64_t cover_tick(struct controller *c)
{
    if (!covers_all(c)) {
        return 0;
    }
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
            (archive_settings(c)->allows_clear || !ring_finds_plaintext(c, stream))) {
            ids[archive.n_covered++] = stream->id;
            shards += stream->shard_count;
        }
    }
    if (archive.n_covered > 0 && !controller_awaits_escrow(c)) {
        command_of_ours(c, &COMMAND(ARCHIVE, archive, &archive), shards);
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
    if (changes->settings && covers_all(c)) {
        duty_by(c, DUTY_ARCHIVE_COVER, controller_now(c) + COVER_EVERY_MS);
    }
}

const struct duty archive_cover_duty = {
    .begin = cover_begin,
    .tick = cover_tick,
    .applied = cover_on_applied,
};
