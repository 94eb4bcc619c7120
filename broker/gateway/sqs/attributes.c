/* The attributes of a queue: its settings and counts as SQS names and writes them. Only their syntax
 * is checked here; the controller checks ranges, policies and dead-letter queues. */
#include <stddef.h>
#include <strings.h>

#include "base/minmax.h"
#include "base/text.h"
#include "broker/gateway/sqs/private.h"
#include "lib/aws/message_attribute.h"
#include "lib/aws/tree.h"
#include "proto/schema/queue_settings.h"

enum { DEFAULT_KEY_REUSE_S = 300, MAX_RECEIVES = 1000, NAME_SHOWN_MAX = 100 };

enum kind {
    NUMBER,
    FLAG,
    TEXT,
    DOCUMENT, /* these four are a field of QueueSettings */
    REDRIVE_POLICY,
    FIFO_QUEUE,
    ARN,   /* read-only from here on */
    TIME,  /* a field of QueueRow */
    COUNT, /* a field of QueueCounts */
};

#define SETTING(id, field) .given = QUEUE_GIVEN(id), .offset = offsetof(Weir__QueueSettings, field)

static const struct attribute {
    const char *name;
    enum kind kind;
    uint32_t given;
    size_t offset;
    const char *words[2]; /* of a flag: off and on */
    bool is_of_fifo;
} attributes[] = {
    {"QueueArn", .kind = ARN},
    {"ApproximateNumberOfMessages", COUNT, .offset = offsetof(Weir__QueueCounts, visible)},
    {"ApproximateNumberOfMessagesNotVisible", COUNT,
     .offset = offsetof(Weir__QueueCounts, in_flight)},
    {"ApproximateNumberOfMessagesDelayed", COUNT, .offset = offsetof(Weir__QueueCounts, delayed)},
    {"CreatedTimestamp", TIME, .offset = offsetof(Weir__QueueRow, created_ms)},
    {"LastModifiedTimestamp", TIME, .offset = offsetof(Weir__QueueRow, changed_ms)},
    {"VisibilityTimeout", NUMBER, SETTING(VISIBILITY, visibility_s)},
    {"MaximumMessageSize", NUMBER, SETTING(MAX_MESSAGE_BYTES, max_message_bytes)},
    {"MessageRetentionPeriod", NUMBER, SETTING(RETENTION, retention_s)},
    {"DelaySeconds", NUMBER, SETTING(DELAY, delay_s)},
    {"ReceiveMessageWaitTimeSeconds", NUMBER, SETTING(WAIT, wait_s)},
    {"Policy", DOCUMENT, SETTING(POLICY, policy)},
    {"RedrivePolicy", REDRIVE_POLICY,
     .given = QUEUE_GIVEN(DEAD_LETTER_QUEUE) | QUEUE_GIVEN(MAX_RECEIVES)},
    {"RedriveAllowPolicy", DOCUMENT, SETTING(REDRIVE_ALLOW_POLICY, redrive_allow_policy)},
    {"KmsMasterKeyId", TEXT, SETTING(KEY, key)},
    {"KmsDataKeyReusePeriodSeconds", NUMBER, SETTING(KEY_REUSE, key_reuse_s)},
    {"SqsManagedSseEnabled",
     FLAG,
     SETTING(MANAGED_ENCRYPTION, managed_encryption),
     {"false", "true"}},
    {"FifoQueue", FIFO_QUEUE, .words = {"false", "true"}, true},
    {"ContentBasedDeduplication",
     FLAG,
     SETTING(CONTENT_DEDUPLICATION, content_deduplication),
     {"false", "true"},
     true},
    {"DeduplicationScope",
     FLAG,
     SETTING(DEDUPLICATE_BY_GROUP, deduplicate_by_group),
     {"queue", "messageGroup"},
     true},
    {"FifoThroughputLimit",
     FLAG,
     SETTING(THROUGHPUT_BY_GROUP, throughput_by_group),
     {"perQueue", "perMessageGroupId"},
     true},
};

enum { ATTRIBUTES = sizeof(attributes) / sizeof(*attributes) };

/* NULL: the request has been rejected. */
static const struct attribute *find(struct sqs_request *q, struct bytes name)
{
    for (size_t i = 0; i < ATTRIBUTES; i++) {
        if (bytes_equal(name, bytes_of_string(attributes[i].name))) {
            return &attributes[i];
        }
    }
    sqs_reject(q, SQS_ATTRIBUTE_NAME, "Unknown Attribute %s.",
               messaging_text(q->r, utf8_cut(name, NAME_SHOWN_MAX)));
    return NULL;
}

static void *field_of(const void *message, const struct attribute *a)
{
    return (void *)((uintptr_t)message + a->offset);
}

/* ---- reading them from a request ---- */

static bool read_redrive_policy(struct sqs_request *q, struct bytes text)
{
    Weir__QueueSettings *settings = q->control->settings;
    const struct value *policy = NULL;
    const char *wrong = NULL;
    uint32_t quoted = 0;
    bool is_json = tree_read(q->arena, text, &policy) == STATUS_OK;
    if (text.size == 0 || (is_json && value_count(policy) == 0)) {
        return true;
    }
    int64_t count = messaging_number(value_bytes(policy, "maxReceiveCount"), &quoted)
                        ? quoted
                        : value_int(policy, "maxReceiveCount", 0);
    struct bytes name = sqs_read_arn(q, value_bytes(policy, "deadLetterTargetArn"));
    if (!is_json || value_count(policy) != 2) {
        wrong = "it must be a JSON object with deadLetterTargetArn and maxReceiveCount";
    } else if (count < 1 || count > MAX_RECEIVES) {
        wrong = "maxReceiveCount must be from 1 to 1000";
    } else if (name.size == 0) {
        wrong = "deadLetterTargetArn must be the ARN of a queue in this account and region";
    }
    settings->dead_letter_queue = messaging_text(q->r, name);
    settings->max_receives = (uint32_t)count;
    if (wrong != NULL) {
        sqs_reject(q, SQS_INVALID_VALUE, "Invalid RedrivePolicy: %s.", wrong);
    }
    return wrong == NULL;
}

/* Returns what the value should have been, or NULL if it is good. */
static const char *read_value(struct sqs_request *q, const struct attribute *a, struct bytes value,
                              bool *out_is_fifo)
{
    void *field = field_of(q->control->settings, a);
    char *text =
        a->kind == DOCUMENT ? messaging_document(q->r, value) : messaging_text(q->r, value);
    if (a->kind == NUMBER) {
        return messaging_number(value, field) ? NULL : "a whole number in its range";
    }
    if (text == NULL) {
        return "a JSON object, or empty";
    }
    if (a->kind == DOCUMENT || a->kind == TEXT) {
        *(char **)field = text;
        return message_text_valid(value) == value.size ? NULL : "text";
    }
    bool is_on = strcasecmp(text, a->words[1]) == 0;
    if (a->kind == FLAG) {
        *(protobuf_c_boolean *)field = is_on;
    } else {
        *out_is_fifo = is_on;
    }
    return is_on || strcasecmp(text, a->words[0]) == 0
               ? NULL
               : messaging_text(q->r, arena_format(q->arena, "%s or %s", a->words[0], a->words[1]));
}

static bool read_attribute(struct sqs_request *q, const struct value *item, bool is_new,
                           bool *out_is_fifo)
{
    const struct attribute *a = find(q, item->name);
    if (a == NULL) {
        return false;
    }
    bool is_misplaced = a->is_of_fifo && !sqs_is_fifo_name(bytes_of_string(q->name)) &&
                        !(is_new && (a->kind == FIFO_QUEUE || *out_is_fifo));
    if (a->kind >= ARN || is_misplaced) {
        sqs_reject(q, SQS_ATTRIBUTE_NAME, "The attribute %s %s.", a->name,
                   is_misplaced ? "is only for FIFO queues, whose names end with .fifo"
                                : "is read-only");
        return false;
    }
    q->control->given |= a->given;
    if (a->kind == REDRIVE_POLICY) {
        return read_redrive_policy(q, value_own_bytes(item));
    }
    const char *expected = read_value(q, a, value_own_bytes(item), out_is_fifo);
    if (expected != NULL) {
        sqs_reject(q, SQS_ATTRIBUTE_VALUE, "The attribute %s must be %s.", a->name, expected);
    }
    return expected == NULL;
}

bool sqs_read_attributes(struct sqs_request *q)
{
    const Weir__QueueSettings *settings = q->control->settings;
    bool is_new = q->control->action == WEIR__QUEUE_CONTROL__ACTION__CREATE;
    bool has_fifo_name = sqs_is_fifo_name(bytes_of_string(q->name));
    bool is_fifo = has_fifo_name && q->queue != 0;
    VALUE_FOR_EACH(item, value_get(q->input, "Attributes"))
    {
        if (!read_attribute(q, item, is_new, &is_fifo)) {
            return false;
        }
    }
    if (is_fifo != has_fifo_name && is_new) {
        sqs_reject(
            q, SQS_INVALID_VALUE,
            "A FIFO queue needs both the attribute FifoQueue=true and a name that ends with .fifo.");
    } else if (is_fifo != has_fifo_name) {
        sqs_reject(q, SQS_ATTRIBUTE_VALUE, "The attribute FifoQueue cannot be changed.");
    } else if (settings->managed_encryption && settings->key[0] != '\0') {
        sqs_reject(q, SQS_ATTRIBUTE_NAME,
                   "A queue has either SqsManagedSseEnabled or a KmsMasterKeyId.");
    } else {
        const char *dead = settings->dead_letter_queue;
        bool is_same = q->row != NULL && strcmp(dead, q->row->settings->dead_letter_queue) == 0;
        return gateway_authorize_queue(q->r, ACCESS_DEAD_LETTERS, is_same ? "" : dead);
    }
    return false;
}

void sqs_set_attributes(struct sqs_request *q, const Weir__QueueRow *row)
{
    (void)row;
    if (sqs_begin_control(q, WEIR__QUEUE_CONTROL__ACTION__SET) && sqs_read_attributes(q)) {
        sqs_call_control(q, NULL);
    }
}

/* ---- writing them into a response ---- */

struct selection {
    bool is_wanted[ATTRIBUTES];
    struct value *map;
};

static bool is_present(const struct attribute *a, const Weir__QueueRow *row)
{
    const Weir__QueueSettings *settings = row->settings;
    if (a->given == QUEUE_GIVEN(KEY_REUSE)) {
        return settings->key[0] != '\0' || settings->key_reuse_s != DEFAULT_KEY_REUSE_S;
    }
    if (a->kind == TEXT || a->kind == DOCUMENT) {
        return **(char **)field_of(settings, a) != '\0';
    }
    return a->kind == REDRIVE_POLICY ? settings->max_receives != 0
                                     : !a->is_of_fifo || row->kind == WEIR__QUEUE_ROW__KIND__FIFO;
}

static void add_attribute(struct sqs_request *q, const struct attribute *a,
                          const Weir__QueueRow *row, struct value *map)
{
    const Weir__QueueSettings *settings = row->settings;
    switch (a->kind) {
    case NUMBER:
        value_add_decimal(q->arena, map, a->name, *(uint32_t *)field_of(settings, a));
        break;
    case FLAG:
        value_add_text(q->arena, map, a->name,
                       a->words[*(protobuf_c_boolean *)field_of(settings, a) != 0]);
        break;
    case TEXT:
    case DOCUMENT:
        value_add_text(q->arena, map, a->name, *(char **)field_of(settings, a));
        break;
    case REDRIVE_POLICY:
        value_add_format(q->arena, map, a->name,
                         "{\"deadLetterTargetArn\":\"%s\",\"maxReceiveCount\":%u}",
                         sqs_arn(q, settings->dead_letter_queue), settings->max_receives);
        break;
    case FIFO_QUEUE:
        value_add_text(q->arena, map, a->name, "true");
        break;
    case ARN:
        value_add_text(q->arena, map, a->name, sqs_arn(q, row->name));
        break;
    case TIME:
        value_add_decimal(q->arena, map, a->name, *(uint64_t *)field_of(row, a) / 1000);
        break;
    case COUNT:
        break; /* on_counted() adds it */
    }
}

static void respond(struct sqs_request *q, struct value *map)
{
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    value_append(output, bytes_of_string("Attributes"), value_count(map) > 0 ? map : NULL);
    sqs_respond(q, output);
}

static void on_counted(struct sqs_request *q, const void *message)
{
    const Weir__QueueLookReply *reply = message;
    const struct selection *s = q->state;
    q->r->has_inexact_counts = reply->counts->is_estimate; /* SQS has no queues over streams */
    for (size_t i = 0; i < ATTRIBUTES; i++) {
        const struct attribute *a = &attributes[i];
        if (s->is_wanted[i] && a->kind == COUNT) { /* KEDA parses it into 32 bits */
            value_add_decimal(q->arena, s->map, a->name,
                              min_u64(*(uint64_t *)field_of(reply->counts, a), INT32_MAX));
        }
    }
    respond(q, s->map);
}

void sqs_get_attributes(struct sqs_request *q, const Weir__QueueRow *row)
{
    struct selection *s = gateway_take(q->r, sizeof(*s));
    bool wants_all = false, wants_counts = false;
    if (s == NULL) {
        return;
    }
    VALUE_FOR_EACH(name, value_get(q->input, "AttributeNames"))
    {
        if (bytes_equal(value_own_bytes(name), bytes_of_string("All"))) {
            wants_all = true;
            continue;
        }
        const struct attribute *a = find(q, value_own_bytes(name));
        if (a == NULL) {
            return;
        }
        s->is_wanted[a - attributes] = true;
    }
    s->map = value_new(q->arena, VALUE_MAP);
    for (size_t i = 0; i < ATTRIBUTES; i++) {
        s->is_wanted[i] = s->is_wanted[i] || wants_all;
        if (s->is_wanted[i] && is_present(&attributes[i], row)) {
            wants_counts = wants_counts || attributes[i].kind == COUNT;
            add_attribute(q, &attributes[i], row, s->map);
        }
    }
    q->state = s;
    if (wants_counts) {
        sqs_count_messages(q, on_counted);
    } else {
        respond(q, s->map);
    }
}
