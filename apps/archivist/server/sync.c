/* The lane that talks to the active controller: it reports how far this worker is, and learns rows,
 * settings and the other workers. It starts the other lanes when the cluster has an archive. */
#include <stdio.h>
#include <stdlib.h>

#include <weir/definitions.h>

#include "apps/archivist/server/worker.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/trace.h"
#include "client/admin/admin.h"
#include "lib/archive/local.h"
#include "lib/archive/wire.h"
#include "proto/schema/archive_rules.h"

enum {
    SYNC_MS = 250,
    IDLE_SYNC_MS = 1000, /* without an archive */
    REPORT_MS = 500,
    SYNC_CALL_MS = 2000,
    ENDS_MAX = 1000,
    UPLOADER_BYTES = 64 * 1024 * 1024,
};

struct syncing {
    struct worker *worker;
    uint64_t since, removals, streams_version;
    uint64_t definitions_revision, settings_hash; /* of the location; hash 0: it is not known */
    uint64_t workers_hash, reported_ms;
    uint32_t restarts; /* cluster_controller_restarts() at the last reply */
    bool is_suspect;   /* rows and pack cursors are from before such a restart */
    bool is_failing;
};

/* A reply with the rows of all its pages. Rows are taken all at once, so that the worker never has a
 * child without its parents. */
struct news {
    struct arena arena;
    Weir__ArchiveSyncReply *reply;
    const Weir__ClaimsReply *claims; /* of the first page */
    Weir__ArchiveSyncReply *streams; /* a copy of the page that had them, or NULL */
    struct archive_row *rows;
    size_t count, capacity;
    bool starts_over;
};

static void news_release(struct news *news)
{
    arena_release(&news->arena);
    weir__archive_sync_reply__free_unpacked(news->streams, NULL);
    free(news->rows);
}

bool sync_await(struct worker *worker, uint64_t timeout_ms)
{
    const struct timespec until = clock_after_ms(timeout_ms);
    uint64_t before = worker->syncs_begun;
    worker->is_sync_wanted = true;
    (void)pthread_cond_signal(&worker->sync_wanted);
    while (worker->syncs_done <= before && !worker_is_stopping(worker) &&
           clock_wait(&worker->synced, &worker->lock, until)) {
    }
    return worker->syncs_done > before;
}

/* ---- asking ---- */

/* For counting what the recovery of such a shard would lose. */
static void add_end(const struct worker *worker, const struct slot *slot, Weir__ArchiveSync *out,
                    struct arena *arena)
{
    bool is_wanted = slot->is_mine && out->ends != NULL && out->n_ends < ENDS_MAX &&
                     (slot->row.state == ARCHIVE_DROPPED || slot->failure != STATUS_OK);
    Weir__ArchiveEnd *end = is_wanted ? arena_take(arena, sizeof(*end)) : NULL;
    if (end != NULL) {
        weir__archive_end__init(end);
        end->shard = slot->row.shard;
        end->end = slot->cursor.end;
        end->safe_ms = slot_safe_ms(worker, slot);
        out->ends[out->n_ends++] = end;
    }
}

/* With the lock. Slots are sorted by shard, so those of a stream follow each other. */
static void add_reports(const struct worker *worker, Weir__ArchiveSync *out, struct arena *arena)
{
    AUTO(free_pointer) struct idmap_node **nodes = idmap_sorted(&worker->slots);
    out->reports =
        arena_take(arena, (worker->own_shards + 1) * sizeof(Weir__ArchiveStreamReport *));
    out->has_reports = out->reports != NULL && (nodes != NULL || worker->slots.count == 0);
    out->reports_ms = worker->view.now_ms;
    out->ends = arena_take(arena, ENDS_MAX * sizeof(Weir__ArchiveEnd *));
    Weir__ArchiveStreamReport *report = NULL;
    for (uint32_t i = 0; out->has_reports && nodes != NULL && i < worker->slots.count; i++) {
        const struct slot *slot = CONTAINER_OF(nodes[i], struct slot, by_shard);
        add_end(worker, slot, out, arena);
        if (!slot->is_mine || slot->row.state == ARCHIVE_DROPPED || slot->row.since_ms == 0) {
            continue;
        }
        if (report == NULL || report->stream != slot->row.shard >> 32) {
            report = arena_take(arena, sizeof(*report));
            if (report == NULL) {
                out->has_reports = false;
                return;
            }
            weir__archive_stream_report__init(report);
            report->stream = (uint32_t)(slot->row.shard >> 32);
            report->safe_ms = worker->view.now_ms;
            out->reports[out->n_reports++] = report;
        }
        report->safe_ms = min_u64(report->safe_ms, slot_safe_ms(worker, slot));
        report->pending_bytes += slot->tenure.pending_bytes;
    }
}

static int compare_streams(const void *left, const void *right)
{
    uint32_t a = (*(Weir__ArchivedStream *const *)left)->id;
    uint32_t b = (*(Weir__ArchivedStream *const *)right)->id;
    return (a > b) - (a < b);
}

static bool keep_streams(struct news *news)
{
    Weir__ArchiveSyncReply only = WEIR__ARCHIVE_SYNC_REPLY__INIT;
    only.streams = news->reply->streams;
    only.n_streams = news->reply->n_streams;
    array_sort((void *)only.streams, only.n_streams, sizeof(Weir__ArchivedStream *),
               compare_streams);
    uint8_t *packed =
        arena_take_bytes(&news->arena, weir__archive_sync_reply__get_packed_size(&only) + 1);
    weir__archive_sync_reply__free_unpacked(news->streams, NULL);
    news->streams = packed == NULL
                        ? NULL
                        : weir__archive_sync_reply__unpack(
                              NULL, weir__archive_sync_reply__pack(&only, packed), packed);
    return news->streams != NULL;
}

/* Moves the request on to the next page. False: out of memory, or a row is malformed. */
static bool take_page(struct news *news, Weir__ArchiveSync *request)
{
    const Weir__ArchiveSyncReply *reply = news->reply;
    if (reply->starts_over) {
        news->starts_over = true;
        news->count = 0;
        request->since = 0;
    }
    for (size_t i = 0; i < reply->n_rows; i++) {
        if (!ARRAY_ROOM(news->rows, news->count, news->capacity) ||
            !archive_row_read(reply->rows[i], &news->rows[news->count++])) {
            return false;
        }
        request->since = reply->rows[i]->changed;
    }
    bool has_streams = reply->streams_version != request->streams_version;
    request->removals = reply->removals;
    request->streams_version = reply->streams_version;
    request->has_reports = false;
    request->look = NULL;
    request->n_reports = request->n_ends = request->n_frozen = 0;
    return !has_streams || keep_streams(news);
}

static enum status ask(struct syncing *s, Weir__ArchiveSync *request, struct news *out,
                       struct weir_error *error)
{
    do {
        struct admin_read call = {.method = RPC_ARCHIVE_SYNC,
                                  .body = &request->base,
                                  .reply_type = &weir__archive_sync_reply__descriptor,
                                  .arena = &out->arena};
        enum weir_status status = admin_read(s->worker->client, &call, SYNC_CALL_MS, error);
        if (status != WEIR_OK) {
            return (enum status)status;
        }
        out->reply = call.reply;
        out->claims = out->claims != NULL ? out->claims : out->reply->claims;
        if (!take_page(out, request)) {
            return (enum status)handle_error(error, STATUS_INTERNAL,
                                             "a row is malformed, or memory ran out");
        }
    } while (out->reply->has_more);
    return STATUS_OK;
}

/* ---- the store's location ---- */

enum status sync_fetch_location(struct worker *worker, const Weir__ArchiveSettings *settings,
                                struct location *out, struct error *error)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_GET, .definition = {.kind = TARGET_KIND, .name = settings->target}};
    struct weir_definitions *list = NULL;
    struct weir_error why = {0};
    char cluster[CLUSTER_ID_TEXT_BYTES];
    if (weir_define(worker->client, &options, SYNC_CALL_MS, &list, &why) != WEIR_OK) {
        return error_set(error, (enum status)why.status, "target %s: %s", settings->target,
                         why.text);
    }
    const struct weir_definition *from = &list->definitions[0];
    enum status status = target_parse(bytes_of(from->body, from->body_size), &out->target, error);
    for (size_t i = 0; status == STATUS_OK && i < from->secret_count; i++) {
        target_take_secret(&out->target, from->secrets[i].name,
                           bytes_of(from->secrets[i].value, from->secrets[i].size));
    }
    weir_definitions_free(list);
    target_set_given(&out->target, settings->target);
    rpc_cluster_id_format(net_tls_identity(worker->client->tls)->cluster, cluster);
    (void)snprintf(out->bucket, sizeof(out->bucket), "%s", settings->bucket);
    (void)snprintf(out->root, sizeof(out->root), "%.*s%s%s/", ARCHIVE_PREFIX_MAX, settings->prefix,
                   settings->prefix[0] != '\0' ? "/" : "", cluster);
    return status;
}

/* New credentials are tried for until they are there; the old ones serve meanwhile. */
static void learn_location(struct syncing *s, const Weir__ArchiveSyncReply *reply)
{
    struct worker *worker = s->worker;
    const Weir__ArchiveSettings *settings = reply->settings;
    uint64_t hash = archive_worker_hash(settings->target) * 3 +
                    archive_worker_hash(settings->bucket) * 5 +
                    archive_worker_hash(settings->prefix);
    if (hash == s->settings_hash && reply->definitions_revision == s->definitions_revision) {
        return;
    }
    AUTO(free_pointer) struct location *location = calloc(1, sizeof(*location));
    struct error error = {0};
    enum status status = location == NULL ? error_set(&error, STATUS_NO_MEMORY, "out of memory")
                                          : sync_fetch_location(worker, settings, location, &error);
    worker_lock(worker);
    if (status == STATUS_OK) {
        if (strcmp(worker->location.target.url, location->target.url) != 0 ||
            strcmp(worker->location.target.path, location->target.path) != 0) {
            rounds_forget_packs(worker); /* a copy of the store may lack the newest */
        }
        worker->location = *location;
        worker->location_version = worker->syncs_begun;
        s->settings_hash = hash;
        s->definitions_revision = reply->definitions_revision;
        explicit_bzero(location, sizeof(*location));
    } else if (hash != s->settings_hash) {
        worker->location_version = 0;
    }
    worker_unlock(worker);
    if (status != STATUS_OK) {
        store_note(worker, STORE_GET, 0, status, &error);
    }
}

/* ---- taking the news, with the lock ---- */

static void take_cuts(struct worker *worker, const Weir__ArchiveSettings *in,
                      const Weir__ArchiveSyncReply *reply)
{
    struct archive_view *view = &worker->view;
    worker->writes_cuts = in->covers_all;
    worker->audit_stream = in->covers_all ? in->audit_stream : 0;
    worker->site.may_lack_claims = reply->settings != NULL && !archive_needs_claims(in);
    bool holds = in->line == view->line && view->cut_ms <= reply->time_ms;
    view->cut_ms = max_u64(holds ? view->cut_ms : 0, reply->cut_ms);
    worker->cuts_all = in->cuts_all;
    view->restored_cut_count = min_u64(in->n_cuts, ARCHIVE_CUTS_MAX);
    for (size_t i = 0; i < in->n_cuts && i < ARCHIVE_CUTS_MAX; i++) {
        worker->restored_cuts[i] = (struct archive_cut){in->cuts[i]->line, in->cuts[i]->time_ms};
    }
}

static void take_settings(struct worker *worker, const Weir__ArchiveSyncReply *reply,
                          bool is_suspect)
{
    static const Weir__ArchiveSettings none = WEIR__ARCHIVE_SETTINGS__INIT;
    const Weir__ArchiveSettings *in = reply->settings != NULL ? reply->settings : &none;
    struct archive_view *view = &worker->view;
    if (in->line != view->line || is_suspect) {
        worker->slots_forgotten++;
        worker->packs_forgotten++;
        worker->state = (Weir__ArchivedState)WEIR__ARCHIVED_STATE__INIT;
        worker->presence.state = (struct archive_name){0};
        worker->presence.newest_shard = 0;
        worker->surveyed_line = worker->alone_until_ms = 0;
        view->generation = 0;
        view->has_siblings = false;
        IDMAP_FOR_EACH (node, &worker->slots) {
            slot_remove(worker, CONTAINER_OF(node, struct slot, by_shard));
        }
    }
    take_cuts(worker, in, reply);
    view->now_ms = reply->time_ms;
    view->line = in->line;
    worker->has_objects = in->has_objects;
    view->lag_ms = in->lag_ms;
    view->keep_ms = in->keep_ms;
    view->is_from_archive = in->is_from_archive && !in->owns_old_lines;
    worker->is_adopted = in->owns_old_lines;
    worker->longest_lag_ms = in->longest_lag_ms;
    worker->generation = reply->generation;
    worker->wants_generation = reply->wants_generation;
    view->old_line_count = min_u64(in->n_old_lines, OLD_LINES_MAX);
    for (size_t i = 0; i < view->old_line_count; i++) {
        worker->old_lines[i] = in->old_lines[i];
    }
    const Weir__ArchivedState *state = reply->state;
    if (state != NULL && state->line == in->line && state->index >= worker->state.index) {
        uint64_t known_ms = state->index == worker->state.index ? worker->state.time_ms : 0;
        worker->state.line = state->line;
        worker->state.index = state->index;
        worker->state.bytes = state->bytes;
        worker->state.time_ms = max_u64(known_ms, state->time_ms);
    }
    if (worker->state.index >= reply->applied_index) {
        worker->state.time_ms = reply->time_ms;
    } else if (worker->state.time_ms > reply->time_ms) { /* the clocks were set back */
        worker->state.time_ms = 0;
    }
    worker->applied_index = reply->applied_index;
    worker->needed_index = reply->needed_index;
    worker->stored_index = reply->stored_index;
}

static bool is_mine(const struct worker *worker, const uint64_t *hashes, size_t count,
                    uint64_t shard)
{
    uint64_t own = archive_worker_weight(archive_worker_hash(worker->name), shard);
    for (size_t i = 0; i < count; i++) {
        if (archive_worker_weight(hashes[i], shard) > own) {
            return false;
        }
    }
    return !worker->is_yielding && !site_is_over(worker);
}

/* False: out of memory, and the rows are to be read anew. */
static bool take_rows(struct syncing *s, struct news *news)
{
    struct worker *worker = s->worker;
    size_t count = news->reply->n_workers;
    uint64_t *hashes = arena_take(&news->arena, (count + 1) * sizeof(*hashes)), workers_hash = 0;
    if (hashes == NULL) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        workers_hash += hashes[i] = archive_worker_hash(news->reply->workers[i]);
    }
    workers_hash += site_is_over(worker);
    for (size_t i = 0; i < news->count; i++) {
        struct slot *slot = slot_update(worker, &news->rows[i]);
        if (slot == NULL) {
            return false;
        }
        slot->is_listed = news->starts_over;
        slot_assign(worker, slot, is_mine(worker, hashes, count, slot->row.shard));
    }
    worker->owns_cluster = is_mine(worker, hashes, count, 0);
    if (!news->starts_over && workers_hash == s->workers_hash &&
        !(worker->view.is_restoring && news->count > 0)) {
        return true;
    }
    s->workers_hash = workers_hash;
    worker->view.is_restoring = false;
    IDMAP_FOR_EACH (node, &worker->slots) {
        struct slot *slot = CONTAINER_OF(node, struct slot, by_shard);
        if (news->starts_over && !slot->is_listed) {
            slot_remove(worker, slot);
            continue;
        }
        slot->is_listed = false;
        slot_assign(worker, slot, is_mine(worker, hashes, count, slot->row.shard));
        worker->view.is_restoring |=
            slot->row.state == ARCHIVE_BEHIND || slot->row.state == ARCHIVE_RESTORING;
    }
    return true;
}

/* A23. A controller of an older release tells nothing, so no state waits for it. */
static void take_flush(struct worker *worker, const Weir__ArchiveSync *request,
                       const Weir__ArchiveSyncReply *reply)
{
    uint64_t before_ms = worker->view.flush_ms;
    worker->view.flush_ms = min_u64(reply->flush_ms, reply->time_ms);
    if (worker->view.flush_ms != 0 && worker->view.flush_ms != before_ms) {
        slots_hurry(worker);
    }
    if (request->flush_ms != 0) {
        worker->flushed_ms = reply->safe_ms != 0 ? reply->safe_ms : request->flush_ms;
        worker->unstuck_ms = reply->unstuck_safe_ms;
    }
}

static void take_news(struct syncing *s, const Weir__ArchiveSync *next, struct news *news)
{
    struct worker *worker = s->worker;
    uint64_t line = worker->view.line;
    take_settings(worker, news->reply, s->is_suspect);
    encryption_take_keys(worker, news->reply);
    site_take_reply(worker, news->claims);
    s->is_suspect = false;
    if (news->streams != NULL) {
        Weir__ArchiveSyncReply *old = worker->streams;
        worker->streams = news->streams;
        news->streams = old;
    }
    bool is_whole = recovery_take_reply(worker, news->reply) &&
                    (line == worker->view.line || news->starts_over || s->since == 0) &&
                    take_rows(s, news);
    s->since = is_whole ? next->since : 0;
    s->removals = is_whole ? next->removals : ~next->removals;
    s->streams_version = next->streams_version;
    worker->view.line = is_whole ? worker->view.line : 0;
    take_flush(worker, next, news->reply);
    worker->syncs_done = worker->syncs_begun;
    (void)pthread_cond_broadcast(&worker->synced);
}

/* ---- the lane ---- */

static void sync_once(struct syncing *s)
{
    struct worker *worker = s->worker;
    AUTO(news_release) struct news news = {0};
    struct weir_error why = {0};
    char error[ERROR_TEXT_BYTES] = "", delete_error[ERROR_TEXT_BYTES] = "";
    uint64_t now_ms = clock_steady_ms();
    Weir__ArchiveSync request = WEIR__ARCHIVE_SYNC__INIT;
    request.worker = worker->name;
    request.knows_ordinals = request.knows_cuts = true;
    worker->is_yielding = worker_yields(worker->process, ALL_SHARDS);
    request.is_leaving = worker_is_stopping(worker) || worker->is_yielding;
    request.since = s->since;
    request.removals = s->removals;
    request.streams_version = s->streams_version;
    request.error = error;
    request.delete_error = delete_error;
    worker_lock(worker);
    worker->syncs_begun++;
    worker->is_sync_wanted = false;
    Weir__ArchivedState state = worker->state;
    request.state = state.line != 0 ? &state : NULL;
    Weir__ArchiveNeighbors neighbors = worker->neighbors;
    request.neighbors = worker->surveyed_line != 0 ? &neighbors : NULL;
    request.flush_ms = worker->flush_ms;
    request.cut_ms = worker->view.cut_ms;
    request.recovery_digest = worker->recovery.digest;
    request.loss_ms = max_u64(worker->loss_ms, 1);
    store_report(worker, &request);
    site_report(worker, &request, &news.arena);
    handover_report(worker, &request, &news.arena);
    if ((now_ms >= s->reported_ms + REPORT_MS || worker->view.flush_ms != 0) &&
        worker->view.line != 0 && !site_is_over(worker)) {
        s->reported_ms = now_ms;
        add_reports(worker, &request, &news.arena);
    }
    worker_unlock(worker);

    bool has_failed = ask(s, &request, &news, &why) != STATUS_OK;
    if (has_failed && !s->is_failing) {
        trace(TRACE_WARNING, "sync", "%s", why.text);
    }
    s->is_failing = has_failed;
    if (has_failed || worker_is_stopping(worker)) {
        return;
    }
    uint32_t restarts = cluster_controller_restarts(worker->client->cluster);
    if (restarts != s->restarts) {
        *s = (struct syncing){.worker = worker, .restarts = restarts, .is_suspect = true};
        return;
    }
    if (news.reply->settings != NULL) {
        learn_location(s, news.reply);
    }
    worker_lock(worker);
    take_news(s, &request, &news);
    worker_unlock(worker);
}

/* Those that are missing, in a fixed order. One that cannot start is tried again. */
static void start_lanes(struct worker *worker)
{
    uint64_t uploaders = min_u64(worker->memory / 2 / UPLOADER_BYTES, UPLOADERS_MAX);
    const struct {
        void (*run)(struct lane *lane);
        uint64_t count;
    } kinds[] = {{state_save, 1},
                 {cuts_write, 1},
                 {lines_watch, 1},
                 {site_watch, 1},
                 {rounds_pack, 1},
                 {upkeep_run, 1},
                 {audit_copy_run, 1},
                 {shards_upload, uploaders},
                 {shards_sweep, 1},
                 {serve_reads, READERS},
                 {serve_prefetch, PREFETCHERS},
                 {shards_restore, worker->view.is_restoring ? RESTORERS : 0}};
    uint64_t wanted = 0;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        for (wanted += kinds[i].count; worker->lane_count < wanted; worker->lane_count++) {
            worker->lanes[worker->lane_count] = lane_start(worker, kinds[i].run);
            if (worker->lanes[worker->lane_count] == NULL) {
                trace(TRACE_ERROR, "sync", "cannot start a thread");
                return;
            }
        }
    }
}

void sync_run(struct lane *lane)
{
    struct worker *worker = lane->worker;
    struct syncing s = {.worker = worker};
    while (!worker_is_stopping(worker)) {
        sync_once(&s);
        worker_lock(worker);
        bool has_archive = worker->view.line != 0;
        bool has_synced = worker->view.now_ms != 0;
        worker_unlock(worker);
        if (has_synced && worker->standby == NULL) {
            worker->standby = lane_start(worker, standby_run);
        }
        if (has_archive) {
            start_lanes(worker);
        }
        const struct timespec until = clock_after_ms(has_archive ? SYNC_MS : IDLE_SYNC_MS);
        worker_lock(worker);
        while ((!worker->is_sync_wanted || s.is_failing) && !worker_is_stopping(worker) &&
               clock_wait(&worker->sync_wanted, &worker->lock, until)) {
        }
        worker_unlock(worker);
    }
    if (!s.is_failing) {
        sync_once(&s); /* the others take its shards at once */
    }
}
