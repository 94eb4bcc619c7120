/* A worker's part in a planned switch: it asks each leader where its frozen log ends, and reports the logs
 * that the store has up to there (docs/internals/archive.md, A81). */
#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "proto/schema/site_rules.h"

enum { HANDOVER_FLUSH_MS = 1000 };

static bool handover_is_uploading(const struct worker *worker)
{
    return worker->site.handover_stage == SITE_HANDOVER(FROZEN);
}

static bool handover_has_stored(const struct worker *worker, const struct slot *slot)
{
    const struct archive_row *row = &slot->row;
    bool is_packed = slot->cursor.chain_ms == row->chain_ms && slot->cursor.end == slot->frozen.end;
    return slot->frozen.by == worker->site.handover && row->chain_ms != 0 &&
           (row->tip.end == slot->frozen.end || is_packed);
}

/* A broker's clock may be ahead. The log counts only when the cluster's time has passed its last batch,
 * or the cut of the final state would leave that batch out (A61). */
static void handover_ask_leader(struct lane *lane, const struct slot *asked)
{
    struct worker *worker = lane->worker;
    struct archive_job job;
    struct archive_log log;
    if (!lane_begin(lane, asked, &job)) {
        return;
    }
    worker_unlock(worker);
    enum status status = job.io->tell(job.io->context, &job.row, NULL, &log, &job.error);
    worker_lock(worker);
    struct slot *slot = slot_find(worker, job.row.shard);
    if (status == STATUS_OK && slot != NULL && log.last_ms <= worker->view.now_ms) {
        slot->frozen.by = log.frozen_by;
        /* Behind a SEAL, only a base is uploaded (A56). */
        const struct archive_tip *tip = &job.row.tip;
        slot->frozen.end = tip->is_sealed && log.awaited_end <= tip->end ? tip->end : log.commit;
        slot->frozen.epoch = log.epoch;
    }
}

static bool handover_flush_waits(const void *context, enum flushed so_far)
{
    (void)so_far;
    return clock_steady_ms() < *(const uint64_t *)context;
}

void handover_upload(struct lane *lane)
{
    struct worker *worker = lane->worker;
    size_t count = 0;
    AUTO(free_pointer)
    uint64_t *shards = handover_is_uploading(worker) ? slots_own(worker, &count) : NULL;
    bool lacks_records = false;
    for (size_t i = 0; i < count && handover_is_uploading(worker) && !worker_is_stopping(worker);
         i++) {
        const struct slot *slot = slot_find(worker, shards[i]);
        if (slot != NULL && slot->row.state == ARCHIVE_ACTIVE &&
            !handover_has_stored(worker, slot)) {
            handover_ask_leader(lane, slot);
            slot = slot_find(worker, shards[i]);
            lacks_records |= slot != NULL && slot->frozen.by == worker->site.handover &&
                             !handover_has_stored(worker, slot);
        }
    }
    if (lacks_records) {
        const uint64_t until_ms = clock_steady_ms() + HANDOVER_FLUSH_MS;
        (void)cuts_flush(worker, worker->view.now_ms, handover_flush_waits, &until_ms);
    }
}

void handover_report(const struct worker *worker, Weir__ArchiveSync *out, struct arena *arena)
{
    if (!handover_is_uploading(worker)) {
        return;
    }
    Weir__FrozenLog *logs = arena_take(arena, (worker->own_shards + 1) * sizeof(*logs));
    out->frozen = arena_take(arena, (worker->own_shards + 1) * sizeof(Weir__FrozenLog *));
    out->handover = worker->site.handover;
    IDMAP_FOR_EACH (node, &worker->slots) {
        const struct slot *slot = CONTAINER_OF(node, struct slot, by_shard);
        if (!arena->failed && slot->is_mine && handover_has_stored(worker, slot)) {
            Weir__FrozenLog *log = &logs[out->n_frozen];
            weir__frozen_log__init(log);
            log->shard = slot->row.shard;
            log->epoch = slot->frozen.epoch;
            log->end = slot->frozen.end;
            out->frozen[out->n_frozen++] = log;
        }
    }
}
