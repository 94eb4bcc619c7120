/* A schema registry: Confluent's API, or with a region AWS Glue's. It is read, and takes no records. */
#include <string.h>

#include "lib/delivery/spec/usable.h"

static enum status check_registry(const struct target *target, struct error *error)
{
    if (target_check_endpoint(target, NULL) != STATUS_OK || strpbrk(target->url, "?#,") != NULL) {
        return error_set(error, STATUS_INVALID,
                         "--registry must be one URL without a query, such as "
                         "https://registry.example:8081");
    }
    return STATUS_OK;
}

static enum status refuse_records(const struct spec *spec, struct error *error)
{
    return error_set(error, STATUS_INVALID,
                     "target %s is a registry, which takes no records: name it with --registry",
                     spec->target);
}

const struct target_traits registry_traits = {.has_schemas = true,
                                              .takes_api_keys = true,
                                              .check = check_registry,
                                              .check_spec = refuse_records};
