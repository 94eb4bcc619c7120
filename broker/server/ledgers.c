#include "broker/server/ledgers.h"

#include <string.h>
#include <sys/random.h>

#include "base/config.h"
#include "broker/repair/retention.h"
#include "broker/server/server_internal.h"
#include "lib/process/memory.h"

enum { CACHE_BYTES_MIN = 1024 * 1024 };

static uint64_t cluster_ms(void *context)
{
    return health_cluster_ms(&((const struct server *)context)->health);
}

static void confirm(void *context, struct api_tip *tip)
{
    tips_confirm(((struct server *)context)->tips, tip);
}

static struct session *controller(void *context)
{
    const struct server *s = context;
    return s->controllers == NULL ? NULL : controllers_session(s->controllers);
}

/* Followers cannot tell a send from a delete, so the leader keeps sends out of their reserves. */
static struct ledger_replicas replicas(void *context, const struct shard *shard)
{
    const struct server *s = context;
    struct store_status own;
    struct shard_lack others;
    store_status(s->store, &own);
    shard_lack(shard, &others);
    bool is_any_low = own.low, is_any_full = false;
    uint32_t with_space = 1;
    for (uint32_t i = 0; i < others.count; i++) {
        const struct peer_disk disk = peers_disk(s->peers, others.voters[i]);
        is_any_low = is_any_low || disk.low;
        is_any_full = is_any_full || disk.full;
        with_space += !disk.full && peers_is_heard(s->peers, others.voters[i].broker);
    }
    return (struct ledger_replicas){
        .clock_confirmed = retention_clock_is_confirmed(shard, s->peers, cluster_ms(context)),
        .disk_low = is_any_low,
        .disk_full = own.full || (is_any_full && 2 * with_space <= others.count + 1)};
}

enum status server_open_ledgers(struct server *s, struct error *error)
{
    const struct server_config *config = s->config;
    uint64_t memory = process_memory_bytes("");
    struct ledgers_options options = {.loop = s->loop,
                                      .shards = s->shards,
                                      .route = s->route,
                                      .catalog = s->catalog,
                                      .router = &s->router,
                                      .vault = s->data_keys.vault,
                                      .broker = config->id,
                                      .memory_bytes = memory == 0 ? UINT64_MAX : memory / 4,
                                      .cache_bytes = config->queue_cache_bytes,
                                      .segment_bytes = config->segment_bytes,
                                      .carry_bytes_per_second = config->copy_bandwidth,
                                      .third_copy_ms = (uint32_t)config->third_copy_wait_ms,
                                      .context = s,
                                      .cluster_ms = cluster_ms,
                                      .confirm = confirm,
                                      .replicas = replicas,
                                      .controller = controller,
                                      .schedule = server_schedule};
    struct error why;
    if (strcmp(config->queue_memory, "auto") != 0 &&
        config_value_parse(CONFIG_BYTES, config->queue_memory, &options.memory_bytes, &why) !=
            STATUS_OK) {
        return error_set(error, STATUS_INVALID, "queue-memory: %s", why.text);
    }
    if (options.cache_bytes < CACHE_BYTES_MIN) {
        return error_set(error, STATUS_INVALID, "queue-cache-bytes: at least 1MiB");
    }
    if (getrandom(&options.seed, sizeof(options.seed), 0) != sizeof(options.seed)) {
        return error_set(error, STATUS_IO, "the system gives no random bytes");
    }
    s->ledgers = ledgers_new(&options);
    s->relays = relays_new(&s->router, s->catalog, s->front);
    return s->ledgers == NULL || s->relays == NULL
               ? error_set(error, STATUS_NO_MEMORY, "out of memory")
               : STATUS_OK;
}
