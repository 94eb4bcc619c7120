/* The core's side of the program: which callback of a lease is next, whether it may begin, and what
 * follows from its result. */
#include "base/backoff.h"
#include "base/minmax.h"
#include "client/consumer/core_internal.h"

enum {
    FEW_RECORDS = 16,
    GROWTH_MAX = 8,     /* of a slow callback's batch, from one call to the next */
    CALLBACK_MS = 5000, /* well within the 30 s of a hand-over or a stop */
};

enum weir_lease_state core_state(const struct core *core, const struct core_lease *lease,
                                 uint64_t now)
{
    /* In this order: a reply changes the phases before it renews. */
    bool is_renewed = lease->is_confirmed &&
                      (now < core->sure_until_ms || MUTANT_IS(CONSUMER_MUTANT_IGNORES_TERM));
    enum core_phase phase = lease->phase;
    if (phase > CORE_DRAINING) {
        return WEIR_LEASE_GONE;
    }
    uint64_t revoked_ms = lease->revoked_ms;
    if (!is_renewed || (revoked_ms != 0 && now >= revoked_ms)) {
        return WEIR_LEASE_UNCONFIRMED;
    }
    bool stops = core->is_stop_asked && !MUTANT_IS(CONSUMER_MUTANT_BEGINS_AFTER_STOP);
    return phase == CORE_DRAINING || stops ? WEIR_LEASE_LEAVING : WEIR_LEASE_HELD;
}

bool core_may_begin(const struct core *core, const struct core_lease *lease, enum core_job job,
                    uint64_t now)
{
    enum weir_lease_state state = core_state(core, lease, now);
    if (job == JOB_LOST || job == JOB_CLOSED) {
        return true;
    }
    if (job == JOB_SHUTDOWN) {
        return state == WEIR_LEASE_LEAVING;
    }
    bool is_paused =
        (core->is_paused || lease->is_paused) && !MUTANT_IS(CONSUMER_MUTANT_IGNORES_PAUSE);
    return state == WEIR_LEASE_HELD && (job == JOB_INITIALISED || !is_paused);
}

static struct core_batch *batch_of(struct list *node)
{
    return CONTAINER_OF(node, struct core_batch, node);
}

/* Whether records below the tip wait for a job. */
static bool has_records(const struct core_lease *lease)
{
    if (list_empty(&lease->batches)) {
        return false;
    }
    const struct core_batch *batch = batch_of(lease->batches.next);
    return batch->records[batch->taken].position.offset < lease->tip;
}

static enum core_job running_job(const struct core_lease *lease)
{
    if (lease->stored.kind < MARK_AT && lease->stored.kind != MARK_OLDEST) {
        return JOB_NONE; /* where it begins is checkpointed first */
    }
    if (lease->restart || lease->told_end) {
        return JOB_NONE;
    }
    if (!lease->begun) { /* it may have read to the end while it waited for that checkpoint */
        return lease->reader >= READER_OPEN || lease->over ? JOB_INITIALISED : JOB_NONE;
    }
    if (!list_empty(&lease->batches)) {
        return has_records(lease) ? JOB_RECORDS : JOB_NONE;
    }
    return lease->over ? JOB_ENDED : JOB_NONE;
}

static enum core_job choose_job(const struct core_lease *lease)
{
    if (lease->phase == CORE_RUNNING) {
        return running_job(lease);
    }
    if (!lease->owed || lease->closed) {
        return JOB_NONE;
    }
    if (lease->phase == CORE_DRAINING) {
        return lease->told_last ? JOB_NONE : JOB_SHUTDOWN;
    }
    if (lease->phase == CORE_LOST && !lease->told_last) {
        return JOB_LOST;
    }
    return JOB_CLOSED;
}

static uint32_t records_per_job(const struct core *core, const struct core_lease *lease)
{
    return core->options.records_max != 0 ? core->options.records_max
                                          : (uint32_t)max_u64(lease->records_limit, FEW_RECORDS);
}

uint64_t core_gathers_until(const struct core *core, const struct core_lease *lease)
{
    uint32_t gather_ms = core->gather_ms;
    if (gather_ms == 0 || list_empty(&lease->batches) || lease->over || lease->has_read_tip ||
        lease->suspects.count > 0 || lease->queued_records >= records_per_job(core, lease)) {
        return 0;
    }
    return batch_of(lease->batches.next)->fetched_ms + gather_ms;
}

/* A gap is told with the first record of a job, so no job spans one. */
static void hand_over_records(struct core *core, struct core_lease *lease, struct core_effect *out)
{
    struct core_batch *batch = batch_of(lease->batches.next);
    uint32_t most = core_narrow(lease, batch, records_per_job(core, lease));
    lease->job_first = mark_before(&batch->records[batch->taken]);
    out->batch = batch;
    out->first = batch->taken;
    out->count = 0;
    for (lease->undo.batches = 1;; lease->undo.batches++) {
        batch->given = (uint32_t)min_u64(most - out->count, batch->count - batch->taken);
        batch->taken += batch->given;
        out->count += batch->given;
        if (out->count == most || core->gather_ms == 0 || batch->node.next == &lease->batches ||
            batch_of(batch->node.next)->gaps != 0) {
            break;
        }
        batch = batch_of(batch->node.next);
    }
    lease->undo.count = out->count;
    lease->queued_records -= out->count;
    core->queued_records -= out->count;
    const struct weir_read_record *last = &batch->records[batch->taken - 1];
    bool cut = batch->taken < batch->count && last[1].position.offset == last->position.offset;
    lease->delivered = cut ? mark_at(last->position.offset, last->sub_sequence + 1)
                           : mark_at(last->position.offset + 1, 0);
}

bool core_next_job(struct core *core, struct core_lease *lease, bool is_full, uint64_t now,
                   struct core_effect *out)
{
    enum core_job job = lease->job == JOB_NONE ? choose_job(lease) : JOB_NONE;
    if (job == JOB_NONE || !core_may_begin(core, lease, job, now) ||
        (job == JOB_RECORDS && !is_full && now < core_gathers_until(core, lease))) {
        return false;
    }
    lease->undo.delivered = lease->delivered;
    lease->undo.owed = lease->owed;
    out->kind = EFFECT_RUN;
    out->job = lease->job = job;
    if (job == JOB_INITIALISED) {
        lease->begun = lease->owed = true;
    } else if (job == JOB_RECORDS) {
        hand_over_records(core, lease, out);
    } else if (job == JOB_ENDED) {
        lease->told_end = true;
        lease->delivered = mark_end();
    } else if (job == JOB_SHUTDOWN || job == JOB_LOST) {
        lease->told_last = true;
        out->hand_over = !core->stopping;
    } else {
        lease->closed = true;
    }
    return true;
}

void core_begin_at(struct core *core, struct core_lease *lease, struct mark mark)
{
    core_drop_batches(core, lease);
    lease->start = lease->from = lease->delivered = lease->undo.delivered = mark;
    lease->over = mark.kind == MARK_END;
    lease->reopen = true;
    lease->has_read_tip = false;
    lease->gaps = 0;
}

void core_seek(struct core *core, struct core_lease *lease, struct mark mark)
{
    CHECK(lease->job == JOB_INITIALISED && mark.kind == MARK_AT);
    if (lease->phase == CORE_RUNNING && mark_compare(mark, lease->start) != 0) {
        core_begin_at(core, lease, mark);
        lease->is_sought = true;
        lease->to_store_start = core->options.automatic;
    }
}

bool core_reach(struct core *core, struct core_lease *lease, uint64_t tip, uint64_t read)
{
    if (lease->tip != tip || lease->has_read_tip != (read >= tip)) {
        lease->tip = tip;
        lease->has_read_tip = read >= tip;
        core_touch(core, lease);
    }
    return lease->phase == CORE_RUNNING && lease->begun && !lease->restart &&
           lease->job == JOB_NONE && lease->has_read_tip && !has_records(lease);
}

void core_declined(struct core *core, struct core_lease *lease)
{
    if (lease->job == JOB_INITIALISED) {
        lease->begun = false;
    } else if (lease->job == JOB_RECORDS) {
        LIST_FOR_EACH (node, &lease->batches) {
            batch_of(node)->taken -= batch_of(node)->given;
            batch_of(node)->given = 0;
        }
        lease->queued_records += lease->undo.count;
        core->queued_records += lease->undo.count;
    } else if (lease->job == JOB_ENDED) {
        lease->told_end = false;
    } else {
        CHECK(lease->job == JOB_SHUTDOWN);
        lease->told_last = false;
    }
    lease->delivered = lease->undo.delivered;
    lease->owed = lease->undo.owed;
    lease->job = JOB_NONE;
    core_touch(core, lease);
}

/* Fewer records would not help a callback that is slow whatever it gets, so its overhead is added to
 * the time that it may take. */
void core_timed(struct core_lease *lease, uint64_t took_ms)
{
    uint64_t count = lease->undo.count;
    bool is_in_time = took_ms <= CALLBACK_MS + lease->overhead_ms;
    if (count <= FEW_RECORDS || took_ms < lease->overhead_ms) {
        lease->overhead_ms = took_ms;
    }
    uint64_t limit = count * (CALLBACK_MS + lease->overhead_ms) / (took_ms + 1) + 1;
    if (is_in_time && count > FEW_RECORDS) {
        uint64_t by_slope =
            (count - FEW_RECORDS) * CALLBACK_MS / (took_ms - lease->overhead_ms + 1);
        limit = max_u64(limit, min_u64(by_slope, GROWTH_MAX * count));
    }
    if (is_in_time && took_ms >= CALLBACK_MS / GROWTH_MAX &&
        took_ms <= 2 * lease->overhead_ms) { /* mostly overhead: the rest of a batch was small */
        limit = max_u64(limit, lease->records_limit);
    }
    lease->records_limit = (uint32_t)min_u64(limit, UINT32_MAX);
}

/* The pause doubles only when there is nothing left to narrow down. */
static void restart_later(struct core_lease *lease, enum core_job job, uint64_t now)
{
    bool was_narrowed = job == JOB_RECORDS && core_job_has_suspects(lease);
    bool narrows = job == JOB_RECORDS && lease->undo.count > 1;
    lease->restart = true;
    lease->failed_at =
        was_narrowed ? lease->delivered : mark_max(lease->failed_at, lease->delivered);
    lease->due_ms = now;
    lease->failures++;
    lease->opened_due_ms =
        now + backoff_ms(RETRY_MIN_MS, RETRY_MAX_MS, narrows ? 0 : lease->pauses++);
    if (job == JOB_RECORDS) {
        core_suspect_job(lease);
    }
}

void core_measure(struct core_lease *lease, uint64_t now)
{
    uint64_t span = now - lease->rate_ms;
    if (span >= RATE_MS) {
        double rate = (double)(lease->bytes_processed - lease->rate_bytes) * 1000.0 / (double)span;
        lease->bytes_per_s = lease->bytes_per_s * 0.7 + rate * 0.3;
        lease->rate_ms = now;
        lease->rate_bytes = lease->bytes_processed;
    }
}

static void records_processed(struct core *core, struct core_lease *lease, bool good, uint64_t now)
{
    for (uint32_t i = 0; i < lease->undo.batches; i++) {
        CHECK(!list_empty(&lease->batches));
        struct core_batch *batch = batch_of(lease->batches.next);
        lease->bytes_processed += batch->bytes * batch->given / batch->count;
        batch->gaps = batch->given = 0;
        if (batch->taken == batch->count) {
            core_drop_batch(core, lease, batch);
        }
    }
    core_measure(lease, now);
    if (good) {
        core_acquit_job(lease);
    }
    if (good && mark_compare(lease->delivered, lease->failed_at) >= 0) {
        lease->failures = lease->pauses = 0;
    }
    if ((good || MUTANT_IS(CONSUMER_MUTANT_CHECKPOINTS_FAILED)) && core->options.automatic &&
        lease->phase <= CORE_DRAINING) {
        uint64_t due = lease->checkpointed_ms + core->options.automatic_ms;
        core_want(lease, lease->delivered, lease->phase == CORE_DRAINING || due < now ? now : due);
    }
}

void core_processed(struct core *core, struct core_lease *lease, bool good, uint64_t now)
{
    enum core_job job = lease->job;
    CHECK(job != JOB_NONE);
    lease->job = JOB_NONE;
    core_touch(core, lease);
    if (job == JOB_RECORDS) {
        records_processed(core, lease, good, now);
    }
    if (job == JOB_ENDED && good && core->options.automatic && lease->phase <= CORE_DRAINING) {
        core_want(lease, mark_end(), now);
    }
    if (!good && lease->phase <= CORE_DRAINING && job <= JOB_ENDED) {
        restart_later(lease, job, now); /* at the next owner, when it is handed over */
    }
}

void core_passed(struct core *core, struct core_lease *lease, uint64_t now)
{
    CHECK(core->options.automatic && core_earlier_attempts(lease) >= 0);
    core_processed(core, lease, true, now);
    if (lease->phase <= CORE_DRAINING) { /* the program has seen a failure, and expects a new run */
        lease->restart = true;
        lease->due_ms = now;
    }
}
