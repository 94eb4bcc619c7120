/* The attributes of topics and subscriptions: their settings as SNS names and writes them. The
 * controllers store what they are given, so everything is validated here. */
#include <stddef.h>
#include <strings.h>

#include "base/cleanup.h"
#include "base/date.h"
#include "base/minmax.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/sns/private.h"
#include "lib/aws/api_time.h"
#include "lib/aws/message_attribute.h"
#include "lib/aws/tree.h"
#include "lib/topics/filter.h"
#include "lib/topics/retry.h"

enum { TEXT_MAX = 2048, POLICY_MAX = 30 * 1024, ARCHIVE_DAYS_MAX = 365, ATTRIBUTES_MAX = 32 };

enum kind { TEXT, DOCUMENT, NUMBER, FLAG };

struct attribute {
    const char *name;
    enum kind kind;
    uint32_t given;
    size_t offset; /* in the settings; 0: `check` stores it */
    /* Gets the value, where a document is compact, and empty if it was {}. May be NULL. */
    bool (*check)(struct sns_request *q, const char *name, char *text);
    uint32_t min, max;    /* of a number; of bytes, if that is not TEXT_MAX */
    const char *words[2]; /* of a flag: off and on */
    bool is_of_fifo;
};

static void *field_of(const void *settings, const struct attribute *a)
{
    return (void *)((uintptr_t)settings + a->offset);
}

/* NULL if it is empty. */
static const struct value *tree_of(struct sns_request *q, const char *document)
{
    const struct value *tree = NULL;
    return tree_read(q->arena, bytes_of_string(document), &tree) == STATUS_OK ? tree : NULL;
}

static bool check_delivery_policy(struct sns_request *q, const char *name, char *text)
{
    struct retry_policy policy = retry_policy_default();
    enum retry_scope scope =
        q->control->subscription == NULL ? RETRY_OF_TOPIC : RETRY_OF_SUBSCRIPTION;
    struct error error;
    return retry_policy_apply(&policy, scope, bytes_of_string(text), &error) == STATUS_OK ||
           sns_invalid(q, "%s: %s", name, error.text);
}

/* ---- of topics ---- */

bool sns_check_policy(struct sns_request *q, const char *text)
{
    struct iam_policy *policy = NULL;
    struct error error;
    bool good = text[0] == '\0' ||
                iam_compile(bytes_of_string(text), IAM_RESOURCE, &policy, &error) == STATUS_OK;
    iam_policy_free(policy);
    return good || sns_invalid(q, "Policy: %s", error.text);
}

static bool store_inert(struct sns_request *q, const char *name, char *text)
{
    Weir__TopicSettings *settings = q->control->settings;
    Weir__Tag *pair = gateway_take(q->r, sizeof(*pair));
    if (pair != NULL) {
        weir__tag__init(pair);
        pair->key = messaging_text(q->r, bytes_of_string(name));
        pair->value = text;
        settings->inert[settings->n_inert++] = pair;
        q->control->given |= TOPIC_GIVEN(INERT);
    }
    return pair != NULL;
}

/* Its text is stored as well, because Terraform wants the days back as it wrote them. */
static bool store_archive_policy(struct sns_request *q, const char *name, char *text)
{
    static const char member[] = "MessageRetentionPeriod";
    const struct value *policy = tree_of(q, text);
    uint32_t quoted = 0;
    int64_t days = messaging_number(value_bytes(policy, member), &quoted)
                       ? quoted
                       : value_int(policy, member, 0);
    if (policy != NULL && (value_count(policy) != 1 || days < 1 || days > ARCHIVE_DAYS_MAX)) {
        return sns_invalid(q, "%s: it has a %s of 1 to %d days", name, member, ARCHIVE_DAYS_MAX);
    }
    q->control->settings->archive_days = (uint32_t)days;
    return store_inert(q, name, text);
}

static bool store_protection(struct sns_request *q, const char *name, char *text)
{
    return sns_check_protection(q, text) && store_inert(q, name, text);
}

static bool check_fifo(struct sns_request *q, const char *name, char *text)
{
    if (q->control->action != WEIR__TOPIC_CONTROL__ACTION__CREATE) {
        return sns_invalid(q, "AttributeName: %s cannot be changed", name);
    }
    return strcasecmp(text, sqs_is_fifo_name(bytes_of_string(q->name)) ? "true" : "false") == 0 ||
           sns_invalid(q, "a FIFO topic needs both %s=true and a name that ends with .fifo", name);
}

#define TOPIC(id, field) .given = TOPIC_GIVEN(id), .offset = offsetof(Weir__TopicSettings, field)
#define INERT(name)                      \
    {                                    \
        name, TEXT, .check = store_inert \
    }
#define FEEDBACK(of)                                                           \
    INERT(of "SuccessFeedbackRoleArn"), INERT(of "SuccessFeedbackSampleRate"), \
        INERT(of "FailureFeedbackRoleArn")

static const struct attribute of_topics[] = {
    {"DisplayName", TEXT, TOPIC(DISPLAY_NAME, display_name), .max = 400},
    {"Policy", DOCUMENT, TOPIC(POLICY, policy), .max = POLICY_MAX},
    {"DeliveryPolicy", DOCUMENT, TOPIC(DELIVERY_POLICY, delivery_policy), check_delivery_policy},
    {"SignatureVersion", NUMBER, TOPIC(SIGNATURE_VERSION, signature_version), .min = 1, 2},
    {"MaximumMessageSize", NUMBER, TOPIC(MAX_MESSAGE_BYTES, max_message_bytes), .min = 1024,
     1024 * 1024},
    {"KmsMasterKeyId", TEXT, TOPIC(KEY, key)},
    {"ArchivePolicy", DOCUMENT, TOPIC_GIVEN(ARCHIVE_DAYS), .check = store_archive_policy},
    {"WeirSignForQueues", FLAG, TOPIC(UNSIGNED_FOR_QUEUES, unsigned_for_queues),
     .words = {"true", "false"}},
    {"FifoTopic", TEXT, .check = check_fifo},
    {"ContentBasedDeduplication", FLAG, TOPIC(CONTENT_DEDUPLICATION, content_deduplication),
     .words = {"false", "true"}, true},
    {"FifoThroughputScope", FLAG, TOPIC(THROUGHPUT_BY_GROUP, throughput_by_group),
     .words = {"Topic", "MessageGroup"}, true},
    INERT("TracingConfig"),
    FEEDBACK("Application"),
    FEEDBACK("Firehose"),
    FEEDBACK("HTTP"),
    FEEDBACK("Lambda"),
    FEEDBACK("SQS"),
    {0},
};

/* ---- of subscriptions ---- */

static bool store_redrive_policy(struct sns_request *q, const char *name, char *text)
{
    Weir__SubscriptionSettings *settings = q->control->subscription->settings;
    const struct value *policy = tree_of(q, text);
    struct bytes queue = sqs_name_in_arn(value_bytes(policy, "deadLetterTargetArn"),
                                         messaging_region(q->r), gateway_owner(q->r));
    settings->dead_letter_queue = messaging_text(q->r, queue);
    settings->may_send_dead_letters =
        queue.size > 0 && sns_could_send(q, settings->dead_letter_queue);
    return policy == NULL || (queue.size > 0 && value_count(policy) == 1) ||
           sns_invalid(q, "%s: expected {\"deadLetterTargetArn\": \"%s\"}", name,
                       gateway_arn(q->r, ARN_QUEUE, "NAME"));
}

static bool store_replay_policy(struct sns_request *q, const char *name, char *text)
{
    Weir__SubscriptionSettings *settings = q->control->subscription->settings;
    const struct value *policy = tree_of(q, text);
    bool has_end = value_has(policy, "EndingPoint");
    int64_t from_ms = 0, until_ms = 0;
    if (policy != NULL &&
        (!value_is(policy, "PointType", "Timestamp") || value_count(policy) != 2U + has_end ||
         !form_time(value_bytes(policy, "StartingPoint"), &from_ms) ||
         (has_end &&
          (!form_time(value_bytes(policy, "EndingPoint"), &until_ms) || until_ms <= from_ms)))) {
        return sns_invalid(
            q,
            "%s: it has the PointType Timestamp, a StartingPoint such as 2026-02-01T12:00:00Z, and perhaps a later EndingPoint",
            name);
    }
    settings->replay_from_ms = policy == NULL ? 0 : max_u64((uint64_t)from_ms, 1);
    settings->replay_until_ms = (uint64_t)until_ms;
    q->control->given |= SUBSCRIPTION_GIVEN(REPLAY_FROM) | SUBSCRIPTION_GIVEN(REPLAY_UNTIL);
    return true;
}

#define SUBSCRIPTION(id, field) \
    .given = SUBSCRIPTION_GIVEN(id), .offset = offsetof(Weir__SubscriptionSettings, field)

static const struct attribute of_subscriptions[] = {
    {"RawMessageDelivery", FLAG, SUBSCRIPTION(RAW, raw), .words = {"false", "true"}},
    {"FilterPolicy", DOCUMENT, SUBSCRIPTION(FILTER_POLICY, filter_policy),
     .max = FILTER_POLICY_BYTES_MAX},
    {"FilterPolicyScope", FLAG, SUBSCRIPTION(FILTER_BODY, filter_body),
     .words = {"MessageAttributes", "MessageBody"}},
    {"DeliveryPolicy", DOCUMENT, SUBSCRIPTION(DELIVERY_POLICY, delivery_policy),
     check_delivery_policy},
    {"RedrivePolicy", DOCUMENT,
     SUBSCRIPTION_GIVEN(DEAD_LETTER_QUEUE) | SUBSCRIPTION_GIVEN(MAY_SEND_DEAD_LETTERS),
     .check = store_redrive_policy},
    {"ReplayPolicy", DOCUMENT, SUBSCRIPTION(REPLAY_POLICY, replay_policy), store_replay_policy},
    {"SubscriptionRoleArn", TEXT, SUBSCRIPTION(ROLE_ARN, role_arn)},
    {"WeirKeepUndelivered", FLAG, SUBSCRIPTION(DROP_UNDELIVERED, drop_undelivered),
     .words = {"true", "false"}},
    {0},
};

/* ---- reading them from a request ---- */

static bool read_text(struct sns_request *q, const struct attribute *a, struct bytes value,
                      void *settings)
{
    char *text =
        a->kind == DOCUMENT ? messaging_document(q->r, value) : messaging_text(q->r, value);
    uint32_t most = a->max != 0 ? a->max : TEXT_MAX;
    if (text == NULL || strlen(text) > most || message_text_valid(value) != value.size) {
        return sns_invalid(q, "%s: it must be %s of up to %u bytes", a->name,
                           a->kind == DOCUMENT ? "a JSON object" : "text", most);
    }
    if (a->kind == DOCUMENT && strcmp(text, "{}") == 0) {
        text[0] = '\0';
    }
    if (a->offset != 0) {
        *(char **)field_of(settings, a) = text;
    }
    return a->check == NULL || a->check(q, a->name, text);
}

static bool read_one(struct sns_request *q, const struct attribute *a, struct bytes name,
                     struct bytes value, void *settings)
{
    while (a->name != NULL && !bytes_equal(name, bytes_of_string(a->name))) {
        a++;
    }
    if (a->name == NULL) {
        return sns_invalid(q, "AttributeName: %.100s is unknown or read-only",
                           messaging_text(q->r, name));
    }
    q->control->given |= a->given;
    if (a->kind == NUMBER) {
        uint32_t *number = field_of(settings, a);
        return (messaging_number(value, number) && *number >= a->min && *number <= a->max) ||
               sns_invalid(q, "%s: it must be from %u to %u", a->name, a->min, a->max);
    }
    if (a->kind != FLAG) {
        return read_text(q, a, value, settings);
    }
    const char *word = messaging_text(q->r, value);
    bool is_on = strcasecmp(word, a->words[1]) == 0;
    *(protobuf_c_boolean *)field_of(settings, a) = is_on;
    if (is_on && a->is_of_fifo && !sqs_is_fifo_name(bytes_of_string(q->name))) {
        return sns_invalid(q, "AttributeName: %s is only for FIFO topics", a->name);
    }
    return is_on || strcasecmp(word, a->words[0]) == 0 ||
           sns_invalid(q, "%s: it must be %s or %s", a->name, a->words[0], a->words[1]);
}

static bool read_all(struct sns_request *q, const struct attribute *table, void *settings)
{
    const struct value *map = value_get(q->input, "Attributes");
    if (value_has(q->input, "AttributeName")) {
        return read_one(q, table, value_bytes(q->input, "AttributeName"),
                        value_bytes(q->input, "AttributeValue"), settings);
    }
    if (value_count(map) > ATTRIBUTES_MAX) {
        return sns_invalid(q, "Attributes: there are too many");
    }
    VALUE_FOR_EACH(entry, map)
    {
        if (!read_one(q, table, entry->name, value_own_bytes(entry), settings)) {
            return false;
        }
    }
    return true;
}

/* It is stored like an attribute, but has operations and permissions of its own. */
static bool read_protection(struct sns_request *q)
{
    static const struct attribute policy = {SNS_PROTECTION, DOCUMENT, .check = store_protection,
                                            .max = POLICY_MAX};
    return !value_has(q->input, policy.name) ||
           read_text(q, &policy, value_bytes(q->input, policy.name), q->control->settings);
}

bool sns_read_topic_attributes(struct sns_request *q, const Weir__TopicRow *row)
{
    Weir__TopicSettings *settings = q->control->settings;
    Weir__Tag **inert = gateway_take(q->r, (ATTRIBUTES_MAX + 1) * sizeof(Weir__Tag *));
    if (inert == NULL) {
        return false;
    }
    settings->inert = inert;
    if (!read_all(q, of_topics, settings) || !read_protection(q) ||
        !sns_check_policy(q, settings->policy)) {
        return false;
    }
    if (row == NULL) {
        return value_has(value_get(q->input, "Attributes"), "FifoTopic") ||
               check_fifo(q, "FifoTopic", (char[]){"false"});
    }
    if (q->control->action ==
        WEIR__TOPIC_CONTROL__ACTION__CREATE) { /* naming a default is no conflict */
        if (row->settings->signature_version == 0 && settings->signature_version == 1) {
            settings->signature_version = 0;
        }
        if (row->settings->max_message_bytes == 0 &&
            settings->max_message_bytes == SNS_MESSAGE_BYTES) {
            settings->max_message_bytes = 0;
        }
    }
    return true;
}

bool sns_read_subscription_attributes(struct sns_request *q)
{
    const Weir__SubscriptionRow *row = q->control->subscription;
    struct filter *filter = NULL;
    struct error error;
    const char *before = row->settings->dead_letter_queue;
    if (!read_all(q, of_subscriptions, row->settings)) {
        return false;
    }
    const char *dead = row->settings->dead_letter_queue;
    if (!gateway_authorize_queue(q->r, ACCESS_DEAD_LETTERS,
                                 strcmp(dead, before) == 0 ? "" : dead)) {
        return false;
    }
    if (row->settings->raw && row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__LAMBDA) {
        return sns_invalid(q, "RawMessageDelivery: a function always gets an event");
    }
    enum status status = filter_compile(
        bytes_of_string(row->settings->filter_policy),
        row->settings->filter_body ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES, &filter, &error);
    filter_free(filter);
    return status == STATUS_OK || sns_invalid(q, "FilterPolicy: %s", error.text);
}

/* ---- writing them into a response ---- */

/* Those that are set. They replace the defaults that the map has already. */
static void write_all(struct sns_request *q, const struct attribute *a, const void *settings,
                      struct value *map)
{
    for (; a->name != NULL; a++) {
        const void *field = field_of(settings, a);
        if (a->kind == NUMBER && *(const uint32_t *)field != 0) {
            value_add_decimal(q->arena, map, a->name, *(const uint32_t *)field);
        } else if (a->kind == FLAG && *(const protobuf_c_boolean *)field) {
            value_add_text(q->arena, map, a->name, a->words[1]);
        } else if (a->kind <= DOCUMENT && a->offset != 0 && **(char *const *)field != '\0') {
            value_add_text(q->arena, map, a->name, *(char *const *)field);
        }
    }
}

/* `own` is the subscription's policy; NULL for the topic's. */
static void write_effective_policy(struct sns_request *q, const Weir__TopicRow *topic,
                                   const char *own, struct value *map)
{
    AUTO(buf_release) struct buf text = {0};
    struct retry_policy policy = retry_policy_default();
    struct error error;
    enum status status = retry_policy_apply(
        &policy, RETRY_OF_TOPIC, bytes_of_string(topic->settings->delivery_policy), &error);
    if (status == STATUS_OK && own != NULL) {
        status = retry_policy_apply(&policy, RETRY_OF_SUBSCRIPTION, bytes_of_string(own), &error);
    }
    if (status == STATUS_OK &&
        retry_policy_write(&policy, own == NULL ? RETRY_OF_TOPIC : RETRY_OF_SUBSCRIPTION, &text) ==
            STATUS_OK) {
        value_add_bytes(q->arena, map, "EffectiveDeliveryPolicy",
                        arena_copy(q->arena, buf_bytes(&text)));
    }
}

char *sns_policy(struct sns_request *q, const Weir__TopicRow *row)
{
    if (row->settings->policy[0] != '\0') {
        return row->settings->policy;
    }
    struct bytes text = arena_format(
        q->arena,
        "{\"Version\":\"2008-10-17\",\"Id\":\"__default_policy_ID\",\"Statement\":[{"
        "\"Sid\":\"__default_statement_ID\",\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"*\"},"
        "\"Action\":[\"SNS:GetTopicAttributes\",\"SNS:SetTopicAttributes\",\"SNS:AddPermission\","
        "\"SNS:RemovePermission\",\"SNS:DeleteTopic\",\"SNS:Subscribe\","
        "\"SNS:ListSubscriptionsByTopic\",\"SNS:Publish\"],\"Resource\":\"%s\","
        "\"Condition\":{\"StringEquals\":{\"AWS:SourceOwner\":\"%s\"}}}]}",
        q->arn, gateway_account(q->r->gateway));
    return messaging_text(q->r, text);
}

void sns_write_topic_attributes(struct sns_request *q, const Weir__TopicRow *row, struct value *map)
{
    const Weir__TopicSettings *settings = row->settings;
    value_add_text(q->arena, map, "DisplayName", "");
    value_add_text(q->arena, map, "Policy", sns_policy(q, row));
    if (row->entrance != 0) {
        value_add_text(q->arena, map, "FifoTopic", "true");
        value_add_text(q->arena, map, "ContentBasedDeduplication", "false");
        value_add_text(q->arena, map, "FifoThroughputScope", "Topic");
    }
    if (settings->archive_days != 0) {
        char time[MOMENT_TEXT_BYTES];
        uint64_t oldest_ms =
            gateway_wall_ms(q->r->gateway) - (uint64_t)settings->archive_days * DAY_S * 1000;
        moment_text(max_u64(oldest_ms, row->places[0]->since_ms), time);
        value_add_text(q->arena, map, "BeginningArchiveTime", time);
    }
    for (size_t i = 0; i < settings->n_inert; i++) {
        if (strcmp(settings->inert[i]->key, SNS_PROTECTION) != 0) {
            value_add_text(q->arena, map, settings->inert[i]->key, settings->inert[i]->value);
        }
    }
    write_effective_policy(q, row, NULL, map);
    write_all(q, of_topics, settings, map);
}

void sns_write_subscription_attributes(struct sns_request *q, const Weir__TopicRow *topic,
                                       const Weir__SubscriptionRow *row, struct value *map)
{
    const Weir__SubscriptionSettings *settings = row->settings;
    value_add_text(q->arena, map, "RawMessageDelivery", "false");
    if (settings->filter_policy[0] != '\0') {
        value_add_text(q->arena, map, "FilterPolicyScope", "MessageAttributes");
    }
    if (settings->dead_letter_queue[0] != '\0') {
        value_add_format(q->arena, map, "RedrivePolicy", "{\"deadLetterTargetArn\":\"%s\"}",
                         gateway_arn(q->r, ARN_QUEUE, settings->dead_letter_queue));
    }
    if (sns_is_http(row)) {
        write_effective_policy(q, topic, settings->delivery_policy, map);
    }
    write_all(q, of_subscriptions, settings, map);
}
