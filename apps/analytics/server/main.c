/* weir-analyst: the worker for SQL applications. */
#include <stddef.h>
#include <stdio.h>

#include "apps/analytics/requests/requests.h"
#include "apps/analytics/server/server.h"
#include "base/minmax.h"
#include "lib/analytics/worker_request.h"
#include "lib/process/memory.h"
#include "lib/sql/scratch/scratch.h"

enum { DEFINITIONS_PAUSE_MS = 400, RENEWAL_PAUSE_MS = 1000, PROBE_PAGES = 128 };
enum { CORRECTIONS_PAUSE_MS = 500 };
enum { LOG_MIN = 16 * 1024, LOG_MAX = 256 * 1024 * 1024 };

struct analyst_config {
    struct worker_config common;
    uint64_t memory, scratch, total_memory, total_scratch;
    char *scratch_directory;
    uint32_t cores, split_cpu;
    uint64_t split_after, snapshot_interval, task_log_size;
};

#define KEY(name, type, field, fallback, help)                             \
    {                                                                      \
        name, type, offsetof(struct analyst_config, field), fallback, help \
    }

static const struct config_key keys[] = {
    KEY("memory", CONFIG_BYTES, memory, "256MiB", "memory limit for the windows of one task"),
    KEY("scratch-directory", CONFIG_STRING, scratch_directory, "/var/tmp",
        "directory where windows spill to unnamed temporary files"),
    KEY("scratch", CONFIG_BYTES, scratch, "16GiB",
        "disk limit for the spilled windows of one task"),
    KEY("total-memory", CONFIG_BYTES, total_memory, "0",
        "memory for the plans, tables and windows of all tasks, beyond which the largest spill; 0: 3/4 of what the process may use"),
    KEY("total-scratch", CONFIG_BYTES, total_scratch, "0",
        "disk for the spilled windows of all tasks, beyond which the largest fail; 0: no limit"),
    KEY("snapshot-interval", CONFIG_DURATION, snapshot_interval, "1m",
        "input time between snapshots of a task's state"),
    KEY("cores", CONFIG_U32, cores, "0",
        "cores that this worker offers to tasks; 0 means all that it may use"),
    KEY("split-cpu", CONFIG_U32, split_cpu, "70",
        "percent of a core at which a task is overloaded"),
    KEY("split-after", CONFIG_DURATION, split_after, "30s",
        "time after which overloaded tasks are split; idle ones are joined after ten times as long"),
    KEY("task-log-size", CONFIG_BYTES, task_log_size, "16MiB",
        "size at which the log of leases and positions moves to a new stream"),
};

static enum status check(const void *config, struct error *error)
{
    const struct analyst_config *c = config;
    const char *wrong = c->memory < TASK_MEMORY_MIN ? "memory must be at least 1MiB"
                        : c->snapshot_interval < MS_SECOND || c->snapshot_interval > MS_HOUR
                            ? "snapshot-interval must be between 1s and 1h"
                        : c->split_cpu < 1 || c->split_cpu > 100
                            ? "split-cpu must be between 1 and 100"
                        : c->split_after < MS_SECOND || c->split_after > MS_DAY
                            ? "split-after must be between 1s and 1d"
                        : c->task_log_size < LOG_MIN || c->task_log_size > LOG_MAX
                            ? "task-log-size must be between 16KiB and 256MiB"
                            : NULL;
    return wrong ? error_set(error, STATUS_INVALID, "%s", wrong) : STATUS_OK;
}

/* The scratch directory is the only resource. */
static enum status probe(void *context, const char *resource, struct error *error)
{
    const struct server *server = context;
    uint8_t page[PAGE_BYTES] = {0};
    struct scratch *scratch = scratch_new(server->limits.scratch, UINT64_MAX);
    bool works = scratch != NULL;
    for (uint32_t i = 0; works && i < PROBE_PAGES; i++) {
        works = scratch_write(scratch, i, page) && scratch_read(scratch, i, page);
    }
    enum status status =
        works ? STATUS_OK
              : error_set(error, STATUS_IO, "%s: %s", resource,
                          scratch != NULL ? scratch_error(scratch) : "out of memory");
    scratch_free(scratch);
    return status;
}

static void init_shares(struct server *server, const struct analyst_config *config)
{
    uint64_t memory =
        config->total_memory > 0 ? config->total_memory : process_memory_bytes("") / 4 * 3;
    unsigned heavy_rows = (unsigned)max_u64(min_u64(memory >> 30, server->self.cores), 2);
    (void)pthread_mutex_init(&server->shares_lock, NULL);
    shares_init(&server->shares[RESOURCE_MEMORY], memory);
    shares_init(&server->shares[RESOURCE_SCRATCH],
                config->total_scratch > 0 ? config->total_scratch : UINT64_MAX);
    turnstile_init(&server->heavy_rows, heavy_rows, heavy_rows / 2);
}

static void init_server(struct server *server, struct worker_process *process,
                        const struct analyst_config *config)
{
    struct scheduled_worker *self = &server->self;
    server->process = process;
    server->client = process->client;
    self->id = process->nonce;
    self->cores = config->cores > 0 ? config->cores : process_cores("");
    (void)snprintf(self->name, sizeof(self->name), "%s", process->name);
    server->limits = (struct task_limits){.memory = (size_t)config->memory,
                                          .scratch = config->scratch_directory,
                                          .scratch_max = config->scratch};
    server->scaling = (struct scaling){config->split_cpu * 10, (int64_t)config->split_after};
    server->snapshot_ms = (int64_t)config->snapshot_interval;
    server->log_bytes_max = config->task_log_size;
    server->log =
        (struct schedule_log){.client = process->client, .author = self->id, .lock = &server->lock};
    server->outbox.author = self->id;
    init_shares(server, config);
    definitions_init(server);
    (void)pthread_mutex_init(&server->lock, NULL);
    (void)pthread_cond_init(&server->wake, NULL);
}

static enum status start(void *context, struct worker_process *process, const void *loaded,
                         struct error *error)
{
    struct server *server = context;
    init_server(server, process, loaded);
    server->requests = (struct worker_requests){
        .kind = WORKER_REQUEST_KIND, .context = process->client, .on_request = request_respond};
    if (pthread_create(&server->keeper, NULL, keeper_run, server) != 0 ||
        pthread_create(&server->streams, NULL, streams_run, server) != 0) {
        return error_set(error, STATUS_NO_MEMORY, "cannot start a thread");
    }
    enum status status =
        worker_repeat(process, DEFINITIONS_PAUSE_MS, definitions_poll, server, error);
    status = status == STATUS_OK
                 ? worker_repeat(process, RETRIES_PAUSE_MS, retries_poll, server, error)
                 : status;
    status = status == STATUS_OK
                 ? worker_repeat(process, CORRECTIONS_PAUSE_MS, corrections_tend, server, error)
                 : status;
    status = status == STATUS_OK ? worker_serve(process, &server->requests, error) : status;
    return status == STATUS_OK
               ? worker_repeat(process, RENEWAL_PAUSE_MS, tables_renew_if_due, server, error)
               : status;
}

static void on_stopping(void *context)
{
    server_wake(context);
}

static void stop(void *context)
{
    struct server *server = context;
    (void)pthread_join(server->keeper, NULL);
    slots_close(server);
    (void)pthread_join(server->streams, NULL);
}

static const struct worker_type type = {
    .program = "weir-analyst",
    .summary = "Runs SQL applications on streams.",
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
    .config_bytes = sizeof(struct analyst_config),
    .check = check,
    .start = start,
    .on_stopping = on_stopping,
    .stop = stop,
    .write_metrics = server_metrics,
    .probe = probe,
};

int main(int argc, char **argv)
{
    static struct server server;
    return worker_main(&type, &server, argc, argv);
}
