/* The lane that uploads the controllers' state, on one worker (A23).
 *
 * A copy is held back until all records from before it are in the store. Otherwise a restore could
 * have the checkpoint of a consumer without the records that it had put before. */
#include <stdio.h>

#include <weir/controllers.h>

#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"

enum {
    COPY_CALL_MS = 60000, /* the first call waits for a copy of the whole state */
    PAUSE_MS = 200,
    RETRY_MS = 1000,
    EARLY_MS_MAX = 2000,
};

/* Its times are steady. All functions are called with the lock, and may give it up meanwhile. */
struct saver {
    struct worker *worker;
    struct archive_job job;
    uint64_t saved_ms; /* when the last attempt that succeeded began */
    uint64_t began_ms, copying_ms;
    uint64_t held_ms; /* the copy may wait at least until then */
};

struct copy {
    struct buf body;
    uint64_t index;
    uint64_t before_ms, after_ms; /* cluster time */
};

static void copy_release(struct copy *copy)
{
    buf_release(&copy->body);
}

static bool append(const void *data, size_t size, void *context)
{
    return buf_append(context, data, size) == STATUS_OK;
}

static bool is_in_charge(const struct saver *s)
{
    return s->worker->owns_cluster && s->worker->view.line == s->job.view.line &&
           !worker_is_stopping(s->worker);
}

static enum status take_copy(struct saver *s, struct copy *out)
{
    struct worker *worker = s->worker;
    struct weir_backup backup;
    struct weir_error why = {0};
    uint64_t began_ms = clock_steady_ms();
    if (!is_in_charge(s)) {
        return STATUS_CANCELLED;
    }
    out->body.size = 0;
    out->before_ms = worker->view.now_ms;
    worker_unlock(worker);
    enum weir_status status =
        weir_controllers_backup(worker->client, append, &out->body, COPY_CALL_MS, &backup, &why);
    worker_lock(worker);
    s->copying_ms = clock_steady_ms() - began_ms;
    if (status != WEIR_OK) {
        return error_set(&s->job.error, (enum status)status, "%s", why.text);
    }
    /* The copy may be of controllers that were restored meanwhile. */
    if (!sync_await(worker, CALL_MS) || worker->view.line != s->job.view.line) {
        return error_set(&s->job.error, STATUS_UNAVAILABLE, "the active controller has changed");
    }
    out->index = backup.index;
    out->after_ms = worker->view.now_ms;
    return STATUS_OK;
}

/* A shard that is stuck must not keep new streams and keys out of the store, nor anything for long. */
static bool may_wait(const struct saver *s)
{
    const struct worker *worker = s->worker;
    uint64_t now_ms = clock_steady_ms(), lag_ms = worker->view.lag_ms;
    uint64_t until_ms = worker->state.index < worker->needed_index
                            ? s->began_ms + lag_ms / 2
                            : s->saved_ms + STATE_EVERY_LAGS * lag_ms;
    return is_in_charge(s) && now_ms < max_u64(until_ms, s->held_ms);
}

/* A restore can use packs only for rows whose chains have begun. */
static bool chains_have_begun(const struct worker *worker)
{
    IDMAP_FOR_EACH (node, &worker->slots) {
        const struct archive_row *row = &CONTAINER_OF(node, struct slot, by_shard)->row;
        if (row->state == ARCHIVE_ACTIVE && row->chain_ms == 0) {
            return false;
        }
    }
    return true;
}

/* False: the records from before that time are not all in the store. */
static bool await_records(struct saver *s, uint64_t time_ms)
{
    struct worker *worker = s->worker;
    worker->flush_ms = time_ms;
    worker->flushed_ms = 0;
    (void)sync_await(worker, CALL_MS);
    while (worker->flushed_ms < worker->flush_ms && may_wait(s)) {
        worker_wait(worker);
        worker->flush_ms = min_u64(worker->flush_ms, worker->view.now_ms); /* it may be set back */
    }
    bool is_flushed = worker->flushed_ms >= worker->flush_ms;
    worker->flush_ms = 0;
    return is_flushed;
}

/* Jobs that wait for it are woken, and the next sync tells the other workers. */
static enum status upload(struct saver *s, const struct copy *copy, bool is_ahead)
{
    struct worker *worker = s->worker;
    uint64_t line = s->job.view.line;
    char name[ARCHIVE_NAME_BYTES + sizeof(ARCHIVE_STATE_AHEAD)];
    (void)snprintf(name, sizeof(name), "%s%s",
                   archive_state_name(line, copy->before_ms, copy->index).text,
                   is_ahead ? ARCHIVE_STATE_AHEAD : "");
    /* The store may have moved while the copy was held back. */
    if (!is_in_charge(s) || !lane_begin(s->job.io->context, NULL, &s->job)) {
        return STATUS_CANCELLED;
    }
    worker_unlock(worker);
    enum status status = archive_put(&s->job, name, buf_bytes(&copy->body));
    worker_lock(worker);
    if (status == STATUS_OK && worker->view.line == line && copy->index >= worker->state.index) {
        worker->state.line = line;
        worker->state.index = copy->index;
        worker->state.time_ms = copy->before_ms;
        worker->state.bytes = copy->body.size;
        (void)pthread_cond_broadcast(&worker->synced);
    }
    return status;
}

/* The first state waits for nothing, since all other uploads wait for it (A6). Nor does the first
 * of a restored cluster, whose shards may take long. */
static enum status save(struct saver *s)
{
    struct worker *worker = s->worker;
    AUTO(copy_release) struct copy copy = {0};
    bool is_first =
        !worker_has_state(worker) || (worker->state.line == 0 && worker->view.is_restoring);
    while (!is_first && !chains_have_begun(worker) && is_in_charge(s) &&
           clock_steady_ms() < s->began_ms + STATE_HELD_MS / 2) {
        worker_wait(worker);
    }
    s->held_ms = s->began_ms + STATE_HELD_MS;
    enum status status = take_copy(s, &copy);
    bool is_ahead = status == STATUS_OK && !is_first && !await_records(s, copy.after_ms);
    if (is_ahead) { /* a newer copy, which still follows the shards that are not stuck */
        status = take_copy(s, &copy);
        s->held_ms = clock_steady_ms() + STATE_HELD_MS / 2;
        is_ahead = status == STATUS_OK && !await_records(s, copy.after_ms);
    }
    return status == STATUS_OK ? upload(s, &copy, is_ahead) : status;
}

/* A little before `lag` is over, so that its pack replaces the regular one. A store that has failed is
 * also tried with it. One without changes shows a drill that this cluster lives (A26). */
static bool is_due(const struct saver *s)
{
    const struct worker *worker = s->worker;
    uint64_t age_ms = s->began_ms - s->saved_ms, lag_ms = worker->view.lag_ms;
    return worker->state.index < worker->needed_index || worker->state.line == 0 ||
           age_ms >= STATE_EVERY_LAGS * lag_ms ||
           (age_ms >= lag_ms - min_u64(lag_ms / 8, EARLY_MS_MAX) &&
            (worker->state.index < worker->applied_index || worker->failing_since_ms != 0));
}

/* A large state that changes all the time takes at most a quarter of a controller's thread. */
void state_save(struct lane *lane)
{
    struct worker *worker = lane->worker;
    struct saver s = {.worker = worker};
    uint64_t not_before_ms = 0;
    enum status last = STATUS_OK;
    worker_lock(worker);
    for (; !worker_is_stopping(worker); worker_wait(worker)) {
        s.began_ms = clock_steady_ms();
        if (!worker->owns_cluster || s.began_ms < not_before_ms || !is_due(&s) ||
            !lane_begin(lane, NULL, &s.job)) {
            continue;
        }
        enum status status = save(&s);
        if (status != STATUS_OK && status != STATUS_CANCELLED && status != last) {
            trace(TRACE_WARNING, "archive", "the controllers' state: %s", s.job.error.text);
        }
        last = status;
        uint64_t pause_ms = max_u64(min_u64(3 * s.copying_ms, s.job.view.lag_ms / 2), PAUSE_MS);
        s.saved_ms = status == STATUS_OK ? s.began_ms : s.saved_ms;
        not_before_ms = clock_steady_ms() + (status == STATUS_OK ? pause_ms : RETRY_MS);
    }
    worker_unlock(worker);
}
