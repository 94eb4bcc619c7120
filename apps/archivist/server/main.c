/* weir-archivist: reads its configuration, and archives until SIGTERM or SIGINT. */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <curl/curl.h>

#include "apps/archivist/server/config.h"
#include "apps/archivist/server/worker.h"
#include "base/trace.h"
#include "lib/process/daemon.h"
#include "lib/process/memory.h"

enum {
    MAPPED_FROM =
        16 * 1024 * 1024, /* blocks of the cache reuse their pages, pieces give them back */
    KEPT_FREE = 32 * 1024 * 1024,
};

struct program {
    struct archivist_config config, scratch;
    struct worker worker;
    struct daemon daemon;
};

static void write_metrics(void *context, struct metrics *m)
{
    static const char *const methods[STORE_METHODS] = {"PUT", "GET", "LIST", "DELETE"};
    struct worker *w = &((struct program *)context)->worker;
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

static enum status open_worker(struct worker *worker, const struct archivist_config *config,
                               struct error *error)
{
    const struct weir_options options = {.bootstrap = config->controllers,
                                         .ca_file = config->ca_file,
                                         .cert_file = config->cert_file,
                                         .key_file = config->key_file};
    struct weir_error why = {0};
    char host[40] = "";
    handle_random(&worker->nonce, sizeof(worker->nonce));
    (void)gethostname(host, sizeof(host) - 1);
    if (config->name[0] != '\0') {
        (void)snprintf(worker->name, sizeof(worker->name), "%s", config->name);
    } else {
        (void)snprintf(worker->name, sizeof(worker->name), "%s-%d-%04x", host, (int)getpid(),
                       (unsigned)(worker->nonce & 0xffff));
    }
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
    if (worker->cache == NULL || curl_global_init(CURL_GLOBAL_DEFAULT) != 0) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = guard_parse(config->allow, &worker->guard, error);
    if (status == STATUS_OK && weir_client_open(&options, &worker->client, &why) != WEIR_OK) {
        return error_set(error, (enum status)why.status, "%s", why.text);
    }
    if (status == STATUS_OK && net_tls_identity(worker->client->tls)->role != RPC_ROLE_WORKER) {
        return error_set(error, STATUS_INVALID, "cert-file %s must have the role worker",
                         config->cert_file);
    }
    return status;
}

static void close_worker(struct worker *worker, struct lane *syncing)
{
    worker_lock(worker);
    atomic_store(&worker->stop, true);
    (void)pthread_cond_broadcast(&worker->synced);
    (void)pthread_cond_broadcast(&worker->sync_wanted);
    (void)pthread_cond_broadcast(&worker->has_work);
    (void)pthread_cond_broadcast(&worker->has_reads);
    worker_unlock(worker);
    cache_stop(worker->cache);
    lane_join(syncing);
    for (uint32_t i = 0; i < worker->lane_count; i++) {
        lane_join(worker->lanes[i]);
    }
    weir_client_close(worker->client);
    IDMAP_FOR_EACH (node, &worker->slots) {
        slot_remove(worker, CONTAINER_OF(node, struct slot, by_shard));
    }
    cache_free(worker->cache);
}

static enum status run(void *context, struct error *error)
{
    struct program *p = context;
    const struct daemon_options daemon = {.program = &archivist_program,
                                          .config = &p->config,
                                          .scratch = &p->scratch,
                                          .name = p->worker.name,
                                          .log_level = p->config.log_level,
                                          .metrics_listen = p->config.metrics_listen,
                                          .context = p,
                                          .metrics = write_metrics};
    enum status status = open_worker(&p->worker, &p->config, error);
    status = status == STATUS_OK ? daemon_open(&p->daemon, &daemon, error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    struct lane *syncing = lane_start(&p->worker, sync_run);
    if (syncing == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "cannot start a thread");
    }
    serve_begin(&p->worker);
    trace(TRACE_INFO, "server", "archiving as %s", p->worker.name);
    daemon_wait(&p->daemon);
    close_worker(&p->worker, syncing);
    return STATUS_OK;
}

int main(int argc, char **argv)
{
    static struct program program;
    if (argc > 1 && strcmp(argv[1], "fetch-state") == 0) {
        return fetch_state_main(argc - 1, argv + 1);
    }
    /* With a heap for each lane, every heap would keep the most that it has ever held. */
    (void)mallopt(M_ARENA_MAX, 1);
    process_keep_memory(MAPPED_FROM, KEPT_FREE);
    return daemon_main(&archivist_program, argc, argv, &program.config, run, &program);
}
