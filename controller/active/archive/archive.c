/* The archive's workers and what they report (docs/internals/archive.md). This duty also chooses the
 * line. Reports are only in memory: workers repeat them to the next active controller. */
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/minmax.h"
#include "base/random.h"
#include "controller/active/archive/internal.h"
#include "controller/active/cluster/cluster.h"
#include "controller/state/secret/secret.h"
#include "lib/archive/cut.h"
#include "proto/schema/archive_rules.h"

enum {
    GONE_MS = 3000,
    GATHER_MS = 1500, /* for all workers to find a controller that has just become active */
    LINE_AGAIN_MS = 500,
};

const struct archive_worker *archive_workers(const struct controller *c, size_t *out_count)
{
    *out_count = archive_of(c)->count;
    return archive_of(c)->workers;
}

bool archive_has_working_worker(const struct controller *c)
{
    const struct archive *a = archive_of(c);
    for (size_t i = 0; i < a->count; i++) {
        if (archive_worker_is_here(c, &a->workers[i]) && a->workers[i].error[0] == '\0') {
            return true;
        }
    }
    return false;
}

struct archive_confirmed *archive_confirmed(const struct controller *c)
{
    return &archive_of(c)->confirmed;
}

const char *archive_restore_error(const struct controller *c)
{
    return archive_of(c)->restore_error;
}

uint64_t archive_state_lag_ms(const struct controller *c, uint64_t *out_bytes)
{
    const struct archive *a = archive_of(c);
    uint64_t now_ms = controller_clock_ms(c);
    *out_bytes = a->state.bytes;
    return a->state.index >= a->applied_index ? 0 : now_ms - min_u64(now_ms, a->saved_ms);
}

uint64_t archive_state_index(const struct controller *c)
{
    return archive_of(c)->state.index;
}

uint64_t archive_cut_ms(const struct controller *c)
{
    return archive_of(c)->cut_ms <= controller_clock_ms(c) ? archive_of(c)->cut_ms
                                                           : 0; /* it may be set back */
}

/* ---- workers ---- */

/* The reports of a worker that is gone count until all others have reported without it. */
static void forget_gone(struct controller *c)
{
    struct archive *a = archive_of(c);
    uint64_t reported_ms = UINT64_MAX;
    size_t kept = 0;
    for (size_t i = 0; i < a->count; i++) {
        if (archive_worker_is_here(c, &a->workers[i])) {
            reported_ms = min_u64(reported_ms, a->workers[i].reported_ms);
        }
    }
    for (size_t i = 0; i < a->count; i++) {
        const struct archive_worker *worker = &a->workers[i];
        bool is_replaced = reported_ms != UINT64_MAX && reported_ms > worker->gone_ms;
        if (!archive_worker_is_here(c, worker) &&
            (is_replaced || worker->report_count == 0 || a->count == ARCHIVE_WORKERS_MAX)) {
            free(worker->reports);
            free(worker->ends);
        } else {
            a->workers[kept++] = *worker;
        }
    }
    a->count = kept;
}

/* NULL: there is no room for another. */
static struct archive_worker *worker_named(struct archive *a, const char *name)
{
    ARRAY_SEARCH(size_t, at, a->count, strcmp(a->workers[at].name, name) < 0);
    if (at < a->count && strcmp(a->workers[at].name, name) == 0) {
        return &a->workers[at];
    }
    if (a->count == ARCHIVE_WORKERS_MAX || !ARRAY_ROOM(a->workers, a->count, a->capacity)) {
        return NULL;
    }
    struct archive_worker *worker = &a->workers[at];
    memmove(worker + 1, worker, (a->count++ - at) * sizeof(*worker));
    *worker = (struct archive_worker){0};
    (void)snprintf(worker->name, sizeof(worker->name), "%s", name);
    return worker;
}

static int by_stream(const void *left, const void *right)
{
    const struct archive_report *a = left, *b = right;
    return a->stream < b->stream ? -1 : a->stream > b->stream;
}

static void take_reports(const struct controller *c, struct archive_worker *worker,
                         const Weir__ArchiveSync *in)
{
    struct archive_report *reports = calloc(in->n_reports + 1, sizeof(*reports));
    if (reports == NULL) {
        return; /* the last ones stay */
    }
    for (size_t i = 0; i < in->n_reports; i++) {
        reports[i] = (struct archive_report){.stream = in->reports[i]->stream,
                                             .safe_ms = in->reports[i]->safe_ms,
                                             .pending_bytes = in->reports[i]->pending_bytes};
    }
    qsort(reports, in->n_reports, sizeof(*reports), by_stream);
    free(worker->reports);
    worker->reports = reports;
    worker->report_count = in->n_reports;
    worker->reported_ms = controller_now(c);
    worker->reports_ms = in->reports_ms;
    free(worker->ends);
    worker->ends = calloc(in->n_ends + 1, sizeof(*worker->ends));
    worker->end_count = worker->ends == NULL ? 0 : in->n_ends;
    for (size_t i = 0; i < worker->end_count; i++) {
        worker->ends[i] =
            (struct archive_end){in->ends[i]->shard, in->ends[i]->end, in->ends[i]->safe_ms};
    }
}

static void take_state(struct archive *a, const Weir__ArchivedState *in)
{
    if (in == NULL || in->line == 0 || in->line != a->line || in->index < a->state.index ||
        (in->index == a->state.index && in->time_ms <= a->state.time_ms)) {
        return;
    }
    a->saved_ms = a->state.line == 0 ? in->time_ms : max_u64(a->saved_ms, in->time_ms);
    a->state.line = in->line;
    a->state.index = in->index;
    a->state.time_ms = in->time_ms;
    a->state.bytes = in->bytes;
}

/* The settings do not say yet that the store has objects. */
static bool has_first_state(const struct controller *c)
{
    return archive_of(c)->state.line != 0 && archive_settings(c) != NULL &&
           !archive_settings(c)->has_objects;
}

/* A26: an adopted line that is being written, or 0. A single write may be a late request, so
 * it counts only while no subscriber has been called. */
static uint64_t living_line(const struct controller *c)
{
    const struct archive_neighbors seen = archive_neighbors(c);
    return seen.is_old &&
                   (seen.writes > 1 ||
                    archive_may_be_drill(archive_settings(c), controller_clock_ms(c))) &&
                   archive_settings(c) != NULL && archive_settings(c)->owns_old_lines
               ? seen.line
               : 0;
}

bool archive_sync_take(struct controller *c, struct session_call *call, const Weir__ArchiveSync *in)
{
    if (in->worker[0] == '\0' || strlen(in->worker) >= ARCHIVE_WORKER_BYTES) {
        session_reply_error(call, STATUS_INVALID, NULL, "a worker's name has 1 to %d characters",
                            ARCHIVE_WORKER_BYTES - 1);
        return false;
    }
    if (archive_is_encrypted(archive_settings(c)) && call->session != NULL &&
        strncmp(session_software(call->session), "weir 1.", strlen("weir 1.")) == 0) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL,
                            "the archive is encrypted, and this worker would upload plaintext: "
                            "upgrade it to release 2.0");
        return false;
    }
    forget_gone(c);
    struct archive_worker *worker = worker_named(archive_of(c), in->worker);
    if (worker == NULL) {
        session_reply_error(call, STATUS_LIMIT, NULL, "an archive has at most %d workers",
                            ARCHIVE_WORKERS_MAX);
        return false;
    }
    worker->gone_ms = controller_now(c) + (in->is_leaving ? 0 : GONE_MS);
    worker->failing_ms = in->failing_ms;
    worker->is_withheld = in->is_withheld;
    (void)snprintf(worker->error, sizeof(worker->error), "%s", in->error);
    (void)snprintf(worker->delete_error, sizeof(worker->delete_error), "%s", in->delete_error);
    worker->flush_ms = in->flush_ms;
    const Weir__ArchiveNeighbors *seen = in->neighbors;
    worker->neighbors =
        seen == NULL
            ? (struct archive_neighbors){0}
            : (struct archive_neighbors){seen->line,         seen->old_index, seen->old_quiet_ms,
                                         seen->all_quiet_ms, seen->is_old,    seen->writes};
    if (in->has_reports) {
        take_reports(c, worker, in);
    }
    if (controller_now(c) >= archive_of(c)->gathered_ms) {
        archive_confirm(c, in);
    }
    take_state(archive_of(c), in->state);
    if (in->state != NULL && in->state->line == archive_of(c)->line &&
        in->cut_ms <= controller_clock_ms(c)) {
        archive_of(c)->cut_ms = max_u64(archive_cut_ms(c), in->cut_ms);
    }
    if (archive_of(c)->state.line != 0) {
        stamps_note_archive(c, archive_of(c)->state.line, archive_of(c)->state.index);
    }
    archive_of(c)->saved_ms =
        min_u64(archive_of(c)->saved_ms, controller_clock_ms(c)); /* it may be set back */
    if (has_first_state(c) || living_line(c) != 0) {
        duty_by(c, DUTY_ARCHIVE, controller_now(c));
    }
    return true;
}

/* ---- the duty ---- */

static bool lacks_line(const struct controller *c)
{
    return archive_settings(c) != NULL && archive_settings(c)->line == 0;
}

static uint64_t tick(struct controller *c)
{
    if (!lacks_line(c) && !has_first_state(c) && living_line(c) == 0) {
        return 0;
    }
    Weir__CmdArchive archive = WEIR__CMD_ARCHIVE__INIT;
    archive.saved_line = archive_of(c)->state.line;
    archive.living_line = living_line(c);
    archive.line = lacks_line(c) ? random_u64() : 0;
    command_of_ours(c, &COMMAND(ARCHIVE, archive, &archive), 1);
    return controller_now(c) + LINE_AGAIN_MS;
}

static void follow_line(struct controller *c)
{
    struct archive *a = archive_of(c);
    uint64_t line = archive_settings(c) != NULL ? archive_settings(c)->line : 0;
    if (line != a->line || line == 0) {
        a->line = line;
        a->cut_ms = 0;
        a->saved_ms = controller_clock_ms(c);
        weir__archived_state__init(&a->state);
    }
    archive_follow_place(c);
    if (lacks_line(c)) {
        duty_by(c, DUTY_ARCHIVE, controller_now(c));
    }
}

static void note_generation(struct archive *a, const struct db_shard *shard)
{
    if (shard != NULL && shard->generation > a->generation) {
        a->generation = shard->generation;
    }
}

static uint64_t begin(struct controller *c)
{
    struct archive *a = archive_of(c);
    size_t count = 0;
    const struct db_shard *const *shards = watch_shards(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        note_generation(a, shards[i]);
    }
    a->needed_index = a->applied_index = db_meta(c->db)->applied_index;
    a->gathered_ms = db_archive_totals(c->db)->rows > 0 ? controller_now(c) + GATHER_MS : 0;
    follow_line(c);
    return 0;
}

static void on_applied(struct controller *c, const struct db_changes *changes)
{
    struct archive *a = archive_of(c);
    bool of_streams =
        changes->streams.count > 0 || changes->deleted_streams.count > 0 || changes->renewed;
    if (a->state.index >= a->applied_index) { /* it had everything until now */
        a->saved_ms = controller_clock_ms(c);
    }
    a->applied_index = db_meta(c->db)->applied_index;
    bool of_queues = a->queues_version != db_queue_totals(c->db)->version &&
                     archive_settings(c) != NULL && archive_settings(c)->covers_all;
    a->queues_version = db_queue_totals(c->db)->version; /* also of topics and subscriptions */
    if (of_streams || of_queues || changes->settings || changes->for_archive) {
        a->needed_index = a->applied_index;
    }
    for (size_t i = 0; i < changes->shards.count; i++) {
        note_generation(a, watch_shard(c->watch, changes->shards.id[i]));
    }
    if (of_streams || changes->settings) {
        a->streams_version = 0;
    }
    if (changes->for_archive) { /* such as a new chain or a recovery */
        a->confirmed.void_ms = controller_clock_ms(c);
    }
    if (changes->settings) {
        a->recovery.size = 0;
        follow_line(c);
    }
}

static void clear(struct controller *c)
{
    for (size_t i = 0; i < archive_of(c)->count; i++) {
        free(archive_of(c)->workers[i].reports);
        free(archive_of(c)->workers[i].ends);
    }
    free(archive_of(c)->workers);
    buf_release(&archive_of(c)->recovery);
    free(archive_of(c)->confirmed.streams);
    *archive_of(c) = (struct archive){0};
}

const struct duty archive_duty = {
    .state_bytes = sizeof(struct archive),
    .release = clear,
    .begin = begin,
    .tick = tick,
    .applied = on_applied,
    .end = clear,
    .metrics = archive_metrics,
};
