#include "lib/iam/rights/resource.h"

#include <string.h>

bool rights_stream_is_reserved(const char *name)
{
    static const char *const prefixes[] = {"_weir_sql_rows_",  "_weir_sql_state_",
                                           "_weir_sql_tasks_", "_weir_results_",
                                           "_weir_rejected_",  "_weir_audit_"};
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

bool rights_request_is_reserved(const struct rights_request *request)
{
    const char *at = strstr(request->resource, ":stream/_weir_");
    if (at == NULL || request->caller.kind == RIGHTS_ROOT) {
        return false;
    }
    const char *name = at + strlen(":stream/");
    bool is_put = strncmp(request->action, "kinesis:PutRecord", strlen("kinesis:PutRecord")) == 0;
    return rights_stream_is_reserved(name) || (is_put && strcmp(name, RIGHTS_SQL_SLOTS) == 0);
}
