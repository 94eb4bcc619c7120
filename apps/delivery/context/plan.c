/* The versions of a definition, as a worker runs them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/context/worker.h"
#include "apps/registry/units.h"
#include "base/cleanup.h"
#include "base/json_tree.h"
#include "base/minmax.h"
#include "lib/delivery/filter/filter.h"
#include "lib/delivery/spec/tables.h"
#include "lib/topics/filter.h"

enum {
    PLAN_CALL_MS = 5000,
    BATCHES_PER_GROUP = 4, /* in a window, so that uneven keys leave few invocations idle */
};

static enum status read_mapping(struct plan *plan, const struct node *mapping, struct error *error)
{
    const struct node *source = node_get(mapping, "EventSourceArn");
    const struct node *filters =
        plan->spec.has_patterns ? node_get(node_get(mapping, "FilterCriteria"), "Filters") : NULL;
    enum status status = STATUS_OK;
    if (source != NULL) {
        (void)snprintf(plan->spec.arn, sizeof(plan->spec.arn), "%.*s", (int)source->text.size,
                       (const char *)source->text.data);
    }
    plan->scales = node_get(mapping, "ScalingConfig") == NULL;
    plan->patterns.of_queue = plan->spec.from_queue;
    NODE_FOR_EACH(filter, filters)
    {
        const struct node *pattern = node_get(filter, "Pattern");
        if (status == STATUS_OK && pattern != NULL) {
            status = patterns_add(&plan->patterns, pattern->text, error);
        }
    }
    return status;
}

/* Completes the plan of a function from the reply that has its definition. INVALID, NO_MEMORY. */
static enum status plan_prepare_invoking(struct plan *plan, const struct weir_definitions *reply,
                                         struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct spec *spec = &plan->spec;
    uint64_t batches = spec->parallelization * (spec->interval_ms == 0 ? BATCHES_PER_GROUP : 1);
    spec->records = spec->batch * max_u64(batches, 1); /* between two checkpoints */
    (void)snprintf(spec->arn, sizeof(spec->arn), "arn:aws:%s:%.64s:%.12s:%s%.128s",
                   spec->from_queue ? "sqs" : "kinesis", reply->region, reply->account,
                   spec->from_queue ? "" : "stream/", spec->source);
    if (!spec->has_mapping) {
        return STATUS_OK;
    }
    (void)snprintf(plan->failure_topic_arn, sizeof(plan->failure_topic_arn),
                   "arn:aws:sns:%.64s:%.12s:%.256s", reply->region, reply->account,
                   spec->failure_topic);
    const struct weir_definition *row = &reply->definitions[0];
    const struct node *body = NULL;
    enum status status =
        node_parse(&arena, bytes_of(row->body, row->body_size), JSON_DEPTH_MAX, &body, error);
    return status == STATUS_OK ? read_mapping(plan, node_get(body, "mapping"), error) : status;
}

struct plan *plan_keep(struct plan *plan)
{
    if (plan != NULL) {
        atomic_fetch_add(&plan->references, 1);
    }
    return plan;
}

void plan_drop(struct plan *plan)
{
    if (plan != NULL && atomic_fetch_sub(&plan->references, 1) == 1) {
        zone_free(plan->zone);
        registry_close(plan->registry);
        if (plan->history != NULL) {
            (void)pthread_mutex_destroy(&plan->history->lock);
            serde_history_release(&plan->history->known);
            free(plan->history);
        }
        if (plan->spelling != NULL) {
            (void)pthread_mutex_destroy(&plan->spelling->lock);
            arena_release(&plan->spelling->arena);
            free(plan->spelling);
        }
        patterns_release(&plan->patterns);
        filter_free(plan->filter);
        columns_release(&plan->columns);
        time_units_drop(plan->spec.time_units);
        free(plan->tables);
        free(plan);
    }
}

const struct plan *plan_of_group(const struct plan *plan, const struct group *group)
{
    if (plan->table_count == 0 || group->error_type != NULL) {
        return plan;
    }
    size_t at = 0;
    while (!bytes_equal(group->values[0], bytes_of_string(plan->tables[at].spec.table))) {
        at++;
        CHECK(at < plan->table_count); /* route_record() has chosen it under this version */
    }
    return &plan->tables[at];
}

/* The plan is complete otherwise. */
static enum status copy_for_tables(struct plan *plan, struct error *error)
{
    struct spec_table list[SPEC_TABLES_MAX];
    struct bytes rest = bytes_of_string(plan->spec.tables);
    size_t count = 0;
    while (count < SPEC_TABLES_MAX && spec_next_table(&rest, &list[count])) {
        count++;
    }
    struct plan *copies = count == 0 ? NULL : calloc(count, sizeof(*copies));
    if (count > 0 && copies == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < count; i++) {
        memcpy(&copies[i], plan, sizeof(*plan));
        copies[i].is_one_of_several = true;
        copies[i].table_number = i;
        spec_choose_table(&plan->spec, &list[i], &copies[i].spec);
    }
    plan->tables = copies;
    plan->table_count = count;
    return STATUS_OK;
}

static enum status write_digest(struct plan *plan, struct error *error)
{
    AUTO(free_pointer) struct spec *spec = malloc(sizeof(*spec));
    AUTO(json_release) struct json json = {.compact = true};
    if (spec != NULL) {
        *spec = plan->spec;
        spec->from = SPEC_TRIM_HORIZON;
        spec->from_ms = spec->size = spec->records = spec->interval_ms = 0;
        spec_write(spec, &json);
        sha256_of(buf_bytes(&json.out), plan->digest);
    }
    return spec == NULL || json.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                       : STATUS_OK;
}

/* False: out of memory. */
static bool open_registry(struct worker *worker, const struct weir_definition *from,
                          struct plan *plan)
{
    struct plan_history *history = plan->history = calloc(1, sizeof(*history));
    if (history == NULL) {
        return false;
    }
    (void)pthread_mutex_init(&history->lock, NULL);
    (void)snprintf(history->name, sizeof(history->name), "%s", from->name);
    history->store = (struct history_store){.client = worker->client,
                                            .kind = HISTORY_OF_DELIVERY,
                                            .name = history->name,
                                            .owner = from->id,
                                            .timeout_ms = PLAN_CALL_MS};
    plan->registry = registry_open(worker->client, plan->spec.registry);
    return plan->registry != NULL;
}

static enum status open_time_units(struct worker *worker, const struct weir_definition *from,
                                   struct spec *spec, struct error *error)
{
    const struct units_store store = {.memory = {.client = worker->client,
                                                 .kind = UNITS_OF_DELIVERY,
                                                 .name = from->name,
                                                 .owner = from->id,
                                                 .timeout_ms = PLAN_CALL_MS},
                                      .source = spec->source,
                                      .may_precede_upgrade = true};
    spec->time_units = time_units_new();
    return spec->time_units != NULL && units_use_cluster(spec->time_units, &store)
               ? STATUS_OK
               : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

static enum status open_spelling(struct plan *plan, struct error *error)
{
    struct plan_spelling *spelling = plan->spelling = calloc(1, sizeof(*spelling));
    if (spelling == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    (void)pthread_mutex_init(&spelling->lock, NULL);
    spelling->check = spelling_of_columns(&spelling->arena, &plan->columns);
    return STATUS_OK;
}

static struct plan *plan_make(struct worker *worker, const struct weir_definition *from,
                              struct error *error)
{
    struct plan *plan = calloc(1, sizeof(*plan));
    if (plan == NULL) {
        (void)error_set(error, STATUS_NO_MEMORY, "out of memory");
        return NULL;
    }
    atomic_init(&plan->references, 1);
    plan->version = from->version;
    enum status status = spec_parse(bytes_of(from->body, from->body_size), &plan->spec, error);
    status = status == STATUS_OK ? write_digest(plan, error) : status;
    if (status == STATUS_OK) {
        status = zone_load(plan->spec.time_zone, &plan->zone, error);
    }
    status = status == STATUS_OK ? open_time_units(worker, from, &plan->spec, error) : status;
    if (status == STATUS_OK && plan->spec.columns[0] != '\0') {
        status = spec_columns(&plan->spec, &plan->columns, error);
        status = status == STATUS_OK ? open_spelling(plan, error) : status;
    }
    if (status == STATUS_OK) {
        status = spec_compile_filter(&plan->spec, &plan->filter, error);
        plan->spec.row_filter = plan->spec.invokes ? NULL : plan->filter;
    }
    if (status == STATUS_OK && plan->spec.registry[0] != '\0' &&
        !open_registry(worker, from, plan)) {
        status = error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (status == STATUS_OK && plan->spec.has_expressions) { /* else its records were all errors */
        struct evaluator *trial = NULL;
        status = evaluator_new(&plan->spec, &trial, error);
        evaluator_free(trial);
    }
    status = status == STATUS_OK ? copy_for_tables(plan, error) : status;
    if (status != STATUS_OK) {
        plan_drop(plan);
        return NULL;
    }
    return plan;
}

struct plan *plan_fetch(struct worker *worker, const char *name, uint32_t version,
                        uint32_t *out_run, struct error *error)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = SPEC_KIND, .name = name, .version = version}};
    struct weir_definitions *list = NULL;
    struct weir_error why = {0};
    if (weir_define(worker->client, &options, PLAN_CALL_MS, &list, &why) != WEIR_OK) {
        (void)error_set(error, (enum status)why.status, "%s", why.text);
        return NULL;
    }
    struct plan *plan = list->count == 1 ? plan_make(worker, &list->definitions[0], error) : NULL;
    if (plan != NULL) {
        *out_run = list->definitions[0].run;
    }
    if (plan != NULL && plan->spec.invokes &&
        plan_prepare_invoking(plan, list, error) != STATUS_OK) {
        plan_drop(plan);
        plan = NULL;
    }
    weir_definitions_free(list);
    return plan;
}
