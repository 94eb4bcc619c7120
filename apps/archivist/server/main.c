/* weir-archivist: the worker for the archive. */
#include <malloc.h>
#include <stdio.h>

#include <curl/curl.h>

#include "apps/archivist/server/worker.h"
#include "lib/objects/credentials.h"
#include "lib/objects/proxy.h"
#include "lib/process/memory.h"

enum {
    MEMORY_MIN = 256 * 1024 * 1024,
    MAPPED_FROM =
        16 * 1024 * 1024, /* blocks of the cache reuse their pages, pieces give them back */
    KEPT_FREE = 32 * 1024 * 1024,
};

struct archivist_config {
    struct worker_config common;
    uint64_t memory;
    char *credentials_file, *allow, *proxy, *proxy_hosts;
};

#define KEY(name, type, field, fallback, help)                               \
    {                                                                        \
        name, type, offsetof(struct archivist_config, field), fallback, help \
    }

static const struct config_key keys[] = {
    KEY("memory", CONFIG_BYTES, memory, "512MiB",
        "half for uploads, and half for the cache of old records; at least 256MiB"),
    KEY("credentials-file", CONFIG_STRING, credentials_file, "",
        "where the credentials of targets with --worker-credentials come from"),
    KEY("allow", CONFIG_STRING, allow, "",
        "loopback, local or link-local addresses and networks that the store's host name may resolve to (others need no entry): 127.0.0.0/8,::1"),
    KEY("proxy", CONFIG_STRING, proxy, "", PROXY_HELP),
    KEY("proxy-hosts", CONFIG_STRING, proxy_hosts, "", PROXY_HOSTS_HELP),
};

static enum status check(const void *config, struct error *error)
{
    const struct archivist_config *c = config;
    struct guard guard;
    if (c->memory < MEMORY_MIN) {
        return error_set(error, STATUS_INVALID, "memory must be at least 256MiB");
    }
    if (strlen(c->common.name) >= NODE_NAME_BYTES) {
        return error_set(error, STATUS_INVALID, "name has at most %d bytes", NODE_NAME_BYTES - 1);
    }
    enum status status = proxy_check(c->proxy, c->proxy_hosts, error);
    return status == STATUS_OK ? guard_parse(c->allow, &guard, error) : status;
}

static void write_metrics(void *context, struct metrics *m)
{
    static const char *const methods[STORE_METHODS] = {"PUT", "GET", "LIST", "DELETE"};
    struct worker *w = context;
    worker_lock(w);
    uint32_t shards = w->own_shards;
    worker_unlock(w);
    metrics_one(m, "weir_archivist_shards", METRIC_GAUGE, "Shards that this worker archives.",
                shards);
    metrics_family(m, "weir_archivist_requests_total", METRIC_COUNTER,
                   "Requests to the store; a listing counts once.");
    for (size_t i = 0; i < STORE_METHODS; i++) {
        metrics_put(m, (double)atomic_load(&w->requests[i]), "method", methods[i], NULL);
    }
    metrics_one(m, "weir_archivist_failures_total", METRIC_COUNTER,
                "Requests to the store that failed.", (double)atomic_load(&w->failures));
    metrics_one(m, "weir_archivist_uploaded_bytes_total", METRIC_COUNTER,
                "Bytes written to the store.", (double)atomic_load(&w->uploaded_bytes));
    metrics_one(m, "weir_archivist_fetched_bytes_total", METRIC_COUNTER,
                "Bytes read from the store, also to verify uploads.",
                (double)atomic_load(&w->fetched_bytes));
    metrics_one(m, "weir_archivist_served_bytes_total", METRIC_COUNTER,
                "Bytes of old records returned to brokers.", (double)atomic_load(&w->served_bytes));
    metrics_one(m, "weir_archivist_cache_bytes", METRIC_GAUGE,
                "Memory of the cache of old records.", (double)cache_bytes(w->cache));
}

static enum status start(void *context, struct worker_process *process, const void *loaded,
                         struct error *error)
{
    struct worker *worker = context;
    const struct archivist_config *config = loaded;
    if (net_tls_identity(process->client->tls)->role != RPC_ROLE_WORKER) {
        return error_set(error, STATUS_INVALID, "cert-file %s must have the role worker",
                         config->common.cert_file);
    }
    worker->process = process;
    worker->client = process->client;
    (void)snprintf(worker->name, sizeof(worker->name), "%s", process->name);
    worker->memory = config->memory;
    worker->state = (Weir__ArchivedState)WEIR__ARCHIVED_STATE__INIT;
    list_init(&worker->reads);
    list_init(&worker->links);
    (void)pthread_mutex_init(&worker->lock, NULL);
    (void)pthread_mutex_init(&worker->packs_lock, NULL);
    (void)pthread_cond_init(&worker->synced, NULL);
    (void)pthread_cond_init(&worker->sync_wanted, NULL);
    (void)pthread_cond_init(&worker->has_work, NULL);
    (void)pthread_cond_init(&worker->has_reads, NULL);
    worker->cache = cache_new(config->memory / 2);
    worker->keys = cipher_keys_new();
    if (worker->cache == NULL || worker->keys == NULL ||
        curl_global_init(CURL_GLOBAL_DEFAULT) != 0) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    proxy_configure(config->proxy, config->proxy_hosts);
    credentials_configure(config->credentials_file, &process->is_stopping);
    enum status status = guard_parse(config->allow, &worker->guard, error);
    if (status != STATUS_OK) {
        return status;
    }
    serve_begin(worker);
    worker->syncing = lane_start(worker, sync_run);
    return worker->syncing != NULL ? STATUS_OK
                                   : error_set(error, STATUS_NO_MEMORY, "cannot start a thread");
}

static void on_stopping(void *context)
{
    struct worker *worker = context;
    worker_lock(worker);
    (void)pthread_cond_broadcast(&worker->synced);
    (void)pthread_cond_broadcast(&worker->sync_wanted);
    (void)pthread_cond_broadcast(&worker->has_work);
    (void)pthread_cond_broadcast(&worker->has_reads);
    worker_unlock(worker);
    cache_stop(worker->cache);
}

static void stop(void *context)
{
    struct worker *worker = context;
    lane_join(worker->syncing);
    if (worker->standby != NULL) {
        lane_join(worker->standby);
    }
    for (uint32_t i = 0; i < worker->lane_count; i++) {
        lane_join(worker->lanes[i]);
    }
    IDMAP_FOR_EACH (node, &worker->slots) {
        slot_remove(worker, CONTAINER_OF(node, struct slot, by_shard));
    }
    spool_free(worker->spool);
    buf_release(&worker->written_packs);
    buf_release(&worker->recovery.body);
    cache_free(worker->cache);
    cipher_keys_free(&worker->keys);
}

static const struct worker_type type = {
    .program = "weir-archivist",
    .summary =
        "Archives streams in an object store, and reads them back for brokers.\n"
        "To restore a lost cluster, see: weir-archivist fetch-keys --help, fetch-state --help",
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
    .config_bytes = sizeof(struct archivist_config),
    .check = check,
    .start = start,
    .on_stopping = on_stopping,
    .stop = stop,
    .write_metrics = write_metrics,
    .probe = presence_probe,
};

int main(int argc, char **argv)
{
    static struct worker worker;
    if (argc > 1 && strcmp(argv[1], "fetch-state") == 0) {
        return fetch_state_main(argc - 1, argv + 1);
    }
    if (argc > 1 && strcmp(argv[1], "fetch-keys") == 0) {
        return fetch_keys_main(argc - 1, argv + 1);
    }
    /* With a heap for each lane, every heap would keep the most that it has ever held. */
    (void)mallopt(M_ARENA_MAX, 1);
    process_keep_memory(MAPPED_FROM, KEPT_FREE);
    return worker_main(&type, &worker, argc, argv);
}
