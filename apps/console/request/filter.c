#include "apps/console/request/filter.h"

#include "lib/record/where.h"

enum status record_filter_open(struct record_filter *filter, const struct params *params,
                               struct arena *arena, struct error *error)
{
    enum { PATTERN_BYTES_MAX = 1024 };
    struct bytes match = params_bytes(params, "match");
    *filter = (struct record_filter){.key = params_bytes(params, "key")};
    if (match.size > PATTERN_BYTES_MAX) {
        return error_set(error, STATUS_INVALID, "match is longer than %d bytes", PATTERN_BYTES_MAX);
    }
    struct bytes where = params_bytes(params, "where"), path = params_bytes(params, "path");
    struct bytes value = params_bytes(params, "value");
    struct json_condition *condition = &filter->search.condition;
    if (where.size > 0 && path.size + value.size > 0) {
        return error_set(error, STATUS_INVALID, "give either where, or path and value");
    }
    enum status status = where.size > 0 ? where_parse(where, arena, condition, error)
                                        : json_condition_parse(path, params_text(params, "op"),
                                                               value, arena, condition, error);
    return status == STATUS_OK
               ? record_search_compile(&filter->search, match, SEARCH_BOUNDED, error)
               : status;
}

void record_filter_release(struct record_filter *filter)
{
    record_search_release(&filter->search);
}

bool record_filter_is_empty(const struct record_filter *filter)
{
    return filter->key.size == 0 && record_search_is_empty(&filter->search);
}
