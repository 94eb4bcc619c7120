/* The core's side of the brokers: when a lease's reader is opened, asked and closed, and how much
 * memory its records may take. */
#include "base/backoff.h"
#include "base/check.h"
#include "base/minmax.h"
#include "client/consumer/core_internal.h"

/* In units of core_read_bytes(): a lease's share, and what one more read may add to its batches. */
enum { SHARE_READS = 6, AHEAD_READS = 4 };

/* Half of the memory is divided equally, and the other half is lent to the leases that are behind.
 * With 64 MiB and 200 shards, each has 164 KiB and reads 64 KiB in a round trip. One that is behind
 * borrows up to 6 MiB, and reads 1 MiB. If all are behind, each has a 200th of the whole. */
static uint64_t lendable_bytes(const struct core *core)
{
    return core->options.prefetch_bytes / 2;
}

static uint64_t own_bytes(const struct core *core)
{
    return (core->options.prefetch_bytes - lendable_bytes(core)) / max_u64(core->lease_count, 1);
}

uint32_t core_read_bytes(const struct core *core, const struct core_lease *lease)
{
    uint64_t bytes = (own_bytes(core) + lease->loan_bytes) / SHARE_READS;
    return (uint32_t)max_u64(min_u64(bytes, CORE_READ_BYTES_MAX), CORE_READ_BYTES_MIN);
}

static uint64_t wanted_loan(const struct core *core, const struct core_lease *lease)
{
    if (!lease->is_behind) {
        /* With a steady load, reads reach the tip and still need their size. */
        return lease->loan_bytes < CORE_READ_BYTES_MIN ? 0 : lease->loan_bytes / 2;
    }
    uint64_t own = own_bytes(core);
    uint64_t useful = max_u64(2 * own, (uint64_t)SHARE_READS * CORE_READ_BYTES_MAX) - own;
    uint64_t available = lendable_bytes(core) - core->lent_bytes + lease->loan_bytes;
    return min_u64(min_u64(useful, available), lendable_bytes(core) / core->behind_count);
}

static void set_loan(struct core *core, struct core_lease *lease, uint64_t bytes)
{
    core->lent_bytes = core->lent_bytes - lease->loan_bytes + bytes;
    lease->loan_bytes = bytes;
    CHECK(core->lent_bytes <= lendable_bytes(core));
}

static void set_behind(struct core *core, struct core_lease *lease, bool is_behind)
{
    core->behind_count = core->behind_count - lease->is_behind + is_behind;
    lease->is_behind = is_behind;
}

void core_note_demand(struct core *core, struct core_lease *lease, bool is_behind)
{
    set_behind(core, lease, is_behind);
    uint64_t loan = wanted_loan(core, lease);
    if (loan > lease->loan_bytes || lease->queued_bytes == 0) { /* else batches may fill it */
        set_loan(core, lease, loan);
    }
}

void core_end_loan(struct core *core, struct core_lease *lease)
{
    set_behind(core, lease, false);
    set_loan(core, lease, 0);
}

/* Whether a lease with so much may read once more. With nothing, it always may. */
static bool has_room(const struct core *core, const struct core_lease *lease, uint64_t queued_bytes)
{
    return queued_bytes == 0 || MUTANT_IS(CONSUMER_MUTANT_READS_WITHOUT_ROOM) ||
           queued_bytes + AHEAD_READS * (uint64_t)core_read_bytes(core, lease) <=
               own_bytes(core) + lease->loan_bytes;
}

/* A loan shrinks only when the lease has no batches, and with a slow processor it would always have
 * some. So one that has far more than its part, because it was behind first, does not read ahead. */
static bool must_return_loan(const struct core *core, const struct core_lease *lease)
{
    uint64_t part = lendable_bytes(core) / max_u64(core->behind_count, 1);
    return lease->queued_bytes > 0 && lease->loan_bytes > part + part / 4;
}

void core_drop_batch(struct core *core, struct core_lease *lease, struct core_batch *batch)
{
    list_remove(&batch->node);
    list_push(&lease->dropped, &batch->node);
    lease->queued_bytes -= batch->bytes;
    core->queued_bytes -= batch->bytes;
    lease->queued_records -= batch->count - batch->taken;
    core->queued_records -= batch->count - batch->taken;
}

void core_drop_batches(struct core *core, struct core_lease *lease)
{
    while (!list_empty(&lease->batches)) {
        core_drop_batch(core, lease, CONTAINER_OF(lease->batches.next, struct core_batch, node));
    }
}

void core_drop_excess(struct core *core, struct core_lease *lease)
{
    while (lease->batches.next != lease->batches.prev) {
        struct core_batch *last = CONTAINER_OF(lease->batches.prev, struct core_batch, node);
        if (has_room(core, lease, lease->queued_bytes - last->bytes)) {
            return;
        }
        lease->from = mark_at(last->records[0].position.offset, 0);
        lease->gaps = last->gaps;
        lease->over = false;
        lease->reopen = true;
        core_drop_batch(core, lease, last);
    }
}

bool core_next_read(const struct core *core, struct core_lease *lease, uint64_t now,
                    struct core_effect *out)
{
    bool wanted = lease->phase == CORE_RUNNING && !lease->restart && !lease->over && !lease->reopen;
    if (lease->reopen && lease->reader == READER_NONE) {
        lease->reopen = false;
        wanted = lease->phase == CORE_RUNNING && !lease->restart && !lease->over;
    }
    if (!wanted && (lease->reader == READER_OPEN || lease->reader == READER_FETCHING)) {
        lease->reader = lease->reader == READER_FETCHING ? READER_CLOSING : READER_NONE;
        out->kind = EFFECT_CLOSE;
        return true;
    }
    if (wanted && !lease->to_rewind && lease->reader == READER_NONE &&
        now >= lease->opened_due_ms) {
        lease->reader = READER_OPENING;
        out->kind = EFFECT_OPEN;
        return true;
    }
    if (wanted && lease->reader == READER_OPEN && has_room(core, lease, lease->queued_bytes) &&
        !must_return_loan(core, lease)) {
        lease->reader = READER_FETCHING;
        out->kind = EFFECT_FETCH;
        return true;
    }
    return false;
}

void core_note_gaps(struct core_lease *lease, uint32_t gaps)
{
    if (lease->reader != READER_CLOSING && !lease->reopen) {
        lease->gaps |= gaps;
    }
}

void core_store_origin(struct core_lease *lease)
{
    lease->to_store_origin |= lease->from.kind == MARK_OLDEST;
}

void core_opened(struct core *core, struct core_lease *lease, uint64_t offset, uint64_t now)
{
    lease->reader = READER_OPEN;
    if (lease->from.kind == MARK_NEWEST || lease->from.kind == MARK_TIME) {
        lease->start = lease->delivered = mark_at(offset, 0);
        core_want(lease, lease->start, now); /* a later owner must begin there, too */
    }
    if (lease->from.kind < MARK_AT) {
        lease->origin = lease->from = mark_at(offset, 0);
    }
    core_touch(core, lease);
}

static void open_later(struct core_lease *lease, uint64_t now)
{
    uint64_t at = now + backoff_ms(RETRY_MIN_MS, OPEN_RETRY_MAX_MS, lease->open_failures++);
    lease->opened_due_ms = at > lease->opened_due_ms ? at : lease->opened_due_ms;
}

void core_open_failed(struct core *core, struct core_lease *lease, uint64_t now)
{
    lease->reader = READER_NONE;
    open_later(lease, now);
    core_touch(core, lease);
}

static void fetch_over(struct core *core, struct core_lease *lease)
{
    lease->reader = lease->reader == READER_CLOSING ? READER_NONE : READER_OPEN;
    core_touch(core, lease);
}

/* Of the record at the checkpoint some user records may have been processed. */
static void skip_processed(const struct core_lease *lease, struct core_batch *batch)
{
    while (batch->taken < batch->count && lease->start.kind == MARK_AT &&
           batch->records[batch->taken].position.offset == lease->start.offset &&
           batch->records[batch->taken].sub_sequence < lease->start.sub) {
        batch->taken++;
    }
}

void core_fetched(struct core *core, struct core_lease *lease, struct core_batch *batch,
                  uint64_t next)
{
    bool wanted =
        lease->reader == READER_FETCHING && lease->phase == CORE_RUNNING && !lease->restart;
    batch->taken = 0;
    lease->open_failures = 0;
    skip_processed(lease, batch);
    if (wanted) {
        lease->from = mark_at(next, 0);
    }
    if (wanted && batch->taken < batch->count) {
        batch->gaps = lease->gaps;
        lease->gaps = 0;
        list_push(&lease->batches, &batch->node);
        lease->queued_bytes += batch->bytes;
        lease->queued_records += batch->count - batch->taken;
        core->queued_bytes += batch->bytes;
        core->queued_records += batch->count - batch->taken;
    } else {
        list_push(&lease->dropped, &batch->node);
    }
    fetch_over(core, lease);
}

void core_fetched_nothing(struct core *core, struct core_lease *lease)
{
    lease->open_failures = 0;
    if (lease->queued_bytes == 0) {
        core_end_loan(core, lease);
    }
    fetch_over(core, lease);
}

void core_ended(struct core *core, struct core_lease *lease)
{
    lease->over |= lease->reader == READER_FETCHING;
    fetch_over(core, lease);
}

void core_fetch_failed(struct core *core, struct core_lease *lease, uint64_t now)
{
    bool closing = lease->reader == READER_CLOSING;
    fetch_over(core, lease);
    if (!closing) {
        lease->reopen = true;
        open_later(lease, now);
    }
}
