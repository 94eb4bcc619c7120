/* Steps of opening a broker: who it is, its disk, how others reach it, what its parts need. */
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/config.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "broker/server/server_internal.h"
#include "lib/process/memory.h"

enum status server_open_identity(struct server *s, struct error *error)
{
    const struct server_config *config = s->config;
    enum status status =
        net_tls_open(config->ca_file, config->cert_file, config->key_file, &s->tls, error);
    if (status != STATUS_OK) {
        return status;
    }
    const struct rpc_identity *self = net_tls_identity(s->tls);
    if (self->role != RPC_ROLE_BROKER || self->id != config->id) {
        return error_set(error, STATUS_WRONG_IDENTITY,
                         "%s is the certificate of %s, not of broker-%u", config->cert_file,
                         self->name, config->id);
    }
    return STATUS_OK;
}

/* *out stays as it is for "auto". */
NODISCARD static enum status parse_size(const char *key, const char *text, uint64_t *out,
                                        struct error *error)
{
    struct error why;
    if (strcmp(text, "auto") != 0 &&
        config_value_parse(CONFIG_BYTES, text, out, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s: %s", key, why.text);
    }
    return STATUS_OK;
}

/* Small containers have been sized without it. */
static uint64_t auto_cache_bytes(void)
{
    enum { MEMORY_MIN = 1 << 30, PART = 16, CACHE_MAX = 256 << 20 };
    uint64_t memory = process_memory_bytes("");
    return memory < MEMORY_MIN ? 0 : min_u64(memory / PART, CACHE_MAX);
}

enum status server_open_store(struct server *s, struct error *error)
{
    const struct server_config *config = s->config;
    struct store_options options;
    store_options_init(&options);
    options.broker = config->id;
    memcpy(options.cluster_id, net_tls_identity(s->tls)->cluster, CLUSTER_ID_BYTES);
    options.segment_bytes = config->segment_bytes;
    options.journal_file_bytes = config->journal_file_bytes;
    options.journal_files = config->journal_files;
    options.ring_bytes = config->ring_bytes;
    options.block_bytes = (uint32_t)config->block_bytes;
    options.backend =
        strcmp(config->io_backend, "threads") == 0 ? JOURNAL_BACKEND_THREAD : JOURNAL_BACKEND_AUTO;
    options.buffered = !config->direct_io;
    options.direct_bytes = config->direct_io ? options.direct_bytes : 0;
    options.reserve_bytes = UINT64_MAX;
    options.cache_bytes = auto_cache_bytes();
    enum status status =
        parse_size("disk-reserve", config->disk_reserve, &options.reserve_bytes, error);
    if (status == STATUS_OK) {
        status = parse_size("cache-bytes", config->cache_bytes, &options.cache_bytes, error);
    }
    if (status == STATUS_OK) {
        const struct disks_options all = {
            .data_dirs = config->data_dir, .groups_per_dir = 1, .store = options};
        status = disks_open(&all, &s->disks, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    s->store = s->disks->disk[0].store;
    s->presence = presence_new(s->disks->count);
    if (s->presence == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct store_status disk;
    store_status(s->store, &disk);
    if (strcmp(config->io_backend, "uring") == 0 && !disk.journal.uring) {
        return error_set(error, STATUS_UNSUPPORTED,
                         "io-backend: this machine does not allow io_uring; use auto or threads");
    }
    return STATUS_OK;
}

void server_trace_store(struct server *s)
{
    struct store_info info;
    struct store_status disk;
    store_info(s->store, &info);
    store_status(s->store, &disk);
    s->boot = info.boot_id;
    trace(TRACE_INFO, "server",
          "%s: boot %llu, %u shards (%u uncertain, %u in quarantine), journal by %s%s",
          s->config->data_dir, (unsigned long long)info.boot_id, info.shards, info.uncertain_shards,
          info.quarantined, disk.journal.uring ? "io_uring" : "a thread",
          disk.journal.direct ? ", direct" : "");
    if (info.recovery.damaged_blocks > 0) {
        trace(TRACE_ERROR, "server",
              "%llu blocks of the journal were damaged after they had been synced",
              (unsigned long long)info.recovery.damaged_blocks);
    }
}

/* How others reach us. */
void server_choose_host(struct server *s)
{
    const char *host = s->config->advertised_host;
    if (host[0] == '\0') {
        host = s->config->listen_host;
    }
    if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0) {
        if (gethostname(s->advertised_host, sizeof(s->advertised_host) - 1) == 0) {
            return;
        }
        host = "localhost";
    }
    (void)snprintf(s->advertised_host, sizeof(s->advertised_host), "%s", host);
}

void server_check_space(struct server *s)
{
    struct statvfs fs;
    store_check_space(s->store);
    if (statvfs(s->config->data_dir, &fs) == 0) {
        s->orders.beat.disk_bytes = (uint64_t)fs.f_blocks * fs.f_frsize;
    }
}

void server_rights_changed(void *context)
{
    struct server *s = context;
    api_rights_changed(s->api);
    if (s->gateway != NULL) {
        gateway_on_rights_changed(s->gateway);
    }
}

static struct session *active_controller(void *context)
{
    return controllers_session(((const struct server *)context)->controllers);
}

void server_connect_parts(struct server *s)
{
    orders_init(&s->orders, &(struct orders_options){.boot = s->boot,
                                                     .broker = s->config->id,
                                                     .has_groups = s->disks->count > 1,
                                                     .shards = s->shards,
                                                     .route = s->route,
                                                     .context = s,
                                                     .schedule = server_schedule,
                                                     .controller = active_controller});
    s->health.store = s->store;
    s->health.peers = s->peers;
    s->health.orders = &s->orders;
    s->health.tls = s->tls;
    s->doubts = (struct doubts){.broker = s->config->id,
                                .life_ms = s->config->rights_life_ms,
                                .loop = s->loop,
                                .rights = s->rights,
                                .keys = s->keys,
                                .route = s->route,
                                .peers = s->peers,
                                .controllers = s->controllers,
                                .changed = server_rights_changed,
                                .context = s};
    s->judge = (struct judge){.route = s->route,
                              .rights = s->rights,
                              .shards = s->shards,
                              .catalog = s->catalog,
                              .keys = s->keys,
                              .doubts = &s->doubts,
                              .health = &s->health,
                              .doors = &s->entrances.native};
    s->counts = (struct counts){.shards = s->shards, .route = s->route};
    s->leave = (struct leave){.loop = s->loop,
                              .store = s->store,
                              .shards = s->shards,
                              .controllers = s->controllers,
                              .gateway = s->gateway,
                              .front = s->front,
                              .handover_ms = s->config->shutdown_handover_ms,
                              .drain_ms = s->config->shutdown_drain_ms};
    s->loads =
        (struct loads){.api = s->api, .shards = s->shards, .orders = &s->orders, .boot = s->boot};
    s->quarantine = (struct quarantine){
        .broker = s->config->id,
        .data_dir = s->config->data_dir,
        .after_ms = s->config->quarantine_after_ms,
        .keep_ms = s->config->quarantine_keep_ms,
        .store = s->store,
        .shards = s->shards,
        .route = s->route,
        .peers = s->peers,
        .orders = &s->orders,
        .held = {.route = s->route, .orders = &s->orders, .boot = s->boot},
    };
}
