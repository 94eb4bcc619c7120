/* The ledgers of a group: what they need of the rest. */
#include <string.h>

#include "base/config.h"
#include "base/minmax.h"
#include "base/random.h"
#include "broker/cluster/repair/retention.h"
#include "broker/server/server_internal.h"
#include "lib/process/memory.h"

enum { CACHE_BYTES_MIN = 1024 * 1024 };

static uint64_t cluster_ms(void *context)
{
    return health_cluster_ms(&((const struct group *)context)->health);
}

/* Followers cannot tell a send from a delete, so the leader keeps sends out of their reserves. */
static struct ledger_replicas replicas(void *context, const struct shard *shard)
{
    const struct group *g = context;
    struct store_status own;
    struct shard_lack others;
    store_status(g->store, &own);
    shard_lack(shard, &others);
    bool is_any_low = own.low, is_any_full = false;
    uint32_t with_space = 1;
    for (uint32_t i = 0; i < others.count; i++) {
        const struct peer_disk disk = peers_disk(g->peers, others.voters[i]);
        is_any_low = is_any_low || disk.low;
        is_any_full = is_any_full || disk.full;
        with_space += !disk.full && peers_is_heard(g->peers, others.voters[i].broker);
    }
    return (struct ledger_replicas){
        .clock_confirmed = shard_site_refusal(shard) == NULL && /* so nothing expires */
                           retention_clock_is_confirmed(shard, g->peers, cluster_ms(context)),
        .disk_low = is_any_low,
        .disk_full = own.full || (is_any_full && 2 * with_space <= others.count + 1)};
}

static void read_archived(void *context, const struct shard *shard, struct log_read *read,
                          struct error *why)
{
    api_read_archived(((struct group *)context)->api, shard, read, why);
}

enum status group_open_ledgers(struct group *g, struct error *error)
{
    const struct server_config *config = g->loop->server->config;
    uint64_t memory = process_memory_bytes("");
    struct ledgers_options options = {.loop = g->loop->net,
                                      .shards = g->shards,
                                      .route = g->loop->view.route,
                                      .catalog = g->loop->view.catalog,
                                      .router = &g->loop->router,
                                      .front = g->loop->front,
                                      .history = g->loop->history,
                                      .vault = g->data_keys.vault,
                                      .broker = config->id,
                                      .memory_bytes = memory == 0 ? UINT64_MAX : memory / 4,
                                      .cache_bytes = config->queue_cache_bytes,
                                      .segment_bytes = config->segment_bytes,
                                      .carry_bytes_per_second = config->copy_bandwidth,
                                      .third_copy_ms = (uint32_t)config->third_copy_wait_ms,
                                      .context = g,
                                      .cluster_ms = cluster_ms,
                                      .confirm = group_confirm,
                                      .read_archived = read_archived,
                                      .replicas = replicas,
                                      .controller = group_controller,
                                      .schedule = group_schedule};
    struct error why;
    if (strcmp(config->queue_memory, "auto") != 0 &&
        config_value_parse(CONFIG_BYTES, config->queue_memory, &options.memory_bytes, &why) !=
            STATUS_OK) {
        return error_set(error, STATUS_INVALID, "queue-memory: %s", why.text);
    }
    if (options.cache_bytes < CACHE_BYTES_MIN) {
        return error_set(error, STATUS_INVALID, "queue-cache-bytes: at least 1MiB");
    }
    random_fill(&options.seed, sizeof(options.seed));
    options.memory_bytes = server_share(g->loop->server, options.memory_bytes);
    options.cache_bytes =
        max_u64(server_share(g->loop->server, options.cache_bytes), CACHE_BYTES_MIN);
    g->ledgers = ledgers_new(&options);
    return g->ledgers == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory") : STATUS_OK;
}
