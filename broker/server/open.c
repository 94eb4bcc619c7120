/* Steps of opening a broker: who it is, its disks, how others reach it, its budgets. */
#include <stdio.h>
#include <string.h>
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

/* Small containers have been sized without it. A loop writes its part in about a second, and a broker
 * with one loop often shares its machine. */
static uint64_t auto_cache_bytes(uint32_t loops)
{
    enum { MEMORY_MIN = 1 << 30, PART = 16, CACHE_PER_LOOP = 256 << 20 };
    uint64_t memory = process_memory_bytes("");
    return memory < MEMORY_MIN ? 0 : min_u64(memory / PART, (uint64_t)loops * CACHE_PER_LOOP);
}

static uint32_t fitted_groups(const struct server_config *config)
{
    return strcmp(config->groups_per_dir, "auto") != 0
               ? 0
               : disks_fit_to_machine(server_config_loops(config), process_memory_bytes(""),
                                      config->ring_bytes);
}

static void trace_store(const struct group_disk *group)
{
    struct store_info info;
    struct store_status disk;
    store_info(group->store, &info);
    store_status(group->store, &disk);
    trace(TRACE_INFO, "server",
          "%s: boot %llu, %u shards (%u uncertain, %u in quarantine), journal by %s%s", group->path,
          (unsigned long long)info.boot_id, info.shards, info.uncertain_shards, info.quarantined,
          disk.journal.uring ? "io_uring" : "a thread", disk.journal.direct ? ", direct" : "");
    if (info.recovery.damaged_blocks > 0) {
        trace(TRACE_ERROR, "server",
              "%llu blocks of the journal were damaged after they had been synced",
              (unsigned long long)info.recovery.damaged_blocks);
    }
}

enum status server_open_disks(struct server *s, struct error *error)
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
    options.cache_bytes = auto_cache_bytes(server_config_loops(config));
    enum status status =
        parse_size("disk-reserve", config->disk_reserve, &options.reserve_bytes, error);
    if (status == STATUS_OK) {
        status = parse_size("cache-bytes", config->cache_bytes, &options.cache_bytes, error);
    }
    if (status == STATUS_OK) {
        const struct disks_options all = {.data_dirs = config->data_dir,
                                          .groups_per_dir = server_config_groups(config),
                                          .store = options,
                                          .fitted_groups = fitted_groups(config)};
        status = disks_open(&all, &s->disks, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    trace(TRACE_INFO, "server", "the cache of large batches takes up to %llu MiB",
          (unsigned long long)(options.cache_bytes >> 20));
    s->boot = s->disks->boot;
    s->group_count = s->disks->count;
    s->presence = presence_new(s->disks->count);
    if (s->presence == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct store_status disk;
    store_status(s->disks->disk[0].store, &disk);
    if (strcmp(config->io_backend, "uring") == 0 && !disk.journal.uring) {
        return error_set(
            error, STATUS_UNSUPPORTED,
            "io-backend: this machine does not allow io_uring, or its kernel is too old; "
            "use auto or threads");
    }
    for (uint32_t i = 0; i < s->group_count; i++) {
        trace_store(&s->disks->disk[i]);
    }
    return STATUS_OK;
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

uint64_t server_share(const struct server *s, uint64_t budget)
{
    return budget == 0 ? 0 : max_u64(budget / s->group_count, 1);
}

struct api_limits server_api_limits(const struct server *s)
{
    const struct server_config *config = s->config;
    return (struct api_limits){.write_bytes = config->limit_write_bytes,
                               .write_records = config->limit_write_records,
                               .read_bytes = config->limit_read_bytes,
                               .read_calls = config->limit_read_calls,
                               .iterator_calls = config->limit_iterator_calls,
                               .subscription_bytes = config->limit_subscription_bytes};
}
