#include "apps/delivery/record/evolving.h"

#include "apps/delivery/record/decoded.h"
#include "base/cleanup.h"

static bool is_metadata_column(const void *writer, struct bytes name)
{
    const struct spec *spec = writer;
    struct metadata_columns columns;
    return metadata_parse(spec->metadata, &columns, NULL) == STATUS_OK &&
           metadata_find(&columns, name) != NULL;
}

struct evolve_rules evolving_rules(const struct spec *spec, enum evolve_target target,
                                   struct bytes keys[SPEC_UNIQUE_KEYS_MAX])
{
    struct evolve_rules rules = {.target = target,
                                 .options = spec_column_options(spec),
                                 .keys = keys,
                                 .key_count = spec_unique_keys(spec, keys),
                                 .adds = is_metadata_column,
                                 .writer = spec};
    rules.options.evolves = true;
    return rules;
}

enum status evolving_follow_group(struct evolution *evolution, const struct group *group,
                                  struct buf *schemas)
{
    enum status status =
        schemas != NULL ? buf_append(schemas, group->schemas.data, group->schemas.size) : STATUS_OK;
    if (status == STATUS_OK && group->writers != NULL) {
        status = serde_writers_follow(group->writers, evolution, schemas);
    }
    return status == STATUS_OK ? evolution_follow(evolution, group->schemas) : status;
}

static enum status see_records(struct evolution *evolution, const struct group *group)
{
    AUTO(decoder_release) struct decoder decoder = {.group = group, .columns = evolution->columns};
    struct group_reader in = group_reader_at(group, 0);
    struct bytes record;
    struct error why;
    enum status status = STATUS_OK;
    for (const struct item *item;
         status != STATUS_NO_MEMORY && (item = group_next(&in, &record)) != NULL;) {
        status = decoder_json(&decoder, item, &record, &why);
        status = status == STATUS_OK ? evolution_see(evolution, record) : status;
    }
    return status;
}

enum status evolving_see_group(struct evolution *evolution, const struct group *group)
{
    return see_records(evolution, group) == STATUS_NO_MEMORY ? STATUS_NO_MEMORY
                                                             : evolution_settle(evolution);
}
