/* The worker's table of rows, and the lanes that work on its own shards. */
#include <stdlib.h>

#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"

enum {
    LOOK_MS_MAX = 15000,
    RETRY_MS = 1000,
    CLOCK_SLACK_MS = 1000,
    SWEEP_LOOK_MS_MAX = 60000,
    CLUSTER_SWEEP_MS_MAX = 3600 * 1000, /* within the margin of archive_state_life_ms() */
    LAGS_PER_AUDIT = 10,                /* at least */
};

/* ---- the table ---- */

struct slot *slot_find(const struct worker *worker, uint64_t shard)
{
    struct idmap_node *node = idmap_find(&worker->slots, shard);
    return node == NULL ? NULL : CONTAINER_OF(node, struct slot, by_shard);
}

static void schedule(struct worker *worker, struct slot *slot, uint64_t after_ms)
{
    if (slot->is_mine && !slot->is_busy) {
        heap_put(&worker->due, &slot->due, clock_steady_ms() + after_ms);
        (void)pthread_cond_signal(&worker->has_work);
    }
}

struct slot *slot_update(struct worker *worker, const struct archive_row *row)
{
    struct slot *slot = slot_find(worker, row->shard);
    if (slot == NULL) {
        slot = heap_room(&worker->due, worker->slots.count + 1) ? calloc(1, sizeof(*slot)) : NULL;
        if (slot == NULL) {
            return NULL;
        }
        slot->by_shard.key = row->shard;
        if (!idmap_add(&worker->slots, &slot->by_shard)) {
            free(slot);
            return NULL;
        }
    }
    if (row->changed > slot->row.changed) {
        bool is_urgent = row->state != slot->row.state || row->range_count != slot->row.range_count;
        if (row->state == ARCHIVE_RESTORING && slot->row.state != ARCHIVE_RESTORING) {
            worker->restores++;
            worker->view.is_restoring = true;
            slot->packed_end = slot->cursor.chain_ms == row->chain_ms ? slot->cursor.end : 0;
            slot->cursor = (struct archive_pack_cursor){0};
        }
        slot->settled_end =
            archive_carry_settled_end(&slot->row, row, worker->state.time_ms, slot->settled_end);
        slot->row = *row;
        if (is_urgent) {
            schedule(worker, slot, 0);
        }
    }
    return slot;
}

void slot_assign(struct worker *worker, struct slot *slot, bool is_mine)
{
    if (slot->is_mine == is_mine) {
        return;
    }
    slot->is_mine = is_mine;
    slot->cursor = (struct archive_pack_cursor){0}; /* only the packs of own shards are checked */
    slot->audit_ms = clock_steady_ms() + worker->view.lag_ms;
    slot->audited_end = 0;
    worker->own_shards = is_mine ? worker->own_shards + 1 : worker->own_shards - 1;
    heap_remove(&worker->due, &slot->due);
    schedule(worker, slot, 0);
}

void slots_hurry(struct worker *worker)
{
    IDMAP_FOR_EACH (node, &worker->slots) {
        struct slot *slot = CONTAINER_OF(node, struct slot, by_shard);
        if (slot->row.state == ARCHIVE_ACTIVE &&
            slot_safe_ms(worker, slot) < worker->view.flush_ms) {
            schedule(worker, slot, 0);
        }
    }
}

void slot_remove(struct worker *worker, struct slot *slot)
{
    slot_assign(worker, slot, false);
    idmap_remove(&worker->slots, &slot->by_shard);
    free(slot);
}

/* A time from before the clock was set back says nothing. */
static uint64_t if_past(const struct worker *worker, uint64_t time_ms)
{
    return time_ms <= worker->view.now_ms + CLOCK_SLACK_MS ? time_ms : 0;
}

/* Until the worker has looked, only the rows tell. A shard without pieces is younger than its
 * parents' records. Without those it may be as old as its stream, which only controllers know: 0. */
uint64_t slot_safe_ms(const struct worker *worker, const struct slot *slot)
{
    const struct archive_row *row = &slot->row;
    uint64_t safe_ms =
        max_u64(max_u64(if_past(worker, slot->tenure.safe_ms), if_past(worker, slot->packed_ms)),
                if_past(worker, row->tip.last_ms));
    for (uint32_t i = 0; i < row->parent_count && safe_ms == 0; i++) {
        const struct slot *parent = slot_find(worker, row->shard >> 32 << 32 | row->parents[i]);
        safe_ms = parent == NULL ? 0 : if_past(worker, parent->row.tip.last_ms);
    }
    return row->tip.is_sealed ? UINT64_MAX : safe_ms;
}

uint64_t *slots_own(const struct worker *worker, size_t *out_count)
{
    uint64_t *shards = calloc((size_t)worker->own_shards + 1, sizeof(*shards));
    *out_count = 0;
    IDMAP_FOR_EACH (node, &worker->slots) {
        if (shards != NULL && CONTAINER_OF(node, struct slot, by_shard)->is_mine) {
            shards[(*out_count)++] = node->key;
        }
    }
    return shards;
}

/* ---- uploading ---- */

/* With `packs_lock`, while they have no users. */
static void drop_packs(struct worker *worker)
{
    archive_packs_release(&worker->packs);
    spool_free(worker->spool);
    worker->spool = NULL;
    worker->packs_restores = 0;
}

/* The packs are fetched once for all shards, and kept until the last of them is restored. */
static enum status restore(struct lane *lane, struct archive_job *job)
{
    struct worker *worker = lane->worker;
    if (job->row.state == ARCHIVE_BEHIND) {
        return archive_restore(job, &(struct archive_packs){0});
    }
    enum status status = STATUS_OK;
    (void)pthread_mutex_lock(&worker->packs_lock);
    uint64_t restores = worker->restores;
    if (worker->packs_restores != restores && worker->packs_users > 0) {
        status = error_set(&job->error, STATUS_BUSY, "an earlier restore has not ended yet");
    } else if (worker->packs_restores != restores) {
        drop_packs(worker);
        lane->spool = worker->spool = spool_new(worker->memory / 2);
        status = archive_packs_load(job, &worker->packs);
        worker->packs_restores = status == STATUS_OK ? restores : 0;
    }
    worker->packs_users += status == STATUS_OK;
    lane->spool = status == STATUS_OK ? worker->spool : NULL;
    (void)pthread_mutex_unlock(&worker->packs_lock);
    if (status != STATUS_OK) {
        return status;
    }
    status = archive_restore(job, &worker->packs);
    lane->spool = NULL;
    (void)pthread_mutex_lock(&worker->packs_lock);
    worker->packs_users--;
    worker->packs_restores = status == STATUS_STALE ? 0 : worker->packs_restores;
    (void)pthread_mutex_unlock(&worker->packs_lock);
    return status;
}

static void release_packs(struct worker *worker)
{
    (void)pthread_mutex_lock(&worker->packs_lock);
    if (worker->packs_users == 0) {
        drop_packs(worker);
    }
    (void)pthread_mutex_unlock(&worker->packs_lock);
}

static void log_result(struct slot *slot, enum status status, const struct archive_job *job)
{
    status = status == STATUS_MORE ? STATUS_OK : status;
    bool is_usual = status == STATUS_UNAVAILABLE || status == STATUS_NOT_LEADER ||
                    status == STATUS_FENCED || status == STATUS_CANCELLED;
    if (status != STATUS_OK && status != slot->failure) {
        trace(is_usual ? TRACE_INFO : TRACE_WARNING, "archive", "shard %u of stream %u: %s",
              (uint32_t)job->row.shard, (uint32_t)(job->row.shard >> 32), job->error.text);
    }
    slot->failure = status;
}

static uint64_t look_interval_ms(const struct archive_view *view)
{
    return min_u64(view->lag_ms / 4, LOOK_MS_MAX);
}

/* The interval begins after the uploads, so that slow ones cannot starve the repair. */
static bool look_is_due(void *context, struct archive_job *uploads)
{
    struct lane *lane = context;
    struct worker *worker = lane->worker;
    uint64_t now_ms = clock_steady_ms();
    if (now_ms < lane->look_due_ms) {
        return false;
    }
    bool is_due = lane->look_due_ms != 0;
    lane->look_due_ms = is_due ? 0 : now_ms + look_interval_ms(&uploads->view);
    worker_lock(worker);
    uploads->view.now_ms = worker->view.now_ms;
    uploads->view.flush_ms = worker->view.flush_ms;
    struct slot *slot = slot_find(worker, uploads->row.shard);
    if (slot != NULL) {
        slot->tenure.pending_bytes = uploads->tenure->pending_bytes; /* packs skip a busy shard */
    }
    worker_unlock(worker);
    return is_due;
}

/* With the lock, which it gives up while the job runs. */
static void advance(struct lane *lane, struct slot *slot, struct archive_job job)
{
    struct worker *worker = lane->worker;
    struct archive_tenure tenure = slot->tenure;
    uint64_t shard = slot->row.shard;
    bool restores = job.row.state == ARCHIVE_BEHIND || job.row.state == ARCHIVE_RESTORING;
    tenure.swept = slot->swept;
    job.tenure = &tenure;
    slot->is_busy = true;
    uint64_t slots_forgotten = worker->slots_forgotten;
    heap_remove(&worker->due, &slot->due);
    bool is_long = archive_long_repair_is_due(&job);
    bool has_turn =
        is_long && archive_turn_take(&worker->turns, tenure.repair_ms, clock_steady_ms());
    job.view.defers_repair = is_long && !has_turn;
    worker_unlock(worker);
    lane->was_denied = false;
    lane->look_due_ms = 0;
    objects_wait_if_throttled(lane->objects, restores || has_turn);
    enum status status = restores ? restore(lane, &job) : archive_advance(&job);
    worker_lock(worker);
    if (has_turn) {
        archive_turn_end(&worker->turns, clock_steady_ms());
    }
    slot = slot_find(worker, shard);
    if (slot == NULL || !slot->is_busy || worker->slots_forgotten != slots_forgotten) {
        return; /* it was removed meanwhile, and its lease goes with it (A3) */
    }
    slot->is_busy = false;
    if (tenure.safe_ms != slot->tenure.safe_ms && slot->is_mine && slot->cursor.end == 0) {
        /* It needs no pack, and no earlier worker's goes further. */
        slot->cursor =
            (struct archive_pack_cursor){job.row.chain_ms, job.row.tip.end, job.row.tip.crc};
    }
    slot->tenure = tenure;
    log_result(slot, status, &job);
    if (status == STATUS_IO || status == STATUS_DENIED || status == STATUS_UNSUPPORTED) {
        store_note_stuck(worker, &job.error);
        worker->is_withheld = lane->was_denied;
    }
    uint64_t look_ms = look_interval_ms(&job.view);
    bool is_awaited =
        slot->row.state == ARCHIVE_ACTIVE && slot_safe_ms(worker, slot) < worker->view.flush_ms;
    schedule(worker, slot,
             status == STATUS_MORE || (restores && status == STATUS_OK) ? 0
             : status == STATUS_OK && !is_awaited                       ? look_ms
                                                  : min_u64(look_ms, RETRY_MS));
}

/* With the lock. NULL: none is due. */
static struct slot *due_slot(const struct worker *worker, uint64_t now_ms)
{
    return heap_next(&worker->due) > now_ms ? NULL
                                            : CONTAINER_OF(worker->due.items[1], struct slot, due);
}

void shards_upload(struct lane *lane)
{
    struct worker *worker = lane->worker;
    lane->io.look_is_due = look_is_due;
    worker_lock(worker);
    while (!worker_is_stopping(worker)) {
        uint64_t now_ms = clock_steady_ms(), next_ms = heap_next(&worker->due);
        struct slot *slot = due_slot(worker, now_ms);
        struct archive_job job;
        if (slot == NULL) {
            (void)clock_wait(&worker->has_work, &worker->lock,
                             clock_after_ms(min_u64(next_ms - now_ms, LOOK_MS_MAX)));
        } else if ((slot->row.state != ARCHIVE_RESTORING || lines_are_known(worker)) &&
                   lane_begin(lane, slot, &job)) {
            advance(lane, slot, job);
        } else {
            worker_wait(worker);
        }
    }
    worker_unlock(worker);
}

/* A cut may lie within a large piece, and only the uploaders have the memory for writing that anew. */
void shards_restore(struct lane *lane)
{
    struct worker *worker = lane->worker;
    worker_lock(worker);
    while (!worker_is_stopping(worker)) {
        struct slot *slot = due_slot(worker, clock_steady_ms());
        struct archive_job job;
        if (slot != NULL && slot->row.state == ARCHIVE_RESTORING && lines_are_known(worker) &&
            lane_begin(lane, slot, &job) && !job.view.is_own_log) {
            advance(lane, slot, job);
        } else {
            worker_wait(worker);
        }
    }
    worker_unlock(worker);
}

/* ---- sweeping ---- */

static void sweep_shard(struct lane *lane, uint64_t shard)
{
    struct worker *worker = lane->worker;
    struct slot *slot = slot_find(worker, shard);
    struct archive_job job;
    struct archive_swept swept;
    if (slot == NULL || !slot->is_mine || !lane_begin(lane, slot, &job) ||
        !archive_sweep_is_due(&job.row, &job.view) ||
        (slot->swept.is_done && slot->swept.mark_ms == job.row.mark.time_ms)) {
        return;
    }
    worker_unlock(worker);
    if (archive_sweep(&job, &swept) != STATUS_OK) {
        trace(TRACE_INFO, "sweep", "shard %u of stream %u: %s", (uint32_t)shard,
              (uint32_t)(shard >> 32), job.error.text);
    }
    worker_lock(worker);
    slot = slot_find(worker, shard);
    if (slot != NULL && swept.is_done && worker->view.line == job.view.line) {
        slot->swept = swept;
        schedule(worker, slot, 0);
    }
}

/* New pieces are looked for while brokers still have their records. */
static void audit_shard(struct lane *lane, uint64_t shard)
{
    struct worker *worker = lane->worker;
    struct slot *slot = slot_find(worker, shard);
    uint64_t now_ms = clock_steady_ms(), packs_forgotten = worker->packs_forgotten;
    struct archive_job job;
    if (slot == NULL || now_ms < slot->audit_ms || slot->audited_end == slot->row.tip.end ||
        !lane_begin(lane, slot, &job)) {
        return;
    }
    worker_unlock(worker);
    enum status status = archive_audit(&job);
    worker_lock(worker);
    slot = slot_find(worker, shard);
    if (slot != NULL && status == STATUS_OK && packs_forgotten == worker->packs_forgotten) {
        slot->audited_end = job.row.tip.end;
        slot->audit_ms = now_ms + max_u64(min_u64(job.view.local_ms / 3, job.view.keep_ms),
                                          LAGS_PER_AUDIT * job.view.lag_ms);
    }
}

/* False: it is to be tried again. */
static bool sweep_cluster(struct lane *lane)
{
    struct archive_job job;
    if (!lane->worker->owns_cluster || !lane_begin(lane, NULL, &job) || job.view.state_ms == 0) {
        return false;
    }
    worker_unlock(lane->worker);
    enum status status = archive_sweep_cluster(&job);
    if (status != STATUS_OK) {
        trace(TRACE_INFO, "sweep", "packs and states: %s", job.error.text);
    }
    worker_lock(lane->worker);
    return status == STATUS_OK;
}

void shards_sweep(struct lane *lane)
{
    enum { ERASURES_LOOK_MS_MAX = 10 * 60 * 1000 };
    struct worker *worker = lane->worker;
    uint64_t looked_ms = 0, cluster_swept_ms = 0, erasures_due_ms = 0;
    worker_lock(worker);
    for (; !worker_is_stopping(worker); worker_wait(worker)) {
        const struct archive_view view = worker->view;
        uint64_t now_ms = clock_steady_ms();
        if (view.is_restoring ||
            now_ms <
                looked_ms + min_u64(min_u64(view.keep_ms / 4, view.lag_ms), SWEEP_LOOK_MS_MAX)) {
            continue;
        }
        looked_ms = now_ms;
        worker_unlock(worker);
        release_packs(worker);
        store_retry_deletion(lane);
        worker_lock(worker);
        if ((cluster_swept_ms == 0 ||
             now_ms >= cluster_swept_ms + min_u64(view.keep_ms / 4, CLUSTER_SWEEP_MS_MAX)) &&
            sweep_cluster(lane)) {
            cluster_swept_ms = now_ms;
        }
        struct archive_job job;
        if (now_ms >= erasures_due_ms && lane_begin(lane, NULL, &job)) {
            erasures_due_ms = now_ms + min_u64(view.keep_ms / 8, ERASURES_LOOK_MS_MAX);
            worker_unlock(worker);
            erasures_look(lane, &job);
            worker_lock(worker);
        }
        size_t count = 0;
        AUTO(free_pointer) uint64_t *shards = slots_own(worker, &count);
        for (size_t i = 0; i < count && !worker_is_stopping(worker); i++) {
            audit_shard(lane, shards[i]);
            sweep_shard(lane, shards[i]);
        }
    }
    worker_unlock(worker);
}
