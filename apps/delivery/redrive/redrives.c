/* Starts, reports and ends the redrives of a worker, for reconcile.c. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/redrive/redrive.h"
#include "apps/delivery/redrive/redrives.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/cleanup.h"
#include "lib/delivery/name/pattern.h"

static void write_since(struct redrive *r, const struct zone *zone)
{
    AUTO(buf_release) struct buf text = {0};
    if (r->since_ms != 0 && pattern_write(bytes_of_string("yyyy-MM-dd-HH-mm-ss"), zone, r->since_ms,
                                          &text) == STATUS_OK) {
        (void)snprintf(r->since, sizeof(r->since), "%.*s", (int)text.size, (const char *)text.data);
    }
}

static void *run(void *context)
{
    struct redrive *r = context;
    struct error error = {0};
    uint32_t number = 0;
    r->plan = plan_fetch(r->worker, r->name, 0, &number, &error);
    if (r->plan == NULL) {
        redrive_say(r, error.text, true);
    } else if (spec_has_several_tables(&r->plan->spec)) {
        redrive_say(
            r,
            "an error object does not say which of several tables its rows are for: use weir rejected retry",
            true);
    } else if (r->plan->spec.unique_keys[0] != '\0') {
        redrive_say(
            r,
            "with unique keys, a redrive would overwrite rows with older changes: use weirctl delivery rewind, which repeats the later changes too",
            true);
    } else {
        write_since(r, r->plan->zone);
        redrive_work(r);
    }
    plan_drop(r->plan);
    return NULL;
}

static void end(struct redrive *r)
{
    list_remove(&r->node);
    atomic_store(&r->stop, true);
    (void)pthread_join(r->thread, NULL);
    (void)pthread_mutex_destroy(&r->lock);
    free(r);
}

void redrives_end(struct worker *worker)
{
    LIST_FOR_EACH_SAFE (node, &worker->redrives) {
        end(CONTAINER_OF(node, struct redrive, node));
    }
}

static void begin(struct worker *worker, const struct weir_definition *row,
                  const struct redrive_order *order)
{
    struct redrive *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        return; /* weirctl says that nobody does it */
    }
    r->worker = worker;
    r->definition = row->id;
    (void)snprintf(r->name, sizeof(r->name), "%s", row->name);
    r->since_ms = order->since_ms;
    (void)pthread_mutex_init(&r->lock, NULL);
    if (pthread_create(&r->thread, NULL, run, r) != 0) {
        (void)pthread_mutex_destroy(&r->lock);
        free(r);
        return;
    }
    list_push(&worker->redrives, &r->node);
}

static bool is_begun(const struct worker *worker, uint64_t definition)
{
    LIST_FOR_EACH (node, &worker->redrives) {
        if (CONTAINER_OF(node, struct redrive, node)->definition == definition) {
            return true;
        }
    }
    return false;
}

/* The redrive's own report ends with its command, and health does not read it. */
static void warn_of_repeats(struct redrive *r)
{
    struct error warning;
    (void)pthread_mutex_lock(&r->lock);
    unsigned long long count = r->report.possibly_repeated;
    (void)error_set(&warning, STATUS_UNCERTAIN, REDRIVE_REPEATS_FORMAT, count,
                    r->report.repeat_cause);
    (void)pthread_mutex_unlock(&r->lock);
    LIST_FOR_EACH (node, &r->worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (count > r->warned_of && strcmp(delivery->name, r->name) == 0) {
            delivery_warn(delivery, REPEATS_SHOWN_MS, warning.text);
            r->warned_of = count;
        }
    }
}

bool redrives_look(struct worker *worker)
{
    struct weir_definitions *list = worker_list(worker->client, SPEC_REDRIVE_KIND, true);
    if (list == NULL) {
        return false;
    }
    LIST_FOR_EACH_SAFE (node, &worker->redrives) {
        struct redrive *r = CONTAINER_OF(node, struct redrive, node);
        if (!definitions_have(list, r->definition)) {
            warn_of_repeats(r);
            end(r);
        }
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        struct redrive_order order;
        if (redrive_order_parse(bytes_of(row->body, row->body_size), &order) == STATUS_OK &&
            strcmp(order.worker, worker->process->id) == 0 && !is_begun(worker, row->id)) {
            begin(worker, row, &order);
        }
    }
    weir_definitions_free(list);
    return true;
}

uint64_t redrive_report(struct list *node, struct json *out)
{
    struct redrive *r = CONTAINER_OF(node, struct redrive, node);
    (void)pthread_mutex_lock(&r->lock);
    const struct redrive_report report = r->report;
    (void)pthread_mutex_unlock(&r->lock);
    redrive_report_write(&report, out);
    warn_of_repeats(r);
    return r->definition;
}
