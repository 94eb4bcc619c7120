/* The core's side of the controllers: renewals, and checkpoints. */
#include <string.h>

#include "base/backoff.h"
#include "client/consumer/core_internal.h"

/* The consumers of a process call at the same moments: one write and one read then carry hundreds of
 * calls. */
enum { TOGETHER_MS = 250 };

/* ---- syncs ---- */

bool core_holds(const struct core_lease *lease)
{
    return lease->phase == CORE_RUNNING || lease->phase == CORE_DRAINING;
}

void core_sync_sent(struct core *core, uint64_t now)
{
    core->syncing = true;
    core->sync_again = false;
    core->must_leave = false;
    core->leave_sent = core->leaving;
    core->sync_sent_ms = now;
    if (core->leaving) {
        core->sure_until_ms = 0; /* this call frees the leases */
    }
    LIST_FOR_EACH (node, &core->leases) {
        struct core_lease *lease = CONTAINER_OF(node, struct core_lease, node);
        lease->is_listed = true;
        lease->named |= lease->phase == CORE_RELEASED;
        core_measure(lease, now);
    }
}

/* A failover can lose a release that was answered, and the next controller then assigns the same
 * counter. A delayed copy of the release would end that lease without a handoff. */
static bool was_released(const struct core *core, uint64_t counter)
{
    for (size_t i = 0; i < core->release_count && i < CORE_RELEASES_KEPT; i++) {
        if (core->released[i] == counter) {
            return true;
        }
    }
    return false;
}

bool core_assigned(struct core *core, struct core_lease *lease, uint64_t shard, uint64_t counter,
                   struct mark checkpoint, uint64_t now)
{
    if (core->stopping || core->failed != STATUS_OK) {
        return false;
    }
    if (idmap_find(&core->by_shard, shard) != NULL) {
        return false;
    }
    *lease =
        (struct core_lease){.by_shard.key = shard,
                            .by_counter.key = counter,
                            .shard = shard,
                            .counter = counter,
                            .phase = was_released(core, counter) ? CORE_RELEASED : CORE_RUNNING,
                            .stored = checkpoint,
                            .delivered = checkpoint,
                            .wanted = checkpoint,
                            .start = checkpoint,
                            .from = checkpoint,
                            .tip = UINT64_MAX,
                            .checkpointed_ms = now,
                            .rate_ms = now};
    list_init(&lease->dirty);
    list_init(&lease->batches);
    list_init(&lease->dropped);
    list_init(&lease->requests);
    list_init(&lease->answered);
    list_push(&core->leases, &lease->node);
    idmap_insert(&core->by_shard, &lease->by_shard);
    idmap_insert(&core->by_counter, &lease->by_counter);
    core->lease_count++;
    core->sync_again = true; /* to say that it has come */
    core_touch(core, lease);
    return true;
}

void core_assigned_pending(struct core_lease *lease, struct mark pending, struct bytes note)
{
    lease->pending = pending;
    lease->pending_note.size = (uint16_t)(note.size <= CORE_NOTE_BYTES ? note.size : 0);
    if (lease->pending_note.size > 0) {
        memcpy(lease->pending_note.data, note.data, note.size);
    }
    lease->has_pending = mark_compare(pending, lease->stored) > 0;
}

void core_assigned_start(struct core_lease *lease, struct mark origin, uint32_t gaps,
                         uint64_t begins_ms)
{
    if (lease->stored.kind == MARK_OLDEST) {
        lease->origin = lease->from = origin;
    }
    lease->origin_gaps = lease->gaps = gaps;
    lease->opened_due_ms = begins_ms;
}

static struct core_lease *find_counter(struct core *core, uint64_t counter)
{
    struct idmap_node *node = idmap_find(&core->by_counter, counter);
    return node == NULL ? NULL : CONTAINER_OF(node, struct core_lease, by_counter);
}

void core_lost(struct core *core, uint64_t counter)
{
    struct core_lease *lease = find_counter(core, counter);
    if (lease != NULL && lease->phase != CORE_RELEASED) {
        core_lose(core, lease);
    }
}

void core_hand_over(struct core *core, uint64_t counter, uint64_t within_ms, uint64_t now)
{
    struct core_lease *lease = find_counter(core, counter);
    if (lease != NULL) {
        lease->revoked_ms = core->sync_sent_ms + within_ms;
        core_drain(core, lease, now);
    }
}

void core_synced(struct core *core, uint64_t now, uint64_t term_ms, uint64_t next_ms)
{
    core->syncing = false;
    core->sync_failures = 0;
    core->joined = true;
    core->left = core->leave_sent;
    core->term_ms = term_ms;
    core->sure_until_ms = core->left ? 0 : core->sync_sent_ms + term_ms;
    core->sync_at_ms = core->sync_sent_ms + next_ms;
    if (next_ms >= 4 * TOGETHER_MS) {
        core->sync_at_ms -= core->sync_at_ms % TOGETHER_MS;
    }
    LIST_FOR_EACH (node, &core->leases) {
        struct core_lease *lease = CONTAINER_OF(node, struct core_lease, node);
        lease->is_confirmed = lease->is_listed;
        if (lease->revoked_ms < core->sync_sent_ms) {
            lease->revoked_ms = 0; /* the controllers have dropped their request */
        }
        if (core->left && lease->phase != CORE_RELEASED) {
            core_lose(core, lease); /* its time was up */
        }
    }
    (void)now;
    core_touch_all(core);
}

/* The controllers do not know us any more. */
static void expired(struct core *core, uint64_t now)
{
    core->joined = false;
    core->sure_until_ms = 0;
    core->left = core->stopping;
    core->sync_at_ms = now; /* joins again */
    LIST_FOR_EACH (node, &core->leases) {
        struct core_lease *lease = CONTAINER_OF(node, struct core_lease, node);
        if (lease->phase != CORE_RELEASED) {
            core_lose(core, lease);
        }
    }
}

static bool is_final(const struct core *core, enum status status)
{
    switch ((unsigned)status) {
    case STATUS_FENCED:
    case STATUS_INVALID:
    case STATUS_UNSUPPORTED:
    case STATUS_WRONG_CLUSTER:
    case STATUS_WRONG_IDENTITY:
    case STATUS_CLOSING:
        return true;
    case STATUS_NOT_FOUND:
        return !core->joined;
    case STATUS_LIMIT:
        return core->term_ms == 0;
    default:
        return false;
    }
}

/* Nobody may have heard what was released; or it does not matter any more. */
static void unname(struct core *core, bool say_it_again)
{
    LIST_FOR_EACH (node, &core->leases) {
        struct core_lease *lease = CONTAINER_OF(node, struct core_lease, node);
        lease->named = lease->phase == CORE_RELEASED && !say_it_again;
    }
}

void core_sync_failed(struct core *core, uint64_t now, enum status status, const char *text)
{
    core->syncing = false;
    unname(core, status != STATUS_EXPIRED && !(core->leaving && now >= core->stop_by_ms));
    if (status == STATUS_EXPIRED) {
        expired(core, now);
    } else if (status == STATUS_DENIED) {
        core_denied(core, text);
    } else if (is_final(core, status)) {
        core_fail(core, status, text);
    } else if (core->leaving && now >= core->stop_by_ms) {
        core->left = true; /* nobody heard it: they will notice */
        LIST_FOR_EACH (node, &core->leases) {
            struct core_lease *lease = CONTAINER_OF(node, struct core_lease, node);
            if (lease->phase != CORE_RELEASED) {
                core_lose(core, lease);
            }
        }
    } else {
        core->sync_at_ms = now + backoff_ms(RETRY_MIN_MS, SYNC_RETRY_MAX_MS, core->sync_failures++);
    }
    core_touch_all(core);
}

void core_stop(struct core *core, uint64_t now, uint64_t by_ms)
{
    if (!core->stopping) {
        core->stopping = true;
        core->stop_by_ms = by_ms;
        core->sync_again |= core->joined;
        LIST_FOR_EACH (node, &core->leases) {
            core_drain(core, CONTAINER_OF(node, struct core_lease, node), now);
        }
        if (!core->joined && !core->syncing) {
            core->leaving = core->left = true; /* it never came in: there is nobody to tell */
        }
    }
}

void core_fail(struct core *core, enum status status, const char *text)
{
    if (core->failed == STATUS_OK) {
        core->failed = status;
        core->failed_text = text;
        LIST_FOR_EACH (node, &core->leases) {
            struct core_lease *lease = CONTAINER_OF(node, struct core_lease, node);
            lease->named = true;
            core_lose(core, lease);
        }
        core_touch_all(core);
    }
}

void core_denied(struct core *core, const char *text)
{
    if (core->failed == STATUS_OK) {
        core_fail(core, STATUS_DENIED, text);
        core->must_leave = core->joined && !core->leave_sent;
        core->leaving = true;
    }
}

/* ---- checkpoints ---- */

static void answer(struct core_lease *lease, struct core_request *request, enum status status,
                   const char *text)
{
    request->status = status;
    request->text = text;
    list_push(&lease->answered, &request->node);
}

void core_answer(struct core_lease *lease, struct mark mark, enum status status, const char *text)
{
    bool all = mark.kind == MARK_END && mark.sub != 0;
    LIST_FOR_EACH_SAFE (node, &lease->requests) {
        struct core_request *request = CONTAINER_OF(node, struct core_request, node);
        if (all || (!request->prepare && mark_compare(request->mark, mark) <= 0)) {
            list_remove(&request->node);
            answer(lease, request, status, text);
        }
    }
}

void core_want(struct core_lease *lease, struct mark mark, uint64_t due)
{
    bool wanted = mark_compare(lease->wanted, lease->stored) > 0;
    if (mark_compare(mark, lease->wanted) > 0) {
        lease->wanted = mark;
    }
    if (!wanted || due < lease->due_ms) {
        lease->due_ms = due;
    }
}

/* Those who prepared `mark`. */
static void answer_prepared(struct core_lease *lease, struct mark mark, enum status status,
                            const char *text)
{
    LIST_FOR_EACH_SAFE (node, &lease->requests) {
        struct core_request *request = CONTAINER_OF(node, struct core_request, node);
        if (request->prepare && mark_compare(request->mark, mark) == 0) {
            list_remove(&request->node);
            answer(lease, request, status, text);
        }
    }
}

static const char nothing_left[] =
    "the shard's end is checkpointed: there is nothing left to prepare";

/* How far the caller may checkpoint. The shard may have begun again since the call. */
static struct mark seen_of(const struct core_lease *lease, const struct core_request *request)
{
    if (mark_compare(request->seen, lease->delivered) > 0) {
        return lease->stored;
    }
    return MUTANT_IS(CONSUMER_MUTANT_CHECKPOINTS_QUEUED) ? lease->delivered
                                                         : mark_max(request->seen, lease->stored);
}

/* The caller cannot tell whether a user record is the last of its aggregated record. */
static bool is_in_last_stored(const struct core_lease *lease, struct mark mark)
{
    return mark.kind == MARK_AT && mark.sub > 0 &&
           mark_compare(mark_at(mark.offset + 1, 0), lease->stored) == 0;
}

/* What is wrong with it; NULL: nothing. */
static const char *judge(const struct core *core, const struct core_lease *lease,
                         const struct core_request *request)
{
    struct mark most = request->commit ? lease->pending : seen_of(lease, request);
    if (request->prepare && lease->phase == CORE_FINISHED) {
        return nothing_left;
    }
    if (request->commit && !lease->prepared) {
        return "nothing is prepared that could be committed";
    }
    if (request->prepare && core->options.automatic) {
        return "a worker that checkpoints by itself would commit what is only prepared: set "
               "checkpoint_self";
    }
    if (mark_compare(request->mark, most) > 0) {
        return request->mark.kind == MARK_END
                   ? "the shard has not ended: its end can be checkpointed once `ended` was called"
                   : "a checkpoint cannot be beyond what the processor was given";
    }
    const struct mark least = request->advance ? request->done : request->mark;
    if (request->advance && mark_compare(request->done, request->mark) > 0) {
        return "what is prepared cannot be before what is checkpointed";
    }
    return mark_compare(least, lease->stored) < 0 ? "a checkpoint cannot go back" : NULL;
}

void core_checkpoint(struct core *core, struct core_lease *lease, struct core_request *request,
                     uint64_t now)
{
    if (request->commit && lease->has_pending && !lease->prepared &&
        lease->job == JOB_INITIALISED) {
        core_begin_at(core, lease, lease->pending); /* an earlier run has done what it prepared */
        lease->prepared = true;
    }
    if (request->commit) {
        request->mark = lease->pending;
    } else if (request->last) {
        request->mark = seen_of(lease, request);
    } else if (!request->prepare && (lease->is_sought || is_in_last_stored(lease, request->mark))) {
        request->mark = mark_max(request->mark, lease->stored);
    }
    const char *wrong = judge(core, lease, request);
    if (lease->phase == CORE_LOST || lease->phase == CORE_RELEASED) {
        answer(lease, request, STATUS_FENCED, "the lease of the shard is lost");
    } else if (lease->restart) {
        answer(lease, request, STATUS_CANCELLED,
               "the shard begins again at its checkpoint, after a failure");
    } else if (wrong != NULL) {
        answer(lease, request, STATUS_INVALID, wrong);
    } else if (request->prepare) {
        if (lease->to_prepare && mark_compare(request->mark, lease->preparing) != 0) {
            answer_prepared(lease, lease->preparing, STATUS_CANCELLED,
                            "another checkpoint was prepared meanwhile"); /* before it was sent */
        }
        list_push(&lease->requests, &request->node);
        lease->preparing = request->mark;
        lease->preparing_note = request->note;
        lease->to_prepare = true;
        lease->to_advance = request->advance;
        lease->done = request->done;
    } else if (mark_compare(request->mark, lease->stored) == 0) {
        answer(lease, request, STATUS_OK, "");
    } else {
        list_push(&lease->requests, &request->node);
        core_want(lease, request->mark, now);
    }
    core_touch(core, lease);
}

void core_rewind(struct core *core, struct core_lease *lease, uint64_t offset)
{
    struct mark done = lease->stored.kind == MARK_AT ? lease->stored : lease->origin;
    lease->rewind = done.offset < offset ? mark_at(done.offset, done.sub) : mark_at(offset, 0);
    lease->to_rewind = true;
    core_touch(core, lease);
}

bool core_next_checkpoint(struct core_lease *lease, uint64_t now)
{
    if (lease->sending || lease->phase > CORE_DRAINING ||
        (lease->to_rewind && now < lease->rewind_due_ms)) {
        return false;
    }
    if (lease->to_rewind) {
        lease->sending = lease->sending_rewind = true;
        lease->sending_origin = lease->sending_prepare = false;
        lease->sent = lease->rewind;
        return true;
    }
    bool wants = now >= lease->due_ms && mark_compare(lease->wanted, lease->stored) > 0;
    lease->sending_origin = lease->to_store_origin && now >= lease->origin_due_ms;
    if (lease->sending_origin) {
        lease->sending = true;
        lease->to_store_origin = lease->sending_prepare = false;
        lease->sent = lease->origin;
        return true;
    }
    if (!lease->to_prepare && !wants) {
        return false;
    }
    lease->sending = true;
    lease->sending_prepare = lease->to_prepare;
    lease->sending_advance = lease->to_prepare && lease->to_advance;
    lease->sent_done = lease->done;
    lease->sent_note = lease->preparing_note;
    lease->sent = lease->to_prepare ? lease->preparing : lease->wanted;
    lease->to_prepare = lease->to_advance = false;
    return true;
}

static const char *refusal(enum status status)
{
    return status == STATUS_UNCERTAIN
               ? "timed out waiting for the controllers; it may or may not be stored"
           : status == STATUS_UNAVAILABLE ? "no active controller answered in time"
                                          : status_text(status);
}

/* A pending one is not sent again by itself: who prepares waits for it. */
static void prepared(struct core_lease *lease, enum status status)
{
    if (status == STATUS_OK && lease->sending_advance) {
        lease->stored = lease->sent_done;
        core_answer(lease, lease->sent_done, STATUS_OK, "");
    }
    if (status == STATUS_OK) {
        lease->pending = lease->sent;
        lease->pending_note = lease->sent_note;
        lease->has_pending = mark_compare(lease->sent, lease->stored) > 0;
        lease->prepared = !lease->restart;
    }
    answer_prepared(lease, lease->sent, status, status == STATUS_OK ? "" : refusal(status));
}

static void stored(struct core *core, struct core_lease *lease)
{
    lease->stored = lease->sent;
    lease->has_pending = lease->prepared = false; /* the controllers have forgotten it */
    core_answer(lease, lease->sent, STATUS_OK, "");
    if (lease->sent.kind == MARK_END) {
        lease->phase = CORE_FINISHED;
        lease->to_prepare = false;
        core_answer(lease, mark_top(), STATUS_INVALID, nothing_left);
        core->sync_again = true;
    }
}

void core_checkpointed(struct core *core, struct core_lease *lease, enum status status,
                       uint64_t now)
{
    CHECK(lease->sending);
    lease->sending = false;
    core_touch(core, lease);
    if (lease->phase > CORE_DRAINING) {
        return; /* everybody who waited was told */
    }
    if (status == STATUS_FENCED || status == STATUS_EXPIRED ||
        (lease->sending_rewind && status == STATUS_OK)) {
        core_lose(core, lease);
        core->sync_again = true;
        return;
    }
    if (lease->sending_rewind) { /* the next owner may not be able to notice the rollback */
        lease->rewind_due_ms = now + CHECKPOINT_RETRY_MS;
        lease->to_prepare = false;
        core_answer(lease, mark_top(), STATUS_UNAVAILABLE,
                    "the shard was rolled back, and its checkpoint has not been moved back yet");
        return;
    }
    if (lease->sending_origin) { /* controllers of 1.0 answer INVALID */
        lease->to_store_origin =
            status != STATUS_OK && status != STATUS_INVALID && status != STATUS_DENIED;
        lease->origin_due_ms = now + CHECKPOINT_RETRY_MS;
        return;
    }
    if (lease->sending_prepare) {
        prepared(lease, status);
        return;
    }
    lease->checkpointed_ms = now;
    if (status == STATUS_OK) {
        stored(core, lease);
    } else {
        core_answer(lease, lease->sent, status, refusal(status));
        if (status == STATUS_INVALID) { /* it will never be taken */
            lease->wanted = lease->stored;
        } else {
            lease->due_ms = now + CHECKPOINT_RETRY_MS;
        }
    }
}
