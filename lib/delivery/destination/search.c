/* Elasticsearch and OpenSearch. */
#include <string.h>

#include "lib/delivery/spec/usable.h"

enum { INDEX_NAME_MAX = 255 };

static enum status check_index(const struct spec *spec, struct error *error)
{
    const char *index = spec->table;
    bool is_date_math = index[0] == '<'; /* <logs-{now/d}>, which the service evaluates */
    bool good = strpbrk(index, "ABCDEFGHIJKLMNOPQRSTUVWXYZ\\/*?\"<>| ,#") == NULL &&
                strspn(index, "_-+") == 0 && strlen(index) <= INDEX_NAME_MAX;
    return good || is_date_math
               ? STATUS_OK
               : error_set(
                     error, STATUS_INVALID,
                     "'%.80s' is not a valid index name: it must not contain capitals, spaces or \\/*?\"<>|,#, or begin with _, - or +",
                     index);
}

const struct target_traits search_traits = {.needs_table = true,
                                            .takes_api_keys = true,
                                            .check = target_check_endpoint,
                                            .check_spec = check_index};
