/* What keeps the promise of `lag` between pieces: a pack of this worker's quiet shards. */
#include <stdlib.h>

#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"

enum {
    BUSY_BYTES = 4 * 1024 * 1024, /* a shard with so much is left to its next piece */
    FLUSH_RETRY_MS = 1000,
};

/* A shard that is in the pack which is being built. */
struct packed {
    uint64_t shard, time_ms;
    struct archive_pack_cursor cursor;
};

struct round {
    struct lane *lane;
    struct archive_job job;
    struct archive_pack pack;
    struct packed *packed;
    size_t count;
    uint64_t attempt;
    uint64_t packs_forgotten; /* the worker's, when the round began */
};

void rounds_forget_packs(struct worker *worker)
{
    worker->packs_forgotten++;
    worker->loss_ms = worker->view.now_ms;
    IDMAP_FOR_EACH (node, &worker->slots) {
        struct slot *slot = CONTAINER_OF(node, struct slot, by_shard);
        slot->cursor = (struct archive_pack_cursor){0};
        slot->packed_ms = slot->audited_end = 0;
        slot->audit_ms = clock_steady_ms();
    }
}

static bool needs_packs(const struct slot *slot)
{
    return slot->row.state == ARCHIVE_ACTIVE && slot->cursor.chain_ms == slot->row.chain_ms &&
           slot->cursor.end > slot->row.tip.end;
}

uint64_t rounds_oldest_needed(const struct worker *worker)
{
    uint64_t oldest = UINT64_MAX;
    IDMAP_FOR_EACH (node, &worker->slots) {
        const struct slot *slot = CONTAINER_OF(node, struct slot, by_shard);
        oldest = slot->is_mine && needs_packs(slot) ? min_u64(oldest, slot->first_pack) : oldest;
    }
    return oldest;
}

/* Without the lock. */
static bool write_pack(struct round *round)
{
    struct worker *worker = round->lane->worker;
    const struct written_pack receipt = {
        .line = round->job.view.line,
        .attempt = archive_view_attempt(&round->job.view, ++round->attempt),
        .time_ms = round->job.view.now_ms,
        .bytes = archive_pack_bytes(&round->pack)};
    enum status status =
        archive_pack_write(&round->job, &round->pack, worker->process->nonce, receipt.attempt);
    if (status != STATUS_OK) {
        trace(TRACE_INFO, "archive", "a pack: %s", round->job.error.text);
    }
    worker_lock(worker);
    if (status == STATUS_OK && receipt.bytes > 0) {
        status = buf_append(&worker->written_packs, &receipt, sizeof(receipt));
    }
    for (size_t i = 0; status == STATUS_OK && i < round->count; i++) {
        struct slot *slot = slot_find(worker, round->packed[i].shard);
        if (slot != NULL && worker->view.line == round->job.view.line &&
            worker->packs_forgotten == round->packs_forgotten) {
            slot->first_pack = needs_packs(slot) ? slot->first_pack : receipt.attempt;
            slot->cursor = round->packed[i].cursor;
            slot->packed_ms = round->packed[i].time_ms;
        }
    }
    worker_unlock(worker);
    round->count = 0;
    return status == STATUS_OK;
}

/* Packs skip a shard silently if its leader denies them its records. A piece reports why. */
static void make_piece_due(struct worker *worker, uint64_t shard)
{
    worker_lock(worker);
    struct slot *slot = slot_find(worker, shard);
    if (slot != NULL) {
        slot->tenure.pending_from = slot->row.tip.end;
        slot->tenure.pending_ms = 1;
    }
    worker_unlock(worker);
}

/* False: the round is over. */
static bool pack_shard(struct round *round, uint64_t shard, uint64_t since_ms)
{
    struct worker *worker = round->lane->worker;
    struct archive_job job;
    struct packed packed = {.shard = shard};
    worker_lock(worker);
    const struct slot *slot = slot_find(worker, shard);
    bool is_wanted = slot != NULL && slot->row.state == ARCHIVE_ACTIVE &&
                     slot_safe_ms(worker, slot) < since_ms &&
                     slot->tenure.pending_bytes < BUSY_BYTES &&
                     lane_begin(round->lane, slot, &job) && job.view.line == round->job.view.line;
    if (is_wanted) {
        packed.cursor = slot->cursor;
        packed.time_ms = job.view.now_ms;
    }
    worker_unlock(worker);
    enum status status =
        is_wanted ? archive_pack_add(&job, &round->pack, &packed.cursor) : STATUS_BUSY;
    if (status == STATUS_MORE) {
        if (!write_pack(round)) {
            return false;
        }
        status = archive_pack_add(&job, &round->pack, &packed.cursor);
    }
    if (status == STATUS_OK) {
        round->packed[round->count++] = packed;
    } else if (status == STATUS_IO) {
        make_piece_due(worker, shard);
    }
    return !worker_is_stopping(worker);
}

/* With the lock, which it gives up. Takes the shards that are not safe as of `since_ms`. */
static void run_round(struct round *round, uint64_t since_ms)
{
    struct worker *worker = round->lane->worker;
    size_t count = 0;
    AUTO(free_pointer) uint64_t *shards = slots_own(worker, &count);
    AUTO(free_pointer) struct packed *packed = calloc(count + 1, sizeof(*packed));
    if (packed == NULL) {
        return;
    }
    round->packed = packed;
    round->packs_forgotten = worker->packs_forgotten;
    worker_unlock(worker);
    for (size_t i = 0; i < count && pack_shard(round, shards[i], since_ms); i++) {
    }
    (void)write_pack(round);
    round->packed = NULL;
    worker_lock(worker);
}

/* With the lock, which it gives up. A cluster at rest makes few other requests. */
static void look_at_store(struct lane *lane)
{
    struct worker *worker = lane->worker;
    struct error error;
    bool is_wanted = worker->has_objects && worker->owns_cluster;
    worker_unlock(worker);
    enum status status = is_wanted ? presence_confirm(lane, false, &error) : STATUS_OK;
    if (status != STATUS_OK) {
        store_note(worker, STORE_LIST, 0, status, &error);
    }
    worker_lock(worker);
}

/* A round every `lag`, and for a state that waits. Shards that it had to leave out are tried again. */
void rounds_pack(struct lane *lane)
{
    struct worker *worker = lane->worker;
    struct round round = {.lane = lane};
    uint64_t round_ms = 0, tried_ms = 0;
    worker_lock(worker);
    for (; !worker_is_stopping(worker); worker_wait(worker)) {
        uint64_t now_ms = worker->view.now_ms, lag_ms = worker->view.lag_ms;
        bool is_due =
            now_ms >= round_ms + lag_ms || now_ms < round_ms || round_ms < worker->view.flush_ms;
        uint64_t retry_ms =
            min_u64(lag_ms / 4, worker->view.flush_ms != 0 ? FLUSH_RETRY_MS : lag_ms);
        if ((is_due || now_ms >= tried_ms + retry_ms) && lane_begin(lane, NULL, &round.job)) {
            round_ms = is_due ? now_ms : round_ms;
            tried_ms = now_ms;
            if (is_due) {
                look_at_store(lane);
            }
            run_round(&round, round_ms);
        }
    }
    worker_unlock(worker);
}
