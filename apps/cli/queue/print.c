/* Queues and messages as JSON and as text. */
#include <inttypes.h>
#include <stdarg.h>

#include "apps/cli/common/names.h"
#include "apps/cli/common/print.h"
#include "apps/cli/queue/queue.h"
#include "base/text.h"

const char *queue_state_name(enum weir_message_state state)
{
    static const char *const names[] = {"", "ready", "in-flight", "delayed", "dead", "deleted"};
    return state <= WEIR_MESSAGE_DELETED ? names[state] : "";
}

const char *queue_kind_name(enum weir_queue_kind kind)
{
    return kind == WEIR_QUEUE_FIFO          ? "fifo"
           : kind == WEIR_QUEUE_OVER_STREAM ? "stream"
                                            : "standard";
}

void queue_print_field(const char *name, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)printf("%-14s ", name);
    (void)vprintf(format, arguments);
    (void)putchar('\n');
    va_end(arguments);
}

static void add_if_set(struct json *json, const char *key, const char *text)
{
    if (text[0] != '\0') {
        json_string(json, key, text);
    }
}

void queue_json_settings(struct json *json, const struct weir_queue *queue)
{
    const struct weir_queue_settings *settings = &queue->settings;
    json_string(json, "name", queue->name);
    json_string(json, "kind", queue_kind_name(queue->kind));
    json_number(json, "created_ms", queue->created_ms);
    json_number(json, "visibility_s", settings->visibility_s);
    json_number(json, "wait_s", settings->wait_s);
    json_number(json, "max_receives", settings->max_receives);
    if (queue->kind != WEIR_QUEUE_OVER_STREAM) {
        json_number(json, "retention_s", settings->retention_s);
        json_number(json, "delay_s", settings->delay_s);
        json_number(json, "delay_max_s", settings->delay_max_s);
        json_number(json, "keep_s", settings->keep_s);
        json_number(json, "max_message_bytes", settings->max_message_bytes);
    }
    if (queue->kind == WEIR_QUEUE_FIFO) {
        json_bool(json, "content_deduplication", settings->content_deduplication);
        json_string(json, "deduplication_scope",
                    settings->deduplicate_by_group ? "group" : "queue");
    }
    add_if_set(json, "dead_letter_queue", settings->dead_letter_queue);
    add_if_set(json, "key", settings->key);
    add_if_set(json, "policy", settings->policy);
}

void queue_json_leader(struct json *json, uint32_t broker)
{
    if (broker == 0) {
        json_null(json, "leader");
    } else {
        names_broker_field(json, "leader", broker);
    }
}

void queue_json_counts(struct json *json, const struct weir_queue_counts *counts)
{
    json_number(json, "visible", counts->visible);
    json_number(json, "in_flight", counts->in_flight);
    json_number(json, "delayed", counts->delayed);
    json_number(json, "dead", counts->dead);
    json_number(json, "held", counts->held);
    json_number(json, "bytes", counts->bytes);
    json_number(json, "oldest_ms", counts->oldest_ms);
}

static void add_bytes(struct json *json, const char *text_key, const char *base64_key,
                      struct bytes value)
{
    if (utf8_is_valid(value)) {
        json_text(json, text_key, value);
    } else {
        json_base64(json, base64_key, value);
    }
}

static void add_message(struct json *json, const struct weir_queue_message *message)
{
    json_object_begin(json, NULL);
    json_string(json, "id", message->id);
    add_bytes(json, "body", "body_base64", bytes_of(message->body, message->body_size));
    json_number(json, "sent_ms", message->sent_ms);
    json_number(json, "receive_count", message->receive_count);
    add_if_set(json, "group", message->group);
    add_if_set(json, "deduplication_id", message->deduplication_id);
    add_if_set(json, "sender", message->sender);
    add_if_set(json, "source_queue", message->source_queue);
    add_if_set(json, "handle", message->handle);
    if (message->sequence_number != 0) {
        char number[24]; /* beyond what a JSON number holds exactly */
        (void)snprintf(number, sizeof(number), "%" PRIu64, message->sequence_number);
        json_string(json, "sequence_number", number);
    }
    if (message->state != WEIR_MESSAGE_ANY) {
        json_string(json, "state", queue_state_name(message->state));
        json_number(json, "state_ms", message->state_ms);
    }
    json_object_begin(json, "attributes");
    for (size_t i = 0; i < message->attribute_count; i++) {
        const struct weir_queue_attribute *attribute = &message->attributes[i];
        json_key(json, bytes_of_string(attribute->name));
        json_object_begin(json, NULL);
        json_string(json, "type", attribute->type);
        add_bytes(json, "value", "value_base64", bytes_of(attribute->value, attribute->value_size));
        json_object_end(json);
    }
    json_object_end(json);
    json_object_end(json);
}

bool queue_print_message(const struct program *program, const struct weir_queue_message *message)
{
    struct json json = {0};
    struct bytes line = bytes_of(message->body, message->body_size);
    if (program->json) {
        add_message(&json, message);
        line = buf_bytes(&json.out);
    }
    bool printed = !json.failed && print_data(line) && putchar('\n') != EOF;
    json_release(&json);
    return printed;
}
