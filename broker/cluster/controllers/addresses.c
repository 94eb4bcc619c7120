/* Where a broker looks for controllers: in its configuration, in the metadata, and on its disks. */
#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "broker/cluster/controllers/internal.h"

enum { RECALL_AFTER_MS = 2000 };

enum status addresses_parse(struct controllers *c, const char *text, struct error *error)
{
    struct address list[CONTROLLERS_MAX];
    enum status status = address_list("controllers", text, list, CONTROLLERS_MAX, &c->count, error);
    if (status != STATUS_OK) {
        return status;
    }
    for (uint32_t i = 0; i < c->count; i++) {
        memcpy(c->controller[i].host, list[i].host, sizeof(list[i].host));
        c->controller[i].port = list[i].port;
    }
    return c->count > 0 ? STATUS_OK
                        : error_set(error, STATUS_INVALID, "controllers: no address given");
}

static bool is_at(const struct controller *at, uint32_t id, const char *host, uint32_t port)
{
    return (strcmp(at->host, host) == 0 && at->port == port) ||
           (at->session != NULL && session_peer(at->session)->id == id);
}

static bool is_listed(const struct controller *at, const Weir__MetadataUpdate *update)
{
    for (size_t i = 0; update != NULL && i < update->n_controllers; i++) {
        const Weir__ControllerInfo *info = update->controllers[i];
        if (info->address != NULL &&
            is_at(at, info->id, info->address->host, info->address->port)) {
            return true;
        }
    }
    return false;
}

/* If there are too many, it takes the place of one that `update` does not list. True: it is new. */
static bool dial(struct controllers *c, uint32_t id, const char *host, uint32_t port,
                 const Weir__MetadataUpdate *update)
{
    bool known = host[0] == '\0' || strlen(host) >= HOST_BYTES || port == 0 || port > UINT16_MAX;
    for (uint32_t i = 0; !known && i < c->count; i++) {
        known = is_at(&c->controller[i], id, host, port);
    }
    uint32_t slot = c->count;
    for (uint32_t i = 0; slot == CONTROLLERS_MAX && i < c->count; i++) {
        slot = c->controller[i].session == NULL && !is_listed(&c->controller[i], update) ? i : slot;
    }
    if (known || slot == CONTROLLERS_MAX) {
        return false;
    }
    struct controller *at = &c->controller[slot];
    (void)snprintf(at->host, sizeof(at->host), "%s", host);
    at->port = (uint16_t)port;
    if (slot < c->count) {
        net_link_move(at->link, at->host, at->port);
    } else if (controllers_open_link(c, at)) {
        c->count++;
    }
    return true;
}

void addresses_learn(struct controllers *c, const Weir__MetadataUpdate *update)
{
    for (size_t i = 0; i < update->n_controllers; i++) {
        const Weir__Address *address = update->controllers[i]->address;
        uint32_t id = update->controllers[i]->id;
        if (address != NULL && dial(c, id, address->host, address->port, update)) {
            trace(TRACE_INFO, "controllers", "controller-%u is at %s:%u", id, address->host,
                  address->port);
        }
    }
}

void addresses_recall(struct controllers *c)
{
    if (c->floor_version != 0 || net_now_ms(c->options.loop) < c->opened_ms + RECALL_AFTER_MS) {
        return;
    }
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->controller[i].session != NULL) {
            return;
        }
    }
    for (uint32_t i = 0; i < c->seen.controller_count; i++) {
        const struct seen_controller *former = &c->seen.controller[i];
        if (dial(c, 0, former->host, former->port, NULL)) {
            trace(TRACE_WARNING, "controllers",
                  "no configured controller responds: trying %s:%u, which is known from the last "
                  "run. Update the key controllers",
                  former->host, former->port);
        }
    }
}

bool controllers_can_decide(const struct controllers *c)
{
    uint32_t connected = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        connected += c->controller[i].session != NULL;
    }
    uint32_t members = route_controller_count(c->options.view.route);
    return c->active != NULL || (members > 0 && 2 * connected > members);
}

/* ---- our own ---- */
