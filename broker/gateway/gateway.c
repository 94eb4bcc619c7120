/* The life of the gateway: opens the services and the HTTP server, and passes events on. */
#include "broker/gateway/gateway.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/private.h"

/* ---- what services ask ---- */

const struct gateway_options *gateway_options(const struct gateway *g)
{
    return &g->options;
}

void *gateway_first_state(const struct gateway *g, const struct gateway_service *service)
{
    const struct gateway *first = g->options.first;
    for (uint32_t i = 0; first != NULL && i < GATEWAY_ENTRIES; i++) {
        if (first->entries[i].service == service) {
            return first->entries[i].state;
        }
    }
    return NULL;
}

const char *gateway_account(const struct gateway *g)
{
    const char *account = route_settings(g->options.route)->account_id;
    return account == NULL || account[0] == '\0' ? "000000000000" : account;
}

const char *gateway_region(const struct gateway *g)
{
    const char *region = route_settings(g->options.route)->region;
    return region == NULL || region[0] == '\0' ? "us-east-1" : region;
}

uint64_t gateway_wall_ms(const struct gateway *g)
{
    return g->options.signatures.wall_ms(g->options.signatures.context);
}

uint64_t gateway_now_ms(const struct gateway *g)
{
    return net_now_ms(g->options.loop);
}

bool gateway_is_stopping(const struct gateway *g)
{
    return g->draining || g->closing;
}

bool gateway_is_closing(const struct gateway *g)
{
    return g->closing;
}

const char *entry_operation_name(const struct service_entry *entry, uint32_t operation)
{
    const struct gateway_service *service = entry->service;
    if (entry->signing == SIGNING_SERVICES) { /* its operations are named after its actions */
        char prefix[16];
        (void)snprintf(prefix, sizeof(prefix), "%s:", service->name);
        return iam_action_name(prefix, operation);
    }
    return operation < service->operation_count ? service->operations[operation].name : NULL;
}

uint32_t entry_operation(const struct service_entry *entry, struct bytes name)
{
    for (uint32_t i = 0; i < entry->operation_count; i++) {
        if (bytes_equal(name, bytes_of_string(entry_operation_name(entry, i)))) {
            return i;
        }
    }
    return GATEWAY_NO_OPERATION;
}

struct service_entry *entry_find(struct gateway *g, struct bytes scope)
{
    for (struct service_entry *entry = g->entries; entry < g->entries + GATEWAY_ENTRIES; entry++) {
        if (entry->service != NULL && bytes_equal(scope, bytes_of_string(entry->scope))) {
            return entry;
        }
    }
    return NULL;
}

/* ---- opening ---- */

static struct service_entry entry_at(const struct gateway_options *options, uint32_t i)
{
    if (i < SIGNING_SERVICES) {
        return (struct service_entry){.service = options->services[i],
                                      .scope = signing_services[i],
                                      .signing = (enum signing_service)i};
    }
    const struct gateway_service *service = &forwarded_services[i - SIGNING_SERVICES];
    return (struct service_entry){
        .service = service, .scope = service->name, .signing = SIGNING_SERVICES};
}

NODISCARD static enum status open_service(struct gateway *g, struct service_entry *entry,
                                          struct error *error)
{
    const struct gateway_service *service = entry->service;
    if (service == NULL || (service->is_neighbour && !g->options.neighbours)) {
        return STATUS_OK;
    }
    CHECK(service->name != NULL);
    CHECK(service->call_counts == NULL || entry == &g->entries[0]);
    while (entry_operation_name(entry, entry->operation_count) != NULL) {
        entry->operation_count++;
    }
    CHECK(entry->operation_count > 0);
    entry->operations = calloc(entry->operation_count + (size_t)1, sizeof(*entry->operations));
    if (entry->operations == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = service->open == NULL ? STATUS_OK : service->open(g, &entry->state, error);
    entry->is_open = status == STATUS_OK;
    return status;
}

/* SDKs set their clocks by the Date header. */
static uint64_t date_ms(void *data)
{
    return gateway_wall_ms(data);
}

NODISCARD static enum status open_server(struct gateway *g, struct error *error)
{
    static const struct http_handlers handlers = {.requested = gateway_on_request,
                                                  .wall_ms = date_ms};
    struct http_options http = {.loop = g->options.loop,
                                .limits = http_limits_default,
                                .handlers = &handlers,
                                .data = g,
                                .relays = g->options.relays,
                                .doors = g->options.doors};
    http.first = g->options.first == NULL ? NULL : g->options.first->server;
    http.limits.connections_per_source_max = g->options.source_connections;
    http.limits.handshakes_per_source = g->options.source_handshakes;
    if (gateway_is_dev(g)) { /* objects for S3 may pass through */
        http.limits.body_max = http.limits.unverified_per_connection =
            http.limits.unverified_per_source = http.limits.unverified_total;
    }
    g->server = http_server_open(&http);
    return g->server != NULL ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

enum status gateway_open(const struct gateway_options *options, struct gateway **out,
                         struct error *error)
{
    CHECK(options->services[0] != NULL && !options->services[0]->is_neighbour);
    struct gateway *g = calloc(1, sizeof(*g));
    if (g == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    g->options = *options;
    list_init(&g->requests);
    list_init(&g->waiting);
    leader_calls_open(g);
    list_init(&g->controller_calls);
    enum status status = STATUS_OK;
    for (uint32_t i = 0; i < GATEWAY_ENTRIES && status == STATUS_OK; i++) {
        g->entries[i] = entry_at(options, i);
        status = open_service(g, &g->entries[i], error);
    }
    if (status == STATUS_OK) {
        status = open_server(g, error);
    }
    if (status != STATUS_OK) {
        gateway_free(g);
        return status;
    }
    *out = g;
    return STATUS_OK;
}

enum status gateway_listen(struct gateway *g, const char *host, uint16_t port, struct net_tls *tls,
                           const struct door *door, struct error *error)
{
    CHECK(!gateway_is_stopping(g));
    return http_server_listen(g->server, host, port, tls, door, NULL, error);
}

void gateway_adopt(struct gateway *g, uint32_t listener, int fd)
{
    http_server_adopt(g->server, listener, fd);
}

struct gate *gateway_gate(const struct gateway *g)
{
    return http_server_gate(g->server);
}

/* ---- events ---- */

void gateway_on_rights_changed(struct gateway *g)
{
    FOR_EACH_OPEN_SERVICE(g)
    {
        if (entry->service->on_rights_changed != NULL) {
            entry->service->on_rights_changed(entry->state);
        }
    }
}

size_t gateway_call_counts(struct gateway *g, Weir__CallCount ***out)
{
    const struct service_entry *first = &g->entries[0];
    return first->service->call_counts == NULL ? 0 : first->service->call_counts(first->state, out);
}

void gateway_on_call_counts(struct gateway *g, uint32_t broker, uint64_t boot,
                            Weir__CallCount *const *list, size_t count)
{
    const struct service_entry *first = &g->entries[0];
    if (first->service->on_call_counts != NULL) {
        first->service->on_call_counts(first->state, broker, boot, list, count);
    }
}

/* ---- stopping ---- */

void gateway_warn(struct gateway *g)
{
    http_server_warn(g->server);
}

void gateway_drain(struct gateway *g)
{
    g->draining = true;
    http_server_drain(g->server, NULL);
    FOR_EACH_OPEN_SERVICE(g)
    {
        if (entry->service->on_drain != NULL) {
            entry->service->on_drain(entry->state);
        }
    }
}

bool gateway_is_drained(const struct gateway *g)
{
    return http_server_is_silent(g->server);
}

void gateway_close(struct gateway *g)
{
    CHECK(!g->closing);
    g->closing = true;
    http_server_close(g->server);
    g->server = NULL;
    FOR_EACH_OPEN_SERVICE(g)
    {
        if (entry->service->on_close != NULL) {
            entry->service->on_close(entry->state);
        }
    }
    router_close(&g->router);
    controller_calls_close(g);
    requests_reject_waiting(g);
}

void gateway_free(struct gateway *g)
{
    if (g == NULL) {
        return;
    }
    requests_free(g);
    compressor_release(&g->compressor);
    FOR_EACH_OPEN_SERVICE(g)
    {
        if (entry->service->free != NULL) {
            entry->service->free(entry->state);
        }
    }
    for (uint32_t i = 0; i < GATEWAY_ENTRIES; i++) {
        free(g->entries[i].operations);
    }
    free(g);
}
