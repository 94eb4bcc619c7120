#include "lib/serde/types.h"

#include <stdio.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/hash.h"
#include "base/json.h"
#include "base/text.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"

bool compiler_fail(struct serde_compiler *c, const char *format, ...)
{
    static const char *const languages[] = {"Avro", "Protobuf", "JSON"};
    char text[ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (c->status == STATUS_OK) {
        c->status =
            error_set(c->error, STATUS_INVALID, "the %s schema is invalid: %.*s",
                      languages[c->schema->format], (int)utf8_valid(bytes_of_string(text)), text);
    }
    return false;
}

bool compiler_lacks_memory(struct serde_compiler *c)
{
    bool is_at_limit =
        c->arena->taken > c->arena->limit / 2 || c->scratch.taken > c->scratch.limit / 2;
    if (c->status == STATUS_OK) {
        c->status = is_at_limit
                        ? error_set(c->error, STATUS_TOO_LARGE,
                                    "the schema has so many types that they need over 128 MiB")
                        : error_set(c->error, STATUS_NO_MEMORY, "out of memory");
    }
    return false;
}

struct serde_type *compiler_new_type(struct serde_compiler *c, enum serde_kind kind)
{
    struct serde_type *type = arena_take(c->arena, sizeof(*type));
    if (type == NULL) {
        (void)compiler_lacks_memory(c);
        return NULL;
    }
    type->kind = kind;
    type->wire = WIRE_BYTES;
    type->name = bytes_of("", 0);
    return type;
}

bool compiler_append(struct serde_compiler *c, struct serde_types *list, struct serde_type *type)
{
    if (!ARRAY_ROOM(list->type, list->count, list->capacity)) {
        return compiler_lacks_memory(c);
    }
    list->type[list->count++] = type;
    return true;
}

struct serde_type *compiler_find(const struct serde_compiler *c, struct bytes name)
{
    for (struct hash_search s = {.hash = hash_name(name)}; hash_index_next(&c->by_name, &s);) {
        if (bytes_equal(c->named.type[s.at]->name, name)) {
            return c->named.type[s.at];
        }
    }
    return NULL;
}

bool compiler_register(struct serde_compiler *c, struct serde_type *type)
{
    if (!hash_index_reserve(&c->by_name, c->named.count + 1) ||
        !compiler_append(c, &c->named, type)) {
        return compiler_lacks_memory(c);
    }
    hash_index_append(&c->by_name, hash_name(type->name));
    return true;
}

struct bytes compiler_join(struct serde_compiler *c, struct bytes scope, struct bytes name)
{
    if (name.size == 0 || scope.size + name.size >= SERDE_NAME_BYTES_MAX) {
        (void)compiler_fail(c, "a type's name must have 1 to %d bytes", SERDE_NAME_BYTES_MAX);
        return bytes_of("", 0);
    }
    struct bytes full =
        arena_format(c->arena, "%.*s%s%.*s", (int)scope.size, (const char *)scope.data,
                     scope.size > 0 ? "." : "", (int)name.size, (const char *)name.data);
    if (full.data == NULL) {
        (void)compiler_lacks_memory(c);
    } else if (full.size == 0) {
        (void)compiler_fail(c, "a type's name begins with a zero");
    }
    return full.size > 0 ? full : bytes_of("", 0);
}

bool compiler_name_field(struct serde_compiler *c, struct serde_field *field, struct bytes name)
{
    AUTO(json_release) struct json json = {.compact = true, .needs_comma = true};
    json_key(&json, name);
    field->name = arena_copy(c->arena, name);
    field->json = arena_copy(c->arena, buf_bytes(&json.out));
    return (!json.failed && !c->arena->failed) || compiler_lacks_memory(c);
}

const struct node *compiler_read_json(struct serde_compiler *c, size_t index)
{
    struct bytes text = c->texts[index].text, name = utf8_cut(c->texts[index].name, 100);
    struct json_reader json = scan_of(text, &c->scratch);
    struct node *tree = arena_take(&c->scratch, sizeof(*tree));
    json.depth_max = SERDE_TEXT_DEPTH_MAX;
    enum status status = tree != NULL ? node_read(&json, &c->scratch, tree) : STATUS_NO_MEMORY;
    if (status == STATUS_OK && json_peek(&json) == 0 && json.at == json.end) {
        return tree;
    }
    (void)(status == STATUS_NO_MEMORY
               ? compiler_lacks_memory(c)
               : compiler_fail(c, "%s%.*s is not JSON at byte %zu, or is nested more than %d deep",
                               index > 0 ? "its reference " : "it", (int)name.size,
                               (const char *)name.data, (size_t)(json.at - text.data) + 1,
                               SERDE_TEXT_DEPTH_MAX));
    return NULL;
}

struct bytes serde_member(const struct node *object, const char *name)
{
    const struct node *member = node_get(object, name);
    bool has_text = member != NULL && member->text.size > 0 &&
                    (member->kind == NODE_STRING ||
                     (member->kind == NODE_OTHER && !serde_is(member->text, "null")));
    return has_text ? member->text : bytes_of("", 0);
}

int32_t serde_integer(struct bytes text, int32_t fallback)
{
    int64_t value = 0;
    return text.size > 0 && scalar_read_integer(text, INT32_MAX, &value) == NULL ? (int32_t)value
                                                                                 : fallback;
}

struct bytes serde_last_name(struct bytes name)
{
    const uint8_t *dot = memrchr(name.data, '.', name.size);
    return dot != NULL ? bytes_of(dot + 1, (size_t)(name.data + name.size - dot - 1)) : name;
}

/* ---- logical types ---- */

#define CONNECT_DATA  "org.apache.kafka.connect.data."
#define DEBEZIUM_TIME "io.debezium.time."

static const struct serde_logical logicals[] = {
    /* Avro's */
    {"decimal", KIND_BYTES, MEANS_DECIMAL, NULL, NULL, 0},
    {"big-decimal", KIND_BYTES, MEANS_BIG_DECIMAL, "decimal(38,18)", NULL, 0},
    {"uuid", KIND_STRING, MEANS_ITSELF, "string", "Uuid", 0},
    {"uuid", KIND_FIXED, MEANS_UUID, "string", "Uuid", 0},
    {"date", KIND_INT64, MEANS_DATE, "date", NULL, 0},
    {"time-millis", KIND_INT64, MEANS_TIME, "string", "Time", 3},
    {"time-micros", KIND_INT64, MEANS_TIME, "string", "Time", 6},
    {"timestamp-millis", KIND_INT64, MEANS_INSTANT, "timestamp", NULL, 3},
    {"timestamp-micros", KIND_INT64, MEANS_INSTANT, "timestamp", NULL, 6},
    {"timestamp-nanos", KIND_INT64, MEANS_INSTANT, "timestamp", NULL, 9},
    {"local-timestamp-millis", KIND_INT64, MEANS_LOCAL_TIMESTAMP, "timestamp_ntz", NULL, 3},
    {"local-timestamp-micros", KIND_INT64, MEANS_LOCAL_TIMESTAMP, "timestamp_ntz", NULL, 6},
    {"local-timestamp-nanos", KIND_INT64, MEANS_LOCAL_TIMESTAMP, "timestamp_ntz", NULL, 9},
    {"duration", KIND_FIXED, MEANS_PERIOD, "string", "Interval", 0},
    /* Kafka Connect's and Debezium's, with the columns that their JSON gets */
    {"int8", KIND_INT32, MEANS_ITSELF, "smallint", NULL, 0},
    {"int16", KIND_INT32, MEANS_ITSELF, "smallint", NULL, 0},
    {CONNECT_DATA "Decimal", KIND_BYTES, MEANS_DECIMAL, NULL, NULL, 0},
    {CONNECT_DATA "Date", KIND_INT64, MEANS_DATE, "date", NULL, 0},
    {CONNECT_DATA "Time", KIND_INT64, MEANS_TIME, "string", "Time", 3},
    {CONNECT_DATA "Timestamp", KIND_INT64, MEANS_LOCAL_TIMESTAMP, "timestamp_ntz", NULL, 3},
    {DEBEZIUM_TIME "Date", KIND_INT64, MEANS_DATE, "date", NULL, 0},
    {DEBEZIUM_TIME "Time", KIND_INT64, MEANS_TIME, "string", "Time", 3},
    {DEBEZIUM_TIME "MicroTime", KIND_INT64, MEANS_TIME, "string", "Time", 6},
    {DEBEZIUM_TIME "NanoTime", KIND_INT64, MEANS_TIME, "string", "Time", 9},
    {DEBEZIUM_TIME "Timestamp", KIND_INT64, MEANS_LOCAL_TIMESTAMP, "timestamp_ntz", NULL, 3},
    {DEBEZIUM_TIME "MicroTimestamp", KIND_INT64, MEANS_LOCAL_TIMESTAMP, "timestamp_ntz", NULL, 6},
    {DEBEZIUM_TIME "NanoTimestamp", KIND_INT64, MEANS_LOCAL_TIMESTAMP, "timestamp_ntz", NULL, 9},
    {DEBEZIUM_TIME "MicroDuration", KIND_INT64, MEANS_DURATION, "string", "Interval", 6},
    {DEBEZIUM_TIME "ZonedTimestamp", KIND_STRING, MEANS_ITSELF, "timestamp", NULL, 0},
    {DEBEZIUM_TIME "ZonedTime", KIND_STRING, MEANS_ITSELF, "string", "ZonedTime", 0},
    {DEBEZIUM_TIME "Interval", KIND_STRING, MEANS_ITSELF, "string", "Interval", 0},
    {"io.debezium.data.Uuid", KIND_STRING, MEANS_ITSELF, "string", "Uuid", 0},
    {"io.debezium.data.Json", KIND_STRING, MEANS_ITSELF, "string", "Json", 0},
    {"io.debezium.data.VariableScaleDecimal", KIND_RECORD, MEANS_SCALED_DECIMAL, "decimal(38,18)",
     NULL, 0},
    /* JSON Schema's formats */
    {"date", KIND_STRING, MEANS_ITSELF, "date", NULL, 0},
    {"date-time", KIND_STRING, MEANS_ITSELF, "timestamp", NULL, 0},
};

/* Decoders rely on the sizes and fields that a meaning implies. */
static bool fits_logical(const struct serde_type *type, const struct serde_logical *logical)
{
    if (type->kind != logical->kind && !(type->kind == KIND_INT32 && logical->kind == KIND_INT64) &&
        !(type->kind == KIND_FIXED && logical->kind == KIND_BYTES)) {
        return false;
    }
    if (logical->meaning == MEANS_SCALED_DECIMAL) {
        return type->count == 2 && type->fields[0].type->kind == KIND_INT32 &&
               type->fields[1].type->kind == KIND_BYTES;
    }
    return logical->kind != KIND_FIXED ||
           type->size == (logical->meaning == MEANS_UUID ? UUID_BYTES : 3 * sizeof(uint32_t));
}

void serde_set_logical(struct serde_type *type, struct bytes name)
{
    for (size_t i = 0; name.size > 0 && i < sizeof(logicals) / sizeof(logicals[0]); i++) {
        if (serde_is(name, logicals[i].name) && fits_logical(type, &logicals[i])) {
            type->logical = &logicals[i];
            type->meaning = logicals[i].meaning;
        }
    }
}

void serde_annotate(struct serde_type *type, const struct node *schema, const char *name)
{
    const struct node *parameters = node_get(schema, "connect.parameters");
    serde_set_logical(type, serde_member(schema, "connect.type"));
    serde_set_logical(type, serde_member(schema, name));
    type->scale = serde_integer(serde_member(parameters, "scale"), 0);
    type->precision = serde_integer(serde_member(parameters, "connect.decimal.precision"), 0);
}
