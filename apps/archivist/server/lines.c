/* The lane that watches the lines of other clusters: the one that this cluster was restored from, and
 * other restores of that. The store is all that they share.
 *
 * A26  Old lines are swept only while no other line gets new states.
 * A31  Each line records its highest generation, and a whole restore claims one above all. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/archivist/server/worker.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"

enum {
    RETRY_MS = 1000,
    UNADOPTED_LOOK_MS = 10000,
    SETTLED_LOOK_LAGS = 60,
    SETTLED_WHOLE_LOOKS = 15
};

/* Times are steady. */
struct neighbor {
    uint64_t line;
    struct archive_name newest; /* state */
    uint64_t written_ms;
    uint32_t writes;
};

struct survey {
    struct archive_job job;
    uint64_t line;      /* of this cluster */
    uint64_t began_ms;  /* of the first look; 0: there was none */
    uint64_t looked_ms; /* of the last */
    uint64_t silence_ms;
    bool is_final;     /* its claim fences the old lines */
    bool is_alone;     /* it has watched for long enough, and no other line lives */
    uint64_t whole_ms; /* of the last look that listed all states */
    bool is_whole;     /* this one does */
    struct neighbor *neighbors;
    size_t count, capacity;
    uint32_t recorded; /* the highest generation that this worker has written down */
};

static bool is_old(const struct archive_view *view, uint64_t line)
{
    for (size_t i = 0; i < view->old_line_count; i++) {
        if (view->old_lines[i] == line) {
            return true;
        }
    }
    return false;
}

static enum status list(struct survey *s, uint64_t line, const char *folder, archive_visit *visit,
                        void *context)
{
    const struct archive_io *io = s->job.io;
    return io->list(io->context, archive_line_prefix(line, folder, "").text, visit, context,
                    &s->job.error);
}

/* ---- who lives ---- */

static enum status note_state(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct archive_name *newest = context;
    if (archive_state_is_newer(name, newest->text)) {
        (void)snprintf(newest->text, sizeof(newest->text), "%s", name);
    }
    return STATUS_OK;
}

static bool lives(const struct survey *s, const struct neighbor *neighbor)
{
    return neighbor->writes > 0 && s->looked_ms < neighbor->written_ms + s->silence_ms;
}

static enum status look_at_line(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct survey *s = context;
    uint64_t line = archive_name_line(name);
    if (line == 0 || line == s->line) {
        return STATUS_OK;
    }
    size_t at = 0;
    while (at < s->count && s->neighbors[at].line != line) {
        at++;
    }
    if (at == s->count) {
        if (!ARRAY_ROOM(s->neighbors, s->count, s->capacity)) {
            return error_set(&s->job.error, STATUS_NO_MEMORY, "out of memory");
        }
        s->neighbors[s->count++] = (struct neighbor){.line = line};
    }
    struct neighbor *neighbor = &s->neighbors[at];
    if (s->is_final && s->began_ms != 0 && is_old(&s->job.view, line) &&
        line != s->job.view.old_lines[0]) {
        return STATUS_OK; /* its cluster would see a claim before its first upload (A41) */
    }
    const struct archive_name before = neighbor->newest;
    const struct archive_io *io = s->job.io;
    enum status status =
        s->is_whole || before.text[0] == '\0'
            ? list(s, line, "state", note_state, &neighbor->newest)
            : io->list_after(io->context, archive_line_prefix(line, "state", "").text, before.text,
                             note_state, &neighbor->newest, &s->job.error);
    if (s->began_ms != 0 && strcmp(before.text, neighbor->newest.text) != 0) {
        neighbor->writes = lives(s, neighbor) ? neighbor->writes + 1 : 1;
        neighbor->written_ms = clock_steady_ms();
    }
    return status;
}

/* Then it only looks out for new restores, and seldom. */
static bool is_settled(const struct survey *s)
{
    return s->is_final && s->is_alone;
}

static uint64_t longest_gap_ms(const struct survey *s)
{
    return max_u64(s->silence_ms / 2,
                   is_settled(s) ? 2 * s->job.view.lag_ms * SETTLED_LOOK_LAGS : 0);
}

/* A line may have thousands of states. Its next one sorts last, unless its clocks were set back. */
static enum status look(struct survey *s)
{
    const struct archive_io *io = s->job.io;
    uint64_t now_ms = clock_steady_ms();
    s->is_whole =
        now_ms >= s->whole_ms + longest_gap_ms(s) * (is_settled(s) ? SETTLED_WHOLE_LOOKS : 1);
    enum status status = io->list_lines(io->context, look_at_line, s, &s->job.error);
    if (status == STATUS_OK) {
        /* While the store was away, the others could not write either. */
        bool was_blind = s->began_ms == 0 || now_ms > s->looked_ms + longest_gap_ms(s);
        s->began_ms = was_blind ? now_ms : s->began_ms;
        s->looked_ms = now_ms;
        s->whole_ms = s->is_whole ? now_ms : s->whole_ms;
    }
    return status;
}

/* With the lock. */
static void publish(struct survey *s, struct worker *worker)
{
    const struct archive_view *view = &s->job.view;
    Weir__ArchiveNeighbors seen = WEIR__ARCHIVE_NEIGHBORS__INIT;
    seen.old_quiet_ms = seen.all_quiet_ms = s->looked_ms - s->began_ms;
    for (size_t i = 0; i < s->count; i++) {
        const struct neighbor *neighbor = &s->neighbors[i];
        uint64_t quiet_ms = s->looked_ms - min_u64(s->looked_ms, neighbor->written_ms);
        seen.all_quiet_ms = min_u64(seen.all_quiet_ms, quiet_ms);
        if (is_old(view, neighbor->line)) {
            seen.old_quiet_ms = min_u64(seen.old_quiet_ms, quiet_ms);
        }
        worker->view.has_siblings |= !is_old(view, neighbor->line);
        if (view->old_line_count > 0 && neighbor->line == view->old_lines[0]) {
            seen.old_index = archive_name_index(neighbor->newest.text);
        }
        if (lives(s, neighbor) && !seen.is_old) {
            seen.line = neighbor->line;
            seen.is_old = is_old(view, neighbor->line);
            seen.writes = neighbor->writes;
        }
    }
    s->is_alone = seen.line == 0 && s->looked_ms >= s->began_ms + s->silence_ms;
    worker->neighbors = seen;
    worker->alone_until_ms = s->is_alone ? s->looked_ms + longest_gap_ms(s) : 0;
    worker->surveyed_line = s->line;
}

/* ---- generations ---- */

static enum status note_generation(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    uint64_t *highest = context;
    const char *last = strrchr(name, '/');
    uint64_t generation = last == NULL ? 0 : strtoull(last + 1, NULL, 10);
    *highest = generation <= BATCH_GENERATION_MAX ? max_u64(*highest, generation) : *highest;
    return STATUS_OK;
}

/* Raises *generation above those of all other lines. A restore that has recorded none added 1. */
static enum status choose_generation(struct survey *s, uint32_t *generation)
{
    uint64_t highest = *generation, unrecorded = 0;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < s->count && status == STATUS_OK; i++) {
        uint64_t own = 0;
        status = list(s, s->neighbors[i].line, "generations", note_generation, &own);
        highest = max_u64(highest, own);
        unrecorded += own == 0 && !is_old(&s->job.view, s->neighbors[i].line);
    }
    *generation = (uint32_t)(highest + unrecorded + 1);
    return status;
}

static enum status record_generation(struct survey *s, uint32_t generation)
{
    char text[16];
    (void)snprintf(text, sizeof(text), "%" PRIu32, generation);
    enum status status = archive_put(
        &s->job, archive_line_prefix(s->line, "generations", text).text, bytes_of_string(text));
    s->recorded = status == STATUS_OK ? generation : s->recorded;
    return status;
}

/* ---- the lane ---- */

bool lines_are_known(const struct worker *worker)
{
    return worker->surveyed_line == worker->view.line &&
           (!worker->wants_generation || worker->view.generation != 0);
}

/* With the lock, which it gives up. */
static enum status run_once(struct survey *s, struct worker *worker)
{
    const struct archive_view *view = &s->job.view;
    uint32_t generation = worker->generation;
    s->is_final = worker->is_adopted && worker->site.has_own && worker->site.standing.rank.is_final;
    uint64_t look_ms =
        is_settled(s) ? SETTLED_LOOK_LAGS * view->lag_ms
                      : min_u64(view->lag_ms, worker->is_adopted ? UINT64_MAX : UNADOPTED_LOOK_MS);
    bool claims = worker->wants_generation && view->generation == 0;
    bool looks = view->old_line_count > 0 &&
                 (s->began_ms == 0 || clock_steady_ms() >= s->looked_ms + look_ms);
    bool records = claims || (worker->owns_cluster && worker_has_state(worker));
    s->silence_ms = max_u64(view->lag_ms, worker->longest_lag_ms) * STATE_EVERY_LAGS * 2 +
                    STATE_HELD_MS * 3 / 2;
    worker_unlock(worker);
    enum status status = looks ? look(s) : STATUS_OK;
    status = status == STATUS_OK && claims ? choose_generation(s, &generation) : status;
    if (status == STATUS_OK && records && generation > s->recorded) {
        status = record_generation(s, generation);
    }
    worker_lock(worker);
    if (status == STATUS_OK && worker->view.line == s->line) {
        worker->view.generation = claims ? generation : worker->view.generation;
        publish(s, worker);
    }
    return status;
}

void lines_watch(struct lane *lane)
{
    struct worker *worker = lane->worker;
    struct survey s = {0};
    uint64_t not_before_ms = 0;
    worker_lock(worker);
    for (; !worker_is_stopping(worker); worker_wait(worker)) {
        if (worker->view.line != s.line) {
            free(s.neighbors);
            s = (struct survey){.line = worker->view.line};
        }
        if (clock_steady_ms() >= not_before_ms && lane_begin(lane, NULL, &s.job) &&
            run_once(&s, worker) != STATUS_OK) {
            trace(TRACE_DEBUG, "archive", "the other lines: %s", s.job.error.text);
            not_before_ms = clock_steady_ms() + RETRY_MS;
        }
    }
    worker_unlock(worker);
    free(s.neighbors);
}
