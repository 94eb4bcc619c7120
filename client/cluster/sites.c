/* Which site a client uses, when its bootstrap list names the primary and its standby.
 *
 * Both have the same certificates and the same controller IDs. Only the founding of their metadata tells
 * them apart. A client keeps to one site, and moves when it meets a later primary. A site that is not
 * the primary is *secondary*. A client uses that only if it finds no other, as weirctl must. */
#include "client/cluster/internal.h"
#include "proto/schema/site_rules.h"

enum {
    SITES_PATIENCE_MS = 1500, /* a new client looks so long for a primary */
    SITES_SEARCH_MS = 250,
};

/* ---- searching ---- */

/* False: all addresses are of our own site. */
static bool sites_dial_others(struct cluster *cluster)
{
    bool has_others = false;
    for (size_t i = 0; i < cluster->peer_count; i++) {
        if (cluster->peers[i]->site != PEER_OURS) {
            has_others = true;
            controller_dial(cluster->peers[i]);
        }
    }
    return has_others;
}

static void sites_search(struct net_timer *timer)
{
    struct cluster *cluster = CONTAINER_OF(timer, struct cluster, site.search);
    if (!cluster->closing && cluster->site.is_secondary && sites_dial_others(cluster)) {
        status_ignore(net_timer_start(cluster->loop, timer,
                                      net_now_ms(cluster->loop) + SITES_SEARCH_MS, sites_search),
                      "calls that fail also try the other addresses");
    }
}

void sites_learn(struct cluster *cluster)
{
    const Weir__ClusterSettings *settings = route_settings(cluster->metadata);
    const struct origin origin = origin_from_message(settings->origin);
    if (cluster->guard != NULL) {
        return;
    }
    if (cluster->site.has_moved) { /* the old site's brokers have the same IDs, and still answer */
        cluster->site.has_moved = false;
        brokers_close(cluster);
    }
    cluster->site.origin = origin;
    cluster->site.is_secondary = site_is_secondary(settings);
    if (cluster->site.is_secondary && !net_timer_is_set(&cluster->site.search)) {
        sites_search(&cluster->site.search);
    }
}

void sites_close(struct cluster *cluster)
{
    net_timer_stop(cluster->loop, &cluster->site.search);
}

/* ---- choosing ---- */

/* After a planned switch, consumers keep their leases, since the logs and the metadata go on. */
static void sites_move(struct controller_peer *to, uint64_t process)
{
    struct cluster *cluster = to->cluster;
    bool has_metadata = route_version(cluster->metadata) != 0;
    if (has_metadata && !site_was_handed_over(route_settings(cluster->metadata))) {
        cluster->restarts++;
        cluster->controller_restarts++;
    }
    to->process = process; /* restarts.c need not count it */
    cluster->active_hint = 0;
    cluster->site.has_moved = cluster->watch.wants_image = true;
    for (size_t i = 0; i < cluster->peer_count; i++) {
        struct controller_peer *peer = cluster->peers[i];
        peer->id = 0;
        peer->site = peer->site == PEER_OURS ? PEER_OTHER : PEER_UNKNOWN;
        if (peer->open) {
            session_close(peer->session, STATUS_CLOSING, "another site is the primary now");
        }
    }
}

static bool sites_know_another(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->peer_count; i++) {
        if (cluster->peers[i]->site == PEER_OTHER) {
            return true;
        }
    }
    return false;
}

/* Of a new client, which has met a secondary site: whether no address is left that may be a primary. */
static bool sites_has_searched(struct controller_peer *met)
{
    struct cluster *cluster = met->cluster;
    uint64_t now_ms = net_now_ms(cluster->loop);
    bool is_open = false;
    met->is_tried = true;
    for (size_t i = 0; i < cluster->peer_count; i++) {
        if (!cluster->peers[i]->is_tried) {
            is_open = true;
            controller_dial(cluster->peers[i]);
        }
    }
    if (cluster->site.patient_until_ms == 0) {
        cluster->site.patient_until_ms = now_ms + SITES_PATIENCE_MS;
    }
    return !is_open || now_ms >= cluster->site.patient_until_ms;
}

/* A controller with another founding than ours. False: it is not to be used. */
static bool sites_admit_foreign(struct controller_peer *peer, const struct session *session)
{
    struct cluster *cluster = peer->cluster;
    const Weir__Standing *standing = session_standing(session);
    const uint64_t theirs = origin_from_message(standing->origin).restore;
    if (peer->site == PEER_OURS) { /* it was restored in place, or has become an empty standby */
        return !standing->is_secondary ||
               (cluster->site.is_secondary && !sites_know_another(cluster));
    }
    if (standing->is_secondary ||
        (!cluster->site.is_secondary && theirs < cluster->site.origin.restore)) {
        peer->site = PEER_OTHER;
        return false;
    }
    if (cluster->site.is_secondary || theirs > cluster->site.origin.restore) {
        sites_move(peer, session_peer(session)->process);
    }
    return true;
}

bool sites_admit(struct controller_peer *peer, const struct session *session)
{
    struct cluster *cluster = peer->cluster;
    const Weir__Standing *standing = session_standing(session);
    if (cluster->guard != NULL || standing == NULL) {
        return true;
    }
    const struct origin theirs = origin_from_message(standing->origin);
    const uint64_t ours = cluster->site.origin.founding;
    if (standing->is_secondary && theirs.restore == ORIGIN_RESTORING) {
        return false; /* it is taking over, and still has the founding of the primary */
    }
    if (theirs.founding == 0 || theirs.restore == ORIGIN_RESTORING) {
        return true;
    }
    if (ours == 0 ? standing->is_secondary && !sites_has_searched(peer)
                  : ours != theirs.founding && !sites_admit_foreign(peer, session)) {
        return false;
    }
    peer->site = PEER_OURS;
    if (ours != theirs.founding) {
        cluster->site.origin = theirs;
        cluster->site.is_secondary = standing->is_secondary;
    }
    return true;
}
