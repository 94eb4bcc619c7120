/* From an Iceberg destination to a delivery into tables of an operator's catalog target. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "broker/gateway/firehose/internal.h"
#include "lib/delivery/spec/tables.h"

/* arn:aws:glue:REGION:ACCOUNT:catalog[/s3tablescatalog/BUCKET]: its last part names the target. */
static enum status take_catalog(const struct value *config, struct spec *out, struct error *error)
{
    const struct value *catalog = value_get(config, "CatalogConfiguration");
    struct bytes arn = value_bytes(catalog, "CatalogARN"), name = arn_name(arn, ":catalog");
    if (catalog == NULL ||
        (arn.size > 0 && (name.data == NULL || arn_name(arn, ":glue:").size == 0))) {
        return error_set(
            error, STATUS_INVALID,
            "CatalogConfiguration needs a CatalogARN such as arn:aws:glue:REGION:ACCOUNT:catalog.");
    }
    if (config_text(value_bytes(catalog, "WarehouseLocation"), "WarehouseLocation", out->location,
                    sizeof(out->location), error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    return config_text(name.size > 0 ? name : bytes_of_string("catalog"), "CatalogARN", out->target,
                       sizeof(out->target), error);
}

/* Joins a list's strings with commas, or the `member` of each of its structures. */
static enum status join_columns(const struct value *list, const char *member,
                                char out[SPEC_PATH_BYTES], struct error *error)
{
    bool is_valid = list == NULL || list->kind == VALUE_LIST;
    VALUE_FOR_EACH(item, is_valid ? list : NULL)
    {
        struct bytes name = member == NULL ? value_own_bytes(item) : value_bytes(item, member);
        size_t used = strlen(out), start = used + (used > 0);
        is_valid = is_valid && name.size > 0 && start + name.size < SPEC_PATH_BYTES;
        if (is_valid) {
            (void)snprintf(out + used, SPEC_PATH_BYTES - used, "%s%.*s", used > 0 ? "," : "",
                           PRINT_BYTES(name));
            is_valid = strcspn(out + start, ",()") == name.size;
        }
    }
    return is_valid
               ? STATUS_OK
               : error_set(
                     error, STATUS_INVALID,
                     "%.*s must list column names without commas or parentheses, in up to %d characters.",
                     PRINT_BYTES(list->name), SPEC_PATH_BYTES - 1);
}

static enum status take_table(const struct value *table, struct spec *out, struct error *error)
{
    struct bytes database = value_bytes(table, "DestinationDatabaseName");
    struct bytes name = value_bytes(table, "DestinationTableName");
    if (database.size > 0 && name.size > 0 && memchr(name.data, '.', name.size) == NULL) {
        (void)snprintf(out->table, sizeof(out->table), "%.*s.%.*s", PRINT_BYTES(database),
                       PRINT_BYTES(name));
    }
    if (strlen(out->table) != database.size + 1 + name.size) {
        return error_set(
            error, STATUS_INVALID,
            "DestinationDatabaseName and DestinationTableName must have 1 to 255 characters, and the table's name no dot.");
    }
    enum status status =
        join_columns(value_get(table, "UniqueKeys"), NULL, out->unique_keys, error);
    if (status == STATUS_OK) {
        status = join_columns(value_get(value_get(table, "PartitionSpec"), "Identity"),
                              "SourceName", out->partition_by, error);
    }
    return status == STATUS_OK
               ? config_text(value_bytes(table, "S3ErrorOutputPrefix"), "S3ErrorOutputPrefix",
                             out->error_prefix, sizeof(out->error_prefix), error)
               : status;
}

/* Each is read like an only one, and then moves into the list. */
static enum status take_tables(const struct value *tables, struct spec *out, struct error *error)
{
    char error_prefix[sizeof(out->error_prefix)];
    memcpy(error_prefix, out->error_prefix, sizeof(error_prefix));
    enum status status = STATUS_OK;
    VALUE_FOR_EACH(item, tables)
    {
        out->table[0] = out->error_prefix[0] = '\0';
        status = status == STATUS_OK ? take_table(item, out, error) : status;
        const struct spec_table table = {.name = bytes_of_string(out->table),
                                         .unique_keys = bytes_of_string(out->unique_keys),
                                         .partition_by = bytes_of_string(out->partition_by),
                                         .error_prefix = bytes_of_string(out->error_prefix)};
        status = status == STATUS_OK ? spec_add_table(out, &table, error) : status;
        out->unique_keys[0] = out->partition_by[0] = '\0';
    }
    memcpy(out->error_prefix, error_prefix, sizeof(error_prefix));
    (void)snprintf(out->table, sizeof(out->table), "%.*s", (int)strcspn(out->tables, "\t"),
                   out->tables);
    return status;
}

enum status config_iceberg(const struct value *config, struct spec *out, struct error *error)
{
    const struct value *tables = value_get(config, "DestinationTableConfigurationList");
    if (arn_name(value_bytes(config, "RoleARN"), ":role/").size == 0) {
        return error_set(error, STATUS_INVALID, "Invalid role ARN.");
    }
    if (value_count(tables) == 0) {
        return error_set(
            error, STATUS_INVALID,
            "DestinationTableConfigurationList must list every table that gets records.");
    }
    out->format = FORMAT_SNAPPY;
    out->routes = true;
    out->infers_columns = out->alters_table =
        value_bool(value_get(config, "SchemaEvolutionConfiguration"), "Enabled", false);
    out->no_create = !value_bool(value_get(config, "TableCreationConfiguration"), "Enabled", false);
    enum status status = take_catalog(config, out, error);
    if (value_count(tables) > 1) {
        status = status == STATUS_OK ? take_tables(tables, out, error) : status;
    } else {
        VALUE_FOR_EACH(table, tables)
        {
            status = status == STATUS_OK ? take_table(table, out, error) : status;
        }
    }
    if (status == STATUS_OK && spec_has_unique_keys(out) &&
        value_bool(config, "AppendOnly", false)) {
        return error_set(error, STATUS_INVALID, "AppendOnly and UniqueKeys exclude each other.");
    }
    if (spec_has_unique_keys(out) &&
        !value_has(value_get(config, "RetryOptions"), "DurationInSeconds")) {
        out->retry_ms = 0; /* changes in the backup cannot be redriven */
    }
    return status;
}
