/* Metrics of the ledgers that are led here, and of the fullest queues in them. */
#include <stdlib.h>

#include "base/array.h"
#include "base/minmax.h"
#include "broker/queue/leader/internal.h"

struct family {
    const char *name;
    enum metric_type type;
    const char *help;
};

enum { VALUES_MAX = 15, QUEUE_AGE = 0 };

/* In the order of add_part(). */
static const struct family queue_families[VALUES_MAX] = {
    {"weir_queue_oldest_message_seconds", METRIC_GAUGE, "Age of the oldest message."},
    {"weir_queue_visible_messages", METRIC_GAUGE, "Messages that wait to be received."},
    {"weir_queue_in_flight_messages", METRIC_GAUGE, "Messages within their visibility timeout."},
    {"weir_queue_delayed_messages", METRIC_GAUGE, "Messages that are not due yet."},
    {"weir_queue_dead_messages", METRIC_GAUGE, "Built-in dead letters of a queue over a stream."},
    {"weir_queue_sent_total", METRIC_COUNTER, "Messages stored."},
    {"weir_queue_received_total", METRIC_COUNTER, "Messages received, including redeliveries."},
    {"weir_queue_deleted_total", METRIC_COUNTER, "Messages deleted by consumers."},
    {"weir_queue_expired_total", METRIC_COUNTER, "Messages that reached their retention."},
    {"weir_queue_dead_lettered_total", METRIC_COUNTER, "Messages that became dead letters."},
    {"weir_queue_deduplicated_total", METRIC_COUNTER, "Duplicates that were not stored."},
    {"weir_queue_empty_receives_total", METRIC_COUNTER, "Receives at a part that found nothing."},
    {"weir_queue_lost_ranges_total", METRIC_COUNTER,
     "Ranges of its stream that a queue skipped because they had expired or were lost."},
    {"weir_queue_upper_bound_parts", METRIC_GAUGE,
     "Parts whose count of visible messages is only an upper bound."},
    {"weir_queue_estimated_parts", METRIC_GAUGE, "Parts whose counts of messages are estimates."},
};

/* In the order of describe_ledger(). */
static const struct family ledger_families[VALUES_MAX] = {
    {"weir_ledger_serving", METRIC_GAUGE,
     "0: this broker leads the ledger, but is loading it or cannot serve it."},
    {"weir_ledger_bytes", METRIC_GAUGE, "Size of the ledger's log."},
    {"weir_ledger_live_bytes", METRIC_GAUGE, "Size of its messages."},
    {"weir_ledger_kept_bytes", METRIC_GAUGE, "Size of the log that is kept only for replay."},
    {"weir_ledger_carried_bytes_total", METRIC_COUNTER,
     "Bytes of messages written again to free old segments."},
    {"weir_ledger_memory_bytes", METRIC_GAUGE, "Memory that counts against queue-memory."},
    {"weir_ledger_load_seconds", METRIC_GAUGE, "Duration of the last load."},
    {"weir_ledger_load_bytes", METRIC_GAUGE, "Bytes read by the last load."},
    {"weir_ledger_oldest_transfer_seconds", METRIC_GAUGE,
     "Age of the oldest unfinished transfer of dead letters or redriven messages."},
    {"weir_ledger_keep_ignored", METRIC_GAUGE,
     "1: a replica's disk is low, so deleted messages are not kept for replay."},
    {"weir_ledger_memory_low", METRIC_GAUGE,
     "1: queue-memory is exceeded, and the ledger's largest parts are throttled."},
};

/* A queue or a ledger. */
struct series {
    const char *name;
    double values[VALUES_MAX];
};

struct table {
    struct series *rows;
    size_t count, capacity;
};

struct ranked_part {
    struct ledger *core;
    uint64_t id, queue, messages, calls;
};

struct gathering {
    struct ledgers *set;
    uint64_t now_ms;
    struct table ledgers, queues;
    struct ranked_part *parts;
    size_t part_count, part_capacity;
    bool failed;
};

/* NULL when out of memory. */
static struct series *add_series(struct gathering *g, struct table *table, const char *name)
{
    if (!ARRAY_ROOM(table->rows, table->count, table->capacity)) {
        g->failed = true;
        return NULL;
    }
    table->rows[table->count] = (struct series){.name = name};
    return &table->rows[table->count++];
}

static double age_s(const struct gathering *g, uint64_t ms)
{
    return ms == 0 || ms > g->now_ms ? 0 : (double)(g->now_ms - ms) / 1000;
}

static bool is_of_deleted_topic(const struct catalog *catalog, uint64_t queue)
{
    const Weir__QueueRow *row = catalog_get(catalog, queue);
    const Weir__TopicRow *topic = row == NULL ? NULL : catalog_topic_get(catalog, row->topic);
    return topic != NULL && topic->deleted_ms != 0;
}

/* Returns when the oldest transfer began. */
static uint64_t list_parts(struct gathering *g, struct ledger *core)
{
    uint64_t oldest_ms = UINT64_MAX;
    for (struct ledger_part part = {0}; ledger_next_part(core, part.id, &part);) {
        if (part.is_dormant ||
            (part.is_empty && is_of_deleted_topic(g->set->options.catalog, part.queue))) {
            continue;
        }
        if (!ARRAY_ROOM(g->parts, g->part_count, g->part_capacity)) {
            g->failed = true;
            break;
        }
        g->parts[g->part_count++] =
            (struct ranked_part){core, part.id, part.queue, part.messages, part.counters.calls};
        oldest_ms = part.transfer_ms == 0 ? oldest_ms : min_u64(oldest_ms, part.transfer_ms);
    }
    return oldest_ms;
}

static void describe_ledger(struct gathering *g, const struct ledger_host *host, struct series *out)
{
    const struct leadership *l = leadership_serves(host->leadership) ? host->leadership : NULL;
    const struct shard *shard = host->shard;
    struct ledger_stats stats = {0};
    if (l != NULL) {
        ledger_stats(l->core, &stats);
    }
    const double values[VALUES_MAX] = {
        l != NULL,
        (double)shard_log_segment_bytes(shard->log),
        (double)stats.live_bytes,
        (double)shard_log_bytes_between(shard->log, max_u64(stats.kept_from, shard->log_start),
                                        min_u64(stats.needed_from, shard->end), NULL),
        (double)(host->carried_bytes + stats.carried_bytes),
        (double)stats.memory_bytes,
        (double)host->load_us / 1e6,
        (double)host->load_bytes,
        l == NULL ? 0 : age_s(g, list_parts(g, l->core)),
        l != NULL && l->conditions.disk_low && l->conditions.keep_ms > 0,
        l != NULL && l->conditions.memory_low};
    memcpy(out->values, values, sizeof(values));
}

static void add_part(const struct gathering *g, const struct ranked_part *ranked, struct series *to)
{
    struct ledger_part part;
    Weir__QueueCounts counts = WEIR__QUEUE_COUNTS__INIT;
    if (!ledger_find_part(ranked->core, ranked->id, &part)) {
        return;
    }
    ledger_count(ranked->core, g->now_ms, ranked->id, &counts);
    const struct ledger_counters *c = &part.counters;
    const uint64_t sums[VALUES_MAX - 1] = {counts.visible,
                                           counts.in_flight,
                                           counts.delayed,
                                           counts.dead,
                                           c->sent,
                                           c->received,
                                           c->deleted,
                                           c->expired,
                                           c->dead_lettered,
                                           c->deduplicated,
                                           c->empty_receives,
                                           c->lost_ranges,
                                           counts.is_upper_bound != 0,
                                           counts.is_estimate != 0};
    for (size_t i = 1; i < VALUES_MAX; i++) {
        to->values[i] += (double)sums[i - 1];
    }
    if (age_s(g, counts.oldest_ms) > to->values[QUEUE_AGE]) {
        to->values[QUEUE_AGE] = age_s(g, counts.oldest_ms);
    }
}

static int compare(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int by_queue(const void *a, const void *b)
{
    return compare(((const struct ranked_part *)a)->queue, ((const struct ranked_part *)b)->queue);
}

static int fullest_first(const void *a, const void *b)
{
    const struct ranked_part *x = a, *y = b;
    return x->messages != y->messages ? compare(y->messages, x->messages)
           : x->calls != y->calls     ? compare(y->calls, x->calls)
                                      : by_queue(a, b);
}

static void describe_queues(struct gathering *g, struct metrics *m)
{
    if (g->part_count > METRICS_SERIES_MAX) {
        array_sort(g->parts, g->part_count, sizeof(*g->parts), fullest_first);
        m->left_out += (g->part_count - METRICS_SERIES_MAX) * VALUES_MAX;
        g->part_count = METRICS_SERIES_MAX;
    }
    array_sort(g->parts, g->part_count, sizeof(*g->parts), by_queue);
    struct series *series = NULL;
    for (size_t i = 0; i < g->part_count; i++) {
        if (i == 0 || g->parts[i].queue != g->parts[i - 1].queue) {
            const Weir__QueueRow *row = catalog_get(g->set->options.catalog, g->parts[i].queue);
            series = row == NULL ? NULL : add_series(g, &g->queues, row->name);
        }
        if (series != NULL) {
            add_part(g, &g->parts[i], series);
        }
    }
}

static void write_table(struct metrics *m, const struct family *families, const char *label,
                        const struct table *table)
{
    for (size_t i = 0; i < VALUES_MAX && families[i].name != NULL; i++) {
        metrics_family(m, families[i].name, families[i].type, families[i].help);
        for (size_t k = 0; k < table->count; k++) {
            metrics_put(m, table->rows[k].values[i], label, table->rows[k].name, NULL);
        }
    }
}

void ledgers_write_metrics(struct ledgers *set, struct metrics *m)
{
    struct gathering g = {.set = set, .now_ms = ledgers_cluster_ms(set)};
    LIST_FOR_EACH (node, &set->hosts) {
        const struct ledger_host *host = CONTAINER_OF(node, struct ledger_host, node);
        const struct route_stream *stream =
            route_stream(set->options.route, (uint32_t)(host->id >> 32));
        struct series *series = stream != NULL && host->shard != NULL && host->shard->open
                                    ? add_series(&g, &g.ledgers, stream->name)
                                    : NULL;
        if (series != NULL) {
            describe_ledger(&g, host, series);
        }
    }
    describe_queues(&g, m);
    write_table(m, queue_families, "queue", &g.queues);
    write_table(m, ledger_families, "ledger", &g.ledgers);
    metrics_one(m, "weir_queue_cache_bytes", METRIC_GAUGE,
                "Memory that counts against queue-cache-bytes.", (double)set->cache.bytes);
    m->failed = m->failed || g.failed;
    free(g.parts);
    free(g.ledgers.rows);
    free(g.queues.rows);
}
