/* SendMessage and SendMessageBatch. A body's MD5 is computed here once, and stored with it. */
#include <inttypes.h>

#include "broker/gateway/sqs/private.h"
#include "lib/aws/message_attribute.h"
#include "proto/schema/message_size.h"

enum { BATCH_BYTES_MAX = 1024 * 1024, TRACE_HEADER_MAX = 4096 };

struct send {
    struct sqs_batch batch;
    char *sender;
    struct bytes trace_header; /* of the HTTP request */
    size_t bytes;              /* of all messages, as SQS counts them */
    Weir__QueueSend request;   /* with the entries that have not failed here */
    Weir__QueueSend__Entry *entries[SQS_BATCH_MAX];
};

/* An entry while it is checked. */
struct draft {
    struct sqs_entry *entry;
    struct bytes body, trace_header;
    Weir__QueueAttribute stored[MESSAGE_ATTRIBUTES_MAX], *pointers[MESSAGE_ATTRIBUTES_MAX];
    struct message_attributes attributes;
};

/* ---- one entry: false means that it has failed ---- */

static bool read_attributes(struct sqs_request *q, struct sqs_entry *entry, const char *member,
                            const char *digest_member, struct message_attributes *out)
{
    struct error error;
    if (message_attributes_read(value_get(entry->input, member), out, &error) != STATUS_OK) {
        return sqs_entry_fail(q, entry, SQS_INVALID_VALUE, "Invalid %s: %s.", member, error.text);
    }
    message_attributes_add_md5(q->arena, entry->output, digest_member, out);
    return true;
}

static bool read_trace_header(struct sqs_request *q, struct draft *d)
{
    struct message_attributes system;
    if (!read_attributes(q, d->entry, "MessageSystemAttributes", "MD5OfMessageSystemAttributes",
                         &system)) {
        return false;
    }
    for (uint32_t i = 0; i < system.count; i++) {
        d->trace_header = system.items[i].value;
        if (!bytes_equal(system.items[i].name, bytes_of_string("AWSTraceHeader")) ||
            !bytes_equal(system.items[i].type, bytes_of_string("String")) ||
            d->trace_header.size > TRACE_HEADER_MAX) {
            return sqs_entry_fail(
                q, d->entry, SQS_INVALID_VALUE,
                "The only system attribute is AWSTraceHeader, a String of up to %d bytes.",
                TRACE_HEADER_MAX);
        }
    }
    return true;
}

static void convert_attributes(struct sqs_request *q, struct draft *d)
{
    for (uint32_t i = 0; i < d->attributes.count; i++) {
        weir__queue_attribute__init(&d->stored[i]);
        d->stored[i].name = messaging_text(q->r, d->attributes.items[i].name);
        d->stored[i].type = messaging_text(q->r, d->attributes.items[i].type);
        d->stored[i].value = messaging_binary(d->attributes.items[i].value);
        d->pointers[i] = &d->stored[i];
    }
}

static bool check_contents(struct sqs_request *q, const Weir__QueueSettings *settings,
                           struct draft *d)
{
    struct send *send = q->state;
    convert_attributes(q, d);
    size_t size = message_size(d->body.size, d->pointers, d->attributes.count);
    send->bytes += size;
    if (d->body.size == 0) {
        return sqs_entry_fail(q, d->entry, SQS_MISSING,
                              "The request must contain the parameter MessageBody.");
    }
    if (size > settings->max_message_bytes) {
        return sqs_entry_fail(
            q, d->entry, SQS_INVALID_VALUE,
            "One or more parameters are invalid. Reason: Message must be shorter than %u bytes.",
            settings->max_message_bytes);
    }
    return message_text_valid(d->body) == d->body.size ||
           sqs_entry_fail(q, d->entry, SQS_CONTENTS,
                          "The message body must be UTF-8 of the characters #x9, #xA, #xD, #x20 to "
                          "#xD7FF, #xE000 to #xFFFD and #x10000 to #x10FFFF.");
}

static bool check_delay(struct sqs_request *q, const Weir__QueueRow *row, struct sqs_entry *entry)
{
    bool is_fifo = row->kind == WEIR__QUEUE_ROW__KIND__FIFO;
    uint32_t most_s = is_fifo ? 0 : row->settings->delay_max_s;
    int64_t delay_s = value_int(entry->input, "DelaySeconds", 0);
    return (delay_s >= 0 && delay_s <= most_s) ||
           sqs_entry_fail(q, entry, SQS_INVALID_VALUE,
                          "Value %" PRId64 " for parameter DelaySeconds is invalid. Reason: %s %u.",
                          delay_s,
                          is_fifo ? "A FIFO queue has one delay for all messages, so it must be"
                                  : "Must be between 0 and",
                          most_s);
}

static ProtobufCBinaryData pack_metadata(struct sqs_request *q, struct draft *d)
{
    const struct send *send = q->state;
    Weir__QueueMetadata metadata = WEIR__QUEUE_METADATA__INIT;
    uint8_t md5[MESSAGE_MD5_BYTES];
    message_md5(d->body, md5);
    message_add_md5(q->arena, d->entry->output, "MD5OfMessageBody", md5);
    metadata.attributes = d->pointers;
    metadata.n_attributes = d->attributes.count;
    metadata.sender = send->sender;
    metadata.trace_header = messaging_text(q->r, d->trace_header);
    metadata.body_md5 = messaging_binary(bytes_of(md5, sizeof(md5)));
    uint8_t *packed = arena_take_bytes(q->arena, weir__queue_metadata__get_packed_size(&metadata));
    return messaging_binary(
        bytes_of(packed, packed == NULL ? 0 : weir__queue_metadata__pack(&metadata, packed)));
}

/* The front checks the ids of group and deduplication. */
static void add_entry(struct sqs_request *q, const Weir__QueueRow *row, struct sqs_entry *entry)
{
    struct send *send = q->state;
    Weir__QueueSend__Entry *out = arena_take(q->arena, sizeof(*out));
    struct draft d = {entry, value_bytes(entry->input, "MessageBody"),
                      .trace_header = send->trace_header};
    if (out == NULL ||
        !read_attributes(q, entry, "MessageAttributes", "MD5OfMessageAttributes", &d.attributes) ||
        !check_contents(q, row->settings, &d) || !read_trace_header(q, &d) ||
        !check_delay(q, row, entry)) {
        return;
    }
    weir__queue_send__entry__init(out);
    out->body = messaging_binary(d.body);
    out->metadata = pack_metadata(q, &d);
    out->group = messaging_text(q->r, value_bytes(entry->input, "MessageGroupId"));
    out->deduplication_id =
        messaging_text(q->r, value_bytes(entry->input, "MessageDeduplicationId"));
    out->has_delay = value_has(entry->input, "DelaySeconds");
    out->delay_ms = (uint64_t)value_int(entry->input, "DelaySeconds", 0) * 1000;
    send->entries[send->request.n_entries++] = out;
}

/* ---- the request ---- */

static void on_send_reply(struct sqs_request *q, const void *message)
{
    const Weir__QueueSendReply *reply = message;
    struct send *send = q->state;
    for (uint32_t i = 0, next = 0; i < send->batch.count; i++) {
        struct sqs_entry *entry = &send->batch.entries[i];
        if (entry->error != SQS_OK) {
            continue;
        }
        const Weir__QueueSendReply__Result *result = reply->results[next++];
        if (result->status != STATUS_OK) {
            enum status status = (enum status)result->status;
            (void)sqs_entry_fail(q, entry, sqs_error_of(status), "%s",
                                 result->error[0] != '\0' ? result->error : status_text(status));
            continue;
        }
        value_add_bytes(q->arena, entry->output, "MessageId", bytes_of_string(result->message_id));
        if (result->sequence_number != 0) {
            value_add_decimal(q->arena, entry->output, "SequenceNumber", result->sequence_number);
        }
    }
    sqs_batch_respond(q, &send->batch);
}

/* As in SQS, an entry without them fails the whole request. */
static bool check_fifo_ids(struct sqs_request *q, const Weir__QueueRow *row,
                           const struct sqs_batch *batch)
{
    for (uint32_t i = 0; row->kind == WEIR__QUEUE_ROW__KIND__FIFO && i < batch->count; i++) {
        const struct value *input = batch->entries[i].input;
        if (value_bytes(input, "MessageGroupId").size == 0) {
            sqs_reject(q, batch->is_single ? SQS_MISSING : SQS_INVALID_VALUE,
                       "The request must contain the parameter MessageGroupId.");
            return false;
        }
        if (!row->settings->content_deduplication &&
            value_bytes(input, "MessageDeduplicationId").size == 0) {
            sqs_reject(
                q, SQS_INVALID_VALUE,
                "A message needs a MessageDeduplicationId unless its queue has ContentBasedDeduplication.");
            return false;
        }
    }
    return true;
}

static void read_sender(struct sqs_request *q, struct send *send)
{
    struct bytes trace = gateway_header(q->r, "x-amzn-trace-id");
    if (trace.size <= TRACE_HEADER_MAX && message_text_valid(trace) == trace.size) {
        send->trace_header = trace;
    }
    const struct rights_caller caller = gateway_caller(q->r).by.caller;
    send->sender =
        messaging_text(q->r, caller.kind == RIGHTS_SESSION
                                 ? arena_format(q->arena, "%s:%s", caller.name, caller.session)
                                 : bytes_of_string(caller.name));
}

static void send_messages(struct sqs_request *q, const Weir__QueueRow *row, bool is_single)
{
    struct send *send = gateway_take(q->r, sizeof(*send));
    if (send == NULL || !sqs_batch_read(q, is_single, &send->batch) ||
        !check_fifo_ids(q, row, &send->batch)) {
        return;
    }
    q->state = send;
    read_sender(q, send);
    weir__queue_send__init(&send->request);
    send->request.entries = send->entries;
    send->request.token = messaging_token(q->r, true);
    if (is_single) {
        send->batch.entries[0].output = value_new(q->arena, VALUE_STRUCT);
    }
    for (uint32_t i = 0; i < send->batch.count; i++) {
        add_entry(q, row, &send->batch.entries[i]);
    }
    if (!is_single && send->bytes > BATCH_BYTES_MAX) {
        sqs_reject(q, SQS_BATCH_BYTES,
                   "The messages of a batch have at most %d bytes together, not %zu.",
                   BATCH_BYTES_MAX, send->bytes);
    } else if (send->request.n_entries == 0) {
        sqs_batch_respond(q, &send->batch);
    } else {
        sqs_call_front(q, RPC_QUEUE_SEND, &send->request.base, on_send_reply);
    }
}

void sqs_send(struct sqs_request *q, const Weir__QueueRow *row)
{
    send_messages(q, row, true);
}

void sqs_send_batch(struct sqs_request *q, const Weir__QueueRow *row)
{
    send_messages(q, row, false);
}
