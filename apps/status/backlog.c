#include "apps/status/backlog.h"

#include <stdio.h>
#include <string.h>

#include "apps/status/description.h"

/* KCL leaves the name of a dead worker in its leases; the controller then calls them stuck. A shard
 * that waits for its parents has no owner even while workers run. */
static bool is_idle(const struct description *d, const struct weir_app_lease *lease)
{
    if (lease->waits_for_parents) {
        return d->app.workers == 0;
    }
    return lease->owner[0] == '\0' || (d->is_kcl && lease->stuck[0] != '\0');
}

static bool is_nearer_to_expiry(const struct lag *lag, const struct judge_backlog *than)
{
    return than->retention_ms == 0 || (double)lag->ms / (double)lag->retention_ms >
                                          (double)than->age_ms / (double)than->retention_ms;
}

static void add_lease(const struct description *d, size_t at, struct judge_backlog *out)
{
    const struct weir_app_lease *lease = &d->leases[at];
    const struct lag *lag = &d->lags[at];
    bool stream_is_deleted = lease->stream[0] == '\0' && !d->is_kcl;
    if (stream_is_deleted || lease->checkpoint.type == WEIR_APP_LATEST) {
        return; /* nothing waits for it */
    }
    if (is_idle(d, lease) && !lag->records_known) {
        out->unknown_shards++;
    } else if (is_idle(d, lease) && lag->records > 0) {
        out->idle_shards++;
        out->idle_records += lag->records;
    }
    if (lag->known && lag->records > 0 && lag->retention_ms > 0 && is_nearer_to_expiry(lag, out)) {
        out->age_ms = lag->ms;
        out->retention_ms = lag->retention_ms;
        (void)snprintf(out->stream, sizeof(out->stream), "%s", lease->stream);
    }
}

struct judge_backlog backlog_measure(const struct probe *probe, const struct weir_app *app,
                                     bool is_kcl, enum lag_ages ages)
{
    struct judge_backlog backlog = {.app = app};
    struct description d = {0};
    struct weir_error error = {0};
    if (probe_left_ms(probe) > 0 &&
        description_get(probe, is_kcl ? WEIR_APP_DESCRIBE_KCL : WEIR_APP_DESCRIBE, app->name, &d,
                        &error) == WEIR_OK &&
        d.is_kcl == is_kcl) {
        lags_work_out(probe, d.leases, d.lease_count, d.time_ms, ages, d.lags);
        for (size_t i = 0; i < d.lease_count; i++) {
            add_lease(&d, i, &backlog);
        }
    } else if (error.status != WEIR_NOT_FOUND) {
        backlog.unknown_shards = app->unowned;
    }
    description_release(&d);
    return backlog;
}

enum weir_status backlogs_judge(const struct probe *probe, struct judge *judge)
{
    const struct weir_app_request list = {.action = WEIR_APP_LIST};
    struct weir_apps *apps;
    struct weir_error error;
    uint32_t left_ms = probe_left_ms(probe);
    enum weir_status status =
        left_ms == 0 ? WEIR_UNAVAILABLE : weir_app(probe->client, &list, left_ms, &apps, &error);
    if (status != WEIR_OK) {
        return status;
    }
    /* Those without workers first: they matter most if the time does not suffice for all. */
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < apps->app_count; i++) {
            if ((apps->apps[i].unowned > 0) == (round == 0)) {
                const struct judge_backlog backlog =
                    backlog_measure(probe, &apps->apps[i], strncmp(apps->kinds[i], "kcl", 3) == 0,
                                    LAG_AGES_AT_RISK);
                judge_backlog(judge, &backlog);
            }
        }
    }
    weir_apps_free(apps);
    return WEIR_OK;
}
