/* Publish and PublishBatch. As in SNS, one invalid entry fails the whole batch.
 *
 * Messages of a standard topic are appended to its stream. Those of a FIFO topic are sent to its
 * entrance, a hidden FIFO queue that deduplicates and numbers them, and passes them on. */
#include "base/sha256.h"
#include "base/text.h"
#include "broker/gateway/front_call.h"
#include "broker/gateway/sns/private.h"
#include "broker/stream/history/history.h"
#include "broker/stream/history/meter.h"
#include "broker/stream/quota/quota.h"
#include "lib/aws/message_attribute.h"
#include "lib/aws/tree.h"
#include "lib/topics/message_id.h"
#include "proto/schema/message_size.h"

enum {
    ATTRIBUTES_MAX = 100,
    SUBJECT_MAX = 100,
    GROUP_MAX = 128,
    TRACE_HEADER_MAX = 4096,
    PROTOCOLS = WEIR__SUBSCRIPTION_ROW__PROTOCOL__KINESIS + 1
};

struct publish {
    bool is_single;
    uint32_t count, stream;
    size_t bytes; /* of all messages, as SNS counts them */
    const struct value *inputs[SNS_BATCH_MAX];
    size_t sizes[SNS_BATCH_MAX]; /* of each */
    Weir__TopicRecord records[SNS_BATCH_MAX];
    struct value *output, *successful;
};

/* ---- one message ---- */

static bool read_attributes(struct sns_request *q, const struct value *map, Weir__TopicRecord *out)
{
    if (value_count(map) == 0 || value_count(map) > ATTRIBUTES_MAX) {
        return value_count(map) == 0 ||
               sns_invalid(q, "MessageAttributes: a message has up to %d", ATTRIBUTES_MAX);
    }
    Weir__QueueAttribute *next = gateway_take(q->r, value_count(map) * sizeof(*next));
    Weir__QueueAttribute **pointers =
        next == NULL ? NULL : gateway_take(q->r, value_count(map) * sizeof(Weir__QueueAttribute *));
    if (pointers == NULL) {
        return false;
    }
    out->attributes = pointers;
    VALUE_FOR_EACH(entry, map)
    {
        struct message_attribute one;
        struct error error;
        if (message_attribute_read(entry, &one, &error) != STATUS_OK) {
            gateway_reject_code(q->r, 400, "ParameterValueInvalid",
                                "Invalid MessageAttributes: %s.", error.text);
            return false;
        }
        weir__queue_attribute__init(next);
        next->name = messaging_text(q->r, one.name);
        next->type = messaging_text(q->r, one.type);
        next->value = messaging_binary(one.value);
        out->attributes[out->n_attributes++] = next++;
    }
    return true;
}

static bool read_variants(struct sns_request *q, const struct value *in, Weir__TopicRecord *out)
{
    const struct value *texts = NULL;
    if (!value_is(in, "MessageStructure", "json")) {
        return true; /* SNS ignores other values, and programs send "string" or "raw" */
    }
    if (tree_read(q->arena, value_bytes(in, "Message"), &texts) != STATUS_OK ||
        value_bytes(texts, "default").size == 0) {
        return sns_invalid(
            q, "Message Structure - the message must be a JSON object with a default entry");
    }
    struct {
        Weir__TopicRecord__Variant items[PROTOCOLS], *pointers[PROTOCOLS];
    } *variants = gateway_take(q->r, sizeof(*variants));
    if (variants == NULL) {
        return false;
    }
    out->message = messaging_binary(value_bytes(texts, "default"));
    out->variants = variants->pointers;
    for (uint32_t i = 0; i < PROTOCOLS; i++) {
        Weir__TopicRecord__Variant *one = &variants->items[i];
        weir__topic_record__variant__init(one);
        one->protocol = messaging_text(q->r, bytes_of_string(sns_protocol_name(i)));
        one->message = messaging_binary(value_bytes(texts, one->protocol));
        if (one->message.len > 0) {
            out->variants[out->n_variants++] = one;
        }
    }
    return true;
}

static bool read_subject(struct sns_request *q, const struct value *in, Weir__TopicRecord *out)
{
    struct bytes subject = value_bytes(in, "Subject");
    bool good = subject.size > 0 && utf8_is_valid(subject) && utf8_length(subject) <= SUBJECT_MAX;
    for (size_t i = 0; good && i < subject.size; i++) {
        good = subject.data[i] >= ' ' && subject.data[i] != 0x7f;
    }
    out->subject = messaging_text(q->r, subject);
    return good || !value_has(in, "Subject") ||
           sns_invalid(q, "Subject: it has 1 to %d characters, and no control characters",
                       SUBJECT_MAX);
}

static bool read_id(struct sns_request *q, const struct value *in, const char *member, char **out)
{
    struct bytes id = value_bytes(in, member);
    for (size_t i = 0; i < id.size; i++) {
        if (i == GROUP_MAX || id.data[i] < '!' || id.data[i] > '~') {
            return sns_invalid(q, "%s: it has up to %d ASCII characters, without spaces", member,
                               GROUP_MAX);
        }
    }
    *out = messaging_text(q->r, id);
    return true;
}

static bool read_ids(struct sns_request *q, const Weir__TopicRow *row, const struct value *in,
                     Weir__TopicRecord *out)
{
    if (!read_id(q, in, "MessageGroupId", &out->group) ||
        !read_id(q, in, "MessageDeduplicationId", &out->deduplication_id)) {
        return false;
    }
    bool has_id = out->deduplication_id[0] != '\0';
    if (row->entrance == 0) {
        return !has_id || sns_invalid(q, "MessageDeduplicationId is only for FIFO topics");
    }
    if (out->group[0] == '\0') {
        return sns_invalid(q, "MessageGroupId is required for FIFO topics");
    }
    if (has_id || !row->settings->content_deduplication) {
        return has_id ||
               sns_invalid(
                   q,
                   "MessageDeduplicationId is required unless the topic has ContentBasedDeduplication");
    }
    uint8_t digest[SHA256_BYTES];
    char text[2 * SHA256_BYTES + 1];
    sha256_of(value_bytes(in, "Message"), digest);
    hex_write(digest, sizeof(digest), text);
    out->deduplication_id = messaging_text(q->r, bytes_of_string(text));
    return true;
}

/* One that a queue or an HTTP header could not carry is left out, and fails no publish. */
static void read_trace_header(struct sns_request *q, Weir__TopicRecord *out)
{
    struct bytes header = gateway_header(q->r, "x-amzn-trace-id");
    for (size_t i = 0; i < header.size; i++) {
        if (i == TRACE_HEADER_MAX || header.data[i] < ' ' || header.data[i] > '~') {
            return;
        }
    }
    out->trace_header = messaging_text(q->r, header);
}

static bool read_message(struct sns_request *q, const Weir__TopicRow *row, const struct value *in,
                         Weir__TopicRecord *out)
{
    struct publish *p = q->state;
    struct bytes message = value_bytes(in, "Message");
    uint32_t most = row->settings->max_message_bytes != 0 ? row->settings->max_message_bytes
                                                          : SNS_MESSAGE_BYTES;
    weir__topic_record__init(out);
    out->topic = row->id;
    out->message = messaging_binary(message);
    read_trace_header(q, out);
    if (message.size == 0 || !utf8_is_valid(message)) {
        return sns_invalid(q, message.size == 0 ? "Empty message" : "Message is not valid UTF-8");
    }
    if (!read_attributes(q, value_get(in, "MessageAttributes"), out)) {
        return false;
    }
    p->bytes += message_size(message.size, out->attributes, out->n_attributes);
    if (p->bytes <= most) {
        return read_variants(q, in, out) && read_subject(q, in, out) && read_ids(q, row, in, out) &&
               sns_inspect(q, row, out);
    }
    if (p->is_single) {
        return sns_invalid(q, "Message too long: with its attributes it has up to %u bytes", most);
    }
    gateway_reject_code(q->r, 400, "BatchRequestTooLong",
                        "The messages of a batch have at most %u bytes together.", most);
    return false;
}

/* ---- results ---- */

static struct value *add_result(struct sns_request *q, uint32_t entry)
{
    const struct publish *p = q->state;
    if (p->is_single) {
        return p->output;
    }
    struct value *result = value_add_struct(q->arena, p->successful, NULL);
    value_add_bytes(q->arena, result, "Id", value_bytes(p->inputs[entry], "Id"));
    return result;
}

static void respond(struct sns_request *q)
{
    const struct publish *p = q->state;
    struct history *history = api_history(q->r->options->api);
    const struct history_subject topic = {.resource = q->topic}, in_stream = {q->topic, p->stream};
    for (uint32_t i = 0; i < p->count; i++) {
        history_record(history, topic, HISTORY_TOPIC_PUBLISHED, 1);
        history_record(history, topic, HISTORY_TOPIC_PUBLISHED_BYTES, p->sizes[i]);
    }
    history_record(history, in_stream, HISTORY_TOPIC_PUBLISHED_BYTES,
                   p->bytes); /* for weir_space_get() */
    struct meter *meter = api_meter(q->r->options->api);
    meter_put(meter, USAGE_KIND(TOPIC), q->topic, p->bytes, p->count);
    meter_requests(meter, USAGE_KIND(TOPIC), q->topic, usage_requests(p->bytes));
    sns_respond(q, p->output);
}

static void on_appended(struct sns_request *q, uint64_t shard, uint64_t first_offset)
{
    const struct publish *p = q->state;
    for (uint32_t i = 0; i < p->count; i++) {
        char id[UUID_TEXT_BYTES];
        topic_message_id(q->topic, shard, first_offset + i, id);
        value_add_text(q->arena, add_result(q, i), "MessageId", id);
    }
    respond(q);
}

/* Any failure fails the request: the entries that were stored are duplicates when it is repeated. */
static void on_entrance_reply(struct gateway_request *r, ProtobufCMessage *message,
                              const struct error *error)
{
    struct sns_request *q = r->state;
    const struct publish *p = q->state;
    if (message == NULL) {
        gateway_fail(q->r, error->status, error->text);
        return;
    }
    for (uint32_t i = 0; i < p->count; i++) {
        const Weir__QueueSendReply__Result *sent =
            ((const Weir__QueueSendReply *)message)->results[i];
        if (sent->status != STATUS_OK) {
            gateway_fail(q->r, (enum status)sent->status, sent->error);
            return;
        }
        struct value *result = add_result(q, i);
        value_add_text(q->arena, result, "MessageId", sent->message_id);
        value_add_decimal(q->arena, result, "SequenceNumber", sent->sequence_number);
    }
    respond(q);
}

/* ---- requests ---- */

static void send_to_entrance(struct sns_request *q, uint64_t entrance)
{
    struct publish *p = q->state;
    struct {
        Weir__QueueSend send;
        Weir__QueueSend__Entry entries[SNS_BATCH_MAX], *pointers[SNS_BATCH_MAX];
    } *s = gateway_take(q->r, sizeof(*s));
    if (s == NULL) {
        return;
    }
    for (uint32_t i = 0; i < p->count; i++) {
        p->records[i].revision = catalog_version(q->r->options->catalog);
        weir__queue_send__entry__init(&s->entries[i]);
        s->entries[i].body = messaging_binary(sns_pack(q, &p->records[i]));
        s->entries[i].group = p->records[i].group;
        s->entries[i].deduplication_id = p->records[i].deduplication_id;
        s->pointers[i] = &s->entries[i];
    }
    weir__queue_send__init(&s->send);
    s->send.entries = s->pointers;
    s->send.n_entries = p->count;
    gateway_call_front(q->r, RPC_QUEUE_SEND, entrance, &s->send.base, on_entrance_reply);
}

static void publish(struct sns_request *q, const Weir__TopicRow *row, const struct value *first,
                    bool is_single)
{
    struct publish *p = gateway_take(q->r, sizeof(*p));
    if (p == NULL || !sns_check_key(q, row)) {
        return;
    }
    if (catalog_is_behind(q->r->options->catalog, gateway_now_ms(q->r->gateway))) {
        gateway_reject_code(q->r, 503, "ServiceUnavailable",
                            "This broker may have missed a change of subscriptions.");
        return;
    }
    q->state = p;
    p->is_single = is_single;
    p->stream = row->places[row->n_places - 1]->stream;
    p->output = value_new(q->arena, VALUE_STRUCT);
    if (!is_single) {
        p->successful = value_add_list(q->arena, p->output, "Successful");
        (void)value_add_list(q->arena, p->output, "Failed");
    }
    for (const struct value *in = first; in != NULL; in = in->next) {
        p->inputs[p->count] = in;
        size_t before = p->bytes;
        if (!read_message(q, row, in, &p->records[p->count])) {
            return;
        }
        p->sizes[p->count++] = p->bytes - before;
    }
    struct quota *quota = quotas_of_topic(q->r->options->quotas, row);
    struct error error;
    enum status status = quota_admit_publish(quota, gateway_now_ms(q->r->gateway), &error);
    if (status != STATUS_OK) {
        gateway_fail(q->r, status, error.text);
        return;
    }
    quota_spend(quota, p->bytes);
    if (row->entrance != 0) {
        send_to_entrance(q, row->entrance);
    } else {
        sns_append(q, p->records, p->count, on_appended);
    }
}

void sns_publish(struct sns_request *q, const Weir__TopicRow *row)
{
    publish(q, row, q->input, true);
}

/* The code of the rule that the entries break, or NULL. */
static const char *check_entries(const struct value *entries)
{
    if (value_count(entries) == 0 || value_count(entries) > SNS_BATCH_MAX) {
        return value_count(entries) == 0 ? "EmptyBatchRequest" : "TooManyEntriesInBatchRequest";
    }
    VALUE_FOR_EACH(entry, entries)
    {
        struct bytes id = value_bytes(entry, "Id");
        if (!sqs_is_id(id)) {
            return "InvalidBatchEntryId";
        }
        for (const struct value *later = entry->next; later != NULL; later = later->next) {
            if (bytes_equal(id, value_bytes(later, "Id"))) {
                return "BatchEntryIdsNotDistinct";
            }
        }
    }
    return NULL;
}

void sns_publish_batch(struct sns_request *q, const Weir__TopicRow *row)
{
    const struct value *entries = value_get(q->input, "PublishBatchRequestEntries");
    const char *code = check_entries(entries);
    if (code != NULL) {
        gateway_reject_code(
            q->r, 400, code,
            "A batch has 1 to 10 entries, each with its own Id of 1 to 80 letters, digits, hyphens and underscores.");
    } else {
        publish(q, row, value_first(entries), false);
    }
}
