/* Kafka's protocol within the broker: what it needs of the rest, and where it listens. */
#include <stdio.h>

#include "base/dev_cluster.h"
#include "base/trace.h"
#include "broker/server/server_internal.h"
#include "proto/route/kafka.h"

#define PART(ID, folder) extern const struct kafka_part kafka_##folder##_part;
#include "broker/kafka/parts.def"
#undef PART

/* An endpoint has the certificate of the AWS APIs' endpoint with its ID. */
static struct net_tls *certificate_of(const struct server *s, const struct kafka_address *address)
{
    const struct entrances *e = &s->entrances;
    for (uint32_t i = 0; address->door != NULL && i < e->kinesis.count; i++) {
        if (e->tls[i] != NULL && strcmp(e->kinesis.door[i].id, address->door->id) == 0) {
            return e->tls[i];
        }
    }
    return address->has_tls ? s->public_tls : NULL;
}

enum status kafka_ports_open(struct server_loop *l, struct error *error)
{
    const struct server *s = l->server;
    const struct kafka_addresses *addresses = &s->entrances.kafka;
    struct kafka_options options = {
        .parts =
            {
#define PART(ID, folder) [KAFKA_PART_##ID] = &kafka_##folder##_part,
#include "broker/kafka/parts.def"
#undef PART
            },
        .gateway = l->gateway,
        .keys = l->view.keys,
        .listener_count = addresses->count,
        .doors = &addresses->doors,
        .idle_ms = s->config->kafka_idle_ms,
        .is_dev = is_dev_cluster(net_tls_identity(s->tls)->cluster),
        .creates_topics = s->config->kafka_auto_create,
        .default_partitions = s->config->kafka_default_partitions,
    };
    for (uint32_t i = 0; i < addresses->count; i++) {
        const struct kafka_address *at = &addresses->of[i];
        options.listeners[i] = (struct kafka_listener){.name = at->name,
                                                       .advertised = &at->advertised,
                                                       .tls = certificate_of(s, at),
                                                       .door = at->door};
    }
    return addresses->count == 0 ? STATUS_OK : kafka_open(&options, &l->kafka, error);
}

static void on_kafka_connection(void *context, uint32_t index, int fd)
{
    const struct kafka_port *at = context;
    kafka_adopt(at->server->loops[index].kafka, (uint32_t)(at - at->server->kafka_ports), fd);
}

enum status kafka_ports_listen(struct server *s, struct error *error)
{
    const struct kafka_addresses *addresses = &s->entrances.kafka;
    enum status status = STATUS_OK;
    for (uint32_t i = 0; status == STATUS_OK && i < addresses->count; i++) {
        const struct address *listening = &addresses->of[i].listening;
        struct kafka_port *at = &s->kafka_ports[i];
        at->server = s;
        status = net_port_open(s->pool, listening->host, listening->port, on_kafka_connection, at,
                               &at->port, error);
        if (status == STATUS_OK && !addresses->of[i].has_tls) {
            trace(TRACE_WARNING, "server", "Kafka's protocol is served in the clear on port %u",
                  listening->port);
        }
    }
    if (status == STATUS_OK && addresses->count > 0) {
        trace(TRACE_INFO, "server", "Kafka's clients are told to connect to %s", addresses->text);
    }
    return status;
}

void kafka_ports_stop_listening(struct server *s)
{
    for (uint32_t i = 0; i < KAFKA_LISTENERS_MAX; i++) {
        net_port_close(s->kafka_ports[i].port);
        s->kafka_ports[i].port = NULL;
    }
}

void kafka_ports_write_metrics(const struct server *s, struct metrics *m)
{
    const struct kafka_addresses *addresses = &s->entrances.kafka;
    const struct route *route = s->control->view.route;
    uint32_t topics = 0;
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        topics += route_topic(route_stream_at(route, i)) != NULL;
    }
    metrics_one(m, "weir_kafka_topics", METRIC_GAUGE,
                "Streams of the cluster that are Kafka topics.", topics);
    metrics_family(m, "weir_kafka_listener", METRIC_GAUGE,
                   "1 for each listener of Kafka's protocol, with its advertised address.");
    for (const struct kafka_address *at = addresses->of; at < addresses->of + addresses->count;
         at++) {
        char address[HOST_BYTES + 8];
        (void)snprintf(address, sizeof(address), "%s:%u", at->advertised.host, at->advertised.port);
        metrics_put(m, 1, "listener", at->name, "address", address, NULL);
    }
}
