#include "client/queue/worker_core.h"

#include <stdio.h>

#include "base/backoff.h"
#include "base/minmax.h"
#include "client/queue/mutant.h"

enum {
    PAUSE_MS = 1000,     /* after a failed receive */
    BUSY_WAIT_MS = 1000, /* until_empty: the wait of a receive while handlers run */
    PROMPT_ATTEMPTS = 3, /* without a retry delay; then the backoff begins */
    BACKOFF_FIRST_MS = 200,
    BACKOFF_MAX_MS = 30000,
};

void worker_core_init(struct worker_core *core, const struct weir_queue_worker_options *options,
                      bool is_fifo)
{
    *core = (struct worker_core){.options = *options,
                                 .wanted = options->limit == 0 ? UINT64_MAX : options->limit};
    held_init(&core->held, is_fifo);
}

void worker_core_stop(struct worker_core *core, const struct weir_error *why)
{
    core->is_stopping = true;
    if (why != NULL && core->fatal.status == WEIR_OK) {
        core->fatal = *why;
    }
}

bool worker_core_is_done(const struct worker_core *core)
{
    return (core->is_stopping || core->wanted == 0) && list_empty(&core->held.batches) &&
           (!core->is_receiving || MUTANT(STOP_FORGETS_RECEIVE)) &&
           core->receive_error.status == WEIR_OK && core->settle_error.status == WEIR_OK;
}

bool worker_core_take_error(struct worker_core *core, struct weir_error *out)
{
    struct weir_error *error =
        core->receive_error.status != WEIR_OK ? &core->receive_error : &core->settle_error;
    *out = *error;
    error->status = WEIR_OK;
    return out->status != WEIR_OK;
}

/* ---- handlers ---- */

struct held_message *worker_core_start(struct worker_core *core, uint64_t now_ms)
{
    return core->is_stopping && !MUTANT(START_AFTER_STOP) ? NULL : held_start(&core->held, now_ms);
}

void worker_core_finish(struct worker_core *core, struct held_message *message, bool succeeded)
{
    held_finish(&core->held, message, succeeded);
}

/* ---- receiving ---- */

/* After a third of the time that is left, so a quick handler needs none. */
static void plan_renewal(struct held_batch *batch, uint64_t now_ms)
{
    batch->renew_at_ms = now_ms + (max_u64(batch->hidden_until_ms, now_ms) - now_ms) / 3;
}

/* How many to ask for. As many as max_held may wait for their settlement besides. */
static uint64_t room(const struct worker_core *core)
{
    size_t most = core->options.max_held;
    if (core->is_stopping || core->is_receiving ||
        (held_count(&core->held, HELD_SUCCEEDED, HELD_FAILED) > most && !MUTANT(UNBOUNDED))) {
        return 0;
    }
    return min_u64(most - held_count(&core->held, HELD_BLOCKED, HELD_RUNNING), core->wanted);
}

bool worker_core_next_receive(struct worker_core *core, uint64_t now_ms,
                              struct weir_queue_receive_options *out)
{
    if (room(core) == 0 || now_ms < core->receive_at_ms) {
        return false;
    }
    bool is_idle = held_count(&core->held, HELD_BLOCKED, HELD_RUNNING) == 0;
    *out = (struct weir_queue_receive_options){
        .max_messages = (uint32_t)room(core),
        .visibility_ms = core->options.visibility_ms,
        .wait_ms = !core->options.until_empty ? WEIR_QUEUE_WAIT_MS_MAX
                   : is_idle                  ? 0
                                              : BUSY_WAIT_MS,
        .no_wait = true,
    };
    /* The wait counts against the time for which we know the messages to be hidden. */
    out->wait_ms = (uint32_t)min_u64(out->wait_ms, out->visibility_ms / 2);
    core->is_receiving = true;
    core->receive_is_final = core->options.until_empty && list_empty(&core->held.batches);
    return true;
}

void worker_core_received(struct worker_core *core, uint64_t now_ms, uint64_t sent_ms,
                          struct weir_queue_messages *messages)
{
    CHECK(core->is_receiving);
    core->is_receiving = false;
    /* The reply may have been on its way for any time. */
    uint64_t hidden_ms = MUTANT(HIDDEN_FROM_REPLY) ? now_ms : sent_ms;
    if (messages->count == 0) {
        core->wanted = core->receive_is_final ? 0 : core->wanted;
        weir_queue_messages_free(messages);
    } else if (held_add(&core->held, messages, hidden_ms + core->options.visibility_ms)) {
        core->wanted -= messages->count;
        plan_renewal(CONTAINER_OF(core->held.batches.prev, struct held_batch, node), now_ms);
    } else {
        worker_core_stop(core, &(struct weir_error){WEIR_NO_MEMORY, "out of memory"});
        weir_queue_messages_free(messages);
    }
}

void worker_core_receive_failed(struct worker_core *core, uint64_t now_ms,
                                const struct call_failure *failure)
{
    CHECK(core->is_receiving);
    core->is_receiving = false;
    core->receive_at_ms = now_ms + PAUSE_MS;
    bool may_pass = failure->is_transient || failure->error.status == WEIR_LIMIT;
    if (!may_pass || (core->options.until_empty && !core->is_stopping)) {
        worker_core_stop(core, &failure->error);
    } else if (failure->error.status != WEIR_CANCELLED && !MUTANT(SILENT_FAILURE)) {
        core->receive_error = failure->error;
    }
}

/* ---- settling ---- */

static void add(struct settlement *settlement, struct held_message *message, uint32_t visibility_ms)
{
    settlement->messages[settlement->count] = message;
    settlement->visibility_ms[settlement->count++] = visibility_ms;
}

static uint64_t first_renewal_ms(const struct worker_core *core)
{
    uint64_t at_ms = UINT64_MAX;
    LIST_FOR_EACH (node, &core->held.batches) {
        at_ms = min_u64(at_ms, CONTAINER_OF(node, struct held_batch, node)->renew_at_ms);
    }
    return MUTANT(NO_RENEWAL) ? UINT64_MAX : at_ms;
}

/* The batches that are due, and with them those that nearly are. */
static void collect_renewals(struct worker_core *core, uint64_t now_ms)
{
    struct settlement *settlement = &core->settlement;
    uint32_t visibility_ms = core->options.visibility_ms;
    if (now_ms < first_renewal_ms(core)) {
        return;
    }
    LIST_FOR_EACH (node, &core->held.batches) {
        struct held_batch *batch = CONTAINER_OF(node, struct held_batch, node);
        size_t before = settlement->count;
        if (batch->renew_at_ms > now_ms + visibility_ms / 6 ||
            before + batch->left > WEIR_QUEUE_BATCH_MAX) {
            continue;
        }
        for (size_t i = 0; i < batch->messages->count; i++) {
            if (batch->items[i].state != HELD_REMOVED && !batch->items[i].is_lost) {
                add(settlement, &batch->items[i], visibility_ms);
            }
        }
        if (settlement->count == before) { /* none of them will start, or can be renewed */
            batch->renew_at_ms = UINT64_MAX;
        }
    }
}

/* With until_empty, a backoff would end the worker before the retry. */
static uint32_t retry_delay_ms(const struct worker_core *core, uint32_t attempts)
{
    if (core->options.retry_delay_ms > 0 || core->options.until_empty ||
        attempts < PROMPT_ATTEMPTS || MUTANT(NO_BACKOFF)) {
        return core->options.retry_delay_ms;
    }
    return (uint32_t)backoff_ms(BACKOFF_FIRST_MS, BACKOFF_MAX_MS, attempts - PROMPT_ATTEMPTS);
}

static void collect_finished(struct worker_core *core, enum held_state state)
{
    LIST_FOR_EACH (node, &core->held.lists[state]) {
        struct held_message *message = CONTAINER_OF(node, struct held_message, node);
        if (core->settlement.count == WEIR_QUEUE_BATCH_MAX) {
            return;
        }
        /* A failed message blocks its FIFO group until those behind it are released. */
        if (state != HELD_FAILED) {
            add(&core->settlement, message, 0);
        } else if (message->successor == NULL || message->successor->state == HELD_REMOVED) {
            add(&core->settlement, message, retry_delay_ms(core, message->message->receive_count));
        }
    }
}

/* The kinds take turns, so that slow calls of one do not starve another. */
const struct settlement *worker_core_next_settlement(struct worker_core *core, uint64_t now_ms)
{
    static const enum held_state states[] = {[SETTLE_DELETE] = HELD_SUCCEEDED,
                                             [SETTLE_RETURN] = HELD_SKIPPED,
                                             [SETTLE_RETRY] = HELD_FAILED};
    struct settlement *settlement = &core->settlement;
    if (settlement->count > 0) {
        return NULL;
    }
    if (core->is_stopping) {
        held_skip_ready(&core->held);
    }
    for (int i = 0; i < SETTLE_KINDS && settlement->count == 0; i++) {
        settlement->kind = (settlement->kind + 1) % SETTLE_KINDS;
        if (settlement->kind == SETTLE_RENEW) {
            collect_renewals(core, now_ms);
        } else {
            collect_finished(core, states[settlement->kind]);
        }
    }
    if (settlement->kind == SETTLE_RETURN && (MUTANT(DELETE_UNTRIED) || MUTANT(UNTRIED_COUNTS))) {
        settlement->kind = MUTANT(DELETE_UNTRIED) ? SETTLE_DELETE : SETTLE_RETRY;
    }
    settlement->sent_ms = now_ms;
    return settlement->count > 0 ? settlement : NULL;
}

/* One error for all messages of the call that we have lost. */
static void note_losses(struct worker_core *core, const struct weir_queue_result *results)
{
    const struct settlement *settlement = &core->settlement;
    size_t count = 0, first = 0;
    for (size_t i = 0; i < settlement->count; i++) {
        struct held_message *message = settlement->messages[i];
        if (results[i].status != WEIR_OK && !message->is_lost) {
            first = count++ == 0 ? i : first;
            message->is_lost = true;
            held_skip_from(&core->held, message);
        }
    }
    if (count > 0 && !MUTANT(SILENT_LOSS)) {
        char more[40] = "";
        if (count > 1) {
            (void)snprintf(more, sizeof(more), " and %zu more", count - 1);
        }
        core->settle_error.status = results[first].status;
        (void)snprintf(core->settle_error.text, sizeof(core->settle_error.text), "message %s%s: %s",
                       settlement->messages[first]->message->id, more, results[first].error);
    }
}

void worker_core_settled(struct worker_core *core, uint64_t now_ms,
                         const struct weir_queue_result *results)
{
    struct settlement *settlement = &core->settlement;
    uint64_t hidden_until_ms = settlement->sent_ms + core->options.visibility_ms;
    CHECK(settlement->count > 0);
    if (settlement->kind == SETTLE_RENEW && now_ms >= hidden_until_ms) {
        core->settle_error = (struct weir_error){
            WEIR_TIMEOUT, "renewing the messages took longer than their visibility timeout"};
    }
    note_losses(core, results);
    for (size_t i = 0; i < settlement->count; i++) {
        if (settlement->kind == SETTLE_RENEW) {
            settlement->messages[i]->batch->hidden_until_ms = hidden_until_ms;
            plan_renewal(settlement->messages[i]->batch, now_ms);
        } else {
            weir_queue_messages_free(held_remove(&core->held, settlement->messages[i]));
        }
    }
    settlement->count = 0;
}

/* The call is repeated, unless the worker is meant to end: that must not wait for an outage. */
void worker_core_settle_failed(struct worker_core *core, const struct call_failure *failure)
{
    struct settlement *settlement = &core->settlement;
    CHECK(settlement->count > 0);
    if (failure->is_transient) {
        core->settle_error = failure->error;
    } else {
        worker_core_stop(core, &failure->error);
    }
    bool gives_up = core->is_stopping || core->options.until_empty || core->wanted == 0;
    for (size_t i = 0; gives_up && i < settlement->count; i++) {
        struct held_message *message = settlement->messages[i];
        if (settlement->kind == SETTLE_RENEW) {
            message->is_lost |= !failure->is_transient;
            held_skip_from(&core->held, message);
            continue;
        }
        if (!MUTANT(DELETE_OVERTAKES)) {
            held_keep_successors(&core->held, message);
        }
        weir_queue_messages_free(held_remove(&core->held, message));
    }
    settlement->count = 0;
}

uint64_t worker_core_wake_ms(const struct worker_core *core)
{
    return min_u64(room(core) > 0 ? core->receive_at_ms : UINT64_MAX,
                   core->settlement.count == 0 ? first_renewal_ms(core) : UINT64_MAX);
}
