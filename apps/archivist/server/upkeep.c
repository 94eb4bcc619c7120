/* The lane that checks, joins and deletes this worker's packs, so that none of that delays the next. */
#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"

enum { LAGS_PER_CHECK = 5, LAGS_PER_IDLE_CHECK = 60, UPKEEP_RETRY_MS = 5000 };

/* All functions are called with the lock, and may give it up meanwhile. */

static void take_written(struct worker *worker, struct archive_shelf *shelf)
{
    const struct written_pack *packs = (const void *)worker->written_packs.data;
    for (size_t i = 0; i < worker->written_packs.size / sizeof(*packs); i++) {
        if (archive_shelf_add(shelf, packs[i].line, packs[i].attempt, packs[i].time_ms,
                              packs[i].bytes) != STATUS_OK) {
            rounds_forget_packs(worker); /* nobody would check this one */
        }
    }
    worker->written_packs.size = 0;
}

/* Brokers still have what is only in packs (A19). */
static void check_shelf(struct worker *worker, struct archive_job *job, struct archive_shelf *shelf)
{
    uint64_t needed = rounds_oldest_needed(worker);
    worker_unlock(worker);
    enum status status = archive_shelf_check(job, shelf, needed);
    worker_lock(worker);
    if (status == STATUS_NOT_FOUND) {
        trace(TRACE_WARNING, "archive", "%s: their records are uploaded again", job->error.text);
        rounds_forget_packs(worker);
    }
}

/* MORE: there is more to do. */
static enum status tidy_shelf(struct worker *worker, struct archive_job *job,
                              struct archive_shelf *shelf)
{
    worker_unlock(worker);
    enum status status = archive_shelf_join(job, shelf);
    if (status == STATUS_OK || status == STATUS_MORE) {
        enum status swept = archive_shelf_sweep(job, shelf);
        status = swept == STATUS_OK ? status : swept;
    }
    worker_lock(worker);
    return status;
}

void upkeep_run(struct lane *lane)
{
    struct worker *worker = lane->worker;
    AUTO(archive_shelf_release) struct archive_shelf shelf = {.worker = worker->process->nonce};
    uint64_t checked_ms = clock_steady_ms(), written_ms = checked_ms, not_before_ms = 0;
    worker_lock(worker);
    while (!worker_is_stopping(worker)) {
        struct archive_job job;
        enum status status = STATUS_OK;
        uint64_t now_ms = clock_steady_ms();
        written_ms = worker->written_packs.size > 0 ? now_ms : written_ms;
        take_written(worker, &shelf);
        uint64_t pause_ms =
            min_u64((now_ms - written_ms) / 2, LAGS_PER_IDLE_CHECK * worker->view.lag_ms);
        if (now_ms >= checked_ms + max_u64(pause_ms, LAGS_PER_CHECK * worker->view.lag_ms) &&
            lane_begin(lane, NULL, &job)) {
            checked_ms = now_ms;
            check_shelf(worker, &job, &shelf);
        }
        if (now_ms >= not_before_ms && lane_begin(lane, NULL, &job)) {
            status = tidy_shelf(worker, &job, &shelf);
        }
        if (status != STATUS_OK && status != STATUS_MORE) {
            trace(TRACE_INFO, "archive", "joining packs: %s", job.error.text);
            not_before_ms = clock_steady_ms() + UPKEEP_RETRY_MS;
        }
        if (status != STATUS_MORE) {
            worker_wait(worker);
        }
    }
    worker_unlock(worker);
}
