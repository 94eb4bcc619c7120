#include "apps/delivery/destination/iceberg/schema.h"

#include "apps/delivery/record/evolving.h"
#include "base/cleanup.h"
#include "base/trace.h"
#include "lib/record/change.h"
#include "lib/record/names.h"

enum { SCHEMA_ATTEMPTS = 8 };

/* As on AWS, a stream of the Firehose API has to ask for it. */
bool schema_is_inferred(const struct spec *spec)
{
    return spec->infers_columns || (spec->columns[0] == '\0' && !spec->has_api);
}

bool schema_evolves(const struct spec *spec, const struct iceberg_metadata *table)
{
    struct bytes property = iceberg_text(table->properties, CATALOG_EVOLVE_PROPERTY);
    return schema_is_inferred(spec) &&
           (property.size > 0 ? names_match(property, bytes_of_string("true"))
                              : spec->alters_table);
}

enum remedy schema_remedy(const struct spec *spec, const struct iceberg_metadata *table)
{
    if (schema_evolves(spec, table)) {
        return REMEDY_DECLARE;
    }
    if (spec->has_api) {
        return spec->no_create ? REMEDY_NONE : REMEDY_ENABLE;
    }
    if (!schema_is_inferred(spec)) {
        return spec->has_channel ? REMEDY_NONE : REMEDY_APPLY;
    }
    return iceberg_text(table->properties, CATALOG_EVOLVE_PROPERTY).size > 0 ? REMEDY_NONE
           : spec->function[0] != '\0'                                       ? REMEDY_PROPERTY
                                                                             : REMEDY_INFER;
}

/* One attempt. */
struct alteration {
    struct columns before;
    struct bytes keys[SPEC_UNIQUE_KEYS_MAX];
    struct evolution evolution;
    struct iceberg_schema schema;
};

static void alteration_release(struct alteration *a)
{
    columns_release(&a->before);
    evolution_release(&a->evolution);
    json_release(&a->schema.json);
}

/* A column CHANGE_DELETED would turn deletions into rows, and Iceberg refuses the name of a partition
 * field. */
static bool is_reserved_name(const void *context, struct bytes name)
{
    const struct iceberg_metadata *table = context;
    bool is_reserved = names_match(name, bytes_of_string(CHANGE_DELETED));
    NODE_FOR_EACH(spec, node_get(table->root, "partition-specs"))
    {
        NODE_FOR_EACH(field, node_get(spec, "fields"))
        {
            is_reserved |= names_match(name, iceberg_text(field, "name"));
        }
    }
    return is_reserved;
}

static bool has_declared_change(const struct spec *spec)
{
    return spec->alters_table && !spec->infers_columns;
}

/* `group` may be NULL for declared columns. */
static enum status alteration_plan(struct alteration *a, const struct plan *plan,
                                   const struct iceberg_metadata *table, const struct group *group,
                                   struct schema_source source, struct error *error)
{
    struct evolution *e = &a->evolution;
    e->rules = evolving_rules(&plan->spec, EVOLVE_TABLE, a->keys);
    e->rules.forbids = is_reserved_name;
    e->rules.context = table;
    e->columns = &a->before;
    enum status status = iceberg_columns(table, &e->rules.options, &a->before, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (evolution_adopt(e, source.adopted) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    status = has_declared_change(&plan->spec) ? evolution_declare(e, &plan->columns)
             : source.kind == SCHEMA_STATED   ? evolving_follow_group(e, group, NULL)
                                              : evolving_see_group(e, group);
    if (status == STATUS_OK && e->changes > 0) {
        iceberg_schema_next(table, &a->before, e->columns, &a->schema);
    }
    return status != STATUS_OK || a->schema.json.failed
               ? error_set(error, STATUS_NO_MEMORY, "cannot make the table's next schema")
               : STATUS_OK;
}

enum status schema_update(const struct plan *plan, const struct catalog *catalog,
                          const struct group *group, struct schema_source source,
                          struct iceberg_metadata *table, struct error *error)
{
    bool is_due = has_declared_change(&plan->spec)
                      ? source.kind == SCHEMA_STATED
                      : schema_evolves(&plan->spec, table) &&
                            (source.kind == SCHEMA_VALUES || group_has_schemas(group));
    enum status status = is_due ? STATUS_STALE : STATUS_OK;
    struct error why = {0};
    for (int attempt = 0; status == STATUS_STALE && attempt < SCHEMA_ATTEMPTS; attempt++) {
        AUTO(alteration_release) struct alteration a = {0};
        AUTO(iceberg_metadata_release) struct iceberg_metadata changed = {0};
        status = alteration_plan(&a, plan, table, group, source, error);
        if (status != STATUS_OK || a.evolution.changes == 0) {
            return status;
        }
        const struct table_change change = {.schema = &a.schema};
        status = catalog_commit(catalog, table, &change, &changed, &why);
        /* A commit whose answer is lost may have been made, and is not planned again. */
        if (status != STATUS_STALE) {
            column_notices_merge(source.notices, &a.evolution.notices);
        }
        if (status == STATUS_OK) {
            trace(TRACE_INFO, "delivery", "the columns of %s are now %.2000s", catalog->table,
                  (const char *)a.evolution.text.data);
        }
        enum status loaded = status == STATUS_OK || status == STATUS_STALE
                                 ? catalog_load(catalog, table, error)
                                 : STATUS_OK;
        if (loaded != STATUS_OK) {
            return loaded;
        }
    }
    return status == STATUS_OK
               ? status
               : error_set(error, status, "cannot change the table's columns: %s", why.text);
}

enum status schema_check(const struct plan *plan, const struct iceberg_metadata *table,
                         struct error *error)
{
    AUTO(alteration_release) struct alteration a = {0};
    enum status status = has_declared_change(&plan->spec)
                             ? alteration_plan(&a, plan, table, NULL,
                                               (struct schema_source){.kind = SCHEMA_STATED}, error)
                             : STATUS_OK;
    return status != STATUS_OK || a.evolution.conflict.status == STATUS_OK
               ? status
               : error_set(
                     error, STATUS_INVALID,
                     "%s: Iceberg only widens int, float and a decimal's precision; use another column or table",
                     a.evolution.conflict.text);
}
