/* A queue or a topic of this cluster: each record becomes one message. A shard has one request under
 * way, and is finished before its children begin, so a key's messages are stored in its order.
 *
 * With FIFO, the partition key is the message group, and the deduplication ID follows from the record's
 * position. Between two requests the window's note stores how far it is. Suppose that a worker is killed
 * in its third request to a topic, with the offsets 120 to 129. The next one begins at 120, and the topic
 * drops those ten if it got them within five minutes. Otherwise the delivery reports a possible repeat.
 * A rewind begins another run, and so has other IDs. */
#include <stdio.h>
#include <string.h>

#include <weir/queue.h>
#include <weir/topic.h>

#include "apps/delivery/transfer/destination.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/json_tree.h"
#include "base/minmax.h"
#include "base/split.h"
#include "lib/aws/message_attribute.h"
#include "lib/aws/message_names.h"
#include "lib/delivery/spec/usable.h"

enum {
    MESSAGE_GROUP_MAX = 128,
    MESSAGE_CALL_MS = 10000,
    MESSAGE_REMEMBERED_MS = 5 * 60 * 1000, /* FIFO's deduplication interval */
    TO_QUEUE_MESSAGES = 500,
    TO_TOPIC_MESSAGES = 10,
    TO_TOPIC_BYTES = 256 * 1024,
    LOOP_LOOK_MS = 5000, /* between two looks, for each page of subscriptions */
};

struct outgoing_message {
    struct bytes body;
    char group[MESSAGE_GROUP_MAX + 1], id[2 * SHA256_BYTES + 1]; /* only for FIFO */
};

/* One request: the records from progress.first on. */
struct message_batch {
    const char *name;
    bool is_fifo;
    size_t count;
    struct outgoing_message messages[TO_QUEUE_MESSAGES];
};

/* ---- from records to messages ---- */

/* NULL: it can be a message. SQS clients could not receive others, also from a topic. */
static const char *why_no_message(struct bytes data)
{
    return data.size == 0                             ? "a message cannot be empty"
           : data.size > WEIR_QUEUE_MESSAGE_BYTES_MAX ? "a message has at most 1 MiB"
           : message_text_valid(data) < data.size
               ? "a message must be UTF-8 text, with no control characters but tabs and line ends"
               : NULL;
}

/* Records without a key keep the order of their shard. */
static void write_message_group(struct bytes key, uint32_t shard, char out[MESSAGE_GROUP_MAX + 1])
{
    bool fits = key.size <= MESSAGE_GROUP_MAX;
    for (size_t i = 0; fits && i < key.size; i++) {
        fits = key.data[i] >= '!' && key.data[i] <= '~';
    }
    if (key.size == 0) {
        (void)snprintf(out, MESSAGE_GROUP_MAX + 1, "shardId-%012u", shard);
    } else if (fits) {
        memcpy(out, key.data, key.size);
        out[key.size] = '\0';
    } else {
        uint8_t digest[SHA256_BYTES];
        sha256_of(key, digest);
        hex_write(digest, sizeof(digest), out);
    }
}

/* `document` is the position. The body counts too, since an update may split a record otherwise. */
static void write_deduplication_id(const struct transfer *t, const char *document,
                                   struct outgoing_message *message)
{
    char text[PARCEL_DOCUMENT_BYTES + 64];
    uint8_t digest[SHA256_BYTES];
    (void)snprintf(text, sizeof(text), "%llu %u %llu %s ",
                   (unsigned long long)t->parcel.origin.delivery, t->run,
                   (unsigned long long)t->parcel.origin.shard, document);
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, bytes_of_string(text));
    sha256_add(&hash, message->body);
    sha256_end(&hash, digest);
    hex_write(digest, sizeof(digest), message->id);
}

/* Takes up to `most` records, and ends before one that cannot be a message. Returns why that is so. */
static const char *fill_batch(const struct transfer *t, const struct parcel *parcel, size_t most,
                              struct message_batch *batch)
{
    struct parcel_reader reader = parcel_reader_of(parcel);
    uint32_t part = UINT32_MAX;
    for (; batch->count < most; batch->count++) {
        struct outgoing_message *message = &batch->messages[batch->count];
        const struct bytes key = reader_take(&reader.keys, reader_u32(&reader.keys));
        (void)group_next(&reader.records, &message->body);
        const char *why = why_no_message(message->body);
        if (why != NULL) {
            return why;
        }
        if (batch->is_fifo) {
            char document[PARCEL_DOCUMENT_BYTES];
            document_name(parcel, parcel->first + batch->count, &part, document);
            write_message_group(key, parcel->shard, message->group);
            write_deduplication_id(t, document, message);
        }
    }
    return NULL;
}

/* ---- queues ---- */

static enum status queue_failed(const char *name, const struct weir_error *why, struct error *error)
{
    return error_set(error, (enum status)why->status, "queue %s: %s", name, why->text);
}

static enum status send_to_queue(struct weir_client *client, const struct message_batch *batch,
                                 struct progress *p, struct error *error)
{
    struct weir_queue_entry entries[TO_QUEUE_MESSAGES];
    struct weir_queue_results *sent = NULL;
    struct weir_error why;
    for (size_t i = 0; i < batch->count; i++) {
        const struct outgoing_message *message = &batch->messages[i];
        entries[i] =
            (struct weir_queue_entry){.body = message->body.data,
                                      .body_size = message->body.size,
                                      .group = batch->is_fifo ? message->group : NULL,
                                      .deduplication_id = batch->is_fifo ? message->id : NULL};
    }
    if (weir_queue_send(client, batch->name, entries, batch->count, MESSAGE_CALL_MS, &sent, &why) !=
        WEIR_OK) {
        return queue_failed(batch->name, &why, error);
    }
    enum status status = STATUS_OK;
    for (size_t i = 0; i < sent->count; i++) {
        const struct weir_queue_result *result = &sent->results[i];
        bool is_rejected = result->status == WEIR_INVALID || result->status == WEIR_TOO_LARGE;
        if (result->status == WEIR_OK) {
            receipt_settle(&p->receipt, p->first + i, 1, RECORD_DELIVERED);
        } else if (!is_rejected ||
                   progress_refuse(p, p->first + i, 1, result->error) != STATUS_OK) {
            status =
                error_set(error, STATUS_UNAVAILABLE, "queue %s: %s", batch->name, result->error);
        }
    }
    weir_queue_results_free(sent);
    return status;
}

static enum status try_queue(const struct destination_trial *trial, struct error *error)
{
    const struct weir_queue_query counts = {.type = WEIR_QUEUE_COUNTS};
    const char *name = trial->place->target.url;
    struct weir_queue_view *view = NULL;
    struct weir_error why;
    enum weir_status status =
        weir_queue_inspect(trial->worker->client, name, &counts, MESSAGE_CALL_MS, &view, &why);
    weir_queue_view_free(view);
    return status == WEIR_OK ? STATUS_OK : queue_failed(name, &why, error);
}

/* ---- topics ---- */

/* What a sink knows of its topic. */
struct topic_look {
    char arn[TARGET_PATH_BYTES];
    char source[SPEC_NAME_BYTES]; /* the topic did not feed this stream */
    uint64_t changed_ms;          /* of the target */
    uint64_t due_ms;              /* steady: of the next look */
};
static const struct sink_state_type topic_look_state = {sizeof(struct topic_look), NULL};

/* Ends the object in `input`. The caller frees *out, unless `out` is NULL. */
static enum status call_topic(struct weir_client *client, const char *name, const char *operation,
                              struct json *input, char **out, struct error *error)
{
    struct weir_error why;
    json_object_end(input);
    if (input->failed || buf_append(&input->out, "", 1) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return weir_topic_call(client, operation, (const char *)input->out.data, MESSAGE_CALL_MS, out,
                           &why) == WEIR_OK
               ? STATUS_OK
               : error_set(error, (enum status)why.status, "topic %s: %s", name, why.text);
}

static bool feeds_stream(const struct node *subscription, const char *stream)
{
    const struct node *endpoint = node_get(subscription, "Endpoint");
    char own[SPEC_NAME_BYTES + 32];
    bool is_firehose = strncmp(stream, "firehose.", strlen("firehose.")) == 0;
    (void)snprintf(own, sizeof(own), "%s/%s", is_firehose ? "deliverystream" : "stream",
                   stream + (is_firehose ? strlen("firehose.") : 0));
    return endpoint != NULL &&
           bytes_are(arn_resource(endpoint->text, is_firehose ? "firehose" : "kinesis", NULL, NULL),
                     own);
}

/* One page of subscriptions. `token` names it, and then the next one; it is empty after the last. */
static enum status look_at_page(const struct destination_trial *with, const char *arn,
                                struct buf *token, struct error *error)
{
    AUTO(json_release) struct json input = {.compact = true};
    AUTO(arena_release) struct arena arena = {0};
    const char *name = with->place->target.url, *source = with->plan->spec.source;
    const struct node *page = NULL;
    char *output = NULL;
    json_object_begin(&input, NULL);
    json_string(&input, "TopicArn", arn);
    if (token->size > 0) {
        json_text(&input, "NextToken", buf_bytes(token));
    }
    token->size = 0;
    enum status status =
        call_topic(with->worker->client, name, "ListSubscriptionsByTopic", &input, &output, error);
    if (status == STATUS_OK) {
        status = node_parse(&arena, bytes_of_string(output), JSON_DEPTH_MAX, &page, error);
    }
    const struct node *next = node_get(page, "NextToken"), *all = node_get(page, "Subscriptions");
    if (next != NULL && buf_append(token, next->text.data, next->text.size) != STATUS_OK) {
        status = error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    NODE_FOR_EACH(subscription, all)
    {
        if (feeds_stream(subscription, source)) {
            status = error_set(error, STATUS_INVALID,
                               "its stream %s subscribes to topic %s, so each record would come "
                               "back without end: unsubscribe the stream",
                               source, name);
        }
    }
    free(output);
    return status;
}

/* Whether the topic exists, and does not feed the delivery's stream. Subscriptions come at any time, so
 * a check of the definition would not do. */
static enum status look_at_topic(const struct destination_trial *with, struct topic_look *look,
                                 struct error *error)
{
    AUTO(buf_release) struct buf token = {0};
    const struct weir_define_options get = {
        .what = WEIR_DEFINE_GET, .definition = {.kind = TARGET_KIND, .name = with->place->name}};
    struct weir_definitions *reply = NULL;
    struct weir_error why;
    if (look->changed_ms != with->place->changed_ms ||
        strcmp(look->source, with->plan->spec.source) != 0) {
        if (weir_define(with->worker->client, &get, MESSAGE_CALL_MS, &reply, &why) != WEIR_OK) {
            return error_set(error, (enum status)why.status, "%s", why.text);
        }
        *look = (struct topic_look){.changed_ms = with->place->changed_ms};
        memcpy(look->source, with->plan->spec.source, sizeof(look->source));
        (void)snprintf(look->arn, sizeof(look->arn), "arn:aws:sns:%.64s:%.12s:%.256s",
                       reply->region, reply->account, with->place->target.url);
        weir_definitions_free(reply);
    }
    if (clock_steady_ms() < look->due_ms) {
        return STATUS_OK;
    }
    enum status status = STATUS_OK;
    uint64_t pages = 0;
    for (; status == STATUS_OK && (pages == 0 || token.size > 0); pages++) {
        status = look_at_page(with, look->arn, &token, error);
    }
    look->due_ms = status == STATUS_OK ? clock_steady_ms() + pages * LOOP_LOOK_MS : 0;
    return status;
}

static enum status try_topic(const struct destination_trial *trial, struct error *error)
{
    return look_at_topic(trial, &(struct topic_look){0}, error);
}

/* TOO_LARGE: the topic refuses the batch for one of its messages, or for their size. */
static enum status send_to_topic(struct weir_client *client, const char *arn,
                                 const struct message_batch *batch, struct progress *p,
                                 struct error *error)
{
    AUTO(json_release) struct json input = {.compact = true};
    json_object_begin(&input, NULL);
    json_string(&input, "TopicArn", arn);
    json_array_begin(&input, "PublishBatchRequestEntries");
    for (size_t i = 0; i < batch->count; i++) {
        json_object_begin(&input, NULL);
        json_string(&input, "Id", (const char[]){(char)('a' + i), '\0'});
        json_text(&input, "Message", batch->messages[i].body);
        if (batch->is_fifo) {
            json_string(&input, "MessageGroupId", batch->messages[i].group);
            json_string(&input, "MessageDeduplicationId", batch->messages[i].id);
        }
        json_object_end(&input);
    }
    json_array_end(&input);
    enum status status = call_topic(client, batch->name, "PublishBatch", &input, NULL, error);
    if (status == STATUS_OK) { /* Weir's topics take a batch whole */
        receipt_settle(&p->receipt, p->first, batch->count, RECORD_DELIVERED);
    }
    /* The statuses alone would not tell these from a disabled key, for which the records must wait. */
    bool blames_messages =
        (status == STATUS_INVALID && strstr(error->text, "bytes together") != NULL) ||
        (status == STATUS_DENIED && strstr(error->text, "data protection policy") != NULL);
    return blames_messages ? STATUS_TOO_LARGE : status;
}

/* ---- FIFO ---- */

/* In progress.staged. */
struct fifo_progress {
    size_t passed;     /* each record before it is stored, or cannot be a message */
    uint64_t since_ms; /* Unix: no pending record was sent before it; 0: none was sent */
};

static struct window_resume resume_at(const struct group *group, size_t at, uint64_t since_ms)
{
    const struct item *item = &group->items[at];
    struct window_resume resume = {since_ms, item->index, item->sub_sequence, 0};
    while (resume.part < at && item[-1].index == resume.index &&
           item[-1].sub_sequence == resume.sub_sequence) {
        resume.part++;
        item--;
    }
    return resume;
}

/* Settles what earlier workers have stored, and returns how many records they have passed. What cannot
 * be a message stays pending, since it may not be kept yet. */
static size_t settle_earlier(struct window_resume resume, struct progress *p)
{
    const struct window_mark end = {resume.index, resume.sub_sequence};
    struct group_reader in = group_reader_at(p->group, 0);
    struct bytes data;
    size_t at = 0;
    for (; at < p->group->records; at++) {
        const struct item *item = group_next(&in, &data);
        int order = window_mark_compare((struct window_mark){item->index, item->sub_sequence}, end);
        if (order > 0 || (order == 0 && resume.part-- == 0)) {
            break;
        }
        receipt_settle(&p->receipt, at, why_no_message(data) == NULL ? 1 : 0, RECORD_DELIVERED);
    }
    return at;
}

static void begin_fifo(struct transfer *t, struct progress *p)
{
    struct fifo_progress *fifo = p->staged = calloc(1, sizeof(*fifo));
    CHECK(fifo != NULL); /* as in transfer_send() */
    if (t->note != NULL && t->note->resume.since_ms != 0) {
        fifo->passed = settle_earlier(t->note->resume, p);
        fifo->since_ms = t->note->resume.since_ms;
        atomic_store(&t->has_written, true);
    } else if (t->is_repeated) { /* nobody has sent the window before its last record arrived */
        fifo->since_ms = p->group->items[p->group->records - 1].arrival_ms;
    }
}

/* After each request. The worker that repeats a window cannot know how far the earlier one got. */
static void watch_for_repeats(struct transfer *t, struct fifo_progress *fifo, uint64_t began_ms,
                              enum status status)
{
    if (status == STATUS_OK && fifo->since_ms != 0 &&
        clock_unix_ms() >= fifo->since_ms + MESSAGE_REMEMBERED_MS) {
        transfer_warn_of_repeats(
            t, "FIFO recognizes a repeat for five minutes, and an earlier attempt may be older");
        fifo->since_ms = 0;
    } else if (status == STATUS_OK && !t->is_repeated) {
        fifo->since_ms = 0;
    } else if (fifo->since_ms == 0 && (status == STATUS_UNCERTAIN || status == STATUS_UNAVAILABLE ||
                                       status == STATUS_TIMEOUT)) {
        fifo->since_ms = began_ms;
    }
}

/* Before each request. The note cannot pass a message that the queue or topic has rejected, for that is
 * kept only at the end of the window. */
static enum status store_progress(struct transfer *t, struct progress *p, struct error *error)
{
    struct fifo_progress *fifo = p->staged;
    if (t->note == NULL || p->first == 0) {
        return STATUS_OK;
    }
    struct group_reader in = group_reader_at(p->group, fifo->passed);
    struct bytes data;
    size_t before = fifo->passed;
    while (fifo->passed < p->first && group_next(&in, &data) != NULL &&
           (p->receipt.states[fifo->passed] == RECORD_DELIVERED || why_no_message(data) != NULL)) {
        fifo->passed++;
    }
    if (fifo->passed == before) {
        return STATUS_OK;
    }
    /* If it stops short, later messages have been sent: since the last note, or the last arrival. */
    uint64_t since_ms =
        fifo->passed < p->first
            ? max_u64(t->note->resume.since_ms, p->group->items[p->group->records - 1].arrival_ms)
        : fifo->since_ms != 0 ? fifo->since_ms
                              : clock_unix_ms();
    t->note->resume = resume_at(p->group, fifo->passed, since_ms);
    return t->store_note(t->lane, t->note)
               ? STATUS_OK
               : error_set(error, STATUS_CANCELLED, "another worker has the shard");
}

/* ---- both ---- */

/* `arn` is NULL for a queue. */
static enum status send_batch(struct transfer *t, const struct parcel *parcel, const char *arn,
                              const struct message_batch *batch, struct progress *p,
                              struct error *error)
{
    enum status status = batch->is_fifo ? store_progress(t, p, error) : STATUS_OK;
    status = status == STATUS_OK ? parcel_check_lease(parcel, error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    uint64_t began_ms = clock_unix_ms();
    status = arn != NULL ? send_to_topic(t->worker->client, arn, batch, p, error)
                         : send_to_queue(t->worker->client, batch, p, error);
    if (batch->is_fifo) {
        watch_for_repeats(t, p->staged, began_ms, status);
    }
    /* An update could make other messages of these records, so the window must not move to it. */
    if (batch->is_fifo &&
        memchr(&p->receipt.states[p->first], RECORD_DELIVERED, batch->count) != NULL) {
        atomic_store(&t->has_written, true);
    }
    return status;
}

static enum status send_messages(const struct sending *s, const struct place *place,
                                 struct progress *p, struct error *error)
{
    struct transfer *t = s->transfer;
    const struct parcel parcel = progress_parcel(s, p);
    const struct destination_trial with = {.worker = t->worker, .plan = s->plan, .place = place};
    bool is_topic = target_traits(&place->target)->messages == TARGET_PUBLISHES_MESSAGES;
    bool is_fifo = sqs_is_fifo_name(bytes_of_string(place->target.url));
    struct topic_look *look = is_topic ? sink_state(s->sink, &topic_look_state) : NULL;
    /* The target may have been of another type. */
    enum status status = spec_check_target(parcel.spec, place->target.type, error);
    if (status == STATUS_OK && is_fifo && p->staged == NULL) {
        begin_fifo(t, p);
    }
    status = status == STATUS_OK && is_topic ? look_at_topic(&with, look, error) : status;
    if (status != STATUS_OK || p->receipt.settled > 0) {
        return status;
    }
    struct message_batch *batch = calloc(1, sizeof(*batch));
    if (batch == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    batch->name = place->target.url;
    batch->is_fifo = is_fifo;
    size_t most = is_topic ? parcel_count(&parcel, TO_TOPIC_MESSAGES, TO_TOPIC_BYTES)
                           : parcel_count(&parcel, TO_QUEUE_MESSAGES, WEIR_QUEUE_MESSAGE_BYTES_MAX);
    const char *why = fill_batch(t, &parcel, most, batch);
    p->receipt.tried = batch->count;
    status = batch->count == 0
                 ? progress_refuse(p, p->first, 1, why)
                 : send_batch(t, &parcel, is_topic ? look->arn : NULL, batch, p, error);
    free(batch);
    return status;
}

#define MESSAGE_DESTINATION(try_it)                                                       \
    {                                                                                     \
        .failure_type = FAILED_ENDPOINT, .metric = DESTINATION_METRIC(OTHER),             \
        .counts_files = true, .try = (try_it), .send = send_messages, .free_staged = free \
    }
const struct destination queue_destination = MESSAGE_DESTINATION(try_queue);
const struct destination topic_destination = MESSAGE_DESTINATION(try_topic);
