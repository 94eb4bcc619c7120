/* One definition at work: its consumer, the callbacks and its report. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/function/function.h"
#include "apps/delivery/running/order.h"
#include "apps/delivery/running/running.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/trace.h"
#include "client/handle/handle.h"
#include "client/reader/misrouted.h"

enum {
    CALL_MS = 5000,
    OPEN_AGAIN_MS = 2000,
    SETTLE_MS = 20000, /* of the 30 s that a hand-over has */
    PREFETCH_BYTES = 8 * 1024 * 1024,
    ORDERED_THREADS = 4096, /* a callback that waits for another shard must not take its thread */
    TELL_AGAIN_MS = 8000,   /* the controllers forget it after 15 s */
};

/* ---- callbacks ---- */

/* The definition is read anew: whoever was told to begin again names its objects by the new run. */
static enum weir_processed on_initialised(struct weir_lease *lease,
                                          const struct weir_lease_start *start, void *context)
{
    struct delivery *delivery = context;
    struct window_note note = {0};
    struct plan *pending = NULL;
    struct error error = {0};
    uint32_t run = 0, old_run = 0;
    struct plan *plan = plan_fetch(delivery->worker, delivery->name, 0, &run, &error);
    if (plan != NULL && start->pending && !start->pending_end) {
        struct bytes text = bytes_of(start->pending_note, start->pending_note_size);
        if (window_note_read(text, &note) != STATUS_OK) {
            (void)error_set(&error, STATUS_UNSUPPORTED,
                            "%s was prepared by a newer weir-delivery: upgrade this one",
                            weir_lease_shard(lease));
        } else {
            pending = plan_fetch(delivery->worker, delivery->name, note.version, &old_run, &error);
        }
        if (pending == NULL) {
            plan_drop(plan);
            plan = NULL;
        }
    }
    delivery_block(delivery, plan == NULL ? error.text : "");
    if (plan == NULL) {
        return WEIR_FAILED;
    }
    struct lane *lane = lane_new(delivery, lease, start, run, plan, pending, &note);
    weir_lease_set_data(lease, lane);
    return lane != NULL ? WEIR_PROCESSED : WEIR_FAILED;
}

static enum weir_processed on_records(struct weir_lease *lease, const struct weir_delivery *records,
                                      void *context)
{
    struct delivery *delivery = context;
    if (records->skipped || records->lost) {
        delivery_count_gap(delivery);
        trace(TRACE_WARNING, "delivery", "%s: %s: %s", delivery->name, weir_lease_shard(lease),
              records->lost
                  ? "records were lost in a forced recovery or a restore, or given up as damaged"
                  : "records expired from the stream before they were delivered");
    }
    lane_take(weir_lease_data(lease), records);
    return WEIR_PROCESSED;
}

static enum weir_processed on_ended(struct weir_lease *lease, void *context)
{
    (void)context;
    lane_input(weir_lease_data(lease), &(struct window_input){.type = WINDOW_ENDED});
    return WEIR_PROCESSED;
}

static void on_shutdown(struct weir_lease *lease, enum weir_shutdown why, void *context)
{
    (void)why;
    (void)context;
    struct lane *lane = weir_lease_data(lease);
    if (lane != NULL) { /* it also comes after on_initialised has failed */
        lane_input(lane, &(struct window_input){.type = WINDOW_STOP});
        lane_settle(lane, SETTLE_MS);
    }
}

static void on_lost(struct weir_lease *lease, void *context)
{
    (void)context;
    if (weir_lease_data(lease) != NULL) {
        lane_input(weir_lease_data(lease), &(struct window_input){.type = WINDOW_LOST});
    }
}

static void on_closed(struct weir_lease *lease, void *context)
{
    (void)context;
    if (weir_lease_data(lease) != NULL) {
        lane_free(weir_lease_data(lease));
        weir_lease_set_data(lease, NULL);
    }
}

static void on_trouble(const struct weir_lease *lease, const struct weir_error *error,
                       void *context)
{
    const struct delivery *delivery = context;
    (void)lease;
    trace(TRACE_WARNING, "delivery", "%s: %s", delivery->name, error->text);
}

/* Controllers that run on snapshots may know our name as an earlier process's, and fence us. */
static void on_consumer_stopped(const struct weir_error *error, void *context)
{
    struct delivery *delivery = context;
    if (error->status != WEIR_OK) {
        on_trouble(NULL, error, delivery);
        atomic_store(&delivery->must_rejoin,
                     delivery->restarts !=
                         cluster_controller_restarts(delivery->worker->client->cluster));
    }
}

/* ---- the delivery ---- */

struct delivery *delivery_new(struct worker *worker, const char *name, uint64_t id)
{
    struct delivery *delivery = calloc(1, sizeof(*delivery));
    if (delivery != NULL) {
        delivery->worker = worker;
        delivery->id = id;
        (void)snprintf(delivery->name, sizeof(delivery->name), "%s", name);
        (void)pthread_mutex_init(&delivery->lock, NULL);
        (void)pthread_cond_init(&delivery->committer.changed, NULL);
        list_init(&delivery->committer.waiting);
        list_init(&delivery->lanes);
        list_init(&delivery->node);
        atomic_fetch_add(&worker->deliveries, 1);
    }
    return delivery;
}

bool delivery_lacks_order(struct delivery *delivery, const struct spec *spec)
{
    bool lacks = delivery->order == NULL && order_is_needed(delivery->worker, spec);
    if (lacks) {
        atomic_store(&delivery->must_rejoin, true);
    }
    return lacks;
}

void delivery_open(struct delivery *delivery, uint64_t now_ms)
{
    static const enum weir_from from[] = {[SPEC_TRIM_HORIZON] = WEIR_TRIM_HORIZON,
                                          [SPEC_LATEST] = WEIR_LATEST,
                                          [SPEC_AT_TIMESTAMP] = WEIR_AT_TIMESTAMP};
    if (delivery->consumer != NULL) {
        (void)delivery_lacks_order(delivery, &delivery->plan->spec);
    }
    if (delivery_is_open(delivery) || now_ms < delivery->retry_ms || delivery->plan == NULL) {
        return;
    }
    const struct spec *spec = &delivery->plan->spec;
    if (spec->from_queue) {
        delivery_block(delivery, "");
        delivery->poller = poller_start(delivery);
        delivery->retry_ms = now_ms + OPEN_AGAIN_MS;
        if (delivery->poller == NULL) {
            delivery_block(delivery, "cannot start its threads");
        }
        return;
    }
    if (delivery->order == NULL && order_is_needed(delivery->worker, spec) &&
        (delivery->order = order_start(delivery, spec->source)) == NULL) {
        delivery->retry_ms = now_ms + OPEN_AGAIN_MS;
        delivery_block(delivery, "cannot start its threads");
        return;
    }
    char application[sizeof(SPEC_APPLICATION) + SPEC_NAME_BYTES];
    const char *streams[] = {spec->source};
    (void)snprintf(application, sizeof(application), SPEC_APPLICATION "%s", delivery->name);
    const struct weir_consumer_options options = {
        .application = application,
        .worker = delivery->worker->process->name,
        .streams = streams,
        .stream_count = 1,
        .from = from[spec->from],
        .timestamp_ms = spec->from_ms,
        .push = true,
        .prefetch_bytes = PREFETCH_BYTES,
        .checkpoint_self = true,
        .threads = delivery->order != NULL ? ORDERED_THREADS : 0};
    const struct weir_processor processor = {.context = delivery,
                                             .initialised = on_initialised,
                                             .records = on_records,
                                             .ended = on_ended,
                                             .shutdown = on_shutdown,
                                             .lost = on_lost,
                                             .closed = on_closed,
                                             .trouble = on_trouble,
                                             .stopped = on_consumer_stopped};
    delivery->restarts = cluster_controller_restarts(delivery->worker->client->cluster);
    struct weir_error error = {0};
    if (weir_consumer_open_detailed(delivery->worker->client, &options, &processor, CALL_MS,
                                    &delivery->consumer, &error) == WEIR_OK) {
        delivery_block(delivery, "");
    } else {
        delivery->consumer = NULL;
        delivery->retry_ms = now_ms + OPEN_AGAIN_MS;
        delivery_block(delivery, error.text);
    }
}

void delivery_update(struct delivery *delivery, struct plan *plan, uint32_t run)
{
    (void)pthread_mutex_lock(&delivery->lock);
    plan_drop(delivery->plan);
    delivery->plan = plan;
    delivery->run = run;
    delivery->committer.snapshots = delivery->committer.manifests = 0;
    LIST_FOR_EACH (node, &delivery->lanes) {
        lane_update(CONTAINER_OF(node, struct lane, node), plan, run);
    }
    (void)pthread_mutex_unlock(&delivery->lock);
}

static void *end(void *context)
{
    struct delivery *delivery = context;
    weir_consumer_close(delivery->consumer);
    order_stop(delivery->order);
    poller_close(delivery->poller);
    atomic_fetch_sub(&delivery->worker->deliveries, 1);
    plan_drop(delivery->plan);
    for (size_t i = 0; i < SPEC_TABLES_MAX; i++) {
        expire_backlog_release(&delivery->committer.tables[i].backlog);
        iceberg_cache_release(&delivery->committer.tables[i].cache);
    }
    (void)pthread_cond_destroy(&delivery->committer.changed);
    (void)pthread_mutex_destroy(&delivery->lock);
    free(delivery);
    return NULL;
}

void delivery_end(struct delivery *delivery)
{
    pthread_t thread;
    list_remove(&delivery->node);
    if (delivery->consumer != NULL) {
        weir_consumer_stop(delivery->consumer, 0);
    }
    if (pthread_create(&thread, NULL, end, delivery) == 0) {
        (void)pthread_detach(thread);
    } else {
        (void)end(delivery);
    }
}

/* ---- what it reports ---- */

static void add_lane(struct lane *lane, struct report *sum)
{
    (void)pthread_mutex_lock(&lane->lock);
    sum->shards++;
    sum->behind_records += lane->behind_records + lane->window.open.records +
                           (lane->window.under_way == WINDOW_WAIT ? 0 : lane->window.sent.records);
    sum->behind_bytes += lane->behind_bytes + lane->window.open.bytes +
                         (lane->window.under_way == WINDOW_WAIT ? 0 : lane->window.sent.bytes);
    sum->behind_ms = lane->behind_ms > sum->behind_ms ? lane->behind_ms : sum->behind_ms;
    if (lane->trouble[0] != '\0') {
        memcpy(sum->trouble, lane->trouble, sizeof(sum->trouble));
    } else if (lane->schema_trouble[0] != '\0' && sum->trouble[0] == '\0') {
        memcpy(sum->trouble, lane->schema_trouble, sizeof(sum->trouble));
    }
    (void)pthread_mutex_unlock(&lane->lock);
}

uint64_t delivery_waiting_ms(struct delivery *delivery, uint64_t now_ms)
{
    (void)pthread_mutex_lock(&delivery->lock);
    uint64_t since = delivery->blocked_ms != 0 ? delivery->blocked_ms : UINT64_MAX;
    LIST_FOR_EACH (node, &delivery->lanes) {
        struct lane *lane = CONTAINER_OF(node, struct lane, node);
        (void)pthread_mutex_lock(&lane->lock);
        uint64_t own = lane->waiting_ms != 0 ? lane->waiting_ms : lane->schema_waiting_ms;
        since = own != 0 && own < since ? own : since;
        (void)pthread_mutex_unlock(&lane->lock);
    }
    (void)pthread_mutex_unlock(&delivery->lock);
    return since < now_ms ? now_ms - since : 0;
}

bool delivery_report(struct delivery *delivery, uint64_t now_ms, struct json *out)
{
    if (delivery->consumer != NULL && consumer_take_misrouted(delivery->consumer) > 0) {
        delivery_count_gap(delivery);
        trace(TRACE_WARNING, "delivery", "%s: " MISROUTED_TEXT, delivery->name);
    }
    struct report sum = {.records = atomic_load(&delivery->records),
                         .bytes = atomic_load(&delivery->bytes),
                         .last_result = atomic_load(&delivery->last_result),
                         .objects = atomic_load(&delivery->objects),
                         .object_bytes = atomic_load(&delivery->object_bytes),
                         .rounded = atomic_load(&delivery->rounded),
                         .gaps = atomic_load(&delivery->gaps)};
    struct weir_error source = {.status = WEIR_OK};
    if (delivery->consumer != NULL) {
        weir_consumer_trouble(delivery->consumer, &source);
    }
    if (source.status == WEIR_BUSY || source.status == WEIR_CANCELLED) { /* the lanes know why */
        source.text[0] = '\0';
    }
    (void)pthread_mutex_lock(&delivery->lock);
    sum.behind_records = delivery->behind_records;
    sum.behind_bytes = delivery->behind_bytes;
    sum.behind_is_estimate = delivery->behind_is_estimate;
    sum.snapshots = delivery->committer.snapshots;
    sum.manifests = delivery->committer.manifests;
    (void)snprintf(sum.trouble, sizeof(sum.trouble), "%.*s", REPORT_TROUBLE_BYTES - 1,
                   delivery->trouble[0] != '\0' ? delivery->trouble : source.text);
    if (sum.trouble[0] == '\0' && now_ms < delivery->warning_until_ms) {
        memcpy(sum.trouble, delivery->warning, sizeof(sum.trouble));
    }
    LIST_FOR_EACH (node, &delivery->lanes) {
        add_lane(CONTAINER_OF(node, struct lane, node), &sum);
    }
    (void)pthread_mutex_unlock(&delivery->lock);
    memcpy(sum.worker, delivery->worker->process->id, sizeof(sum.worker));
    if (memcmp(&sum, &delivery->told, offsetof(struct report, trouble)) == 0 &&
        strcmp(sum.trouble, delivery->told.trouble) == 0 &&
        now_ms - delivery->told_ms < TELL_AGAIN_MS) {
        return false;
    }
    delivery->told = sum;
    delivery->told_ms = now_ms;
    uint64_t gap_at_ms = atomic_load(&delivery->gap_at_ms);
    sum.gap_ms = sum.gaps > 0 ? clock_steady_ms() - gap_at_ms + 1 : 0;
    report_write_whole(&sum, out);
    (void)pthread_mutex_lock(&delivery->worker->lock);
    unmatched_append_to_report(&delivery->unmatched, out);
    (void)pthread_mutex_unlock(&delivery->worker->lock);
    return !out->failed;
}
