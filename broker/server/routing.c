/* The router and the front of queues on a loop: what they need of the rest. */

#include "base/minmax.h"
#include "base/random.h"
#include "broker/server/server_internal.h"
#include "lib/process/memory.h"

/* During a move between two groups of a broker both have a replica. */
static struct replica_id replica_on(const struct server_loop *l, uint64_t shard, uint32_t broker)
{
    const struct route_shard *row = route_shard(l->view.route, shard);
    if (row == NULL) {
        return (struct replica_id){.broker = broker};
    }
    return row->leader_broker == broker ? route_leader(row) : route_replica_on(row, broker);
}

struct group *routing_group_of(const struct server_loop *l, uint64_t shard)
{
    return loop_find_group(l, replica_on(l, shard, l->server->config->id).disk_gen);
}

/* Groups with the same index share most shards, and so have a link already. */
static struct group *counterpart(const struct server_loop *l, struct replica_id replica)
{
    const struct route_broker *row = route_broker(l->view.route, replica.broker);
    for (uint32_t i = 0; row != NULL && i < row->disks.count; i++) {
        if (row->disks.gen[i] == replica.disk_gen) {
            return &l->server->groups[i % l->server->group_count];
        }
    }
    return l->server->groups;
}

const struct route_exit *routing_find_exit(void *context, uint64_t shard, uint32_t broker)
{
    const struct server_loop *l = context;
    const struct server *s = l->server;
    if (shard == 0 && broker == s->config->id) {
        return &l->exit;
    }
    const struct group *g = s->group_count == 1 ? s->groups : routing_group_of(l, shard);
    return &(g != NULL ? g : counterpart(l, replica_on(l, shard, broker)))->exit;
}

struct session *routing_link(void *context, uint64_t shard, uint32_t broker, enum rpc_method method)
{
    const struct group *g = context;
    return g->loop->closing ? NULL
                            : peers_link_for(g->peers, replica_on(g->loop, shard, broker), method);
}

bool routing_is_silent(void *context, uint32_t broker)
{
    const struct server_loop *l = context;
    return presence_is_silent(l->server->presence, broker);
}

bool routing_is_cut_off(void *context)
{
    const struct server_loop *l = context;
    const struct server *s = l->server;
    bool others = false;
    for (uint32_t i = 0; i < route_broker_count(l->view.route); i++) {
        const struct route_broker *broker = route_broker_at(l->view.route, i);
        if (broker->id == s->config->id || !broker->alive) {
            continue;
        }
        if (!presence_is_silent(s->presence, broker->id)) {
            return false;
        }
        others = true;
    }
    return others;
}

static void serve_for_broker(void *context, struct session_call *call)
{
    gather_call(context, call, true);
}

static const Weir__QueueRow *find_row(void *context, uint64_t queue)
{
    const struct server_loop *l = context;
    return catalog_get(l->view.catalog, queue);
}

static struct session *find_controller(void *context)
{
    return uplink_controller(context);
}

static void on_row_changed(struct catalog_listener *listener, const Weir__QueueRow *before,
                           const Weir__QueueRow *after)
{
    (void)after;
    if (before != NULL) {
        front_on_row_changed(CONTAINER_OF(listener, struct server_loop, front_rows)->front,
                             before->id);
    }
}

enum status routing_open(struct server_loop *l, struct error *error)
{
    l->exit = (struct route_exit){.loop = l->net, .serve = serve_for_broker, .context = l};
    router_init(&l->router, &(struct router_options){.loop = l->net,
                                                     .route = l->view.route,
                                                     .broker = l->server->config->id,
                                                     .find_exit = routing_find_exit,
                                                     .cut_off = routing_is_cut_off,
                                                     .is_silent = routing_is_silent,
                                                     .context = l});
    enum { MEMORY_PER_POLL = 80 * 1024 }; /* with its connection it takes up to a quarter of that */
    uint64_t polls =
        process_memory_bytes("") / MEMORY_PER_POLL / server_config_loops(l->server->config);
    struct front_options options = {.polls_max = (uint32_t)min_u64(polls, FRONT_WAITERS_MAX),
                                    .router = &l->router,
                                    .meter = l->meter,
                                    .find_row = find_row,
                                    .history = l->history,
                                    .quotas = l->quotas,
                                    .controller_session = find_controller,
                                    .context = l};
    random_fill(&options.seed, sizeof(options.seed));
    l->front = front_new(&options);
    l->relays = relays_new(&l->router, l->view.catalog, l->front);
    if (l->relays == NULL || l->front == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    l->front_rows.on_change = on_row_changed;
    catalog_listen(l->view.catalog, &l->front_rows);
    l->queue_calls =
        (struct queue_calls){.catalog = l->view.catalog, .front = l->front, .judge = &l->judge};
    return STATUS_OK;
}
