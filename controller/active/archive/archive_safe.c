/* The safe time of each stream: all of its records from before are in the store.
 *
 * A worker that has just taken a shard dates it by its last piece, which is old if the shard is quiet.
 * So the time that all workers together have confirmed is remembered, until the store may have lost
 * something. Nobody checks an earlier worker's packs, so it lasts only for as long as a handover takes.
 * It serves only to show the lag: states wait for the reports themselves (A23). */
#include <stdlib.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/idmap.h"
#include "base/minmax.h"
#include "controller/active/archive/internal.h"
#include "lib/delivery/spec/target.h"
#include "lib/flow/flow.h"

struct confirmed_stream {
    uint32_t stream;
    uint64_t safe_ms;
    uint64_t until_ms; /* controller_now(); UINT64_MAX while the reports say as much */
};

static const struct archive_report *find_report(const struct archive_report *reports, size_t count,
                                                uint32_t stream)
{
    ARRAY_SEARCH(size_t, at, count, reports[at].stream < stream);
    return at < count && reports[at].stream == stream ? &reports[at] : NULL;
}

/* The least safe_ms of its reports; 0: it is not known. */
static uint64_t sum_reports(const struct controller *c, uint32_t stream, uint64_t *out_pending)
{
    size_t count = 0;
    const struct archive_worker *workers = archive_workers(c, &count);
    uint64_t safe_ms = UINT64_MAX;
    for (size_t i = 0; i < count; i++) {
        const struct archive_report *one =
            find_report(workers[i].reports, workers[i].report_count, stream);
        if (one != NULL) {
            safe_ms = min_u64(safe_ms, one->safe_ms);
            *out_pending += one->pending_bytes;
        }
    }
    return safe_ms == UINT64_MAX ? 0 : safe_ms;
}

/* Zeros: there is none that still holds. */
static struct confirmed_stream confirmed_of(const struct controller *c, uint32_t stream)
{
    const struct archive_confirmed *known = archive_confirmed(c);
    const struct confirmed_stream *all = known->streams;
    ARRAY_SEARCH(size_t, at, known->count, all[at].stream < stream);
    uint64_t void_ms =
        max_u64(known->void_ms, watch_attributes(c->watch, stream)->archive_since_ms);
    bool holds = at < known->count && all[at].stream == stream && all[at].safe_ms > void_ms &&
                 controller_now(c) < all[at].until_ms;
    return holds ? all[at] : (struct confirmed_stream){0};
}

uint64_t archive_safe_ms(const struct controller *c, const struct db_stream *stream,
                         uint64_t *out_pending)
{
    uint64_t safe_ms = sum_reports(c, stream->id, out_pending);
    if (safe_ms == 0) {
        safe_ms = max_u64(db_archive_sums(c->db, stream->id).oldest_ms, stream->created_ms);
    }
    return max_u64(safe_ms, confirmed_of(c, stream->id).safe_ms);
}

/* The reports cover every shard that existed at `rows_ms`. */
static void confirm_streams(const struct controller *c, uint64_t rows_ms)
{
    struct archive_confirmed *known = archive_confirmed(c);
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_ARCHIVED, &count);
    struct confirmed_stream *next = calloc(count + 1, sizeof(*next));
    if (next == NULL) {
        return; /* the last ones stay */
    }
    for (size_t i = 0; i < count; i++) {
        uint64_t reported_ms = min_u64(sum_reports(c, streams[i]->id, &(uint64_t){0}), rows_ms);
        next[i] = confirmed_of(c, streams[i]->id);
        if (reported_ms >= next[i].safe_ms) {
            next[i] = (struct confirmed_stream){streams[i]->id, reported_ms, UINT64_MAX};
        } else {
            next[i].until_ms = min_u64(next[i].until_ms, controller_now(c) + FLOW_ABSENT_MS);
        }
    }
    free(known->streams);
    known->streams = next;
    known->count = count;
}

void archive_confirm(const struct controller *c, const Weir__ArchiveSync *in)
{
    struct archive_confirmed *known = archive_confirmed(c);
    uint64_t now_ms = controller_clock_ms(c), rows_ms = now_ms, workers_hash = 0;
    size_t count = 0;
    const struct archive_worker *workers = archive_workers(c, &count);
    for (size_t i = 0; i < count; i++) {
        workers_hash += archive_worker_is_here(c, &workers[i])
                            ? hash_name(bytes_of_string(workers[i].name))
                            : 0;
        rows_ms = min_u64(rows_ms, workers[i].reports_ms <= now_ms ? workers[i].reports_ms : 0);
    }
    /* A worker of 1.0 reports no losses, and a store that fails may be empty or an old copy. */
    uint64_t loss_ms = in->loss_ms == 0 || in->error[0] != '\0' ? now_ms : in->loss_ms;
    known->void_ms = min_u64(max_u64(known->void_ms, loss_ms), now_ms);
    if (now_ms < known->round_ms) { /* the clock was set back */
        known->count = 0;
    } else if (workers_hash == known->workers_hash) {
        if (rows_ms <= known->round_ms) {
            return; /* until all have heard of the same workers, a shard may be in no report */
        }
        confirm_streams(c, rows_ms);
    }
    known->workers_hash = workers_hash;
    known->round_ms = now_ms;
}

void archive_follow_place(const struct controller *c)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    Weir__Definition *target =
        archive != NULL ? db_definition_find(c->db, TARGET_KIND, archive->target) : NULL;
    uint64_t hash = 0;
    if (target != NULL) {
        hash = idmap_mix(idmap_mix(archive->line + target->id) + target->version);
        hash = idmap_mix(hash + hash_name(bytes_of_string(archive->bucket))) +
               hash_name(bytes_of_string(archive->prefix));
        weir__definition__free_unpacked(target, NULL);
    }
    struct archive_confirmed *known = archive_confirmed(c);
    if (hash != known->place_hash) {
        known->place_hash = hash;
        known->void_ms = controller_clock_ms(c);
    }
}
