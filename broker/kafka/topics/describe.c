/* DescribeConfigs, from this loop's metadata. */
#include <stdlib.h>

#include "broker/kafka/topics/private.h"

/* One resource of the request. */
struct description {
    struct kafka_request *r;
    const struct kafka_describe_resource *in;
    struct kafka_describe_resource_result *out;
};

const char *setting_shown(struct kafka_request *r, const struct kafka_setting *setting,
                          const Weir__StreamAttributes *stream, uint32_t hours, int8_t *out_source)
{
    char number[KAFKA_SETTING_NUMBER_BYTES];
    const char *value = kafka_setting_value(setting, stream, hours, number);
    *out_source = value == NULL ? SOURCE_DEFAULT : SOURCE_TOPIC;
    return value == NULL ? setting->fallback
                         : (const char *)arena_copy(&r->arena, bytes_of_string(value)).data;
}

static bool is_wanted(const struct description *d, const char *name)
{
    bool is = d->in->configuration_keys.count == 0;
    for (uint32_t i = 0; !is && i < d->in->configuration_keys.count; i++) {
        is = strcmp(d->in->configuration_keys.at[i], name) == 0;
    }
    return is;
}

/* False: out of memory. */
static bool make_room(const struct description *d, size_t count)
{
    bool has_room = KAFKA_LIST(&d->r->arena, d->out->configs, described_config, count);
    d->out->configs.count = 0;
    return has_room;
}

/* As in Kafka, its synonyms are the values that it could have, with the one in force first. */
static void add(const struct description *d, const struct kafka_setting *setting, const char *value,
                int8_t source)
{
    if (!is_wanted(d, setting->name)) {
        return;
    }
    struct kafka_described_config *out = &d->out->configs.at[d->out->configs.count++];
    out->name = setting->name;
    out->value = value;
    out->config_source = source;
    out->config_type = (int8_t)setting->type;
    out->read_only = d->in->resource_type == RESOURCE_BROKER;
    if (d->r->in.describe_configs.include_synonyms &&
        KAFKA_LIST(&d->r->arena, out->synonyms, config_synonym, source == SOURCE_TOPIC ? 2 : 1)) {
        const char *default_name =
            setting->broker_name != NULL ? setting->broker_name : setting->name;
        out->synonyms.at[out->synonyms.count - 1] =
            (struct kafka_config_synonym){default_name, setting->fallback, SOURCE_DEFAULT};
        if (source != SOURCE_DEFAULT) {
            out->synonyms.at[0] = (struct kafka_config_synonym){setting->name, value, source};
        }
    }
}

static void describe_topic(const struct description *d)
{
    const struct route_stream *stream;
    enum kafka_error error = kafka_authorize_topic(d->r, ACCESS_kinesis_DescribeStreamSummary,
                                                   bytes_of_string(d->in->resource_name), &stream);
    if (error != KAFKA_NONE) {
        d->out->error_code = (int16_t)error;
        d->out->error_message = error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                    ? "There is no such topic."
                                    : kafka_refusal(d->r);
        return;
    }
    bool has_room = make_room(d, kafka_setting_count);
    for (size_t i = 0; has_room && i < kafka_setting_count; i++) {
        int8_t source;
        const char *value = setting_shown(d->r, &kafka_settings[i], stream->attributes,
                                          stream->retention_hours, &source);
        add(d, &kafka_settings[i], value, source);
    }
}

static void describe_broker(const struct description *d)
{
    const char *id = d->in->resource_name;
    if (id[0] == '\0') {
        return; /* the settings that were changed for all brokers at run time: there are none */
    }
    char *end;
    unsigned long number = strtoul(id, &end, 10);
    const struct route_broker *broker =
        *end != '\0' || number > UINT32_MAX
            ? NULL
            : route_broker(d->r->kafka->broker->route, (uint32_t)number);
    if (broker == NULL) {
        d->out->error_code = KAFKA_INVALID_REQUEST;
        d->out->error_message = "There is no broker with this ID.";
        return;
    }
    static_assert(REPLICAS_PER_SHARD == 3, "as shown below");
    const char *partitions =
        (const char *)arena_format(&d->r->arena, "%u", d->r->kafka->options.default_partitions)
            .data;
    const struct kafka_setting own[] = {
        {"auto.create.topics.enable",
         .fallback = d->r->kafka->options.creates_topics ? "true" : "false", KAFKA_SETTING_BOOLEAN},
        {"broker.id", .fallback = id, KAFKA_SETTING_INT},
        {"broker.rack", .fallback = broker->zone, KAFKA_SETTING_STRING},
        {"default.replication.factor", .fallback = "3", KAFKA_SETTING_INT},
        {"delete.topic.enable", .fallback = "true", KAFKA_SETTING_BOOLEAN},
        /* User interfaces choose their requests by it. */
        {"inter.broker.protocol.version", .fallback = "3.0", KAFKA_SETTING_STRING},
        {"log.retention.hours", .fallback = "168", KAFKA_SETTING_INT},
        {"node.id", .fallback = id, KAFKA_SETTING_INT},
        {"num.partitions", .fallback = partitions, KAFKA_SETTING_INT},
        {"offsets.retention.minutes", .fallback = "10080", KAFKA_SETTING_INT},
    };
    const size_t own_count = sizeof(own) / sizeof(own[0]);
    if (!make_room(d, own_count + kafka_setting_count)) {
        return;
    }
    for (size_t i = 0; i < own_count; i++) {
        add(d, &own[i], own[i].fallback, SOURCE_BROKER_FILE);
    }
    for (size_t i = 0; i < kafka_setting_count; i++) {
        struct kafka_setting setting = kafka_settings[i];
        if ((setting.name = setting.broker_name) != NULL) {
            add(d, &setting, setting.fallback, SOURCE_DEFAULT);
        }
    }
}

void serve_describe_configs(struct kafka_request *r)
{
    const struct kafka_describe_configs_request *in = &r->in.describe_configs;
    struct kafka_describe_configs_response *out = &r->out.describe_configs;
    bool has_room =
        KAFKA_LIST(&r->arena, out->results, describe_resource_result, in->resources.count);
    for (uint32_t i = 0; has_room && i < out->results.count && !r->arena.failed; i++) {
        const struct description d = {r, &in->resources.at[i], &out->results.at[i]};
        d.out->resource_type = d.in->resource_type;
        d.out->resource_name = d.in->resource_name;
        if (d.in->resource_type == RESOURCE_TOPIC) {
            describe_topic(&d);
        } else if (d.in->resource_type == RESOURCE_BROKER) {
            describe_broker(&d);
        } else {
            d.out->error_code = KAFKA_INVALID_REQUEST;
            d.out->error_message = "Only topics and brokers have settings.";
        }
    }
    kafka_respond(r);
}
