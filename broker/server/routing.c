/* The router and the front of queues within the broker: what they need of the rest. */
#include <sys/random.h>

#include "broker/server/server_internal.h"

struct session *server_broker_session(void *context, uint32_t broker)
{
    const struct server *s = context;
    return peers_link(s->peers, (struct replica_id){.broker = broker});
}

bool server_is_cut_off(void *context)
{
    const struct server *s = context;
    bool others = false;
    for (uint32_t i = 0; i < route_broker_count(s->route); i++) {
        const struct route_broker *broker = route_broker_at(s->route, i);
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

static void serve_locally(void *context, struct session_call *call)
{
    server_serve(context, call);
}

static const Weir__QueueRow *find_row(void *context, uint64_t queue)
{
    return catalog_get(context, queue);
}

static void on_row_changed(struct catalog_listener *listener, const Weir__QueueRow *before,
                           const Weir__QueueRow *after)
{
    (void)after;
    if (before != NULL) {
        front_on_row_changed(CONTAINER_OF(listener, struct server, front_rows)->front, before->id);
    }
}

enum status server_open_routing(struct server *s, struct error *error)
{
    router_init(&s->router, &(struct router_options){.loop = s->loop,
                                                     .route = s->route,
                                                     .broker = s->config->id,
                                                     .broker_session = server_broker_session,
                                                     .cut_off = server_is_cut_off,
                                                     .serve = serve_locally,
                                                     .context = s});
    s->catalog = catalog_new();
    struct front_options options = {
        .router = &s->router, .find_row = find_row, .context = s->catalog};
    if (getrandom(&options.seed, sizeof(options.seed), 0) != sizeof(options.seed)) {
        return error_set(error, STATUS_IO, "the system gives no random bytes");
    }
    s->front = front_new(&options);
    if (s->catalog == NULL || s->front == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    s->front_rows.on_change = on_row_changed;
    catalog_listen(s->catalog, &s->front_rows);
    s->queue_calls =
        (struct queue_calls){.catalog = s->catalog, .front = s->front, .judge = &s->judge};
    return STATUS_OK;
}
