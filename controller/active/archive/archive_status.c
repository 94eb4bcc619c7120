/* ARCHIVE_STATUS and the archive's metrics: what a restore would lose, and what needs an
 * operator. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "controller/active/archive/internal.h"
#include "controller/active/queues/queues.h"
#include "lib/archive/wire.h"
#include "proto/schema/site_rules.h"

enum { PROBLEMS_MAX = 1000 };

struct view {
    const struct controller *c;
    struct arena arena;
    Weir__ArchiveStatus status; /* with all streams and problems */
    uint64_t open_problems;     /* that have not been skipped */
};

static void view_release(struct view *v)
{
    arena_release(&v->arena);
}

/* ---- streams ---- */

static void describe_stream(const struct controller *c, const struct db_stream *stream,
                            Weir__ArchiveStatus__Stream *out)
{
    const struct db_archive_sums sums = db_archive_sums(c->db, stream->id);
    weir__archive_status__stream__init(out);
    out->name = (char *)(uintptr_t)stream->name;
    out->local_s = archive_local_s(c, stream);
    out->retention_hours = stream->retention_hours;
    out->shards = (uint32_t)sums.shards;
    out->bytes = sums.bytes;
    out->pieces = sums.pieces;
    const Weir__StreamAttributes *a = watch_attributes(c->watch, stream->id);
    out->is_restored = a->restored_line != 0 && a->restored_line == archive_settings(c)->line &&
                       !db_archive_is_restoring(c->db, stream->id);
    out->restored_least_ms = min_u64(a->restored_least_ms, a->restored_most_ms);
    out->restored_most_ms = a->restored_most_ms;
    uint64_t now_ms = controller_clock_ms(c);
    uint64_t safe_ms = archive_safe_ms(c, stream, &out->pending_bytes);
    out->lag_ms = now_ms - min_u64(now_ms, safe_ms);
}

static int by_name(const void *left, const void *right)
{
    const Weir__ArchiveStatus__Stream *const *a = left, *const *b = right;
    return strcmp((*a)->name, (*b)->name);
}

static void add_streams(struct view *v)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(v->c->watch, &count);
    Weir__ArchiveStatus__Stream *items = arena_take(&v->arena, (count + 1) * sizeof(*items));
    v->status.streams = arena_take(&v->arena, (count + 1) * sizeof(void *));
    if (v->arena.failed) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (archive_local_s(v->c, streams[i]) != 0) {
            describe_stream(v->c, streams[i], &items[i]);
            v->status.streams[v->status.n_streams++] = &items[i];
            v->status.lag_ms = max_u64(v->status.lag_ms, items[i].lag_ms);
        }
    }
    qsort((void *)v->status.streams, v->status.n_streams, sizeof(void *), by_name);
}

/* ---- problems and workers ---- */

static void add_problem(struct view *v, uint64_t shard, const struct archive_range *range)
{
    const struct db_stream *stream = watch_stream(v->c->watch, (uint32_t)(shard >> 32));
    if (stream == NULL || range->kind == ARCHIVE_LINEAGE) {
        return;
    }
    struct archive_range shown = *range;
    shown.kind = range->kind == ARCHIVE_KEYLESS ? ARCHIVE_LOST : range->kind;
    v->open_problems += shown.kind != ARCHIVE_LOST ? 1 : 0;
    Weir__ArchiveStatus__Problem *problem =
        v->status.n_problems < PROBLEMS_MAX ? arena_take(&v->arena, sizeof(*problem)) : NULL;
    if (problem != NULL) {
        weir__archive_status__problem__init(problem);
        problem->stream = (char *)(uintptr_t)stream->name;
        problem->shard = (uint32_t)shard;
        problem->range = archive_range_message(&shown, &v->arena);
        v->status.problems[v->status.n_problems++] = problem;
    }
}

static void add_problems(struct view *v)
{
    v->status.problems = arena_take(&v->arena, PROBLEMS_MAX * sizeof(void *));
    for (struct archive_row row = {0};
         !v->arena.failed && db_archive_next_problem(v->c->db, row.shard, &row);) {
        for (uint32_t i = 0; i < row.range_count; i++) {
            add_problem(v, row.shard, &row.ranges[i]);
        }
    }
}

static void add_workers(struct view *v)
{
    size_t count = 0;
    const struct archive_worker *workers = archive_workers(v->c, &count);
    Weir__ArchiveStatus__Worker *items = arena_take(&v->arena, (count + 1) * sizeof(*items));
    v->status.workers = arena_take(&v->arena, (count + 1) * sizeof(void *));
    for (size_t i = 0; i < count && !v->arena.failed; i++) {
        if (archive_worker_is_here(v->c, &workers[i])) {
            weir__archive_status__worker__init(&items[i]);
            items[i].name = (char *)(uintptr_t)workers[i].name;
            items[i].error = (char *)(uintptr_t)workers[i].error;
            items[i].failing_ms = workers[i].failing_ms;
            items[i].is_withheld = workers[i].is_withheld;
            v->status.workers[v->status.n_workers++] = &items[i];
            if (workers[i].delete_error[0] != '\0') {
                v->status.delete_error = (char *)(uintptr_t)workers[i].delete_error;
            }
        }
    }
}

/* Borrows from the image and the duties. Out of memory, the arena has failed. */
static void view_fill(struct view *v)
{
    const struct controller *c = v->c;
    Weir__ArchiveStatus *status = &v->status;
    weir__archive_status__init(status);
    status->settings = archive_settings(c);
    status->lack = archive_recovery_key_lack(c);
    if (status->settings == NULL) {
        return;
    }
    status->lag_ms = status->state_lag_ms = archive_state_lag_ms(c, &status->state_bytes);
    if (status->settings->covers_all && archive_cut_ms(c) != 0) {
        status->lag_ms = max_u64(status->lag_ms, controller_clock_ms(c) - archive_cut_ms(c));
    }
    status->disks_last_s = archive_disks_last_s(c, &status->fullest_broker);
    status->living_line = archive_neighbors(c).line;
    add_workers(v);
    db_reads_begin(c->db);
    add_streams(v);
    add_problems(v);
    uint64_t restoring = db_archive_count(c->db, ARCHIVE_RESTORING);
    status->shards_restoring = (uint32_t)(restoring + db_resumes_restored(c->db));
    status->shards_behind = (uint32_t)db_archive_count(c->db, ARCHIVE_BEHIND);
    status->shards_dropped = (uint32_t)db_archive_count(c->db, ARCHIVE_DROPPED);
    db_reads_end(c->db);
    const Weir__ArchiveSettings *archive = archive_settings(c);
    if (restoring > 0) {
        status->restore_error = (char *)(uintptr_t)archive_restore_error(c);
    } else if (archive != NULL && !archive->is_from_archive && !archive->owns_old_lines &&
               archive->restored_index != 0 &&
               archive_neighbors(c).old_index > archive->restored_index) {
        static char outdated[] =
            "the archive has a newer state than the restored backup: any streams created since are "
            "missing, and shards split or merged since take no records";
        status->restore_error = outdated;
    }
}

/* The hidden streams belong to the cluster, which the caller may describe. */
static bool shows_stream(struct controller *c, const struct session_call *call, const char *name)
{
    return stream_is_hidden(name) || rights_see(c, call, name, NULL);
}

void archive_status_reply(struct controller *c, struct session_call *call,
                          archive_status_part *add_site)
{
    AUTO(view_release) struct view v = {.c = c};
    view_fill(&v);
    add_site(c, call, &v.arena, &v.status);
    if (v.arena.failed) {
        reply_no_memory(call);
        return;
    }
    Weir__ArchiveStatus shown = v.status;
    shown.n_streams = shown.n_problems = 0;
    for (size_t i = 0; i < v.status.n_streams; i++) {
        if (shows_stream(c, call, v.status.streams[i]->name)) {
            shown.streams[shown.n_streams++] = v.status.streams[i];
        }
    }
    for (size_t i = 0; i < v.status.n_problems; i++) {
        if (shows_stream(c, call, v.status.problems[i]->stream)) {
            shown.problems[shown.n_problems++] = v.status.problems[i];
        }
    }
    queues_reply(c, call, &shown.base);
}

/* ---- metrics ---- */

static void write_streams(const Weir__ArchiveStatus *status, struct metrics *m)
{
    metrics_family(m, "weir_archive_bytes", METRIC_GAUGE,
                   "Bytes of a stream that readers can reach in the archive.");
    for (size_t i = 0; i < status->n_streams; i++) {
        metrics_put(m, (double)status->streams[i]->bytes, "stream", status->streams[i]->name, NULL);
    }
    metrics_family(m, "weir_archive_pending_bytes", METRIC_GAUGE,
                   "Bytes of a stream that brokers cannot drop, because they are in no piece yet.");
    for (size_t i = 0; i < status->n_streams; i++) {
        metrics_put(m, (double)status->streams[i]->pending_bytes, "stream",
                    status->streams[i]->name, NULL);
    }
}

void archive_metrics(const struct controller *c, struct metrics *m)
{
    AUTO(view_release) struct view v = {.c = c};
    if (!c->active || archive_settings(c) == NULL) {
        return;
    }
    view_fill(&v);
    if (v.arena.failed) {
        m->failed = true;
        return;
    }
    const Weir__ArchiveStatus *status = &v.status;
    uint32_t failing = 0;
    for (size_t i = 0; i < status->n_workers; i++) {
        failing += status->workers[i]->error[0] != '\0' ? 1 : 0;
    }
    metrics_one(m, "weir_archive_lag_seconds", METRIC_GAUGE,
                "Age of the oldest record or metadata change that a restore would lose.",
                (double)status->lag_ms / 1000);
    metrics_one(m, "weir_archive_state_lag_seconds", METRIC_GAUGE,
                "Age of the oldest metadata change that a restore would lose.",
                (double)status->state_lag_ms / 1000);
    metrics_one(m, "weir_archive_wanted_lag_seconds", METRIC_GAUGE, "The archive's configured lag.",
                (double)status->settings->lag_ms / 1000);
    metrics_one(m, "weir_archive_workers", METRIC_GAUGE, "Running archive workers.",
                (double)status->n_workers);
    metrics_one(m, "weir_archive_failing_workers", METRIC_GAUGE,
                "Archive workers whose last request to the object store failed.", failing);
    if (status->disks_last_s != UINT64_MAX) {
        metrics_one(m, "weir_archive_disks_last_seconds", METRIC_GAUGE,
                    "Time until the first broker is full at today's rate, if nothing is uploaded.",
                    (double)status->disks_last_s);
    }
    metrics_one(m, "weir_archive_problems", METRIC_GAUGE,
                "Damaged ranges, gaps and forks in the archive.", (double)v.open_problems);
    metrics_one(m, "weir_archive_shards_restoring", METRIC_GAUGE,
                "Shards that take no records yet after a restore from the archive.",
                status->shards_restoring);
    metrics_one(
        m, "weir_archive_fenced", METRIC_GAUGE,
        "1: the cluster refuses writes, because it was replaced, exceeds --max-behind or has just restarted.",
        site_refusal(watch_settings(c->watch)) != NULL ? 1 : 0);
    write_streams(status, m);
}
