/* ARCHIVE_SYNC and ARCHIVE_CHANGE: the archive's workers, what they report, and the rows that they
 * need (docs/internals/archive.md). This duty also chooses the line. Reports are only in memory:
 * workers repeat them to the next active controller. */
#include "controller/active/archive/archive.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/idmap.h"
#include "base/minmax.h"
#include "base/random.h"
#include "controller/active/cluster/stamps.h"
#include "controller/active/site/standby.h"
#include "controller/state/secret/secret.h"
#include "lib/archive/cut.h"
#include "lib/archive/wire.h"
#include "proto/schema/archive_rules.h"

enum {
    GONE_MS = 3000,
    GATHER_MS = 1500, /* for all workers to find a controller that has just become active */
    LINE_AGAIN_MS = 500,
    WORKERS_MAX = 256,
    ROWS_MAX = 1000, /* of a reply */
};

struct archive {
    struct archive_worker *workers; /* by name */
    size_t count, capacity;
    uint64_t gathered_ms;     /* controller_now(): from then on the list of workers is complete */
    uint64_t streams_version; /* 0: to be computed */
    bool has_shortened;       /* a retention, so that the version changes with time */
    uint32_t generation;      /* no shard has a higher one */
    uint64_t needed_index, applied_index;
    uint64_t line;             /* that the next two are of */
    Weir__ArchivedState state; /* line 0: none was reported */
    uint64_t saved_ms;         /* no unsaved change is known to be older */
    uint64_t cut_ms;           /* the newest in that line; 0: none was reported */
    uint64_t queues_version;   /* at `applied_index` */
    char restore_error[ERROR_TEXT_BYTES];
    struct archive_confirmed confirmed;
};

static struct archive *own(const struct controller *c)
{
    return duty_state(c, DUTY_ARCHIVE);
}

const struct archive_worker *archive_workers(const struct controller *c, size_t *out_count)
{
    *out_count = own(c)->count;
    return own(c)->workers;
}

bool archive_has_working_worker(const struct controller *c)
{
    const struct archive *a = own(c);
    for (size_t i = 0; i < a->count; i++) {
        if (archive_worker_is_here(c, &a->workers[i]) && a->workers[i].error[0] == '\0') {
            return true;
        }
    }
    return false;
}

struct archive_confirmed *archive_confirmed(const struct controller *c)
{
    return &own(c)->confirmed;
}

const char *archive_restore_error(const struct controller *c)
{
    return own(c)->restore_error;
}

uint64_t archive_state_lag_ms(const struct controller *c, uint64_t *out_bytes)
{
    const struct archive *a = own(c);
    uint64_t now_ms = controller_clock_ms(c);
    *out_bytes = a->state.bytes;
    return a->state.index >= a->applied_index ? 0 : now_ms - min_u64(now_ms, a->saved_ms);
}

uint64_t archive_state_index(const struct controller *c)
{
    return own(c)->state.index;
}

uint64_t archive_cut_ms(const struct controller *c)
{
    return own(c)->cut_ms <= controller_clock_ms(c) ? own(c)->cut_ms : 0; /* it may be set back */
}

/* ---- workers ---- */

/* The reports of a worker that is gone count until all others have reported without it. */
static void forget_gone(struct controller *c)
{
    struct archive *a = own(c);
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
            (is_replaced || worker->report_count == 0 || a->count == WORKERS_MAX)) {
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
    if (a->count == WORKERS_MAX || !ARRAY_ROOM(a->workers, a->count, a->capacity)) {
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
    return own(c)->state.line != 0 && archive_settings(c) != NULL &&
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

/* False: there is no room for this worker. */
static bool take_sync(struct controller *c, const Weir__ArchiveSync *in)
{
    forget_gone(c);
    struct archive_worker *worker = worker_named(own(c), in->worker);
    if (worker == NULL) {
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
    if (controller_now(c) >= own(c)->gathered_ms) {
        archive_confirm(c, in);
    }
    take_state(own(c), in->state);
    site_switch_take_logs(c, in);
    if (in->state != NULL && in->state->line == own(c)->line &&
        in->cut_ms <= controller_clock_ms(c)) {
        own(c)->cut_ms = max_u64(archive_cut_ms(c), in->cut_ms);
    }
    if (own(c)->state.line != 0) {
        stamps_note_archive(c, own(c)->state.line, own(c)->state.index);
    }
    own(c)->saved_ms = min_u64(own(c)->saved_ms, controller_clock_ms(c)); /* it may be set back */
    if (has_first_state(c) || living_line(c) != 0) {
        duty_by(c, DUTY_ARCHIVE, controller_now(c));
    }
    return true;
}

/* ---- ARCHIVE_SYNC ---- */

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
    struct archive *a = own(c);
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
        reply->generation = (uint32_t)max_u64(own(c)->generation, archive->generation);
        reply->wants_generation = archive->is_from_archive &&
                                  archive->generation_line != archive->line &&
                                  db_archive_count(c->db, ARCHIVE_RESTORING) > 0;
    }
}

static void add_rows(struct controller *c, const Weir__ArchiveSync *in,
                     Weir__ArchiveSyncReply *reply, struct arena *arena)
{
    const struct db_archive_totals *totals = db_archive_totals(c->db);
    reply->removals = totals->removals + own(c)->line;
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

static void reply_sync(struct controller *c, struct session_call *call, const Weir__ArchiveSync *in)
{
    AUTO(arena_release) struct arena arena = {0};
    struct archive *a = own(c);
    char *names[WORKERS_MAX];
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
    reply.claims = site_take_look(c, in->look, &arena);
    reply.state = a->state.line != 0 ? &a->state : NULL;
    reply.stored_index = stamps_of_archive(c, a->line);
    reply.applied_index = a->applied_index;
    reply.needed_index = a->needed_index;
    reply.definitions_revision = watch_settings(c->watch)->definitions_revision;
    for (size_t i = 0; i < a->count; i++) {
        if (archive_worker_is_here(c, &a->workers[i])) {
            names[reply.n_workers++] = a->workers[i].name;
            reply.flush_ms = max_u64(reply.flush_ms, a->workers[i].flush_ms);
        }
    }
    add_rows(c, in, &reply, &arena);
    if (reply.streams_version != in->streams_version) {
        add_streams(c, &reply, &arena);
    }
    if (arena.failed) {
        reply_no_memory(call);
    } else {
        queues_reply(c, call, &reply.base);
    }
}

void handle_archive_sync(struct controller *c, struct session_call *call, Weir__ArchiveSync *in)
{
    if (in->worker[0] == '\0' || strlen(in->worker) >= ARCHIVE_WORKER_BYTES) {
        session_reply_error(call, STATUS_INVALID, NULL, "a worker's name has 1 to %d characters",
                            ARCHIVE_WORKER_BYTES - 1);
    } else if (!take_sync(c, in)) {
        session_reply_error(call, STATUS_LIMIT, NULL, "an archive has at most %d workers",
                            WORKERS_MAX);
    } else if (standby_awaits_brokers(c)) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "the site has started over, and waits for its brokers");
    } else if (db_is_to_be_renewed(c->db) ||
               (!in->is_leaving && controller_now(c) < own(c)->gathered_ms)) {
        /* A restored state still has the line of the cluster that it was copied from. */
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "the controller has just become active, and waits for all workers");
    } else {
        reply_sync(c, call, in);
    }
}

/* ---- ARCHIVE_CHANGE ---- */

static void answer_row(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__archive_row__descriptor);
}

static void on_resume_done(struct controller *c, const struct db_result *result)
{
    if (result->status == STATUS_OK || result->status == STATUS_PLACEMENT ||
        result->status == STATUS_LIMIT) {
        (void)snprintf(own(c)->restore_error, sizeof(own(c)->restore_error), "%s", result->text);
    }
}

void handle_archive_change(struct controller *c, struct session_call *call, Weir__ArchiveChange *in)
{
    struct archive_change change;
    struct archive_row row;
    if (!archive_change_read(in, &change)) {
        reply_malformed(call);
        return;
    }
    if (!db_archive_get(c->db, change.shard, &row)) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "the shard has no archive");
        return;
    }
    if (archive_change_needs_clock(&row, &change) &&
        !expiry_clock_is_confirmed(c, controller_clock_ms(c))) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "nothing expires until half of the brokers confirm the cluster time");
        return;
    }
    if (change.kind == ARCHIVE_MARK) { /* by the clock that workers compare it with */
        in->time_ms = controller_clock_ms(c);
    }
    Weir__CmdArchive archive = WEIR__CMD_ARCHIVE__INIT;
    archive.change = in;
    bool resumes = change.kind == ARCHIVE_RESUME;
    command_for_call_observed(c, call, &COMMAND(ARCHIVE, archive, &archive), resumes ? 10 : 1,
                              answer_row, resumes ? on_resume_done : NULL);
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
    archive.saved_line = own(c)->state.line;
    archive.living_line = living_line(c);
    archive.line = lacks_line(c) ? random_u64() : 0;
    command_of_ours(c, &COMMAND(ARCHIVE, archive, &archive), 1);
    return controller_now(c) + LINE_AGAIN_MS;
}

static void follow_line(struct controller *c)
{
    struct archive *a = own(c);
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
    struct archive *a = own(c);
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
    struct archive *a = own(c);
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
        follow_line(c);
    }
}

static void clear(struct controller *c)
{
    for (size_t i = 0; i < own(c)->count; i++) {
        free(own(c)->workers[i].reports);
        free(own(c)->workers[i].ends);
    }
    free(own(c)->workers);
    free(own(c)->confirmed.streams);
    *own(c) = (struct archive){0};
}

const struct duty archive_duty = {
    .state_bytes = sizeof(struct archive),
    .release = clear,
    .begin = begin,
    .tick = tick,
    .applied = on_applied,
    .end = clear,
};
