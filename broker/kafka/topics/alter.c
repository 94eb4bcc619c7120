/* IncrementalAlterConfigs and AlterConfigs. A topic's changes are made together or not at all. */
#include "broker/kafka/topics/private.h"

enum operation { OPERATION_SET, OPERATION_DELETE, OPERATION_APPEND, OPERATION_SUBTRACT };

/* Adds the items of `list` that neither `but` nor `out` has. `out` has room for all. */
static void add_items(char *out, const char *list, const char *but)
{
    for (struct bytes rest = bytes_of_string(list); rest.size > 0;) {
        const struct bytes item = kafka_list_take(&rest);
        if (item.size > 0 && !kafka_list_has(but, item) && !kafka_list_has(out, item)) {
            char *end = out + strlen(out);
            if (end > out) {
                *end++ = ',';
            }
            memcpy(end, item.data, item.size);
            end[item.size] = '\0';
        }
    }
}

/* The list after an APPEND or SUBTRACT. NULL: it is no list, or the value is too long. */
static const char *edit_list(struct kafka_request *r, const struct route_stream *stream,
                             const struct kafka_altered_config *in)
{
    const struct kafka_setting *setting = kafka_setting_find(bytes_of_string(in->name));
    if (setting == NULL || setting->type != KAFKA_SETTING_LIST ||
        strlen(in->value) > KAFKA_SETTING_VALUE_MAX) {
        return NULL;
    }
    const char *before =
        setting_shown(r, setting, stream->attributes, stream->retention_hours, &(int8_t){0});
    char *after =
        before == NULL ? NULL : arena_take(&r->arena, strlen(before) + strlen(in->value) + 2);
    if (after != NULL) {
        bool appends = in->config_operation == OPERATION_APPEND;
        add_items(after, before, appends ? "" : in->value);
        add_items(after, appends ? in->value : "", "");
    }
    return after;
}

/* Returns the first one that cannot be expressed, or NULL. */
static const struct kafka_altered_config *read_settings(struct kafka_request *r,
                                                        const struct route_stream *stream,
                                                        const struct kafka_alter_resource *in,
                                                        Weir__KafkaChange *out)
{
    for (uint32_t i = 0; i < in->configs.count; i++) {
        const struct kafka_altered_config *config = &in->configs.at[i];
        int operation = (uint8_t)config->config_operation;
        const char *value = operation == OPERATION_DELETE ? NULL : config->value;
        if (value != NULL && operation != OPERATION_SET) {
            value = operation <= OPERATION_SUBTRACT ? edit_list(r, stream, config) : NULL;
        }
        if (value == NULL && operation != OPERATION_DELETE) {
            return config;
        }
        /* As in Kafka, any name can be deleted. MirrorMaker deletes all that its source knows. */
        if (value != NULL || kafka_setting_find(bytes_of_string(config->name)) != NULL) {
            change_add_setting(out, config->name, value);
        }
    }
    return NULL;
}

static bool is_allowed(struct kafka_request *r, struct change *change,
                       const struct route_stream *stream, const Weir__KafkaChange *settings)
{
    static const struct {
        enum kafka_need need;
        enum access_rule rule;
    } rules[] = {{KAFKA_NEEDS_MODE, ACCESS_kinesis_UpdateStreamMode},
                 {KAFKA_NEEDS_RECORD_SIZE, ACCESS_kinesis_UpdateMaxRecordSize},
                 {KAFKA_NEEDS_LONGER, ACCESS_kinesis_IncreaseStreamRetentionPeriod},
                 {KAFKA_NEEDS_SHORTER, ACCESS_kinesis_DecreaseStreamRetentionPeriod}};
    unsigned needs = kafka_change_needs(stream->attributes, stream->retention_hours, settings);
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        if ((needs & rules[i].need) != 0 &&
            !change_is_allowed(r, change, kafka_authorize_stream(r, rules[i].rule, stream))) {
            return false;
        }
    }
    return true;
}

static void prepare(struct kafka_request *r, struct change *change,
                    const struct kafka_alter_resource *in)
{
    if (in->resource_type != RESOURCE_TOPIC) {
        (void)change_report(
            r, change, KAFKA_INVALID_REQUEST,
            "Only topics have settings that a client can change. Brokers read theirs from a file.");
        return;
    }
    const struct bytes name = bytes_of_string(in->resource_name);
    const struct route_stream *stream = route_topic_by_name(r->kafka->broker->route, name);
    if (stream == NULL) {
        (void)change_is_allowed(r, change,
                                kafka_shows_name(r, name) ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                                          : KAFKA_TOPIC_AUTHORIZATION_FAILED);
        return;
    }
    Weir__KafkaChange *settings = change_new_settings(r, in->configs.count);
    const struct kafka_altered_config *bad =
        settings == NULL ? NULL : read_settings(r, stream, in, settings);
    struct error error;
    if (settings == NULL || !is_allowed(r, change, stream, settings)) {
        return;
    }
    if (bad != NULL) {
        (void)change_report(
            r, change, bad->value == NULL ? KAFKA_INVALID_REQUEST : KAFKA_INVALID_CONFIG,
            "Cannot change %.100s: a setting is set to a value or deleted, and only a list is appended to or subtracted from.",
            bad->name);
    } else if (kafka_change_check(settings, &error) != STATUS_OK) {
        (void)change_report(r, change, KAFKA_INVALID_CONFIG, "%s", error.text);
    } else {
        Weir__StreamControl *control = change_control(r, change, stream);
        control->kind_case = WEIR__STREAM_CONTROL__KIND_KAFKA;
        control->kafka = settings;
    }
}

static void alter(struct kafka_request *r, struct kafka_alter_resource_result *results)
{
    const struct kafka_incremental_alter_configs_request *in = &r->in.incremental_alter_configs;
    enum { TIMEOUT_MS = 20 * 1000 }; /* the request has none; clients give up after 30 s */
    struct changes *all = changes_new(r, in->resources.count, TIMEOUT_MS);
    if (all == NULL) {
        return;
    }
    for (uint32_t i = 0; i < all->count; i++) {
        struct kafka_alter_resource_result *result = &results[i];
        result->resource_type = in->resources.at[i].resource_type;
        result->resource_name = in->resources.at[i].resource_name;
        all->at[i] = (struct change){.name = result->resource_name,
                                     .error_code = &result->error_code,
                                     .error_message = &result->error_message};
        prepare(r, &all->at[i], &in->resources.at[i]);
    }
    changes_run(r, in->validate_only, kafka_respond);
}

void serve_incremental_alter_configs(struct kafka_request *r)
{
    struct kafka_incremental_alter_configs_response *out = &r->out.incremental_alter_configs;
    (void)KAFKA_LIST(&r->arena, out->responses, alter_resource_result,
                     r->in.incremental_alter_configs.resources.count);
    alter(r, out->responses.at);
}

/* ---- AlterConfigs ---- */

static bool is_named(const struct kafka_replace_resource *in, const char *name)
{
    bool is = false;
    for (uint32_t i = 0; i < in->configs.count && !is; i++) {
        is = strcmp(in->configs.at[i].name, name) == 0;
    }
    return is;
}

/* Whether a setting that is not named returns to its default. A change of segment.ms must not cut a
 * year to Kafka's seven days, end "compact", or undo what was set through the stream. */
static bool is_reset(const struct route_stream *stream, const struct kafka_setting *setting)
{
    char number[KAFKA_SETTING_NUMBER_BYTES], *name = borrowed(setting->name);
    const char *value =
        kafka_setting_value(setting, stream->attributes, stream->retention_hours, number);
    if (value == NULL || value == number ||
        (stream->attributes->kafka->keeps_all && strcmp(name, "cleanup.policy") == 0)) {
        return false;
    }
    Weir__KafkaChange removal = WEIR__KAFKA_CHANGE__INIT;
    removal.remove = &name;
    removal.n_remove = 1;
    return (kafka_change_needs(stream->attributes, stream->retention_hours, &removal) &
            KAFKA_NEEDS_SHORTER) == 0;
}

/* Sets what the request names, and deletes the topic's other settings. */
static void make_incremental(struct kafka_request *r, const struct kafka_replace_resource *in,
                             struct kafka_alter_resource *out)
{
    const struct route_stream *stream =
        route_topic_by_name(r->kafka->broker->route, bytes_of_string(in->resource_name));
    size_t others = stream == NULL ? 0 : kafka_setting_count;
    out->resource_type = in->resource_type;
    out->resource_name = in->resource_name;
    if (!KAFKA_LIST(&r->arena, out->configs, altered_config, in->configs.count + others)) {
        return;
    }
    out->configs.count = in->configs.count;
    for (uint32_t i = 0; i < in->configs.count; i++) {
        out->configs.at[i] = (struct kafka_altered_config){.name = in->configs.at[i].name,
                                                           .config_operation = OPERATION_SET,
                                                           .value = in->configs.at[i].value};
    }
    for (const struct kafka_setting *s = kafka_settings; s < kafka_settings + others; s++) {
        if (is_reset(stream, s) && !is_named(in, s->name)) {
            out->configs.at[out->configs.count++] = (struct kafka_altered_config){
                .name = s->name, .config_operation = OPERATION_DELETE};
        }
    }
}

/* The request is replaced by an incremental one, so the audit log also shows what it deletes. */
void serve_alter_configs(struct kafka_request *r)
{
    const struct kafka_alter_configs_request in = r->in.alter_configs;
    struct kafka_incremental_alter_configs_request same = {.validate_only = in.validate_only};
    (void)KAFKA_LIST(&r->arena, same.resources, alter_resource, in.resources.count);
    for (uint32_t i = 0; i < same.resources.count; i++) {
        make_incremental(r, &in.resources.at[i], &same.resources.at[i]);
    }
    r->in.incremental_alter_configs = same;
    (void)KAFKA_LIST(&r->arena, r->out.alter_configs.responses, alter_resource_result,
                     same.resources.count);
    alter(r, r->out.alter_configs.responses.at);
}
