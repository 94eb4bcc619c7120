/* A consumer application with all its workers and leases. */
#pragma once

#include <string.h>

#include "apps/status/lag.h"
#include "base/arena.h"
#include "base/json.h"
#include "proto/schema/kafka_groups.h"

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

    /* Of a Kafka group (groups.h), and else NULL. Both are in the arena. */
    const Weir__KafkaPositions *group;
    uint32_t *partitions; /* of each lease */
    struct arena arena;
};

static inline const char *description_name(const struct description *d)
{
    return d->group != NULL ? d->group->group->name : d->app.name;
}

/* Release *d, which starts zeroed, after any status. `action` is one of the two that describe. */
WEIR_NODISCARD enum weir_status description_get(const struct probe *probe,
                                                enum weir_app_action action, const char *name,
                                                struct description *d, struct weir_error *error);
void description_release(struct description *d);

/* Fills d->lags. */
void description_work_out_lags(const struct probe *probe, struct description *d,
                               enum lag_ages ages);

void description_write_worker(const struct description *d, size_t at, struct json *json);

enum { LEASE_POSITION_BYTES = 72 };

/* A sequence number if that is wanted and known; else "offset 5", "LATEST" and the like. */
void description_checkpoint_text(const struct description *d, size_t lease, bool as_sequence_number,
                                 char out[LEASE_POSITION_BYTES]);
