/* CreateTopics and the automatic creation of topics, which make a stream as CreateStream does. */
#include "base/stream_name.h"
#include "base/trace.h"
#include "broker/kafka/topics/private.h"
#include "broker/kafka/topics/topics.h"

enum { AUTOMATIC_MS = 5000, AUTOMATIC_MAX = 5 /* at a time, on one loop */ };

static _Thread_local uint32_t automatic_count;

/* NULL: it is good. */
static const char *fault_of_name(const char *name)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
    size_t length = strlen(name);
    if (length == 0 || length > STREAM_NAME_MAX || strspn(name, allowed) != length ||
        strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
        return "A topic's name has 1 to 128 characters of a-z A-Z 0-9 _ . -, and is not '.' or '..'.";
    }
    return stream_is_internal(name) ? "Names that begin with _weir_ are Weir's own." : NULL;
}

static void begin_call(struct kafka_request *r, Weir__CreateStream *call, const char *name,
                       Weir__KafkaChange *settings)
{
    weir__create_stream__init(call);
    call->name = borrowed(name);
    call->shards = r->kafka->options.default_partitions;
    call->limited = true;
    call->by = (char *)(uintptr_t)arena_copy(&r->arena, bytes_of_string(kafka_principal(r))).data;
    call->kafka = settings;
    settings->action = WEIR__KAFKA_CHANGE__ACTION__ON;
}

/* ---- CreateTopics ---- */

static bool has_good_shape(struct kafka_request *r, struct change *change,
                           const struct kafka_new_topic *in)
{
    if (in->assignments.count > 0) {
        return change_report(r, change, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                             "Weir places replicas itself: give only a number of partitions.");
    }
    if (in->num_partitions != -1 &&
        (in->num_partitions < 1 || in->num_partitions > SHARDS_PER_STREAM_MAX)) {
        return change_report(r, change, KAFKA_INVALID_PARTITIONS, "A topic has 1 to %d partitions.",
                             SHARDS_PER_STREAM_MAX);
    }
    if (in->replication_factor != -1 &&
        (in->replication_factor < 1 || in->replication_factor > REPLICAS_PER_SHARD)) {
        return change_report(r, change, KAFKA_INVALID_REPLICATION_FACTOR,
                             "Every partition has %d replicas: ask for at most so many.",
                             REPLICAS_PER_SHARD);
    }
    return true;
}

/* NULL: refused, or out of memory. */
static Weir__KafkaChange *read_settings(struct kafka_request *r, struct change *change,
                                        const struct kafka_new_topic *in)
{
    Weir__KafkaChange *settings = change_new_settings(r, in->configs.count);
    struct error error;
    for (uint32_t i = 0; settings != NULL && i < in->configs.count; i++) {
        const struct kafka_new_config *config = &in->configs.at[i];
        if (config->value == NULL) {
            (void)change_report(r, change, KAFKA_INVALID_CONFIG, "The setting %.100s has no value.",
                                config->name);
            return NULL;
        }
        change_add_setting(settings, config->name, config->value);
    }
    if (settings != NULL && kafka_change_check(settings, &error) != STATUS_OK) {
        (void)change_report(r, change, KAFKA_INVALID_CONFIG, "%s", error.text);
        return NULL;
    }
    return settings;
}

/* Whether a topic exists is for the controllers to say, since our metadata may be behind. */
static bool is_free(struct kafka_request *r, struct change *change)
{
    const struct route_stream *stream = route_stream_by_name(r->kafka->broker->route, change->name);
    if (stream == NULL || stream->state == WEIR__STREAM_STATE__STREAM_DELETING) {
        return true;
    }
    if (route_topic(stream) == NULL) {
        return change_report(
            r, change, KAFKA_TOPIC_ALREADY_EXISTS,
            "A stream has this name, but is not a topic. To make it one, run: weirctl stream kafka %s on",
            change->name);
    }
    return !r->in.create_topics.validate_only ||
           change_report(r, change, KAFKA_TOPIC_ALREADY_EXISTS, "Topic '%s' already exists.",
                         change->name);
}

static void prepare(struct kafka_request *r, struct change *change,
                    const struct kafka_new_topic *in)
{
    const char *fault = fault_of_name(in->name);
    if (fault != NULL) {
        (void)change_report(r, change, KAFKA_INVALID_TOPIC_EXCEPTION, "%s", fault);
        return;
    }
    if (!change_is_allowed(
            r, change,
            kafka_authorize_name(r, ACCESS_kinesis_CreateStream, bytes_of_string(in->name))) ||
        !is_free(r, change) || !has_good_shape(r, change, in)) {
        return;
    }
    Weir__KafkaChange *settings = read_settings(r, change, in);
    if (settings != NULL) {
        begin_call(r, &change->call.create, in->name, settings);
        change->call.create.shards = in->num_partitions == -1 ? r->kafka->options.default_partitions
                                                              : (uint32_t)in->num_partitions;
    }
}

static void describe_settings(struct kafka_request *r, const Weir__KafkaChange *settings,
                              struct kafka_new_topic_result *out)
{
    Weir__StreamAttributes stream = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__KafkaTopic topic = WEIR__KAFKA_TOPIC__INIT;
    const struct kafka_effects effects = kafka_effects_of(&stream, KAFKA_RETENTION_HOURS, settings);
    topic.settings = settings->set;
    topic.n_settings = settings->n_set;
    topic.keeps_all = effects.keeps_all;
    stream.kafka = &topic;
    stream.retention_mib = effects.retention_mib;
    (void)KAFKA_LIST(&r->arena, out->configs, new_config_result, kafka_setting_count);
    out->configs.is_null = false;
    for (uint32_t i = 0; i < out->configs.count; i++) {
        struct kafka_new_config_result *config = &out->configs.at[i];
        config->name = kafka_settings[i].name;
        config->value = setting_shown(r, &kafka_settings[i], &stream, effects.retention_hours,
                                      &config->config_source);
    }
}

static void finish(struct kafka_request *r)
{
    const struct changes *all = r->state;
    for (uint32_t i = 0; i < all->count && !r->arena.failed; i++) {
        const struct change *change = &all->at[i];
        struct kafka_new_topic_result *out = &r->out.create_topics.topics.at[i];
        if (out->error_code != KAFKA_NONE) {
            continue;
        }
        out->num_partitions = (int32_t)change->call.create.shards;
        out->replication_factor = REPLICAS_PER_SHARD;
        describe_settings(r, change->call.create.kafka, out);
        const Weir__KafkaTopic *topic = change->after == NULL || change->after->attributes == NULL
                                            ? NULL
                                            : change->after->attributes->kafka;
        if (topic != NULL && topic->id.len == sizeof(out->topic_id.bytes)) {
            memcpy(out->topic_id.bytes, topic->id.data, topic->id.len);
        }
    }
    kafka_respond(r);
}

void serve_create_topics(struct kafka_request *r)
{
    const struct kafka_create_topics_request *in = &r->in.create_topics;
    struct kafka_create_topics_response *out = &r->out.create_topics;
    (void)KAFKA_LIST(&r->arena, out->topics, new_topic_result, in->topics.count);
    struct changes *all = changes_new(r, in->topics.count, in->timeout_ms);
    if (all == NULL) {
        return;
    }
    for (uint32_t i = 0; i < all->count; i++) {
        struct kafka_new_topic_result *result = &out->topics.at[i];
        result->name = in->topics.at[i].name;
        all->at[i] = (struct change){.name = result->name,
                                     .error_code = &result->error_code,
                                     .error_message = &result->error_message};
        prepare(r, &all->at[i], &in->topics.at[i]);
    }
    changes_run(r, in->validate_only, finish);
}

/* ---- automatic creation ---- */

static void on_created(struct kafka_request *r, void *name, enum status status, const char *text,
                       const void *reply)
{
    (void)r;
    (void)reply;
    automatic_count--;
    if (status != STATUS_OK && status != STATUS_EXISTS && status != STATUS_IN_USE) {
        trace(TRACE_WARNING, "kafka", "topic %s cannot be created automatically: %s",
              (const char *)name, text);
    }
}

enum kafka_error kafka_topics_auto_create(struct kafka_request *r, const char *name)
{
    const struct route_stream *stream = route_stream_by_name(r->kafka->broker->route, name);
    if (!r->kafka->options.creates_topics ||
        (stream != NULL && stream->state != WEIR__STREAM_STATE__STREAM_DELETING)) {
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (fault_of_name(name) != NULL) {
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    }
    if (stream != NULL || automatic_count >= AUTOMATIC_MAX) {
        return KAFKA_LEADER_NOT_AVAILABLE; /* the client asks again */
    }
    enum kafka_error error =
        kafka_authorize_name(r, ACCESS_kinesis_CreateStream, bytes_of_string(name));
    Weir__CreateStream *call = arena_take(&r->arena, sizeof(*call));
    Weir__KafkaChange *settings = change_new_settings(r, 0);
    if (error != KAFKA_NONE || call == NULL || settings == NULL) {
        return error != KAFKA_NONE ? error : KAFKA_UNKNOWN_SERVER_ERROR;
    }
    begin_call(r, call, name, settings);
    call->request = change_new_id(r);
    automatic_count++;
    kafka_ask_controller(r, RPC_CREATE_STREAM, &call->base, NULL,
                         kafka_now_ms(r->kafka) + AUTOMATIC_MS, on_created, call->name);
    return KAFKA_LEADER_NOT_AVAILABLE;
}
