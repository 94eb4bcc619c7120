/* Our sessions with brokers: one for each group, opened when needed, dialled again when lost. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cluster/internal.h"

static void opened(struct session *session)
{
    struct broker_link *link = session_data(session);
    client_log_opened(session, &link->is_failing);
    link->open = true;
    link->trouble[0] = '\0';
    link->serial = ++link->cluster->next_serial;
    cluster_changed(link->cluster);
}

static void closed(struct session *session, const struct error *why)
{
    struct broker_link *link = session_data(session);
    (void)snprintf(link->trouble, sizeof(link->trouble), "%.159s",
                   why->text[0] != '\0' ? why->text : status_text(why->status));
    client_log_closed(session, "a broker", why, &link->is_failing);
    link->open = false;
    cluster_changed(link->cluster);
}

static void called(struct session *session, struct session_call *call)
{
    (void)session;
    session_reply_error(call, STATUS_UNSUPPORTED, NULL, "a client answers no calls");
}

/* Whoever was told BUSY looks again. */
static void writable(struct session *session)
{
    struct broker_link *link = session_data(session);
    cluster_changed(link->cluster);
}

static const struct session_handlers handlers = {.opened = opened,
                                                 .called = called,
                                                 .writable = writable,
                                                 .closed = closed};

static struct broker_link *find(struct cluster *cluster, uint32_t id, uint32_t disk_gen)
{
    LIST_FOR_EACH (node, &cluster->brokers) {
        struct broker_link *link = CONTAINER_OF(node, struct broker_link, node);
        if (link->id == id && link->disk_gen == disk_gen) {
            return link;
        }
    }
    return NULL;
}

const char *broker_trouble(const struct cluster *cluster, uint32_t id)
{
    LIST_FOR_EACH (node, &cluster->brokers) {
        const struct broker_link *link = CONTAINER_OF(node, struct broker_link, node);
        if (link->id == id && link->link != NULL && link->trouble[0] != '\0') {
            return link->trouble;
        }
    }
    return "";
}

static void open_link(struct broker_link *link)
{
    struct cluster *cluster = link->cluster;
    const struct route_broker *row = route_broker(cluster->metadata, link->id);
    if (row == NULL || row->port == 0 || link->link != NULL || cluster->closing) {
        return;
    }
    link->endpoint.port = row->port;
    memcpy(link->endpoint.host, row->host, sizeof(link->endpoint.host));
    struct session_options options = {.loop = cluster->loop,
                                      .tls = cluster->tls,
                                      .disk_gen = link->disk_gen,
                                      .handlers = &handlers,
                                      .data = link};
    link->link = net_link_open(&options, link->endpoint.host, link->endpoint.port, RPC_ROLE_BROKER,
                               link->id);
}

static struct session *session_of(struct cluster *cluster, uint32_t broker, uint32_t disk_gen,
                                  uint32_t *out_serial)
{
    struct broker_link *link = find(cluster, broker, disk_gen);
    if (link == NULL && broker != 0 && !cluster->closing) {
        link = calloc(1, sizeof(*link));
        if (link == NULL) {
            return NULL;
        }
        link->cluster = cluster;
        link->id = broker;
        link->disk_gen = disk_gen;
        list_push(&cluster->brokers, &link->node);
    }
    if (link == NULL) {
        return NULL;
    }
    open_link(link);
    if (!link->open || link->link == NULL) {
        return NULL;
    }
    struct session *session = net_link_session(link->link);
    if (session != NULL) {
        *out_serial = link->serial;
    }
    return session;
}

struct session *cluster_broker(struct cluster *cluster, uint32_t broker, uint32_t *out_serial)
{
    return session_of(cluster, broker, 0, out_serial);
}

static bool has_group(const struct route_broker *row, uint32_t disk_gen)
{
    return row != NULL && row->has_groups && disk_set_has(&row->disks, disk_gen);
}

struct session *cluster_replica(struct cluster *cluster, const struct route_shard *shard,
                                uint32_t broker, uint32_t *out_serial)
{
    uint32_t disk_gen = shard == NULL                    ? 0
                        : shard->leader_broker == broker ? shard->leader_disk_gen
                                                         : route_replica_on(shard, broker).disk_gen;
    bool is_known = has_group(route_broker(cluster->metadata, broker), disk_gen);
    return session_of(cluster, broker, is_known ? disk_gen : 0, out_serial);
}

void brokers_learn(struct cluster *cluster)
{
    LIST_FOR_EACH (node, &cluster->brokers) {
        struct broker_link *link = CONTAINER_OF(node, struct broker_link, node);
        const struct route_broker *row = route_broker(cluster->metadata, link->id);
        if (row == NULL || link->link == NULL) {
            continue;
        }
        if (row->port == 0 ||
            (link->disk_gen != 0 && !has_group(row, link->disk_gen))) { /* it was removed */
            net_link_close(link->link);
            link->link = NULL;
            continue;
        }
        if (row->port != link->endpoint.port || strcmp(row->host, link->endpoint.host) != 0) {
            link->endpoint.port = row->port;
            memcpy(link->endpoint.host, row->host, sizeof(link->endpoint.host));
            net_link_move(link->link, link->endpoint.host, link->endpoint.port);
        }
        if (row->alive && row->boot != link->boot) {
            net_link_hurry(link->link); /* it has just come back: no back-off */
        }
        link->boot = row->alive ? row->boot : 0;
    }
}

void brokers_close(struct cluster *cluster)
{
    LIST_FOR_EACH (node, &cluster->brokers) {
        struct broker_link *link = CONTAINER_OF(node, struct broker_link, node);
        if (link->link != NULL) {
            net_link_close(link->link);
            link->link = NULL;
        }
    }
}
