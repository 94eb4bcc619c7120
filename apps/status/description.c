#include "apps/status/description.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/status/groups.h"

void description_release(struct description *d)
{
    free(d->workers);
    free(d->leases);
    free(d->lags);
    arena_release(&d->arena);
}

static enum weir_status add_page(struct description *d, struct weir_apps *page)
{
    struct weir_app_lease *grown =
        realloc(d->leases, (d->lease_count + page->lease_count + 1) * sizeof(*grown));
    if (grown == NULL) {
        return WEIR_NO_MEMORY;
    }
    d->leases = grown;
    memcpy(d->leases + d->lease_count, page->leases, page->lease_count * sizeof(*grown));
    d->lease_count += page->lease_count;
    if (d->workers == NULL) {
        d->workers = page->workers;
        d->worker_count = page->worker_count;
        page->workers = NULL;
    }
    if (page->app_count > 0) {
        d->app = page->apps[0];
        d->is_kcl = app_kind_is_kcl(page->kinds[0]);
        memcpy(d->kind, page->kinds[0], sizeof(d->kind));
    }
    d->time_ms = page->time_ms;
    return WEIR_OK;
}

enum weir_status description_get(const struct probe *probe, enum weir_app_action action,
                                 const char *name, struct description *d, struct weir_error *error)
{
    struct weir_app_request request = {.action = action, .application = name};
    enum weir_status status = WEIR_OK;
    for (bool more = true; more && status == WEIR_OK;) {
        struct weir_apps *page = NULL;
        uint32_t left_ms = probe_left_ms(probe);
        if (weir_app(probe->client, &request, left_ms > 0 ? left_ms : 1, &page, error) != WEIR_OK) {
            return error->status;
        }
        more = page->more && page->lease_count > 0;
        status = add_page(d, page);
        weir_apps_free(page);
        if (more && status == WEIR_OK) {
            request.has_after = true;
            request.after_stream_id = d->leases[d->lease_count - 1].stream_id;
            request.after_shard = d->leases[d->lease_count - 1].shard;
        }
    }
    d->lags = status == WEIR_OK ? calloc(d->lease_count + 1, sizeof(*d->lags)) : NULL;
    *error = (struct weir_error){.status = d->lags != NULL ? WEIR_OK : WEIR_NO_MEMORY};
    return error->status;
}

void description_work_out_lags(const struct probe *probe, struct description *d, enum lag_ages ages)
{
    if (d->group == NULL) {
        lags_work_out(probe, d->leases, d->lease_count, d->time_ms, ages, d->lags);
    } else if (ages != LAG_NO_AGES) {
        group_lags_work_out(probe, d);
    }
}

void description_checkpoint_text(const struct description *d, size_t lease, bool as_sequence_number,
                                 char out[LEASE_POSITION_BYTES])
{
    const struct weir_app_position *at = &d->leases[lease].checkpoint;
    const struct lag *lag = &d->lags[lease];
    static const char *const names[] = {"TRIM_HORIZON", "LATEST", "AT_TIMESTAMP", "", "SHARD_END"};
    if (at->type != WEIR_APP_AT_OFFSET && at->type <= WEIR_APP_SHARD_END) {
        (void)snprintf(out, LEASE_POSITION_BYTES, "%s",
                       d->group != NULL ? "NONE" : names[at->type]);
    } else if (as_sequence_number && lag->sequence_number[0] != '\0') {
        (void)snprintf(out, LEASE_POSITION_BYTES, "%s", lag->sequence_number);
    } else {
        (void)snprintf(out, LEASE_POSITION_BYTES, "offset %llu", (unsigned long long)at->offset);
    }
}

void description_write_worker(const struct description *d, size_t at, struct json *json)
{
    const struct weir_app_worker *worker = &d->workers[at];
    json_object_begin(json, NULL);
    json_string(json, "worker", worker->name);
    json_number(json, "joined_ms", worker->joined_ms);
    if (worker->seen) {
        json_number(json, "renewal_age_ms", worker->age_ms);
    } else {
        json_null(json, "renewal_age_ms");
    }
    json_number(json, "leases", worker->leases);
    json_number(json, "bytes_per_s", worker->bytes_per_s);
    json_bool(json, "draining", worker->draining);
    if (d->group != NULL) {
        const Weir__KafkaMember *member = d->group->group->members[at];
        json_string(json, "client_id", member->client_id);
        json_string(json, "host", member->client_host);
        json_string(json, "instance", member->instance);
    }
    json_object_end(json);
}
