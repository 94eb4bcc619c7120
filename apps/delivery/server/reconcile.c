/* Starts, updates and ends deliveries as their definitions change. A function that returns false is
 * called again at the next poll. */
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/database/sql.h"
#include "apps/delivery/destination/list.h"
#include "apps/delivery/function/function.h"
#include "apps/delivery/redrive/redrives.h"
#include "apps/delivery/running/running.h"
#include "apps/delivery/server/server.h"
#include "base/clock.h"
#include "client/admin/stream_history.h"

enum { REFUSED_AGAIN_MS = 2000 };

static struct delivery *find(struct worker *worker, uint64_t id)
{
    LIST_FOR_EACH (node, &worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (delivery->id == id) {
            return delivery;
        }
    }
    return NULL;
}

static bool update_plan(struct delivery *delivery, const struct weir_definition *row)
{
    struct error error = {0};
    uint32_t run = 0;
    if (delivery->refused == row->version &&
        clock_steady_ms() - delivery->refused_ms < REFUSED_AGAIN_MS) {
        return false;
    }
    struct plan *plan = plan_fetch(delivery->worker, row->name, 0, &run, &error);
    if (plan == NULL) {
        delivery_block(delivery, error.text);
        delivery->refused = row->version;
        delivery->refused_ms = clock_steady_ms();
        return false;
    }
    bool must_reopen =
        delivery->plan != NULL && (delivery->plan->spec.from_queue != plan->spec.from_queue ||
                                   strcmp(delivery->plan->spec.source, plan->spec.source) != 0);
    delivery_block(delivery, "");
    if (must_reopen) {
        plan_drop(plan);
        delivery_end(delivery);
    } else {
        delivery_update(delivery, plan, run);
    }
    return !must_reopen;
}

static bool reconcile(struct worker *worker, const struct weir_definition *row)
{
    struct delivery *delivery = find(worker, row->id);
    if (delivery != NULL && delivery_set_pausing(delivery, row->paused)) {
        return false;
    }
    if (row->paused) {
        if (delivery != NULL) {
            delivery_end(delivery);
        }
        return true;
    }
    if (delivery == NULL) {
        delivery = delivery_new(worker, row->name, row->id);
        if (delivery == NULL) {
            return false;
        }
        list_push(&worker->all, &delivery->node);
    }
    bool is_current = delivery->plan != NULL && delivery->plan->version == row->version &&
                      delivery->run == row->run;
    return is_current || update_plan(delivery, row);
}

static void end_deleted(struct worker *worker, const struct weir_definitions *list)
{
    LIST_FOR_EACH_SAFE (node, &worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (!definitions_have(list, delivery->id)) {
            delivery_end(delivery);
        }
    }
}

static bool apply_releases(struct worker *worker)
{
    struct weir_definitions *list = worker_list(worker->client, SPEC_RELEASE_KIND, true);
    if (list == NULL) {
        return false;
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        struct release_order order;
        struct delivery *delivery =
            release_order_parse(bytes_of(row->body, row->body_size), &order) == STATUS_OK
                ? find(worker, order.delivery)
                : NULL;
        if (delivery != NULL) {
            atomic_store(&delivery->released_version, (uint32_t)order.version);
            (void)pthread_mutex_lock(&delivery->lock);
            memcpy(delivery->bad_record, order.record, sizeof(order.record));
            (void)pthread_mutex_unlock(&delivery->lock);
        }
    }
    weir_definitions_free(list);
    return true;
}

static void follow_upgrade(struct worker *worker)
{
    if (!worker->is_upgraded && admin_has_version_9_cached(worker->client, WORKER_POLL_MS,
                                                           &worker->is_upgraded) == WEIR_OK) {
        sql_set_upgrading(!worker->is_upgraded);
    }
}

static bool on_definitions(void *context, const struct weir_definitions *list)
{
    struct worker *worker = context;
    bool has_targets = targets_refresh(worker), is_done = has_targets;
    end_deleted(worker, list);
    if (list->revision != worker->swept_revision) {
        worker->swept_revision = list->revision;
        atomic_store(&worker->sweep_due_ms, 0);
    }
    /* A window takes a target that it does not find for a deleted one. */
    for (size_t i = 0; i < list->count && has_targets; i++) {
        is_done &= reconcile(worker, &list->definitions[i]);
    }
    return apply_releases(worker) && redrives_look(worker) && is_done;
}

static void on_members(void *context, const struct weir_definitions *list)
{
    struct worker *worker = context;
    members_take(&worker->members, list, worker->process->id);
}

void deliveries_init(struct worker *worker, struct worker_process *process, uint64_t memory)
{
    *worker = (struct worker){.process = process,
                              .client = process->client,
                              .destinations = destination_list,
                              .memory = memory,
                              .lock = PTHREAD_MUTEX_INITIALIZER,
                              .streams_lock = PTHREAD_MUTEX_INITIALIZER,
                              .refresh_lock = PTHREAD_MUTEX_INITIALIZER,
                              .watch = {.client = process->client,
                                        .kind = SPEC_KIND,
                                        .context = worker,
                                        .on_definitions = on_definitions,
                                        .reports_of = MEMBERS_DEFINITION,
                                        .on_reports = on_members}};
    list_init(&worker->all);
    list_init(&worker->places);
    list_init(&worker->redrives);
    list_init(&worker->retries);
}

void deliveries_reconcile(void *context)
{
    struct worker *worker = context;
    uint64_t now_ms = clock_steady_ms();
    LIST_FOR_EACH (node, &worker->all) { /* a quiet one's share shrinks when others gather */
        memory_make_room(CONTAINER_OF(node, struct delivery, node));
    }
    deliveries_report(worker, now_ms);
    follow_upgrade(worker);
    if (worker_poll(&worker->watch)) {
        members_assign(worker, now_ms);
        retries_poll(worker, now_ms);
    }
}

void deliveries_stop(struct worker *worker)
{
    worker->is_stopping = true;
    redrives_end(worker);
    retries_end(worker);
    LIST_FOR_EACH_SAFE (node, &worker->all) {
        delivery_end(CONTAINER_OF(node, struct delivery, node));
    }
    while (atomic_load(&worker->deliveries) > 0) { /* each hands its shards over */
        clock_sleep_ms(10);
    }
    free(worker->waiting);
    weir_stream_list_free(worker->streams);
}
