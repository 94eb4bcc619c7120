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
    const struct rest_path path = table_path(catalog, catalog->loads_all ? "" : "?snapshots=refs");
    enum status status = catalog_request(catalog, path.text, NULL, &x, error);
    if (status == STATUS_NOT_FOUND) {
        return error_set(error, status, "the table %s does not exist in %s", catalog->table,
                         catalog->target->url);
    }
    return status == STATUS_OK ? iceberg_metadata_parse(buf_bytes(&x.answer), out, error) : status;
}

/* ---- the location of a new table ---- */

#define LOCATION_ADVICE "give the catalog's target --location s3://BUCKET/PREFIX"

static enum status join_location(struct arena *arena, struct bytes base, const char *name,
                                 const char **out, struct error *error)
{
    base.size -= base.data[base.size - 1] == '/';
    char *text = (char *)(uintptr_t)arena_format(arena, "%.*s/%s", (int)base.size,
                                                 (const char *)base.data, name)
                     .data;
    if (text == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    for (char *dot = text + base.size; (dot = strchr(dot, '.')) != NULL;) {
        *dot = '/';
    }
    *out = text;
    return STATUS_OK;
}

/* LOCATION/NAMESPACE/TABLE; "" if no location is set. */
static enum status configured_location(const struct catalog *catalog, struct arena *arena,
                                       const char **out, struct error *error)
{
    bool has_own = catalog->location != NULL && catalog->location[0] != '\0';
    struct bytes base = bytes_of_string(has_own ? catalog->location : catalog->target->location);
    *out = "";
    if (has_own && target_check_location(catalog->target, catalog->location, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    return base.size == 0 ? STATUS_OK : join_location(arena, base, catalog->table, out, error);
}

/* Below that of its namespace; "" if that has none, or does not exist. */
static enum status inherited_location(const struct catalog *catalog, struct arena *arena,
                                      const char **out, struct error *error)
{
    AUTO(exchange_release) struct exchange x = {0};
    struct rest_path path = table_path(catalog, NULL);
    *strrchr(path.text, '/') = '\0';
    const struct node *root = NULL;
    enum status status = catalog_request(catalog, path.text, NULL, &x, error);
    *out = "";
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    struct bytes base =
        node_parse(arena, buf_bytes(&x.answer), JSON_DEPTH_MAX, &root, error) == STATUS_OK
            ? iceberg_text(node_get(root, "properties"), "location")
            : (struct bytes){0};
    return base.size == 0 ? STATUS_OK
                          : join_location(arena, base, name_in_namespace(catalog), out, error);
}

enum status catalog_plan_location(const struct catalog *catalog, struct arena *arena,
                                  const char **out, struct error *error)
{
    const struct target *target = catalog->target;
    /* A warehouse such as ACCOUNT:s3tablescatalog/BUCKET places its tables itself. */
    bool is_glue =
        strcmp(target->signing_name, "glue") == 0 && strchr(target->warehouse, ':') == NULL;
    enum status status = configured_location(catalog, arena, out, error);
    if (status != STATUS_OK || (*out)[0] != '\0' || !is_glue) {
        return status;
    }
    status = inherited_location(catalog, arena, out, error);
    return status == STATUS_OK && (*out)[0] == '\0'
               ? error_set(error, STATUS_INVALID,
                           "Glue needs a location for the new table %.100s: " LOCATION_ADVICE
                           ", or its database a location",
                           catalog->table)
               : status;
}

/* ---- creating ---- */

/* Level by level. Only the last one counts: the client may have no rights in those above it. */
static enum status create_namespace(const struct catalog *catalog, struct error *error)
{
    enum status status = STATUS_OK;
    for (const char *end = strchr(catalog->table, '.'); end != NULL; end = strchr(end + 1, '.')) {
        AUTO(json_release) struct json body = {.compact = true};
        AUTO(exchange_release) struct exchange x = {0};
        json_object_begin(&body, NULL);
        json_array_begin(&body, "namespace");
        for (const char *level = catalog->table; level < end; level += strcspn(level, ".") + 1) {
            json_text(&body, NULL, bytes_of(level, strcspn(level, ".")));
        }
        json_array_end(&body);
        json_object_end(&body);
        status = catalog_request(catalog, "namespaces", &body, &x, error);
        status = x.code == 409 ? STATUS_OK : status;
    }
    return status;
}

/* STALE: a conflict, although the table does not exist. */
static enum status post_table(const struct catalog *catalog,
                              const struct iceberg_creation *creation, const char *location,
                              struct error *error)
{
    AUTO(json_release) struct json body = {.compact = true};
    AUTO(exchange_release) struct exchange x = {0};
    AUTO(iceberg_metadata_release) struct iceberg_metadata existing = {0};
    json_object_begin(&body, NULL);
    json_string(&body, "name", name_in_namespace(catalog));
    if (location[0] != '\0') {
        json_string(&body, "location", location);
    }
    json_raw(&body, "schema", buf_bytes(&creation->schema.out));
    json_raw(&body, "partition-spec", buf_bytes(&creation->spec.out));
    json_bool(&body, "stage-create", false);
    json_object_begin(&body, "properties");
    json_string(&body, "format-version", "2");
    catalog_write_new_properties(creation, &body);
    json_object_end(&body);
    json_object_end(&body);
    enum status status = catalog_request(catalog, table_path(catalog, NULL).text, &body, &x, error);
    return x.code == 409 && rest_load(catalog, &existing, &(struct error){0}) == STATUS_OK
               ? STATUS_OK
               : status;
}

/* Nessie reports several missing levels of a namespace as a conflict. */
static enum status create_at(const struct catalog *catalog, const struct iceberg_creation *creation,
                             const char *location, struct error *error)
{
    char bucket[SPEC_BUCKET_BYTES];
    enum status status = location[0] == '\0' ? STATUS_OK
                                             : storage_locate(catalog->storage.store, location,
                                                              bucket, &(struct object){0}, error);
    if (status != STATUS_OK) {
        return status; /* before there is a table that cannot be written */
    }
    status = post_table(catalog, creation, location, error);
    if (status == STATUS_NOT_FOUND || status == STATUS_STALE) {
        status = create_namespace(catalog, error);
        status = status == STATUS_OK ? post_table(catalog, creation, location, error) : status;
    }
    return status;
}

enum status rest_create(const struct catalog *catalog, const struct iceberg_creation *creation,
                        struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    const char *location = "";
    enum status status = catalog_plan_location(catalog, &arena, &location, error);
    if (status != STATUS_OK) {
        return status;
    }
    status = create_at(catalog, creation, location, error);
    if (status != STATUS_INVALID || location[0] != '\0' ||
        strcasestr(error->text, "location") == NULL) {
        return status;
    }
    /* Another catalog that places no table itself, or Glue behind a gateway. */
    const struct error refusal = *error;
    status = inherited_location(catalog, &arena, &location, error);
    if (status == STATUS_OK && location[0] == '\0') {
        return error_set(error, STATUS_INVALID, "%.190s; " LOCATION_ADVICE, refusal.text);
    }
    return status == STATUS_OK ? create_at(catalog, creation, location, error) : status;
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
