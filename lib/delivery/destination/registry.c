/* A schema registry: Confluent's API, or with a region AWS Glue's. It is read, and takes no records. */
#include <stdio.h>
#include <string.h>

#include "lib/delivery/spec/usable.h"

bool registry_take_url(const char **list, char out[TARGET_PATH_BYTES])
{
    if (*list == NULL) {
        return false;
    }
    const char *url = *list + strspn(*list, " ");
    size_t size = strcspn(url, ",");
    *list = url[size] == ',' ? url + size + 1 : NULL;
    (void)snprintf(out, TARGET_PATH_BYTES, "%.*s", (int)size, url);
    return true;
}

static enum status check_registry(const struct target *target, struct error *error)
{
    char url[TARGET_PATH_BYTES];
    for (const char *list = target->url; registry_take_url(&list, url);) {
        if (target_check_url(url, true, NULL) != STATUS_OK || strpbrk(url, "?#") != NULL) {
            return error_set(error, STATUS_INVALID,
                             "--registry must be a URL without a query, such as "
                             "https://registry.example:8081, or several between commas");
        }
    }
    return target_is_glue(target) && strchr(target->url, ',') != NULL
               ? error_set(error, STATUS_INVALID, "Glue's registry has only one URL")
               : STATUS_OK;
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
