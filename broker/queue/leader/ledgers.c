#include "broker/queue/leader/ledgers.h"

#include <stdlib.h>

#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/stream_name.h"
#include "base/tick.h"
#include "base/trace.h"
#include "broker/queue/leader/internal.h"
#include "broker/stream/shard/due.h"

enum {
    ROUNDS_MAX = 3, /* in a turn: a send wakes a local front, whose receive shares its write */
    SHARE_STEPS_MAX = 8,
    RELOAD_MS = 3000,
    CACHE_IDLE_MS = 30 * 1000,
};

/* ---- hosts ---- */

void host_wake(struct ledger_host *host)
{
    if (host != NULL && list_empty(&host->due)) {
        list_push(&host->set->due, &host->due);
        host->set->options.schedule(host->set->options.context);
    }
}

static bool leads(const struct ledger_host *host)
{
    return host->shard != NULL && host->shard->open && !host->shard->is_alone &&
           !host->set->closing && !shards_are_out(host->set->options.shards);
}

static void on_shard_change(struct shard_observer *observer, bool is_gone)
{
    struct ledger_host *host = CONTAINER_OF(observer, struct ledger_host, observer);
    struct leadership *l = host->leadership;
    if (is_gone) {
        host->shard = NULL;
    }
    if (l != NULL && (!leads(host) || host->shard->epoch != l->epoch)) {
        l->shard = NULL; /* M1 */
    }
    if (!leads(host)) {
        survey_on_deposed(host);
    }
    if (l == NULL ? is_gone || leads(host) : l->shard == NULL || l->shard->told_end > l->commit) {
        host_wake(host);
    }
}

struct ledger_host *host_find(struct ledgers *set, uint64_t id)
{
    struct shard *shard = set->closing ? NULL : shards_find(set->options.shards, id);
    if (shard == NULL) {
        return NULL;
    }
    if (shard->observer != NULL) {
        return CONTAINER_OF(shard->observer, struct ledger_host, observer);
    }
    const struct route_stream *stream = route_stream(set->options.route, (uint32_t)(id >> 32));
    struct ledger_host *host =
        stream != NULL && stream_is_ledger(stream->name) ? malloc(sizeof(*host)) : NULL;
    if (host == NULL) {
        return NULL;
    }
    *host = (struct ledger_host){
        .set = set, .id = id, .shard = shard, .observer.on_change = on_shard_change};
    list_init(&host->due);
    list_init(&host->running);
    list_push(&set->hosts, &host->node);
    shard->observer = &host->observer;
    shard_log_use_reserve(shard->log);
    host_wake(host);
    return host;
}

struct leadership *ledgers_serving(struct ledgers *set, uint64_t id)
{
    struct ledger_host *host = host_find(set, id);
    return host != NULL && leadership_serves(host->leadership) ? host->leadership : NULL;
}

static void host_free(struct ledger_host *host)
{
    CHECK(host->leadership == NULL);
    survey_end(host);
    if (host->shard != NULL) {
        host->shard->observer = NULL;
    }
    net_timer_stop(host->set->options.loop, &host->timer);
    list_remove(&host->node);
    list_remove(&host->due);
    list_remove(&host->running);
    free(host);
}

/* UNAVAILABLE: the metadata do not list the ledger. */
NODISCARD static enum status check_key(const struct ledger_host *host)
{
    const struct ledgers_options *options = &host->set->options;
    const struct route_stream *stream = route_stream(options->route, (uint32_t)(host->id >> 32));
    if (stream == NULL) {
        return STATUS_UNAVAILABLE;
    }
    return stream->attributes->encrypted
               ? vault_check(options->vault, ledgers_now_ms(host->set), stream->id)
               : STATUS_OK;
}

static void end_leadership(struct ledger_host *host)
{
    const struct error *failure = &host->leadership->failure;
    if (failure->status != STATUS_OK) {
        if (failure->status != host->failure.status) {
            trace(TRACE_ERROR, "ledgers", "%sledger %s: its queues are not served: %s",
                  status_is_of_key(failure->status) ? "" : "ALARM: ", SHARD_NAME(host->id),
                  failure->text);
        }
        host->failure = *failure;
        host->retry_ms = ledgers_now_ms(host->set) + RELOAD_MS;
    }
    leadership_end(host->leadership);
}

void host_follow(struct ledger_host *host)
{
    enum status key = leads(host) ? check_key(host) : STATUS_NOT_LEADER;
    struct leadership *l = host->leadership;
    if (l != NULL && status_is_of_key(key)) {
        leadership_fail(l, key, status_text(key));
    }
    if (l != NULL && (l->shard == NULL || key != STATUS_OK)) {
        end_leadership(host);
    }
    if (key != STATUS_OK) {
        host->retry_ms = 0;
        host->failure.status = STATUS_OK;
        if (status_is_of_key(key)) {
            (void)error_set(&host->failure, key, "%s", status_text(key));
        }
    } else if (host->leadership == NULL && ledgers_now_ms(host->set) >= host->retry_ms &&
               !survey_is_salvaging(host)) {
        host->leadership = leadership_begin(host);
        host_wake(host);
    }
}

/* ---- turns ---- */

static void on_host_timer(struct net_timer *timer)
{
    host_wake(CONTAINER_OF(timer, struct ledger_host, timer));
}

static void wake_after(struct ledger_host *host, uint64_t ms)
{
    uint64_t at_ms = ledgers_now_ms(host->set) + min_u64(ms, LEDGERS_TICK_MS);
    if (ms < LEDGERS_TICK_MS && (!net_timer_is_set(&host->timer) || at_ms < host->timer.at.at)) {
        status_ignore(net_timer_start(host->set->options.loop, &host->timer, at_ms, on_host_timer),
                      "the next tick wakes it");
    }
}

/* Adds those that it runs to `running`. */
static void run_due(struct ledgers *set, struct list *running)
{
    struct list due;
    list_move(&due, &set->due);
    while (!list_empty(&due)) {
        struct ledger_host *host = CONTAINER_OF(list_pop(&due), struct ledger_host, due);
        host_follow(host);
        wake_after(host, survey_run(host));
        if (host->leadership != NULL && host->leadership->shard != NULL) {
            wake_after(host, leadership_run(host->leadership));
        }
        list_remove(&host->running);
        list_push(running, &host->running);
    }
}

void ledgers_turn(struct ledgers *set)
{
    if (list_empty(&set->due) && list_empty(&set->replies) && list_empty(&set->requests)) {
        return;
    }
    struct list running;
    list_init(&running);
    for (int round = 0; round < ROUNDS_MAX; round++) {
        run_due(set, &running);
        calls_send_replies(set);
        requests_start(set);
    }
    LIST_FOR_EACH_SAFE (node, &running) {
        struct ledger_host *host = CONTAINER_OF(node, struct ledger_host, running);
        list_remove(node);
        if (host->leadership != NULL) {
            outbox_flush(host->leadership);
            wake_after(host, host->leadership->outbox.blocked == STATUS_BUSY ? LEDGERS_RETRY_MS
                                                                             : UINT64_MAX);
        } else if (host->shard == NULL) {
            host_free(host);
        }
    }
    cache_evict(&set->cache, set->options.cache_bytes, ledgers_now_ms(set), CACHE_IDLE_MS);
}

void ledgers_forget_records(struct ledgers *set)
{
    cache_evict(&set->cache, 0, ledgers_now_ms(set), CACHE_IDLE_MS);
}

void ledgers_resume(struct ledgers *set)
{
    if (!set->is_blocked) {
        return;
    }
    set->is_blocked = false;
    LIST_FOR_EACH (node, &set->hosts) {
        struct ledger_host *host = CONTAINER_OF(node, struct ledger_host, node);
        if (host->leadership != NULL && host->leadership->outbox.blocked == STATUS_BUSY) {
            outbox_flush(host->leadership);
            host_wake(host);
        } else if (host->leadership != NULL && !list_empty(&host->leadership->waiting)) {
            host_wake(host);
        }
    }
}

static void find_hosts(struct ledgers *set)
{
    FOR_EACH_DUE (shard, set->options.shards, SHARD_TASK_LEDGERS) {
        const struct route_stream *stream =
            route_stream(set->options.route, (uint32_t)(shard->id >> 32));
        if (stream == NULL ||
            (stream_is_ledger(stream->name) && host_find(set, shard->id) == NULL)) {
            shard_mark(shard, SHARD_TASK_LEDGERS);
        }
    }
}

void ledgers_on_route_changed(struct ledgers *set)
{
    find_hosts(set);
    LIST_FOR_EACH (node, &set->hosts) {
        struct leadership *l = CONTAINER_OF(node, struct ledger_host, node)->leadership;
        if (leadership_serves(l)) {
            requests_check(l);
        }
    }
}

/* The size to which the largest parts would have to shrink for all to fit. Found from below. */
static uint64_t find_memory_share(struct ledgers *set)
{
    uint64_t lack = set->memory_bytes - min_u64(set->memory_bytes, set->options.memory_bytes);
    uint64_t share = 0;
    for (int step = 0; lack > 0 && step < SHARE_STEPS_MAX; step++) {
        struct ledger_excess excess = {0};
        LIST_FOR_EACH (node, &set->hosts) {
            const struct leadership *l = CONTAINER_OF(node, struct ledger_host, node)->leadership;
            if (leadership_serves(l)) {
                ledger_add_excess(l->core, share, &excess);
            }
        }
        if (excess.parts == 0 || excess.bytes < lack + excess.parts) {
            break;
        }
        share += (excess.bytes - lack) / excess.parts;
    }
    return share;
}

static void on_tick(struct net_timer *timer)
{
    struct ledgers *set = CONTAINER_OF(timer, struct ledgers, tick);
    status_ignore(net_timer_start(set->options.loop, timer,
                                  tick_next_ms(ledgers_now_ms(set), LEDGERS_TICK_MS), on_tick),
                  "a timer that has just fired has its room");
    find_hosts(set);
    set->memory_bytes = 0;
    LIST_FOR_EACH (node, &set->hosts) {
        struct ledger_host *host = CONTAINER_OF(node, struct ledger_host, node);
        struct leadership *l = host->leadership;
        host_wake(host);
        if (l != NULL) {
            calls_expire(l);
        }
        if (leadership_serves(l)) {
            struct ledger_stats stats;
            ledger_stats(l->core, &stats);
            set->memory_bytes += stats.memory_bytes;
            cursors_tick(l);
        }
    }
    set->memory_share_bytes = find_memory_share(set);
    gauges_tick(set);
    orders_apply(set, 0);
    report_send(set);
}

/* ---- life ---- */

struct ledgers *ledgers_new(const struct ledgers_options *options)
{
    struct ledgers *set = calloc(1, sizeof(*set));
    if (set == NULL || net_timer_start(options->loop, &set->tick, net_now_ms(options->loop),
                                       on_tick) != STATUS_OK) {
        free(set);
        return NULL;
    }
    set->options = *options;
    list_init(&set->hosts);
    list_init(&set->due);
    list_init(&set->replies);
    list_init(&set->requests);
    list_init(&set->spare_calls);
    cache_init(&set->cache);
    set->listener.on_change = orders_on_change;
    catalog_listen(options->catalog, &set->listener);
    return set;
}

void ledgers_close(struct ledgers *set)
{
    if (set == NULL) {
        return;
    }
    set->closing = true;
    list_remove(&set->listener.node);
    net_timer_stop(set->options.loop, &set->tick);
    LIST_FOR_EACH_SAFE (node, &set->hosts) {
        struct ledger_host *host = CONTAINER_OF(node, struct ledger_host, node);
        host_follow(host);
        host_free(host);
    }
    calls_send_replies(set);
    requests_start(set); /* their leaderships have ended, so this frees them */
}

void ledgers_free(struct ledgers *set)
{
    if (set == NULL) {
        return;
    }
    CHECK(set->closing);
    calls_free_spares(set);
    gauges_release(set);
    cache_release(&set->cache);
    coder_release(&set->coder);
    free(set);
}
