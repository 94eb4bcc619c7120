#include "apps/console/core/figures.h"

#include "apps/console/request/reply.h"
#include "apps/status/description.h"
#include "apps/status/prom.h"
#include "base/clock.h"
#include "base/hash_key.h"

const char *const rate_names[RATES] = {"in_bytes_per_s", "in_records_per_s", "out_bytes_per_s",
                                       "out_records_per_s", "throttles_per_s"};

uint64_t rate_counter(const struct weir_counters *counters, enum rate rate)
{
    const uint64_t values[RATES] = {counters->in_bytes, counters->in_records, counters->out_bytes,
                                    counters->out_records,
                                    counters->throttled_records + counters->throttled_reads};
    return values[rate];
}

uint64_t app_key(const char *name, bool is_kcl)
{
    return hash_key_of_partition_key(bytes_of_string(name)).low << 1 | is_kcl;
}

uint64_t group_key(const char *name)
{
    return ~app_key(name, false);
}

uint32_t stream_open_shards(const struct weir_stream *stream)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        count += stream->shards[i].takes_records;
    }
    return count;
}

/* Finds or adds an entry, and marks it as seen. NULL: out of memory. */
static void *track(struct idmap *map, uint64_t key, size_t size, uint64_t step)
{
    struct tracked *entry = tracked_find(map, key);
    if (entry == NULL) {
        entry = calloc(1, size);
        if (entry == NULL) {
            return NULL;
        }
        entry->node.key = key;
        if (!idmap_add(map, &entry->node)) {
            free(entry);
            return NULL;
        }
    }
    entry->seen = step;
    return entry;
}

static void forget_unseen(struct idmap *map, uint64_t step, void (*release)(void *entry))
{
    IDMAP_FOR_EACH (node, map) {
        if (((struct tracked *)node)->seen != step) {
            idmap_remove(map, node);
            release(node);
        }
    }
}

static void free_stream(void *entry)
{
    weir_stream_settings_free(((struct tracked_stream *)entry)->settings);
    free(entry);
}

void figures_release(struct collector *c)
{
    forget_unseen(&c->streams, 0, free_stream);
    forget_unseen(&c->apps, 0, free);
    forget_unseen(&c->brokers, 0, free);
    meter_release(&c->meter);
    weir_sizes_free(c->sizes);
    arena_release(&c->groups);
    weir_fan_out_lags_free(c->fan_out);
}

/* ---- streams ---- */

static uint32_t count_open_shards(struct collector *c, const struct weir_stream *listed)
{
    const struct tracked_stream *known = tracked_find(&c->streams, listed->id);
    struct weir_stream *stream = NULL;
    uint32_t count = 0;
    if (known != NULL && known->open_shards > 0 && known->stream.state == WEIR_STREAM_ACTIVE &&
        known->stream.shard_count == listed->shard_count) {
        return known->open_shards;
    }
    if (weir_stream_describe_cached(c->options.client, listed->name, false, COLLECT_MS, &stream,
                                    NULL) == WEIR_OK) {
        count = stream_open_shards(stream);
        weir_stream_free(stream);
    }
    return count;
}

static void track_stream(struct collector *c, const struct weir_stream *listed, uint64_t step)
{
    struct weir_stream_settings *settings = NULL;
    uint32_t open_shards = count_open_shards(c, listed);
    if (weir_stream_settings_cached(c->options.client, listed->name, COLLECT_MS, &settings, NULL) !=
        WEIR_OK) {
        settings = NULL;
    }
    LOCKED(&c->lock);
    struct tracked_stream *one = track(&c->streams, listed->id, sizeof(*one), step);
    weir_stream_settings_free(one == NULL ? settings : one->settings);
    if (one != NULL) {
        one->stream = *listed;
        one->open_shards = open_shards;
        one->settings = settings;
    }
}

/* From the handle's cache: nothing goes to the cluster. */
static void track_streams(struct collector *c, uint64_t step)
{
    struct weir_stream_list *list = NULL;
    if (weir_stream_list_cached(c->options.client, COLLECT_MS, &list, NULL) == WEIR_OK &&
        list->version != c->metadata_version) {
        for (size_t i = 0; i < list->count; i++) {
            if (!stream_is_internal(list->streams[i].name)) {
                track_stream(c, &list->streams[i], step);
            }
        }
        LOCKED(&c->lock);
        forget_unseen(&c->streams, step, free_stream);
        c->metadata_version = list->version;
    }
    weir_stream_list_free(list);
}

/* ---- traffic ---- */

static void add_rates(struct series rates[RATES], uint64_t since, uint64_t step,
                      const struct weir_counters *counters)
{
    for (enum rate rate = 0; rate < RATES; rate++) {
        series_add(&rates[rate], since, step, (double)rate_counter(counters, rate));
    }
}

static void on_delta(const struct meter_delta *delta, void *context)
{
    struct collector *c = context;
    struct tracked_stream *stream = tracked_find(&c->streams, delta->id);
    struct tracked_broker *broker = tracked_find(&c->brokers, delta->broker);
    /* A broker that has restarted served nothing while it was down. */
    uint64_t since = delta->elapsed_ms == 0 ? c->step - 1 : delta->since;
    if (broker != NULL) {
        add_rates(broker->rates, since, c->step, &delta->counters);
    }
    if (stream != NULL) { /* as in the brokers' history, totals leave internal streams out */
        add_rates(c->rates, since, c->step, &delta->counters);
        add_rates(stream->rates, since, c->step, &delta->counters);
    }
    if (stream != NULL && delta->counters.out_records > 0) {
        double others = series_get(&stream->iterator_age_ms, c->step);
        series_fill(&stream->iterator_age_ms, c->step - 1, c->step,
                    fmax(others, (double)delta->counters.iterator_age_ms));
    }
}

static void take_traffic(struct collector *c, const struct weir_traffic *traffic, uint64_t since)
{
    static const struct weir_counters nothing;
    size_t compared = meter_update(&c->meter, traffic, c->step, on_delta, c);
    if (compared == 0) {
        return;
    }
    series_fill(&c->silent_brokers, since, c->step, (double)(traffic->count - compared));
    add_rates(c->rates, since, c->step, &nothing);
    IDMAP_FOR_EACH (node, &c->streams) {
        add_rates(((struct tracked_stream *)node)->rates, since, c->step, &nothing);
    }
    for (size_t i = 0; i < traffic->count; i++) {
        struct tracked_broker *broker = tracked_find(&c->brokers, traffic->brokers[i].broker);
        if (broker != NULL && traffic->brokers[i].answered) {
            add_rates(broker->rates, since, c->step, &nothing);
        }
    }
}

void figures_collect_traffic(struct collector *c, uint64_t step)
{
    struct weir_traffic *traffic = NULL;
    uint64_t since = c->step, now_ms = clock_unix_ms();
    enum weir_status status = weir_traffic_get(c->options.client, NULL, COLLECT_MS, &traffic, NULL);
    track_streams(c, step);
    LOCKED(&c->lock);
    c->step = step;
    c->step_ms = now_ms;
    if (status == WEIR_OK) {
        take_traffic(c, traffic, since);
        weir_traffic_free(traffic);
    }
}

/* ---- commit times ---- */

/* Interpolated within its bucket, as Prometheus does. */
static double p99_ms(const double cumulative[HISTOGRAM_BUCKETS + 1])
{
    double rank = cumulative[HISTOGRAM_BUCKETS] * 0.99, below = 0, lower_ms = 0;
    for (uint32_t i = 0; i < HISTOGRAM_BUCKETS && rank > 0; i++) {
        double upper_ms = (double)histogram_bound_us(i) / 1000;
        if (cumulative[i] >= rank) {
            return lower_ms + (upper_ms - lower_ms) * (rank - below) / (cumulative[i] - below);
        }
        below = cumulative[i];
        lower_ms = upper_ms;
    }
    return rank > 0 ? lower_ms : UNKNOWN;
}

/* Of the broker's commits since its last metrics, which are also added to `total`. */
static double take_commits(struct tracked_broker *broker, const char *metrics,
                           double total[HISTOGRAM_BUCKETS + 1])
{
    double now[HISTOGRAM_BUCKETS + 1] = {0}, recent[HISTOGRAM_BUCKETS + 1] = {0}, value = 0;
    char bound[PROM_LABEL_BYTES];
    for (size_t i = 0; prom_next(&metrics, "weir_commit_seconds_bucket", "le", bound, &value);
         i++) {
        now[i % (HISTOGRAM_BUCKETS + 1)] += value;
    }
    if (broker->has_commits && now[HISTOGRAM_BUCKETS] >= broker->commits[HISTOGRAM_BUCKETS]) {
        for (size_t i = 0; i <= HISTOGRAM_BUCKETS; i++) {
            recent[i] = now[i] - broker->commits[i];
            total[i] += recent[i];
        }
    }
    memcpy(broker->commits, now, sizeof(now));
    return p99_ms(recent);
}

void figures_take_metrics(struct collector *c, uint64_t since)
{
    const struct weir_cluster *cluster = c->processes.cluster;
    double total[HISTOGRAM_BUCKETS + 1] = {0};
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *status = &cluster->brokers[i];
        const struct weir_process_answer *answer = processes_answer(&c->processes, status->name);
        struct tracked_broker *broker = track(&c->brokers, status->id, sizeof(*broker), c->step);
        if (broker == NULL) {
            continue;
        }
        if (answer != NULL) {
            series_fill(&broker->commit_p99_ms, since, c->step,
                        take_commits(broker, answer->text, total));
            broker->away_since_ms = 0;
        } else if (broker->away_since_ms == 0) {
            broker->away_since_ms = c->as_of_ms;
        }
        broker->has_commits = answer != NULL;
    }
    forget_unseen(&c->brokers, c->step, free);
    series_fill(&c->commit_p99_ms, since, c->step, p99_ms(total));
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_process_answer *answer =
            processes_answer(&c->processes, cluster->controllers[i].name);
        if (answer != NULL && cluster->controllers[i].id == cluster->active_controller) {
            c->has_queues = prom_max(answer->text, "weir_queues") > 0;
            c->has_topics = prom_max(answer->text, "weir_topics") > 0;
        }
    }
}

/* ---- sizes and lags ---- */

/* Returns its part of apps_generation. */
static uint64_t take_group(struct collector *c, const Weir__KafkaPositions *group)
{
    const char *name = group->group->name;
    struct tracked_app *app = track(&c->apps, group_key(name), sizeof(*app), c->step);
    struct weir_lag *lags = arena_take(&c->groups, (group->n_topics + 1) * sizeof(*lags));
    if (app == NULL) {
        return 0;
    }
    app->app = group_as_app(group);
    app->group = group;
    app->lags = lags;
    app->lag_count = 0;
    for (size_t t = 0; lags != NULL && t < group->n_topics; t++) {
        const Weir__KafkaPositions__Topic *topic = group->topics[t];
        if (topic->has_offsets) {
            lags[app->lag_count++] = (struct weir_lag){
                name, false, topic->stream_id, topic->is_known, topic->records, topic->ms};
        }
    }
    return app->entry.node.key;
}

static void take_apps(struct collector *c, const struct weir_apps *apps,
                      const Weir__KafkaGroupReply *groups)
{
    uint64_t generation = 0;
    for (size_t i = 0; i < groups->n_positions; i++) {
        generation ^= take_group(c, groups->positions[i]);
    }
    for (size_t i = 0; i < apps->app_count; i++) {
        bool is_kcl = app_kind_is_kcl(apps->kinds[i]);
        struct tracked_app *app =
            track(&c->apps, app_key(apps->apps[i].name, is_kcl), sizeof(*app), c->step);
        if (app != NULL) {
            app->app = apps->apps[i];
            memcpy(app->kind, apps->kinds[i], sizeof(app->kind));
            app->is_kcl = is_kcl;
            app->lag_count = 0;
            app->lag_is_upper_bound = false;
        }
    }
    forget_unseen(&c->apps, c->step, free);
    for (size_t i = 0; i < c->sizes->lag_count; i++) {
        const struct weir_lag *lag = &c->sizes->lags[i];
        struct tracked_app *app = tracked_find(&c->apps, app_key(lag->application, lag->is_kcl));
        if (app != NULL) {
            app->lag_is_upper_bound |= weir_sizes_lag_is_upper_bound(c->sizes, i);
        }
        if (app != NULL && app->lag_count++ == 0) {
            app->lags = lag;
            generation ^= app->entry.node.key;
        }
    }
    c->apps_generation = generation;
}

bool collector_knows_lag(const struct collector *c, const struct weir_lag *lag)
{
    const struct tracked_stream *stream = tracked_find(&c->streams, lag->stream);
    return lag->known && (stream == NULL || stream->unavailable_shards == 0);
}

static void note_lag(const struct collector *c, struct tracked_app *app)
{
    double records = 0, ms = 0;
    for (size_t i = 0; i < app->lag_count; i++) {
        records += figure_if(collector_knows_lag(c, &app->lags[i]), app->lags[i].records);
        ms = fmax(ms, (double)app->lags[i].ms);
    }
    app->records = app->lag_count > 0 ? records : UNKNOWN;
    if (!isnan(app->records)) {
        series_fill(&app->lag_records, c->lag_step, c->step, records);
        series_fill(&app->lag_ms, c->lag_step, c->step, ms);
    }
}

const struct weir_fan_out_lag *collector_fan_out(const struct collector *c,
                                                 const struct tracked_stream *stream,
                                                 const struct weir_stream_consumer *consumer)
{
    for (size_t i = 0; i < stream->fan_out_count; i++) {
        const struct weir_fan_out_lag *lag = &stream->fan_out[i];
        if (lag->created_ms == consumer->created_ms) {
            return lag->reading || c->fan_out->complete ? lag : NULL;
        }
    }
    return NULL;
}

static void collect_fan_out(struct collector *c)
{
    struct weir_fan_out_lags *all = NULL;
    bool is_known = weir_fan_out_lags_get(c->options.client, COLLECT_MS, &all, NULL) == WEIR_OK;
    LOCKED(&c->lock);
    weir_fan_out_lags_free(c->fan_out);
    c->fan_out = is_known ? all : NULL;
    IDMAP_FOR_EACH (node, &c->streams) {
        ((struct tracked_stream *)node)->fan_out_count = 0;
    }
    for (size_t i = 0; is_known && i < all->count; i++) {
        const struct weir_fan_out_lag *lag = &all->lags[i];
        struct tracked_stream *stream = tracked_find(&c->streams, lag->stream);
        if (stream == NULL || stream->unavailable_shards > 0) {
            continue;
        }
        if (stream->fan_out_count++ == 0) {
            stream->fan_out = lag;
        }
        series_fill(
            &stream->fan_out_lag_ms, c->lag_step, c->step,
            fmax(series_get(&stream->fan_out_lag_ms, c->step), figure_if(lag->reading, lag->ms)));
    }
}

void figures_collect_lags(struct collector *c)
{
    const struct weir_app_request list = {.action = WEIR_APP_LIST};
    struct weir_apps *apps = NULL;
    struct weir_sizes *sizes = NULL;
    AUTO(arena_release) struct arena arena = {0};
    const struct probe probe = {.client = c->options.client, .timeout_ms = COLLECT_MS};
    const Weir__KafkaGroupReply *groups = NULL;
    struct weir_error error;
    collect_fan_out(c);
    bool is_known =
        c->has_controller &&
        weir_app(c->options.client, &list, COLLECT_MS, &apps, NULL) == WEIR_OK &&
        groups_read(&probe, GROUP_ACTION(LIST_RECENT), "", &arena, &groups, &error) == WEIR_OK &&
        weir_sizes_get(c->options.client, COLLECT_MS, &sizes, NULL) == WEIR_OK;
    LOCKED(&c->lock);
    IDMAP_FOR_EACH (node, &c->streams) {
        ((struct tracked_stream *)node)->size.known = false;
    }
    if (is_known) {
        weir_sizes_free(c->sizes);
        c->sizes = sizes;
        arena_release(&c->groups);
        c->groups = arena;
        arena = (struct arena){0};
        take_apps(c, apps, groups);
        IDMAP_FOR_EACH (node, &c->apps) {
            note_lag(c, (struct tracked_app *)node);
        }
        for (size_t i = 0; i < sizes->stream_count; i++) {
            struct tracked_stream *stream = tracked_find(&c->streams, sizes->streams[i].stream);
            if (stream != NULL && stream->unavailable_shards == 0) {
                stream->size = sizes->streams[i];
                stream->size_is_upper_bound = weir_sizes_stream_is_upper_bound(sizes, i);
            }
        }
    }
    c->lag_step = c->step;
    weir_apps_free(apps);
}
