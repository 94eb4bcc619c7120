/* One group: connects a disk's store, shards, links and ledgers, and gives them their turns. */
#include <errno.h>
#include <sys/statvfs.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "broker/cluster/repair/retention.h"
#include "broker/server/server_internal.h"
#include "broker/server/traffic.h"
#include "broker/stream/api/compactor.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/due.h"

enum { KEY_WANTED_MS = 50 }; /* keys that are missed within this time are fetched together */

static uint64_t now(const struct group *g)
{
    return net_now_ms(g->loop->net);
}

/* ---- turns and timers ---- */

void group_schedule(void *context)
{
    struct group *g = context;
    if (!g->loop->closing) {
        net_turn_schedule(g->loop->net, &g->turn);
    }
}

static void on_deadline(struct net_timer *timer);

static void arm(struct group *g)
{
    uint64_t at_ms = shards_deadline(g->shards);
    if (at_ms == g->armed_ms) {
        return;
    }
    g->armed_ms = at_ms;
    if (at_ms == UINT64_MAX) {
        net_timer_stop(g->loop->net, &g->deadline);
    } else {
        status_ignore(net_timer_start(g->loop->net, &g->deadline, at_ms, on_deadline),
                      "housekeeping arms it again");
    }
}

static void on_deadline(struct net_timer *timer)
{
    struct group *g = CONTAINER_OF(timer, struct group, deadline);
    g->armed_ms = UINT64_MAX;
    shards_tick(g->shards);
    arm(g);
}

void group_publish_beat(struct group *g)
{
    const Weir__BrokerBeat *beat = orders_update_beat(&g->orders);
    PUBLISH(&g->beat, beat);
    g->beat_synced = store_synced(g->store);
}

static void report_counts(struct group *g)
{
    uint32_t leaders, replicas = shards_count(g->shards, &leaders);
    if (replicas != g->orders.beat.replicas || leaders != g->orders.beat.leaders) {
        group_publish_beat(g);
    }
}

static void on_turn(struct net_turn *turn)
{
    struct group *g = CONTAINER_OF(turn, struct group, turn);
    if (g->loop->closing) {
        return;
    }
    ledgers_turn(g->ledgers);
    shards_turn(g->shards); /* the disk first: its write runs beside the sending */
    tips_turn(g->tips);
    peers_turn(g->peers);
    orders_turn(&g->orders);
    report_counts(g);
    arm(g);
}

static void report_when_out(struct group *g)
{
    if (shards_are_out(g->shards) && !g->out_reported) {
        g->out_reported = true;
        uplink_beat_now(g->loop);
    }
}

/* Until others lead, and the process is started again. */
static void resign_while_out(struct group *g)
{
    if (shards_are_out(g->shards)) {
        shards_resign(g->shards);
    }
}

static void on_disk(struct net_watch *watch, void *data)
{
    (void)watch;
    struct group *g = data;
    shards_poll(g->shards);
    ledgers_resume(g->ledgers); /* first: under overload the others leave no room */
    if (api_resume_overtaken_puts(g->api)) {
        size_t waiting = peers_backlog_bytes(g->peers);
        peers_drain(g->peers);
        api_note_overtaking(g->api, waiting - peers_backlog_bytes(g->peers));
    }
    api_resume_puts(g->api);
    report_when_out(g);
}

/* A damaged journal may have lost promises. The metadata of our registration or later have every
 * epoch that we can have promised in an earlier boot (docs/internals/damage.md). */
static void set_floors(struct group *g)
{
    uint64_t version = g->orders.floor_version;
    if (g->floors_known || version == 0 || route_version(g->loop->view.route) < version) {
        return;
    }
    g->floors_known = true;
    for (struct shard *shard = shards_next(g->shards, NULL); shard != NULL;
         shard = shards_next(g->shards, shard)) {
        const struct route_shard *row = route_shard(g->loop->view.route, shard->id);
        enum status status = row == NULL ? STATUS_STALE : shard_floor(shard, row->epoch);
        g->floors_known = g->floors_known && (status == STATUS_OK || status == STATUS_STALE);
    }
}

static void check_space(struct group *g)
{
    struct statvfs fs;
    store_check_space(g->store);
    if (statvfs(g->path, &fs) == 0) {
        /* As for the percentage of df: what is reserved for others is neither used nor free. */
        g->orders.beat.disk_bytes =
            (uint64_t)(fs.f_blocks - fs.f_bfree + fs.f_bavail) * fs.f_frsize;
    } else if (errno == ENOENT) { /* writes to its open files would still succeed */
        shards_fail(g->shards, STATUS_NOT_FOUND, g->path);
    }
}

void group_housekeep(struct group *g)
{
    check_space(g);
    store_close_idle_segments(g->store);
    store_wipe_look(g->store, clock_unix_ms());
    counts_run(&g->counts);
    health_look(&g->health);
    report_when_out(g);
    resign_while_out(g);
    set_floors(g);
    quarantine_run(&g->quarantine, now(g));
    mend_report(&g->mend, &g->orders.beat);
    peers_drain(g->peers);
    if (now(g) >= g->retention_ms) {
        bool soon = retention_run(g->shards, g->loop->view.route, g->peers, now(g),
                                  health_retention_ms(&g->health));
        g->retention_ms = soon ? 0 : (now(g) / RETENTION_EVERY_MS + 1) * RETENTION_EVERY_MS;
    }
    erasures_run(&g->erasures, group_controller(g), now(g));
    compactor_run(g->compactor, group_controller(g));
    loads_run(&g->loads, now(g));
    faults_run(&g->faults, now(g));
    data_key_fetch_look(&g->data_keys, group_controller(g), false);
    group_publish_beat(g);
    arm(g);
}

/* ---- what the links say ---- */

static void touch_shard(struct group *g, uint32_t stream, uint32_t number)
{
    struct shard *shard = shards_find(g->shards, (uint64_t)stream << 32 | number);
    if (shard != NULL) {
        shard_touch(shard);
    }
}

static void touch_stream(struct group *g, uint32_t id)
{
    const struct route_stream *stream = route_stream(g->loop->view.route, id);
    for (uint32_t i = 0; stream != NULL && i < stream->shard_count; i++) {
        touch_shard(g, id, i);
    }
}

void group_before_update(struct group *g, const Weir__MetadataUpdate *update)
{
    bool touches_all = !update->partial && (update->full || g->has_partial_update);
    g->has_partial_update = update->partial;
    for (enum shard_task task = 0; task < SHARD_TASKS; task++) {
        if (touches_all || (task == SHARD_TASK_REPLICATION && update->n_brokers > 0)) {
            shards_sweep(g->shards, task, UINT32_MAX);
        }
    }
    for (size_t i = 0; i < update->n_streams; i++) {
        touch_stream(g, update->streams[i]->id);
    }
    for (size_t i = 0; i < update->n_deleted_streams; i++) {
        touch_stream(g, update->deleted_streams[i]);
    }
    for (size_t i = 0; i < update->n_shards; i++) {
        touch_shard(g, update->shards[i]->stream, update->shards[i]->number);
    }
}

static void update_shards(struct group *g)
{
    FOR_EACH_DUE (shard, g->shards, SHARD_TASK_METADATA) {
        const struct route_shard *row = route_shard(g->loop->view.route, shard->id);
        if (row != NULL && row->open && shard->waits_for_parents) {
            shard_open_child(shard);
        }
        shard_archive_refresh(shard);
    }
}

void group_on_route_changed(struct group *g)
{
    peers_sync(g->peers);
    data_key_fetch_look(&g->data_keys, group_controller(g), true);
    if (route_version(g->loop->view.route) != 0) {
        update_shards(g);
        set_floors(g);
    }
    ledgers_on_route_changed(g->ledgers);
}

void group_on_registered(struct group *g)
{
    if (g->orders.disk_gen == 0) {
        disks_on_registered(g->loop->server->disks, g->index);
    }
    g->orders.disk_gen = g->loop->disk_gens[g->index];
    g->orders.floor_version = g->loop->floor_version;
    shards_sweep(g->shards, SHARD_TASK_SIZES, UINT32_MAX); /* this controller may know none */
    g->loads.round++;
    shards_sweep(g->shards, SHARD_TASK_SCALING, UINT32_MAX);
    set_floors(g);
    peers_on_registered(g->peers);
}

void group_serve(void *context, struct session_call *call)
{
    struct group *g = context;
    const struct server *s = g->loop->server;
    if (g->loop->closing) {
        session_reply_error(call, STATUS_CLOSING, NULL, "broker-%u is stopping", s->config->id);
    } else if (!api_called(g->api, call) && !ledgers_called(g->ledgers, call) &&
               !tips_called(g->tips, call) && !repairs_called(g->mend.repairs, call) &&
               !traffic_called(&(struct traffic_source){&g->counts, g->api, &g->judge, s->boot},
                               call)) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL, "brokers do not answer this method");
    }
}

/* ---- what its parts ask ---- */

struct session *group_controller(void *context)
{
    return uplink_controller(((const struct group *)context)->loop);
}

void group_confirm(void *context, struct api_tip *tip)
{
    tips_confirm(((struct group *)context)->tips, tip);
}

static bool may_read(void *context, const struct session_call *call, uint64_t shard)
{
    return judge_reader(&((const struct group *)context)->judge, call, shard);
}

static enum status authorize_batches(void *context, const struct session_call *call, uint64_t shard,
                                     const struct bytes *pieces, uint32_t piece_count,
                                     struct error *error)
{
    return judge_batches(&((const struct group *)context)->judge, call, shard,
                         (struct access_batches){.pieces = pieces, .piece_count = piece_count},
                         error);
}

static uint64_t erasure_of_shard(void *context, uint64_t shard, struct pass_filter *out)
{
    struct group *g = context;
    return erasures_find(&g->erasures, shard, out);
}

static bool is_clock_confirmed(void *context, const struct shard *shard)
{
    const struct group *g = context;
    return retention_clock_is_confirmed(shard, g->peers, health_retention_ms(&g->health));
}

static void on_key_timer(struct net_timer *timer)
{
    struct group *g = CONTAINER_OF(timer, struct group, key_timer);
    data_key_fetch_look(&g->data_keys, group_controller(g), false);
}

static void on_key_wanted(struct data_key_fetch *fetch)
{
    struct group *g = CONTAINER_OF(fetch, struct group, data_keys);
    if (!g->loop->closing && !net_timer_is_set(&g->key_timer)) {
        status_ignore(net_timer_start(g->loop->net, &g->key_timer,
                                      max_u64(now(g) + KEY_WANTED_MS, g->data_keys.not_before_ms),
                                      on_key_timer),
                      "housekeeping looks too");
    }
}

static void on_reset_changed(void *context)
{
    uplink_beat_now(((struct group *)context)->loop);
}

static size_t tell_calls(void *context, Weir__CallCount ***out)
{
    struct gateway *gateway = ((struct group *)context)->loop->gateway;
    return gateway == NULL ? 0 : gateway_call_counts(gateway, out);
}

static void hear_calls(void *context, uint32_t broker, uint64_t boot, Weir__CallCount *const *list,
                       size_t count)
{
    struct gateway *gateway = ((struct group *)context)->loop->gateway;
    if (gateway != NULL) {
        gateway_on_call_counts(gateway, broker, boot, list, count);
    }
}

static void fill_versions(void *context, Weir__Ping *ping)
{
    const struct server_loop *l = ((struct group *)context)->loop;
    doubts_tell(&l->doubts, &ping->rights_version, &ping->keys_version);
    ping->catalog_version = catalog_version(l->view.catalog);
}

static void on_versions(void *context, const Weir__Ping *ping)
{
    uplink_on_peer_versions(((struct group *)context)->loop, ping);
}

/* ---- life ---- */

/* False: out of memory. */
static bool open_parts(struct group *g)
{
    const struct server_loop *l = g->loop;
    const struct server *s = l->server;
    const struct server_config *config = s->config;
    const struct peers_options peers = {.loop = l->net,
                                        .tls = s->tls,
                                        .boot = s->boot,
                                        .broker = config->id,
                                        .group = g->index,
                                        .shards = g->shards,
                                        .presence = s->presence,
                                        .route = l->view.route,
                                        .copy_bytes = config->copy_bandwidth,
                                        .context = g,
                                        .schedule = group_schedule,
                                        .reset_changed = on_reset_changed,
                                        .tell_calls = tell_calls,
                                        .hear_calls = hear_calls,
                                        .fill_versions = fill_versions,
                                        .on_versions = on_versions};
    g->peers = peers_new(&peers);
    g->tips = tips_new(g->shards, g->peers, g, group_schedule);
    const struct api_options api = {
        .history = l->history,
        .quotas = l->quotas,
        .loop = l->net,
        .shards = g->shards,
        .route = l->view.route,
        .router = &g->loop->router,
        .meter = l->meter,
        .broker = config->id,
        .confirm = group_confirm,
        .may_read = may_read,
        .authorize_batches = authorize_batches,
        .vault = g->data_keys.vault,
        .context = g,
        .limits = server_api_limits(s),
        .third_copy_ms = (uint32_t)config->third_copy_wait_ms,
    };
    g->api = api_new(&api);
    g->compactor =
        compactor_new(&(struct compactor_options){.api = g->api,
                                                  .is_clock_confirmed = is_clock_confirmed,
                                                  .erasure = erasure_of_shard,
                                                  .context = g});
    const struct scrub_options scrub = {.loop = l->net,
                                        .shards = g->shards,
                                        .route = l->view.route,
                                        .peers = g->peers,
                                        .broker = config->id,
                                        .data_dir = g->path,
                                        .period_ms = config->scrub_period_ms,
                                        .rate = server_share(s, config->scrub_rate)};
    return g->peers != NULL && g->tips != NULL && g->api != NULL && g->compactor != NULL &&
           mend_open(&g->mend, &scrub) == STATUS_OK &&
           (g->disk_watch = net_watch_open(l->net, store_event_fd(g->store), on_disk, g)) != NULL;
}

/* What runs by itself gets what it needs. */
static void connect_parts(struct group *g)
{
    const struct server *s = g->loop->server;
    struct route *route = g->loop->view.route;
    orders_init(&g->orders, &(struct orders_options){.boot = s->boot,
                                                     .broker = s->config->id,
                                                     .has_groups = s->group_count > 1,
                                                     .shards = g->shards,
                                                     .route = route,
                                                     .context = g,
                                                     .schedule = group_schedule,
                                                     .controller = group_controller});
    g->exit = (struct route_exit){.loop = g->loop->net,
                                  .serve = group_serve,
                                  .link = routing_link,
                                  .kept = shards_kept(g->shards),
                                  .api = g->api,
                                  .context = g};
    g->caller = (struct caller){.loop = g->loop, .group = g};
    g->data_keys.shards = g->shards;
    g->data_keys.on_wanted = on_key_wanted;
    g->health.path = g->path;
    g->health.is_first = g->index == 0;
    g->health.store = g->store;
    g->health.peers = g->peers;
    g->health.orders = &g->orders;
    g->judge = g->loop->judge;
    g->judge.shards = g->shards;
    g->counts = (struct counts){.shards = g->shards, .route = route};
    g->loads =
        (struct loads){.api = g->api, .shards = g->shards, .orders = &g->orders, .boot = s->boot};
    g->faults = (struct faults){
        .peers = g->peers, .mend = &g->mend, .orders = &g->orders, .is_first = g->index == 0};
    g->erasures = (struct group_erasures){.path = g->path,
                                          .group = g->index,
                                          .group_count = s->group_count,
                                          .store = g->store,
                                          .shards = g->shards,
                                          .route = route,
                                          .compactor = g->compactor,
                                          .ledgers = &g->ledgers};
    g->quarantine = (struct quarantine){
        .broker = s->config->id,
        .data_dir = g->path,
        .after_ms = s->config->quarantine_after_ms,
        .keep_ms = s->config->quarantine_keep_ms,
        .store = g->store,
        .shards = g->shards,
        .route = route,
        .peers = g->peers,
        .orders = &g->orders,
        .held = {.route = route, .orders = &g->orders, .boot = s->boot},
    };
}

enum status group_open(struct group *g, struct error *error)
{
    const struct server_loop *l = g->loop;
    const struct server_config *config = l->server->config;
    struct shards_hooks hooks = group_shards_hooks;
    hooks.context = g;
    store_set_home(g->store);
    net_turn_init(&g->turn, on_turn);
    g->armed_ms = UINT64_MAX;
    g->health = l->time; /* shards ask for the time while they are opened */
    health_open(&g->health, config->slow_factor);
    enum status status = data_key_fetch_open(&g->data_keys, l->net, l->view.route,
                                             config->data_key_refresh_ms, config->data_key_life_ms);
    status = status == STATUS_OK ? shards_open(g->store, &hooks, config->id, &g->shards) : status;
    if (status != STATUS_OK) {
        return error_set(error, status, "the shards cannot be opened: %s", status_text(status));
    }
    if (!open_parts(g)) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    connect_parts(g);
    check_space(g);
    group_publish_beat(g);
    group_schedule(g); /* what recovery left to read */
    return group_open_ledgers(g, error);
}

void group_close(struct group *g)
{
    mend_close(&g->mend);
    tips_close(g->tips);
    if (g->compactor != NULL) {
        compactor_close(g->compactor);
    }
    if (g->api != NULL) {
        api_close(g->api);
    }
    shards_close(g->shards);
    if (g->peers != NULL) {
        peers_close(g->peers);
    }
    net_timer_stop(g->loop->net, &g->deadline);
    net_timer_stop(g->loop->net, &g->key_timer);
    net_watch_close(g->disk_watch);
}

void group_free(struct group *g)
{
    shards_free(g->shards);
    compactor_free(g->compactor);
    erasures_release(&g->erasures);
    api_free(g->api);
    tips_free(g->tips);
    mend_free(&g->mend);
    peers_free(g->peers);
    orders_release(&g->orders);
    ledgers_free(g->ledgers);
    data_key_fetch_release(&g->data_keys);
    held_release(&g->quarantine.held);
    counts_release(&g->counts);
}
