/* The thread of topics: its start and end, its tick, its memory and its metrics. */
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/minmax.h"
#include "proto/schema/site_rules.h"

enum { TICK_MS = 200, LINES_PER_SECOND = 50, KIB = 1024 };
enum { FINISHING_MS = 20000 }; /* a subscriber that hangs does not prevent a switch */

enum { UNORDERED_OPEN = 128, SPANS_SHARE = 8, SPANS_MIN = 64, SPANS_MAX = 65536, STORED_SHARE = 8 };

/* Sources take little while messages have more than half of the memory. */
void topics_account(struct topics *topics, int64_t bytes)
{
    topics->stats.bytes += (uint64_t)bytes;
    bool is_tight =
        topics->stats.bytes + topics->stats.push.response_bytes > topics->options.memory / 2;
    topics->limits.ordered_open = is_tight ? 32 : 8192;
    topics->limits.open_bytes = (is_tight ? 16 : 4096) * KIB;
    topics->limits.batch = is_tight ? 32 : 256;
    topics->limits.batch_bytes = (is_tight ? 16 : 512) * KIB;
}

/* Whoever has parked messages for more than a moment has a cursor. */
static void share_spans(struct topics *topics)
{
    uint64_t all = topics->options.memory / SPANS_SHARE / sizeof(struct span);
    topics->limits.spans =
        (uint32_t)min_u64(max_u64(all / (topics->stats.cursors + 1), SPANS_MIN), SPANS_MAX);
    topics->limits.stored_spans = topics->limits.spans / STORED_SHARE;
}

void topics_timer(struct topics *topics, struct net_timer *timer, uint64_t at_ms,
                  void (*fire)(struct net_timer *timer))
{
    /* Without its timer a subscriber would wait for ever; a restart loses nothing. */
    CHECK(net_timer_start(topics->loop, timer, at_ms, fire) == STATUS_OK);
}

bool topics_may_log(struct topics *topics)
{
    uint64_t now_s = net_now_ms(topics->loop) / 1000;
    topics->logged = now_s == topics->logged_s ? topics->logged + 1 : 1;
    topics->logged_s = now_s;
    return topics->logged <= LINES_PER_SECOND;
}

/* ---- the thread ---- */

static bool has_left_slices(const struct topics *topics)
{
    LIST_FOR_EACH (node, &topics->slices) {
        const struct slice *slice = CONTAINER_OF(node, struct slice, node);
        if (slice->consumer != NULL || slice->is_opening) {
            return false;
        }
    }
    return true;
}

/* It leaves also if the switch is given up, since nothing else would wake the sources. */
static void follow_handover(struct topics *topics)
{
    bool is_switching = site_handover(route_settings(cluster_metadata(topics->client->cluster)));
    const struct push_stats push = push_stats(topics->push);
    if (topics->pause == TOPICS_RUNNING) {
        topics->pause = is_switching ? TOPICS_FINISHING : TOPICS_RUNNING;
        topics->leave_ms = net_now_ms(topics->loop) + FINISHING_MS;
    } else if (topics->pause == TOPICS_FINISHING) {
        bool is_quiet = push.active == 0 && push.waiting == 0 && push.signing == 0;
        topics->pause = is_quiet || !is_switching || net_now_ms(topics->loop) >= topics->leave_ms
                            ? TOPICS_LEAVING
                            : TOPICS_FINISHING;
    } else if (!is_switching && has_left_slices(topics)) {
        topics->pause = TOPICS_RUNNING;
    }
    topics->stats.rests = topics->pause == TOPICS_LEAVING && has_left_slices(topics);
}

bool topics_rest(struct topics *topics)
{
    (void)pthread_mutex_lock(&topics->lock);
    bool rests = topics->published.rests;
    (void)pthread_mutex_unlock(&topics->lock);
    return rests;
}

static void on_tick(struct net_timer *timer)
{
    struct topics *topics = CONTAINER_OF(timer, struct topics, tick);
    struct topics_stats *stats = &topics->stats;
    topics->matching_us = 0;
    stats->leases = stats->stopped_leases = stats->cursors = 0;
    stats->pass_behind_ms = stats->behind_ms = 0;
    follow_handover(topics);
    LIST_FOR_EACH_SAFE (node, &topics->slices) {
        slice_tick(CONTAINER_OF(node, struct slice, node));
    }
    share_spans(topics);
    stats->push = push_stats(topics->push);
    (void)pthread_mutex_lock(&topics->lock);
    topics->published = *stats;
    (void)pthread_mutex_unlock(&topics->lock);
    if (topics->options.process->is_stopping && list_empty(&topics->slices)) {
        uv_stop(&topics->uv);
        return;
    }
    feed_tick(topics);
    tally_tick(topics);
    counts_tick(topics);
    topics_timer(topics, timer, net_now_ms(topics->loop) + TICK_MS, on_tick);
}

static void open_parts(struct topics *topics, struct weir_error *error)
{
    const struct push_options push = {.loop = &topics->uv,
                                      .guard = topics->options.guard,
                                      .connections = topics->options.connections,
                                      .response_bytes = topics->options.memory / 16,
                                      .ca_file = topics->options.ca_file};
    struct weir_options client = topics->options.process->client_options;
    client.loop = &topics->uv;
    if (weir_client_open(&client, &topics->client, error) != WEIR_OK) {
        return;
    }
    topics->loop = topics->client->loop;
    topics->enqueuer = enqueuer_open(topics->client->cluster);
    enum status status =
        topics->enqueuer == NULL ? STATUS_NO_MEMORY : push_open(&push, &topics->push);
    if (status != STATUS_OK) {
        (void)handle_error(error, status, "cannot start topics: %s", status_text(status));
    }
}

static void *run(void *context)
{
    struct topics *topics = context;
    struct weir_error error = {0};
    open_parts(topics, &error);
    waiter_wake(&topics->started, NULL, &error);
    if (error.status == WEIR_OK) {
        topics_timer(topics, &topics->tick, 0, on_tick);
        (void)uv_run(&topics->uv, UV_RUN_DEFAULT);
    }
    enqueuer_close(topics->enqueuer);
    push_close(topics->push);
    weir_client_close(topics->client);
    (void)uv_run(&topics->uv, UV_RUN_DEFAULT);
    feed_release(topics);
    idmap_free_nodes(&topics->tally.topics);
    return NULL;
}

static void release(struct topics *topics)
{
    (void)uv_loop_close(&topics->uv);
    (void)pthread_mutex_destroy(&topics->lock);
    free(topics);
}

enum status topics_start(const struct topics_options *options, struct topics **out,
                         struct error *error)
{
    struct topics *topics = calloc(1, sizeof(*topics));
    if (topics == NULL || uv_loop_init(&topics->uv) != 0) {
        free(topics);
        return error_set(error, STATUS_NO_MEMORY, "cannot create the event loop of topics");
    }
    topics->options = *options;
    topics->limits.unordered_open = UNORDERED_OPEN;
    topics_account(topics, 0);
    list_init(&topics->slices);
    list_init(&topics->slow_tests);
    list_init(&topics->slow_waiting);
    list_init(&topics->filterings);
    weir__get_topic_changes__init(&topics->feed.request);
    (void)pthread_mutex_init(&topics->lock, NULL);
    waiter_init(&topics->started);
    if (pthread_create(&topics->thread, NULL, run, topics) != 0) {
        release(topics);
        return error_set(error, STATUS_NO_MEMORY, "cannot start a thread");
    }
    struct weir_error why = {0};
    if (waiter_wait(&topics->started, NULL, &why) != WEIR_OK) {
        topics_join(topics);
        return error_set(error, (enum status)why.status, "%s", why.text);
    }
    *out = topics;
    return STATUS_OK;
}

void topics_join(struct topics *topics)
{
    (void)pthread_join(topics->thread, NULL);
    release(topics);
}

/* ---- metrics ---- */

static void counter(struct metrics *m, const char *name, uint64_t value, const char *help)
{
    metrics_one(m, name, METRIC_COUNTER, help, (double)value);
}

static void gauge(struct metrics *m, const char *name, uint64_t value, const char *help)
{
    metrics_one(m, name, METRIC_GAUGE, help, (double)value);
}

void topics_metrics(struct topics *topics, struct metrics *m)
{
    (void)pthread_mutex_lock(&topics->lock);
    const struct topics_stats s = topics->published;
    (void)pthread_mutex_unlock(&topics->lock);
    counter(m, "weir_topic_messages_total", s.messages, "Messages read, once for each slice.");
    counter(m, "weir_topic_filter_candidates_total", s.candidates, "Filter policies evaluated.");
    counter(m, "weir_topic_filter_matches_total", s.matches,
            "Subscriptions that messages matched.");
    counter(m, "weir_topic_delivered_total", s.delivered, "Messages that subscribers accepted.");
    counter(m, "weir_topic_failures_total", s.failures, "Delivery attempts that failed.");
    counter(m, "weir_topic_dead_letters_total", s.dead_letters,
            "Messages sent to a subscription's dead-letter queue.");
    counter(m, "weir_topic_dropped_total", s.dropped,
            "Messages given up and not stored in a dead-letter queue.");
    counter(m, "weir_topic_expired_total", s.expired,
            "Messages lost to a subscriber because the retention ended.");
    counter(m, "weir_topic_gaps_total", s.gaps, "Reads that found undelivered records gone.");
    counter(m, "weir_topic_requests_total", s.push.requests, "HTTP requests to subscribers.");
    counter(m, "weir_topic_connections_total", s.push.connections,
            "Connections opened to subscribers.");
    counter(m, "weir_topic_signatures_total", s.push.signatures, "Envelopes signed.");
    counter(m, "weir_topic_cursor_writes_total", s.cursor_writes,
            "Batches of cursors stored at the controllers.");
    counter(m, "weir_topic_catch_up_records_total", s.catch_up_records,
            "Records read again for subscribers that are behind.");
    gauge(m, "weir_topic_leases", s.leases, "Shards of topics that this worker reads, per slice.");
    gauge(m, "weir_topic_stopped_leases", s.stopped_leases,
          "Those that are stopped at a record that cannot be decoded.");
    gauge(m, "weir_topic_loaded_subscriptions", s.subscriptions, "Subscriptions in memory.");
    gauge(m, "weir_topic_cursors", s.cursors, "Subscribers that are behind or replaying.");
    gauge(m, "weir_topic_buffered_bytes", s.bytes, "Memory of undelivered messages.");
    gauge(m, "weir_topic_read_behind_seconds", s.pass_behind_ms / 1000,
          "Age of the oldest message that is read and not yet matched.");
    gauge(m, "weir_topic_subscriber_behind_seconds", s.behind_ms / 1000,
          "Age of the oldest message that a subscriber lacks, replays aside.");
}
