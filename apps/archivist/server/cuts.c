/* The lane that writes a cut in each `lag`, on the worker that uploads states (A60), and the wait for
 * records that cuts and states share. It is a lane of its own, so that cuts go on while a large state
 * is copied. */
#include "apps/archivist/server/worker.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"

enum {
    CLOCKS_MS = 200, /* append times may differ by so much from cluster time */
    CUT_RETRY_MS = 1000,
};

/* ---- waiting for records ---- */

static enum flushed how_flushed(const struct worker *worker, uint64_t time_ms)
{
    return worker->flushed_ms >= time_ms   ? FLUSHED_ALL
           : worker->unstuck_ms >= time_ms ? FLUSHED_UNSTUCK
                                           : FLUSHED_NOT;
}

enum flushed cuts_flush(struct worker *worker, uint64_t time_ms,
                        bool (*waits)(const void *context, enum flushed so_far),
                        const void *context)
{
    worker->flush_waiters++;
    worker->flush_ms = max_u64(worker->flush_ms, time_ms);
    worker->flushed_ms = worker->unstuck_ms = 0;
    (void)sync_await(worker, CALL_MS);
    enum flushed flushed;
    while ((flushed = how_flushed(worker, time_ms)) != FLUSHED_ALL && waits(context, flushed)) {
        worker_wait(worker);
        time_ms = min_u64(time_ms, worker->view.now_ms); /* the clocks may be set back */
        worker->flush_ms = min_u64(worker->flush_ms, worker->view.now_ms);
    }
    worker->flush_ms = --worker->flush_waiters == 0 ? 0 : worker->flush_ms;
    return flushed;
}

uint64_t cuts_await_time(struct worker *worker, uint64_t *out_flush_ms)
{
    uint64_t began_ms = worker->view.now_ms, cut_ms = began_ms + CLOCKS_MS;
    uint64_t until_ms = clock_steady_ms() + CALL_MS;
    *out_flush_ms = cut_ms + CLOCKS_MS;
    while (worker->view.now_ms < *out_flush_ms && worker->view.now_ms >= began_ms &&
           clock_steady_ms() < until_ms && !worker_is_stopping(worker)) {
        worker_wait(worker);
    }
    return cut_ms;
}

void cuts_note(struct worker *worker, uint64_t line, uint64_t cut_ms)
{
    if (worker->view.line == line) {
        worker->view.cut_ms = max_u64(worker->view.cut_ms, cut_ms);
    }
}

/* ---- the lane ---- */

struct cutter {
    struct worker *worker;
    struct archive_job job;
    uint64_t
        held_ms; /* steady: from then on stuck shards are left out; 0: nothing holds cuts back */
};

static bool may_cut(struct worker *worker)
{
    return worker->writes_cuts && worker->owns_cluster && worker->state.line != 0 &&
           !worker_is_stopping(worker);
}

static bool cut_waits(const void *context, enum flushed so_far)
{
    const struct cutter *c = context;
    return may_cut(c->worker) && c->worker->view.line == c->job.view.line &&
           (clock_steady_ms() < c->held_ms || so_far == FLUSHED_NOT);
}

/* The reply that tells the time also tells which state has all changes before it. */
static enum status make_cut(struct cutter *c, struct lane *lane)
{
    struct worker *worker = c->worker;
    uint64_t flush_ms = worker->view.now_ms, index = worker->needed_index, line = c->job.view.line;
    if (c->held_ms == 0) {
        c->held_ms = clock_steady_ms() + ARCHIVE_STUCK_MS;
    }
    enum flushed flushed = cuts_flush(worker, flush_ms, cut_waits, c);
    if (flushed == FLUSHED_NOT || !may_cut(worker) || worker->view.now_ms < flush_ms ||
        !lane_begin(lane, NULL, &c->job) || c->job.view.line != line) {
        return STATUS_CANCELLED;
    }
    worker_unlock(worker);
    enum status status =
        archive_cut_write(&c->job, flush_ms - CLOCKS_MS, index, flushed != FLUSHED_ALL);
    worker_lock(worker);
    if (status == STATUS_OK) {
        cuts_note(worker, line, flush_ms - CLOCKS_MS);
    }
    c->held_ms = flushed == FLUSHED_ALL ? 0 : c->held_ms;
    return status;
}

/* A state that is due makes the next cut itself. */
void cuts_write(struct lane *lane)
{
    struct worker *worker = lane->worker;
    struct cutter c = {.worker = worker};
    uint64_t not_before_ms = 0;
    worker_lock(worker);
    for (; !worker_is_stopping(worker); worker_wait(worker)) {
        uint64_t now_ms = clock_steady_ms();
        c.held_ms = may_cut(worker) ? c.held_ms : 0;
        if (!may_cut(worker) || worker->state.index < worker->needed_index ||
            now_ms < max_u64(not_before_ms, worker->cut_began_ms + worker_period_ms(worker)) ||
            !lane_begin(lane, NULL, &c.job)) {
            continue;
        }
        worker->cut_began_ms = now_ms;
        enum status status = make_cut(&c, lane);
        if (status != STATUS_OK && status != STATUS_CANCELLED) {
            trace(TRACE_INFO, "archive", "a cut: %s", c.job.error.text);
        }
        if (status != STATUS_OK) { /* after an outage of the store, shards get time to catch up */
            c.held_ms = worker->cut_began_ms = 0;
            not_before_ms = clock_steady_ms() + CUT_RETRY_MS;
        }
    }
    worker_unlock(worker);
}
