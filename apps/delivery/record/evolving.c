#include "apps/delivery/record/evolving.h"

#include "lib/delivery/spec/metadata.h"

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

enum status evolving_see_group(struct evolution *evolution, const struct group *group)
{
    struct group_reader in = group_reader_at(group, 0);
    struct bytes record;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && group_next(&in, &record) != NULL) {
        status = evolution_see(evolution, record);
    }
    return status == STATUS_OK ? evolution_settle(evolution) : status;
}
