/* The first metadata from a broker, if no controller gives them soon. They cannot change while no
 * controller is up, and the watch replaces them when one is. */
#include <stdlib.h>

#include "client/cluster/internal.h"

enum { FIRST_MS = 250, AGAIN_MS = 1000, REPLY_MS = 5000 };

struct seed {
    struct cluster *cluster;
    struct endpoint endpoint;
    struct session *session;
    struct session_request request;
};

struct fallback {
    struct net_timer timer;
    size_t count;
    struct seed seeds[];
};

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct seed *seed = CONTAINER_OF(request, struct seed, request);
    struct cluster *cluster = seed->cluster;
    struct error error;
    Weir__MetadataUpdate *image =
        reply->status == STATUS_OK && route_version(cluster->metadata) == 0
            ? weir__metadata_update__unpack(NULL, reply->attachment.size, reply->attachment.data)
            : NULL;
    if (image != NULL && route_apply(cluster->metadata, image, &error) == STATUS_OK) {
        cluster->watch.wants_image = true;
        cluster->rejection.status = STATUS_OK;
        cluster_changed(cluster);
    }
    weir__metadata_update__free_unpacked(image, NULL);
    session_close(seed->session, STATUS_CLOSING, "answered");
}

static void on_opened(struct session *session)
{
    struct seed *seed = session_data(session);
    enum status status = session_call(session, RPC_BROKER_METADATA, (struct session_payload){0},
                                      REPLY_MS, &seed->request, on_reply);
    if (status != STATUS_OK) {
        session_close(session, status, "it cannot be asked");
    }
}

static void on_closed(struct session *session, const struct error *why)
{
    struct seed *seed = session_data(session);
    seed->session = NULL;
    if (route_version(seed->cluster->metadata) == 0) {
        cluster_note_error(seed->cluster, why);
    }
}

static void on_timer(struct net_timer *timer)
{
    static const struct session_handlers handlers = {.opened = on_opened, .closed = on_closed};
    struct fallback *fallback = CONTAINER_OF(timer, struct fallback, timer);
    struct cluster *cluster = fallback->seeds[0].cluster;
    if (route_version(cluster->metadata) != 0) {
        return;
    }
    for (size_t i = 0; i < fallback->count; i++) {
        struct seed *seed = &fallback->seeds[i];
        const struct session_options options = {
            .loop = cluster->loop, .tls = cluster->tls, .handlers = &handlers, .data = seed};
        if (seed->session == NULL) {
            seed->session = session_dial(&options, seed->endpoint.host, seed->endpoint.port,
                                         RPC_ROLE_BROKER, 0);
        }
    }
    status_ignore(
        net_timer_start(cluster->loop, timer, net_now_ms(cluster->loop) + AGAIN_MS, on_timer),
        "a timer that has just fired has its room");
}

bool fallback_open(struct cluster *cluster, const struct endpoint *brokers, size_t count)
{
    struct fallback *fallback =
        count == 0 ? NULL : calloc(1, sizeof(*fallback) + count * sizeof(struct seed));
    if (fallback == NULL) {
        return count == 0;
    }
    cluster->fallback = fallback;
    for (; fallback->count < count; fallback->count++) {
        fallback->seeds[fallback->count] =
            (struct seed){.cluster = cluster, .endpoint = brokers[fallback->count]};
    }
    return net_timer_start(cluster->loop, &fallback->timer, net_now_ms(cluster->loop) + FIRST_MS,
                           on_timer) == STATUS_OK;
}

void fallback_close(struct cluster *cluster)
{
    struct fallback *fallback = cluster->fallback;
    if (fallback == NULL) {
        return;
    }
    net_timer_stop(cluster->loop, &fallback->timer);
    for (size_t i = 0; i < fallback->count; i++) {
        if (fallback->seeds[i].session != NULL) {
            session_close(fallback->seeds[i].session, STATUS_CLOSING, "the client is closing");
        }
    }
}
