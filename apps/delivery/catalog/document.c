#include "apps/delivery/catalog/document.h"

#include "apps/delivery/catalog/kinds.h"

void document_write_first(const struct iceberg_creation *creation, const char *uuid,
                          const char *location, int64_t now_ms, struct json *json)
{
    json_object_begin(json, NULL);
    json_number(json, "format-version", 2);
    json_string(json, "table-uuid", uuid);
    json_string(json, "location", location);
    json_number(json, "last-sequence-number", 0);
    json_signed(json, "last-updated-ms", now_ms);
    json_signed(json, "last-column-id", creation->last_column_id);
    json_number(json, "current-schema-id", 0);
    json_array_begin(json, "schemas");
    json_raw(json, NULL, buf_bytes(&creation->schema.out));
    json_array_end(json);
    json_signed(json, "last-partition-id", creation->last_partition_id);
    json_number(json, "default-spec-id", 0);
    json_array_begin(json, "partition-specs");
    json_raw(json, NULL, buf_bytes(&creation->spec.out));
    json_array_end(json);
    json_number(json, "default-sort-order-id", 0);
    json_raw(json, "sort-orders", bytes_of_string("[{\"order-id\":0,\"fields\":[]}]"));
    json_object_begin(json, "properties");
    catalog_write_new_properties(creation, json);
    json_object_end(json);
    json_signed(json, "current-snapshot-id", ICEBERG_NONE);
    json_raw(json, "snapshots", bytes_of_string("[]"));
    json_object_end(json);
}

static bool is_of_expired(const struct node *item, const struct table_change *change)
{
    int64_t id = iceberg_integer(item, "snapshot-id", ICEBERG_NONE);
    for (size_t i = 0; i < change->expired_count; i++) {
        if (change->expired[i] == id) {
            return true;
        }
    }
    return false;
}

/* Opens the array, with its items after the first `skipped` that are of no expired snapshot. */
static void continue_array(const struct iceberg_metadata *base, const char *name, size_t skipped,
                           const struct table_change *change, struct json *json)
{
    const struct node *array = node_get(base->root, name);
    size_t at = 0;
    json_array_begin(json, name);
    NODE_FOR_EACH(item, array)
    {
        if (at++ >= skipped && !is_of_expired(item, change)) {
            json_raw(json, NULL, item->source);
        }
    }
}

static void write_properties(const struct iceberg_metadata *base, const struct table_change *change,
                             struct json *json)
{
    json_object_begin(json, "properties");
    NODE_FOR_EACH(old, base->properties)
    {
        size_t i = 0;
        while (i < change->property_count &&
               !bytes_equal(old->name, bytes_of_string(change->properties[i].name))) {
            i++;
        }
        if (i == change->property_count) {
            json_key(json, old->name);
            json_raw(json, NULL, old->source);
        }
    }
    for (size_t i = 0; i < change->property_count; i++) {
        if (change->properties[i].value != NULL) {
            json_string(json, change->properties[i].name, change->properties[i].value);
        }
    }
    json_object_end(json);
}

static void write_schemas(const struct iceberg_metadata *base, const struct table_change *change,
                          struct json *json)
{
    const struct iceberg_schema *added = change->schema;
    json_signed(json, "last-column-id",
                added != NULL ? added->last_column_id
                              : iceberg_integer(base->root, "last-column-id", 0));
    json_signed(json, "current-schema-id", added != NULL ? added->id : base->schema_id);
    continue_array(base, "schemas", 0, change, json);
    if (added != NULL) {
        json_raw(json, NULL, buf_bytes(&added->json.out));
    }
    json_array_end(json);
}

static void write_snapshots(const struct iceberg_metadata *base, const struct table_change *change,
                            struct json *json)
{
    static const char *const replaced[] = {"main", NULL};
    const struct iceberg_snapshot *added = change->snapshot,
                                  *head = added != NULL ? added : base->current;
    json_signed(json, "last-sequence-number",
                added != NULL ? added->sequence_number : base->last_sequence_number);
    json_signed(json, "current-snapshot-id", head != NULL ? head->id : ICEBERG_NONE);
    json_object_begin(json, "refs");
    catalog_copy_members(node_get(base->root, "refs"), replaced, json);
    if (head != NULL) {
        json_object_begin(json, "main");
        catalog_write_main_branch(base, head->id, json);
        json_object_end(json);
    }
    json_object_end(json);
    continue_array(base, "snapshots", 0, change, json);
    if (added != NULL) {
        json_object_begin(json, NULL);
        catalog_write_snapshot(base, change, json);
        json_object_end(json);
    }
    json_array_end(json);
}

/* It starts after its last expired entry: a query for a time in a gap would get a wrong snapshot. */
static void write_snapshot_log(const struct iceberg_metadata *base,
                               const struct table_change *change, struct json *json)
{
    const struct node *entries = node_get(base->root, "snapshot-log");
    size_t count = 0, skipped = 0;
    NODE_FOR_EACH(entry, entries)
    {
        count++;
        skipped = is_of_expired(entry, change) ? count : skipped;
    }
    continue_array(base, "snapshot-log", skipped, change, json);
    if (change->snapshot != NULL) {
        json_object_begin(json, NULL);
        json_signed(json, "snapshot-id", change->snapshot->id);
        json_signed(json, "timestamp-ms", change->snapshot->timestamp_ms);
        json_object_end(json);
    }
    json_array_end(json);
}

void document_write_next(const struct iceberg_metadata *base, const char *base_uri,
                         const struct table_change *change, int64_t now_ms, struct json *json)
{
    static const char *const replaced[] = {"last-updated-ms",
                                           "schemas",
                                           "current-schema-id",
                                           "last-column-id",
                                           "properties",
                                           "last-sequence-number",
                                           "current-snapshot-id",
                                           "refs",
                                           "snapshots",
                                           "snapshot-log",
                                           "partition-specs",
                                           "metadata-log",
                                           "statistics",
                                           "partition-statistics",
                                           NULL};
    json_object_begin(json, NULL);
    catalog_copy_members(base->root, replaced, json);
    json_signed(json, "last-updated-ms",
                now_ms > base->last_updated_ms ? now_ms : base->last_updated_ms + 1);
    write_schemas(base, change, json);
    write_properties(base, change, json);
    write_snapshots(base, change, json);
    write_snapshot_log(base, change, json);
    continue_array(base, "statistics", 0, change, json);
    json_array_end(json);
    continue_array(base, "partition-statistics", 0, change, json);
    json_array_end(json);
    continue_array(base, "partition-specs", 0, change, json);
    if (change->adds_unpartitioned_spec) {
        json_object_begin(json, NULL);
        catalog_write_unpartitioned_spec(base, json);
        json_object_end(json);
    }
    json_array_end(json);
    const struct node *files = node_get(base->root, "metadata-log");
    size_t count = files == NULL ? 1 : files->count + 1;
    continue_array(base, "metadata-log",
                   count > CATALOG_VERSIONS_KEPT ? count - CATALOG_VERSIONS_KEPT : 0, change, json);
    json_object_begin(json, NULL);
    json_string(json, "metadata-file", base_uri);
    json_signed(json, "timestamp-ms", base->last_updated_ms);
    json_object_end(json);
    json_array_end(json);
    json_object_end(json);
}
