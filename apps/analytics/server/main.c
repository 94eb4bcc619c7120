/* weir-analyst: runs the cluster's SQL applications until SIGTERM or SIGINT, and hands them over. */
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/analytics/requests/requests.h"
#include "apps/analytics/server/renewal.h"
#include "apps/analytics/server/server.h"
#include "base/clock.h"
#include "base/descriptors.h"
#include "base/trace.h"
#include "lib/process/daemon.h"

enum { MEMORY_MIN = 1024 * 1024 };

struct analyst_config {
    char *name, *controllers, *ca_file, *cert_file, *key_file;
    uint64_t memory, scratch;
    char *scratch_directory;
    char *metrics_listen, *log_level, *log_format;
};

#define KEY(name, type, field, fallback, help)                             \
    {                                                                      \
        name, type, offsetof(struct analyst_config, field), fallback, help \
    }

static const struct config_key keys[] = {
    DAEMON_CONFIG_KEYS,
    KEY("memory", CONFIG_BYTES, memory, "256MiB",
        "memory limit for the windows of one application"),
    KEY("scratch-directory", CONFIG_STRING, scratch_directory, "/var/tmp",
        "directory where windows spill to unnamed temporary files"),
    KEY("scratch", CONFIG_BYTES, scratch, "16GiB",
        "disk limit for the spilled windows of one application"),
    PROCESS_CONFIG_KEYS,
};

static const struct config_spec spec = {
    .program = "weir-analyst",
    .summary = "Runs SQL applications on streams.",
    .version = WEIR_VERSION,
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
};

static enum status check(const void *config, struct error *error)
{
    const struct analyst_config *c = config;
    return c->memory < MEMORY_MIN ? error_set(error, STATUS_INVALID, "memory must be at least 1MiB")
                                  : process_config_check(0, c->log_level, c->log_format, error);
}

static struct process_config loader = {.spec = &spec, .check = check};

struct program {
    struct analyst_config config, scratch;
    struct server server;
    struct renewal renewal;
    struct requests requests;
    struct daemon daemon;
};

static double lag_seconds(const struct live_counts *counts)
{
    double lag = ((double)clock_unix_ms() - (double)counts->time_ms) / 1000;
    return counts->time_ms > 0 && lag > 0 ? lag : 0;
}

static void write_applications(struct server *server, struct metrics *m)
{
    static const struct {
        const char *name, *help;
        enum metric_type type;
    } all[] = {
        {"weir_sql_application_lag_seconds", "How far an application is behind its streams.",
         METRIC_GAUGE},
        {"weir_sql_application_records_total", "Records read by the application.", METRIC_COUNTER},
        {"weir_sql_application_rows_total", "Rows written by the application.", METRIC_COUNTER},
        {"weir_sql_application_errors_total", "Failed records and rows of the application.",
         METRIC_COUNTER},
    };
    (void)pthread_mutex_lock(&server->lock);
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        metrics_family(m, all[i].name, all[i].type, all[i].help);
        for (size_t k = 0; k < server->figure_count; k++) {
            const struct live_counts *counts = &server->figures[k].counts;
            const double values[] = {lag_seconds(counts), (double)counts->records,
                                     (double)counts->put, (double)counts->errors};
            metrics_put(m, values[i], "application", server->figures[k].name, NULL);
        }
    }
    (void)pthread_mutex_unlock(&server->lock);
}

static void write_metrics(void *context, struct metrics *m)
{
    struct server *server = context;
    const struct {
        const char *name, *help;
        enum metric_type type;
        uint64_t value;
    } all[] = {
        {"weir_sql_applications", "SQL applications running on this worker.", METRIC_GAUGE,
         atomic_load(&server->running)},
        {"weir_sql_records_total", "Records read by all applications.", METRIC_COUNTER,
         atomic_load(&server->all_records)},
        {"weir_sql_rows_total", "Rows written to streams by all applications.", METRIC_COUNTER,
         atomic_load(&server->all_put)},
        {"weir_sql_errors_total", "Records and rows that went to an error stream.", METRIC_COUNTER,
         atomic_load(&server->all_errors)},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        metrics_one(m, all[i].name, all[i].type, all[i].help, (double)all[i].value);
    }
    write_applications(server, m);
}

static void *keep(void *context)
{
    keeper_run(context);
    return NULL;
}

static enum status open_all(struct program *p, struct error *error)
{
    const struct analyst_config *config = &p->config;
    const struct weir_options options = {.bootstrap = config->controllers,
                                         .ca_file = config->ca_file,
                                         .cert_file = config->cert_file,
                                         .key_file = config->key_file};
    struct weir_error why = {0};
    if (weir_client_open(&options, &p->server.client, &why) != WEIR_OK) {
        return error_set(error, (enum status)why.status, "%s", why.text);
    }
    const struct daemon_options daemon = {.program = &loader,
                                          .config = config,
                                          .scratch = &p->scratch,
                                          .name = config->name[0] ? config->name : "analyst",
                                          .log_level = config->log_level,
                                          .metrics_listen = config->metrics_listen,
                                          .context = &p->server,
                                          .metrics = write_metrics};
    return daemon_open(&p->daemon, &daemon, error);
}

static enum status run(struct program *p, struct error *error)
{
    struct server *server = &p->server;
    pthread_t keeper;
    server->limits = (struct task_limits){.memory = (size_t)p->config.memory,
                                          .scratch = p->config.scratch_directory,
                                          .scratch_max = p->config.scratch};
    server->name = p->config.name[0] ? p->config.name : NULL;
    list_init(&server->tasks);
    slots_init(server);
    (void)pthread_mutex_init(&server->lock, NULL);
    (void)pthread_cond_init(&server->wake, NULL);
    enum status status = open_all(p, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (pthread_create(&keeper, NULL, keep, server) != 0 || !renewal_start(&p->renewal, server) ||
        !requests_start(&p->requests, server->client)) {
        return error_set(error, STATUS_NO_MEMORY, "cannot start a thread");
    }
    trace(TRACE_INFO, "server", "ready for SQL applications");
    daemon_wait(&p->daemon);
    (void)pthread_mutex_lock(&server->lock);
    server->quit = true;
    (void)pthread_cond_signal(&server->wake);
    (void)pthread_mutex_unlock(&server->lock);
    (void)pthread_join(keeper, NULL);
    requests_stop(&p->requests);
    renewal_stop(&p->renewal);
    weir_client_close(server->client);
    return STATUS_OK;
}

int main(int argc, char **argv)
{
    static struct program program;
    struct error error = {0};
    bool exit_now = false;
    descriptors_keep_standard();
    enum status status =
        process_config_load(&loader, argc, argv, &program.config, &exit_now, &error);
    if (status == STATUS_OK && !exit_now) {
        status = run(&program, &error);
    }
    if (status != STATUS_OK) {
        (void)fprintf(stderr, "weir-analyst: %s\n", error.text);
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
