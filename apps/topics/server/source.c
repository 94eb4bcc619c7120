/* A subscription in a shard. What the core wants sent becomes a `send`, which is signed, goes to its
 * protocol, then to the dead-letter queue if need be, and is reported back to the core. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/backoff.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "proto/schema/site_rules.h"

enum {
    /* An idle source is kept for the next message, with its endpoint or producer. */
    LINGER_MS = 2000,
    LINGER_STREAM_MS = 60000,
    LINGERING_MAX = 2048,
    PAUSE_MIN_MS = 20,
    PAUSED_BYTES_PER_MS = 128, /* a large batch is repeated less often */
};

static const char retention_ended[] = "the retention has ended";

static bool is_http(uint8_t protocol)
{
    return protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP ||
           protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTPS ||
           protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__LAMBDA;
}

bool source_is_obsolete(const struct source *source, const struct message *message)
{
    const struct version *newest = source->subscription->versions;
    bool has_left = newest->is_unsubscribed || source->subscription->topic->is_deleted;
    if (source->replay != 0) {
        return has_left || newest->replay != source->replay ||
               (message != NULL && message_remaining_ms(message) == 0);
    }
    return has_left && !source->core.is_ordered &&
           (message == NULL || message_type(message) != ENVELOPE_UNSUBSCRIBE_CONFIRMATION);
}

/* ---- sends ---- */

static void free_send(struct send *send)
{
    if (send->attempt != NULL) {
        send->cancel(send);
    }
    net_timer_stop(topics_of(send->source)->loop, &send->timer);
    list_remove(&send->node);
    list_remove(&send->waiting);
    copies_return(send);
    free(send->reason);
    free(send);
}

void send_finish(struct send *send)
{
    struct source *source = send->source;
    struct topics *topics = topics_of(source);
    fanout_done(&source->core, net_now_ms(topics->loop), send->entries[0].message->node.key,
                send->count, send->entries[0].outcome == SEND_DELIVERED);
    for (uint32_t i = 0; i < send->count; i++) {
        topics->stats.delivered += send->entries[i].outcome == SEND_DELIVERED;
        TALLY(send->entries[i].message, DELIVERED, send->entries[i].outcome == SEND_DELIVERED);
        if (send->entries[i].outcome == SEND_DELIVERED) {
            counts_add(send, i, OUTCOME_DELIVERED, NULL);
        }
        message_drop(send->entries[i].message);
    }
    free_send(send);
    source->used_ms = net_now_ms(topics->loop);
    source_discharge(source);
    source_wake(source);
}

void send_give_up(struct send *send, uint32_t index, const char *reason)
{
    if (message_type(send->entries[index].message) != ENVELOPE_NOTIFICATION) {
        return; /* nothing published is lost, and the subscription shows its last error */
    }
    struct topics *topics = topics_of(send->source);
    bool is_expired = send->entries[index].outcome == SEND_EXPIRED;
    topics->stats.expired += is_expired;
    topics->stats.dropped += !is_expired;
    TALLY(send->entries[index].message, FAILED, 1);
    counts_add(send, index, OUTCOME_GIVEN_UP, reason);
    feed_report_drop(send->source, reason);
    if (topics_may_log(topics)) {
        struct arns arns;
        subscription_arns(send->source->subscription, &arns);
        trace(is_expired ? TRACE_ERROR : TRACE_WARNING, "topics", "%sgave up message %s for %s: %s",
              is_expired ? "ALARM: " : "", message_id(send->entries[index].message),
              arns.subscription, reason);
    }
}

static bool takes_dead_letters(const struct send *send)
{
    return version_text(send->source->subscription->versions, TEXT_DEAD_LETTER_QUEUE)[0] != '\0' &&
           message_type(send->entries[0].message) == ENVELOPE_NOTIFICATION;
}

void send_settle(struct send *send)
{
    for (uint32_t i = 0; i < send->count; i++) {
        enum send_outcome outcome = send->entries[i].outcome;
        CHECK(outcome != SEND_OPEN);
        if (outcome != SEND_REJECTED && outcome != SEND_EXPIRED) {
            continue;
        }
        if (takes_dead_letters(send)) {
            to_dead_letter_queue(send);
            return;
        }
        const char *reason = send->reason != NULL ? send->reason : "it was rejected";
        send_give_up(send, i, outcome == SEND_EXPIRED ? retention_ended : reason);
    }
    send_finish(send);
}

static void count_failure(struct send *send, const char *reason)
{
    topics_of(send->source)->stats.failures++;
    feed_report(send->source, reason);
}

void send_reject(struct send *send, uint32_t index, const char *reason)
{
    count_failure(send, reason);
    send->entries[index].outcome = SEND_REJECTED;
    free(send->reason);
    send->reason = strdup(reason);
}

void send_failed(struct send *send, struct fanout_failure failure, const char *reason)
{
    struct source *source = send->source;
    struct message *message = send->entries[0].message;
    uint64_t now_ms = net_now_ms(topics_of(source)->loop);
    if (!takes_dead_letters(send) && !source->subscription->versions->drops_undelivered &&
        message_type(message) == ENVELOPE_NOTIFICATION) {
        failure.keep_until_ms = now_ms + message_remaining_ms(message) + 1;
    }
    if (!fanout_failed(&source->core, now_ms, message->node.key, failure)) {
        send_reject(send, 0, reason);
        send_settle(send);
        return;
    }
    count_failure(send, reason);
    free_send(send);
    message_drop(message);
    source_discharge(source);
    source_wake(source);
}

static void on_pause_over(struct net_timer *timer)
{
    send_resume(CONTAINER_OF(timer, struct send, timer));
}

void send_resume_after(struct send *send, uint64_t pause_ms)
{
    struct topics *topics = topics_of(send->source);
    topics_timer(topics, &send->timer, net_now_ms(topics->loop) + pause_ms, on_pause_over);
}

void send_later(struct send *send, const char *trouble)
{
    uint64_t pause_ms = TOPICS_RETRY_MS;
    CHECK(send->attempt == NULL);
    list_remove(&send->waiting);
    if (trouble != NULL) {
        count_failure(send, trouble);
        source_discharge(send->source);
    }
    if (send->copied > 0 && send->source->core.is_ordered) {
        pause_ms = backoff_ms(PAUSE_MIN_MS, pause_ms + send->copied / PAUSED_BYTES_PER_MS,
                              send->retries++);
    }
    copies_return(send);
    send_resume_after(send, pause_ms);
}

void send_resume(struct send *send)
{
    const struct source *source = send->source;
    bool has_open = false;
    if (message_is_barrier(send->entries[0].message)) {
        barrier_wait(send);
        return;
    }
    for (uint32_t i = 0; i < send->count; i++) {
        struct send_entry *entry = &send->entries[i];
        if (entry->outcome == SEND_OPEN && source_is_obsolete(source, entry->message)) {
            entry->outcome = SEND_OBSOLETE;
        } else if (entry->outcome == SEND_OPEN && message_remaining_ms(entry->message) == 0) {
            entry->outcome = SEND_EXPIRED;
        }
        has_open |= entry->outcome == SEND_OPEN;
        bool is_sent = entry->outcome == SEND_OPEN ||
                       (entry->outcome == SEND_EXPIRED && takes_dead_letters(send));
        enum status status = is_sent ? message_sign(entry->message, send) : STATUS_OK;
        if (status != STATUS_OK && status != STATUS_BUSY) {
            /* The key of a new cluster is on its way, which is no error of the subscriber. */
            send_later(send, topics_of(source)->key == NULL ? NULL : "cannot sign the message");
            return;
        }
    }
    if (!list_empty(&send->waiting) || (has_open && !copies_take(send))) {
        return;
    }
    const char *refusal =
        site_refusal(route_settings(cluster_metadata(topics_of(source)->client->cluster)));
    if (!has_open) {
        send_settle(send);
    } else if (refusal != NULL) {
        send_later(send, refusal);
    } else if (!source->core.is_ordered) {
        to_http(send);
    } else if (source->subscription->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS) {
        to_queue(send);
    } else {
        to_stream(send);
    }
}

/* False: there is nothing to send. */
static bool send_next(struct source *source, uint64_t now_ms)
{
    const struct fanout_item *items = NULL;
    uint32_t count = fanout_send(&source->core, now_ms, &items);
    if (count == 0) {
        return false;
    }
    struct send *send = malloc(sizeof(*send) + count * sizeof(send->entries[0]));
    CHECK(send != NULL); /* a restart loses nothing */
    *send = (struct send){.source = source, .count = count, .retries = items[0].retries};
    for (uint32_t i = 0; i < count; i++) {
        send->entries[i] = (struct send_entry){items[i].message.payload, SEND_OPEN};
    }
    list_init(&send->waiting);
    list_push(&source->sends, &send->node);
    send_resume(send);
    return true;
}

/* False: there was nothing to send. */
static bool send_all(struct source *source, uint64_t now_ms)
{
    const struct fanout_source *core = &source->core;
    if (core->count > 0 && core->items[0].message.offset == fanout_oldest(core)) {
        const struct message *oldest = core->items[0].message.payload;
        source->oldest_ms = oldest->arrival_ms;
    }
    bool has_sent = false;
    while (send_next(source, now_ms)) {
        has_sent = true;
    }
    return has_sent;
}

/* ---- sources ---- */

/* Whether a subscriber of a FIFO topic has to get something else first: a replay comes before new
 * messages, and a shard before its children. */
static bool is_held(const struct source *source)
{
    const struct pass *pass = source->log->pass;
    if (!source->subscription->topic->is_fifo) {
        return false;
    }
    for (const struct source *s = source->subscription->sources; s != NULL; s = s->sibling) {
        bool is_earlier = s->replay != source->replay ? s->replay > source->replay
                                                      : s->log->shard < source->log->shard;
        if (s->log->pass == pass && is_earlier && fanout_oldest(&s->core) != FANOUT_NONE) {
            return true;
        }
    }
    return pass->must_list || pass->is_listing;
}

static void on_due(struct net_timer *timer)
{
    source_wake(CONTAINER_OF(timer, struct source, timer));
}

static void on_turn(struct net_turn *turn)
{
    struct source *source = CONTAINER_OF(turn, struct source, turn);
    struct topics *topics = topics_of(source);
    uint64_t now_ms = net_now_ms(topics->loop);
    if (source->log->pass->leave_ms != 0 || topics->pause != TOPICS_RUNNING || is_held(source)) {
        return;
    }
    to_http_prepare(source);
    (void)send_all(source, now_ms); /* which also finds the retries that have to be read again */
    catch_up(source);
    if (send_all(source, now_ms) && fanout_needs_read(&source->core)) {
        source_wake(source);
    }
    uint64_t due_ms = fanout_due_ms(&source->core);
    if (due_ms != FANOUT_NONE) {
        topics_timer(topics, &source->timer, due_ms, on_due);
    }
    if (topics->sources > LINGERING_MAX && list_empty(&source->sends) && source->link == NULL &&
        !to_http_is_throttled(source)) {
        to_http_close(source);
        if (fanout_is_idle(&source->core)) {
            source_free(source);
        }
    }
}

void source_wake(struct source *source)
{
    net_turn_schedule(topics_of(source)->loop, &source->turn);
}

struct source *source_find(const struct subscription *subscription, const struct shard_log *log,
                           uint64_t replay)
{
    struct source *source = subscription->sources;
    while (source != NULL && (source->log != log || source->replay != replay)) {
        source = source->sibling;
    }
    return source;
}

struct source *source_new(struct subscription *subscription, struct shard_log *log)
{
    struct source *source = malloc(sizeof(*source));
    if (source == NULL) {
        return NULL;
    }
    *source =
        (struct source){.subscription = subscription, .sibling = subscription->sources, .log = log};
    fanout_source_init(&source->core, &log->core, !is_http(subscription->protocol));
    net_turn_init(&source->turn, on_turn);
    list_init(&source->waiting);
    list_init(&source->sends);
    list_init(&source->slow.node);
    list_init(&source->undecided.node);
    subscription->sources = source;
    subscription->topic->users++;
    topics_of(source)->sources++;
    return source;
}

void source_discharge(struct source *source)
{
    struct slice *slice = source->log->pass->slice;
    if (source->charge > 0 && slice->is_throttled) {
        slice->is_throttled = false;
        slice_wake(slice);
    }
    slice->charged -= source->charge;
    source->charge = 0;
}

void source_sweep(struct source *source)
{
    struct pass *pass = source->log->pass;
    uint64_t linger_ms = source->link != NULL ? LINGER_STREAM_MS : LINGER_MS;
    if (fanout_is_idle(&source->core)) {
        bool awaits_check = source->restored != 0 && pass->rollback.is_due;
        if (!awaits_check && net_now_ms(topics_of(source)->loop) > source->used_ms + linger_ms) {
            source_free(source);
        }
        return;
    }
    pass->cursors += source->core.has_cursor;
    if (source->replay == 0 && source->oldest_ms != 0 &&
        fanout_oldest(&source->core) != FANOUT_NONE) {
        pass->oldest_ms = min_u64(pass->oldest_ms, source->oldest_ms);
    }
    LIST_FOR_EACH_SAFE (node, &source->sends) {
        to_queue_sweep(CONTAINER_OF(node, struct send, node));
    }
    if (list_empty(&source->sends) || !source->core.is_ordered) {
        source_wake(source); /* whatever it has waited for may be there */
    }
}

void source_free(struct source *source)
{
    struct topics *topics = topics_of(source);
    LIST_FOR_EACH_SAFE (node, &source->sends) {
        free_send(CONTAINER_OF(node, struct send, node));
    }
    for (uint32_t i = 0; i < source->core.count; i++) {
        message_drop(source->core.items[i].message.payload);
    }
    to_http_close(source);
    to_stream_close(source);
    matcher_forget(source);
    (void)counts_settle_undecided(source);
    list_remove(&source->undecided.node);
    source_discharge(source);
    struct source **link = &source->subscription->sources;
    while (*link != source) {
        link = &(*link)->sibling;
    }
    *link = source->sibling;
    if (source->log->asker == source) {
        source->log->asker = NULL;
    }
    source->subscription->topic->users--;
    topics->sources--;
    list_remove(&source->waiting);
    net_turn_cancel(&source->turn);
    net_timer_stop(topics->loop, &source->timer);
    fanout_source_release(&source->core);
    free(source);
}
