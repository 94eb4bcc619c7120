/* What the deliveries of this worker report to the controllers, and their metrics. */
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/redrive/redrives.h"
#include "apps/delivery/running/running.h"
#include "apps/delivery/server/server.h"
#include "base/cleanup.h"

enum { REPORT_MS = 2000 };

/* The metrics are read on another thread, which must not look at worker.all. */
static void publish_waiting(struct worker *worker, uint64_t now_ms)
{
    size_t count = 0;
    struct waiting *all = calloc(atomic_load(&worker->deliveries) + 1, sizeof(*all));
    LIST_FOR_EACH (node, &worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (all != NULL) {
            memcpy(all[count].name, delivery->name, sizeof(all[count].name));
            all[count++].ms = delivery_waiting_ms(delivery, now_ms);
        }
    }
    (void)pthread_mutex_lock(&worker->lock);
    free(worker->waiting);
    worker->waiting = all;
    worker->waiting_count = count;
    (void)pthread_mutex_unlock(&worker->lock);
}

void deliveries_report(struct worker *worker, uint64_t now_ms)
{
    if (now_ms - worker->reported_ms < REPORT_MS && list_empty(&worker->redrives)) {
        return;
    }
    worker->reported_ms = now_ms;
    publish_waiting(worker, now_ms);
    worker_report(&worker->watch, MEMBERS_DEFINITION, bytes_of_string(worker->process->id));
    LIST_FOR_EACH (node, &worker->redrives) {
        AUTO(json_release) struct json text = {0};
        uint64_t definition = redrive_report(node, &text);
        if (!text.failed) {
            worker_report(&worker->watch, definition, buf_bytes(&text.out));
        }
    }
    LIST_FOR_EACH (node, &worker->all) {
        AUTO(json_release) struct json text = {0};
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        bool has_joined = delivery_is_open(delivery) || delivery->trouble[0] != '\0';
        if (has_joined && delivery_report(delivery, now_ms, &text)) {
            worker_report(&worker->watch, delivery->id, buf_bytes(&text.out));
        }
    }
}

void deliveries_write_metrics(struct worker *w, struct metrics *m)
{
    const struct {
        const char *name, *help;
        enum metric_type type;
        uint64_t value;
    } all[] = {
        {"weir_delivery_deliveries", "Running deliveries.", METRIC_GAUGE,
         atomic_load(&w->deliveries)},
        {"weir_delivery_shards", "Shards that this worker delivers.", METRIC_GAUGE,
         atomic_load(&w->lanes)},
        {"weir_delivery_gathered_bytes", "Bytes buffered and not yet delivered.", METRIC_GAUGE,
         atomic_load(&w->gathered)},
        {"weir_delivery_records_total", "Records read from streams.", METRIC_COUNTER,
         atomic_load(&w->records)},
        {"weir_delivery_bytes_total", "Data bytes read from streams.", METRIC_COUNTER,
         atomic_load(&w->bytes)},
        {"weir_delivery_objects_total", "Objects written.", METRIC_COUNTER,
         atomic_load(&w->objects)},
        {"weir_delivery_object_bytes_total", "Bytes of objects written, after compression.",
         METRIC_COUNTER, atomic_load(&w->object_bytes)},
        {"weir_delivery_failures_total", "Object writes that were retried.", METRIC_COUNTER,
         atomic_load(&w->failures)},
        {"weir_delivery_error_records_total", "Records written into error objects.", METRIC_COUNTER,
         atomic_load(&w->errors)},
        {"weir_delivery_early_cuts_total", "Windows closed early because memory was low.",
         METRIC_COUNTER, atomic_load(&w->early_cuts)},
        {"weir_delivery_again_total", "Windows of another worker that were delivered again.",
         METRIC_COUNTER, atomic_load(&w->again)},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        metrics_one(m, all[i].name, all[i].type, all[i].help, (double)all[i].value);
    }
    metrics_family(m, "weir_delivery_waiting_seconds", METRIC_GAUGE,
                   "How long a delivery has been retrying; 0 while it makes progress.");
    (void)pthread_mutex_lock(&w->lock);
    for (size_t i = 0; i < w->waiting_count; i++) {
        metrics_put(m, (double)w->waiting[i].ms / 1000, "delivery", w->waiting[i].name, NULL);
    }
    (void)pthread_mutex_unlock(&w->lock);
}
