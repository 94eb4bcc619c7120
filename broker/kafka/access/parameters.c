/* One request can change many topics, and each line of the audit log has the part about its own. */
#include "lib/iam/rights/parameters.h"

#include "base/cleanup.h"
#include "broker/kafka/access/private.h"

enum { CONFIGS_MAX = 64 }; /* more than there are */
enum { OFFSETS_MAX = 1024 };

/* Handlers decide in the order of the request, so a search that begins where the last one ended is
 * short. Returns the index of its `step`th try. */
static uint32_t next_try(const struct change *change, uint32_t step, uint32_t count)
{
    struct caller *caller = caller_of(change->request->connection);
    caller->named_at = (caller->named_at + (step > 0)) % count;
    return caller->named_at;
}

static void add_creation(const struct change *change, struct arena *arena, struct value *to)
{
    const struct kafka_create_topics_request *in = &change->request->in.create_topics;
    value_add_bool(arena, to, "validateOnly", in->validate_only);
    for (uint32_t step = 0; step < in->topics.count; step++) {
        const struct kafka_new_topic *topic =
            &in->topics.at[next_try(change, step, in->topics.count)];
        if (strncmp(topic->name, change->name, STREAM_NAME_MAX + 1) == 0) {
            value_add_int(arena, to, "numPartitions", topic->num_partitions);
            struct value *configs = value_add_map(arena, to, "configs");
            for (uint32_t i = 0; i < topic->configs.count && i < CONFIGS_MAX; i++) {
                value_add_text(arena, configs, topic->configs.at[i].name,
                               topic->configs.at[i].value);
            }
            return;
        }
    }
}

static void add_alteration(const struct change *change, struct arena *arena, struct value *to)
{
    static const char *const operations[] = {"set", "delete", "append", "subtract"};
    enum { OPERATIONS = sizeof(operations) / sizeof(*operations) };
    const struct kafka_incremental_alter_configs_request *in =
        &change->request->in.incremental_alter_configs;
    value_add_bool(arena, to, "validateOnly", in->validate_only);
    for (uint32_t step = 0; step < in->resources.count; step++) {
        const struct kafka_alter_resource *resource =
            &in->resources.at[next_try(change, step, in->resources.count)];
        if (resource->resource_type == RESOURCE_TYPE_TOPIC &&
            strncmp(resource->resource_name, change->name, STREAM_NAME_MAX + 1) == 0) {
            struct value *maps[OPERATIONS] = {0};
            for (uint32_t i = 0; i < resource->configs.count && i < CONFIGS_MAX; i++) {
                const struct kafka_altered_config *config = &resource->configs.at[i];
                uint8_t k = (uint8_t)config->config_operation;
                if (k < OPERATIONS) {
                    maps[k] = maps[k] != NULL ? maps[k] : value_add_map(arena, to, operations[k]);
                    value_add_text(arena, maps[k], config->name,
                                   config->value != NULL ? config->value : "");
                }
            }
            return;
        }
    }
}

/* Offsets by topic and partition. */
static void add_offsets(const struct change *change, struct arena *arena, struct value *to)
{
    const struct kafka_offset_commit_request *in = &change->request->in.offset_commit;
    struct value *topics = value_add_map(arena, to, "offsets");
    uint32_t count = 0;
    for (uint32_t t = 0; t < in->topics.count && count++ < OFFSETS_MAX; t++) {
        const struct kafka_offset_commit_topic *topic = &in->topics.at[t];
        struct value *offsets = value_add_map(arena, topics, topic->name);
        for (uint32_t p = 0; p < topic->partitions.count && count++ < OFFSETS_MAX; p++) {
            const struct kafka_offset_commit_partition *one = &topic->partitions.at[p];
            const struct bytes index = arena_format(arena, "%d", one->partition_index);
            if (index.data != NULL) {
                value_add_int(arena, offsets, (const char *)index.data, one->committed_offset);
            }
        }
    }
}

void change_write_parameters(const void *input, struct json *out)
{
    const struct change *change = input;
    enum kafka_api api = change->request->header.api;
    AUTO(arena_release) struct arena arena = {0};
    struct value *all = value_new(&arena, VALUE_STRUCT);
    value_add_text(&arena, all, "kafkaRequest", kafka_apis[api].name);
    if (api == KAFKA_API_OFFSET_COMMIT) {
        add_offsets(change, &arena, all);
    } else if (api == KAFKA_API_CREATE_TOPICS) {
        add_creation(change, &arena, all);
    } else if (api == KAFKA_API_INCREMENTAL_ALTER_CONFIGS || api == KAFKA_API_ALTER_CONFIGS) {
        add_alteration(change, &arena, all); /* the handler has made the latter incremental */
    }
    parameters_write_value(all, out);
}
