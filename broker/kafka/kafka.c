/* The life of one loop's listeners: opens the parts, and passes events on. */
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "broker/gateway/service.h"
#include "broker/kafka/private.h"
#include "proto/schema/site_rules.h"

/* ---- opening ---- */

NODISCARD static enum status open_next_part(struct kafka_server *s, struct error *error)
{
    const struct kafka_part *part = s->public.options.parts[s->opened_parts++];
    for (uint32_t api = 0; api < KAFKA_APIS; api++) {
        if (part->handlers[api].handle != NULL) {
            CHECK(s->handlers[api].handle == NULL);
            s->handlers[api] = part->handlers[api];
        }
    }
    return part->open == NULL ? STATUS_OK : part->open(&s->public, error);
}

NODISCARD static enum status open_entry(struct kafka_server *s, uint32_t i, struct error *error)
{
    const struct kafka *k = &s->public;
    struct entry *entry = &s->entries[i];
    *entry = (struct entry){.server = s, .listener = &k->options.listeners[i]};
    const struct stream_options options = {.loop = k->broker->loop,
                                           .tls = entry->listener->tls,
                                           .handlers = &kafka_stream_handlers,
                                           .listener_data = entry,
                                           .door = entry->listener->door,
                                           .relays = k->broker->relays,
                                           .doors = k->options.doors};
    return stream_listen(&options, NULL, 0, &entry->sockets, error);
}

enum status kafka_open(const struct kafka_options *options, struct kafka **out, struct error *error)
{
    CHECK(options->listener_count <= KAFKA_LISTENERS_MAX && options->idle_ms > 0);
    struct kafka_server *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct kafka *k = &s->public;
    k->options = *options;
    k->broker = gateway_options(options->gateway);
    router_init(&k->router, &(struct router_options){.loop = k->broker->loop,
                                                     .route = k->broker->route,
                                                     .broker = k->broker->broker,
                                                     .find_exit = k->broker->find_exit,
                                                     .cut_off = k->broker->cut_off,
                                                     .is_silent = k->broker->is_silent,
                                                     .context = k->broker->context});
    list_init(&s->connections);
    list_init(&s->requests);
    list_init(&s->waiting);
    s->handlers[KAFKA_API_API_VERSIONS].handle = kafka_serve_api_versions;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && s->opened_parts < KAFKA_PARTS) {
        status = open_next_part(s, error);
    }
    for (uint32_t i = 0; status == STATUS_OK && i < options->listener_count; i++) {
        status = open_entry(s, i, error);
    }
    if (status != STATUS_OK) {
        kafka_close(k);
        kafka_free(k);
        return status;
    }
    *out = k;
    return STATUS_OK;
}

void kafka_adopt(struct kafka *k, uint32_t listener, int fd)
{
    CHECK(listener < k->options.listener_count);
    struct stream_listener *sockets = server_of(k)->entries[listener].sockets;
    if (sockets != NULL && !site_is_secondary(route_settings(k->broker->route))) {
        stream_adopt(sockets, fd);
    } else {
        (void)close(fd);
    }
}

bool kafka_broker_address(const struct kafka_connection *c, const struct route_broker *broker,
                          struct address *out)
{
    if (broker == NULL || !broker->alive) {
        return false;
    }
    if (broker->id == c->kafka->broker->broker) { /* during an upgrade, its row may lack that */
        *out = *c->listener->advertised;
        return true;
    }
    return kafka_address_in(broker->kafka_listeners, c->listener->name, out);
}

/* ---- events ---- */

/* A client that reaches no broker tries its bootstrap list again, and so finds the primary. It gets
 * no more responses, since a Produce would wait for the end of the fence until its timeout. */
static void disconnect_if_secondary(struct kafka *k)
{
    if (site_is_secondary(route_settings(k->broker->route))) {
        LIST_FOR_EACH_SAFE (node, &server_of(k)->connections) {
            kafka_client_abort(CONTAINER_OF(node, struct client, node),
                               "this site is not the primary");
        }
    }
}

void kafka_on_route_changed(struct kafka *k)
{
    if (k->phase != KAFKA_CLOSED) {
        disconnect_if_secondary(k);
        kafka_end_waits(server_of(k));
        TELL_PARTS(server_of(k), on_route_changed, k)
    }
}

void kafka_on_rights_changed(struct kafka *k)
{
    if (k->phase != KAFKA_CLOSED) {
        TELL_PARTS(server_of(k), on_rights_changed, k)
    }
}

/* ---- monitoring ---- */

void kafka_write_metrics(struct kafka *k, struct metrics *m)
{
    const struct kafka_server *s = server_of(k);
    metrics_one(m, "weir_kafka_connections", METRIC_GAUGE, "Connections of Kafka clients.",
                (double)s->stats.connections);
    metrics_one(m, "weir_kafka_connections_accepted_total", METRIC_COUNTER,
                "Connections of Kafka clients.", (double)s->stats.accepted);
    metrics_one(m, "weir_kafka_connections_turned_away_total", METRIC_COUNTER,
                "Kafka connections rejected because of a limit or a failed TLS handshake.",
                (double)s->stats.turned_away);
    metrics_one(m, "weir_kafka_disconnects_total", METRIC_COUNTER,
                "Kafka connections closed because of an error, which the log names.",
                (double)s->stats.disconnected);
    metrics_one(m, "weir_kafka_request_memory_bytes", METRIC_GAUGE,
                "Memory of the Kafka requests in progress.", (double)s->charged);
    metrics_one(m, "weir_kafka_received_bytes_total", METRIC_COUNTER, "Bytes of Kafka requests.",
                (double)s->stats.received_bytes);
    metrics_one(m, "weir_kafka_sent_bytes_total", METRIC_COUNTER, "Bytes of Kafka responses.",
                (double)s->stats.sent_bytes);
    metrics_family(m, "weir_kafka_request_seconds", METRIC_HISTOGRAM,
                   "From the last byte of a Kafka request until its response is ready.");
    for (uint32_t i = 0; i < KAFKA_APIS; i++) {
        if (s->stats.durations[i].count > 0) {
            metrics_put_histogram(m, &s->stats.durations[i], "request", kafka_apis[i].name, NULL);
        }
    }
    TELL_PARTS(s, write_metrics, k, m)
}

void kafka_each_door(struct kafka *k, void (*visit)(const struct door *door, void *context),
                     void *context)
{
    LIST_FOR_EACH (node, &server_of(k)->connections) {
        visit(CONTAINER_OF(node, struct client, node)->public.door, context);
    }
}

/* ---- stopping ---- */

static void close_entries(struct kafka_server *s)
{
    for (uint32_t i = 0; i < KAFKA_LISTENERS_MAX; i++) {
        stream_listener_close(s->entries[i].sockets);
        s->entries[i].sockets = NULL;
    }
}

void kafka_drain(struct kafka *k)
{
    struct kafka_server *s = server_of(k);
    if (k->phase != KAFKA_SERVING) {
        return;
    }
    k->phase = KAFKA_DRAINING;
    close_entries(s);
    LIST_FOR_EACH (node, &s->connections) {
        kafka_client_leave(CONTAINER_OF(node, struct client, node));
    }
    kafka_end_waits(s);
    TELL_PARTS(s, on_drain, k)
}

uint32_t kafka_busy_connections(struct kafka *k)
{
    uint32_t count = 0;
    LIST_FOR_EACH (node, &server_of(k)->connections) {
        count += CONTAINER_OF(node, struct client, node)->phase != CLIENT_FINISHED;
    }
    return count;
}

void kafka_close(struct kafka *k)
{
    if (k == NULL) {
        return;
    }
    struct kafka_server *s = server_of(k);
    CHECK(k->phase != KAFKA_CLOSED);
    k->phase = KAFKA_CLOSED;
    close_entries(s);
    while (!list_empty(&s->connections)) {
        struct client *c = CONTAINER_OF(s->connections.next, struct client, node);
        stream_close(c->stream, STATUS_CLOSING, "the broker is stopping");
        kafka_client_end(c);
    }
    kafka_end_waits(s);
    TELL_PARTS(s, on_close, k)
    router_close(&k->router);
    LIST_FOR_EACH (node, &s->requests) {
        net_timer_stop(k->broker->loop, &CONTAINER_OF(node, struct exchange, node)->public.timer);
    }
}

void kafka_free(struct kafka *k)
{
    if (k == NULL) {
        return;
    }
    struct kafka_server *s = server_of(k);
    while (!list_empty(&s->requests)) {
        kafka_exchange_free(CONTAINER_OF(list_pop(&s->requests), struct exchange, node));
    }
    TELL_PARTS(s, free, k)
    free(s);
}
