/* Processors of a delivery stream, as a delivery has them. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "broker/gateway/firehose/internal.h"
#include "lib/delivery/spec/expression.h"
#include "lib/delivery/spec/path.h"

enum { MIB = 1024 * 1024, RETRIES_DEFAULT = 3, QUERY_MAX = 5120 };

static struct bytes parameter(const struct value *processor, const char *name)
{
    VALUE_FOR_EACH(item, value_get(processor, "Parameters"))
    {
        if (value_is(item, "ParameterName", name)) {
            return value_bytes(item, "ParameterValue");
        }
    }
    return (struct bytes){0};
}

/* One member of the query: its name may be quoted, and a path in brackets. */
static enum status add_key(char *name, char *text, struct spec *out, struct error *error)
{
    size_t length = strlen(text);
    while (length > 0 && strchr(" \n", text[length - 1]) != NULL) {
        text[--length] = '\0';
    }
    if (text[0] == '(' && text[length - 1] == ')') {
        text[length - 1] = '\0';
        if (path_check(text + 1, NULL) == STATUS_OK) {
            text++;
            length -= 2;
        } else {
            text[length - 1] = ')';
        }
    }
    name += *name == '"';
    name[strcspn(name, "\" \n")] = '\0';
    if (out->key_count == SPEC_KEYS_MAX || name[0] == '\0' || strlen(name) >= SPEC_NAME_BYTES ||
        length >= SPEC_PATH_BYTES) {
        return error_set(error, STATUS_INVALID,
                         "MetadataExtractionQuery has 1 to %d named expressions of up to %d "
                         "characters.",
                         SPEC_KEYS_MAX, SPEC_PATH_BYTES - 1);
    }
    struct spec_key *key = &out->keys[out->key_count++];
    memset(key, 0, sizeof(*key));
    (void)snprintf(key->name, sizeof(key->name), "%s", name);
    (void)snprintf(key->path, sizeof(key->path), "%s", text);
    return expression_check(key->path, error);
}

/* {user: .user.id, "year": (.ts | strftime("%Y"))} */
static enum status take_query(struct bytes query, struct spec *out, struct error *error)
{
    char text[QUERY_MAX + 1];
    while (query.size > 0 && isspace(query.data[0]) != 0) {
        query = bytes_of(query.data + 1, query.size - 1);
    }
    while (query.size > 0 && isspace(query.data[query.size - 1]) != 0) {
        query.size--;
    }
    if (query.size < 2 || query.size >= sizeof(text) || query.data[0] != '{' ||
        query.data[query.size - 1] != '}') {
        return error_set(error, STATUS_INVALID,
                         "MetadataExtractionQuery must be an object: {user: .user.id}.");
    }
    memcpy(text, query.data + 1, query.size - 2);
    text[query.size - 2] = '\0';
    enum status status = STATUS_OK;
    for (char *at = text + strspn(text, " \n"); *at != '\0' && status == STATUS_OK;
         at += strspn(at, " ,\n")) {
        char *colon = strchr(at, ':');
        char *value = colon == NULL ? at : colon + 1 + strspn(colon + 1, " \n");
        size_t length = colon == NULL ? SIZE_MAX : expression_length(value);
        if (length == SIZE_MAX) {
            return error_set(error, STATUS_INVALID,
                             "MetadataExtractionQuery is not understood at '%.60s'.", at);
        }
        char *next = value + length + (value[length] != '\0');
        *colon = value[length] = '\0';
        status = add_key(at, value, out, error);
        at = next;
    }
    return status;
}

/* Tools write a line end as the two characters \n. */
static void take_delimiter(struct bytes given, char *out, size_t size)
{
    bool is_line = given.size == 0 || bytes_equal(given, bytes_of_string("\\n"));
    (void)snprintf(out, size, "%.*s", is_line ? 1 : (int)given.size,
                   is_line ? "\n" : (const char *)given.data);
}

static enum status take_split(const struct value *processor, struct spec *out, struct error *error)
{
    struct bytes type = parameter(processor, "SubRecordType");
    struct bytes encoded = parameter(processor, "Delimiter");
    uint8_t text[SPEC_DELIMITER_BYTES * 2];
    size_t size = 0;
    if (bytes_equal(type, bytes_of_string("JSON"))) {
        out->split = SPEC_SPLIT_JSON;
        return STATUS_OK;
    }
    if (!bytes_equal(type, bytes_of_string("DELIMITED")) || encoded.size == 0 ||
        encoded.size > sizeof(text) || base64_decode(encoded, text, &size) != BASE64_OK ||
        size >= sizeof(out->splitter)) {
        return error_set(error, STATUS_INVALID,
                         "RecordDeAggregation needs SubRecordType JSON, or DELIMITED with a "
                         "Delimiter in base64.");
    }
    out->split = SPEC_SPLIT_DELIMITER;
    memset(out->splitter, 0, sizeof(out->splitter));
    memcpy(out->splitter, text, size);
    return STATUS_OK;
}

static int64_t number(const struct value *processor, const char *name, int64_t fallback)
{
    struct bytes text = parameter(processor, name);
    int64_t value = 0;
    for (size_t i = 0; i < text.size && value < 1000; i++) { /* "0.2" are megabytes, too: 0 */
        if (text.data[i] < '0' || text.data[i] > '9') {
            break;
        }
        value = value * 10 + text.data[i] - '0';
    }
    return text.size == 0 ? fallback : value;
}

/* arn:aws:lambda:REGION:ACCOUNT:function:NAME, and perhaps a version: a target of that name. */
static enum status take_function(const struct value *processor, struct spec *out,
                                 struct error *error)
{
    struct bytes name = arn_name(parameter(processor, "LambdaArn"), ":function:");
    const uint8_t *colon = name.size == 0 ? NULL : memchr(name.data, ':', name.size);
    name.size = colon == NULL ? name.size : (size_t)(colon - name.data);
    if (name.size == 0) {
        return error_set(error, STATUS_INVALID, "LambdaArn must be the ARN of a function.");
    }
    int64_t size = number(processor, "BufferSizeInMBs", 1);
    out->function_tries = (uint64_t)number(processor, "NumberOfRetries", RETRIES_DEFAULT) + 1;
    out->function_bytes = (uint64_t)(size == 0 ? 1 : size) * MIB;
    return config_text(name, "LambdaArn", out->function, sizeof(out->function), error);
}

/* Keys that a prefix names and the function gives. */
static enum status take_given_keys(struct spec *out, struct error *error)
{
    static const char begins[] = "!{partitionKeyFromLambda:";
    const char *at = strstr(out->prefix, begins);
    for (; at != NULL; at = strstr(at, begins)) {
        at += sizeof(begins) - 1;
        size_t length = strcspn(at, "}");
        if (length == 0 || length >= SPEC_NAME_BYTES || out->key_count == SPEC_KEYS_MAX) {
            return error_set(error, STATUS_INVALID, "A prefix has 1 to %d named partition keys.",
                             SPEC_KEYS_MAX);
        }
        struct spec_key *key = &out->keys[out->key_count++];
        memset(key, 0, sizeof(*key));
        memcpy(key->name, at, length);
    }
    return STATUS_OK;
}

static enum status take_one(const struct value *item, struct spec *out, struct error *error)
{
    struct bytes type = value_bytes(item, "Type");
    if (value_is(item, "Type", "AppendDelimiterToRecord")) {
        out->delimit = SPEC_DELIMIT_ALWAYS;
        take_delimiter(parameter(item, "Delimiter"), out->delimiter, sizeof(out->delimiter));
        return STATUS_OK;
    }
    if (value_is(item, "Type", "Decompression")) {
        out->unpack = out->unpack == SPEC_UNPACK_LOGS ? SPEC_UNPACK_LOGS : SPEC_UNPACK_GZIP;
        return STATUS_OK;
    }
    if (value_is(item, "Type", "CloudWatchLogProcessing")) {
        out->unpack = SPEC_UNPACK_LOGS;
        return STATUS_OK;
    }
    return value_is(item, "Type", "RecordDeAggregation") ? take_split(item, out, error)
           : value_is(item, "Type", "MetadataExtraction")
               ? take_query(parameter(item, "MetadataExtractionQuery"), out, error)
           : value_is(item, "Type", "Lambda")
               ? take_function(item, out, error)
               : error_set(error, STATUS_INVALID, "There are no processors of the type %.*s.",
                           (int)type.size, (const char *)type.data);
}

enum status config_processors(const struct value *config, struct spec *out, struct error *error)
{
    const struct value *processing = value_get(config, "ProcessingConfiguration");
    if (!value_bool(processing, "Enabled", processing != NULL)) {
        return STATUS_OK;
    }
    VALUE_FOR_EACH(item, value_get(processing, "Processors"))
    {
        enum status status = take_one(item, out, error);
        if (status != STATUS_OK) {
            return status;
        }
    }
    return take_given_keys(out, error);
}
