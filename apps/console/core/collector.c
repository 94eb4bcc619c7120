#include "apps/console/core/collector.h"

#include <stdio.h>

#include "apps/console/core/figures.h"
#include "apps/status/rules.h"
#include "base/minmax.h"
#include "base/trace.h"

enum { BROKERS_NAMED = 8 };

/* False: the collector is stopping. */
static bool sleep_until(struct collector *c, uint64_t steady_ms)
{
    LOCKED(&c->lock);
    while (!c->is_stopping && clock_wait(&c->wake, &c->lock, clock_timespec(steady_ms * 1000))) {
    }
    return !c->is_stopping;
}

/* ---- health ---- */

void findings_take(struct dated_findings *kept, const struct judge *judge, uint64_t now_ms)
{
    uint64_t since_ms[JUDGE_FINDINGS_MAX] = {0};
    for (size_t i = 0; i < judge->count; i++) {
        size_t at = judge_find(&kept->judge, &judge->finding[i]);
        since_ms[i] = at < kept->judge.count ? kept->since_ms[at] : now_ms;
    }
    kept->judge = *judge;
    memcpy(kept->since_ms, since_ms, sizeof(since_ms));
}

static void take_health(struct collector *c, struct health *health, uint64_t since)
{
    LOCKED(&c->lock);
    c->as_of_ms = clock_unix_ms();
    c->is_status_current = health->processes.cluster != NULL;
    c->has_controller = c->is_status_current && health->processes.cluster->active_controller != 0;
    if (c->is_status_current) {
        c->status_ms = c->as_of_ms;
    } else {
        health->processes.cluster = c->processes.cluster;
        c->processes.cluster = NULL;
    }
    processes_release(&c->processes);
    c->processes = health->processes;
    if (c->has_controller || c->no_controller_since_ms == 0) {
        c->no_controller_since_ms = c->has_controller ? 0 : c->as_of_ms;
        if (!c->has_controller && health->judge.count > 0) {
            trace(TRACE_WARNING, "console", "%s; %s", health->judge.finding[0].what,
                  health->judge.finding[0].todo);
        }
    }
    bool is_degraded = !c->has_controller;
    for (size_t i = 0; i < c->processes.count; i++) {
        is_degraded |= c->processes.answers[i].error.status != WEIR_OK;
    }
    c->is_degraded = is_degraded;
    findings_take(&c->findings, &health->judge, c->as_of_ms);
    if (c->processes.cluster != NULL) {
        figures_take_metrics(c, since);
    }
}

static void collect_health(struct collector *c, uint64_t since)
{
    AUTO(free_pointer) struct health *health = malloc(sizeof(*health));
    struct weir_error error = {0};
    if (health == NULL) {
        return;
    }
    if (health_check(&c->options, health, &error) != WEIR_OK) {
        judge_add(&health->judge, ABOUT(CODE(console_cut_off), "cluster", "", "weirctl health"),
                  PROBLEM, "check the console's certificate and its list of controllers",
                  "the console cannot read the cluster's status: %s", error.text);
    }
    if (health->processes.cluster == NULL && c->processes.cluster != NULL &&
        processes_ask_of(c->options.client, c->processes.cluster, WEIR_PROCESS_SUMMARY, NULL, NULL,
                         COLLECT_MS, &health->processes, &error) != WEIR_OK) {
        return;
    }
    take_health(c, health, since);
}

/* Of all the stream's shards; *out_open counts the open ones among them. */
static uint32_t count_unled(const struct collector *c, const char *name, uint32_t *out_open)
{
    struct weir_stream *stream = NULL;
    uint32_t count = 0;
    bool is_cached = !stream_is_hidden(name);
    enum weir_status status =
        is_cached
            ? weir_stream_describe_cached(c->options.client, name, false, COLLECT_MS, &stream, NULL)
            : weir_stream_describe(c->options.client, name, false, COLLECT_MS, &stream, NULL);
    if (status != WEIR_OK) {
        return !is_cached; /* it was deleted; or no controller says that it works */
    }
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        if (strcmp(shard->state, "DELETED") != 0 && !collector_is_led(c, shard)) {
            count++;
            *out_open += shard->takes_records;
        }
    }
    weir_stream_free(stream);
    return count;
}

/* Also true if that is unknown. */
static bool topics_lack_leader(const struct collector *c)
{
    const struct weir_topic_request request = {.action = WEIR_TOPIC_STREAMS};
    struct weir_topics *all = NULL;
    uint32_t open = 0;
    bool lacks = !c->has_controller ||
                 weir_topic_admin(c->options.client, &request, COLLECT_MS, &all, NULL) != WEIR_OK;
    for (size_t i = 0; !lacks && i < all->stream_count; i++) {
        lacks = count_unled(c, all->streams[i].name, &open) > 0;
    }
    weir_topics_free(all);
    return lacks;
}

/* Only while something is wrong. */
static void count_unavailable_shards(struct collector *c)
{
    bool has_trouble =
        c->processes.cluster != NULL && (c->is_degraded || judge_stops(&c->findings.judge));
    struct weir_stream_list *list = NULL;
    uint32_t all = 0;
    c->topics_lack_leader = has_trouble && c->has_topics && topics_lack_leader(c);
    if (c->processes.cluster == NULL || (!has_trouble && c->unled_shards == 0) ||
        weir_stream_list_cached(c->options.client, COLLECT_MS, &list, NULL) != WEIR_OK) {
        return;
    }
    for (size_t i = 0; i < list->count; i++) {
        uint32_t open = 0;
        all += count_unled(c, list->streams[i].name, &open);
        LOCKED(&c->lock);
        struct tracked_stream *tracked = tracked_find(&c->streams, list->streams[i].id);
        if (tracked != NULL) {
            tracked->unavailable_shards = open;
        }
    }
    c->unled_shards = all;
    weir_stream_list_free(list);
}

static void collect_moves(struct collector *c)
{
    struct weir_moves *moves = NULL;
    uint64_t start_ms = clock_steady_ms();
    bool is_known = c->has_controller &&
                    weir_moves_status(c->options.client, COLLECT_MS, &moves, NULL) == WEIR_OK;
    c->round_trip_ms = is_known ? clock_steady_ms() - start_ms : 0;
    double copied[MOVES_SHOWN];
    size_t count = is_known ? min_u64(moves->move_count, MOVES_SHOWN) : 0;
    bool has_progress = count > 0 && weir_moves_progress(c->options.client, moves->moves, count,
                                                         COLLECT_MS, copied, NULL) == WEIR_OK;
    LOCKED(&c->lock);
    for (size_t i = 0; i < count; i++) {
        c->copied[i] = has_progress ? copied[i] : (double)NAN;
    }
    weir_moves_free(c->moves);
    c->moves = is_known ? moves : NULL;
}

static void collect_region(struct collector *c)
{
    struct weir_identity *identity = NULL;
    if (c->region[0] == '\0' && c->processes.cluster != NULL &&
        weir_identity_get(c->options.client, NULL, 0, COLLECT_MS, &identity, NULL) == WEIR_OK) {
        LOCKED(&c->lock);
        (void)snprintf(c->region, sizeof(c->region), "%s", identity->region);
        (void)snprintf(c->account, sizeof(c->account), "%s", identity->account);
    }
    weir_identity_free(identity);
}

/* Rounds start at whole steps, so that a rate is an amount divided by a known time. */
static void *collect(void *context)
{
    struct collector *c = context;
    uint64_t start_ms = clock_steady_ms(), first = c->step + 1, elapsed = 0;
    do {
        uint64_t since = c->step;
        elapsed = (clock_steady_ms() - start_ms) / SERIES_STEP_MS;
        figures_collect_traffic(c, first + elapsed);
        collect_health(c, since);
        count_unavailable_shards(c);
        figures_collect_lags(c);
        collect_moves(c);
        collect_region(c);
        c->rounds++;
        elapsed = (clock_steady_ms() - start_ms) / SERIES_STEP_MS;
    } while (sleep_until(c, start_ms + (elapsed + 1) * SERIES_STEP_MS));
    return NULL;
}

/* ---- for other threads ---- */

bool collector_start(struct collector *collector, const struct health_options *options)
{
    collector->options = *options;
    collector->step = collector->lag_step = SERIES_STEPS;
    (void)pthread_mutex_init(&collector->lock, NULL);
    (void)pthread_cond_init(&collector->wake, NULL);
    return pthread_create(&collector->thread, NULL, collect, collector) == 0;
}

void collector_stop(struct collector *collector)
{
    {
        LOCKED(&collector->lock);
        collector->is_stopping = true;
        (void)pthread_cond_broadcast(&collector->wake);
    }
    (void)pthread_join(collector->thread, NULL);
    processes_release(&collector->processes);
    weir_moves_free(collector->moves);
    figures_release(collector);
}

const char *collector_brokers(struct collector *collector, struct arena *arena)
{
    LOCKED(&collector->lock);
    const struct weir_cluster *cluster = collector->processes.cluster;
    const char *list = "";
    size_t count = cluster == NULL ? 0 : cluster->broker_count, named = 0;
    for (size_t i = 0; i < 2 * count && named < BROKERS_NAMED && list != NULL; i++) {
        const struct weir_broker_status *broker = &cluster->brokers[i < count ? i : i - count];
        if ((processes_answer(&collector->processes, broker->name) != NULL) == (i < count)) {
            list = (const char *)arena_format(
                       arena, strchr(broker->host, ':') != NULL ? "%s%s[%s]:%u" : "%s%s%s:%u", list,
                       named > 0 ? "," : "", broker->host, (unsigned)broker->port)
                       .data;
            named++;
        }
    }
    return list == NULL ? "" : list;
}

bool collector_is_away(const struct collector *c, const struct weir_broker_status *broker)
{
    return c->has_controller ? judge_is_away(c->processes.cluster, broker)
                             : processes_answer(&c->processes, broker->name) == NULL;
}

bool collector_has_majority(const struct collector *c, const struct weir_shard *shard)
{
    const struct weir_cluster *cluster = c->processes.cluster;
    uint32_t present = 0;
    for (uint32_t i = 0; i < shard->replica_count; i++) {
        for (size_t b = 0; b < cluster->broker_count; b++) {
            present += cluster->brokers[b].id == shard->replicas[i].broker_id &&
                       !collector_is_away(c, &cluster->brokers[b]);
        }
    }
    return 2 * present > shard->replica_count;
}

bool collector_is_led(const struct collector *c, const struct weir_shard *shard)
{
    const struct weir_cluster *cluster = c->processes.cluster;
    for (size_t b = 0; b < cluster->broker_count; b++) {
        if (strcmp(cluster->brokers[b].name, shard->leader) == 0) {
            return !collector_is_away(c, &cluster->brokers[b]) && collector_has_majority(c, shard);
        }
    }
    return false;
}
