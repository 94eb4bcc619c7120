/* The life of one event loop's parts. */
#include "base/buf_pool.h"
#include "base/clock.h"
#include "base/tick.h"
#include "broker/server/dev_port.h"
#include "broker/server/server_internal.h"

enum { HOUSEKEEPING_MS = 1000 };

bool loop_has_image(struct server_loop *l)
{
    l->image_known = l->image_known ||
                     (l->floor_version != 0 && route_version(l->view.route) >= l->floor_version);
    return l->image_known;
}

bool loop_knows_metadata(struct server_loop *l)
{
    return loop_has_image(l) && doubts_none(&l->doubts);
}

struct group *loop_find_group(const struct server_loop *l, uint32_t disk_gen)
{
    for (uint32_t i = 0; disk_gen != 0 && i < l->server->group_count; i++) {
        if (l->disk_gens[i] == disk_gen) {
            return &l->server->groups[i];
        }
    }
    return NULL;
}

/* ---- events ---- */

void loop_take_state(struct server_loop *l)
{
    struct doubt doubt, *own = &l->doubts.doubt;
    PUBLISHED_READ(&l->server->clock, &l->clock);
    PUBLISHED_READ(&l->server->doubt, &doubt);
    uv_update_time(net_loop_uv(l->net)); /* none of their times is in the future here */
    if (doubt.told_ms >= own->told_ms) {
        *own = doubt;
    } else { /* this loop has heard of newer permissions first */
        own->company_ms = doubt.company_ms;
        own->controller_ms = doubt.controller_ms;
    }
}

void loop_on_route_changed(struct server_loop *l)
{
    FOR_EACH_GROUP (l) {
        group_on_route_changed(g);
        api_rights_changed(g->api); /* a stream's policy, tags and key are metadata */
    }
    relays_on_route_changed(l->relays);
    front_on_route_changed(l->front);
    if (l->gateway != NULL) {
        gateway_on_route_changed(l->gateway);
    }
    if (l->kafka != NULL) {
        kafka_on_route_changed(l->kafka);
    }
}

void loop_on_rights_changed(struct server_loop *l)
{
    FOR_EACH_GROUP (l) {
        api_rights_changed(g->api);
    }
    if (l->gateway != NULL) {
        gateway_on_rights_changed(l->gateway);
    }
    if (l->kafka != NULL) {
        kafka_on_rights_changed(l->kafka);
    }
}

static void on_housekeeping(struct net_timer *timer)
{
    struct server_loop *l = CONTAINER_OF(timer, struct server_loop, housekeeping);
    if (l != l->server->control) {
        loop_take_state(l);
    }
    busy_note(&l->busy,
              (struct busy_sample){clock_steady_us(), clock_read_us(CLOCK_THREAD_CPUTIME_ID)});
    history_tick(l->history, health_cluster_ms(&l->time));
    loop_report_teams(l);
    key_uses_run(&l->key_uses, uplink_controller(l), health_cluster_ms(&l->time));
    FOR_EACH_GROUP (l) {
        group_housekeep(g);
    }
    loop_report_usage(l);
    buf_pool_trim(net_now_ms(l->net));
    status_ignore(net_timer_start(l->net, timer, tick_next_ms(net_now_ms(l->net), HOUSEKEEPING_MS),
                                  on_housekeeping),
                  "a timer that has just fired has its room");
}

/* ---- life ---- */

/* What the control thread needs too. False: out of memory. */
static bool open_view(struct server_loop *l)
{
    const struct server *s = l->server;
    l->journal = rights_journal_new();
    if (cluster_view_open(&l->view, net_tls_identity(s->tls)->cluster) != STATUS_OK ||
        l->journal == NULL) {
        return false;
    }
    rights_watch(l->view.rights, server_audit, l);
    cluster_clock_init(&l->clock);
    l->time = (struct health){.loop = l->net, .clock = &l->clock, .tls = s->tls};
    l->doubts = (struct doubts){.broker = s->config->id,
                                .life_ms = s->config->rights_life_ms,
                                .loop = l->net,
                                .rights = l->view.rights,
                                .keys = l->view.keys,
                                .route = l->view.route,
                                .presence = s->presence};
    l->judge = (struct judge){.route = l->view.route,
                              .rights = l->view.rights,
                              .catalog = l->view.catalog,
                              .keys = l->view.keys,
                              .doubts = &l->doubts,
                              .health = &l->time,
                              .doors = &s->entrances.native};
    for (uint32_t i = 0; i < s->group_count; i++) {
        l->disk_gens[i] = s->disks->disk[i].disk_gen;
    }
    return true;
}

NODISCARD static enum status open_parts(struct server_loop *l, struct error *error)
{
    l->history = history_new(HISTORY_BYTES, net_wall_ms());
    uint64_t history_ms = l->server->config->metrics_history_ms;
    if (l->history != NULL && history_ms != 0) {
        history_keep(l->history, (uint32_t)(history_ms / HISTORY_MINUTE_MS));
    }
    l->meter = loop_new_meter(l);
    if (l->meter == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    l->api = api_new(&(struct api_options){.loop = l->net,
                                           .route = l->view.route,
                                           .history = l->history,
                                           .meter = l->meter,
                                           .limits = server_api_limits(l->server)});
    l->quotas = quotas_new();
    if (l->history == NULL || l->api == NULL || l->quotas == NULL || uplink_open(l) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = routing_open(l, error);
    FOR_EACH_GROUP (l) {
        status = status == STATUS_OK ? group_open(g, error) : status;
    }
    status = status == STATUS_OK ? sessions_open(l, error) : status;
    status = status == STATUS_OK ? aws_open(l, error) : status;
    status = status == STATUS_OK ? kafka_ports_open(l, error) : status;
    if (status == STATUS_OK &&
        net_timer_start(l->net, &l->housekeeping, net_now_ms(l->net) + HOUSEKEEPING_MS,
                        on_housekeeping) != STATUS_OK) {
        status = error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (status != STATUS_OK) {
        loop_close(l); /* now: the loop goes on, and no event may reach parts that are half open */
    }
    return status;
}

enum status loop_open(struct server_loop *l, struct error *error)
{
    if (!open_view(l)) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return l->index < l->server->loop_count ? open_parts(l, error) : STATUS_OK;
}

void loop_close(struct server_loop *l)
{
    if (l->is_closed) {
        return;
    }
    l->closing = l->is_closed = true;
    relays_close(l->relays);
    front_close(l->front);
    router_close(&l->router);
    FOR_EACH_GROUP (l) {
        ledgers_close(g->ledgers);
    }
    kafka_close(l->kafka);
    if (l->gateway != NULL) {
        gateway_close(l->gateway);
        dev_port_close(l->dev_port);
        l->dev_port = NULL;
    }
    FOR_EACH_GROUP (l) {
        group_close(g);
    }
    sessions_close(l);
    if (l->control_pipe != NULL) {
        session_close(l->control_pipe, STATUS_CLOSING, "the broker is stopping");
    }
    net_timer_stop(l->net, &l->housekeeping);
    net_timer_stop(l->net, &l->usage.timer);
    FOR_EACH_GROUP (l) {
        store_close(g->store); /* ends the reads that are under way, and answers their calls */
    }
}

void loop_free(struct server_loop *l)
{
    kafka_free(l->kafka);
    gateway_free(l->gateway);
    relays_free(l->relays);
    front_free(l->front);
    FOR_EACH_GROUP (l) {
        group_free(g);
    }
    meter_free(l->meter);
    api_free(l->api);
    history_free(l->history);
    quotas_free(l->quotas);
    rights_journal_free(l->journal);
    key_uses_release(&l->key_uses);
    cluster_view_release(&l->view);
}
