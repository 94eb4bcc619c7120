#include "broker/server/entrances.h"

#include <limits.h>
#include <string.h>

#include "broker/server/server.h"
#include "proto/net/stream.h"

/* ---- configuration ---- */

static enum status named(enum status status, const char *key, const struct error *why,
                         struct error *error)
{
    return status == STATUS_OK ? status : error_set(error, status, "%s: %s", key, why->text);
}

enum status entrances_read(struct entrances *e, const struct server_config *c,
                           const char *advertised_host, struct error *error)
{
    struct error why;
    enum status status = named(doors_parse(c->kinesis_endpoints, true, &e->kinesis, &why),
                               "kinesis-endpoints", &why, error);
    if (status == STATUS_OK) {
        status = named(doors_parse_files(c->kinesis_endpoint_certs, &e->kinesis, &why),
                       "kinesis-endpoint-certs", &why, error);
    }
    if (status == STATUS_OK) {
        status =
            named(doors_parse(c->endpoints, false, &e->native, &why), "endpoints", &why, error);
    }
    if (status == STATUS_OK) {
        status = named(networks_parse(c->proxy_protocol_from, &e->relays, &why),
                       "proxy-protocol-from", &why, error);
    }
    const struct kafka_address_keys keys = {
        .listen_host = c->kafka_listen_host[0] == '\0' ? c->listen_host : c->kafka_listen_host,
        .advertised = c->kafka_advertised,
        .endpoints = c->kafka_endpoints,
        .listen_port = c->kafka_listen_port,
        .cleartext_port = c->kafka_cleartext_port,
        .default_host = advertised_host};
    return status == STATUS_OK ? kafka_addresses_read(&keys, &e->kafka, error) : status;
}

/* ---- opening ---- */

NODISCARD static enum status open_certificate(struct entrances *e, uint32_t i, struct error *error)
{
    struct bytes file = e->kinesis.file[i];
    char path[PATH_MAX];
    if (file.size == 0) {
        return STATUS_OK;
    }
    if (file.size >= sizeof(path)) {
        return error_set(error, STATUS_INVALID, "kinesis-endpoint-certs: a path is too long");
    }
    memcpy(path, file.data, file.size);
    path[file.size] = '\0';
    return net_tls_open_public(path, path, &e->tls[i], error);
}

enum status entrances_open(struct entrances *e, struct error *error)
{
    enum status status = STATUS_OK;
    for (uint32_t i = 0; status == STATUS_OK && i < e->kinesis.count; i++) {
        status = open_certificate(e, i, error);
    }
    return status;
}

void entrances_close(struct entrances *e)
{
    for (uint32_t i = 0; i < DOORS_MAX; i++) {
        if (e->tls[i] != NULL) {
            net_tls_close(e->tls[i]);
        }
    }
}

/* ---- metrics ---- */

enum { COUNTED_MAX = 64 }; /* load balancers may know more of them than are configured */

struct counted {
    const struct doors *native;
    struct {
        struct door door;
        uint32_t connections;
    } of[COUNTED_MAX];
    uint32_t count;
};

static void count(struct counted *all, const struct door *door, uint32_t connections)
{
    uint32_t i = 0;
    while (i < all->count && strcmp(all->of[i].door.id, door->id) != 0) {
        i++;
    }
    if (i == all->count && i < COUNTED_MAX) {
        all->of[all->count++].door = *door;
    }
    if (i < COUNTED_MAX) {
        all->of[i].connections += connections;
    }
}

static void count_client(const struct door *door, void *context)
{
    if (door != NULL) {
        count(context, door, 1);
    }
}

static void count_session(struct session *session, void *context)
{
    struct counted *all = context;
    count_client(session_door(session, all->native), all);
}

static void count_configured(struct counted *all, const struct doors *doors)
{
    for (uint32_t i = 0; i < doors->count; i++) {
        count(all, &doors->door[i], 0);
    }
}

void entrances_metrics(const struct entrances *e, const struct gateway *gateway,
                       struct kafka *kafka, struct net_listener *listener, struct metrics *m)
{
    struct counted all = {.native = &e->native};
    count_configured(&all, &e->kinesis);
    count_configured(&all, &e->native);
    count_configured(&all, &e->kafka.doors);
    gateway_each_door(gateway, count_client, &all);
    if (kafka != NULL) {
        kafka_each_door(kafka, count_client, &all);
    }
    if (e->native.count > 0) {
        net_listener_each(listener, count_session, &all);
    }
    metrics_family(m, "weir_endpoint_connections", METRIC_GAUGE,
                   "Open connections per VPC endpoint.");
    for (uint32_t i = 0; i < all.count; i++) {
        metrics_put(m, all.of[i].connections, "endpoint", all.of[i].door.id, "network",
                    all.of[i].door.network, NULL);
    }
}
