/* The control thread: passes what the controllers say to all loops, and reports the groups' state.
 *
 * It waits until the loops have an update. So no reply of a controller overtakes one, and the versions
 * in a heartbeat hold for every loop. It also waits for a loop that is late, so one that hangs stops
 * the heartbeats. */

#include <string.h>

#include "base/random.h"
#include "base/tick.h"
#include "base/trace.h"
#include "broker/server/server_internal.h"
#include "lib/process/aside.h"
#include "lib/process/start_over.h"
#include "proto/schema/site_services.h"

enum {
    POLL_MS = 200,
    LATE_MS = 300,                     /* a loop that is this late may hang */
    MUTE_AFTER_MS = 2 * PING_EVERY_MS, /* controllers spare a broker that others still reach */
};

struct visit {
    struct server *server;
    void (*run)(struct server_loop *l, void *context);
    void *context;
};

/* Loops take it once a second, and at every visit. */
static void publish_state(struct server *s)
{
    PUBLISH(&s->clock, &s->control->clock);
    PUBLISH(&s->doubt, &s->control->doubts.doubt);
}

static void copy_state(struct server_loop *l)
{
    const struct server *s = l->server;
    const struct session *controller = controllers_session(s->controllers);
    loop_take_state(l);
    l->has_controller = controller != NULL;
    if (controller != NULL && l->control_pipe != NULL) {
        session_pipe_set_peer(l->control_pipe, controller);
    }
}

static void on_visit(void *context, uint32_t index)
{
    const struct visit *visit = context;
    copy_state(&visit->server->loops[index]);
    visit->run(&visit->server->loops[index], visit->context);
}

void control_visit(struct server *s, void (*visit)(struct server_loop *l, void *context),
                   void *context)
{
    if (s->loop_count == 1) {
        visit(s->control, context);
        return;
    }
    publish_state(s);
    s->told_controller = controllers_session(s->controllers) != NULL;
    s->told_clock = s->control->clock.known;
    presence_mute_after(s->presence, net_clock_us() / 1000 + MUTE_AFTER_MS);
    net_pool_visit(s->pool, on_visit, &(struct visit){s, visit, context});
    presence_mute_after(s->presence, UINT64_MAX);
}

static void stop(struct server *s, enum status status, const char *what, const char *why)
{
    if (s->failure.status == STATUS_OK) {
        (void)error_set(&s->failure, status, "%s: %s", what, why);
        server_stop(s);
    }
}

/* ---- from the groups ---- */

static void poll_groups(struct server_loop *l, void *context)
{
    (void)context;
    FOR_EACH_GROUP (l) {
        group_publish_beat(g);
        data_key_fetch_look(&g->data_keys, uplink_controller(l), false);
    }
}

static void on_poll_timer(struct net_timer *timer)
{
    struct server *s = CONTAINER_OF(timer, struct server, poll);
    struct net_loop *net = s->control->net;
    if (net_pool_is_late(s->pool, LATE_MS) || s->told_clock != s->control->clock.known ||
        s->told_controller != (controllers_session(s->controllers) != NULL)) {
        control_visit(s, poll_groups, NULL);
    }
    publish_state(s);
    status_ignore(
        net_timer_start(net, timer, tick_next_ms(net_now_ms(net), POLL_MS), on_poll_timer),
        "a timer that has just fired has its room");
}

/* Waking every loop for each heartbeat would cost an idle broker more than all else. */
static void before_beat(void *context)
{
    struct server *s = context;
    if (s->loop_count == 1) {
        poll_groups(s->control, NULL);
    }
    const Weir__ClusterSettings *settings = route_settings(s->control->view.route);
    if (settings != NULL && settings->site != NULL && settings->site->next == NULL) {
        aside_obey(settings->site->aside_expired_ms, settings->site->aside_dismissed_ms);
    }
    for (uint32_t i = 0; i < s->group_count; i++) {
        Weir__BrokerBeat beat;
        PUBLISHED_READ(&s->groups[i].beat, &beat);
        disks_note_beat(s->disks, i, &beat);
        s->disks->disk[i].synced = s->groups[i].beat_synced;
    }
}

void control_beat_now(struct server *s)
{
    if (s->controllers != NULL) {
        control_visit(s, poll_groups, NULL);
        controllers_beat_now(s->controllers);
    }
}

/* ---- from the controllers ---- */

static void apply_update(struct server_loop *l, void *context)
{
    const struct view_update *update = context;
    if (update->kind == VIEW_METADATA) {
        FOR_EACH_GROUP (l) {
            group_before_update(g, update->metadata);
        }
    }
    l->error.status = cluster_view_apply(&l->view, update, &l->error);
    if (update->kind == VIEW_METADATA && l->quotas != NULL) {
        loop_update_quotas(l); /* also after a failure: they borrow the settings */
    }
    if (l->error.status == STATUS_OK && update->kind == VIEW_METADATA) {
        loop_on_route_changed(l);
    } else if (l->error.status == STATUS_OK && update->kind == VIEW_RIGHTS) {
        loop_on_rights_changed(l);
    }
}

static enum status on_update(void *context, const struct view_update *update, struct error *error)
{
    struct server *s = context;
    struct view_update lent = *update;
    struct server_loop *control = s->control;
    if (s->loop_count > 1) {
        control->error.status = cluster_view_apply(&control->view, update, &control->error);
    }
    control_visit(s, apply_update, &lent);
    for (uint32_t i = 0; i < s->loop_count; i++) {
        if (s->loops[i].error.status != control->error.status) { /* the copies differ now */
            stop(s, STATUS_NO_MEMORY, "an event loop cannot update its metadata", "out of memory");
        }
    }
    *error = control->error;
    return error->status;
}

struct order {
    enum rpc_method method;
    struct bytes body;
};

static void obey(struct server_loop *l, void *context)
{
    const struct order *order = context;
    FOR_EACH_GROUP (l) {
        orders_obey(&g->orders, order->method, order->body);
    }
}

static void on_order(void *context, enum rpc_method method, struct bytes body)
{
    control_visit(context, obey, &(struct order){method, body});
}

static void take_registration(struct server_loop *l, void *context)
{
    const struct server *s = l->server;
    l->floor_version = controllers_floor_version(s->controllers);
    for (uint32_t i = 0; i < s->group_count; i++) {
        l->disk_gens[i] = s->disks->disk[i].disk_gen;
    }
    FOR_EACH_GROUP (l) {
        group_on_registered(g);
    }
    poll_groups(l, context);
}

static void on_registered(void *context)
{
    struct server *s = context;
    s->control->floor_version = controllers_floor_version(s->controllers);
    control_visit(s, take_registration, NULL);
}

static void on_refused(void *context, const struct error *why)
{
    stop(context, why->status, "the controllers refuse this broker", why->text);
}

static void on_given_up(void *context, const char *hint)
{
    enum set_aside_kind kind = strcmp(hint, "given-up") == 0              ? SET_ASIDE_DISCARDED
                               : strcmp(hint, "given-up-keep-spare") == 0 ? SET_ASIDE_AS_SPARE
                                                                          : SET_ASIDE_WITH_LOSS;
    struct server *s = context;
    struct error error;
    if (disks_give_up(s->disks, kind, &error) != STATUS_OK) {
        stop(s, STATUS_IO, "the site has started over, but this broker cannot", error.text);
        return;
    }
    trace(TRACE_WARNING, "site", "the site has started over, and so does this broker");
    process_start_again();
}

static void judge_again(struct server_loop *l, void *context)
{
    (void)context;
    loop_on_rights_changed(l);
}

static void on_doubts_changed(void *context)
{
    control_visit(context, judge_again, NULL);
}

static uint32_t served_protocols(const struct server_config *config)
{
    return (config->kinesis_listen_port != 0 ? SERVICE_AWS : 0U) |
           (config->kinesis_cleartext_port != 0 ? SERVICE_AWS_CLEARTEXT : 0U) |
           (config->kinesis_endpoints[0] != '\0' ? SERVICE_AWS_ENDPOINTS : 0U) |
           (config->kafka_listen_port != 0 ? SERVICE_KAFKA : 0U) |
           (config->kafka_cleartext_port != 0 ? SERVICE_KAFKA_CLEARTEXT : 0U) |
           (config->kafka_endpoints[0] != '\0' ? SERVICE_KAFKA_ENDPOINTS : 0U) |
           (config->endpoints[0] != '\0' ? SERVICE_NATIVE_ENDPOINTS : 0U);
}

enum status control_open(struct server *s, struct error *error)
{
    const struct server_config *config = s->config;
    struct server_loop *control = s->control;
    struct controllers_options options = {
        .loop = control->net,
        .tls = s->tls,
        .boot = s->boot,
        .broker = config->id,
        .zone = config->zone,
        .host = s->advertised_host,
        .port = config->advertised_port != 0 ? config->advertised_port : config->listen_port,
        .kafka_listeners = s->entrances.kafka.text,
        .protocols = served_protocols(config),
        .needs_verifiers = s->entrances.kafka.count > 0,
        .disks = s->disks,
        .presence = s->presence,
        .view = control->view,
        .writer = {on_update, s},
        .clock = &control->clock,
        .context = s,
        .on_order = on_order,
        .before_beat = before_beat,
        .registered = on_registered,
        .refused = on_refused,
        .given_up = on_given_up,
    };
    random_fill(options.process, sizeof(options.process));
    enum status status = controllers_open(&options, config->controllers, &s->controllers, error);
    if (status != STATUS_OK) {
        return status;
    }
    control->doubts.controllers = s->controllers;
    control->doubts.changed = on_doubts_changed;
    control->doubts.context = s;
    status = doubts_begin(&control->doubts);
    if (status == STATUS_OK && s->loop_count > 1) {
        status = net_timer_start(control->net, &s->poll, 0, on_poll_timer);
    }
    return status == STATUS_OK ? status : error_set(error, status, "out of memory");
}
