#include "apps/delivery/function/messages.h"

#include <stdio.h>
#include <string.h>

#include "apps/delivery/record/failure.h"
#include "apps/delivery/record/reason.h"
#include "apps/rejected/rejected.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "client/queue/on_behalf.h"

enum {
    SETTLE_CALL_MS = 10000,
    RENEW_CALL_MS = 2000,
    STORED_WAIT_MS = 1000,
    OUTAGE_MIN_MS = 1000,
    OUTAGE_MAX_MS = 30000,
    OUTAGE_AGE_PARTS = 2,
    OUTAGE_SPLIT_MS = 5000, /* from this pause on, a batch comes back in halves */
    SUSPECT_KEPT_MS = 4 * INVOCATION_GRACE_MS, /* at least */
    RETRY_AFTER_MAX_MS = 600000,
};

/* ---- invocations ---- */

/* The attempt takes the longest history among its messages. */
static void recall_suspects(struct suspects *suspects, const struct function_call *call,
                            struct attempt *attempt)
{
    uint64_t earliest_ms = UINT64_MAX;
    (void)pthread_mutex_lock(&suspects->lock);
    for (size_t i = 0; i < call->event->count; i++) {
        uint64_t hash = hash_name(bytes_of_string(call->ids[i]));
        const struct suspect *suspect = &suspects->items[hash % MESSAGES_SUSPECTS];
        if (suspect->hash != hash) {
            continue;
        }
        attempt->declines = (uint32_t)max_u64(attempt->declines, suspect->declines);
        if (suspect->uncertain_since_ms != 0) {
            earliest_ms = min_u64(earliest_ms, suspect->uncertain_since_ms);
        }
    }
    (void)pthread_mutex_unlock(&suspects->lock);
    attempt->uncertain_since_ms = earliest_ms == UINT64_MAX ? 0 : earliest_ms;
}

static void note_suspects(struct suspects *suspects, const struct function_call *call,
                          const struct attempt *attempt)
{
    bool is_uncertain = call->result == INVOCATION_UNCERTAIN;
    bool blocks_group =
        attempt->declines > 0 && weir_queue_kind_of(call->spec->source) == WEIR_QUEUE_FIFO;
    (void)pthread_mutex_lock(&suspects->lock);
    for (size_t i = 0; (is_uncertain || blocks_group) && i < call->event->count; i++) {
        uint64_t hash = hash_name(bytes_of_string(call->ids[i]));
        struct suspect *suspect = &suspects->items[hash % MESSAGES_SUSPECTS];
        if (suspect->hash != hash) {
            if (suspect->noted_ms != 0 &&
                suspect->noted_ms + SUSPECT_KEPT_MS >= attempt->started_ms) {
                continue;
            }
            *suspect = (struct suspect){.hash = hash};
        }
        suspect->noted_ms = attempt->started_ms;
        suspect->declines = blocks_group ? invocation_count_declines(suspect->declines,
                                                                     call->result, attempt->is_up)
                                         : 0;
        if (is_uncertain && suspect->uncertain_since_ms == 0) {
            suspect->uncertain_since_ms = attempt->started_ms;
        }
    }
    (void)pthread_mutex_unlock(&suspects->lock);
}

/* Returns whether it has used an attempt. */
static bool call_function(struct message_batch *batch, struct sink *sink,
                          struct function_call *call)
{
    struct delivery *delivery = batch->delivery;
    struct place *place = place_find_bound(delivery->worker, false, call->spec->target,
                                           call->spec->function_name, &batch->error);
    if (place == NULL) {
        return false;
    }
    struct attempt attempt = {.delivery = delivery};
    recall_suspects(batch->suspects, call, &attempt);
    attempt_begin(&attempt, sink, &place->target, call->spec);
    struct error error = {0};
    enum status status = sink_invoke(sink, &place->target, call, &error);
    place_drop(place);
    trial_note_response(delivery, sink, false);
    batch->retry_after_ms = min_u64(sink_retry_after_ms(sink), RETRY_AFTER_MAX_MS);
    bool counts = attempt_end(&attempt, call->result) ||
                  (call->result == INVOCATION_UNAVAILABLE &&
                   delivery_is_bad_record(delivery, call->ids[0]) && call->event->count == 1);
    note_suspects(batch->suspects, call, &attempt);
    bool is_held = !counts && invocation_is_held(attempt.declines, call->result);
    if (status == STATUS_OK) {
        delivery->objects++;
    } else if (status == STATUS_TOO_LARGE && call->event->count > 1) {
        batch->event_max = call->event->count / 2;
    } else if (is_held && call->event->count > 1) {
        batch->event_max = 1; /* to find the message that holds up its group */
    } else if (is_held) {
        batch->holds_group = true;
        attempt_explain_hold(delivery, call->ids[0], "message group", &batch->error);
    } else {
        batch->error = error;
    }
    return counts;
}

/* In a FIFO queue nothing after a failed message of its group counts as processed. */
static bool follows_failure(const struct message_batch *batch, size_t index)
{
    const struct weir_queue_message *messages = batch->received->messages;
    bool may_follow =
        batch->failure_count > 0 && weir_queue_kind_of(batch->plan->spec.source) == WEIR_QUEUE_FIFO;
    for (size_t i = index; may_follow && i > 0; i--) {
        if (batch->fates[i - 1] == FATE_FAILED &&
            strcmp(messages[i - 1].group, messages[index].group) == 0) {
            return true;
        }
    }
    return false;
}

/* A message that an operator has rejected is sent alone, so that no other uses an attempt. */
static bool may_share_event(const struct message_batch *batch, const char *first, const char *id)
{
    return !delivery_is_bad_record(batch->delivery, first) &&
           !delivery_is_bad_record(batch->delivery, id);
}

/* One invocation with the messages from `next` on that fit. Returns where the next one starts. */
static size_t invoke_from(struct message_batch *batch, struct sink *sink, size_t next,
                          const atomic_bool *is_aborted)
{
    const struct spec *spec = &batch->plan->spec;
    AUTO(event_release) struct lambda_event event = {.source_arn = spec->arn};
    const char *ids[WEIR_QUEUE_BATCH_MAX];
    size_t indices[WEIR_QUEUE_BATCH_MAX], count = 0;
    bool failed[WEIR_QUEUE_BATCH_MAX] = {false};
    for (; next < batch->received->count && count < batch->event_max; next++) {
        const struct weir_queue_message *message = &batch->received->messages[next];
        if (batch->fates[next] == FATE_SPENT) {
            continue;
        }
        if (!plan_wants_message(batch->plan, message)) {
            batch->fates[next] = FATE_FILTERED;
        } else if (follows_failure(batch, next)) {
            continue;
        } else if ((count == 0 || may_share_event(batch, ids[0], message->id)) &&
                   event_add_message(&event, message, weir_queue_trace_header(message))) {
            ids[count] = message->id;
            indices[count++] = next;
        } else {
            break;
        }
    }
    struct function_call call = {.spec = spec, .event = &event, .ids = ids, .failed = failed};
    bool is_untried = count > 0 && !call_function(batch, sink, &call);
    if (count > batch->event_max) {
        return indices[0]; /* again, in smaller events */
    }
    /* After an abort the function may still be at work, so its messages wait like failed ones. */
    batch->is_outage = is_untried && !(*is_aborted && call.result == INVOCATION_UNCERTAIN);
    for (size_t i = 0; i < count && !batch->is_outage; i++) {
        if (call.result != INVOCATION_SUCCEEDED || failed[i]) {
            batch->fates[indices[i]] = FATE_FAILED;
            batch->failure_count++;
        } else if (!follows_failure(batch, indices[i])) {
            batch->fates[indices[i]] = FATE_PROCESSED;
        }
    }
    return next;
}

static void remember_failure(const struct message_batch *batch)
{
    (void)pthread_mutex_lock(&batch->suspects->lock);
    (void)snprintf(batch->suspects->last_failure, FLOW_REASON_BYTES, "%s",
                   batch->error.text[0] != '\0' ? batch->error.text : LISTED_AS_FAILED);
    (void)pthread_mutex_unlock(&batch->suspects->lock);
}

static void recall_failure(const struct message_batch *batch, char out[FLOW_REASON_BYTES])
{
    (void)pthread_mutex_lock(&batch->suspects->lock);
    const char *last = batch->suspects->last_failure;
    (void)snprintf(out, FLOW_REASON_BYTES, "%s",
                   last[0] != '\0' ? last : "the message was not deleted in its last receive");
    (void)pthread_mutex_unlock(&batch->suspects->lock);
}

/* Spent messages stay in their queue until they are kept. Before an upgrade is finished, the dead-letter
 * queue is their only place. */
static void keep_spent(struct message_batch *batch)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__RejectedRecord *records[WEIR_QUEUE_BATCH_MAX];
    struct rejected_batch spent = {.owner = batch->delivery->id,
                                   .source = batch->plan->spec.source,
                                   .is_queue = true,
                                   .records = records};
    struct weir_error why = {.text = "out of memory"};
    char reason[FLOW_REASON_BYTES];
    recall_failure(batch, reason);
    reason_reveal(reason);
    for (size_t i = 0; i < batch->received->count; i++) {
        Weir__RejectedRecord *record =
            batch->fates[i] == FATE_SPENT
                ? rejected_of_message(&batch->received->messages[i], &arena)
                : NULL;
        if (record != NULL) {
            record->code = (char *)(uintptr_t)FUNCTION_ERROR;
            record->reason = reason;
            record->version = batch->plan->version;
            records[spent.count++] = record;
        }
    }
    enum weir_status status =
        arena.failed ? WEIR_NO_MEMORY
                     : rejected_keep(batch->delivery->worker->client, &spent, SETTLE_CALL_MS, &why);
    if (status == WEIR_OK || status == WEIR_UNSUPPORTED) {
        return;
    }
    (void)error_set(&batch->error, (enum status)status, "cannot keep a rejected message: %s",
                    why.text);
    batch->is_outage = true;
    batch->spent_count = 0;
    for (size_t i = 0; i < batch->received->count; i++) {
        batch->fates[i] = batch->fates[i] == FATE_SPENT ? FATE_UNTRIED : batch->fates[i];
    }
}

/* Returns the ticket. */
static uint64_t send_outcomes(const struct message_batch *batch)
{
    Weir__FlowIncrement increment = increment_of(batch->delivery->id);
    for (size_t i = 0; i < batch->received->count; i++) {
        increment.delivered += batch->fates[i] == FATE_PROCESSED;
        increment.delivered_bytes +=
            batch->fates[i] == FATE_PROCESSED ? batch->received->messages[i].body_size : 0;
        increment.filtered += batch->fates[i] == FATE_FILTERED;
    }
    char reason[FLOW_REASON_BYTES];
    recall_failure(batch, reason);
    reason[reason_public_size(reason)] = '\0';
    increment_add(&increment, OUTCOME_REJECTED, batch->spent_count, reason);
    return worker_count_as(batch->delivery->worker->process, &increment, COUNT_URGENT);
}

/* A message leaves its queue only when its count is stored. Otherwise it is released, because
 * another worker may have taken over, and a FIFO group waits for it. */
void messages_count(struct message_batch *batch, const atomic_bool *is_aborted)
{
    struct worker_process *process = batch->delivery->worker->process;
    uint64_t ticket = send_outcomes(batch);
    uint64_t until_ms = clock_steady_ms() + MESSAGES_HELD_MS;
    bool is_stored;
    do {
        is_stored = worker_count_wait(process, ticket, STORED_WAIT_MS);
    } while (!is_stored && !*is_aborted && clock_steady_ms() < until_ms);
    batch->is_cut_off = !is_stored;
    if (!is_stored && !*is_aborted) {
        (void)error_set(&batch->error, STATUS_UNAVAILABLE, "no controller stores its counts");
    }
    for (size_t i = 0; !is_stored && i < batch->received->count; i++) {
        if (batch->fates[i] != FATE_FAILED) {
            batch->fates[i] = FATE_UNTRIED;
        }
    }
}

void messages_invoke(struct message_batch *batch, struct sink *sink, const atomic_bool *is_aborted)
{
    for (size_t i = 0; i < batch->received->count; i++) {
        if (batch->received->messages[i].receive_count == 0) {
            batch->fates[i] = FATE_SPENT;
            batch->spent_count++;
        }
    }
    if (batch->spent_count > 0) {
        keep_spent(batch);
    }
    batch->event_max = batch->plan->spec.batch;
    for (size_t next = 0; next < batch->received->count && !batch->is_outage && !*is_aborted;) {
        next = invoke_from(batch, sink, next, is_aborted);
    }
    if (batch->failure_count > 0) {
        remember_failure(batch);
    }
}

/* ---- calls to the queue ---- */

/* The handler may delete or release a message itself. */
static bool is_settled(enum weir_status status)
{
    return status == WEIR_OK || status == WEIR_NOT_FOUND || status == WEIR_EXPIRED;
}

/* During an outage they make way for the others, in case only they are turned away. */
static struct queue_hiding hiding_for(const struct message_batch *batch, enum message_fate fate)
{
    const struct spec *spec = &batch->plan->spec;
    struct queue_hiding hiding = {.held_ms = MESSAGES_HELD_MS, .is_untried = fate == FATE_UNTRIED};
    if (fate == FATE_SPENT) {
        hiding.is_untried = hiding.confirms = true;
    } else if (fate == FATE_FAILED) {
        hiding.visibility_ms = (uint32_t)spec->retry_delay_ms;
        hiding.elapsed_ms =
            spec->has_mapping ? (uint32_t)(clock_steady_ms() - batch->received_ms + 1) : 0;
    } else if (batch->is_outage) {
        uint64_t now_ms = clock_unix_ms();
        uint64_t age_ms = now_ms - min_u64(now_ms, batch->received->messages[0].sent_ms);
        uint64_t pause_ms = min_u64(OUTAGE_MIN_MS + age_ms / OUTAGE_AGE_PARTS, OUTAGE_MAX_MS);
        hiding.visibility_ms = (uint32_t)max_u64(pause_ms, batch->retry_after_ms);
    }
    return hiding;
}

/* Entries fail singly. Returns the first failure. */
static enum weir_status delete_messages(const struct message_batch *batch,
                                        const struct weir_queue_receipts *receipts,
                                        struct weir_error *error)
{
    struct weir_queue_results *all = NULL;
    enum weir_status status =
        weir_queue_delete(batch->delivery->worker->client, receipts, SETTLE_CALL_MS, &all, error);
    if (status != WEIR_OK) {
        return status;
    }
    for (size_t i = 0; i < all->count; i++) {
        if (status == WEIR_OK && all->results[i].status != WEIR_OK) {
            status = all->results[i].status;
            (void)snprintf(error->text, sizeof(error->text), "%s", all->results[i].error);
        }
    }
    weir_queue_results_free(all);
    return status;
}

/* The function may turn a batch away for the sake of one message, so it must not stay together. */
static enum weir_status hide_messages(const struct message_batch *batch,
                                      struct weir_queue_receipts receipts, enum message_fate fate,
                                      struct weir_error *error)
{
    struct weir_client *client = batch->delivery->worker->client;
    struct queue_hiding hiding = hiding_for(batch, fate);
    size_t later =
        fate == FATE_UNTRIED && hiding.visibility_ms >= OUTAGE_SPLIT_MS ? receipts.count / 2 : 0;
    receipts.count -= later;
    enum weir_status status =
        queue_hide_on_behalf(client, &receipts, hiding, SETTLE_CALL_MS, error);
    if (later == 0 || !is_settled(status)) {
        return status;
    }
    receipts.handles += receipts.count;
    receipts.count = later;
    hiding.visibility_ms += OUTAGE_MIN_MS + (uint32_t)batch->plan->spec.interval_ms;
    return queue_hide_on_behalf(client, &receipts, hiding, SETTLE_CALL_MS, error);
}

static void settle_fate(struct message_batch *batch, enum message_fate fate)
{
    struct delivery *delivery = batch->delivery;
    struct worker *worker = delivery->worker;
    const char *handles[WEIR_QUEUE_BATCH_MAX];
    struct weir_queue_receipts receipts = {.queue = batch->plan->spec.source, .handles = handles};
    struct weir_error error;
    uint64_t bytes = 0;
    for (size_t i = 0; i < batch->received->count; i++) {
        if (batch->fates[i] == fate) {
            handles[receipts.count++] = batch->received->handles[i];
            bytes += batch->received->messages[i].body_size;
        }
    }
    if (receipts.count == 0) {
        return;
    }
    bool deletes = fate == FATE_PROCESSED || fate == FATE_FILTERED;
    enum weir_status status = deletes ? delete_messages(batch, &receipts, &error)
                                      : hide_messages(batch, receipts, fate, &error);
    if (status == WEIR_OK && deletes) {
        delivery->records += receipts.count;
        delivery->bytes += bytes;
        worker->records += receipts.count;
        worker->bytes += bytes;
    } else if (!is_settled(status) || (deletes && status == WEIR_EXPIRED)) {
        (void)error_set(&batch->error, (enum status)status, "%s", error.text);
    }
}

void messages_settle(struct message_batch *batch)
{
    settle_fate(batch, FATE_SPENT);
    settle_fate(batch, FATE_PROCESSED);
    settle_fate(batch, FATE_FILTERED);
    settle_fate(batch, FATE_UNTRIED);
    settle_fate(batch, FATE_FAILED);
}

bool messages_renew(const struct message_batch *batch)
{
    const struct weir_queue_receipts receipts = {.queue = batch->plan->spec.source,
                                                 .handles = batch->received->handles,
                                                 .count = batch->received->count};
    const struct queue_hiding hiding = {.held_ms = MESSAGES_HELD_MS,
                                        .visibility_ms = MESSAGES_HELD_MS};
    return is_settled(queue_hide_on_behalf(batch->delivery->worker->client, &receipts, hiding,
                                           RENEW_CALL_MS, NULL));
}
