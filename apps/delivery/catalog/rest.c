/* A table in an Iceberg REST catalog, which writes the metadata files itself. */
#include <stdio.h>

#include "apps/delivery/catalog/kinds.h"
#include "apps/delivery/catalog/request.h"
#include "base/cleanup.h"

struct rest_path {
    char text[3 * SPEC_TABLE_BYTES + 64];
};

static const char *name_in_namespace(const struct catalog *catalog)
{
    return strrchr(catalog->table, '.') + 1;
}

/* Of the table with the query behind it or, if that is NULL, of its namespace's tables. */
static struct rest_path table_path(const struct catalog *catalog, const char *query)
{
    struct rest_path path = {"namespaces/"};
    const char *name = name_in_namespace(catalog);
    size_t size = strlen(path.text);
    for (const char *at = catalog->table; at + 1 < name; at++) {
        size_t length = *at == '.' ? 3 : 1;
        memcpy(path.text + size, *at == '.' ? "%1F" : at, length);
        size += length;
    }
    size += (size_t)snprintf(path.text + size, sizeof(path.text) - size, "/tables");
    if (query != NULL) {
        (void)snprintf(path.text + size, sizeof(path.text) - size, "/%s%s", name, query);
    }
    return path;
}

enum status rest_load(const struct catalog *catalog, struct iceberg_metadata *out,
                      struct error *error)
{
    AUTO(exchange_release) struct exchange x = {0};
    const struct rest_path path = table_path(catalog, "?snapshots=refs");
    enum status status = catalog_request(catalog, path.text, NULL, &x, error);
    if (status == STATUS_NOT_FOUND) {
        return error_set(error, status, "the table %s does not exist in %s", catalog->table,
                         catalog->target->url);
    }
    return status == STATUS_OK ? iceberg_metadata_parse(buf_bytes(&x.answer), out, error) : status;
}

/* ---- creating ---- */

static enum status post_unless_exists(const struct catalog *catalog, const char *path,
                                      const struct json *body, struct error *error)
{
    AUTO(exchange_release) struct exchange x = {0};
    enum status status = catalog_request(catalog, path, body, &x, error);
    return x.code == 409 ? STATUS_OK : status;
}

/* Level by level. Only the last one counts: the client may have no rights in those above it. */
static enum status create_namespace(const struct catalog *catalog, struct error *error)
{
    enum status status = STATUS_OK;
    for (const char *end = strchr(catalog->table, '.'); end != NULL; end = strchr(end + 1, '.')) {
        AUTO(json_release) struct json body = {.compact = true};
        json_object_begin(&body, NULL);
        json_array_begin(&body, "namespace");
        for (const char *level = catalog->table; level < end; level += strcspn(level, ".") + 1) {
            json_text(&body, NULL, bytes_of(level, strcspn(level, ".")));
        }
        json_array_end(&body);
        json_object_end(&body);
        status = post_unless_exists(catalog, "namespaces", &body, error);
    }
    return status;
}

enum status rest_create(const struct catalog *catalog, const struct iceberg_creation *creation,
                        struct error *error)
{
    AUTO(json_release) struct json body = {.compact = true};
    const struct rest_path path = table_path(catalog, NULL);
    json_object_begin(&body, NULL);
    json_string(&body, "name", name_in_namespace(catalog));
    json_raw(&body, "schema", buf_bytes(&creation->schema.out));
    json_raw(&body, "partition-spec", buf_bytes(&creation->spec.out));
    json_bool(&body, "stage-create", false);
    json_object_begin(&body, "properties");
    json_string(&body, "format-version", "2");
    catalog_write_new_properties(creation, &body);
    json_object_end(&body);
    json_object_end(&body);
    enum status status = post_unless_exists(catalog, path.text, &body, error);
    if (status == STATUS_NOT_FOUND) {
        status = create_namespace(catalog, error);
        status =
            status == STATUS_OK ? post_unless_exists(catalog, path.text, &body, error) : status;
    }
    return status;
}

/* ---- committing ---- */

static void write_requirements(const struct iceberg_metadata *base, struct json *json)
{
    json_object_begin(json, NULL);
    json_string(json, "type", "assert-table-uuid");
    json_string(json, "uuid", base->uuid);
    json_object_end(json);
    json_object_begin(json, NULL);
    json_string(json, "type", "assert-ref-snapshot-id");
    json_string(json, "ref", "main");
    if (base->current == NULL) {
        json_null(json, "snapshot-id");
    } else {
        json_signed(json, "snapshot-id", base->current->id);
    }
    json_object_end(json);
}

static void begin_update(struct json *json, const char *action)
{
    json_object_begin(json, NULL);
    json_string(json, "action", action);
}

static void write_schema_requirements(const struct iceberg_metadata *base, struct json *json)
{
    json_object_begin(json, NULL);
    json_string(json, "type", "assert-current-schema-id");
    json_signed(json, "current-schema-id", base->schema_id);
    json_object_end(json);
    json_object_begin(json, NULL);
    json_string(json, "type", "assert-last-assigned-field-id");
    json_signed(json, "last-assigned-field-id", iceberg_integer(base->root, "last-column-id", 0));
    json_object_end(json);
}

static void write_schema_updates(const struct iceberg_schema *schema, struct json *json)
{
    begin_update(json, "add-schema");
    json_raw(json, "schema", buf_bytes(&schema->json.out));
    json_signed(json, "last-column-id", schema->last_column_id);
    json_object_end(json);
    begin_update(json, "set-current-schema");
    json_signed(json, "schema-id", -1); /* the one that was added last */
    json_object_end(json);
}

static void write_property_updates(const struct table_change *change, struct json *json)
{
    bool has_removals = false;
    begin_update(json, "set-properties");
    json_object_begin(json, "updates");
    for (size_t i = 0; i < change->property_count; i++) {
        if (change->properties[i].value != NULL) {
            json_string(json, change->properties[i].name, change->properties[i].value);
        } else {
            has_removals = true;
        }
    }
    json_object_end(json);
    json_object_end(json);
    if (!has_removals) {
        return;
    }
    begin_update(json, "remove-properties");
    json_array_begin(json, "removals");
    for (size_t i = 0; i < change->property_count; i++) {
        if (change->properties[i].value == NULL) {
            json_string(json, NULL, change->properties[i].name);
        }
    }
    json_array_end(json);
    json_object_end(json);
}

static void write_updates(const struct iceberg_metadata *base, const struct table_change *change,
                          struct json *json)
{
    if (change->schema != NULL) {
        write_schema_updates(change->schema, json);
    }
    if (change->adds_unpartitioned_spec) {
        begin_update(json, "add-spec");
        json_object_begin(json, "spec");
        catalog_write_unpartitioned_spec(base, json);
        json_object_end(json);
        json_object_end(json);
    }
    if (change->snapshot != NULL) {
        begin_update(json, "add-snapshot");
        json_object_begin(json, "snapshot");
        catalog_write_snapshot(base, change, json);
        json_object_end(json);
        json_object_end(json);
        begin_update(json, "set-snapshot-ref");
        json_string(json, "ref-name", "main");
        catalog_write_main_branch(base, change->snapshot->id, json);
        json_object_end(json);
    }
    if (change->property_count > 0) {
        write_property_updates(change, json);
    }
    for (size_t i = 0; i < change->expired_count; i++) { /* older catalogs take one ID an update */
        begin_update(json, "remove-snapshots");
        json_array_begin(json, "snapshot-ids");
        json_signed(json, NULL, change->expired[i]);
        json_array_end(json);
        json_object_end(json);
    }
}

enum status rest_commit(const struct catalog *catalog, const struct iceberg_metadata *base,
                        const struct table_change *change, struct iceberg_metadata *out,
                        struct error *error)
{
    AUTO(json_release) struct json body = {.compact = true};
    AUTO(exchange_release) struct exchange x = {0};
    const struct rest_path path = table_path(catalog, "");
    json_object_begin(&body, NULL);
    json_array_begin(&body, "requirements");
    write_requirements(base, &body);
    if (change->schema != NULL) {
        write_schema_requirements(base, &body);
    }
    json_array_end(&body);
    json_array_begin(&body, "updates");
    write_updates(base, change, &body);
    json_array_end(&body);
    json_object_end(&body);
    enum status status = catalog_request(catalog, path.text, &body, &x, error);
    return status == STATUS_OK &&
                   iceberg_metadata_parse(buf_bytes(&x.answer), out, error) != STATUS_OK
               ? STATUS_UNCERTAIN
               : status;
}
