/* Why a shard takes nothing, as far as a client can tell: for the sentence of who waited in vain. */
#include <stdio.h>
#include <string.h>

#include "client/cluster/internal.h"

enum { NAMES_BYTES = 80 };

static uint32_t add_away(const struct route *route, const struct route_shard *shard,
                         char names[NAMES_BYTES])
{
    uint32_t away = 0;
    for (uint32_t i = 0; i < shard->config.count; i++) {
        const struct route_broker *broker = route_broker(route, shard->config.broker[i]);
        if (broker == NULL || !broker->alive) {
            size_t size = strlen(names);
            (void)snprintf(names + size, NAMES_BYTES - size, "%sbroker-%u", away == 0 ? "" : ", ",
                           shard->config.broker[i]);
            away++;
        }
    }
    return away;
}

void cluster_why_not(struct cluster *cluster, uint32_t stream, uint32_t shard, uint32_t leader,
                     char out[CLUSTER_WHY_BYTES])
{
    const struct route *route = cluster->metadata;
    const struct route_shard *row = route_shard(route, (uint64_t)stream << 32 | shard);
    const struct route_broker *broker = route_broker(route, leader);
    const char *trouble = broker_trouble(cluster, leader);
    char away[NAMES_BYTES] = "";
    uint32_t count = row == NULL ? 0 : add_away(route, row, away);
    if (count > 0 && 2 * count > row->config.count) {
        (void)snprintf(out, CLUSTER_WHY_BYTES,
                       "shard %u has no majority of its replicas: start %s again", shard, away);
    } else if (broker != NULL && broker->alive && trouble[0] != '\0') {
        (void)snprintf(out, CLUSTER_WHY_BYTES,
                       "%s, which leads shard %u, cannot be reached: %.140s", broker->name, shard,
                       trouble);
    } else {
        (void)snprintf(out, CLUSTER_WHY_BYTES,
                       "shard %u had no leader in that time: weirctl health looks for the reason",
                       shard);
    }
}

bool cluster_why_no_controller(const struct cluster *cluster, char out[ERROR_TEXT_BYTES])
{
    char addresses[NAMES_BYTES] = "";
    for (size_t i = 0; i < cluster->peer_count; i++) {
        const struct controller_peer *peer = cluster->peers[i];
        size_t size = strlen(addresses);
        if (peer->open) {
            return false;
        }
        if (snprintf(addresses + size, NAMES_BYTES - size, "%s%s:%u", i == 0 ? "" : ", ",
                     peer->endpoint.host, peer->endpoint.port) >= (int)(NAMES_BYTES - size)) {
            (void)snprintf(addresses, NAMES_BYTES, "%zu addresses", cluster->peer_count);
            break;
        }
    }
    if (cluster->trouble.status != STATUS_UNAVAILABLE || cluster->trouble.text[0] == '\0') {
        return false;
    }
    if (strstr(cluster->trouble.text, "access keys cannot be checked") !=
        NULL) { /* it has answered */
        (void)snprintf(
            out, ERROR_TEXT_BYTES,
            "access keys cannot be checked at %s: the cluster is starting, or it is a standby, "
            "whose users go to the primary",
            addresses);
        return true;
    }
    (void)snprintf(out, ERROR_TEXT_BYTES,
                   "no controller answered at %s (%.70s): start them. Brokers serve Kinesis and "
                   "open producers, but consumers pause",
                   addresses, cluster->trouble.text);
    return true;
}
