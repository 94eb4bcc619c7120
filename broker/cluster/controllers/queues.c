#include "broker/cluster/controllers/queues.h"

#include "base/cleanup.h"
#include "base/trace.h"
#include "broker/cluster/controllers/internal.h"
#include "proto/schema/in_arena.h"

enum {
    POLL_TIMEOUT_MS = 30000, /* controllers reply much sooner, even without rows */
    SYNC_MS = 1000,
};

static struct catalog *catalog_of(const struct queue_feed *feed)
{
    return feed->controllers->options.view.catalog;
}

static uint64_t now_ms(const struct queue_feed *feed)
{
    return net_now_ms(feed->controllers->options.loop);
}

/* NULL: there is none to ask. */
static struct session *session_of(const struct queue_feed *feed)
{
    const struct controllers *c = feed->controllers;
    bool may_ask = !c->closing && route_version(c->options.view.route) != 0;
    return may_ask ? controllers_session(c) : NULL;
}

static const Weir__QueueRows *unpack(const struct session_reply *reply, struct arena *arena)
{
    return reply->status != STATUS_OK
               ? NULL
               : weir__queue_rows__unpack(IN_ARENA(arena), reply->body.size, reply->body.data);
}

/* ---- syncs ---- */

static void on_timer(struct net_timer *timer);

static void wake_at(struct queue_feed *feed, uint64_t at_ms)
{
    status_ignore(net_timer_start(feed->controllers->options.loop, &feed->timer, at_ms, on_timer),
                  "out of memory: the next reply to a poll goes on");
}

static void complete(struct list *syncs, bool is_current)
{
    while (!list_empty(syncs)) {
        struct catalog_sync *sync = CONTAINER_OF(list_pop(syncs), struct catalog_sync, node);
        sync->on_synced(sync, is_current);
    }
}

static void on_probe_reply(struct session_request *request, const struct session_reply *reply)
{
    struct queue_feed *feed = CONTAINER_OF(request, struct queue_feed, probe);
    AUTO(arena_release) struct arena arena = {0};
    const Weir__QueueRows *rows = unpack(reply, &arena);
    feed->is_probing = false;
    feed->has_newest = rows != NULL;
    feed->newest = rows == NULL ? 0 : rows->newest;
    on_timer(&feed->timer);
}

static void probe(struct queue_feed *feed)
{
    struct session *session = session_of(feed);
    Weir__GetQueues message = WEIR__GET_QUEUES__INIT;
    message.probe = true;
    list_move(&feed->probed, &feed->waiting);
    feed->deadline_ms = now_ms(feed) + SYNC_MS;
    feed->is_probing =
        session != NULL &&
        session_call(session, RPC_GET_QUEUES, (struct session_payload){.body = &message.base},
                     SYNC_MS, &feed->probe, on_probe_reply) == STATUS_OK;
    if (!feed->is_probing) {
        complete(&feed->probed, false);
    }
}

static void on_timer(struct net_timer *timer)
{
    struct queue_feed *feed = CONTAINER_OF(timer, struct queue_feed, timer);
    const struct catalog *catalog = catalog_of(feed);
    if (feed->is_probing) {
        return;
    }
    bool is_current =
        feed->has_newest && catalog_is_loaded(catalog) && catalog_version(catalog) >= feed->newest;
    if (!list_empty(&feed->probed) && feed->has_newest && !is_current &&
        now_ms(feed) < feed->deadline_ms) {
        wake_at(feed, feed->deadline_ms);
        return;
    }
    complete(&feed->probed, is_current);
    if (!list_empty(&feed->waiting)) {
        probe(feed);
    }
}

static void on_sync(struct catalog_source *source, struct catalog_sync *sync)
{
    struct queue_feed *feed = CONTAINER_OF(source, struct queue_feed, source);
    list_push(&feed->waiting, &sync->node);
    wake_at(feed, now_ms(feed));
}

/* ---- rows ---- */

static enum status apply(const struct queue_feed *feed, const Weir__QueueRows *rows)
{
    return cluster_view_write(&feed->controllers->options.writer,
                              (struct view_update){VIEW_QUEUES, .queues = rows});
}

static void on_poll_reply(struct session_request *request, const struct session_reply *reply)
{
    struct queue_feed *feed = CONTAINER_OF(request, struct queue_feed, poll);
    AUTO(arena_release) struct arena arena = {0};
    feed->is_polling = false;
    if (feed->controllers->closing || reply->status != STATUS_OK) {
        return; /* the next heartbeat polls again */
    }
    const Weir__QueueRows *rows = unpack(reply, &arena);
    enum status status = rows == NULL ? STATUS_INVALID : apply(feed, rows);
    if (status == STATUS_OK) {
        queue_feed_poll(feed);
        on_timer(&feed->timer);
    } else if (!feed->is_failing) {
        trace(TRACE_ERROR, "queues", "the rows of queues cannot be applied: %s",
              status_text(status));
    }
    feed->is_failing = status != STATUS_OK;
}

void queue_feed_poll(struct queue_feed *feed)
{
    struct session *session = session_of(feed);
    if (session != NULL && !feed->is_polling) {
        Weir__GetQueues message = WEIR__GET_QUEUES__INIT;
        catalog_position(catalog_of(feed), &message);
        message.wait = catalog_is_loaded(catalog_of(feed));
        feed->polled = session;
        feed->is_polling =
            session_call(session, RPC_GET_QUEUES, (struct session_payload){.body = &message.base},
                         POLL_TIMEOUT_MS, &feed->poll, on_poll_reply) == STATUS_OK;
    } else if (session != NULL && feed->polled != session) {
        feed->polled = session; /* cancelled once */
        session_cancel(&feed->poll);
    }
}

void queue_feed_open(struct queue_feed *feed, struct controllers *controllers)
{
    *feed = (struct queue_feed){.controllers = controllers, .source.on_sync = on_sync};
    list_init(&feed->waiting);
    list_init(&feed->probed);
    catalog_set_source(catalog_of(feed), &feed->source);
}

void queue_feed_close(struct queue_feed *feed)
{
    complete(&feed->probed, false);
    complete(&feed->waiting, false);
    net_timer_stop(feed->controllers->options.loop, &feed->timer);
}
