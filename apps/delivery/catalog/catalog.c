#include <stdio.h>

#include "apps/delivery/catalog/kinds.h"

static bool is_rest(const struct catalog *catalog)
{
    return catalog->target->url[0] != '\0';
}

enum status catalog_load(const struct catalog *catalog, struct iceberg_metadata *table,
                         struct error *error)
{
    iceberg_metadata_release(table);
    *table = (struct iceberg_metadata){0};
    return is_rest(catalog) ? rest_load(catalog, table, error)
                            : directory_load(catalog, table, error);
}

enum status catalog_create(const struct catalog *catalog, const struct iceberg_creation *creation,
                           struct error *error)
{
    return is_rest(catalog) ? rest_create(catalog, creation, error)
                            : directory_create(catalog, creation, error);
}

enum status catalog_commit(const struct catalog *catalog, const struct iceberg_metadata *base,
                           const struct table_change *change, struct iceberg_metadata *out,
                           struct error *error)
{
    return is_rest(catalog) ? rest_commit(catalog, base, change, out, error)
                            : directory_commit(catalog, base, change, out, error);
}

void catalog_copy_members(const struct node *object, const char *const *except, struct json *json)
{
    NODE_FOR_EACH(member, object)
    {
        const char *const *name = except;
        while (*name != NULL && !bytes_equal(member->name, bytes_of_string(*name))) {
            name++;
        }
        if (*name == NULL) {
            json_key(json, member->name);
            json_raw(json, NULL, member->source);
        }
    }
}

void catalog_write_new_properties(const struct iceberg_creation *creation, struct json *json)
{
    char kept[16];
    (void)snprintf(kept, sizeof(kept), "%d", CATALOG_VERSIONS_KEPT);
    json_string(json, CATALOG_EXPIRE_PROPERTY, "true");
    if (creation->evolves) {
        json_string(json, CATALOG_EVOLVE_PROPERTY, "true");
    }
    json_string(json, "write.metadata.delete-after-commit.enabled", "true");
    json_string(json, "write.metadata.previous-versions-max", kept);
}

void catalog_write_snapshot(const struct iceberg_metadata *base, const struct table_change *change,
                            struct json *json)
{
    const struct iceberg_snapshot *snapshot = change->snapshot;
    json_signed(json, "snapshot-id", snapshot->id);
    if (snapshot->parent_id != ICEBERG_NONE) {
        json_signed(json, "parent-snapshot-id", snapshot->parent_id);
    }
    json_signed(json, "sequence-number", snapshot->sequence_number);
    json_signed(json, "timestamp-ms", snapshot->timestamp_ms);
    json_string(json, "manifest-list", snapshot->manifest_list);
    json_signed(json, "schema-id", base->schema_id);
    json_raw(json, "summary", change->summary);
}

void catalog_write_main_branch(const struct iceberg_metadata *base, int64_t snapshot_id,
                               struct json *json)
{
    static const char *const replaced[] = {"snapshot-id", "type", NULL};
    json_signed(json, "snapshot-id", snapshot_id);
    json_string(json, "type", "branch");
    catalog_copy_members(node_get(node_get(base->root, "refs"), "main"), replaced, json);
}

void catalog_write_unpartitioned_spec(const struct iceberg_metadata *base, struct json *json)
{
    json_signed(json, "spec-id", base->last_spec_id + 1);
    json_raw(json, "fields", bytes_of_string("[]"));
}
