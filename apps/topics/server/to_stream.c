/* Sends to streams and delivery streams, by a producer whose identity is the source and whose marks
 * are the offsets. After a failure the producer is replaced, and the marks tell what is there. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include <weir/producer.h>

#include "apps/topics/server/internal.h"
#include "base/cleanup.h"
#include "base/stream_name.h"
#include "client/producer/marks.h"

enum { IDENTITY_BYTES = 128, DELIVERY_MS = 30000 };
enum { CLOCKS_APART_MS = 2000 }; /* each broker stays within 500 ms of cluster time */

struct stream_link {
    struct source *source; /* NULL: it is closed, and waits for its last callback */
    struct send *send;     /* under way; may be NULL */
    struct weir_producer *producer;
    uint32_t callbacks;      /* that are still to come */
    struct weir_error error; /* the first */
};

static void end_attempt(struct send *send)
{
    struct stream_link *link = send->attempt;
    link->send = NULL;
    send->attempt = NULL;
}

static void release_link(struct stream_link *link)
{
    weir_producer_close(link->producer);
    link->producer = NULL;
    if (link->callbacks == 0) {
        free(link);
    }
}

void to_stream_close(struct source *source)
{
    if (source->link != NULL) {
        source->link->source = NULL;
        release_link(source->link);
        source->link = NULL;
    }
}

static void note_error(struct stream_link *link, enum weir_status status, const char *text)
{
    if (status != WEIR_OK && status != WEIR_EXISTS && link->error.status == WEIR_OK) {
        (void)handle_error(&link->error, (enum status)status, "%s", text);
    }
}

static void finish(struct stream_link *link)
{
    struct send *send = link->send;
    const struct weir_error error = link->error;
    end_attempt(send);
    if (error.status != WEIR_OK) {
        /* An open producer may be of a stream that has been deleted and created again. */
        bool is_permanent = link->producer == NULL &&
                            (error.status == WEIR_NOT_FOUND || error.status == WEIR_INVALID);
        to_stream_close(send->source);
        if (!is_permanent) {
            send_later(send, error.text);
            return;
        }
    }
    for (uint32_t i = 0; i < send->count; i++) {
        if (send->entries[i].outcome == SEND_OPEN && error.status != WEIR_OK) {
            send_reject(send, i, error.text);
        } else if (send->entries[i].outcome == SEND_OPEN) {
            send->entries[i].outcome = SEND_DELIVERED;
        }
    }
    send_settle(send);
}

static void on_acknowledged(const struct weir_ack *ack, void *context)
{
    struct stream_link *link = context;
    note_error(link, ack->status, ack->text);
    if (--link->callbacks == 0) {
        (link->source == NULL ? release_link : finish)(link);
    }
}

/* A mark that is older than the message was left by another one at the same offset
 * (docs/decisions/0124-cursors-beyond-the-end.md). An arrival in the future proves nothing. */
static bool is_newer_than_mark(const struct stream_link *link, const struct message *message,
                               const struct weir_record *record)
{
    uint64_t now_ms = worker_time_ms(topics_of(link->source)->options.process);
    return message->arrival_ms > CLOCKS_APART_MS &&
           message->arrival_ms <= now_ms + CLOCKS_APART_MS &&
           marks_are_older(link->producer, record, message->arrival_ms - CLOCKS_APART_MS);
}

static enum weir_status put(struct stream_link *link, struct message *message,
                            const struct arns *arns, struct buf *scratch, bool *out_is_hidden)
{
    struct bytes body;
    if (message_body(message, link->source, arns, scratch, &body) != STATUS_OK) {
        return WEIR_NO_MEMORY;
    }
    /* Firehose joins records as they are, and its objects are read as JSON lines. */
    if (link->source->subscription->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__FIREHOSE &&
        !message_is_raw(message, link->source)) {
        if (buf_append(scratch, "\n", 1) != STATUS_OK) {
            return WEIR_NO_MEMORY;
        }
        body = buf_bytes(scratch);
    }
    const char *group = message->record->group;
    const char *key = group[0] != '\0' ? group : message_id(message);
    const struct weir_record record = {.key = key,
                                       .key_size = strlen(key),
                                       .data = body.data,
                                       .data_size = body.size,
                                       .context = link,
                                       .mark = {.low = message->node.key + 1}};
    enum weir_status status = weir_put(link->producer, &record, on_acknowledged);
    *out_is_hidden = status == WEIR_EXISTS && is_newer_than_mark(link, message, &record);
    return status;
}

static void put_all(struct stream_link *link)
{
    struct send *send = link->send;
    AUTO(buf_release) struct buf scratch = {0};
    struct arns arns;
    subscription_arns(link->source->subscription, &arns);
    for (uint32_t i = 0; i < send->count && link->error.status == WEIR_OK; i++) {
        if (send->entries[i].outcome != SEND_OPEN) {
            continue;
        }
        bool is_hidden = false;
        enum weir_status status = put(link, send->entries[i].message, &arns, &scratch, &is_hidden);
        link->callbacks += status == WEIR_OK;
        if (status == WEIR_TOO_LARGE) {
            send_reject(send, i, "the message is too large for the stream");
        } else if (is_hidden) {
            send_reject(send, i,
                        "the topic's stream was rolled back: unsubscribe and subscribe again");
        } else {
            note_error(link, status, weir_status_text(status));
        }
    }
    if (link->callbacks == 0) {
        finish(link);
    }
}

static void on_opened(struct weir_producer *producer, const struct weir_error *error, void *context)
{
    struct stream_link *link = context;
    link->callbacks--;
    link->producer = producer;
    note_error(link, error->status, error->text);
    (link->source == NULL ? release_link : put_all)(link);
}

static void open_producer(struct stream_link *link)
{
    const struct source *source = link->source;
    const struct subscription *subscription = source->subscription;
    bool is_firehose = subscription->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__FIREHOSE;
    char stream[TOPIC_ARN_BYTES], identity[IDENTITY_BYTES], id[UUID_TEXT_BYTES];
    (void)snprintf(stream, sizeof(stream), "%s%s", is_firehose ? "firehose." : "",
                   arn_name(version_text(subscription->versions, TEXT_ENDPOINT)));
    uuid_write(subscription->id, id);
    (void)snprintf(identity, sizeof(identity), "sns/%s/%" PRIu64 "/%" PRIu64, id,
                   source->log->shard, source->replay);
    const struct weir_producer_options options = {.identity = identity,
                                                  .delivery_timeout_ms = DELIVERY_MS};
    enum weir_status status =
        stream_is_hidden(stream)
            ? WEIR_NOT_FOUND
            : weir_producer_open_async(topics_of(source)->client, stream, &options, TOPICS_CALL_MS,
                                       on_opened, link);
    if (status == WEIR_OK) {
        link->callbacks++;
    } else {
        note_error(link, status, weir_status_text(status));
        finish(link);
    }
}

void to_stream(struct send *send)
{
    struct source *source = send->source;
    if (source->link == NULL) {
        source->link = calloc(1, sizeof(*source->link));
    }
    struct stream_link *link = source->link;
    if (link == NULL) {
        send_later(send, status_text(STATUS_NO_MEMORY));
        return;
    }
    link->source = source;
    link->send = send;
    send->attempt = link;
    send->cancel = end_attempt;
    (link->producer == NULL ? open_producer : put_all)(link);
}
