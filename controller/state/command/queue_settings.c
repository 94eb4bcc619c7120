/* The settings of a queue: defaults, ranges, and the rules for dead-letter queues. Errors use the
 * names that SQS has for them. */
#include "proto/schema/queue_settings.h"

#include <stdio.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "base/json_reader.h"
#include "base/text.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/queues.h"
#include "proto/schema/command_version.h"

enum {
    STANDARD = 1 << WEIR__QUEUE_ROW__KIND__STANDARD,
    FIFO = 1 << WEIR__QUEUE_ROW__KIND__FIFO,
    STREAM = 1 << WEIR__QUEUE_ROW__KIND__STREAM,
    SQS = STANDARD | FIFO,

    DAY_S = 24 * 3600,
    STREAM_MAX_RECEIVES = 6,
    SOURCE_QUEUES_MAX = 10,
};

/* Of a string, the range is that of its length. */
static const struct rule {
    const char *name;
    unsigned kinds;
    uint32_t min, max, initial;
} rules[QUEUE_SETTING_END] = {
    [QUEUE_SETTING_VISIBILITY] = {"VisibilityTimeout", SQS | STREAM, 0, 12 * 3600, 30},
    [QUEUE_SETTING_DELAY] = {"DelaySeconds", SQS, 0, UINT32_MAX, 0},
    [QUEUE_SETTING_WAIT] = {"ReceiveMessageWaitTimeSeconds", SQS | STREAM, 0, 20, 0},
    [QUEUE_SETTING_MAX_MESSAGE_BYTES] = {"MaximumMessageSize", SQS, 1024, 1 << 20, 1 << 20},
    [QUEUE_SETTING_RETENTION] = {"MessageRetentionPeriod", SQS, 60, 14 * DAY_S, 4 * DAY_S},
    [QUEUE_SETTING_KEEP] = {"keep", SQS, 0, 14 * DAY_S, QUEUE_KEEP_S},
    [QUEUE_SETTING_DELAY_MAX] = {"delay-max", SQS, 0, 365 * DAY_S, 900},
    [QUEUE_SETTING_CONTENT_DEDUPLICATION] = {"ContentBasedDeduplication", FIFO, 0, 1, 0},
    [QUEUE_SETTING_DEDUPLICATE_BY_GROUP] = {"DeduplicationScope", FIFO, 0, 1, 0},
    [QUEUE_SETTING_THROUGHPUT_BY_GROUP] = {"FifoThroughputLimit", FIFO, 0, 1, 0},
    [QUEUE_SETTING_DEAD_LETTER_QUEUE] = {"RedrivePolicy", SQS, 0, 80, 0},
    [QUEUE_SETTING_MAX_RECEIVES] = {"maxReceiveCount", SQS | STREAM, 0, 1000, 0},
    [QUEUE_SETTING_REDRIVE_ALLOW_POLICY] = {"RedriveAllowPolicy", SQS, 0, 4096, 0},
    [QUEUE_SETTING_POLICY] = {"Policy", SQS | STREAM, 0, 8192, 0},
    [QUEUE_SETTING_KEY] = {"KmsMasterKeyId", SQS, 0, COMMAND_KEY_ID_MAX, 0},
    [QUEUE_SETTING_KEY_REUSE] = {"KmsDataKeyReusePeriodSeconds", SQS, 60, DAY_S, 300},
    [QUEUE_SETTING_MANAGED_ENCRYPTION] = {"SqsManagedSseEnabled", SQS, 0, 1, 1},
};

/* ---- fields by number ---- */

static const ProtobufCFieldDescriptor *field_of(unsigned setting)
{
    return protobuf_c_message_descriptor_get_field(&weir__queue_settings__descriptor, setting);
}

static bool is_text(unsigned setting)
{
    return field_of(setting)->type == PROTOBUF_C_TYPE_STRING;
}

static char **text_of(Weir__QueueSettings *settings, unsigned setting)
{
    return (void *)((char *)settings + field_of(setting)->offset);
}

/* Flags too: protobuf_c_boolean is an int. */
static uint32_t *number_of(Weir__QueueSettings *settings, unsigned setting)
{
    return (void *)((char *)settings + field_of(setting)->offset);
}

static bool is_given(const struct queue_change *c, unsigned setting)
{
    return (c->command->control->given >> setting & 1) != 0;
}

static Weir__QueueSettings *given_settings(struct queue_change *c)
{
    Weir__QueueSettings *given = c->command->control->settings;
    return given != NULL ? given : queue_message(c, &weir__queue_settings__descriptor);
}

void queue_settings_default(struct queue_change *c, Weir__QueueRow *row)
{
    row->settings = queue_message(c, &weir__queue_settings__descriptor);
    for (unsigned s = 1; s < QUEUE_SETTING_END; s++) {
        if (!is_text(s)) {
            *number_of(row->settings, s) = rules[s].initial;
        }
    }
    if (row->kind == WEIR__QUEUE_ROW__KIND__STREAM) {
        row->settings->max_receives = STREAM_MAX_RECEIVES;
    }
}

bool queue_settings_match(struct queue_change *c, const Weir__QueueRow *row)
{
    Weir__QueueSettings *given = given_settings(c);
    for (unsigned s = 1; s < QUEUE_SETTING_END; s++) {
        bool is_equal = is_text(s) ? strcmp(*text_of(given, s), *text_of(row->settings, s)) == 0
                                   : *number_of(given, s) == *number_of(row->settings, s);
        if (is_given(c, s) && !is_equal) {
            return QUEUE_REJECT(c, STATUS_EXISTS,
                                "A queue with this name exists, and has another value of %s.",
                                rules[s].name);
        }
    }
    return true;
}

void queue_settings_event(struct queue_change *c, const Weir__QueueRow *row)
{
    char text[ERROR_TEXT_BYTES] = "";
    for (unsigned s = 1; s < QUEUE_SETTING_END; s++) {
        size_t size = strlen(text);
        if (is_given(c, s) && is_text(s)) {
            (void)snprintf(text + size, sizeof(text) - size, " %s", rules[s].name);
        } else if (is_given(c, s)) {
            (void)snprintf(text + size, sizeof(text) - size, " %s=%u", rules[s].name,
                           *number_of(row->settings, s));
        }
    }
    queue_event(c, row, "was changed:%s", text);
}

/* ---- dead-letter queues ---- */

struct allow_policy {
    struct bytes permission, sources[SOURCE_QUEUES_MAX];
    size_t source_count;
};

static bool is(struct bytes text, const char *word)
{
    return bytes_equal(text, bytes_of_string(word));
}

static bool read_string(struct json_reader *json, struct bytes *out)
{
    return json_peek(json) == '"' && json_read_string(json, out) == STATUS_OK;
}

static bool read_sources(struct json_reader *json, struct allow_policy *out)
{
    bool is_good = json_take(json, '[');
    for (bool more = is_good && json_peek(json) != ']'; more;
         more = is_good && json_take(json, ',')) {
        is_good = out->source_count < SOURCE_QUEUES_MAX &&
                  read_string(json, &out->sources[out->source_count++]);
    }
    return is_good && json_take(json, ']');
}

static bool read_allow_policy(struct queue_change *c, const char *text, struct allow_policy *out)
{
    struct bytes all = bytes_of_string(text), name;
    struct json_reader json = {
        .at = all.data, .end = all.data + all.size, .arena = &c->arena, .depth_max = 2};
    *out = (struct allow_policy){.permission = bytes_of_string(all.size == 0 ? "allowAll" : "")};
    if (all.size == 0) {
        return true;
    }
    bool is_good = json_take(&json, '{');
    do {
        is_good = is_good && json_read_name(&json, &name) == STATUS_OK &&
                  (is(name, "redrivePermission")
                       ? read_string(&json, &out->permission)
                       : is(name, "sourceQueueArns") && read_sources(&json, out));
    } while (is_good && json_take(&json, ','));
    CHECK(!c->arena.failed);
    return is_good && json_take(&json, '}') && json_peek(&json) == 0 &&
           (out->source_count > 0
                ? is(out->permission, "byQueue")
                : is(out->permission, "allowAll") || is(out->permission, "denyAll"));
}

static struct bytes last_field(struct bytes arn)
{
    const uint8_t *colon = arn.size == 0 ? NULL : memrchr(arn.data, ':', arn.size);
    return colon == NULL ? arn : bytes_of(colon + 1, arn.size - (size_t)(colon + 1 - arn.data));
}

static bool target_allows(struct queue_change *c, const Weir__QueueRow *target, const char *source)
{
    struct allow_policy policy;
    char arn[256];
    AUTO(settings_free) Weir__ClusterSettings *cluster = db_settings_get(c->db);
    if (cluster == NULL || !read_allow_policy(c, target->settings->redrive_allow_policy, &policy)) {
        return false;
    }
    (void)snprintf(arn, sizeof(arn), "arn:aws:sqs:%s:%s:%s", settings_region(cluster),
                   settings_account(cluster), source);
    /* A development cluster is in every region and account. */
    bool by_name =
        is_dev_cluster(db_meta(c->db)->cluster) && cluster->command_version >= COMMAND_VERSION_5;
    for (size_t i = 0; i < policy.source_count; i++) {
        if (by_name ? is(last_field(policy.sources[i]), source) : is(policy.sources[i], arn)) {
            return true;
        }
    }
    return is(policy.permission, "allowAll");
}

static bool check_dead_letter_queue(struct queue_change *c, const Weir__QueueRow *row)
{
    const char *name = row->settings->dead_letter_queue;
    if (row->kind != WEIR__QUEUE_ROW__KIND__STREAM &&
        (name[0] == '\0') != (row->settings->max_receives == 0)) {
        return QUEUE_REJECT(
            c, STATUS_INVALID,
            "A RedrivePolicy needs both a dead-letter queue and a maxReceiveCount.");
    }
    if (name[0] == '\0' || !is_given(c, QUEUE_SETTING_DEAD_LETTER_QUEUE)) {
        return true;
    }
    const Weir__QueueRow *target = db_queue_find(c->db, 0, name, &c->arena);
    const char *problem = strcmp(name, row->name) == 0 ? "is the queue itself"
                          : target == NULL             ? "does not exist"
                          : target->kind != row->kind  ? "is not of the same kind, FIFO or standard"
                          : !target_allows(c, target, row->name)
                              ? "does not allow this queue in its RedriveAllowPolicy"
                              : NULL;
    return problem == NULL ||
           QUEUE_REJECT(c, STATUS_INVALID, "Invalid RedrivePolicy: the dead-letter queue %s %s.",
                        name, problem);
}

/* ---- changes ---- */

static bool set_one(struct queue_change *c, Weir__QueueRow *row, Weir__QueueSettings *given,
                    unsigned s)
{
    const struct rule *rule = &rules[s];
    bool is_over_stream = row->kind == WEIR__QUEUE_ROW__KIND__STREAM;
    if ((rule->kinds >> row->kind & 1) == 0) {
        return QUEUE_REJECT(c, STATUS_VALIDATION, "A %s has no %s.",
                            is_over_stream ? "queue over a stream" : "standard queue", rule->name);
    }
    if (is_text(s)) {
        uint32_t max = is_over_stream && s == QUEUE_SETTING_POLICY ? POLICY_BYTES_MAX : rule->max;
        struct bytes text = bytes_of_string(*text_of(given, s));
        *text_of(row->settings, s) = *text_of(given, s);
        return (text.size <= max && utf8_is_valid(text)) ||
               QUEUE_REJECT(c, STATUS_VALIDATION, "%s must be text of at most %u bytes.",
                            rule->name, max);
    }
    uint32_t value = *number_of(given, s);
    *number_of(row->settings, s) = value;
    return (value >= rule->min && value <= rule->max) ||
           QUEUE_REJECT(c, STATUS_VALIDATION, "%s must be from %u to %u, not %u.", rule->name,
                        rule->min, rule->max, value);
}

/* Either kind of encryption replaces the other. */
static bool choose_encryption(struct queue_change *c, Weir__QueueSettings *settings)
{
    if (!settings->managed_encryption || settings->key[0] == '\0') {
        return true;
    }
    if (!is_given(c, QUEUE_SETTING_KEY)) {
        settings->key = queue_text(c, "");
        return true;
    }
    settings->managed_encryption = false;
    return !is_given(c, QUEUE_SETTING_MANAGED_ENCRYPTION) ||
           QUEUE_REJECT(c, STATUS_VALIDATION,
                        "A queue has either SqsManagedSseEnabled or a KmsMasterKeyId.");
}

bool queue_settings_set(struct queue_change *c, Weir__QueueRow *row)
{
    Weir__QueueSettings *given = given_settings(c), *settings = row->settings;
    struct allow_policy policy;
    for (unsigned s = 1; s < QUEUE_SETTING_END; s++) {
        if (is_given(c, s) && !set_one(c, row, given, s)) {
            return false;
        }
    }
    if (settings->delay_s > settings->delay_max_s) {
        return QUEUE_REJECT(c, STATUS_VALIDATION,
                            "DelaySeconds must be from 0 to %u (the queue's delay-max), not %u.",
                            settings->delay_max_s, settings->delay_s);
    }
    if (!read_allow_policy(c, settings->redrive_allow_policy, &policy)) {
        return QUEUE_REJECT(c, STATUS_INVALID,
                            "A RedriveAllowPolicy is JSON with the redrivePermission allowAll, "
                            "denyAll, or byQueue and 1 to %d sourceQueueArns.",
                            SOURCE_QUEUES_MAX);
    }
    return choose_encryption(c, settings) && check_dead_letter_queue(c, row);
}
