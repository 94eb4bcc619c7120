/* The watch: one controller sends the metadata and every change of it. */
#include <string.h>

#include "base/backoff.h"
#include "client/cluster/internal.h"

static void step(struct metadata_watch *watch);

static void on_retry(struct net_timer *timer)
{
    step(CONTAINER_OF(timer, struct metadata_watch, retry));
}

static void next_controller(struct metadata_watch *watch)
{
    struct cluster *cluster = watch->cluster;
    list_remove(&watch->waiter.node); /* else the one before would wake it to ask the next */
    watch->peer = controller_next(cluster, watch->peer);
    uint32_t rounds = watch->failures++ / (uint32_t)cluster->peer_count;
    uint64_t ms =
        backoff_jittered_ms(&cluster->rng, CALL_BACKOFF_MIN_MS, WATCH_BACKOFF_MAX_MS, rounds);
    /* Without memory for a timer the watch stays down; calls that doubt start it again. */
    status_ignore(
        net_timer_start(cluster->loop, &watch->retry, net_now_ms(cluster->loop) + ms, on_retry),
        "see above");
}

static void on_patience(struct net_timer *timer)
{
    next_controller(CONTAINER_OF(timer, struct metadata_watch, retry));
}

/* A controller that lags would take us back in time, and streams would seem deleted. After a power
 * cut all of them lag until one is elected and the log is applied. So we believe an older image only
 * when none has had more for a while, and from no follower if the active one can be reached. */
static bool is_behind(struct cluster *cluster, const Weir__MetadataUpdate *update)
{
    enum { CATCH_UP_MS = 2000 };
    const struct route *known = cluster->metadata;
    struct metadata_watch *watch = &cluster->watch;
    bool is_older = update->full && !cluster->site.has_moved &&
                    update->version < route_version(known) &&
                    update->cluster.len == CLUSTER_ID_BYTES &&
                    memcmp(update->cluster.data, route_cluster(known), CLUSTER_ID_BYTES) == 0;
    if (!is_older || update->active_controller == 0) {
        return is_older;
    }
    size_t active = controller_of_id(cluster, update->active_controller);
    if (active != watch->peer && active < cluster->peer_count && cluster->peers[active]->open) {
        return true;
    }
    uint64_t now_ms = net_now_ms(cluster->loop);
    if (watch->catch_up_until_ms == 0) {
        watch->catch_up_until_ms = now_ms + CATCH_UP_MS;
        watch->failures = 0; /* failed dials say nothing about what the others have */
    }
    return now_ms < watch->catch_up_until_ms || watch->failures < 3 * cluster->peer_count;
}

/* False: another controller is to be asked for an image. */
static bool take(struct cluster *cluster, struct bytes body)
{
    Weir__MetadataUpdate *update = weir__metadata_update__unpack(NULL, body.size, body.data);
    if (update == NULL) {
        return false;
    }
    bool taken = false;
    if (!is_behind(cluster, update)) {
        struct error why;
        taken = route_apply(cluster->metadata, update, &why) == STATUS_OK;
        route_recalled_forget(cluster->metadata); /* where replicas are, brokers know */
    }
    weir__metadata_update__free_unpacked(update, NULL);
    if (taken) {
        cluster->watch.failures = 0;
        cluster->watch.catch_up_until_ms = 0;
        cluster->rejection.status = STATUS_OK;
        controllers_learn(cluster);
        sites_learn(cluster);
        brokers_learn(cluster);
        cluster_changed(cluster);
    }
    return taken;
}

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct metadata_watch *watch = CONTAINER_OF(request, struct metadata_watch, request);
    struct cluster *cluster = watch->cluster;
    watch->asking = reply->status == STATUS_OK && reply->more;
    if (cluster->closing) {
        return;
    }
    if (reply->status == STATUS_OK) {
        bool taken = take(cluster, reply->body);
        watch->wants_image |= !taken;
        if (!taken && watch->asking) {
            session_cancel(request); /* its last reply goes on to the next controller */
        }
    }
    if (watch->asking) {
        return;
    }
    cluster_note_error(cluster, &reply->error);
    uint32_t id = reply->hint != NULL ? cluster_node_id(reply->hint, "controller") : 0;
    size_t hinted = controller_of_id(cluster, id);
    if (hinted < cluster->peer_count && hinted != watch->peer) {
        watch->peer = (hinted + cluster->peer_count - 1) % cluster->peer_count; /* it is next */
    }
    next_controller(watch);
}

static void ask(struct metadata_watch *watch)
{
    struct cluster *cluster = watch->cluster;
    Weir__Watch body = WEIR__WATCH__INIT;
    body.from_version = watch->wants_image ? 0 : route_version(cluster->metadata);
    struct session_payload payload = {.body = &body.base};
    if (session_call(cluster->peers[watch->peer]->session, RPC_WATCH, payload, 0, &watch->request,
                     on_reply) == STATUS_OK) {
        watch->asking = true;
        watch->wants_image = false;
    } else {
        next_controller(watch);
    }
}

static void on_ready(struct peer_waiter *waiter, bool open)
{
    struct metadata_watch *watch = CONTAINER_OF(waiter, struct metadata_watch, waiter);
    net_timer_stop(watch->cluster->loop, &watch->retry);
    if (watch->cluster->closing) {
        return;
    }
    if (open) {
        ask(watch);
    } else {
        next_controller(watch);
    }
}

static void step(struct metadata_watch *watch)
{
    struct cluster *cluster = watch->cluster;
    if (cluster->closing || watch->asking) {
        return;
    }
    if (controller_want(cluster->peers[watch->peer], &watch->waiter)) {
        ask(watch);
        return;
    }
    status_ignore(net_timer_start(cluster->loop, &watch->retry,
                                  net_now_ms(cluster->loop) + DIAL_PATIENCE_MS, on_patience),
                  "as in next_controller()");
}

void watch_open(struct cluster *cluster)
{
    struct metadata_watch *watch = &cluster->watch;
    watch->cluster = cluster;
    watch->waiter.ready = on_ready;
    list_init(&watch->waiter.node);
    watch->peer = rng_below(&cluster->rng, cluster->peer_count);
    /* Fails only out of memory; cluster_doubt() starts it again. */
    status_ignore(
        net_timer_start(cluster->loop, &watch->retry, net_now_ms(cluster->loop), on_retry),
        "see above");
}

void watch_close(struct cluster *cluster)
{
    struct metadata_watch *watch = &cluster->watch;
    net_timer_stop(cluster->loop, &watch->retry);
    net_timer_stop(cluster->loop, &cluster->behind);
    list_remove(&watch->waiter.node);
    if (watch->asking) {
        session_cancel(&watch->request);
    }
}

void watch_elsewhere(struct cluster *cluster)
{
    struct metadata_watch *watch = &cluster->watch;
    if (watch->asking) {
        session_cancel(&watch->request); /* its reply goes to the next one */
    } else if (!net_timer_is_set(&watch->retry)) {
        next_controller(watch);
    }
}

/* ---- doubt ---- */

static void still_behind(struct net_timer *timer)
{
    struct cluster *cluster = CONTAINER_OF(timer, struct cluster, behind);
    if (route_version(cluster->metadata) < cluster->ahead_version) {
        watch_elsewhere(cluster);
    }
}

void cluster_heard(struct cluster *cluster, uint64_t version)
{
    bool is_waiting = net_timer_is_set(&cluster->behind);
    if (cluster->closing || version <= route_version(cluster->metadata) ||
        (is_waiting && version <= cluster->ahead_version)) {
        return;
    }
    cluster->ahead_version = version;
    if (!is_waiting) {
        status_ignore(net_timer_start(cluster->loop, &cluster->behind,
                                      net_now_ms(cluster->loop) + BEHIND_PATIENCE_MS, still_behind),
                      "whoever hears of it next looks again");
    }
}

static void on_doubt(struct cluster_call *call, const struct cluster_reply *reply)
{
    struct cluster *cluster = CONTAINER_OF(call, struct cluster, doubt);
    cluster->doubting = false;
    if (reply->status != STATUS_OK || cluster->closing) {
        return;
    }
    Weir__MetadataUpdate *update =
        weir__metadata_update__unpack(NULL, reply->body.size, reply->body.data);
    if (update == NULL) {
        return;
    }
    if (route_apply_leaders(cluster->metadata, update)) {
        cluster_changed(cluster);
    }
    cluster_heard(cluster, update->version);
    weir__metadata_update__free_unpacked(update, NULL);
}

void cluster_doubt(struct cluster *cluster, uint32_t stream)
{
    uint64_t now = net_now_ms(cluster->loop);
    const struct route_stream *row = route_stream(cluster->metadata, stream);
    if (cluster->doubting || cluster->closing || now < cluster->next_doubt_ms) {
        return;
    }
    cluster->next_doubt_ms = now + DOUBT_EVERY_MS;
    if (!cluster->watch.asking) {
        watch_elsewhere(cluster); /* unless it is on its way to do so */
    }
    if (row == NULL) {
        return;
    }
    memcpy(cluster->doubt_stream, row->name, sizeof(cluster->doubt_stream));
    weir__get_metadata__init(&cluster->doubt_body);
    cluster->doubt_body.stream = cluster->doubt_stream;
    cluster->doubt_body.stale_ok = true;
    cluster->doubting =
        cluster_call(cluster, &cluster->doubt, RPC_GET_METADATA, &cluster->doubt_body.base, false,
                     DOUBT_TIMEOUT_MS, on_doubt) == STATUS_OK;
    /* What the watched one knew, it would have told. */
    cluster->doubt_peer = controller_next(cluster, cluster->doubt_peer);
    if (cluster->doubt_peer == cluster->watch.peer) {
        cluster->doubt_peer = controller_next(cluster, cluster->doubt_peer);
    }
    cluster->doubt.anybody = true;
    cluster->doubt.peer = cluster->doubt_peer;
}
