/* A consumer application with all its workers and leases. */
#pragma once

#include <string.h>

#include "apps/status/lag.h"
#include "base/json.h"

/* Applications of NiFi and Spring count as KCL's: their leases are in a table, too. */
static inline bool app_kind_is_kcl(const char *kind)
{
    return strcmp(kind, "weir") != 0;
}

struct description {
    struct weir_app app;
    char kind[WEIR_APP_KIND_BYTES];
    bool is_kcl;
    struct weir_app_worker *workers;
    size_t worker_count;
    struct weir_app_lease *leases;
    struct lag *lags; /* zeroed: lags_work_out() fills them */
    size_t lease_count;
    uint64_t time_ms;
};

/* Release *d, which starts zeroed, after any status. `action` is one of the two that describe. */
WEIR_NODISCARD enum weir_status description_get(const struct probe *probe,
                                                enum weir_app_action action, const char *name,
                                                struct description *d, struct weir_error *error);
void description_release(struct description *d);

void app_worker_write(const struct weir_app_worker *worker, struct json *json);

enum { LEASE_POSITION_BYTES = 72 };

/* A sequence number, or "LATEST" and the like. `lag` may be NULL. */
void lease_position_text(const struct weir_app_position *at, const struct lag *lag,
                         char out[LEASE_POSITION_BYTES]);
