#include "lib/delivery/spec/spec.h"

#include <stddef.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/stream_name.h"
#include "lib/delivery/spec/expression.h"
#include "lib/delivery/spec/fields.h"
#include "lib/delivery/spec/metadata.h"
#include "lib/delivery/spec/path.h"
#include "lib/delivery/spec/tables.h"
#include "lib/record/change.h"
#include "lib/record/columns.h"

static const char *const format_words[] = {
#define X(NAME, name, firehose, extension, encoding) name,
    FORMATS(X)
#undef X
        NULL};
static const char *const from_words[] = {"trim-horizon", "latest", "at-timestamp", NULL};
static const char *const delimit_words[] = {"missing", "always", "never", NULL};
static const char *const split_words[] = {"none", "json", "delimiter", NULL};

static const char *const rotation_words[] = {"never", "hourly", "daily", "weekly", "monthly", NULL};
static const char *const file_words[] = {"parquet", "orc", NULL};
static const char *const unpack_words[] = {"nothing", "gzip", "cloudwatch-logs", NULL};

#define TEXT(name)                                                                             \
    {                                                                                          \
#        name, FIELD_TEXT, offsetof(struct spec, name), sizeof(((struct spec *)0)->name), NULL \
    }
#define NUMBER(name)                                              \
    {                                                             \
#        name, FIELD_NUMBER, offsetof(struct spec, name), 0, NULL \
    }
#define FLAG(name)                                              \
    {                                                           \
#        name, FIELD_FLAG, offsetof(struct spec, name), 0, NULL \
    }
#define CHOICE(text, name, words)                                 \
    {                                                             \
        text, FIELD_CHOICE, offsetof(struct spec, name), 0, words \
    }

/* In the order in which they are written. */
static const struct field fields[] = {
    TEXT(source),
    CHOICE("from", from, from_words),
    NUMBER(from_ms),
    NUMBER(until_ms),
    TEXT(target),
    TEXT(bucket),
    TEXT(kms_key),
    TEXT(storage_class),
    TEXT(prefix),
    TEXT(error_prefix),
    TEXT(time_zone),
    CHOICE("compression", format, format_words),
    TEXT(extension),
    TEXT(columns),
    FLAG(infers_columns),
    FLAG(alters_table),
    CHOICE("columns_as", file, file_words),
    TEXT(members),
    TEXT(time_formats),
    FLAG(case_sensitive),
    FLAG(convert_dots),
    NUMBER(stripe_bytes),
    NUMBER(group_rows),
    NUMBER(dictionary_permille),
    FLAG(no_dictionary),
    FLAG(orc_0_11),
    {"microseconds", FIELD_SKIP, offsetof(struct spec, has_microseconds), 0, NULL},
    NUMBER(size),
    NUMBER(records),
    NUMBER(interval_ms),
    CHOICE("split", split, split_words),
    TEXT(splitter),
    CHOICE("delimit", delimit, delimit_words),
    TEXT(delimiter),
    TEXT(table),
    TEXT(into),
    FLAG(as_messages),
    CHOICE("rotation", rotation, rotation_words),
    FLAG(no_ids),
    FLAG(envelopes),
    NUMBER(retry_ms),
    NUMBER(ack_ms),
    TEXT(attributes),
    TEXT(table_columns),
    TEXT(copy_options),
    TEXT(unique_keys),
    TEXT(partition_by),
    TEXT(location),
    FLAG(no_create),
    FLAG(routes),
    TEXT(tables),
    TEXT(backup),
    TEXT(backup_bucket),
    TEXT(backup_prefix),
    TEXT(backup_kms_key),
    CHOICE("backup_compression", backup_format, format_words),
    FLAG(backup_all),
    TEXT(registry),
    CHOICE("unpack", unpack, unpack_words),
    CHOICE("input_format", input, input_format_names),
    TEXT(input_delimiter),
    TEXT(metadata),
    FLAG(details),
    FLAG(invokes),
    FLAG(from_queue),
    NUMBER(batch),
    NUMBER(concurrency),
    NUMBER(retry_delay_ms),
    TEXT(filter),
    FLAG(whole_batches),
    NUMBER(batch_tries),
    NUMBER(max_age_ms),
    FLAG(bisects),
    TEXT(failure_queue),
    TEXT(failure_topic),
    FLAG(has_patterns),
    NUMBER(parallelization),
    TEXT(function_arn),
    TEXT(function),
    TEXT(function_name),
    NUMBER(function_tries),
    NUMBER(function_bytes),
    TEXT(arn),
    FLAG(own_target),
    FLAG(names_are_keys),
    FLAG(keys_are_folders),
    TEXT(query),
    {"keys", FIELD_KEYS, 0, 0, NULL},
    {"channel", FIELD_SKIP, offsetof(struct spec, has_channel), 0, NULL},
    {"mapping", FIELD_SKIP, offsetof(struct spec, has_mapping), 0, NULL},
    {"api", FIELD_SKIP, offsetof(struct spec, has_api), 0, NULL},
};
enum { FIELD_COUNT = sizeof(fields) / sizeof(fields[0]) };

void spec_init(struct spec *spec)
{
    *spec = (struct spec){.size = SPEC_SIZE_DEFAULT,
                          .interval_ms = SPEC_INTERVAL_DEFAULT_MS,
                          .delimiter = "\n",
                          .time_zone = "UTC"};
}

static enum status check_prefixes(const struct spec *spec, struct error *error)
{
    const struct prefix_rules own = {.partitions = spec->key_count > 0 && !spec->routes},
                              errors = {.is_error = true};
    if (prefix_has_expressions(spec->prefix) && spec->error_prefix[0] == '\0') {
        return error_set(error, STATUS_INVALID,
                         "a prefix with expressions also needs an error prefix");
    }
    const struct prefix_rules plain = {0};
    enum status status = prefix_check(spec->prefix, &own, error);
    status = status == STATUS_OK ? prefix_check(spec->backup_prefix, &plain, error) : status;
    return status == STATUS_OK ? prefix_check(spec->error_prefix, &errors, error) : status;
}

struct column_options spec_column_options(const struct spec *spec)
{
    return (struct column_options){.members = spec->members,
                                   .time_formats = spec->time_formats,
                                   .time_units = spec->time_units,
                                   .evolves = spec->infers_columns,
                                   .is_case_sensitive = spec->case_sensitive,
                                   .converts_dots = spec->convert_dots,
                                   .is_debezium = spec->input == INPUT_DEBEZIUM};
}

bool spec_has_unstated_times(const struct spec *spec)
{
    AUTO(columns_release) struct columns columns = {0};
    bool has = false;
    if (spec->infers_columns || spec->time_formats[0] != '\0' || spec->columns[0] == '\0' ||
        spec_columns(spec, &columns, &(struct error){0}) != STATUS_OK) {
        return false;
    }
    for (size_t i = 0; i < columns.total; i++) {
        has |= columns.all[i]->type == COLUMN_TIMESTAMP || columns.all[i]->type == COLUMN_DATE;
    }
    return has;
}

enum status spec_columns(const struct spec *spec, struct columns *out, struct error *error)
{
    const struct column_options options = spec_column_options(spec);
    return columns_parse_with(spec->columns, &options, out, error);
}

size_t spec_unique_keys(const struct spec *spec, struct bytes out[SPEC_UNIQUE_KEYS_MAX])
{
    size_t count = 0;
    for (const char *at = spec->unique_keys; *at != '\0' && count < SPEC_UNIQUE_KEYS_MAX;) {
        at += strspn(at, " ");
        size_t length = strcspn(at, ","), size = length;
        while (size > 0 && at[size - 1] == ' ') {
            size--;
        }
        out[count++] = bytes_of(at, size);
        at += length + (at[length] == ',');
    }
    return count;
}

static enum status check_unique_keys(const struct spec *spec, struct error *error)
{
    struct bytes keys[SPEC_UNIQUE_KEYS_MAX];
    size_t count = spec_unique_keys(spec, keys), commas = 0;
    for (const char *at = spec->unique_keys; *at != '\0'; at++) {
        commas += *at == ',';
    }
    if (count > 0 && spec->filter[0] != '\0') {
        return error_set(error, STATUS_INVALID,
                         "with unique keys, a filter would leave a row out of date when its change "
                         "does not match: filter with SQL, whose output can have deletions");
    }
    bool is_valid = count == 0 || count == commas + 1;
    for (size_t i = 0; i < count; i++) {
        is_valid = is_valid && keys[i].size > 0;
        for (size_t j = 0; j < i; j++) {
            is_valid = is_valid && !bytes_equal(keys[i], keys[j]);
        }
    }
    return is_valid
               ? STATUS_OK
               : error_set(
                     error, STATUS_INVALID,
                     "unique keys are up to %d different column names separated by commas, not '%.80s'",
                     SPEC_UNIQUE_KEYS_MAX, spec->unique_keys);
}

static enum status check_invoking(const struct spec *spec, struct error *error)
{
    /* Only Lambda's API checks the permission on that queue or topic. */
    if (!spec->has_mapping && (spec->batch_tries != 0 || spec->max_age_ms != 0 || spec->bisects ||
                               spec->failure_queue[0] != '\0' || spec->failure_topic[0] != '\0')) {
        return error_set(error, STATUS_INVALID, "only an event source mapping gives batches up");
    }
    if (!spec->invokes) {
        return !spec->from_queue
                   ? STATUS_OK
                   : error_set(error, STATUS_INVALID,
                               "only a delivery that invokes a function can have a queue");
    }
    if (spec->batch < 1 ||
        spec->batch > (spec->from_queue ? SPEC_QUEUE_BATCH_MAX : SPEC_BATCH_MAX) ||
        spec->concurrency > SPEC_CONCURRENCY_MAX || (spec->from_queue && spec->concurrency < 1) ||
        spec->parallelization > SPEC_PARALLELIZATION_MAX ||
        spec->retry_delay_ms > SPEC_RETRY_DELAY_MAX_MS) {
        return error_set(error, STATUS_INVALID,
                         "the batch size, concurrency or retry delay is out of range");
    }
    if (spec->function[0] != '\0' || spec->key_count > 0 || spec->columns[0] != '\0' ||
        spec->split != SPEC_SPLIT_NONE || spec->unpack != SPEC_UNPACK_NOTHING ||
        spec->input != INPUT_RAW) {
        return error_set(error, STATUS_INVALID, "a function is invoked with unprocessed records");
    }
    return STATUS_OK;
}

static enum status check_details(const struct spec *spec, struct error *error)
{
    struct metadata_columns columns;
    if (spec->details && (spec->from_queue || (!spec->invokes && spec->function[0] == '\0'))) {
        return error_set(error, STATUS_INVALID,
                         "--details needs a stream, and --invoke or --through; --metadata makes "
                         "columns of the details");
    }
    if (spec->invokes && spec->metadata[0] != '\0') {
        return error_set(error, STATUS_INVALID, "a function takes --details, not --metadata");
    }
    return metadata_parse(spec->metadata, &columns, error);
}

/* Whether a whole record can be one value behind a registry's header. */
static bool takes_framed_records(const struct spec *spec)
{
    return !spec->invokes && spec->unpack == SPEC_UNPACK_NOTHING &&
           spec->split != SPEC_SPLIT_DELIMITER && spec->input != INPUT_CSV &&
           spec->input != INPUT_CSV_HEADER;
}

bool spec_decodes(const struct spec *spec)
{
    bool makes_rows =
        spec->columns[0] != '\0' || spec->table[0] != '\0' || spec->metadata[0] != '\0';
    return spec->registry[0] != '\0' ||
           (takes_framed_records(spec) &&
            (spec->input != INPUT_RAW || (makes_rows && spec->function[0] == '\0')));
}

static enum status check_splitting(const struct spec *spec, struct error *error)
{
    const char *wrong =
        spec->split == SPEC_SPLIT_DELIMITER && spec->splitter[0] == '\0'
            ? "splitting records requires a delimiter"
        : spec->input != INPUT_RAW && spec->split != SPEC_SPLIT_NONE
            ? "an input format splits records by itself: give --split none"
        : spec->registry[0] != '\0' && !takes_framed_records(spec)
            ? "--registry cannot be combined with --invoke, --unpack, --split TEXT or CSV"
        : spec->input == INPUT_CSV && spec->columns[0] == '\0'
            ? "CSV without a header needs --columns, in the order of its fields"
        : spec->input_delimiter[0] != '\0' && spec->input != INPUT_CSV &&
                spec->input != INPUT_CSV_HEADER
            ? "--input-delimiter is only for CSV"
        : spec->input == INPUT_DEBEZIUM && spec->columns[0] != '\0' &&
                spec->unique_keys[0] == '\0' && spec->function[0] == '\0' &&
                strcasestr(spec->columns, CHANGE_DELETED) == NULL
            ? "Debezium's deletions would become ordinary rows: give --unique-keys, or add the column '" CHANGE_DELETED
              " boolean'"
            : NULL;
    return wrong == NULL ? STATUS_OK : error_set(error, STATUS_INVALID, "%s", wrong);
}

/* What differs between the tables of a definition. */
static enum status check_table(const struct spec *spec, struct error *error)
{
    enum status status = check_unique_keys(spec, error);
    return status == STATUS_OK ? check_prefixes(spec, error) : status;
}

enum status spec_check(const struct spec *spec, struct error *error)
{
    if (spec->source[0] == '\0' || spec->target[0] == '\0') {
        return error_set(error, STATUS_INVALID, "a delivery needs a %s",
                         spec->source[0] == '\0' ? "stream as its source" : "target");
    }
    if (stream_is_hidden(spec->source)) {
        return error_set(error, STATUS_INVALID, "a stream of queues or topics cannot be a source");
    }
    if (spec->size < 1 || spec->size > SPEC_SIZE_MAX) {
        return error_set(error, STATUS_INVALID, "the object size must be between 1 byte and 1 GiB");
    }
    if (spec->interval_ms > SPEC_INTERVAL_MAX_MS) {
        return error_set(error, STATUS_INVALID, "the interval must be at most one day");
    }
    if (!zone_name_is_good(spec->time_zone)) {
        return error_set(error, STATUS_INVALID,
                         "'%s' is not a time zone, such as Europe/Berlin or UTC", spec->time_zone);
    }
    if (check_splitting(spec, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    if (spec->routes && (strchr(spec->table, '.') == NULL || spec->key_count > SPEC_ROUTE_KEYS)) {
        return error_set(error, STATUS_INVALID,
                         "routing records requires an Iceberg table, and has up to three keys");
    }
    if (spec->backup_all && spec->backup[0] == '\0') {
        return error_set(error, STATUS_INVALID,
                         "a backup of all records needs a target of its own");
    }
    if (spec->columns[0] != '\0') {
        enum status status = spec_columns(spec, NULL, error);
        if (status != STATUS_OK) {
            return status;
        }
        if (spec->format == FORMAT_ZIP || spec->format == FORMAT_HADOOP_SNAPPY) {
            return error_set(error, STATUS_INVALID,
                             "the compression of %s files must be snappy, zstd, gzip or none",
                             spec->file == SPEC_ORC ? "ORC" : "Parquet");
        }
    }
    if (spec->query[0] != '\0' && expression_check(spec->query, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    for (size_t i = 0; i < spec->key_count; i++) {
        enum status status = spec->keys[i].path[0] == '\0' && spec->function[0] != '\0'
                                 ? STATUS_OK
                                 : expression_check(spec->keys[i].path, error);
        if (status != STATUS_OK) {
            return status;
        }
    }
    enum status status = check_invoking(spec, error);
    status = status == STATUS_OK ? check_unique_keys(spec, error) : status;
    status = status == STATUS_OK ? check_details(spec, error) : status;
    status = status == STATUS_OK ? spec_check_tables(spec, check_table, error) : status;
    return status == STATUS_OK ? check_prefixes(spec, error) : status;
}

/* ---- the body ---- */

/* {"user": ".user.id", ...} */
static enum status read_keys(struct json_reader *json, void *out)
{
    struct spec *spec = out;
    bool more = json_take(json, '{') && !json_take(json, '}');
    while (more) {
        struct bytes name, path;
        enum status status = json_read_name(json, &name);
        if (status == STATUS_OK) {
            status = json_peek(json) == '"' ? json_read_string(json, &path) : STATUS_INVALID;
        }
        if (status != STATUS_OK) {
            return status;
        }
        if (spec->key_count == SPEC_KEYS_MAX || name.size >= SPEC_NAME_BYTES ||
            path.size >= SPEC_PATH_BYTES) {
            return STATUS_TOO_LARGE;
        }
        struct spec_key *key = &spec->keys[spec->key_count++];
        memcpy(key->name, name.data, name.size);
        memcpy(key->path, path.data, path.size);
        key->name[name.size] = key->path[path.size] = '\0';
        more = json_take(json, ',');
        if (!more && !json_take(json, '}')) {
            return STATUS_INVALID;
        }
    }
    return STATUS_OK;
}

/* Other definitions go without the member "microseconds", which older programs reject. */
static bool may_have_parquet_times(const struct spec *spec)
{
    return spec->file == SPEC_PARQUET &&
           (spec->infers_columns || strcasestr(spec->columns, "timestamp") != NULL);
}

void spec_write(const struct spec *spec, struct json *json)
{
    json_object_begin(json, NULL);
    fields_write(fields, FIELD_COUNT, spec, json);
    if (may_have_parquet_times(spec) && !spec->keeps_milliseconds) {
        json_bool(json, "microseconds", true);
    }
    if (spec->key_count > 0) {
        json_object_begin(json, "keys");
        for (size_t i = 0; i < spec->key_count; i++) {
            json_string(json, spec->keys[i].name, spec->keys[i].path);
        }
        json_object_end(json);
    }
    json_object_end(json);
}

enum status spec_parse(struct bytes body, struct spec *out, struct error *error)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = {.at = body.data,
                               .end = body.data + body.size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    spec_init(out);
    out->interval_ms = 0; /* which is left out when it is written */
    enum status status = fields_read(&json, fields, FIELD_COUNT, out, read_keys, error);
    out->keeps_milliseconds = may_have_parquet_times(out) && !out->has_microseconds;
    status = status == STATUS_OK ? spec_check(out, error) : status;
    for (size_t i = 0; i < out->key_count && status == STATUS_OK; i++) {
        struct spec_key *key = &out->keys[i];
        key->is_expression = key->path[0] != '\0' &&
                             (out->query[0] != '\0' || path_check(key->path, NULL) != STATUS_OK);
        out->has_expressions |= key->is_expression;
    }
    return status;
}

enum status spec_parse_keys(const char *text, struct spec *out, struct error *error)
{
    out->key_count = 0;
    while (*text != '\0') {
        const char *equals = strchr(text, '=');
        size_t name = equals == NULL ? 0 : (size_t)(equals - text);
        size_t length = equals == NULL ? 0 : expression_length(equals + 1);
        if (name == 0 || name >= SPEC_NAME_BYTES || length >= SPEC_PATH_BYTES ||
            out->key_count == SPEC_KEYS_MAX) {
            return error_set(error, STATUS_INVALID,
                             "--partition must be KEY=PATH,KEY=PATH, such as user=.user.id");
        }
        struct spec_key *key = &out->keys[out->key_count++];
        memset(key, 0, sizeof(*key));
        memcpy(key->name, text, name);
        memcpy(key->path, equals + 1, length);
        text = equals + 1 + length;
        text += *text == ',';
    }
    return STATUS_OK;
}

bool spec_keeps_objects(const struct spec *spec)
{
    return !spec->from_queue && !spec->has_api && spec->source[0] != '\0' &&
           spec->function[0] == '\0' && (spec->input == INPUT_RAW || spec->input == INPUT_JSON);
}
