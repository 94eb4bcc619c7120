/* Processors of a delivery stream, as a delivery has them. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/text.h"
#include "broker/gateway/firehose/internal.h"
#include "lib/delivery/spec/expression.h"
#include "lib/delivery/spec/path.h"
#include "lib/delivery/spec/tables.h"

enum { MIB = 1024 * 1024, RETRIES_DEFAULT = 3 };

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

static bool is_word(struct bytes text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

/* ---- partition keys ---- */

#define BLANKS " \t\r\n"

static struct spec_key *find_key(struct spec *spec, struct bytes name)
{
    for (size_t i = 0; i < spec->key_count; i++) {
        if (bytes_equal(name, bytes_of_string(spec->keys[i].name))) {
            return &spec->keys[i];
        }
    }
    return NULL;
}

/* As in jq, the last of two members with one name counts. False: beyond a limit. */
static bool put_key(struct spec *spec, struct bytes name, struct bytes path)
{
    struct spec_key *key = find_key(spec, name);
    if ((key == NULL && spec->key_count == SPEC_KEYS_MAX) || name.size == 0 ||
        name.size >= SPEC_NAME_BYTES || path.size >= SPEC_PATH_BYTES) {
        return false;
    }
    key = key == NULL ? &spec->keys[spec->key_count++] : key;
    memset(key, 0, sizeof(*key));
    memcpy(key->name, name.data, name.size);
    memcpy(key->path, path.data, path.size);
    return true;
}

static struct bytes trimmed(struct bytes text)
{
    while (text.size > 0 && isspace(text.data[0]) != 0) {
        text = bytes_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && isspace(text.data[text.size - 1]) != 0) {
        text.size--;
    }
    return text;
}

/* A path in parentheses is followed as fast as one without. */
static struct bytes without_parentheses(struct bytes value)
{
    char inner[SPEC_PATH_BYTES];
    if (value.size < 2 || value.size > sizeof(inner) || value.data[0] != '(' ||
        value.data[value.size - 1] != ')') {
        return value;
    }
    struct bytes path = trimmed(bytes_of(value.data + 1, value.size - 2));
    (void)snprintf(inner, sizeof(inner), "%.*s", PRINT_BYTES(path));
    return path_check(inner, NULL) == STATUS_OK ? path : value;
}

/* `name: expression` at *at. False: it is anything else. */
static bool take_member(const char **at, struct spec *out)
{
    bool is_quoted = **at == '"';
    const char *from = *at + is_quoted;
    struct bytes name = bytes_of(from, strcspn(from, is_quoted ? "\"\\" : BLANKS ":,\"(){}$#@|"));
    const char *colon = from + name.size;
    if (is_quoted && *colon++ != '"') {
        return false;
    }
    colon += strspn(colon, BLANKS);
    size_t length = *colon == ':' ? expression_length(colon + 1) : SIZE_MAX;
    if (length == SIZE_MAX) {
        return false;
    }
    *at = colon + 1 + length;
    return put_key(out, name, without_parentheses(trimmed(bytes_of(colon + 1, length))));
}

/* The usual form, {user: .user.id, "year": (.ts | strftime("%Y"))}, becomes a key for each member:
 * those that are paths need no jq. False: the query has another form. */
static bool take_members(struct bytes query, struct spec *out)
{
    char text[SPEC_QUERY_BYTES];
    if (query.size < 2 || query.data[0] != '{' || query.data[query.size - 1] != '}') {
        return false;
    }
    (void)snprintf(text, sizeof(text), "%.*s", (int)query.size - 2, (const char *)query.data + 1);
    for (const char *at = text + strspn(text, BLANKS); *at != '\0'; at += strspn(at, BLANKS ",")) {
        if (!take_member(&at, out)) {
            return false;
        }
    }
    return true;
}

/* The keys that the prefix names in `space`: members of the query's result, or of the function's. */
static enum status take_prefix_keys(const char *space, bool of_query, struct spec *out,
                                    struct error *error)
{
    for (const char *at = strstr(out->prefix, space); at != NULL; at = strstr(at, space)) {
        at += strlen(space);
        struct bytes name = bytes_of(at, strcspn(at, "}"));
        const struct spec_key *there = find_key(out, name);
        char path[SPEC_PATH_BYTES] = "";
        if (of_query) {
            (void)snprintf(path, sizeof(path), ".[\"%.*s\"]", PRINT_BYTES(name));
        }
        if (there != NULL && !of_query && there->path[0] != '\0') {
            return error_set(
                error, STATUS_INVALID,
                "The partition key %s comes from both the query and the function: give "
                "them different names.",
                there->name);
        }
        if ((of_query && path_check(path, NULL) != STATUS_OK) ||
            !put_key(out, name, bytes_of_string(path))) {
            return error_set(error, STATUS_INVALID,
                             "A prefix has up to %d partition keys, with names of 1 to %d bytes "
                             "without quotes or backslashes.",
                             SPEC_KEYS_MAX, SPEC_NAME_BYTES - 1);
        }
    }
    return STATUS_OK;
}

static enum status take_query(const struct value *processor, struct spec *out, struct error *error)
{
    struct bytes query = trimmed(parameter(processor, "MetadataExtractionQuery"));
    struct bytes engine = parameter(processor, "JsonParsingEngine");
    size_t keys_before = out->key_count;
    if (engine.size > 0 && !is_word(engine, "JQ-1.6")) {
        return error_set(error, STATUS_INVALID, "JsonParsingEngine must be JQ-1.6.");
    }
    if (query.size == 0 || query.size >= SPEC_QUERY_BYTES ||
        memchr(query.data, '{', query.size) == NULL) {
        return error_set(error, STATUS_INVALID,
                         "MetadataExtractionQuery must be an object: {user: .user.id}, in up to %d "
                         "characters.",
                         SPEC_QUERY_BYTES - 1);
    }
    if (out->query[0] == '\0' && take_members(query, out)) {
        return STATUS_OK;
    }
    if (keys_before > 0) {
        return error_set(error, STATUS_INVALID, "Give one MetadataExtraction processor.");
    }
    out->key_count = 0;
    enum status status =
        config_text(query, "MetadataExtractionQuery", out->query, sizeof(out->query), error);
    return status == STATUS_OK ? take_prefix_keys("!{partitionKeyFromQuery:", true, out, error)
                               : status;
}

/* For Iceberg. What the query's members leave open comes from its result, or from the function. */
static enum status take_route_keys(struct spec *out, struct error *error)
{
    static const char *const paths[SPEC_ROUTE_KEYS] = {
        "." SPEC_ROUTE_DATABASE, "." SPEC_ROUTE_TABLE, "." SPEC_ROUTE_OPERATION};
    size_t known = 0;
    for (size_t i = 0; i < SPEC_ROUTE_KEYS; i++) {
        struct bytes name = bytes_of_string(paths[i] + 1);
        if (find_key(out, name) != NULL) {
            known++;
        } else if (out->query[0] != '\0' || out->function[0] != '\0') {
            known += put_key(out, name, bytes_of_string(out->query[0] != '\0' ? paths[i] : ""));
        }
    }
    return known == out->key_count
               ? STATUS_OK
               : error_set(
                     error, STATUS_INVALID,
                     "For Iceberg, MetadataExtractionQuery may have only the members %s, %s and %s.",
                     SPEC_ROUTE_DATABASE, SPEC_ROUTE_TABLE, SPEC_ROUTE_OPERATION);
}

/* ---- the other processors ---- */

/* Tools write a line end as the two characters \n. */
static enum status take_delimiter(const struct value *processor, struct spec *out,
                                  struct error *error)
{
    struct bytes given = parameter(processor, "Delimiter");
    bool is_line = given.size == 0 || bytes_equal(given, bytes_of_string("\\n"));
    out->delimit = SPEC_DELIMIT_ALWAYS;
    return config_text(is_line ? bytes_of_string("\n") : given, "Delimiter", out->delimiter,
                       sizeof(out->delimiter), error);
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

/* A parameter from 0 to 1000, which may have a fraction. *out stays if it is absent. */
static enum status take_number(const struct value *processor, const char *name, double *out,
                               struct error *error)
{
    struct bytes given = trimmed(parameter(processor, name));
    char text[32], *end = NULL;
    if (given.size == 0) {
        return STATUS_OK;
    }
    (void)snprintf(text, sizeof(text), "%.*s", PRINT_BYTES(given));
    *out = strtod(text, &end);
    return *end == '\0' && *out >= 0 && *out <= 1000
               ? STATUS_OK
               : error_set(error, STATUS_INVALID, "%s must be a number, not '%s'.", name, text);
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
    if (out->function[0] != '\0') {
        return error_set(error, STATUS_INVALID, "Give one Lambda processor.");
    }
    double mib = 1, retries = RETRIES_DEFAULT;
    if (take_number(processor, "BufferSizeInMBs", &mib, error) != STATUS_OK ||
        take_number(processor, "NumberOfRetries", &retries, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    /* Changes by key cannot be redriven from the backup, so they have no limit by default. */
    bool has_limit = !spec_has_unique_keys(out) || parameter(processor, "NumberOfRetries").size > 0;
    out->function_tries = has_limit ? (uint64_t)retries + 1 : 0;
    out->function_bytes = (uint64_t)(mib * MIB);
    return config_text(name, "LambdaArn", out->function, sizeof(out->function), error);
}

static enum status take_decompression(const struct value *processor, struct spec *out,
                                      struct error *error)
{
    struct bytes format = parameter(processor, "CompressionFormat");
    if (format.size > 0 && !is_word(format, "GZIP")) {
        return error_set(error, STATUS_INVALID, "The CompressionFormat of Decompression is GZIP.");
    }
    out->unpack = out->unpack == SPEC_UNPACK_LOGS ? SPEC_UNPACK_LOGS : SPEC_UNPACK_GZIP;
    return STATUS_OK;
}

/* Each message becomes a line. Without extraction the records are only decompressed. */
static enum status take_log_processing(const struct value *processor, struct spec *out,
                                       struct error *error)
{
    struct bytes extracts = parameter(processor, "DataMessageExtraction");
    if (is_word(extracts, "false")) {
        out->unpack = SPEC_UNPACK_GZIP;
        return STATUS_OK;
    }
    if (extracts.size > 0 && !is_word(extracts, "true")) {
        return error_set(error, STATUS_INVALID, "DataMessageExtraction must be true or false.");
    }
    out->unpack = SPEC_UNPACK_LOGS;
    out->delimit = out->delimit == SPEC_DELIMIT_NEVER ? SPEC_DELIMIT_MISSING : out->delimit;
    return STATUS_OK;
}

static enum status take_one(const struct value *item, struct spec *out, struct error *error)
{
    static const struct {
        const char *type;
        enum status (*take)(const struct value *processor, struct spec *out, struct error *error);
    } processors[] = {{"AppendDelimiterToRecord", take_delimiter},
                      {"Decompression", take_decompression},
                      {"CloudWatchLogProcessing", take_log_processing},
                      {"RecordDeAggregation", take_split},
                      {"MetadataExtraction", take_query},
                      {"Lambda", take_function}};
    for (size_t i = 0; i < sizeof(processors) / sizeof(*processors); i++) {
        if (value_is(item, "Type", processors[i].type)) {
            return processors[i].take(item, out, error);
        }
    }
    return error_set(error, STATUS_INVALID, "There are no processors of the type %.*s.",
                     PRINT_BYTES(value_bytes(item, "Type")));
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
    if (out->routes) {
        return take_route_keys(out, error);
    }
    enum status status = take_prefix_keys("!{partitionKeyFromLambda:", false, out, error);
    out->keys_are_folders = out->key_count > 0;
    return status;
}
