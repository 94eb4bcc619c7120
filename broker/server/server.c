#include "broker/server/server.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "base/check.h"
#include "base/trace.h"
#include "broker/repair/retention.h"
#include "broker/server/queue_transfers.h"
#include "broker/server/server_internal.h"
#include "broker/server/traffic.h"

enum { HOUSEKEEPING_MS = 1000 };

static uint64_t now(const struct server *s)
{
    return net_now_ms(s->loop);
}

/* ---- turns and timers ---- */

void server_schedule(void *context)
{
    struct server *s = context;
    if (!s->closing) {
        net_turn_schedule(s->loop, &s->turn);
    }
}

static void on_deadline(struct net_timer *timer);

static void arm(struct server *s)
{
    uint64_t at_ms = shards_deadline(s->shards);
    if (at_ms == s->armed_ms) {
        return;
    }
    s->armed_ms = at_ms;
    if (at_ms == UINT64_MAX) {
        net_timer_stop(s->loop, &s->deadline);
    } else {
        status_ignore(net_timer_start(s->loop, &s->deadline, at_ms, on_deadline),
                      "housekeeping arms it again");
    }
}

static void on_deadline(struct net_timer *timer)
{
    struct server *s = CONTAINER_OF(timer, struct server, deadline);
    s->armed_ms = UINT64_MAX;
    shards_tick(s->shards);
    arm(s);
}

static void on_turn(struct net_turn *turn)
{
    struct server *s = CONTAINER_OF(turn, struct server, turn);
    if (s->closing) {
        return;
    }
    ledgers_turn(s->ledgers);
    shards_turn(s->shards); /* the disk first: its write runs beside the sending */
    tips_turn(s->tips);
    peers_turn(s->peers);
    orders_turn(&s->orders);
    arm(s);
}

static void report_when_out(struct server *s)
{
    if (shards_are_out(s->shards) && !s->out_reported) {
        s->out_reported = true;
        controllers_beat_now(s->controllers);
    }
}

/* Until others lead, and the process is started again. */
static void resign_while_out(struct server *s)
{
    if (shards_are_out(s->shards)) {
        shards_resign(s->shards);
    }
}

static void on_disk(struct net_watch *watch, void *data)
{
    (void)watch;
    struct server *s = data;
    shards_poll(s->shards);
    peers_drain(s->peers);
    report_when_out(s);
}

/* A damaged journal may have lost promises. The metadata of our registration or later have every
 * epoch that we can have promised in an earlier boot (docs/operating/damage.md). */
static void set_floors(struct server *s)
{
    uint64_t version = s->orders.floor_version;
    if (s->floors_known || version == 0 || route_version(s->route) < version) {
        return;
    }
    s->floors_known = true;
    for (struct shard *shard = shards_next(s->shards, NULL); shard != NULL;
         shard = shards_next(s->shards, shard)) {
        const struct route_shard *row = route_shard(s->route, shard->id);
        enum status status = row == NULL ? STATUS_STALE : shard_floor(shard, row->epoch);
        s->floors_known = s->floors_known && (status == STATUS_OK || status == STATUS_STALE);
    }
}

static void on_housekeeping(struct net_timer *timer)
{
    struct server *s = CONTAINER_OF(timer, struct server, housekeeping);
    server_check_space(s);
    counts_run(&s->counts);
    history_tick(s->history, health_cluster_ms(&s->health));
    health_look(&s->health);
    report_when_out(s);
    resign_while_out(s);
    set_floors(s);
    quarantine_run(&s->quarantine, now(s));
    mend_report(&s->mend, &s->orders.beat);
    peers_drain(s->peers);
    if (now(s) >= s->retention_ms) {
        bool soon =
            retention_run(s->shards, s->route, s->peers, now(s), health_retention_ms(&s->health));
        s->retention_ms = now(s) + (soon ? 0 : RETENTION_EVERY_MS);
    }
    loads_run(&s->loads, now(s));
    arm(s);
    status_ignore(net_timer_start(s->loop, timer, now(s) + HOUSEKEEPING_MS, on_housekeeping),
                  "a timer that has just fired has its room");
}

/* ---- what the links say ---- */

static void open_children(struct server *s)
{
    for (struct shard *shard = shards_next(s->shards, NULL); shard != NULL;
         shard = shards_next(s->shards, shard)) {
        const struct route_shard *row = route_shard(s->route, shard->id);
        if (row != NULL && row->open && shard->waits_for_parents) {
            shard_open_child(shard);
        }
    }
}

static void route_changed(void *context)
{
    struct server *s = context;
    peers_sync(s->peers);
    data_key_fetch_look(&s->data_keys, orders_session(&s->orders), true);
    if (route_version(s->route) != 0) {
        open_children(s);
        set_floors(s);
    }
    ledgers_on_route_changed(s->ledgers);
    relays_on_route_changed(s->relays);
    front_on_route_changed(s->front);
    if (s->gateway != NULL) {
        gateway_on_route_changed(s->gateway);
    }
}

static void reset_changed(void *context)
{
    struct server *s = context;
    if (s->controllers != NULL) {
        controllers_beat_now(s->controllers);
    }
}

static void registered(void *context)
{
    struct server *s = context;
    if (s->orders.disk_gen == 0) {
        disks_on_registered(s->disks, 0);
    }
    s->orders.disk_gen = s->disks->disk[0].disk_gen;
    s->orders.floor_version = controllers_floor_version(s->controllers);
    set_floors(s);
}

static void on_order(void *context, enum rpc_method method, struct bytes body)
{
    orders_obey(&((struct server *)context)->orders, method, body);
}

static bool before_beat(void *context)
{
    struct server *s = context;
    disks_note_beat(s->disks, 0, orders_update_beat(&s->orders));
    data_key_fetch_look(&s->data_keys, orders_session(&s->orders), false);
    return true;
}

static void refused(void *context, const struct error *why)
{
    struct server *s = context;
    if (s->refused.status == STATUS_OK) {
        (void)error_set(&s->refused, why->status, "the controllers refuse this broker: %s",
                        why->text);
        net_loop_stop(s->loop);
    }
}

static void confirm(void *context, struct api_tip *tip)
{
    tips_confirm(((struct server *)context)->tips, tip);
}

static bool may_read(void *context, const struct session_call *call, uint64_t shard)
{
    return judge_reader(&((const struct server *)context)->judge, call, shard);
}

/* ---- the listener's sessions ---- */

static void opened(struct session *session)
{
    struct server *s = session_data(session);
    if (session_peer(session)->role == RPC_ROLE_BROKER) {
        peers_incoming_opened(s->peers, session);
    }
}

void server_serve(struct server *s, struct session_call *call)
{
    if (!process_called(&s->process, call) && !repairs_called(s->mend.repairs, call) &&
        !tips_called(s->tips, call) && !api_called(s->api, call) &&
        !ledgers_called(s->ledgers, call) && !queue_transfers_called(&s->queue_calls, call) &&
        !queue_calls_called(&s->queue_calls, call) && !judge_called(&s->judge, call) &&
        !traffic_called(&(struct traffic_source){&s->counts, s->api, &s->judge, s->boot}, call)) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL, "brokers do not answer this method");
    }
}

static void called(struct session *session, struct session_call *call)
{
    struct server *s = session_data(session);
    if (judge_call(&s->judge, call)) {
        server_serve(s, call);
    }
}

static void messaged(struct session *session, enum rpc_method method, struct bytes body,
                     struct bytes attachment)
{
    struct server *s = session_data(session);
    if (s->closing) {
        return;
    }
    if (session_peer(session)->role == RPC_ROLE_BROKER &&
        session_peer(session)->id != s->config->id) {
        peers_incoming(s->peers, session, method, body, attachment);
    } else if (session_peer(session)->role == RPC_ROLE_CONTROLLER) {
        session_close(session, STATUS_INVALID, "orders come on the broker's own connection");
    } else {
        session_close(session, STATUS_DENIED, "only other brokers send messages here");
    }
}

static void closed(struct session *session, const struct error *why)
{
    struct server *s = session_data(session);
    trace(TRACE_DEBUG, "server", "connection closed: %s", why->text);
    peers_incoming_closed(s->peers, session);
}

static bool key_scope(struct session *session, struct session_key_scope *out)
{
    return judge_key_scope(&((struct server *)session_data(session))->judge, out);
}

static enum status find_key(struct session *session, const struct session_user *user,
                            const char *date, struct session_key *out)
{
    return judge_find_key(&((struct server *)session_data(session))->judge, user, date, out);
}

static const struct session_keys signing_keys = {key_scope, find_key};
static const struct session_handlers handlers = {.keys = &signing_keys,
                                                 .opened = opened,
                                                 .called = called,
                                                 .messaged = messaged,
                                                 .closed = closed};

/* ---- opening ---- */

static void fill_versions(void *context, Weir__Ping *ping)
{
    const struct server *s = context;
    doubts_tell(&s->doubts, &ping->rights_version, &ping->keys_version);
    ping->catalog_version = catalog_version(s->catalog);
}

static void on_versions(void *context, const Weir__Ping *ping)
{
    struct server *s = context;
    doubts_hear(&s->doubts, ping->rights_version, ping->keys_version);
    catalog_on_peer_version(s->catalog, ping->catalog_version, net_now_ms(s->loop));
}

NODISCARD static enum status open_parts(struct server *s, struct error *error)
{
    const struct server_config *config = s->config;
    s->route = route_new(net_tls_identity(s->tls)->cluster);
    s->keys = keys_new();
    s->rights = rights_new();
    if (s->rights != NULL) {
        rights_set_version(s->rights, RIGHTS_UNKNOWN);
    }
    struct shards_hooks hooks = server_shards_hooks;
    hooks.context = s;
    enum status status =
        s->route == NULL || s->keys == NULL || s->rights == NULL
            ? STATUS_NO_MEMORY
            : data_key_fetch_open(&s->data_keys, s->loop, s->route, config->data_key_refresh_ms,
                                  config->data_key_life_ms);
    status = status == STATUS_OK ? shards_open(s->store, &hooks, config->id, &s->shards) : status;
    if (status != STATUS_OK) {
        return error_set(error, status, "the shards cannot be opened: %s", status_text(status));
    }
    s->data_keys.shards = s->shards;
    const struct peers_options peers = {.loop = s->loop,
                                        .tls = s->tls,
                                        .boot = s->boot,
                                        .broker = config->id,
                                        .shards = s->shards,
                                        .presence = s->presence,
                                        .route = s->route,
                                        .copy_bytes = config->copy_bandwidth,
                                        .context = s,
                                        .schedule = server_schedule,
                                        .reset_changed = reset_changed,
                                        .tell_calls = server_tell_calls,
                                        .hear_calls = server_hear_calls,
                                        .fill_versions = fill_versions,
                                        .on_versions = on_versions};
    s->peers = peers_new(&peers);
    s->tips = tips_new(s->shards, s->peers, s, server_schedule);
    s->history = history_new(HISTORY_BYTES, net_wall_ms());
    const struct api_options api = {
        .history = s->history,
        .loop = s->loop,
        .shards = s->shards,
        .route = s->route,
        .broker = config->id,
        .confirm = confirm,
        .may_read = may_read,
        .vault = s->data_keys.vault,
        .context = s,
        .limits = {.write_bytes = config->limit_write_bytes,
                   .write_records = config->limit_write_records,
                   .read_bytes = config->limit_read_bytes,
                   .read_calls = config->limit_read_calls,
                   .iterator_calls = config->limit_iterator_calls,
                   .subscription_bytes = config->limit_subscription_bytes},
        .third_copy_ms = (uint32_t)config->third_copy_wait_ms,
    };
    s->api = api_new(&api);
    const struct scrub_options scrub = {.loop = s->loop,
                                        .shards = s->shards,
                                        .route = s->route,
                                        .peers = s->peers,
                                        .broker = config->id,
                                        .data_dir = config->data_dir,
                                        .period_ms = config->scrub_period_ms,
                                        .rate = config->scrub_rate};
    return s->peers == NULL || s->tips == NULL || s->api == NULL || s->history == NULL ||
                   mend_open(&s->mend, &scrub) != STATUS_OK
               ? error_set(error, STATUS_NO_MEMORY, "out of memory")
               : STATUS_OK;
}

NODISCARD static enum status open_controllers(struct server *s, struct error *error)
{
    struct controllers_options options = {
        .loop = s->loop,
        .tls = s->tls,
        .boot = s->boot,
        .broker = s->config->id,
        .zone = s->config->zone,
        .host = s->advertised_host,
        .port =
            s->config->advertised_port != 0 ? s->config->advertised_port : s->config->listen_port,
        .disks = s->disks,
        .presence = s->presence,
        .route = s->route,
        .keys = s->keys,
        .rights = s->rights,
        .catalog = s->catalog,
        .clock = &s->clock,
        .context = s,
        .on_order = on_order,
        .before_beat = before_beat,
        .route_changed = route_changed,
        .rights_changed = server_rights_changed,
        .registered = registered,
        .refused = refused,
    };
    if (getrandom(options.process, sizeof(options.process), 0) != sizeof(options.process)) {
        return error_set(error, STATUS_IO, "the system gives no random bytes");
    }
    return controllers_open(&options, s->config->controllers, &s->controllers, error);
}

NODISCARD static enum status open_listener(struct server *s, struct error *error)
{
    const struct session_options options = {
        .loop = s->loop, .tls = s->tls, .boot = s->boot, .handlers = &handlers, .data = s};
    const struct net_source_limits limits = {.connections = s->config->source_connections,
                                             .handshakes = s->config->source_handshakes};
    enum status status = net_listener_open(&options, s->config->listen_host, s->config->listen_port,
                                           s->config->connections_max, &s->listener, error);
    if (status == STATUS_OK && net_listener_limit(s->listener, &limits) != STATUS_OK) {
        status = error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return status;
}

static void on_signal(uv_signal_t *handle, int signal_number)
{
    struct server *s = handle->data;
    trace(TRACE_INFO, "server", "stopping: %s",
          signal_number == SIGTERM ? "SIGTERM" : "interrupted");
    leave_begin(&s->leave);
}

NODISCARD static enum status open_loop_parts(struct server *s, struct error *error)
{
    struct uv_loop_s *uv = net_loop_uv(s->loop);
    net_turn_init(&s->turn, on_turn);
    s->armed_ms = UINT64_MAX;
    bool ok = uv_signal_init(uv, &s->term) == 0 && uv_signal_init(uv, &s->interrupt) == 0;
    CHECK(ok); /* they only fill in the handles */
    s->has_signals = true;
    s->term.data = s->interrupt.data = s;
    ok = uv_signal_start(&s->term, on_signal, SIGTERM) == 0 &&
         uv_signal_start(&s->interrupt, on_signal, SIGINT) == 0;
    s->disk_watch = net_watch_open(s->loop, store_event_fd(s->store), on_disk, s);
    if (!ok || s->disk_watch == NULL ||
        net_timer_start(s->loop, &s->housekeeping, now(s) + HOUSEKEEPING_MS, on_housekeeping) !=
            STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return STATUS_OK;
}

NODISCARD static enum status open_all(struct server *s, struct error *error)
{
    enum status status = server_open_identity(s, error);
    status = status == STATUS_OK ? server_open_store(s, error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    server_trace_store(s);
    server_choose_host(s);
    status = open_loop_parts(s, error);
    status = status == STATUS_OK ? open_parts(s, error) : status;
    status = status == STATUS_OK ? server_open_routing(s, error) : status;
    status = status == STATUS_OK ? server_open_ledgers(s, error) : status;
    status = status == STATUS_OK ? open_listener(s, error) : status;
    status = status == STATUS_OK ? server_open_front(s, error) : status;
    if (status == STATUS_OK) {
        net_reload_add(&s->reload, s->tls);
        net_reload_add(&s->reload, s->public_tls);
        for (uint32_t i = 0; i < DOORS_MAX; i++) {
            net_reload_add(&s->reload, s->entrances.tls[i]);
        }
        if (net_reload_start(&s->reload, s->loop, (uint32_t)s->config->certificate_check_ms) !=
            STATUS_OK) {
            status = error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
    }
    status = status == STATUS_OK ? open_controllers(s, error) : status;
    server_connect_parts(s);
    if (status == STATUS_OK && doubts_begin(&s->doubts) != STATUS_OK) {
        status = error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return status == STATUS_OK ? server_open_pages(s, error) : status;
}

enum status server_open(const struct server_config *config, struct server **out,
                        struct error *error)
{
    struct server *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    s->config = config;
    s->loop = net_loop_new(NULL);
    s->health.loop = s->loop; /* shards ask for the time while they are opened */
    s->health.clock = &s->clock;
    cluster_clock_init(&s->clock);
    health_open(&s->health, s->config->slow_factor);
    enum status status =
        s->loop == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory") : open_all(s, error);
    if (status != STATUS_OK) {
        server_close(s);
        return status;
    }
    server_check_space(s);
    trace(TRACE_INFO, "server", "ready: broker-%u in zone %s serves %s:%u", config->id,
          config->zone, config->listen_host, config->listen_port);
    *out = s;
    return STATUS_OK;
}

enum status server_run(struct server *s, struct error *error)
{
    server_schedule(s); /* what recovery left to read */
    net_loop_run(s->loop);
    if (s->refused.status != STATUS_OK) {
        *error = s->refused;
    }
    return s->refused.status;
}

void server_stop(struct server *s)
{
    net_loop_stop(s->loop);
}

/* ---- closing ---- */

/* Answers whoever waits, then ends the connections. */
static void close_traffic(struct server *s)
{
    s->closing = true;
    server_close_pages(s);
    relays_close(s->relays);
    front_close(s->front);
    router_close(&s->router);
    ledgers_close(s->ledgers);
    if (s->gateway != NULL) {
        gateway_close(s->gateway);
    }
    mend_close(&s->mend);
    tips_close(s->tips);
    if (s->api != NULL) {
        api_close(s->api);
    }
    shards_close(s->shards);
    if (s->controllers != NULL) {
        controllers_close(s->controllers);
    }
    if (s->peers != NULL) {
        peers_close(s->peers);
    }
    if (s->listener != NULL) {
        net_listener_close(s->listener);
    }
    net_timer_stop(s->loop, &s->deadline);
    net_timer_stop(s->loop, &s->housekeeping);
    net_timer_stop(s->loop, &s->doubts.timer);
    net_reload_stop(&s->reload);
    net_timer_stop(s->loop, &s->leave.timer);
    list_remove(&s->turn.node);
    if (s->disk_watch != NULL) {
        net_watch_close(s->disk_watch);
    }
    if (s->has_signals) {
        uv_close((uv_handle_t *)&s->term, NULL);
        uv_close((uv_handle_t *)&s->interrupt, NULL);
    }
}

void server_close(struct server *s)
{
    if (s == NULL) {
        return;
    }
    if (s->loop != NULL) {
        if (s->turn.node.next == NULL) {
            net_turn_init(&s->turn, on_turn); /* opening did not come this far */
        }
        close_traffic(s);
    }
    store_close(s->store); /* ends the reads that are under way: their calls are answered here */
    net_loop_free(s->loop);
    gateway_free(s->gateway);
    shards_free(s->shards);
    api_free(s->api);
    tips_free(s->tips);
    mend_free(&s->mend);
    peers_free(s->peers);
    controllers_free(s->controllers);
    orders_release(&s->orders);
    presence_free(s->presence);
    free(s->disks);
    relays_free(s->relays);
    front_free(s->front);
    ledgers_free(s->ledgers);
    catalog_free(s->catalog);
    keys_free(s->keys);
    rights_free(s->rights);
    rights_journal_free(s->journal);
    data_key_fetch_release(&s->data_keys);
    held_release(&s->quarantine.held);
    route_free(s->route);
    counts_release(&s->counts);
    history_free(s->history);
    if (s->tls != NULL) {
        net_tls_close(s->tls);
    }
    if (s->public_tls != NULL) {
        net_tls_close(s->public_tls);
    }
    entrances_close(&s->entrances);
    free(s);
}
