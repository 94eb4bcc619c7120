/* What libweir runs on: the clock, a host's event loop, and the metadata. A handle's loop, mailbox and
 * cluster all point to its host. */
#include <string.h>

#include "base/clock.h"
#include "base/random.h"
#include "tests/sim/lease/consumer/sim.h"

void host_init(struct host *host)
{
    *host = (struct host){
        .client = {.loop = (void *)host, .mailbox = (void *)host, .cluster = (void *)host}};
    list_init(&host->watchers);
    for (uint32_t i = 0; i < BROKERS; i++) {
        host->connection[i] = (struct connection){.host = host, .broker = i + 1};
        list_init(&host->connection[i].calls);
        list_init(&host->connection[i].frames);
    }
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): those of libc are reserved */
int clock_gettime(clockid_t which, struct timespec *out)
{
    (void)which;
    *out = clock_timespec((sim.w->now_ms + sim.thread_ms) * 1000);
    return 0;
}

void random_fill(void *out, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)out)[i] = (uint8_t)rng_next(&sim.w->rng);
    }
}

/* ---- the loop ---- */

uint64_t net_now_ms(const struct net_loop *loop)
{
    (void)loop;
    return sim.w->now_ms;
}

void handle_timer(struct weir_client *client, struct net_timer *timer, uint64_t at_ms,
                  void (*fire)(struct net_timer *timer))
{
    struct heap *timers = &CONTAINER_OF(client, struct host, client)->timers;
    CHECK(heap_room(timers, timers->count + 1));
    timer->fire = fire;
    heap_put(timers, &timer->at, max_u64(at_ms, sim.w->now_ms + 1));
}

void net_timer_stop(struct net_loop *loop, struct net_timer *timer)
{
    heap_remove(&((struct host *)(void *)loop)->timers, &timer->at);
}

void net_mailbox_send(struct net_mailbox *mailbox, struct net_mail *mail)
{
    struct host *host = (void *)mailbox;
    CHECK(host->posted_count < POSTED_MAX);
    host->posted[host->posted_count++] = (struct posted){mail, clock_steady_ms()};
}

void host_turn(struct host *host)
{
    for (uint32_t i = 0; i < BROKERS; i++) {
        connection_turn(&host->connection[i]);
    }
    controls_answer(host);
    if (host->has_news) {
        host->has_news = false;
        LIST_FOR_EACH_SAFE (node, &host->watchers) {
            struct cluster_watcher *watcher = CONTAINER_OF(node, struct cluster_watcher, node);
            watcher->changed(watcher);
        }
    }
    while (heap_next(&host->timers) <= sim.w->now_ms) {
        struct net_timer *timer = CONTAINER_OF(host->timers.items[1], struct net_timer, at);
        heap_remove(&host->timers, &timer->at);
        timer->fire(timer);
    }
    for (size_t i = 0; i < host->posted_count;) {
        struct posted posted = host->posted[i];
        if (posted.due_ms > sim.w->now_ms) {
            i++;
            continue;
        }
        memmove(&host->posted[i], &host->posted[i + 1],
                (--host->posted_count - i) * sizeof(posted));
        posted.mail->run(posted.mail);
    }
}

/* A handle on its caller's loop has no fetchers. */
/* NOLINTNEXTLINE(readability-non-const-parameter) */
struct fetch *fetch_start(struct weir_client *client, uint32_t *seat,
                          const struct fetch_request *request)
{
    (void)client, (void)seat, (void)request;
    return NULL;
}

void fetch_abandon(struct fetch *fetch)
{
    CHECK(fetch == NULL);
}

/* ---- metadata ---- */

void hosts_notify(void)
{
    for (size_t i = 0; i < HOSTS; i++) {
        sim.host[i].has_news = true;
    }
}

void cluster_watch(struct cluster *cluster, struct cluster_watcher *watcher)
{
    list_push(&((struct host *)(void *)cluster)->watchers, &watcher->node);
}

void cluster_doubt(struct cluster *cluster, uint32_t stream)
{
    (void)cluster, (void)stream;
}

bool cluster_is_closing(const struct cluster *cluster)
{
    (void)cluster;
    return false;
}

struct rng *cluster_rng(struct cluster *cluster)
{
    (void)cluster;
    return &sim.w->rng;
}

const struct route *cluster_metadata(const struct cluster *cluster)
{
    return (const void *)cluster;
}

uint64_t route_version(const struct route *route)
{
    (void)route;
    return sim.w->index;
}

const struct route_stream *route_stream(const struct route *route, uint32_t id)
{
    (void)route;
    return id >= 1 && id <= sim.stream_count ? &sim.stream[id - 1] : NULL;
}

const struct route_stream *route_stream_alive(const struct route *route, uint32_t id)
{
    return route_stream(route, id);
}

const struct route_broker *route_broker(const struct route *route, uint32_t id)
{
    (void)route;
    return id >= 1 ? &sim.broker[id - 1] : NULL;
}

void stream_find(struct weir_client *client, struct stream_find *find, const char *name,
                 uint32_t timeout_ms,
                 void (*done)(struct stream_find *find, uint32_t stream, const struct error *error))
{
    uint32_t id = (uint32_t)(name[1] - '0');
    find->deadline_ms = net_now_ms(client->loop) + timeout_ms;
    done(find, id,
         &(struct error){.status = id <= sim.stream_count ? STATUS_OK : STATUS_NOT_FOUND});
}
