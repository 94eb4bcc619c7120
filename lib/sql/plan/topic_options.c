/* The options with which Flink and ksqlDB declare a Kafka topic. */
#include "lib/sql/plan/connector.h"

bool topics_are_known(const struct planner *planner)
{
    return planner->plan->rules >= SQL_RULES_3 && !(planner->given && planner->given->is_of_1_2);
}

void topic_require(struct planner *planner, struct place place)
{
    planner->plan->uses_topics = true;
    if (!topics_are_known(planner)) {
        plan_error(planner, place, NULL, "this is not supported under the rules of release 1.2");
    }
}

/* Cuts the prefix off, if the name has it. */
static bool take_prefix(struct bytes *name, const char *prefix)
{
    size_t size = strlen(prefix);
    bool has = name->size > size && memcmp(name->data, prefix, size) == 0;
    *name = has ? bytes_of(name->data + size, name->size - size) : *name;
    return has;
}

struct bytes topic_option_name(const struct connector *c, const struct table_option *option)
{
    struct bytes rest = option->name;
    if (!take_prefix(&rest, "value.") || !memchr(rest.data, '.', rest.size)) {
        return option->name;
    }
    topic_require(c->planner, option->place);
    return rest;
}

/* ---- formats ---- */

/* Flink's 'avro' has no header, but ksqlDB's AVRO has a registry's. */
static bool is_schema_format(const struct connector *c, struct bytes name)
{
    return is_among(
               name,
               " registry avro-confluent avro-registry avro-glue protobuf protobuf-confluent proto-registry ") ||
           (is_among(name, " avro ") && c->planner->script->is_ksqldb);
}

static bool is_framed_json(struct bytes name)
{
    return is_among(name, " json_sr json-registry json-glue ");
}

bool topic_take_format(struct connector *c, const struct table_option *option)
{
    struct record_format *format = &c->table->format;
    bool is_raw = is_among(option->value, " kafka ");
    format->kind = is_raw ? RECORD_RAW : RECORD_JSON;
    format->is_debezium = is_among(
        option->value, " debezium-registry debezium-avro-confluent avro-debezium-registry ");
    format->has_schema = format->is_debezium || is_schema_format(c, option->value);
    c->has_registry_format = format->has_schema || is_framed_json(option->value);
    if (c->has_registry_format || is_raw) {
        topic_require(c->planner, option->place);
    }
    return c->has_registry_format || is_raw;
}

enum key_format topic_key_format(const struct connector *c, struct bytes name)
{
    if (is_schema_format(c, name)) {
        return KEY_FORMAT_SCHEMA;
    }
    if (is_among(name, " json ") || is_framed_json(name)) {
        return KEY_FORMAT_JSON;
    }
    if (is_among(name, " kafka ")) {
        return KEY_FORMAT_KSQLDB;
    }
    return is_among(name, " raw ") ? KEY_FORMAT_RAW : KEY_FORMAT_UNSTATED;
}

/* ---- options; false: the value is not supported ---- */

static bool take_key_format(struct connector *c, const struct table_option *option)
{
    bool is_ksqldb = is_among(option->name, " key_format ");
    c->key_format = option;
    c->json_key = is_ksqldb && is_among(option->value, " json ") ? option : NULL;
    return topic_key_format(c, option->value) != KEY_FORMAT_UNSTATED ||
           is_among(option->value, " none ");
}

static bool take_key_fields(struct connector *c, const struct table_option *option)
{
    c->key_fields = option;
    return option->value.size > 0;
}

static bool take_key_prefix(struct connector *c, const struct table_option *option)
{
    c->table->format.key_prefix = option->value;
    return true;
}

static bool take_fields_include(struct connector *c, const struct table_option *option)
{
    c->omits_key = is_among(option->value, " except_key except-key ");
    return c->omits_key || is_among(option->value, " all ");
}

static bool take_wrapping(struct connector *c, const struct table_option *option)
{
    c->is_unwrapped = is_among(option->value, " false ");
    return is_among(option->value, " true false ");
}

static bool take_reset(struct connector *c, const struct table_option *option)
{
    c->reset = is_among(option->value, " earliest ") ? START_TRIM_HORIZON : START_NOW;
    return is_among(option->value, " earliest latest ");
}

static bool take_start_millis(struct connector *c, const struct table_option *option)
{
    union cell ms;
    if (number_read(option->value, type_of(TYPE_BIGINT), &ms) != CONVERT_OK ||
        !time_is_valid(ms.integer)) {
        return false;
    }
    c->table->start_ms = ms.integer > 0 ? ms.integer : 1;
    return true;
}

/* A key and a value may each name it. False: they differ. */
static bool take_registry(struct connector *c, const struct table_option *option)
{
    struct bytes *own = is_among(option->name, " registry ") ? &c->registry.name : &c->registry.url;
    bool agrees = own->size == 0 || bytes_equal(*own, option->value);
    *own = option->value;
    return agrees && own->size > 0;
}

static bool take_default_value(struct connector *c, const struct table_option *option)
{
    (void)c;
    return is_among(option->value, " unbounded big-endian utf-8 ");
}

static bool take_message_class(struct connector *c, const struct table_option *option)
{
    plan_warn(
        c->planner->plan, option->place, "remove it",
        "Weir loads no Java class: it reads only Protobuf that has a schema registry's header");
    return true;
}

static const struct {
    const char *names;
    bool (*take)(struct connector *c, const struct table_option *option);
    const char *hint;
} topic_options[] = {
    {" key_format key.format ", take_key_format,
     "use 'KAFKA' or 'raw' for plain text and numbers, 'JSON', or the format of a schema registry"},
    {" key.fields ", take_key_fields, "write 'column', or 'a;b'"},
    {" key.fields-prefix ", take_key_prefix, NULL},
    {" value.fields-include ", take_fields_include, "use 'ALL' or 'EXCEPT_KEY'"},
    {" wrap_single_value ", take_wrapping, "write true or false"},
    {" properties.auto.offset.reset ", take_reset, "use 'earliest' or 'latest'"},
    {" scan.startup.timestamp-millis ", take_start_millis, "write milliseconds since 1970"},
    {" scan.bounded.mode ", take_default_value, "remove it, and run weir sql with --until-now"},
    {" raw.endianness raw.charset key.raw.endianness key.raw.charset ", take_default_value,
     "declare the column BYTES"},
    {" registry ", take_registry, "name one schema registry of weirctl target list"},
    {" protobuf.message-class-name key.protobuf.message-class-name ", take_message_class, NULL},
};

/* What follows the format in a name such as 'key.avro-confluent.url'. False: it is no such name. */
static bool take_registry_prefix(struct bytes *name)
{
    (void)take_prefix(name, "key.");
    bool has = take_prefix(name, "avro-confluent.") ||
               take_prefix(name, "debezium-avro-confluent.") ||
               take_prefix(name, "protobuf-confluent.") || take_prefix(name, "protobuf.");
    if (has) {
        (void)take_prefix(name, "schema-registry.");
    }
    return has;
}

/* Whether it only says how another engine connects or commits, or which schema it would register. */
static bool means_nothing_here(struct bytes name)
{
    struct bytes rest = name;
    if (take_registry_prefix(&rest)) { /* the registry's target has its credentials */
        return is_among(rest, " subject schema ") || take_prefix(&rest, "basic-auth.") ||
               take_prefix(&rest, "bearer-auth.") || take_prefix(&rest, "ssl.") ||
               take_prefix(&rest, "properties.");
    }
    rest = name;
    return take_prefix(&rest, "properties.") || take_prefix(&rest, "sink.buffer-flush.") ||
           is_among(
               name,
               " scan.topic-partition-discovery.interval scan.parallelism sink.delivery-guarantee sink.semantic "
               "sink.transactional-id-prefix key.json.ignore-parse-errors key.json.fail-on-missing-field "
               "retention_ms cleanup_policy key_schema_id value_schema_id key_schema_full_name "
               "value_schema_full_name value_avro_schema_full_name ");
}

static void refuse_value(const struct connector *c, const struct table_option *option,
                         const char *hint)
{
    plan_error(c->planner, option->place, hint, "'%.*s' = '%.*s' is not supported",
               NAME_ARGUMENTS(option->name), NAME_ARGUMENTS(option->value));
}

bool topic_take_option(struct connector *c, const struct table_option *option, struct bytes name)
{
    size_t i = 0, count = sizeof(topic_options) / sizeof(topic_options[0]);
    struct bytes rest = name;
    while (i < count && !is_among(name, topic_options[i].names)) {
        i++;
    }
    if (i < count) {
        if (!topic_options[i].take(c, option)) {
            refuse_value(c, option, topic_options[i].hint);
        }
    } else if (take_registry_prefix(&rest) && is_among(rest, " url ")) {
        if (!take_registry(c, option)) {
            refuse_value(c, option, "give keys and values the URL of one schema registry");
        }
    } else if (is_among(name, " topic-pattern ")) {
        refuse_value(c, option, "declare a table for each topic, and combine them with UNION ALL");
    } else if (is_among(name, " window_type window_size ")) {
        refuse_value(c, option,
                     "Weir reads no windowed keys: write the window's start into the value");
    } else if (means_nothing_here(name)) {
        warn_of_no_effect(c->planner, option);
    } else {
        return false;
    }
    if (!is_among(name, " key_format ") || !is_among(option->value, " kafka json ")) {
        topic_require(c->planner, option->place);
    }
    return true;
}
