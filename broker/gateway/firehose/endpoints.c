/* Destinations that take records: HTTP endpoints, search, Splunk, Redshift. Where they are and who we
 * are to them is a target of the delivery stream's own, which no administrator has made: workers judge
 * its address strictly. */
#include <stdio.h>
#include <string.h>

#include "base/json.h"
#include "broker/gateway/firehose/internal.h"

enum { RETRY_DEFAULT_S = 300, REDSHIFT_RETRY_S = 3600, RETRY_MAX_S = 7200, ATTRIBUTES_MAX = 50 };

static const char *const names[DESTINATION_COUNT] = {
    [DESTINATION_S3] = "ExtendedS3",
    [DESTINATION_HTTP] = "HttpEndpoint",
    [DESTINATION_SPLUNK] = "Splunk",
    [DESTINATION_ELASTICSEARCH] = "Elasticsearch",
    [DESTINATION_OPENSEARCH] = "Amazonopensearchservice",
    [DESTINATION_REDSHIFT] = "Redshift",
    [DESTINATION_ICEBERG] = "Iceberg",
};

const char *destination_name(enum destination kind)
{
    return names[kind];
}

enum destination destination_named(struct bytes name)
{
    for (int i = 0; i < DESTINATION_COUNT; i++) {
        if (bytes_equal(name, bytes_of_string(names[i]))) {
            return (enum destination)i;
        }
    }
    return DESTINATION_S3; /* what was made before there were others says nothing */
}

/* ---- what they share ---- */

static enum status take_url(struct bytes url, const char *name, struct config *out,
                            struct error *error)
{
    enum status status = config_text(url, name, out->own.url, sizeof(out->own.url), error);
    if (status == STATUS_OK && target_check(&out->own, error) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s must be an https address.", name);
    }
    return status;
}

/* How long it is tried, what is backed up, and where. */
static enum status take_backup(const struct value *config, int64_t retry_default_s, const char *all,
                               struct spec *out, struct error *error)
{
    int64_t retry_s =
        value_int(value_get(config, "RetryOptions"), "DurationInSeconds", retry_default_s);
    if (retry_s < 0 || retry_s > RETRY_MAX_S) {
        return error_set(error, STATUS_INVALID, "DurationInSeconds must be between 0 and 7200.");
    }
    const struct value *store = value_get(config, "S3Configuration");
    out->retry_ms = retry_s == 0 ? 1 : (uint64_t)retry_s * 1000;
    out->backup_all = value_is(config, "S3BackupMode", all);
    if (store == NULL) {
        return error_set(error, STATUS_INVALID, "S3Configuration must not be null.");
    }
    enum status status = config_backup(store, out, error);
    struct bytes errors = value_bytes(store, "ErrorOutputPrefix");
    errors = errors.size > 0 ? errors : value_bytes(store, "Prefix");
    return status == STATUS_OK ? config_text(errors, "ErrorOutputPrefix", out->error_prefix,
                                             sizeof(out->error_prefix), error)
                               : status;
}

/* ---- HTTP endpoints ---- */

/* As the header has them: {"commonAttributes": {"NAME": "VALUE"}}. */
static enum status take_attributes(const struct value *list, struct spec *out, struct error *error)
{
    struct json json = {.compact = true};
    if (value_count(list) == 0) {
        return STATUS_OK;
    }
    json_object_begin(&json, NULL);
    json_object_begin(&json, "commonAttributes");
    VALUE_FOR_EACH(item, list)
    {
        json_key(&json, value_bytes(item, "AttributeName"));
        json_text(&json, NULL, value_bytes(item, "AttributeValue"));
    }
    json_object_end(&json);
    json_object_end(&json);
    enum status status = json.failed || value_count(list) > ATTRIBUTES_MAX
                             ? error_set(error, STATUS_INVALID,
                                         "CommonAttributes has at most %d items.", ATTRIBUTES_MAX)
                             : config_text(buf_bytes(&json.out), "CommonAttributes",
                                           out->attributes, sizeof(out->attributes), error);
    json_release(&json);
    return status;
}

static enum status read_http(const struct value *config, struct config *out, struct error *error)
{
    const struct value *endpoint = value_get(config, "EndpointConfiguration");
    const struct value *request = value_get(config, "RequestConfiguration");
    out->own.type = TARGET_HTTP;
    out->spec->format = value_is(request, "ContentEncoding", "GZIP") ? FORMAT_GZIP : FORMAT_PLAIN;
    enum status status = take_url(value_bytes(endpoint, "Url"), "Url", out, error);
    status = status == STATUS_OK ? config_text(value_bytes(endpoint, "AccessKey"), "AccessKey",
                                               out->own.secret, sizeof(out->own.secret), error)
                                 : status;
    status = status == STATUS_OK
                 ? take_attributes(value_get(request, "CommonAttributes"), out->spec, error)
                 : status;
    return status == STATUS_OK ? take_backup(config, RETRY_DEFAULT_S, "AllData", out->spec, error)
                               : status;
}

/* ---- Splunk ---- */

static enum status read_splunk(const struct value *config, struct config *out, struct error *error)
{
    int64_t ack_s = value_int(config, "HECAcknowledgmentTimeoutInSeconds", 180);
    if (ack_s < 180 || ack_s > 600) {
        return error_set(error, STATUS_INVALID,
                         "HECAcknowledgmentTimeoutInSeconds must be between 180 and 600.");
    }
    out->own.type = TARGET_SPLUNK;
    out->spec->ack_ms = (uint64_t)ack_s * 1000;
    out->spec->envelopes = value_is(config, "HECEndpointType", "Event");
    enum status status = take_url(value_bytes(config, "HECEndpoint"), "HECEndpoint", out, error);
    status = status == STATUS_OK ? config_text(value_bytes(config, "HECToken"), "HECToken",
                                               out->own.secret, sizeof(out->own.secret), error)
                                 : status;
    return status == STATUS_OK ? take_backup(config, RETRY_DEFAULT_S, "AllEvents", out->spec, error)
                               : status;
}

/* ---- search ---- */

static enum status read_search(const struct value *config, struct config *out, struct error *error)
{
    static const char *const periods[] = {"NoRotation", "OneHour", "OneDay", "OneWeek", "OneMonth"};
    struct bytes domain = arn_name(value_bytes(config, "DomainARN"), ":domain/");
    struct bytes index = value_bytes(config, "IndexName");
    out->own.type = TARGET_SEARCH;
    out->spec->rotation = SPEC_ROTATE_DAILY;
    for (int i = 0; i < 5; i++) { /* in the order of spec_rotation */
        if (value_is(config, "IndexRotationPeriod", periods[i])) {
            out->spec->rotation = (enum spec_rotation)i;
        }
    }
    out->spec->no_ids = value_is(value_get(config, "DocumentIdOptions"), "DefaultDocumentIdFormat",
                                 "NO_DOCUMENT_ID");
    if (index.size == 0 || index.size > 80) {
        return error_set(error, STATUS_INVALID, "IndexName must have 1 to 80 characters.");
    }
    enum status status =
        config_text(index, "IndexName", out->spec->table, sizeof(out->spec->table), error);
    if (status == STATUS_OK && domain.size > 0) { /* a target that an administrator has made */
        status =
            config_text(domain, "DomainARN", out->spec->target, sizeof(out->spec->target), error);
    } else if (status == STATUS_OK) {
        status = take_url(value_bytes(config, "ClusterEndpoint"), "ClusterEndpoint", out, error);
        struct bytes role = arn_name(value_bytes(config, "RoleARN"), ":role/");
        status = status == STATUS_OK
                     ? config_text(role, "RoleARN", out->own.role, sizeof(out->own.role), error)
                     : status;
    }
    return status == STATUS_OK
               ? take_backup(config, RETRY_DEFAULT_S, "AllDocuments", out->spec, error)
               : status;
}

/* ---- Redshift ---- */

/* Goes into a statement as it is, so it must not end that and begin another. */
static bool is_part_of_statement(struct bytes text)
{
    bool quoted = false;
    for (size_t i = 0; i < text.size; i++) {
        char c = (char)text.data[i], next = i + 1 < text.size ? (char)text.data[i + 1] : '\0';
        quoted ^= c == '\'';
        if (!quoted &&
            (c == ';' || c == '$' || (c == '-' && next == '-') || (c == '/' && next == '*'))) {
            return false;
        }
    }
    return !quoted;
}

static enum status take_copy(const struct value *copy, struct spec *out, struct error *error)
{
    const struct {
        const char *name;
        char *out;
        size_t size;
    } texts[] = {{"DataTableName", out->table, sizeof(out->table)},
                 {"DataTableColumns", out->table_columns, sizeof(out->table_columns)},
                 {"CopyOptions", out->copy_options, sizeof(out->copy_options)}};
    enum status status = STATUS_OK;
    for (size_t i = 0; i < 3 && status == STATUS_OK; i++) {
        struct bytes text = value_bytes(copy, texts[i].name);
        status = is_part_of_statement(text)
                     ? config_text(text, texts[i].name, texts[i].out, texts[i].size, error)
                     : error_set(error, STATUS_INVALID,
                                 "%s must not have ; $ comments and open quotes.", texts[i].name);
    }
    return status == STATUS_OK && out->table[0] == '\0'
               ? error_set(error, STATUS_INVALID, "DataTableName must not be null.")
               : status;
}

/* Its files are in S3Configuration's bucket; that is the backup of all records, too. */
static enum status read_redshift(const struct value *config, struct config *out,
                                 struct error *error)
{
    static const char *const schemes[] = {"jdbc:redshift://", "jdbc:postgresql://"};
    struct bytes url = value_bytes(config, "ClusterJDBCURL");
    const struct value *store = value_get(config, "S3Configuration");
    char text[TARGET_PATH_BYTES] = "";
    for (size_t i = 0; i < 2; i++) {
        size_t length = strlen(schemes[i]);
        if (url.size > length && memcmp(url.data, schemes[i], length) == 0) {
            (void)snprintf(text, sizeof(text), "postgresql://%.*s", (int)(url.size - length),
                           (const char *)url.data + length);
        }
    }
    out->own.type = TARGET_REDSHIFT;
    enum status status = config_text(value_bytes(config, "Username"), "Username",
                                     out->own.access_key, sizeof(out->own.access_key), error);
    status = status == STATUS_OK ? config_text(value_bytes(config, "Password"), "Password",
                                               out->own.secret, sizeof(out->own.secret), error)
                                 : status;
    if (status == STATUS_OK &&
        config_text(bytes_of_string(text), "ClusterJDBCURL", out->own.url, sizeof(out->own.url),
                    error) == STATUS_OK &&
        target_check(&out->own, error) != STATUS_OK) {
        return error_set(error, STATUS_INVALID,
                         "ClusterJDBCURL must be jdbc:redshift://HOST:PORT/DATABASE, and Username "
                         "must be given.");
    }
    status = status == STATUS_OK ? take_copy(value_get(config, "CopyCommand"), out->spec, error)
                                 : status;
    status = status == STATUS_OK
                 ? take_backup(config, REDSHIFT_RETRY_S, "Enabled", out->spec, error)
                 : status;
    if (status == STATUS_OK && out->spec->backup_all) {
        char key[SPEC_KMS_KEY_BYTES];
        memcpy(key, out->spec->backup_kms_key, sizeof(key));
        status = config_backup(value_get(config, "S3BackupConfiguration"), out->spec, error);
        struct bytes bucket = arn_name(value_bytes(store, "BucketARN"), ":s3:::");
        if (status == STATUS_OK &&
            (!bytes_equal(bucket, bytes_of_string(out->spec->backup_bucket)) ||
             strcmp(key, out->spec->backup_kms_key) != 0)) {
            return error_set(error, STATUS_INVALID,
                             "S3BackupConfiguration must have the bucket and the encryption of "
                             "S3Configuration.");
        }
    }
    status = status == STATUS_OK ? config_format(store, &out->spec->format, error) : status;
    return status == STATUS_OK ? config_text(value_bytes(store, "Prefix"), "Prefix",
                                             out->spec->prefix, sizeof(out->spec->prefix), error)
                               : status;
}

/* ---- Iceberg ---- */

static enum status read_iceberg(const struct value *config, struct config *out, struct error *error)
{
    enum status status = take_backup(config, RETRY_DEFAULT_S, "AllData", out->spec, error);
    return status == STATUS_OK ? config_iceberg(config, out->spec, error) : status;
}

enum status config_read_endpoint(enum destination kind, const struct value *config,
                                 struct config *out, struct error *error)
{
    if (value_bool(value_get(config, "SecretsManagerConfiguration"), "Enabled", false)) {
        return error_set(error, STATUS_INVALID,
                         "SecretsManagerConfiguration is not supported: disable it and give %s, "
                         "which the cluster stores encrypted.",
                         kind == DESTINATION_SPLUNK     ? "HECToken"
                         : kind == DESTINATION_REDSHIFT ? "Username and Password"
                                                        : "AccessKey");
    }
    enum status status = kind == DESTINATION_HTTP       ? read_http(config, out, error)
                         : kind == DESTINATION_SPLUNK   ? read_splunk(config, out, error)
                         : kind == DESTINATION_REDSHIFT ? read_redshift(config, out, error)
                         : kind == DESTINATION_ICEBERG  ? read_iceberg(config, out, error)
                                                        : read_search(config, out, error);
    out->spec->own_target = out->own.url[0] != '\0';
    return status == STATUS_OK ? config_processors(config, out->spec, error) : status;
}
