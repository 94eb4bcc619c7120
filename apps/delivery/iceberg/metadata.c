#include "apps/delivery/iceberg/metadata.h"

#include <inttypes.h>

#include "lib/record/scalar.h"

int64_t iceberg_integer(const struct node *of, const char *name, int64_t otherwise)
{
    const struct node *member = node_get(of, name);
    int64_t value = 0;
    return member != NULL && member->text.size > 0 &&
                   scalar_read_integer(member->text, INT64_MAX, &value) == NULL
               ? value
               : otherwise;
}

struct bytes iceberg_text(const struct node *of, const char *name)
{
    const struct node *member = node_get(of, name);
    return member != NULL && member->kind == NODE_STRING ? member->text : bytes_of("", 0);
}

static enum status lacks(const char *what, struct error *error)
{
    return error_set(error, STATUS_CORRUPT, "the table's metadata has no valid %s", what);
}

static enum status check_supported(const struct iceberg_metadata *m, struct error *error)
{
    int64_t version = iceberg_integer(m->root, "format-version", 0);
    if (version < 1) {
        return lacks("format-version", error);
    }
    if (version != 2) {
        return error_set(error, STATUS_UNSUPPORTED,
                         "the table has format version %" PRId64
                         ", and Weir writes only version 2%s",
                         version, version == 1 ? "; set its property format-version to 2" : "");
    }
    return node_get(m->properties, "encryption.key-id") == NULL
               ? STATUS_OK
               : error_set(
                     error, STATUS_UNSUPPORTED,
                     "the table has the property encryption.key-id, and Weir does not encrypt Iceberg files");
}

static enum status read_layouts(struct iceberg_metadata *m, struct error *error)
{
    m->schema_id = iceberg_integer(m->root, "current-schema-id", -1);
    m->spec_id = iceberg_integer(m->root, "default-spec-id", -1);
    m->unpartitioned_spec_id = ICEBERG_NONE;
    NODE_FOR_EACH(schema, node_get(m->root, "schemas"))
    {
        m->schema = iceberg_integer(schema, "schema-id", 0) == m->schema_id ? schema : m->schema;
    }
    NODE_FOR_EACH(spec, node_get(m->root, "partition-specs"))
    {
        const struct node *fields = node_get(spec, "fields");
        int64_t id = iceberg_integer(spec, "spec-id", -1);
        if (id < 0 || id > INT32_MAX || fields == NULL || fields->kind != NODE_LIST) {
            return lacks("partition-specs", error);
        }
        m->spec_count++;
        m->spec = id == m->spec_id ? spec : m->spec;
        m->last_spec_id = id > m->last_spec_id ? id : m->last_spec_id;
        m->unpartitioned_spec_id = fields->count == 0 ? id : m->unpartitioned_spec_id;
    }
    return m->schema == NULL ? lacks("current-schema-id", error)
           : m->spec == NULL ? lacks("default-spec-id", error)
                             : STATUS_OK;
}

static enum status read_snapshots(struct iceberg_metadata *m, struct error *error)
{
    const struct node *all = node_get(m->root, "snapshots");
    int64_t current =
        iceberg_integer(node_get(node_get(m->root, "refs"), "main"), "snapshot-id",
                        iceberg_integer(m->root, "current-snapshot-id", ICEBERG_NONE));
    m->snapshots = arena_take(&m->arena, (all == NULL ? 0 : all->count) * sizeof(*m->snapshots));
    if (m->snapshots == NULL) {
        return STATUS_NO_MEMORY;
    }
    NODE_FOR_EACH(one, all)
    {
        struct iceberg_snapshot *snapshot = &m->snapshots[m->snapshot_count++];
        *snapshot = (struct iceberg_snapshot){
            .id = iceberg_integer(one, "snapshot-id", ICEBERG_NONE),
            .parent_id = iceberg_integer(one, "parent-snapshot-id", ICEBERG_NONE),
            .sequence_number = iceberg_integer(one, "sequence-number", 0),
            .timestamp_ms = iceberg_integer(one, "timestamp-ms", 0),
            .manifest_list =
                (const char *)arena_copy(&m->arena, iceberg_text(one, "manifest-list")).data,
            .node = one};
        if (snapshot->id == ICEBERG_NONE) {
            return lacks("snapshot-id", error);
        }
        m->current = snapshot->id == current ? snapshot : m->current;
    }
    return current != ICEBERG_NONE && m->current == NULL ? lacks("current-snapshot-id", error)
                                                         : STATUS_OK;
}

static struct bytes without_end_slashes(struct bytes uri)
{
    while (uri.size > 0 && uri.data[uri.size - 1] == '/') {
        uri.size--;
    }
    return uri;
}

static const char *path_for(struct iceberg_metadata *m, const char *property, struct bytes location,
                            const char *usual)
{
    struct bytes chosen = without_end_slashes(iceberg_text(m->properties, property));
    struct bytes path = chosen.size > 0 ? arena_copy(&m->arena, chosen)
                                        : arena_format(&m->arena, "%.*s/%s", (int)location.size,
                                                       (const char *)location.data, usual);
    return (const char *)path.data;
}

static enum status read_identity(struct iceberg_metadata *m, struct error *error)
{
    struct bytes uuid = iceberg_text(m->root, "table-uuid");
    struct bytes location = without_end_slashes(iceberg_text(m->root, "location"));
    m->data_path = path_for(m, "write.data.path", location, "data");
    m->metadata_path = path_for(m, "write.metadata.path", location, "metadata");
    m->uuid = (const char *)arena_copy(&m->arena, uuid).data;
    m->location = (const char *)arena_copy(&m->arena, location).data;
    m->last_updated_ms = iceberg_integer(m->root, "last-updated-ms", 0);
    m->last_sequence_number = iceberg_integer(m->root, "last-sequence-number", -1);
    if (m->last_sequence_number < 0 || m->last_sequence_number > INT64_MAX / 2) {
        return lacks("last-sequence-number", error);
    }
    return uuid.size == 0       ? lacks("table-uuid", error)
           : location.size == 0 ? lacks("location", error)
                                : STATUS_OK;
}

/* Not by node_parse(), which limits the number of properties. */
static enum status read_root(struct iceberg_metadata *m, struct bytes text, struct error *error)
{
    struct node *root = arena_take(&m->arena, sizeof(*root));
    text = arena_copy(&m->arena, text);
    if (m->arena.failed) {
        return STATUS_NO_MEMORY;
    }
    struct json_reader json = {.at = text.data,
                               .end = text.data + text.size,
                               .arena = &m->arena,
                               .depth_max = JSON_DEPTH_MAX};
    if (node_read(&json, &m->arena, root) != STATUS_OK) {
        return error_set(error, STATUS_CORRUPT,
                         "the table's metadata is not JSON, or is nested too deeply");
    }
    const struct node *inner = node_get(root, "metadata");
    m->root = inner != NULL ? inner : root;
    m->properties = node_get(m->root, "properties");
    return STATUS_OK;
}

enum status iceberg_metadata_parse(struct bytes text, struct iceberg_metadata *out,
                                   struct error *error)
{
    struct iceberg_metadata m = {0};
    enum status status = read_root(&m, text, error);
    status = status == STATUS_OK ? check_supported(&m, error) : status;
    status = status == STATUS_OK ? read_identity(&m, error) : status;
    status = status == STATUS_OK ? read_layouts(&m, error) : status;
    status = status == STATUS_OK ? read_snapshots(&m, error) : status;
    status = m.arena.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory") : status;
    if (status == STATUS_OK) {
        *out = m;
    } else {
        iceberg_metadata_release(&m);
    }
    return status;
}

void iceberg_metadata_release(struct iceberg_metadata *metadata)
{
    arena_release(&metadata->arena);
    *metadata = (struct iceberg_metadata){0};
}
