#include "client/consumer/core_internal.h"

static int mark_rank(struct mark mark)
{
    return mark.kind < MARK_AT ? 0 : mark.kind == MARK_AT ? 1 : 2;
}

int mark_compare(struct mark a, struct mark b)
{
    if (mark_rank(a) != mark_rank(b)) {
        return mark_rank(a) < mark_rank(b) ? -1 : 1;
    }
    if (a.kind != MARK_AT) {
        return 0;
    }
    if (a.offset != b.offset) {
        return a.offset < b.offset ? -1 : 1;
    }
    return a.sub == b.sub ? 0 : a.sub < b.sub ? -1 : 1;
}

void core_init(struct core *core, const struct core_options *options)
{
    *core = (struct core){.options = *options};
    core->due_ms = UINT64_MAX;
    list_init(&core->leases);
    list_init(&core->dirty);
}

void core_touch(struct core *core, struct core_lease *lease)
{
    if (list_empty(&lease->dirty)) {
        list_push(&core->dirty, &lease->dirty);
    }
}

void core_touch_all(struct core *core)
{
    LIST_FOR_EACH (node, &core->leases) {
        core_touch(core, CONTAINER_OF(node, struct core_lease, node));
    }
}

void core_lose(struct core *core, struct core_lease *lease)
{
    if (lease->phase == CORE_FINISHED || lease->phase == CORE_LOST) {
        return;
    }
    lease->phase = CORE_LOST;
    lease->wanted = lease->stored;
    lease->to_prepare = false;
    core_answer(lease, mark_top(), STATUS_FENCED, "the lease of the shard is lost");
    core_touch(core, lease);
}

void core_drain(struct core *core, struct core_lease *lease, uint64_t now)
{
    if (lease->phase == CORE_RUNNING) {
        lease->phase = CORE_DRAINING;
        lease->due_ms = now;
        core_touch(core, lease);
    }
}

/* ---- effects ---- */

/* Nothing of the old run is left: what was read is dropped, the reader closed, no checkpoint
 * wanted.
 */
static void begin_again(struct core_lease *lease)
{
    lease->restart = lease->is_sought = lease->to_store_start = lease->has_read_tip = false;
    lease->over = lease->told_end = lease->begun = lease->prepared = false;
    lease->start = lease->delivered = lease->wanted = lease->stored;
    lease->from = mark_max(lease->origin, lease->stored);
    lease->gaps = mark_compare(lease->stored, lease->origin) <= 0 ? lease->origin_gaps : 0;
    core_answer(lease, mark_top(), STATUS_CANCELLED,
                "the shard begins again at its checkpoint, after a failure");
}

static bool is_idle(const struct core_lease *lease)
{
    return lease->job == JOB_NONE && !lease->sending && !lease->to_prepare &&
           lease->reader == READER_NONE && list_empty(&lease->dropped) &&
           list_empty(&lease->answered);
}

/* What is handed over has been told so, and what it wanted to checkpoint is: the controllers may
 * have it. */
static void release_if_drained(struct core *core, struct core_lease *lease)
{
    if (lease->phase == CORE_DRAINING && is_idle(lease) && !lease->to_rewind &&
        (!lease->owed || lease->told_last) && mark_compare(lease->wanted, lease->stored) <= 0) {
        lease->phase = CORE_RELEASED;
        core->released[core->release_count++ % CORE_RELEASES_KEPT] = lease->counter;
        core_answer(lease, mark_top(), STATUS_FENCED, "the shard's lease was released");
        core->sync_again = true;
    }
}

static bool is_over(const struct core *core, const struct core_lease *lease)
{
    bool known = lease->phase == CORE_LOST || lease->phase == CORE_FINISHED ||
                 (lease->phase == CORE_RELEASED && (lease->named || core->left) && !core->syncing);
    return known && is_idle(lease) && (!lease->owed || lease->closed);
}

/* What does not fit the phase any more. */
static void put_in_order(struct core *core, struct core_lease *lease)
{
    bool running = lease->phase == CORE_RUNNING;
    if ((!running || lease->restart) && lease->job != JOB_RECORDS) {
        core_drop_batches(core, lease);
    }
    if (lease->job != JOB_RECORDS || lease->undo.batches == 1) {
        core_drop_excess(core, lease);
    }
    if (running && lease->to_store_start && !lease->reopen && lease->reader == READER_OPEN) {
        lease->to_store_start = false;
        core_want(lease, lease->start, 0);
    }
    if (running && lease->restart && lease->job == JOB_NONE && !lease->sending &&
        !lease->to_prepare && lease->reader == READER_NONE &&
        mark_compare(lease->wanted, lease->stored) <= 0) {
        begin_again(lease);
    }
    release_if_drained(core, lease);
}

static bool lease_next(struct core *core, struct core_lease *lease, uint64_t now,
                       struct core_effect *out)
{
    *out = (struct core_effect){.lease = lease};
    put_in_order(core, lease);
    if (!list_empty(&lease->answered)) {
        out->kind = EFFECT_ANSWER;
        out->request = CONTAINER_OF(list_pop(&lease->answered), struct core_request, node);
        return true;
    }
    if (!list_empty(&lease->dropped)) {
        out->kind = EFFECT_DROP;
        out->batch = CONTAINER_OF(list_pop(&lease->dropped), struct core_batch, node);
        return true;
    }
    if (lease->phase != CORE_RUNNING && !lease->is_withdrawn) {
        lease->is_withdrawn = true;
        out->kind = EFFECT_WITHDRAW;
        return true;
    }
    if (core_next_job(core, lease, false, now, out)) {
        return true;
    }
    if (core_next_checkpoint(lease, now)) {
        out->kind = EFFECT_CHECKPOINT;
        return true;
    }
    if (core_next_read(core, lease, now, out)) {
        return true;
    }
    if (lease->reader == READER_OPEN && core_next_job(core, lease, true, now, out)) {
        return true;
    }
    if (is_over(core, lease)) {
        list_remove(&lease->node);
        idmap_remove(&core->by_shard, &lease->by_shard);
        idmap_remove(&core->by_counter, &lease->by_counter);
        core->lease_count--;
        core_end_loan(core, lease);
        core->sync_again = true; /* its next tenure may have been refused */
        out->kind = EFFECT_FREE;
        return true;
    }
    return false;
}

/* Each sync lists all leases: with thousands of them not after every one that comes or goes. */
uint64_t core_sync_pause_ms(const struct core *core)
{
    return core->sync_sent_ms == 0 ? 0 : core->lease_count / 100;
}

static bool sync_is_due(const struct core *core, uint64_t now)
{
    if (core->syncing || core->left) {
        return false;
    }
    if (core->failed != STATUS_OK) {
        return core->must_leave && list_empty(&core->leases);
    }
    return now >= core->sync_at_ms || (core->sync_again && core->sync_failures == 0 &&
                                       now >= core->sync_sent_ms + core_sync_pause_ms(core));
}

/* Everything is handed over, or its time is up: only the word of it is missing. What is handed over
 * stays so, and goes to the end: the first that is not is found at once the next time. */
static bool may_leave(struct core *core, uint64_t now)
{
    if (now >= core->stop_by_ms) {
        return true;
    }
    for (uint32_t left = core->lease_count; left > 0; left--) {
        struct core_lease *lease = CONTAINER_OF(core->leases.next, struct core_lease, node);
        if (lease->phase != CORE_RELEASED || (lease->owed && !lease->closed) ||
            lease->job != JOB_NONE) {
            return false;
        }
        list_remove(&lease->node);
        list_push(&core->leases, &lease->node);
    }
    return true;
}

static uint64_t sooner(uint64_t at, uint64_t other, uint64_t now)
{
    return other > now && other < at ? other : at;
}

/* It has nothing to do now; when it has, if nothing comes in. */
static void note_due(struct core *core, const struct core_lease *lease, uint64_t now)
{
    bool wants = !lease->sending && mark_compare(lease->wanted, lease->stored) > 0;
    core->due_ms = wants ? sooner(core->due_ms, lease->due_ms, now) : core->due_ms;
    core->due_ms = sooner(core->due_ms, core_gathers_until(core, lease), now);
    if (lease->to_rewind) {
        core->due_ms = sooner(core->due_ms, lease->rewind_due_ms, now);
    }
    if (lease->to_store_origin) {
        core->due_ms = sooner(core->due_ms, lease->origin_due_ms, now);
    }
    if (lease->reader == READER_NONE) {
        core->due_ms = sooner(core->due_ms, lease->opened_due_ms, now);
    }
}

bool core_next(struct core *core, uint64_t now, struct core_effect *out)
{
    while (!list_empty(&core->dirty)) {
        struct core_lease *lease = CONTAINER_OF(core->dirty.next, struct core_lease, dirty);
        if (lease_next(core, lease, now, out)) {
            if (out->kind == EFFECT_FREE) {
                list_remove(&lease->dirty);
            }
            return true;
        }
        note_due(core, lease, now);
        if (!list_empty(&lease->dirty) && core->dirty.next == &lease->dirty) {
            list_remove(&lease->dirty);
        }
    }
    *out = (struct core_effect){0};
    if (core->stopping && !core->leaving && may_leave(core, now)) {
        core->leaving = true;
        core->sync_again = true;
    }
    if (sync_is_due(core, now)) {
        out->kind = EFFECT_SYNC;
        return true;
    }
    bool over = core->left || core->failed != STATUS_OK;
    if (over && !core->syncing && !core->stopped && list_empty(&core->leases)) {
        core->stopped = true;
        out->kind = EFFECT_STOPPED;
        return true;
    }
    return false;
}

/* All leases are looked at then: with thousands of them not for each alone. */
static uint64_t next_look(const struct core *core)
{
    uint64_t step = core->lease_count / 64;
    return step < 2 || core->due_ms == UINT64_MAX ? core->due_ms
                                                  : (core->due_ms + step - 1) / step * step;
}

uint64_t core_next_ms(const struct core *core, uint64_t now)
{
    uint64_t at = UINT64_MAX;
    if (core->stopped) {
        return at;
    }
    if (!core->syncing && !core->left && core->failed == STATUS_OK) {
        at = core->sync_at_ms > now ? core->sync_at_ms : now;
        if (core->sync_again && core->sync_failures == 0) {
            at = sooner(at, core->sync_sent_ms + core_sync_pause_ms(core), now);
        }
    }
    if (core->stopping && !core->leaving) {
        at = sooner(at, core->stop_by_ms, now);
    }
    uint64_t look = next_look(core);
    return look < at ? (look > now ? look : now) : at;
}

void core_tick(struct core *core, uint64_t now)
{
    if (next_look(core) > now) {
        return; /* it was for a sync, or for the end */
    }
    core->due_ms = UINT64_MAX;
    LIST_FOR_EACH (node, &core->leases) {
        struct core_lease *lease = CONTAINER_OF(node, struct core_lease, node);
        core_measure(lease, now);
        core_touch(core, lease);
    }
}
