/* Sends to queues: to subscribed ones with the offsets as marks, and dead letters without. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/arena.h"
#include "base/cleanup.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/sha256.h"

enum {
    QUEUE_ATTRIBUTES_MAX = 10,
    BLOCKED_MS = 20000,
    QUIET_RETRIES = 3, /* a new connection or leader is no error of the subscriber */
};

struct queue_attempt {
    struct enqueue_batch batch;
    struct send *send;
    bool has_dead_letters;
    bool was_troubled; /* at the last sweep */
    struct arena arena;
    struct arns arns;
    char queue_arn[TOPIC_ARN_BYTES];
    Weir__QueueAttribute replayed;
    struct enqueue_message messages[];
};

static bool is_in(const struct queue_attempt *attempt, const struct send_entry *entry)
{
    return attempt->has_dead_letters
               ? entry->outcome == SEND_REJECTED || entry->outcome == SEND_EXPIRED
               : entry->outcome == SEND_OPEN;
}

static void end_attempt(struct send *send)
{
    struct queue_attempt *attempt = send->attempt;
    enqueue_cancel(&attempt->batch);
    topics_account(topics_of(send->source), -(int64_t)attempt->arena.taken);
    arena_release(&attempt->arena);
    free(attempt);
    send->attempt = NULL;
}

static void on_done(struct enqueue_batch *batch)
{
    struct queue_attempt *attempt = CONTAINER_OF(batch, struct queue_attempt, batch);
    struct send *send = attempt->send;
    bool has_dead_letters = attempt->has_dead_letters;
    for (uint32_t i = 0, at = 0; i < send->count; i++) {
        if (!is_in(attempt, &send->entries[i])) {
            continue;
        }
        if (attempt->messages[at++].rejected) {
            (has_dead_letters ? send_give_up : send_reject)(send, i, batch->trouble);
        } else if (has_dead_letters) {
            topics_of(send->source)->stats.dead_letters++;
            TALLY(send->entries[i].message, FAILED, 1);
            TALLY(send->entries[i].message, DEAD_LETTERS, 1);
            counts_add(send, i, OUTCOME_REJECTED, send->reason);
        } else {
            send->entries[i].outcome = SEND_DELIVERED;
        }
    }
    end_attempt(send);
    (has_dead_letters ? send_finish : send_settle)(send);
}

/* A large batch waits without its copies. The queue's mark makes it safe to begin again. */
static void on_failed(struct enqueue_batch *batch)
{
    struct send *send = CONTAINER_OF(batch, struct queue_attempt, batch)->send;
    char trouble[ENQUEUE_TROUBLE_BYTES];
    memcpy(trouble, batch->trouble, sizeof(trouble));
    end_attempt(send);
    send_later(send, send->retries >= QUIET_RETRIES ? trouble : NULL);
}

static void add_replayed(struct queue_attempt *attempt, struct enqueue_message *to)
{
    static char name[] = "Replayed", type[] = "String";
    static uint8_t value[] = {'t', 'r', 'u', 'e'};
    Weir__QueueAttribute **all =
        arena_take(&attempt->arena, (to->attribute_count + 1) * sizeof(Weir__QueueAttribute *));
    if (all == NULL) {
        return;
    }
    size_t count = 0;
    for (size_t i = 0; i < to->attribute_count; i++) {
        if (strcmp(to->attributes[i]->name, name) != 0) {
            all[count++] = to->attributes[i];
        }
    }
    weir__queue_attribute__init(&attempt->replayed);
    attempt->replayed.name = name;
    attempt->replayed.type = type;
    attempt->replayed.value = (ProtobufCBinaryData){sizeof(value), value};
    all[count++] = &attempt->replayed;
    to->attributes = all;
    to->attribute_count = count;
}

/* A FIFO queue deduplicates dead letters, since they have no marks. The publisher's ID may also come
 * from another topic, group or subscription, so this one names the delivery. It is a hash because a
 * subscription's ID is a secret. NULL: the arena has failed. */
static const char *dead_letter_id(struct queue_attempt *attempt, const struct message *message)
{
    const struct source *source = attempt->send->source;
    uint8_t name[SUBSCRIPTION_ID_BYTES + 32], digest[SHA256_BYTES];
    memcpy(name, source->subscription->id, SUBSCRIPTION_ID_BYTES);
    put_u64(name + SUBSCRIPTION_ID_BYTES, source->log->shard);
    put_u64(name + SUBSCRIPTION_ID_BYTES + 8, message->node.key);
    put_u64(name + SUBSCRIPTION_ID_BYTES + 16, source->replay);
    put_u64(name + SUBSCRIPTION_ID_BYTES + 24, message->arrival_ms); /* offsets can be reused */
    sha256_of(bytes_of(name, sizeof(name)), digest);
    char *text = arena_take(&attempt->arena, UUID_TEXT_BYTES);
    if (text != NULL) {
        uuid_write_random(digest, text);
    }
    return text;
}

static bool add_message(struct queue_attempt *attempt, struct message *message, struct buf *scratch)
{
    const struct source *source = attempt->send->source;
    const Weir__TopicRecord *record = message->record;
    struct enqueue_message *to = &attempt->messages[attempt->batch.count++];
    *to = (struct enqueue_message){.number = message->node.key + 1,
                                   .arrival_ms = message->arrival_ms,
                                   .group = record->group,
                                   .deduplication_id = record->deduplication_id,
                                   .trace_header = record->trace_header};
    if (attempt->has_dead_letters && message->topic->is_fifo) {
        to->deduplication_id = dead_letter_id(attempt, message);
    }
    attempt->batch.revision =
        max_u64(attempt->batch.revision, min_u64(record->revision, topics_of(source)->revision));
    if (message_body(message, source, &attempt->arns, scratch, &to->body) != STATUS_OK) {
        return false;
    }
    if (!message_is_raw(message, source)) {
        to->body = arena_copy(&attempt->arena, to->body);
        return !attempt->arena.failed;
    }
    to->attributes = record->attributes;
    to->attribute_count = record->n_attributes;
    if (attempt->has_dead_letters) { /* having more may be why it failed */
        to->attribute_count = min_u64(to->attribute_count, QUEUE_ATTRIBUTES_MAX);
    }
    if (source->replay != 0 && to->attribute_count < QUEUE_ATTRIBUTES_MAX) {
        add_replayed(attempt, to);
    }
    return !attempt->arena.failed;
}

static void address(struct queue_attempt *attempt)
{
    const struct source *source = attempt->send->source;
    const struct subscription *subscription = source->subscription;
    const struct version *newest = subscription->versions;
    struct enqueue_batch *batch = &attempt->batch;
    subscription_arns(subscription, &attempt->arns);
    batch->topic_arn = attempt->arns.topic;
    batch->queue_arn = attempt->queue_arn;
    batch->revision = newest->since;
    if (attempt->has_dead_letters) {
        (void)snprintf(attempt->queue_arn, sizeof(attempt->queue_arn), "arn:aws:sqs:%s:%s:%s",
                       subscription_region(subscription), topics_of(source)->setup->account,
                       version_text(newest, TEXT_DEAD_LETTER_QUEUE));
        batch->may_send = newest->may_send_dead_letters;
        return;
    }
    (void)snprintf(attempt->queue_arn, sizeof(attempt->queue_arn), "%s",
                   version_text(newest, TEXT_ENDPOINT));
    batch->may_send = newest->may_send;
    batch->source = (struct enqueue_source){.shard = source->log->shard, .replay = source->replay};
    memcpy(batch->source.subscription, subscription->id, SUBSCRIPTION_ID_BYTES);
}

static void start(struct send *send, bool has_dead_letters)
{
    struct topics *topics = topics_of(send->source);
    AUTO(buf_release) struct buf scratch = {0};
    struct queue_attempt *attempt =
        calloc(1, sizeof(*attempt) + send->count * sizeof(attempt->messages[0]));
    if (attempt == NULL) {
        send_later(send, status_text(STATUS_NO_MEMORY));
        return;
    }
    attempt->send = send;
    attempt->has_dead_letters = has_dead_letters;
    attempt->batch.messages = attempt->messages;
    attempt->batch.on_done = on_done;
    attempt->batch.on_failed = send->copied > 0 && !has_dead_letters ? on_failed : NULL;
    attempt->batch.is_retry = send->retries > 0 && !has_dead_letters;
    send->attempt = attempt;
    send->cancel = end_attempt;
    address(attempt);
    bool is_whole = true;
    for (uint32_t i = 0; is_whole && i < send->count; i++) {
        is_whole = !is_in(attempt, &send->entries[i]) ||
                   add_message(attempt, send->entries[i].message, &scratch);
    }
    topics_account(topics, (int64_t)attempt->arena.taken);
    if (!is_whole || enqueue_start(topics->enqueuer, &attempt->batch) != STATUS_OK) {
        end_attempt(send);
        send_later(send, status_text(STATUS_NO_MEMORY));
    }
}

void to_queue(struct send *send)
{
    start(send, false);
}

/* Requests do not wait for a blocked queue, since they hold the places of other messages. */
void to_dead_letter_queue(struct send *send)
{
    uint64_t now_ms = net_now_ms(topics_of(send->source)->loop);
    if (now_ms < send->source->dead_letters_ms) {
        send_failed(send, (struct fanout_failure){.retry_ms = now_ms + BLOCKED_MS},
                    "the dead-letter queue takes no messages");
    } else {
        start(send, true);
    }
}

void to_queue_sweep(struct send *send)
{
    struct queue_attempt *attempt = send->cancel == end_attempt ? send->attempt : NULL;
    if (attempt == NULL || attempt->batch.trouble[0] == '\0') {
        return;
    }
    feed_report(send->source, attempt->batch.trouble);
    source_discharge(send->source);
    if (!send->source->core.is_ordered && attempt->was_troubled) {
        send->source->dead_letters_ms = net_now_ms(topics_of(send->source)->loop) + BLOCKED_MS;
        end_attempt(send);
        to_dead_letter_queue(send);
        return;
    }
    attempt->was_troubled = true;
    if (!attempt->has_dead_letters &&
        message_remaining_ms(send->entries[send->count - 1].message) == 0) {
        end_attempt(send);
        send_resume(send);
    }
}
