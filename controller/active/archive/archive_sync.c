/* The reply to ARCHIVE_SYNC: the streams and rows that a worker needs, and who the other workers are. */
#include "base/idmap.h"
#include "base/minmax.h"
#include "controller/active/archive/internal.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/queues/queues.h"
#include "lib/archive/cut.h"

enum { ROWS_MAX = 1000 /* of a reply */ };

static void describe_stream(const struct controller *c, const struct db_stream *stream,
                            uint64_t now_ms, Weir__ArchivedStream *out)
{
    const Weir__StreamAttributes *a = watch_attributes(c->watch, stream->id);
    weir__archived_stream__init(out);
    out->id = stream->id;
    out->name = (char *)(uintptr_t)stream->name;
    out->local_s = archive_local_s(c, stream);
    out->retention_hours = archive_hours(c, stream, now_ms);
    out->next_key = a->data_key_version + 1;
    if (a->encrypted && a->n_data_keys > 0) {
        out->encrypted_ms = a->data_keys[a->n_data_keys - 1]->created_ms;
    }
}

/* A hash, so that it is the same on every controller. */
static uint64_t streams_version(const struct controller *c, uint64_t now_ms)
{
    struct archive *a = archive_of(c);
    if (a->streams_version == 0 || a->has_shortened) {
        size_t count = 0;
        const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_ARCHIVED, &count);
        uint64_t hash = 0;
        a->has_shortened = false;
        for (size_t i = 0; i < count; i++) {
            Weir__ArchivedStream one;
            describe_stream(c, streams[i], now_ms, &one);
            if (one.local_s != 0) {
                hash = idmap_mix(hash + ((uint64_t)one.next_key << 32 | one.id));
                hash = idmap_mix(hash + ((uint64_t)one.local_s << 32 | one.retention_hours));
                hash = idmap_mix(hash + one.encrypted_ms);
                a->has_shortened |= one.retention_hours != streams[i]->retention_hours;
            }
        }
        a->streams_version = hash | 1;
    }
    return a->streams_version;
}

static void add_streams(const struct controller *c, Weir__ArchiveSyncReply *reply,
                        struct arena *arena)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_ARCHIVED, &count);
    Weir__ArchivedStream *items = arena_take(arena, (count + 1) * sizeof(*items));
    reply->streams = arena_take(arena, (count + 1) * sizeof(Weir__ArchivedStream *));
    for (size_t i = 0; i < count && !arena->failed; i++) {
        describe_stream(c, streams[i], reply->time_ms, &items[i]);
        if (items[i].local_s != 0) {
            reply->streams[reply->n_streams++] = &items[i];
        }
    }
}

/* A23: before when all records of all workers are in the store. Streams and workers that are not safe
 * as of `stuck_ms` are left out. */
static uint64_t all_safe_ms(const struct archive *a, uint64_t stuck_ms)
{
    uint64_t safe_ms = UINT64_MAX;
    for (size_t i = 0; i < a->count; i++) {
        const struct archive_worker *worker = &a->workers[i];
        bool is_older_release = worker->reports != NULL && worker->reports_ms == 0;
        if (!is_older_release && worker->reports_ms >= stuck_ms) {
            safe_ms = min_u64(safe_ms, worker->reports_ms);
        }
        for (size_t r = 0; worker->reports != NULL && r < worker->report_count; r++) {
            uint64_t stream_ms = worker->reports[r].safe_ms;
            safe_ms = stream_ms >= stuck_ms ? min_u64(safe_ms, stream_ms) : safe_ms;
        }
    }
    return max_u64(safe_ms, 1);
}

/* A31. */
static void add_generation(struct controller *c, Weir__ArchiveSyncReply *reply)
{
    const Weir__ArchiveSettings *archive = reply->settings;
    if (archive != NULL) {
        reply->generation = (uint32_t)max_u64(archive_of(c)->generation, archive->generation);
        reply->wants_generation = archive->is_from_archive &&
                                  archive->generation_line != archive->line &&
                                  db_archive_count(c->db, ARCHIVE_RESTORING) > 0;
    }
}

static void add_rows(struct controller *c, const Weir__ArchiveSync *in,
                     Weir__ArchiveSyncReply *reply, struct arena *arena)
{
    const struct db_archive_totals *totals = db_archive_totals(c->db);
    reply->removals = totals->removals + archive_of(c)->line;
    reply->starts_over = reply->removals != in->removals;
    uint64_t since = reply->starts_over ? 0 : in->since;
    if (since < totals->changed) {
        db_reads_begin(c->db);
        size_t count = db_archive_since(c->db, since, arena, reply->rows, ROWS_MAX + 1);
        db_reads_end(c->db);
        reply->has_more = count > ROWS_MAX;
        reply->n_rows = reply->has_more ? ROWS_MAX : count;
    }
}

void archive_ask_flush(struct controller *c, uint64_t before_ms, uint64_t until_ms)
{
    archive_of(c)->flush_ms = before_ms;
    archive_of(c)->flush_until_ms = until_ms;
}

bool archive_sync_is_early(const struct controller *c, const Weir__ArchiveSync *in)
{
    /* A restored state still has the line of the cluster that it was copied from. */
    return db_is_to_be_renewed(c->db) ||
           (!in->is_leaving && controller_now(c) < archive_of(c)->gathered_ms);
}

void archive_sync_reply(struct controller *c, struct session_call *call,
                        const Weir__ArchiveSync *in, Weir__ClaimsReply *claims, struct arena *arena)
{
    struct archive *a = archive_of(c);
    char *names[ARCHIVE_WORKERS_MAX];
    Weir__ArchiveRow *rows[ROWS_MAX + 1];
    Weir__ArchiveSyncReply reply = WEIR__ARCHIVE_SYNC_REPLY__INIT;
    reply.settings = archive_settings(c);
    reply.time_ms = controller_clock_ms(c);
    reply.workers = names;
    reply.rows = rows;
    reply.streams_version = streams_version(c, reply.time_ms);
    if (in->flush_ms != 0) {
        reply.safe_ms = all_safe_ms(a, 0);
        reply.unstuck_safe_ms =
            all_safe_ms(a, reply.time_ms - min_u64(reply.time_ms, ARCHIVE_STUCK_MS));
    }
    reply.cut_ms = archive_cut_ms(c);
    reply.command_version = watch_settings(c->watch)->command_version;
    add_generation(c, &reply);
    reply.claims = claims;
    reply.keys = archive_keys_tell(c, arena);
    reply.state = a->state.line != 0 ? &a->state : NULL;
    reply.stored_index = stamps_of_archive(c, a->line);
    reply.applied_index = a->applied_index;
    reply.needed_index = a->needed_index;
    reply.definitions_revision = watch_settings(c->watch)->definitions_revision;
    reply.flush_ms = controller_now(c) < a->flush_until_ms ? a->flush_ms : 0;
    for (size_t i = 0; i < a->count; i++) {
        if (archive_worker_is_here(c, &a->workers[i])) {
            names[reply.n_workers++] = a->workers[i].name;
            reply.flush_ms = max_u64(reply.flush_ms, a->workers[i].flush_ms);
        }
    }
    add_rows(c, in, &reply, arena);
    if (reply.streams_version != in->streams_version) {
        add_streams(c, &reply, arena);
    }
    if (arena->failed || !archive_recovery_key_add(c, in, &reply)) {
        reply_no_memory(call);
    } else {
        queues_reply(c, call, &reply.base);
    }
}
