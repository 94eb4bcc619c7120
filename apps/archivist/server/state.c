/* The lane that uploads the controllers' state, on one worker (A23).
 *
 * A copy is held back until all records from before it are in the store. Otherwise a restore could
 * have the checkpoint of a consumer without the records that it had put before. */
#include <stdio.h>

#include <weir/controllers.h>
#include <zstd.h>

#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "client/admin/admin.h"
#include "proto/schema/site_rules.h"

enum {
    PAUSE_MS = 200,
    RETRY_MS = 1000,
    POSITIONS_MS = 3000, /* beside cuts, states follow checkpoints no more often */
    COMPRESSION_LEVEL = 1,
    COMPRESSION_ROOM = 256 * 1024,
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
    struct saver *saver;
    ZSTD_CCtx *compressor;
    struct buf body;
    uint64_t index;
    uint64_t before_ms, flush_ms; /* cluster time: of its name, and of the records that it needs */
    uint64_t cut_ms;              /* 0: it has none */
};

static void copy_release(struct copy *copy)
{
    (void)ZSTD_freeCCtx(copy->compressor);
    buf_release(&copy->body);
}

static bool compress_into(struct copy *copy, struct bytes plain, ZSTD_EndDirective how)
{
    ZSTD_inBuffer in = {.src = plain.data, .size = plain.size};
    size_t left = 1;
    while (how == ZSTD_e_end ? left > 0 : in.pos < in.size) {
        if (buf_reserve(&copy->body, COMPRESSION_ROOM) != STATUS_OK) {
            return false;
        }
        ZSTD_outBuffer out = {.dst = copy->body.data + copy->body.size, .size = COMPRESSION_ROOM};
        left = ZSTD_compressStream2(copy->compressor, &out, &in, how);
        if (ZSTD_isError(left)) {
            return false;
        }
        copy->body.size += out.pos;
    }
    return true;
}

/* Without the lock. Only the compressed state is ever in memory. */
static bool append(const void *data, size_t size, void *context)
{
    struct copy *copy = context;
    return !worker_is_stopping(copy->saver->worker) &&
           compress_into(copy, bytes_of(data, size), ZSTD_e_continue);
}

static bool is_in_charge(const struct saver *s)
{
    return s->worker->owns_cluster && s->worker->view.line == s->job.view.line &&
           s->worker->site.handover_stage != SITE_HANDOVER(HANDED) && /* it has its final state */
           !worker_is_stopping(s->worker);
}

/* Without the lock. A copy may take any time, while a controller is active. */
static bool awaits_copy(void *context)
{
    const struct saver *s = ((struct copy *)context)->saver;
    worker_lock(s->worker);
    bool waits = sync_await(s->worker, CALL_MS) && is_in_charge(s);
    worker_unlock(s->worker);
    return waits;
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
    copy_release(out);
    *out = (struct copy){.saver = s, .before_ms = worker->view.now_ms};
    out->compressor = ZSTD_createCCtx();
    if (out->compressor == NULL) {
        return error_set(&s->job.error, STATUS_NO_MEMORY, "out of memory");
    }
    (void)ZSTD_CCtx_setParameter(out->compressor, ZSTD_c_compressionLevel, COMPRESSION_LEVEL);
    worker_unlock(worker);
    enum weir_status status =
        admin_backup(worker->client, append, awaits_copy, out, CALL_MS, &backup, &why);
    if (status == WEIR_OK && !compress_into(out, (struct bytes){0}, ZSTD_e_end)) {
        status = handle_error(&why, STATUS_NO_MEMORY, "out of memory");
    }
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
    out->flush_ms = worker->view.now_ms;
    out->cut_ms = worker->writes_cuts ? cuts_await_time(worker, &out->flush_ms) : 0;
    return STATUS_OK;
}

/* A shard that is stuck must not keep new streams and keys out of the store, nor anything for long. */
static bool may_wait(const void *context, enum flushed so_far)
{
    (void)so_far;
    const struct saver *s = context;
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

/* False: the records that the copy needs are not all in the store, though it has waited at least so long. */
static bool await_records(struct saver *s, const struct copy *copy, uint64_t held_ms)
{
    s->held_ms = clock_steady_ms() + held_ms;
    return cuts_flush(s->worker, copy->flush_ms, may_wait, s) == FLUSHED_ALL;
}

/* Its cut goes first, so that no restore finds it without. Jobs that wait for it are woken, and the next sync tells the other workers. */
static enum status upload(struct saver *s, const struct copy *copy, bool is_ahead)
{
    struct worker *worker = s->worker;
    uint64_t line = s->job.view.line;
    char name[ARCHIVE_NAME_BYTES + sizeof(ARCHIVE_STATE_ENCRYPTED ARCHIVE_STATE_AHEAD)];
    (void)snprintf(name, sizeof(name), "%s%s%s",
                   archive_state_name(line, copy->before_ms, copy->index).text,
                   worker->view.is_encrypted ? ARCHIVE_STATE_ENCRYPTED : "",
                   is_ahead ? ARCHIVE_STATE_AHEAD : "");
    /* The store may have moved while the copy was held back. */
    if (!is_in_charge(s) || !lane_begin(s->job.io->context, NULL, &s->job)) {
        return STATUS_CANCELLED;
    }
    if (recovery_upload(worker, &s->job) != STATUS_OK) {
        return s->job.error.status;
    }
    worker_unlock(worker);
    enum status status = copy->cut_ms != 0
                             ? archive_cut_write(&s->job, copy->cut_ms, copy->index, is_ahead)
                             : STATUS_OK;
    status = status == STATUS_OK ? archive_put(&s->job, name, buf_bytes(&copy->body)) : status;
    worker_lock(worker);
    if (status == STATUS_OK) {
        cuts_note(worker, line, copy->cut_ms);
    }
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
    uint64_t waited_ms = min_u64(clock_steady_ms() - s->began_ms, STATE_HELD_MS / 2);
    enum status status = take_copy(s, &copy);
    copy.cut_ms = is_first ? 0 : copy.cut_ms;
    worker->cut_began_ms = copy.cut_ms != 0 ? clock_steady_ms() : worker->cut_began_ms;
    bool is_ahead =
        status == STATUS_OK && !is_first && !await_records(s, &copy, STATE_HELD_MS - waited_ms);
    if (is_ahead) { /* a newer copy, which still follows the shards that are not stuck */
        status = take_copy(s, &copy);
        is_ahead = status == STATUS_OK && !await_records(s, &copy, STATE_HELD_MS / 2);
    }
    if (is_ahead && worker->site.handover_stage >= SITE_HANDOVER(SAVING)) {
        return STATUS_CANCELLED; /* a restore would set the consumers' positions back */
    }
    return status == STATUS_OK ? upload(s, &copy, is_ahead) : status;
}

/* A store that has failed is also tried with it. One without changes shows a drill that this cluster
 * lives (A26). */
static bool is_due(const struct saver *s)
{
    const struct worker *worker = s->worker;
    uint64_t age_ms = s->began_ms - s->saved_ms, lag_ms = worker->view.lag_ms;
    return worker->state.index < worker->needed_index || worker->state.line == 0 ||
           age_ms >= STATE_EVERY_LAGS * lag_ms ||
           (age_ms >= max_u64(worker_period_ms(worker), worker->writes_cuts ? POSITIONS_MS : 0) &&
            (worker->state.index < worker->applied_index || worker->failing_since_ms != 0));
}

/* A large state that changes all the time takes at most half of a controller's thread, and a
 * quarter if `lag` allows it. */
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
        uint64_t most_ms = max_u64(s.job.view.lag_ms / 2, s.copying_ms);
        uint64_t pause_ms = max_u64(min_u64(3 * s.copying_ms, most_ms), PAUSE_MS);
        s.saved_ms = status == STATUS_OK ? s.began_ms : s.saved_ms;
        not_before_ms = clock_steady_ms() + (status == STATUS_OK ? pause_ms : RETRY_MS);
    }
    worker_unlock(worker);
}
