#include "lib/delivery/event/event.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hex.h"
#include "base/text.h"
#include "lib/aws/message_attribute.h"
#include "lib/record/details.h"

static void begin_event(struct lambda_event *event)
{
    event->json.compact = true;
    if (event->count == 0 && !event->is_metadata) {
        json_object_begin(&event->json, NULL);
        json_array_begin(&event->json, "Records");
    }
}

/* Returns the size to go back to if the record does not fit. */
static size_t begin_record(struct lambda_event *event, const char *source)
{
    struct json *json = &event->json;
    begin_event(event);
    const char *region = event->source_arn;
    for (int colons = 0; colons < 3 && *region != '\0'; region++) {
        colons += *region == ':';
    }
    size_t before = json->out.size;
    json_object_begin(json, NULL);
    json_string(json, "eventSource", source);
    json_string(json, "eventSourceARN", event->source_arn);
    json_text(json, "awsRegion", bytes_of(region, strcspn(region, ":")));
    return before;
}

static bool end_record(struct lambda_event *event, size_t before)
{
    json_object_end(&event->json);
    if (event->count > 0 && event->json.out.size + strlen("]}") > EVENT_BYTES_MAX) {
        event->json.out.size = before;
        return false;
    }
    event->count++;
    return true;
}

void event_finish(struct lambda_event *event)
{
    begin_event(event);
    json_array_end(&event->json);
    json_object_end(&event->json);
}

void event_release(struct lambda_event *event)
{
    json_release(&event->json);
}

const char *event_sequence_number(const char *id)
{
    const char *colon = strchr(id, ':');
    return colon != NULL ? colon + 1 : id;
}

bool event_add_record(struct lambda_event *event, const struct event_record *record)
{
    struct json *json = &event->json;
    char seconds[32];
    (void)snprintf(seconds, sizeof(seconds), "%" PRIu64 ".%03u", record->arrival_ms / 1000,
                   (unsigned)(record->arrival_ms % 1000));
    size_t before = begin_record(event, "aws:kinesis");
    json_string(json, "eventVersion", "1.0");
    json_string(json, "eventID", record->id);
    json_string(json, "eventName", "aws:kinesis:record");
    json_string(json, "invokeIdentityArn",
                ""); /* typed event models require it; there is no role */
    if (!event->is_metadata) {
        json_object_begin(json, "kinesis");
    }
    json_string(json, "kinesisSchemaVersion", "1.0");
    json_text(json, "partitionKey", record->partition_key);
    json_string(json, "sequenceNumber", event_sequence_number(record->id));
    if (record->sub_sequence > 0) {
        json_number(json, "subSequenceNumber", record->sub_sequence);
    }
    json_raw(json, "approximateArrivalTimestamp", bytes_of_string(seconds));
    if (!event->is_metadata) {
        json_base64(json, "data", record->data);
        json_object_end(json);
    }
    if (record->shows_details) {
        details_write(record->details, json);
    }
    return end_record(event, before);
}

/* ---- messages ---- */

static void add_decimal(struct json *json, const char *name, uint64_t value)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRIu64, value);
    json_string(json, name, text);
}

static void add_system_attributes(struct lambda_event *event,
                                  const struct weir_queue_message *message,
                                  const char *trace_header)
{
    struct json *json = &event->json;
    json_object_begin(json, "attributes");
    add_decimal(json, "ApproximateReceiveCount", message->receive_count);
    add_decimal(json, "SentTimestamp", message->sent_ms);
    add_decimal(json, "ApproximateFirstReceiveTimestamp", message->first_receive_ms);
    json_string(json, "SenderId", message->sender);
    if (trace_header[0] != '\0') {
        json_string(json, "AWSTraceHeader", trace_header);
    }
    if (message->group[0] != '\0') {
        json_string(json, "MessageGroupId", message->group);
    }
    if (message->sequence_number != 0) {
        add_decimal(json, "SequenceNumber", message->sequence_number);
        json_string(json, "MessageDeduplicationId", message->deduplication_id);
    }
    const char *name = strrchr(event->source_arn, ':');
    if (message->source_queue[0] != '\0' && name != NULL) {
        char arn[512];
        (void)snprintf(arn, sizeof(arn), "%.*s:%s", (int)(name - event->source_arn),
                       event->source_arn, message->source_queue);
        json_string(json, "DeadLetterQueueSourceArn", arn);
    }
    json_object_end(json);
}

static void add_attribute(struct json *json, const struct weir_queue_attribute *attribute)
{
    struct bytes value = bytes_of(attribute->value, attribute->value_size);
    json_key(json, bytes_of_string(attribute->name));
    json_object_begin(json, NULL);
    json_string(json, "dataType", attribute->type);
    if (message_attribute_is_binary(bytes_of_string(attribute->type))) {
        json_base64(json, "binaryValue", value);
    } else {
        json_text(json, "stringValue", value);
    }
    json_raw(json, "stringListValues", bytes_of_string("[]"));
    json_raw(json, "binaryListValues", bytes_of_string("[]"));
    json_object_end(json);
}

bool event_add_message(struct lambda_event *event, const struct weir_queue_message *message,
                       const char *trace_header)
{
    static const struct weir_queue_attribute encoding = {"weir.encoding", "String", "base64", 6};
    struct json *json = &event->json;
    struct bytes body = bytes_of(message->body, message->body_size);
    bool is_text = message_text_valid(body) == body.size;
    AUTO(free_pointer) uint8_t *encoded = is_text ? NULL : malloc(base64_encoded_size(body.size));
    if (encoded != NULL) {
        base64_encode(body, encoded);
        body = bytes_of(encoded, base64_encoded_size(body.size));
    }
    json->failed |= !is_text && encoded == NULL;
    uint8_t md5[MESSAGE_MD5_BYTES];
    char hex[2 * MESSAGE_MD5_BYTES + 1] = "";
    message_md5(body, md5);
    hex_write(md5, sizeof(md5), hex);

    size_t before = begin_record(event, "aws:sqs");
    json_string(json, "messageId", message->id);
    json_string(json, "receiptHandle", message->handle);
    if (!event->is_metadata) {
        json_text(json, "body", body);
    }
    json_string(json, "md5OfBody", hex);
    add_system_attributes(event, message, trace_header);
    json_object_begin(json, "messageAttributes");
    for (size_t i = 0; i < message->attribute_count; i++) {
        add_attribute(json, &message->attributes[i]);
    }
    if (!is_text) {
        add_attribute(json, &encoding);
    }
    json_object_end(json);
    return end_record(event, before);
}
